//! Entries that clients wrote to the new cluster, and that a rollback loses.

use std::path::Path;

use super::cluster::list_unsealed_members;
pub use super::cluster::observe_client_writes;
use super::cluster_copy::save_verified_snapshot;
use super::keys::current_keys;
use super::new_cluster::is_serving;
use super::parity::replication::StoreDigests;
use super::parity::{classify_entries, parity_counts, source_configuration};
use super::run_files::{GIVEN_SNAPSHOT, SealedCopyFiles};
use super::sealed_copy::{can_old_keys_open, describe_snapshot, ensure_sealed_copy};
use super::source::is_data_as_copied;
use super::source_cluster::check_stores_exist;
use super::staged_copy::name_sealed_archive;
use super::trial::{TrialData, raft_tls_of, test_seal};
use super::{overwritten, return_point};
use crate::action::prelude::*;
use baoctl_core::files::remove_file;
use baoctl_core::model::ParityCounts;
use baoctl_platform::PreviousRelease;
use baoctl_storage::SnapshotReader;

/// Returns the member that leads the new cluster.
async fn await_new_leader(ctx: &Context) -> Result<String> {
    ensure!(
        ctx.auto_seal().is_none() || ctx.find_source_keys().await?.has_token(),
        "there is no token: set BAO_TOKEN"
    );
    ensure!(
        ctx.inputs.request.is_none() || !ctx.state.is_restore_received(),
        "the members have the snapshot from before the run again"
    );
    let source: Source = ctx.fact()?;
    let unsealed = list_unsealed_members(ctx).await?;
    // Before the others join, the first member leads alone.
    let is_alone = async || {
        ctx.platform
            .release()
            .await
            .is_ok_and(|it| it.replicas == 1)
    };
    if unsealed.len() > ctx.platform.members().len() / 2 || unsealed.len() == 1 && is_alone().await
    {
        let leader = ctx.await_active_member().await?;
        let status = ctx.node(&leader)?.seal_status().await?;
        let is_expected = ctx.has_stored_keys() || status.cluster_id == Some(source.cluster_id);
        if status.storage_type == "raft" && is_expected {
            return Ok(leader);
        }
    }
    bail!("the new cluster has no leader: unseal its members")
}

/// Compares the entries of the new cluster with those of the source.
///
/// `None` if the new cluster is permanent and has none of the source's data, or if no server names its mounts.
pub async fn count_lost_writes(ctx: &Context) -> Result<Option<ParityCounts>> {
    if ctx.has_stored_keys() || ctx.is_offline() {
        return Ok(None);
    }
    if ctx.is_overwrite() {
        overwritten::save_restored(ctx, &ctx.file(CLUSTER_SNAPSHOT)).await?;
        return Ok(Some(
            return_point::count_changes(ctx, ctx.file(GIVEN_SNAPSHOT)).await?,
        ));
    }
    let leader = await_new_leader(ctx).await?;
    if ctx.inputs.request.is_some() {
        return Ok(Some(return_point::count_lost_writes(ctx, &leader).await?));
    }
    ensure_sealed_copy(ctx).await?;
    let token = ctx.find_source_keys().await?.token;
    let configuration = source_configuration(ctx, &leader, &token).await?;
    let compare = async {
        let store = StoreDigests::read(ctx, ctx.node(&leader)?.as_ref(), &token).await?;
        classify_entries(ctx, &store, &configuration, true).await
    };
    let parity = compare.await.map_err(|it| name_seal(ctx, it))?;
    Ok(Some(parity_counts(&parity)))
}

/// Names the usual cause of a snapshot that breaks off.
fn name_seal(ctx: &Context, error: Error) -> Error {
    match ctx.auto_seal() {
        Some(AutoSeal { kind, .. }) if error.status().is_none() => Error::refused(format!(
            "{error}. The server needs its `{kind}` seal to finish a snapshot: make sure that the seal works"
        )),
        _ => error,
    }
}

/// True if a rollback stops a cluster that serves, for a source that starts only with its seal.
pub(super) async fn needs_seal_test(ctx: &Context) -> bool {
    let has_source = !matches!(
        ctx.origin(),
        DataOrigin::Cluster | DataOrigin::StoppedServer | DataOrigin::Snapshot
    );
    ctx.auto_seal().is_some() && has_source && is_serving(ctx).await.unwrap_or(false)
}

/// Refuses a rollback unless the seal still opens the old data.
pub(super) async fn test_seal_of_source(ctx: &Context, armed: &Armed) -> Result<()> {
    let snapshot = describe_snapshot(ctx, &ensure_sealed_copy(ctx).await?);
    let raft_tls = raft_tls_of(&ctx.fact()?)?;
    test_seal(ctx, TrialData::Snapshot(snapshot), raft_tls, armed).await
}

/// Saves and verifies a Raft snapshot of the new cluster; returns its number of entries.
pub async fn export_new_cluster(ctx: &Context, to: &Path) -> Result<u64> {
    if ctx.is_overwrite() {
        return overwritten::save_restored(ctx, to).await;
    } else if ctx.is_offline() {
        ctx.save_running_store(&ctx.first()?, to).await?;
        let (file, meter) = (to.to_owned(), ctx.meter.clone());
        let verify =
            move || baoctl_storage::snapshot::verify(SnapshotReader::open(&file)?, &*meter);
        return Ok(blocking(verify).await?.entries);
    }
    let leader = await_new_leader(ctx).await?;
    let token = current_keys(ctx).await?.token;
    Ok(save_verified_snapshot(ctx, &leader, &token, to).await?.0)
}

