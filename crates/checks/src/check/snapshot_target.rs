//! What stands in the way of a restore: members with data, those of the lost cluster, and newer copies.

use std::path::Path;
use std::time::Duration;

use futures_util::future::join_all;
use itertools::Itertools;
use tokio::time::timeout;

use super::Findings;
use crate::context::last_copy::{NewerCopy, list_newer_copies};
use crate::context::{Context, Remedy, Result, Survey, diagnose, is_set_back};
use baoctl_bao::lookup;
use baoctl_core::model::{StorageKind, quote};
use baoctl_storage::SnapshotReader;
use baoctl_storage::snapshot::Meta;

/// Time for a port to answer.
const CONNECT: Duration = Duration::from_secs(3);

/// Returns the verdict on a broken cluster that keeps a snapshot out, and the repair that leads on.
///
/// `None` if it serves, or if its data is not on Raft.
pub async fn find_way_past_data(ctx: &Context, file: &Path) -> Option<(String, String)> {
    let is_on_raft = ctx.platform.release().await.ok()?.storage == StorageKind::Raft;
    if !is_on_raft && !is_set_back(ctx).await.ok()? {
        return None;
    }
    let survey = Survey::observe(ctx, None, Duration::ZERO).await.ok()?;
    let situation = diagnose(&survey, &[]);
    let mut repair = situation.format_repair();
    // The repair compares the file with the stores, and takes it only if it is newer.
    if is_on_raft && !situation.is_only_sealed() {
        repair = format!("{repair} --from-backup {}", quote(&file.to_string_lossy()));
    }
    (!situation.has_working_leader()).then_some((situation.verdict, repair))
}

/// Refuses a snapshot if a cleanup would later remove the only copy of newer writes.
pub(super) async fn check_newer_copies(
    ctx: &Context,
    file: &Path,
    findings: &mut Findings,
) -> Result<()> {
    let (id, newer) = ("snapshot-newest", list_newer_copies(ctx, file).await?);
    let Some(newest) = newer.first() else {
        return Ok(());
    };
    let why = format!("{newest} has writes that the snapshot lacks");
    if ctx.inputs.loses_writes {
        let directory = ctx.platform.run_dir().display();
        findings.warn(
            id,
            why,
            format!("they are given up, and stay in {directory} as given-up-…"),
        );
        return Ok(());
    }
    let (cure, remedy) = match newest {
        NewerCopy::File(path) => ("restore that file", Remedy::NewerSnapshot(path.clone())),
        NewerCopy::Store(..) => (
            "copy its vault.db to this machine, and restore that",
            Remedy::lose_writes(),
        ),
    };
    findings.remedy = Some(remedy);
    findings.fail(
        id,
        why,
        format!("{cure}. To restore the older data, add --lose-writes"),
    );
    Ok(())
}

/// Checks from one machine that no other member of the snapshot's cluster is unsealed.
pub(super) async fn check_peers(ctx: &Context, file: &Path, findings: &mut Findings) -> Result<()> {
    let (id, own) = ("snapshot-peers", ctx.platform.node_id(&ctx.first()?)?);
    let mut snapshot = SnapshotReader::open(file)?;
    while snapshot.meta().is_none() && snapshot.next_entry()?.is_some() {}
    let mut peers = snapshot.meta().map_or_default(Meta::list_peers);
    // The address of another machine's loopback would lead to this one.
    let is_local = |it: &str| {
        ["127.", "localhost:", "[::1]"]
            .iter()
            .any(|own| it.starts_with(own))
    };
    peers.retain(|it| it.id != own && !is_local(&it.address));
    let tries = peers
        .iter()
        .map(|it| timeout(CONNECT, lookup::connect(&it.address)));
    let answers = join_all(tries.collect::<Vec<_>>()).await;
    let open = peers
        .iter()
        .zip(answers)
        .filter(|it| matches!(it.1, Ok(Ok(_))));
    let open = open.map(|it| it.0.address.escape_debug()).join(", ");
    if !open.is_empty() {
        let why = format!("a member of the snapshot's cluster still listens at {open}");
        let hint = "two clusters would revoke the same leases. If it has the data, repair that cluster: `baoctl docs \
                    recover-a-host`. Otherwise stop that server";
        findings.fail(id, why, hint);
    } else if !peers.is_empty() {
        findings.pass(
            id,
            "no other member of the snapshot's cluster answers this machine",
        );
    }
    Ok(())
}
