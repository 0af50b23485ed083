//! Moves the mount tables of child namespaces to where a server on Raft reads them.
//!
//! At its first unseal on Raft, a server splits each mount table into one row per mount, and writes
//! the rows of child namespaces below the root's prefix. It serves well, and panics at the next
//! unseal: it takes the tables that it left in the children for complete, and misses the root's
//! (openbao#3921). So the tables are moved between the first and the second unseal, through the raw
//! endpoint of a server that no client reaches.

use std::collections::BTreeSet;

use itertools::Itertools;
use serde::Deserialize;

use super::prelude::*;
use super::support::cluster::{reset_cluster, unseal_node, voter_processes};
use super::support::configuration::{find_differences, read_configuration};
use super::support::release::{apply_switch, raft_switch};
use baoctl_bao::{Mount, Node};
use baoctl_core::model::Unit;

/// See [`super::ActionSpec::MoveNamespaces`].
pub struct MoveNamespaces {
    /// The step to rewind to if the server was restarted before all tables were moved.
    pub rewind_to: String,
}

/// The mount tables of a namespace, below its prefix.
const TABLES: [&str; 4] = [
    "core/mounts",
    "core/local-mounts",
    "core/auth",
    "core/local-auth",
];
const UNHARMED: &str = "No client has reached it, and the source's data is unchanged";

/// A row of a mount table.
#[derive(Deserialize)]
struct Row {
    /// The namespace that it belongs to; empty for the root.
    #[serde(default)]
    namespace_id: String,
}

