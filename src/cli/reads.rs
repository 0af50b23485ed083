//! Decides the reads of a new run: standbys forward them, unless the operator gives that up.

use crate::session::{Chain, ChainRun, Exit, OpenTarget, OrExit, Result};
use baoctl_core::model::StorageKind;
use baoctl_platform::standbys::{CONSISTENT_READS, ConsistentReads, STANDBY_READS, forwards_reads};

/// Returns the changes that a run has recorded.
pub(super) fn find_reads(run: &ChainRun) -> Option<ConsistentReads> {
    ConsistentReads::find(&run.state.header()?.inputs)
}

/// The cluster that a new run makes.
#[derive(Clone, Copy)]
pub(super) struct WantedCluster {
    pub(super) members: u32,
    /// True if its one server joins those of other machines.
    pub(super) joins: bool,
    /// True with `--standby-reads`.
    pub(super) allows_standby_reads: bool,
}

/// Decides the changes of a new run, and adds them to its inputs.
///
/// A single member gets the setting too, so that it needs no restart when others join it.
pub(super) async fn choose_reads(
    target: &mut OpenTarget,
    chain: &Chain,
    wanted: WantedCluster,
) -> Result<()> {
    target.inputs.remove(CONSISTENT_READS);
    target.inputs.remove(STANDBY_READS);
    if wanted.allows_standby_reads {
        let flag = STANDBY_READS.to_owned();
        target.inputs.insert(flag, "yes".to_owned());
    }
    let inherited = inherit_reads(target, chain).await;
    let has_services = inherited.as_ref().is_some_and(|it| it.services.is_some());
    let is_single = wanted.members == 1 && !wanted.joins;
    if wanted.allows_standby_reads || has_services || is_single && is_on_raft(target).await {
        record_reads(target, inherited);
        return Ok(());
    }
    let mut reads = ConsistentReads {
        was_set: inherited.is_some(),
        ..ConsistentReads::default()
    };
    if let Some(platform) = target.kubernetes.as_ref().filter(|_| !is_single) {
        let planned = platform.plan_services(&mut reads).await;
        planned.or_exit(Exit::Failed, &[&target.command("status")])?;
    }
    record_reads(target, Some(reads));
    Ok(())
}

/// Gives the platform the changes that earlier runs have made, and no new ones.
pub(super) async fn keep_reads(target: &mut OpenTarget, chain: &Chain) {
    let inherited = inherit_reads(target, chain).await;
    record_reads(target, inherited);
}

/// Returns the changes that the release has; `None` if it lacks the setting.
async fn inherit_reads(target: &OpenTarget, chain: &Chain) -> Option<ConsistentReads> {
    // The checks report a configuration that cannot be read.
    let was_set = forwards_reads(target.platform.as_ref()).await.ok()?;
    let earlier = chain.list_in_force().rev().find_map(find_reads);
    was_set.then(|| ConsistentReads {
        was_set,
        is_inherited: true,
        ..earlier.unwrap_or_default()
    })
}

async fn is_on_raft(target: &OpenTarget) -> bool {
    let release = target.platform.release().await;
    release.is_ok_and(|it| it.storage == StorageKind::Raft)
}

fn record_reads(target: &mut OpenTarget, reads: Option<ConsistentReads>) {
    if let Some(reads) = reads {
        let input = serde_json::json!(reads).to_string();
        target.inputs.insert(CONSISTENT_READS.to_owned(), input);
        reads.give_to(target.platform.as_ref());
    }
}
