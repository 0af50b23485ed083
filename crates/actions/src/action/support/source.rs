//! The source: a server that runs, then the data directory that it leaves sealed.

use super::cluster::clear_raft_files;
use super::run_files::count_source;
use super::source_cluster::{check_source_is_stopped, list_source_entries};
use crate::action::prelude::*;
use baoctl_storage::{DigestList, SourceState};

/// Returns why the source is not in the state that the preflight checks found.
///
/// It serves until this run seals it, or it was down from the start.
pub async fn find_source_obstacle(ctx: &Context, first: &str) -> Result<Option<String>> {
    let server = observe_source_server(ctx).await?;
    Ok(match (server, !ctx.origin().is_served()) {
        (SourceServer::Serving(_), true) => Some(format!(
            "{first} serves again, and this run does not seal it. Roll it back and start a new one"
        )),
        (SourceServer::Stopped, false) => {
            Some(format!("{first} is down: start and unseal it first"))
        }
        (SourceServer::Sealed(_), false) => Some(format!(
            "{first} is sealed, and not by this run: unseal it first"
        )),
        _ => None,
    })
}

/// Refuses to continue unless the source is sealed, or stopped, and was not restarted since.
pub async fn check_source_is_sealed(ctx: &Context) -> Result<()> {
    let ctx = &ctx.of_source();
    let first = ctx.first()?;
    let sealed: SealedSource = ctx.fact()?;
    let members = match ctx.origin() {
        DataOrigin::StoppedServer | DataOrigin::Snapshot => {
            // It may crash and restart all the time. What counts is that it never serves.
            let obstacle = find_source_obstacle(ctx, &first).await?;
            return obstacle.map_or(Ok(()), |why| Err(Error::refused(why)));
        }
        DataOrigin::Server => vec![first],
        DataOrigin::OtherRelease | DataOrigin::RaftRelease | DataOrigin::Cluster => {
            ctx.platform.members()
        }
    };
    for member in members {
        let now = ctx.platform.instance(&member).await?;
        if now.is_none() {
            continue;
        }
        ensure!(
            now == sealed.instance,
            Remedy::RollBack,
            "{member} was restarted after it was sealed, and may have changed its data"
        );
        ensure!(
            ctx.node(&member)?.seal_status().await?.sealed,
            Remedy::RollBack,
            "{member} was unsealed during the run: stop the program that did it"
        );
    }
    Ok(())
}

/// Reads the manifest of the source's data directory, made beside the data.
///
/// That of a source on Raft lists the entries of its newest store.
pub async fn read_manifest(ctx: &Context, state: SourceState) -> Result<DigestList> {
    let ctx = &ctx.of_source();
    if ctx.origin().is_on_raft() {
        return list_source_entries(ctx).await;
    }
    let state = ctx.choose_read(state).await?;
    let (first, meter) = (ctx.first()?, count_source(ctx));
    Ok(ctx.platform.data_manifest(&first, state, &*meter).await?)
}

/// Returns true if the data directory is unchanged since the sealed copy was made.
pub async fn is_data_as_copied(ctx: &Context) -> Result<bool> {
    let copied: SealedCopy = ctx.fact()?;
    match read_manifest(ctx, SourceState::Sealed).await {
        Err(Error::Platform(baoctl_platform::Error::NotInDryRun(why)))
            if ctx.has_external_storage() =>
        {
            ctx.note(Level::Warn, why);
            Ok(true)
        }
        manifest => Ok(Some(manifest?.sha256()) == copied.manifest_digest),
    }
}

/// Refuses to serve the copied data if the source has run since.
///
/// No lock keeps a source on Raft from starting while no process of the run watches.
pub async fn check_copy_is_newest(ctx: &Context) -> Result<()> {
    if ctx.origin() != DataOrigin::RaftRelease {
        return Ok(());
    }
    check_source_is_stopped(ctx).await?;
    ensure!(
        !ctx.state.was_done_earlier("copy-sealed-data") || is_data_as_copied(ctx).await?,
        Remedy::RollBack,
        "the source ran after its data was copied, and changed it"
    );
    Ok(())
}

/// Refuses to continue if the source was unsealed, or its data changed after the copy.
pub async fn check_source_is_unchanged(ctx: &Context) -> Result<()> {
    check_source_is_sealed(ctx).await?;
    check_data_is_as_copied(ctx).await?;
    // To read the data takes a while.
    check_sealed_process(ctx).await
}

async fn check_data_is_as_copied(ctx: &Context) -> Result<()> {
    ensure!(
        is_data_as_copied(ctx).await?,
        Remedy::RollBack,
        "the data directory of {} changed after it was copied: find out what writes to it",
        ctx.of_source().first()?
    );
    Ok(())
}

/// Returns true if the process that this run sealed still runs: its key would open it again.
async fn is_sealed_process_running(ctx: &Context) -> Result<bool> {
    let sealed = ctx.find::<SealedSource>().and_then(|it| it.instance);
    Ok(ctx.origin() == DataOrigin::Server
        && sealed.is_some()
        && ctx.platform.instance(&ctx.first()?).await? == sealed)
}

