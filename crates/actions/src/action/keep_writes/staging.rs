//! Converts [`CLUSTER_SNAPSHOT`] into files, and stages them on the source's volume.

use indicatif::HumanBytes;
use itertools::Itertools;
use secrecy::ExposeSecret;

use super::KeepWrites;
use crate::action::prelude::*;
use crate::action::support::run_files::RETURNED_FILES;
use baoctl_core::model::parse_version;
use baoctl_platform::StagedData;
use baoctl_storage::DigestList;
use baoctl_storage::barrier::offline::{EntryEdits, OfflineError, StoredCopy};
use baoctl_storage::barrier::{BarrierError, UNSEAL_KEYS};
use baoctl_storage::data_dir::archive_changes;
use baoctl_storage::key::key_to_path;
use baoctl_storage::shamir::Secret;

/// Bytes that an entry may take beside its content: a block for its file, one for its directory.
const ENTRY_OVERHEAD: u64 = 8 << 10;

/// Returns the staged directory of this run.
pub(super) fn plan_staging(ctx: &Context) -> Result<StagedData> {
    Ok(StagedData {
        member: ctx.first()?,
        directory: format!("raft-aside-new-data-{}", ctx.run),
        is_store: ctx.fact::<Source>()?.storage == StorageKind::Pebbledb,
        archive: ctx.file(RETURNED_FILES),
        removed: Vec::new(),
    })
}

/// Refuses files that are not exactly those of the conversion.
pub(super) fn check_manifest(wanted: &DigestList, found: &DigestList) -> Result<()> {
    let wrong = wanted.differences(found, 5)?.join(", ");
    ensure!(wrong.is_empty(), "the copy on the volume differs: {wrong}");
    Ok(())
}

/// Refuses files that would fill the volume, and so stop the member that serves from it.
pub(super) async fn check_space(ctx: &Context, files: &DigestList) -> Result<()> {
    let StagedData {
        member, archive, ..
    } = plan_staging(ctx)?;
    let bytes = archive.metadata().map_or(0, |it| it.len());
    let needed = HumanBytes(2 * bytes + ENTRY_OVERHEAD * files.len() as u64);
    let free = HumanBytes(ctx.platform.volume(&member).await?.free_bytes);
    ensure!(
        free.0 > needed.0,
        "the volume of {member} has {free} free, and needs {needed}: enlarge it"
    );
    Ok(())
}

impl KeepWrites {
    /// Brings the staged directory up to date, compares it, and returns its manifest.
    pub(super) async fn stage(&self, ctx: &Context, armed: &Armed) -> Result<DigestList> {
        let base = self.replace_staged(DigestList::default());
        let (mut staged, wanted) = (plan_staging(ctx)?, self.convert(ctx, base.clone()).await?);
        let (platform, first, name) = (&ctx.platform, &staged.member, &staged.directory);
        if base.is_empty() {
            platform.remove_raft_aside(first, name, armed).await?;
            check_space(ctx, &wanted).await?;
        }
        let gone = base.keys().filter(|key| wanted.get(key).is_none());
        staged.removed = gone.map(|key| key_to_path(&key)).try_collect()?;
        let found = platform.stage_data(&staged, ctx.meter.as_ref(), armed);
        check_manifest(&wanted, &found.await?)?;
        Ok(wanted)
    }

    /// Archives the files that `base` lacks, and returns the manifest of all.
    pub(super) async fn convert(&self, ctx: &Context, base: DigestList) -> Result<DigestList> {
        let copy = StoredCopy::Snapshot(ctx.file(CLUSTER_SNAPSHOT));
        let seal_key = self.seal_key.iter().map(|it| it.1.expose_secret().to_vec());
        let (keys, remedy) = match ctx.auto_seal() {
            Some(_) => (seal_key.map(Secret::new).collect(), Remedy::SealKey),
            None => (
                ctx.find_source_keys().await?.decode_shares(),
                Remedy::OtherKeys,
            ),
        };
        let (source, to) = (ctx.fact::<Source>()?, ctx.file(RETURNED_FILES));
        blocking(move || -> Result<_> {
            let edits = match source.storage {
                StorageKind::File => join_tables(&copy, &keys, remedy)?,
                _ => EntryEdits::new(),
            };
            let has_children = edits.keys().any(|it| it.starts_with("namespaces/"));
            ensure!(
                !has_children || parse_version(&source.version) >= vec![2, 6],
                "before 2.6 a server would not find the mounts of child namespaces on file storage"
            );
            Ok(archive_changes(&copy, &keys, &edits, &base, &to)?)
        })
        .await
    }
}

/// Joins the mount tables. `remedy` is that of wrong keys.
fn join_tables(copy: &StoredCopy, keys: &[Secret], remedy: Remedy) -> Result<EntryEdits> {
    match copy.open(keys) {
        Err(OfflineError::Barrier(BarrierError::WrongShares(key))) if key == UNSEAL_KEYS => {
            let flag = if remedy == Remedy::SealKey {
                "--seal-key-file"
            } else {
                "--keys-file"
            };
            let why =
                format!("the keys at hand do not open the new cluster: give today's with {flag}");
            Err(Error::with_remedy(remedy, why))
        }
        Err(OfflineError::Barrier(
            ref error @ (BarrierError::WrongShares(ref key) | BarrierError::UnknownFormat(ref key)),
        )) if key.contains("namespaces/") => {
            bail!("cannot rewrite the mounts of a namespace with a seal of its own: {error}")
        }
        open => Ok(open?.join_tables()?),
    }
}