/// Refuses a rollback while members on other machines would serve the new cluster's data.
pub async fn check_no_other_members(ctx: &Context) -> Result<()> {
    if ctx.inputs.request.is_some()
        || overwritten::covers_other_machines(ctx)
        || matches!(ctx.platform.cluster_address(), Ok(None))
    {
        return Ok(());
    }
    let (first, token) = (ctx.first()?, current_keys(ctx).await?.token);
    let own = ctx.platform.node_id(&first)?;
    // Autopilot lists a member for some seconds after it was removed.
    let Ok(peers) = ctx.node(&first)?.raft_configuration(&token).await else {
        return check_no_known_members(ctx, &first, &own).await;
    };
    // One that is down serves again later.
    let others = peers.servers.into_iter().map(|it| it.node_id);
    let others: Vec<String> = others.filter(|id| *id != own).collect();
    ensure!(
        others.is_empty(),
        "{} would serve clients beside the old server. Name all machines, this one first: \
         `baoctl rollback --host MACHINE,MACHINE,…`. Remove a lost one before: `bao operator raft \
         remove-peer NAME`",
        others.join(" and ")
    );
    Ok(())
}

/// The same for a server that is sealed or stopped: its store names the members that it knew.
async fn check_no_known_members(ctx: &Context, first: &str, own: &str) -> Result<()> {
    if !ctx.platform.volume(first).await?.raft_files {
        return Ok(());
    }
    let (file, meter) = (ctx.file(CLUSTER_SNAPSHOT), ctx.meter.as_ref());
    let saved = ctx.platform.save_raft_store(first, &file, meter).await;
    remove_file(&file)?;
    let mut others = saved?.map_or_else(Vec::new, |it| it.members);
    others.retain(|member| member != own);
    ensure!(
        others.is_empty(),
        "{} may serve clients, which {first} cannot tell while it is sealed or down: unseal it, then roll back \
         again. If it cannot start, stop the other servers, and move `vault.db` out of its data directory",
        others.join(" and ")
    );
    Ok(())
}

/// Refuses a rollback if the installed program lacks the storage of the source.
pub(crate) async fn check_program_opens_source(ctx: &Context) -> Result<()> {
    // A controller gets the former image back.
    if ctx.platform.has_controller() || ctx.has_external_storage() {
        return Ok(());
    }
    let Source {
        storage, version, ..
    } = ctx.fact()?;
    let installed = ctx.of_source().platform.release().await?.version;
    ensure!(
        installed == version || storage.is_served_by(&installed),
        "OpenBao {installed} is installed, which has no {} storage: the old server would not \
         start. Nothing was stopped. Install OpenBao {version} again, then roll back. It may not \
         lead on today's data: type `baoctl backup` first, and avoid a restart",
        storage.name()
    );
    Ok(())
}

/// True if [`check_source_is_intact`] has to copy the old data first.
pub fn needs_new_copy(ctx: &Context) -> bool {
    let is_gone = |it: SealedCopy| !SealedCopyFiles::of(ctx).are_complete(&it);
    ctx.has_external_storage() || ctx.find().is_some_and(is_gone)
}

/// Refuses a rollback unless the sealed data is unchanged and the old keys open it.
pub async fn check_source_is_intact(ctx: &Context) -> Result<()> {
    let (was_served, has_stores) = match ctx.origin() {
        DataOrigin::Snapshot => bail!(
            "the data came from the snapshot {}: there is no old storage to return to",
            ctx.fact::<Snapshot>()?.path.display()
        ),
        DataOrigin::StoppedServer => (false, false),
        DataOrigin::Server | DataOrigin::OtherRelease => (true, false),
        DataOrigin::RaftRelease => (true, true),
        DataOrigin::Cluster if ctx.is_overwrite() => {
            return overwritten::check_can_return(ctx).await;
        }
        DataOrigin::Cluster => {
            return_point::check_shares_open(ctx).await?;
            return return_point::check_volumes_answer(ctx).await;
        }
    };
    // A rescue returns to a server that did not run.
    if was_served {
        check_program_opens_source(ctx).await?;
        ctx.find_source_keys().await?;
    }
    if let Some(before) = ctx.find::<PreviousRelease>() {
        ctx.platform.check_previous(&before).await?;
    }
    if has_stores {
        // One that has run since has newer data, too.
        check_stores_exist(ctx).await?;
    } else {
        ensure!(
            is_data_as_copied(ctx).await?,
            "the data of {} changed after the seal: there is no old data to return to. The sealed data is \
             in {}",
            ctx.of_source().first()?,
            name_sealed_archive(ctx).await
        );
    }
    ensure_sealed_copy(ctx).await?;
    ensure!(
        ctx.is_offline()
            || can_old_keys_open(ctx, &ctx.fact::<TrialResult>()?).await? != Some(false),
        Remedy::OtherKeys,
        "the available keys do not open the source. Give the shares of the old data and a token \
         with --keys-file FILE. If a hook unseals with newer shares, give it the old ones afterwards"
    );
    Ok(())
}
