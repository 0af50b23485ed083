//! Checks of free space on the volumes and in the run's directory.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use indicatif::HumanBytes;

use super::Findings;
use crate::context::{Context, Result, free_bytes};

/// A Raft store keeps the data in `vault.db`, again in a snapshot, and in its log. A store that
/// `bao operator migrate` writes is five times as large as the data.
const RAFT_FACTOR: u64 = 6;
/// The run keeps two copies of the data directory, two snapshots of it, one of the leader, and a
/// temporary file or a Raft store, whose pages may be half empty.
const RUN_FACTOR: u64 = 8;
/// A server needs this much to start, whatever the size of its data.
const MINIMUM: u64 = 64 << 20;

/// The longest path in the header of a file in an archive. A longer one takes two more blocks.
const SHORT_PATH: usize = 99;

/// Returns the bytes that an entry takes in the run's directory beside its value.
///
/// It has a header and a last block in each of two archives, and its key in lists and snapshots.
pub(super) const fn count_overhead(key: &str) -> u64 {
    let in_archive = if key.len() > SHORT_PATH { 2048 } else { 1024 };
    2 * in_archive + 4 * (key.len() as u64 + 32)
}

/// Checks the room for data of this size, of which the run keeps only snapshots.
pub(super) async fn check(
    ctx: &Context,
    members: &[String],
    bytes: u64,
    findings: &mut Findings,
) -> Result<()> {
    check_copies(ctx, members, (bytes, 0), findings).await
}

/// Checks the room for a data directory. `overhead` is the sum of [`count_overhead`].
pub(super) async fn check_copies(
    ctx: &Context,
    members: &[String],
    (bytes, overhead): (u64, u64),
    findings: &mut Findings,
) -> Result<()> {
    for member in members {
        let Some(volume) = super::read_volume(ctx, member, "space-volumes", findings).await? else {
            continue;
        };
        if !volume.exists && volume.free_bytes == 0 {
            let found = format!("{member} has no volume yet; the run creates it");
            findings.pass("space-volumes", found);
            continue;
        }
        let (free, needed) = (volume.free_bytes, bytes * RAFT_FACTOR + MINIMUM);
        compare(findings, "space-volumes", member, free, needed);
    }
    let run = ctx.platform.run_dir();
    let store = if is_on_data_volume(ctx, run).await? {
        bytes * RAFT_FACTOR
    } else {
        0
    };
    let needed = bytes * RUN_FACTOR + overhead + store + MINIMUM;
    let (name, free) = (run.display().to_string(), free_bytes(run)?);
    compare(findings, "space-run-directory", &name, free, needed);
    Ok(())
}

/// True if a directory shares its file system with the data of this machine's server.
async fn is_on_data_volume(ctx: &Context, directory: &Path) -> Result<bool> {
    let Some(stores) = ctx.platform.stores().filter(|_| ctx.is_on_host()) else {
        return Ok(false);
    };
    let device = |path: &Path| Some(path.ancestors().find_map(|it| it.metadata().ok())?.dev());
    Ok(device(directory) == device(&stores.locate_storage(&ctx.first()?).await?))
}

fn compare(findings: &mut Findings, id: &str, name: &str, free: u64, needed: u64) {
    let [free, needed] = [free, needed].map(HumanBytes);
    let found = format!("{name} has {free} free, {needed} are needed");
    let hint = "free some space there, or use a larger volume";
    findings.require(id, free.0 >= needed.0, found, hint);
}
