//! A source on Raft in another release: it stops as a whole, and its newest store is copied.
//!
//! If only the leader were sealed, the others would elect another one, and clients would write to that.
//! Nothing changes the stores afterwards: they can be copied again, and a rollback starts the source on
//! them.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};

use futures_util::future::{join_all, try_join_all};

use super::run_files::{SealedCopyFiles, open_and_remove};
use super::snapshot::convert_snapshot;
use crate::action::prelude::*;
use baoctl_core::files::{file_error, remove_file};
use baoctl_storage::{Digest, DigestList, SnapshotReader};

/// Saves the store with the last write as a snapshot, and returns its member. All must be stopped.
///
/// Each store has what was written until its member stopped: only the newest has everything.
pub async fn save_newest_store(
    ctx: &Context,
    members: &[String],
    to: &Path,
) -> Result<Option<String>> {
    let part = |member: &str| to.with_extension(member);
    let save = async |member: String| {
        let (part, meter) = (part(&member), ctx.meter.as_ref());
        let saved = ctx.platform.save_raft_store(&member, &part, meter).await?;
        Ok::<_, Error>(saved.map(|saved| (saved.index, member)))
    };
    ctx.meter.waiting("the stores of the stopped members");
    let saved = try_join_all(members.iter().cloned().map(save)).await?;
    remove_file(to)?;
    let newest = saved.into_iter().flatten().max().map(|it| it.1);
    if let Some(newest) = newest.as_deref().map(part) {
        std::fs::rename(&newest, to).map_err(file_error("move", &newest))?;
    }
    for member in members {
        remove_file(&part(member))?;
    }
    Ok(newest)
}

/// Refuses to go on beside a source that runs again.
pub async fn check_source_is_stopped(ctx: &Context) -> Result<()> {
    if let Some(member) = ctx.of_source().running().await?.first() {
        bail!(
            "{member} runs again, and the new cluster may have its data: stop it (on Kubernetes, scale its \
             StatefulSet to 0), then repeat the command. Or return to it: `baoctl rollback`"
        );
    }
    Ok(())
}

/// Refuses to return to the source unless most of its members have their stores.
pub async fn check_stores_exist(ctx: &Context) -> Result<()> {
    let ctx = &ctx.of_source();
    let members = ctx.platform.members();
    let volumes = join_all(members.iter().map(|member| ctx.platform.volume(member))).await;
    let found = volumes.iter().flatten().filter(|it| it.raft_files).count();
    let all = members.len();
    ensure!(
        found > all / 2,
        "only {found} of {all} members of the source have their data: there is no old cluster to return to"
    );
    Ok(())
}

/// Saves the newest store of the source, and returns the file.
async fn save_source_store(ctx: &Context) -> Result<PathBuf> {
    check_source_is_stopped(ctx).await?;
    let ctx = &ctx.of_source();
    let to = ctx.file(CLUSTER_SNAPSHOT);
    save_newest_store(ctx, &ctx.platform.members(), &to).await?;
    Ok(to)
}

/// Lists the entries of the source's newest store.
pub async fn list_source_entries(ctx: &Context) -> Result<DigestList> {
    let store = save_source_store(ctx).await?;
    blocking(move || list_entries(open_and_remove(&store)?)).await
}

fn list_entries(snapshot: SnapshotReader<File>) -> Result<DigestList> {
    let mut list = DigestList::default();
    snapshot.for_each(|key, value| list.push(key, Digest::of(value)))?;
    Ok(list)
}

/// Copies the newest store of the source, and converts it into the snapshot that is restored.
///
/// Also returns the digests of the entries that bind keys and data. `expected` is the digest of the
/// list of entries that the store must still have.
pub async fn copy_newest_store(
    ctx: &Context,
    raft_tls: Option<Vec<u8>>,
    expected: Option<&str>,
) -> Result<(SealedCopy, BTreeMap<String, String>)> {
    let (store, files) = (save_source_store(ctx).await?, SealedCopyFiles::of(ctx));
    let (manifest, snapshot) = blocking(move || -> Result<_> {
        let (listed, snapshot) = (SnapshotReader::open(&store)?, open_and_remove(&store)?);
        Ok((list_entries(listed)?, snapshot))
    })
    .await?;
    ensure!(
        expected.is_none_or(|expected| manifest.sha256() == expected),
        "the source ran and changed its data after that was copied. Nothing was copied again"
    );
    let digest = blocking(move || manifest.save(&files.manifest)).await?;
    let made = convert_snapshot(ctx, raft_tls, || Ok(snapshot)).await?;
    Ok((SealedCopy::of(&made, digest), made.seal_material))
}
