//! Checks of free space on the volumes and in the run's directory.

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

pub(super) async fn check(
    ctx: &Context,
    members: &[String],
    bytes: u64,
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
    let needed = bytes * RUN_FACTOR + MINIMUM;
    let (name, free) = (run.display().to_string(), free_bytes(run)?);
    compare(findings, "space-run-directory", &name, free, needed);
    Ok(())
}

fn compare(findings: &mut Findings, id: &str, name: &str, free: u64, needed: u64) {
    let [free, needed] = [free, needed].map(HumanBytes);
    let found = format!("{name} has {free} free, {needed} are needed");
    let hint = "free some space there, or use a larger volume";
    findings.require(id, free.0 >= needed.0, found, hint);
}