/// Refuses that process if it is unsealed. A later one cannot start on the locked data.
pub async fn check_sealed_process(ctx: &Context) -> Result<()> {
    if is_sealed_process_running(ctx).await? {
        check_source_is_sealed(ctx).await?;
    }
    Ok(())
}

/// Returns true if others may have unsealed the source, or another server on its external storage.
///
/// A source that the run has stopped cannot start on its locked data.
fn may_have_served_unseen(ctx: &Context) -> bool {
    let had_process = ctx.find::<SealedSource>().and_then(|it| it.instance);
    let was_paused = ctx.state.was_done_earlier("copy-sealed-data");
    ctx.origin() == DataOrigin::Server
        && (had_process.is_some() || ctx.has_external_storage() && was_paused)
        && ctx.find::<SealedCopy>().is_some()
        && !ctx.state.was_done_earlier("replace-source")
}

/// Refuses to end a source that has served since its Raft store was written.
///
/// Clients wait, and [`check_replaced_source`] reads the data when the source has ended. So it is read
/// here only after a pause of the run, and before a server that unseals itself.
pub async fn check_store_is_newest(ctx: &Context) -> Result<()> {
    check_sealed_process(ctx).await?;
    let is_due = ctx.state.was_done_earlier("write-store") || ctx.auto_seal().is_some();
    if may_have_served_unseen(ctx) && is_due {
        check_data_is_as_copied(ctx).await?;
        check_sealed_process(ctx).await?;
    }
    Ok(())
}

/// Checks the old data of a member that runs on Raft, perhaps after a restart by others.
///
/// If the data changed, a sealed member is refused. An unsealed one may have writes of its own, so
/// no rollback helps: the result is then a task for the operator.
pub async fn check_replaced_source(ctx: &Context, is_sealed: bool) -> Result<Option<Remark>> {
    if !may_have_served_unseen(ctx) {
        return Ok(None);
    }
    if is_sealed {
        return check_data_is_as_copied(ctx).await.map(|()| None);
    }
    find_late_writes(ctx).await
}

/// Returns the task for the operator if the old data has changed since its copy.
pub async fn find_late_writes(ctx: &Context) -> Result<Option<Remark>> {
    let first = ctx.first()?;
    Ok((!is_data_as_copied(ctx).await?).then(|| {
        Remark::task(format!(
            "the new cluster lacks what {first} wrote to its old storage after its data was \
             copied. Read the changes from that data directory, which stays, and write them again"
        ))
    }))
}

/// Records that others have unsealed the source, so that a rollback starts it with its writes.
pub async fn record_unseen_service(ctx: &Context) -> Result<()> {
    if !ctx.state.is_rolling_back() {
        return Ok(());
    }
    let runs = is_sealed_process_running(ctx).await?;
    if !runs && !may_have_served_unseen(ctx) {
        return Ok(());
    }
    let has_served = runs && ctx.reports(&ctx.first()?, |it| !it.sealed).await?
        || !ctx.has_external_storage() && is_data_as_copied(ctx).await.is_ok_and(|same| !same);
    if has_served {
        ctx.mark(Mark::OutageFoundEnded).await?;
        ctx.mark(Mark::OutageStarted).await?;
    }
    Ok(())
}

/// Stops all members and moves the Raft files of the first aside.
///
/// It leaves a member alone that runs on its old storage without such files. A source that has not
/// ended yet also answers from its old storage, beside Raft files that are already in place.
pub async fn take_source_off_raft(ctx: &Context, armed: &Armed) -> Result<()> {
    let first = ctx.first()?;
    let is_source = ctx.reports(&first, |it| it.storage_type != "raft").await?;
    // If a later change of the release was undone, every member is off Raft already.
    let on_raft = ctx.platform.release().await?.storage == StorageKind::Raft && !is_source;
    if on_raft || ctx.platform.volume(&first).await?.raft_files {
        record_unseen_service(ctx).await?;
        clear_raft_files(ctx, armed).await?;
    }
    Ok(())
}

/// Returns the evidence of a store that the first member has got. `how` is a verb with its preposition.
pub fn describe_new_store(ctx: &Context, how: &str) -> Result<Evidence> {
    let (entries, first) = (
        ctx.find::<SealedCopy>().map_or(0, |it| it.entries),
        ctx.first()?,
    );
    let summary = format!("{entries} entries {how} the Raft storage of {first}");
    let (sealed, absent) = (vec![first], Vec::new());
    Ok(Evidence::new(summary).with(&RestoredVoters { sealed, absent }))
}

/// Removes an unfinished store from the source's volume, and moves a finished one aside.
pub async fn discard_new_store(ctx: &Context, armed: &Armed) -> Result<Remark> {
    let first = ctx.first()?;
    ctx.platform.discard_migration(&first, armed).await?;
    take_source_off_raft(ctx, armed).await?;
    Ok(format!("{first} has no Raft files, except those moved aside").into())
}
