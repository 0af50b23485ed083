//! Converts sealed data, of which an archive is on this machine.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::run_files::{SealedCopyFiles, convert_options, count_source, open_run_file};
use super::trial::raft_tls_of;
use crate::action::prelude::*;
use baoctl_checks::context::own_lock::find_own_lock;
use baoctl_storage::{Conversion, ConvertOptions, DataSource, DigestList, SourceState};

/// A sealed copy, and the digests of its entries that bind keys and data.
pub type CopyAndKeys = (SealedCopy, BTreeMap<String, String>);

/// Returns the options with which this run converts sealed data.
pub(super) fn choose_sealed_options(
    ctx: &Context,
    include_raft_tls: bool,
) -> Result<ConvertOptions<'static>> {
    Ok(ConvertOptions {
        filter: ctx.fact::<Source>()?.entry_filter(),
        raft_tls: raft_tls_of(&ctx.fact()?)?.filter(|_| include_raft_tls),
        ..convert_options(ctx, SourceState::Sealed)
    })
}

/// Converts the archive of the sealed data, which must have the files of this manifest.
pub(super) async fn convert_archive(
    ctx: &Context,
    manifest: Arc<DigestList>,
    options: ConvertOptions<'static>,
) -> Result<CopyAndKeys> {
    let (files, meter) = (SealedCopyFiles::of(ctx), count_source(ctx));
    let (conversion, manifest_digest) = blocking(move || -> Result<_> {
        let digest = manifest.save(&files.manifest)?;
        let data = DataSource::Tar(Box::new(open_run_file(&files.archive)?));
        let options = ConvertOptions {
            manifest: Some(&manifest),
            write_values: true,
            ..options
        };
        let conversion =
            baoctl_storage::convert_data(data, &files.snapshot, &options, meter.as_ref())?;
        let values = conversion.values.as_ref().map(|(path, _)| path);
        ensure!(
            values == Some(&files.values),
            "the conversion wrote no digests"
        );
        files.staged.remove()?;
        Ok((conversion, digest))
    })
    .await?;
    accept_conversion(ctx, conversion, manifest_digest)
}

/// Refuses converted data that this run cannot move.
pub(super) fn accept_conversion(
    ctx: &Context,
    conversion: Conversion,
    manifest_digest: String,
) -> Result<CopyAndKeys> {
    ensure!(
        ctx.fact::<Source>()?.namespaces > 0 || conversion.data.child_namespaces.is_empty(),
        Remedy::RollBack,
        "child namespaces were created after the preflight checks, and this run cannot migrate \
         them"
    );
    let copied = SealedCopy::of(&conversion, manifest_digest);
    Ok((copied, conversion.seal_material))
}

/// Returns the migration lock of this run; `None` if it is in an external storage.
pub(super) async fn require_lock(ctx: &Context) -> Result<Option<Vec<u8>>> {
    let lock = find_own_lock(ctx).await?;
    ensure!(
        lock.is_some() || ctx.find::<StorageLock>().is_some(),
        "the migration lock is not in the data directory"
    );
    Ok(lock)
}
