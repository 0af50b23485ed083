//! Decides the reads of a new run: standbys forward them, unless the operator gives that up.

use crate::session::{Chain, Exit, OpenTarget, OrExit, Result};
use baoctl_checks::context::RunInputs;
use baoctl_core::model::StorageKind;
use baoctl_platform::standbys::{ConsistentReads, forwards_reads};

/// The cluster that a new run makes.
#[derive(Clone, Copy)]
pub(super) struct WantedCluster {
    pub(super) members: u32,
    /// True if its one server joins those of other machines.
    pub(super) joins: bool,
    /// True with `--standby-reads`.
    pub(super) allows_standby_reads: bool,
}

/// Decides the changes of a new run, gives them to its platform, and adds them to its inputs.
pub(super) async fn choose_reads(
    target: &OpenTarget,
    chain: &Chain,
    wanted: WantedCluster,
    inputs: &mut RunInputs,
) -> Result<()> {
    inputs.allows_standby_reads = wanted.allows_standby_reads;
    inputs.reads = plan_reads(target, chain, wanted).await?;
    give_reads(target, inputs.reads.clone());
    Ok(())
}

/// Gives the platform the changes that earlier runs have made, and no new ones.
pub(super) async fn keep_reads(target: &OpenTarget, chain: &Chain) {
    give_reads(target, inherit_reads(target, chain).await);
}

fn give_reads(target: &OpenTarget, reads: Option<ConsistentReads>) {
    if let Some(reads) = reads {
        reads.give_to(target.platform.as_ref());
    }
}

/// A single member gets the setting too, so that it needs no restart when others join it.
async fn plan_reads(
    target: &OpenTarget,
    chain: &Chain,
    wanted: WantedCluster,
) -> Result<Option<ConsistentReads>> {
    let inherited = inherit_reads(target, chain).await;
    let has_services = inherited.as_ref().is_some_and(|it| it.services.is_some());
    let is_single = wanted.members == 1 && !wanted.joins;
    // The operator may have to make the change by hand, and no machine joins an offline server.
    let is_alone = is_single && (target.platform.is_offline() || is_on_raft(target).await);
    if wanted.allows_standby_reads || has_services || is_alone {
        return Ok(inherited);
    }
    let mut reads = ConsistentReads {
        was_set: inherited.is_some(),
        ..ConsistentReads::default()
    };
    if let Some(platform) = target.kubernetes.as_ref().filter(|_| !is_single) {
        let planned = platform.plan_services(&mut reads).await;
        planned.or_exit(Exit::Failed, &[&target.command("status")])?;
    }
    Ok(Some(reads))
}

/// Returns the changes that the release has; `None` if it lacks the setting.
async fn inherit_reads(target: &OpenTarget, chain: &Chain) -> Option<ConsistentReads> {
    // The checks report a configuration that cannot be read.
    let was_set = forwards_reads(target.platform.as_ref()).await.ok()?;
    let earlier = chain.list_in_force().rev().find_map(|it| it.inputs().reads);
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
