//! The source: a server that runs, then the data directory that it leaves sealed.

use super::cluster::clear_raft_files;
use super::source_cluster::{check_source_is_stopped, list_source_entries};
use crate::action::prelude::*;
use crate::storage::{DigestList, SourceState};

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
    let (first, meter) = (ctx.first()?, ctx.meter.as_ref());
    Ok(ctx.platform.data_manifest(&first, state, meter).await?)
}

/// Returns true if the data directory is unchanged since the sealed copy was made.
pub async fn is_data_as_copied(ctx: &Context) -> Result<bool> {
    let copied: SealedCopy = ctx.fact()?;
    match read_manifest(ctx, SourceState::Sealed).await {
        Err(Error::Platform(crate::platform::Error::NotInDryRun(why)))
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
    ensure!(
        is_data_as_copied(ctx).await?,
        Remedy::RollBack,
        "the data directory of {} changed after it was copied: find out what writes to it",
        ctx.of_source().first()?
    );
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
pub async fn discard_new_store(ctx: &Context, armed: &Armed) -> Result<String> {
    let first = ctx.first()?;
    ctx.platform.discard_migration(&first, armed).await?;
    take_source_off_raft(ctx, armed).await?;
    Ok(format!(
        "{first} has no Raft files, except those moved aside"
    ))
}
