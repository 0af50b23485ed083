//! The store that is written while the source serves, so that the outage moves only the changes.
//!
//! Whatever goes wrong with these files, the whole sealed copy can take their place.

use std::sync::Arc;

use super::run_files::{SealedCopyFiles, convert_options, count_source};
use super::sealed_conversion::{
    CopyAndKeys, accept_conversion, choose_sealed_options, convert_archive, require_lock,
};
use super::source::read_manifest;
use crate::action::prelude::*;
use baoctl_core::files::remove_file;
use baoctl_core::model::SilentMeter;
use baoctl_storage::{DigestList, SourceState};

/// True if the run writes its store ahead. Only a server on file storage shows which files change.
pub fn stages_store(ctx: &Context) -> bool {
    ctx.has_action("archive-sealed-data")
        && ctx.origin() == DataOrigin::Server
        && ctx
            .source_storage()
            .is_ok_and(|it| it == StorageKind::File.name())
}

/// True if the source's process ends before its data is copied, so that one read in the outage will do.
pub fn ends_source_first(ctx: &Context) -> bool {
    ctx.platform.stops_sealed_source() || stages_store(ctx) && !ctx.platform.reads_through_server()
}

/// Writes the draft of the store from the archive of the live data, and puts it on the volume.
pub async fn stage_store(ctx: &Context, armed: &Armed) -> Result<()> {
    let staged = SealedCopyFiles::of(ctx).staged;
    let (options, meter) = (convert_options(ctx, SourceState::Live), count_source(ctx));
    let draft = staged.draft.clone();
    blocking(move || staged.write_draft(&options, meter.as_ref())).await?;
    let (first, meter) = (ctx.first()?, ctx.meter.as_ref());
    Ok(ctx
        .platform
        .stage_raft_store(&first, &draft, meter, armed)
        .await?)
}

/// Hashes the sealed data, and copies what the draft lacks; `None` if all data has to be copied.
pub async fn copy_changes(ctx: &Context, include_raft_tls: bool) -> Result<Option<CopyAndKeys>> {
    if !SealedCopyFiles::of(ctx).staged.has_draft() {
        return Ok(None);
    }
    match find_and_copy_changes(ctx, include_raft_tls).await {
        // A fault of the data itself stops the whole copy too.
        Err(error) if !error.is_transient() => {
            let why = format!("copying all data, in place of its changes: {error}");
            ctx.note(Level::Info, why);
            Ok(None)
        }
        copied => copied.map(Some),
    }
}

async fn find_and_copy_changes(ctx: &Context, include_raft_tls: bool) -> Result<CopyAndKeys> {
    let files = SealedCopyFiles::of(ctx);
    // Those of an earlier attempt would pass for the archive and the snapshot of this one.
    remove_file(&files.snapshot)?;
    remove_file(&files.archive)?;
    let (lock, manifest) = tokio::join!(require_lock(ctx), read_manifest(ctx, SourceState::Sealed));
    let manifest = Arc::new(lock.and(manifest)?);
    let (staged, sealed) = (files.staged.clone(), manifest.clone());
    let copy = async {
        let Some(changes) = blocking(move || staged.find_changes(&sealed)).await? else {
            bail!("much has changed since the store was written ahead");
        };
        let (staged, values) = (files.staged.clone(), files.values.clone());
        let (first, paths) = (ctx.first()?, changes.list_paths()?);
        ctx.platform
            .archive_files(&first, &paths, &staged.changes)
            .await?;
        let options = choose_sealed_options(ctx, include_raft_tls)?;
        blocking(move || staged.convert_changes(&changes, options, &values, &SilentMeter)).await
    };
    let path = files.manifest.clone();
    let (conversion, digest) = tokio::join!(copy, blocking(move || manifest.save(&path)));
    let (mut copied, keys) = accept_conversion(ctx, conversion?, digest?)?;
    copied.sha256 = None;
    Ok((copied, keys))
}

/// Makes the archive and the snapshot of a staged copy; `None` if this machine has no such copy.
pub async fn archive_staged_copy(ctx: &Context, copied: &SealedCopy) -> Result<Option<SealedCopy>> {
    let files = SealedCopyFiles::of(ctx);
    if copied.sha256.is_some() || !files.staged.has_archives() {
        return Ok(None);
    }
    let expected = copied.manifest_digest.clone();
    let manifest = blocking(move || -> Result<_> {
        let (manifest, path) = (DigestList::load(&files.manifest)?, files.manifest.display());
        ensure!(
            Some(manifest.sha256()) == expected,
            "{path} is not that of this run"
        );
        files.staged.write_archive(&manifest, &files.archive)?;
        Ok(Arc::new(manifest))
    })
    .await?;
    let options = choose_sealed_options(ctx, copied.grafted)?;
    Ok(Some(convert_archive(ctx, manifest, options).await?.0))
}

/// Leaves the archive and the snapshot of the sealed data in place of a staged copy, if it has that data.
pub async fn settle_staged_copy(ctx: &Context) -> Result<()> {
    if let Some(copied) = ctx.find::<SealedCopy>() {
        archive_staged_copy(ctx, &copied).await?;
    }
    Ok(SealedCopyFiles::of(ctx).staged.remove()?)
}

/// Says which files have the sealed data, after it has tried to make one archive of them.
pub async fn name_sealed_archive(ctx: &Context) -> String {
    let files = SealedCopyFiles::of(ctx);
    if settle_staged_copy(ctx).await.is_ok() {
        return files.archive.display().to_string();
    }
    let (earlier, changes) = (files.staged.archive, files.staged.changes);
    format!(
        "{}, with its last changes in {}",
        earlier.display(),
        changes.display()
    )
}
