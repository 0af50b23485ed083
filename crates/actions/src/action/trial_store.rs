//! Starts a scratch node on a written store: its format is internal to OpenBao, and may change.
//!
//! With unseal shares, `trial-restore` has done that, unless its store has failed.

use itertools::Itertools;

use super::prelude::*;
use super::support::run_files::STORE_SNAPSHOT;
use super::support::scratch_node::start_on_store;
use super::support::trial::{
    TrialData, check_cluster_id, convert_copy, explain_outdated_trial, raft_tls_of, remove_scratch,
    undo_trial,
};
use baoctl_storage::EntryFilter;

/// See [`super::ActionSpec::TrialStore`].
pub struct TrialStore;

/// The runbooks of a migration in which OpenBao writes the store. Their outages are longer.
pub const OTHER_MIGRATIONS: [&str; 2] = ["migrate-by-restore", "operator-migrate"];

/// Says how to continue after a failed trial.
fn describe_fallback(ctx: &Context) -> String {
    let others = match ctx.origin() {
        DataOrigin::Snapshot => &["restore-snapshot"][..],
        origin if origin.is_other_release() => return "roll back".to_owned(),
        _ => &OTHER_MIGRATIONS,
    };
    let name = |runbook| format!("`--runbook {runbook} --voters {}`", ctx.replicas);
    let others = others.iter().map(name).join(" or ");
    format!("roll back, and start again with {others}, where `bao` writes the store")
}

fn evidence(ctx: &Context, timings: &Timings) -> Evidence {
    let summary = if ctx.lacks_keys() {
        "the scratch node starts on the store"
    } else {
        "the scratch node leads on the store, cluster id as on the source"
    };
    Evidence::new(summary).with(timings)
}

/// Unseals a scratch node on a store of the backup, and measures that.
async fn open_store(ctx: &Context, armed: &Armed) -> Result<Timings> {
    let (snapshot, raft_tls) = (ctx.file(STORE_SNAPSHOT), raft_tls_of(&ctx.fact()?)?);
    let data = TrialData::of_source(ctx)?;
    convert_copy(ctx, data, raft_tls, EntryFilter::Inert, &snapshot).await?;
    let mut timings = ctx.fact()?;
    let node = start_on_store(ctx, &snapshot, &mut timings, armed).await?;
    check_cluster_id(node.as_ref(), &ctx.fact()?).await?;
    Ok(timings)
}

#[async_trait]
impl Action for TrialStore {
    fn title(&self, _: &Context) -> String {
        "start a scratch node on a Raft store that baoctl writes".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "unless the scratch node has led on such a store: write a vault.db of the copy, with empty mounts, and \
             without audit devices and leases",
            "scratch: start on it, unseal it with the old key or the seal, GET sys/health",
            "scratch: remove",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let timings = ctx.find::<Timings>().filter(|it| it.store.is_some());
        Ok(Observation::from_evidence(
            timings.map(|it| evidence(ctx, &it)),
        ))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let opened = open_store(ctx, &armed).await;
        remove_scratch(ctx, &armed).await?;
        match opened {
            Ok(timings) => Ok(evidence(ctx, &timings).into()),
            Err(error) if error.is_transient() || ctx.auto_seal().is_some() || ctx.is_offline() => {
                Err(error)
            }
            Err(error) => bail!(
                "the trial of a written store failed: {error}. Clients are served as before. If `baoctl resume` \
                 fails alike, {}",
                describe_fallback(ctx)
            ),
        }
    }

    fn explain_outdated(&self, ctx: &Context) -> Option<String> {
        explain_outdated_trial(ctx)
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls!["scratch: remove"])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        undo_trial(ctx, &armed).await
    }
}
