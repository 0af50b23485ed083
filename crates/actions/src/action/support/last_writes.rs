//! The writes that a cluster acknowledged between the snapshot of `rollback --export` and its stop.
//!
//! Only a server that serves gives a snapshot. So these are read from the stores that the rollback
//! has moved aside, while clients are served again.

use std::fs::File;
use std::path::{Path, PathBuf};

use futures_util::future::join_all;
use tokio::time::timeout;

use super::cluster::{CLEAR_LIMIT, rollback_label};
use super::run_files::open_run_file;
use crate::action::prelude::*;
use baoctl_core::files::{PrivateFile, file_error, remove_file};
use baoctl_storage::snapshot::merge_digests;
use baoctl_storage::{EntryFilter, SnapshotDigests, SnapshotReader};

/// What servers write when they stop or elect a leader.
const OF_SERVERS: [&str; 6] = [
    "core/lock",
    "core/leader",
    "core/raft",
    "core/keyring",
    "core/root-key",
    "sys/counters",
];

/// Returns the file for the cluster as it stopped: `FILE.last`.
///
/// It does not replace the export, whose checksums a server has sealed.
pub fn last_export(export: &Path) -> PathBuf {
    export.with_added_extension("last")
}

/// Saves the cluster as it stopped, if the export lacks writes. A failure is a warning.
pub async fn save_last_writes(ctx: &Context, export: &Path) {
    let directory = format!("raft-aside-{}", rollback_label(ctx));
    let members = ctx.platform.members();
    let part = |member: &str| ctx.file(CLUSTER_SNAPSHOT).with_extension(member);
    let save = async |member: &String| save_store(ctx, member, &directory, &part(member)).await;
    let (mut stores, mut problems) = (Vec::new(), Vec::new());
    for (member, saved) in members.iter().zip(join_all(members.iter().map(save)).await) {
        match saved {
            Ok(index) => stores.extend(index.map(|it| (it, part(member)))),
            Err(error) => problems.push(format!("{member}: {error}")),
        }
    }
    // Only the last leader is sure to have applied each write.
    let (newest, file) = (stores.into_iter().max(), export.to_owned());
    let kept = blocking(move || keep_if_newer(newest, &file)).await;
    for member in &members {
        let _ = remove_file(&part(member));
    }
    let (name, last) = (export.display(), last_export(export));
    match kept {
        Ok(0) => {}
        Ok(count) => {
            let last = last.display();
            let text = format!(
                "{count} entries changed after {name} was saved, until the members stopped: {last} has everything"
            );
            ctx.note(Level::Warn, text);
        }
        Err(error) => problems.push(error.to_string()),
    }
    if !problems.is_empty() {
        let why = problems.join("; ");
        let text = format!(
            "{name} may lack what clients wrote while the members stopped: {why}. Such writes are in `vault.db` of \
             {directory} on the last leader's volume, and `baoctl cleanup` keeps them"
        );
        ctx.note(Level::Warn, text);
    }
}

/// Saves a member's moved store as a snapshot, and returns its Raft index. `None` if it had none.
async fn save_store(
    ctx: &Context,
    member: &str,
    directory: &str,
    to: &Path,
) -> Result<Option<u64>> {
    let observe = async || {
        let volume = timeout(CLEAR_LIMIT, ctx.platform.volume(member)).await;
        let volume = volume.map_err(|_| Error::refused("its volume cannot be reached"))??;
        if !volume.raft_aside.iter().any(|it| it == directory) {
            ensure!(!volume.raft_files, "its Raft files were not moved aside");
            return Ok(Readiness::Ready(None));
        }
        let meter = ctx.meter.as_ref();
        let saved = ctx.platform.save_moved_store(member, directory, to, meter);
        Ok(Readiness::Ready(saved.await?.map(|it| it.index)))
    };
    let what = format!("the last store of {member}");
    let pause = Duration::from_secs(1);
    ctx.wait_for(&what, CLEAR_LIMIT, pause, observe).await
}

/// Counts the entries in which a store differs from the export, and keeps it if there are any.
fn keep_if_newer(store: Option<(u64, PathBuf)>, export: &Path) -> Result<u64> {
    let mut exported: SnapshotReader<File> = SnapshotReader::open(export)?;
    exported.next_entry()?;
    let index = exported.meta().map_or(0, |it| it.index);
    let Some((_, store)) = store.filter(|it| it.0 >= index) else {
        bail!("no store is as new as that snapshot");
    };
    let [old, new] = [export, &store].map(|it| SnapshotReader::open(it).map(SnapshotDigests));
    let (filter, mut count) = (EntryFilter::Without(OF_SERVERS.into()), 0);
    merge_digests(&mut old?, &mut new?, &mut |key, old, new| {
        count += u64::from(old != new && filter.keeps(key));
    })?;
    if count > 0 {
        let to = last_export(export);
        let mut file = PrivateFile::create(&to)?;
        std::io::copy(&mut open_run_file(&store)?, &mut file).map_err(file_error("write", &to))?;
        file.publish()?;
    }
    Ok(count)
}