#[async_trait]
impl Action for MoveNamespaces {
    fn title(&self, _: &Context) -> String {
        "move the mount tables of the child namespaces, with clients kept out".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.first()?;
        let mut calls = calls!["{first}: PUT sys/unseal, with the old key"];
        // The journal has the configuration since the seal.
        let source = ctx.find::<Configuration>().unwrap_or_default();
        for namespace in source.namespaces.values() {
            let prefix = namespace.prefix();
            for to in name_rows(namespace) {
                let from = to.strip_prefix(&prefix).unwrap_or(&to);
                calls.extend(calls![
                    "{first}: GET sys/raw/{from}; PUT and GET sys/raw/{to}; DELETE sys/raw/{from}"
                ]);
            }
            calls.extend(TABLES.map(|table| format!("{first}: DELETE sys/raw/{prefix}{table}")));
        }
        calls.extend(calls![
            "{first}: restart, PUT sys/unseal; GET the tables of each namespace",
            "{first}: stop; change the release so that clients reach it; start",
        ]);
        Ok(calls)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if ctx.fact::<Source>()?.namespaces == 0 {
            let why = "the source has no child namespaces";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        if !ctx.state.has_moved_namespaces() {
            let obstacle = self.find_obstacle(ctx).await?;
            return Ok(obstacle.map_or(Observation::Pending, Observation::Redo));
        }
        let is_stopped = ctx.platform.instance(&ctx.first()?).await?.is_none();
        if is_stopped || ctx.platform.is_isolated().await? {
            return Ok(Observation::Pending);
        }
        Ok(Observation::Done(evidence(ctx).await?))
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        estimate.add(estimate.timings.namespaces, 0.0);
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let first = ctx.first()?;
        if !ctx.state.has_moved_namespaces() {
            if let Some(why) = self.find_obstacle(ctx).await? {
                reset_cluster(ctx, &armed).await?;
                let to = self.rewind_to.clone();
                return Ok(Outcome::Rewind { to, why });
            }
            ensure!(
                ctx.platform.is_isolated().await?,
                "the release no longer keeps clients out: something changed it. Nothing was unsealed"
            );
            let moved = move_tables(ctx, &first, &armed).await;
            moved.map_err(require_rollback)?;
            ctx.mark(Mark::NamespacesMoved).await?;
        }
        if ctx.platform.is_isolated().await? {
            ctx.platform.restart_server(&first, &armed).await?;
            let checked = check_restarted_server(ctx, &first, &armed).await;
            checked.map_err(require_rollback)?;
            // Stopped before the change: a running server is always where the release says.
            ctx.platform.stop_server(&first, &armed).await?;
            let mut switch = raft_switch(ctx, 1);
            switch.isolated = false;
            apply_switch(ctx, &switch, &armed).await?;
        }
        if ctx.platform.instance(&first).await?.is_none() {
            ctx.platform.start_server(&first, &armed).await?;
        }
        Ok(evidence(ctx).await?.into())
    }
}

impl MoveNamespaces {
    /// Returns why the tables cannot be moved any more, if so.
    ///
    /// Only the process that took the restore may be unsealed before the move.
    async fn find_obstacle(&self, ctx: &Context) -> Result<Option<String>> {
        let (first, before) = (ctx.first()?, ctx.fact::<VoterProcesses>()?);
        let now = ctx.platform.instance(&first).await?;
        let is_restarted = now.as_ref() != before.instances.get(&first);
        Ok(is_restarted.then(|| {
            format!(
                "{first} restarted before its child namespaces were moved, and may panic at its \
                 next unseal. baoctl moves its Raft files aside and rewinds to step `{}`. \
                 {UNHARMED}: `baoctl rollback` returns to the old storage",
                self.rewind_to
            )
        }))
    }
}

/// Lets a refusal of the move lead to a rollback. Any other error may be tried again.
fn require_rollback(error: Error) -> Error {
    match error {
        Error::Refused {
            why,
            remedy: Remedy::ByHand,
        } => Error::with_remedy(Remedy::RollBack, format!("{why}. {UNHARMED}")),
        other => other,
    }
}

async fn evidence(ctx: &Context) -> Result<Evidence> {
    let children = ctx.fact::<Configuration>()?.namespaces;
    let rows: usize = children.values().map(|child| name_rows(child).len()).sum();
    let count = children.len();
    let summary = format!(
        "{rows} mounts and auth methods of {count} child namespaces moved, and tested with a \
         restart"
    );
    // Records the process: a later one was not started by this run.
    Ok(Evidence::new(summary).with(&voter_processes(ctx).await?))
}

/// Unseals the server, and waits until it leads the source's cluster. Returns the old keys.
async fn unseal_source_cluster(ctx: &Context, first: &str, armed: &Armed) -> Result<Keys> {
    let source: Source = ctx.fact()?;
    let old = ctx.find_source_keys().await?;
    let node = ctx.node(first)?;
    let unsealed = async {
        unseal_node(ctx, node.as_ref(), &old, armed).await?;
        ctx.await_active_member().await?;
        Ok(node.seal_status().await?.cluster_id)
    };
    let found = tokio::select! {
        unsealed = unsealed => unsealed,
        ended = await_panic(ctx, first) => Err(ended?),
    }?;
    ensure!(
        found.as_ref() == Some(&source.cluster_id),
        "{first} serves cluster {}, not the source's cluster {}: the restore had no effect",
        found.unwrap_or_default(),
        source.cluster_id
    );
    Ok(old)
}

/// Waits until the server has ended, and returns why.
///
/// It panics after its answer to the last share. Another process may have started by then.
async fn await_panic(ctx: &Context, first: &str) -> Result<Error> {
    let before = ctx.platform.instance(first).await?;
    while before.is_some() && ctx.platform.instance(first).await? == before {
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    let log = ctx.read_log(first, 200).await;
    let panic = log.into_iter().find(|line| line.starts_with("panic:"));
    let panic = panic.unwrap_or_else(|| "its log has no panic".to_owned());
    Ok(Error::refused(format!(
        "{first} crashed when it was unsealed ({panic})"
    )))
}

/// Moves the tables that are not moved yet.
///
/// Each row names its namespace. A table is deleted only when all its rows are in place.
async fn move_tables(ctx: &Context, first: &str, armed: &Armed) -> Result<()> {
    let token = &unseal_source_cluster(ctx, first, armed).await?.token;
    let node = ctx.node(first)?;
    let node = node.as_ref();
    let children: Vec<Namespace> = read_namespaces(node, token).await?.into_values().collect();
    let rows: usize = children.iter().map(|child| name_rows(child).len()).sum();
    ctx.meter.total(Unit::Entries, rows as u64);
    for table in TABLES {
        for uuid in node.list(token, &format!("sys/raw/{table}/")).await? {
            let key = format!("{table}/{uuid}");
            if move_row(node, token, &key, &children, armed).await? {
                ctx.meter.advance(Unit::Entries, 1);
            }
        }
    }
    for child in &children {
        let found = list_rows(node, token, child).await?;
        let wrong = found.symmetric_difference(&name_rows(child)).join(", ");
        ensure!(
            wrong.is_empty(),
            "the mount tables of namespace {} do not match its mounts: {wrong}",
            child.uuid
        );
    }
    for child in &children {
        for table in TABLES {
            let key = format!("{}{table}", child.prefix());
            node.delete_raw(token, &key, armed).await?;
            let is_gone = node.read_raw(token, &key).await?.is_none();
            ensure!(is_gone, "the entry {key} still exists after its deletion");
        }
    }
    Ok(())
}

/// Moves a row of a child namespace; returns false for a row of the root.
///
/// The original is deleted only when the copy was read back.
async fn move_row(
    node: &dyn Node,
    token: &SecretString,
    key: &str,
    children: &[Namespace],
    armed: &Armed,
) -> Result<bool> {
    let Some(value) = node.read_raw(token, key).await? else {
        bail!("the entry {key} disappeared");
    };
    let Ok(row) = serde_json::from_slice::<Row>(&value) else {
        bail!("the entry {key} is not a row of a mount table");
    };
    if matches!(row.namespace_id.as_str(), "" | "root") {
        return Ok(false);
    }
    let Some(child) = children.iter().find(|it| it.id == row.namespace_id) else {
        bail!("the entry {key} belongs to a namespace that does not exist");
    };
    let to = format!("{}{key}", child.prefix());
    node.write_raw(token, &to, &value, armed).await?;
    let is_same = node.read_raw(token, &to).await?.as_ref() == Some(&value);
    ensure!(is_same, "the entry {to} differs from what baoctl wrote");
    node.delete_raw(token, key, armed).await?;
    Ok(true)
}

/// Lists the rows below a child's own prefix.
async fn list_rows(
    node: &dyn Node,
    token: &SecretString,
    child: &Namespace,
) -> Result<BTreeSet<String>> {
    let mut rows = BTreeSet::new();
    for table in TABLES {
        let table = format!("{}{table}", child.prefix());
        let listed = node.list(token, &format!("sys/raw/{table}/")).await?;
        rows.extend(listed.into_iter().map(|uuid| format!("{table}/{uuid}")));
    }
    Ok(rows)
}

/// Unseals the restarted server, and compares its configuration with the source's.
async fn check_restarted_server(ctx: &Context, first: &str, armed: &Armed) -> Result<()> {
    let token = unseal_source_cluster(ctx, first, armed).await?.token;
    let found = read_configuration(ctx.node(first)?.as_ref(), &token, true).await?;
    let differences = find_differences(&ctx.fact()?, &found);
    ensure!(
        differences.is_empty(),
        "the configuration of the restarted server differs from the source's: {}",
        differences.join("; ")
    );
    Ok(())
}

/// Returns the keys that a server on Raft has for its mounts and auth methods.
fn name_rows(namespace: &Namespace) -> BTreeSet<String> {
    let row = |(table, mount): (&str, &Mount)| {
        let local = if mount.local { "local-" } else { "" };
        format!("{}core/{local}{table}/{}", namespace.prefix(), mount.uuid)
    };
    let mounts = namespace.mounts.values().map(|it| ("mounts", it));
    let auth = namespace.auth.values().map(|it| ("auth", it));
    mounts.chain(auth).map(row).collect()
}
