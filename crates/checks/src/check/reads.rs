//! Says if clients read their own writes, as they did on a single server.

use super::Findings;
use crate::context::{ADD_MEMBERS, Context, JOIN_CLUSTER, Result};
use baoctl_platform::standbys::{
    ConsistentReads, DROPPED, ONE_FILE, drops_setting, forwards_reads, predates_standby_reads,
};

pub(super) const PLANNED: &str = "release-reads";
const RUNNING: &str = "raft-reads";
const STALE: &str = "right after a write, a standby may answer 404 or the old value";
const FORWARDED: &str = "clients read their own writes: standbys forward reads to the leader";
const OLD_VERSION: &str =
    "standbys forward reads to the leader, but by default only up to OpenBao 2.4";
const OR_FLAG: &str = "or accept old values with --standby-reads";
const GUIDE: &str = "see `baoctl docs consistent-reads`";

/// Says what clients will see of the members that the run makes.
pub(super) async fn check_switch(ctx: &Context, findings: &mut Findings) {
    let platform = ctx.platform.as_ref();
    if platform.standbys().is_none() || ctx.replicas == 1 && !ctx.has_action(JOIN_CLUSTER) {
        return;
    }
    let version = platform.release().await.map(|it| it.version).ok();
    let dropping = version.as_ref().filter(|it| drops_setting(platform, it));
    let is_given_up = ctx.inputs.allows_standby_reads && dropping.is_some();
    let Some(reads) = ConsistentReads::of(platform).filter(|_| !is_given_up) else {
        if version.is_some_and(|it| predates_standby_reads(&it)) {
            return findings.pass(PLANNED, OLD_VERSION);
        }
        let why = format!("this run lets standbys answer reads: {STALE}");
        return findings.warn(PLANNED, why, GUIDE);
    };
    if let Some(version) = dropping {
        let why = format!("OpenBao {version} {DROPPED}: {STALE}");
        findings.fail(PLANNED, why, format!("{ONE_FILE}, {OR_FLAG}; {GUIDE}"));
    } else if ctx.has_action(ADD_MEMBERS) && !reads.was_set {
        let why =
            "today's members restart to forward reads to the leader: clients wait for one election";
        findings.warn(PLANNED, why, GUIDE);
    } else {
        findings.pass(PLANNED, FORWARDED);
    }
    let id = "release-sealed-members";
    match (&reads.obstacle, &reads.services) {
        _ if reads.is_inherited => {}
        (Some(why), _) => {
            let why =
                format!("the Services will also send clients to a member that is sealed: {why}");
            findings.warn(
                id,
                why,
                format!(
                    "give clients the leader's Service, whose name ends in `-active`, or {GUIDE}"
                ),
            );
        }
        (None, Some(_)) => findings.pass(id, "the chart's Services will leave sealed members out"),
        (None, None) => {}
    }
}

/// Refuses an upgrade after which standbys begin to answer reads.
pub(super) async fn check_upgrade(
    ctx: &Context,
    [old, new]: [&str; 2],
    findings: &mut Findings,
) -> Result<()> {
    super::open_rekey::check_upgrade(ctx, [old, new], findings).await?;
    let platform = ctx.platform.as_ref();
    if !predates_standby_reads(old) || predates_standby_reads(new) {
        return Ok(());
    }
    let (why, cure) = if drops_setting(platform, new) {
        (format!("OpenBao {new} {DROPPED}: {STALE}"), ONE_FILE)
    } else if !forwards_reads(platform).await? {
        let cure = "first add `disable_standby_reads = true` to the configuration";
        (format!("with OpenBao {new}, {STALE}"), cure)
    } else {
        return Ok(());
    };
    if ctx.inputs.allows_standby_reads {
        findings.warn(PLANNED, why, GUIDE);
    } else {
        findings.fail(PLANNED, why, format!("{cure}, {OR_FLAG}; {GUIDE}"));
    }
    Ok(())
}

/// What the standbys of a cluster did with a read.
#[derive(Default)]
pub(super) struct ObservedReads {
    /// Those that answered from their own store.
    pub(super) answering: Vec<String>,
    /// The number of those that left it to the leader.
    pub(super) forwarding: usize,
    /// True if one leaves it to the leader by `consistency_missing_header_forward`.
    pub(super) has_forwarding_listener: bool,
}

/// Judges a cluster of several members by its standbys, and by what a restart would give them.
pub(super) async fn check_cluster(
    ctx: &Context,
    version: &str,
    seen: &ObservedReads,
    findings: &mut Findings,
) -> Result<()> {
    let is_set = forwards_reads(ctx.platform.as_ref()).await?;
    let set = format!("set `disable_standby_reads`, or give clients only the leader; {GUIDE}");
    if is_set && seen.forwarding == 0 && drops_setting(ctx.platform.as_ref(), version) {
        let why = format!("OpenBao {version} {DROPPED}: {STALE}");
        findings.warn(RUNNING, why, format!("{ONE_FILE}; {GUIDE}"));
    } else if !seen.answering.is_empty() {
        let restart = "restart each, one at a time: the configuration has `disable_standby_reads`";
        let why = format!("{STALE}: {}", seen.answering.join(", "));
        findings.warn(RUNNING, why, if is_set { restart } else { &set });
    } else if is_set && seen.forwarding > 0 || seen.has_forwarding_listener {
        findings.pass(RUNNING, FORWARDED);
    } else if is_set {
        findings.pass(
            RUNNING,
            "the configuration has `disable_standby_reads`; no standby was asked",
        );
    } else if predates_standby_reads(version) {
        findings.pass(RUNNING, OLD_VERSION);
    } else {
        findings.warn(RUNNING, format!("by the configuration, {STALE}"), set);
    }
    Box::pin(super::open_rekey::check_cluster(ctx, version, findings)).await;
    Ok(())
}
