//! Finds standbys that answer `sys/rekey` and `sys/generate-root` without a token.
//!
//! A listener closes these endpoints only for the requests that it handles itself. On the affected
//! patches a standby forwards first, and the leader's cluster port has them open
//! (GHSA-h8fh-pmch-cjww). Each setting that lets clients read their own writes forwards that way.

use super::{Findings, risks};
use crate::context::{CheckGroup, Context, DataOrigin, Result, Source, connect_cluster};
use baoctl_bao::{Health, KEY_ENDPOINTS, Node};
use baoctl_platform::Platform;
use baoctl_platform::standbys::{
    ConsistentReads, OPEN_REKEY, drops_setting, forwards_reads, forwards_rekey,
};

const HARM: &str = "anyone can start or cancel a rekey there, or the making of a root token";
const PATCHES: &str = "OpenBao 2.6.6, 2.7.3 or later";
const GUIDE: &str = "see `baoctl docs consistent-reads`";

/// True if a standby of this version is open, once it has `disable_standby_reads`.
fn is_affected(platform: &dyn Platform, version: &str) -> bool {
    forwards_rekey(version) && !drops_setting(platform, version)
}

fn describe_version(version: &str) -> String {
    format!(
        "a standby of OpenBao {version} that forwards reads answers sys/rekey and \
         sys/generate-root without a token: {HARM}"
    )
}

/// True if an active server answers them all itself: its operator has opened them.
async fn is_open_by_choice(node: &dyn Node) -> bool {
    let is_open = |open: Vec<&str>| open == KEY_ENDPOINTS;
    node.health().await.is_ok_and(|it| it == Health::Active)
        && node.list_open_endpoints().await.is_ok_and(is_open)
}

/// Refuses a run that makes such standbys.
pub(super) async fn check_new_members(
    ctx: &Context,
    source: Option<&Source>,
    findings: &mut Findings,
) -> Result<()> {
    let platform = ctx.platform.as_ref();
    let joins = ctx.checks.contains(&CheckGroup::JoiningServer);
    let fills_release = [
        CheckGroup::Source,
        CheckGroup::OtherRelease,
        CheckGroup::Snapshot,
        CheckGroup::NewMembers,
    ];
    let adds =
        joins || ctx.gets_standbys() && fills_release.iter().any(|it| ctx.checks.contains(it));
    if !adds || ConsistentReads::of(platform).is_none() {
        return Ok(());
    }
    let version = match source.and_then(|it| it.downgrade.clone()) {
        Some(older) => older,
        None => platform.release().await?.version,
    };
    if !is_affected(platform, &version) {
        return Ok(());
    }
    let is_chosen = if joins {
        is_open_by_choice(&connect_cluster(ctx.cluster()?)?).await
    } else if ctx.planned_origin == DataOrigin::Snapshot || ctx.planned_origin.is_other_release() {
        false
    } else if let Ok(Some(member)) = ctx.find_active_member().await {
        is_open_by_choice(ctx.node(&member)?.as_ref()).await
    } else {
        false
    };
    if !is_chosen {
        let hint = format!("first install {PATCHES}, or stay with one member until then; {GUIDE}");
        findings.warn(OPEN_REKEY, describe_version(&version), hint);
    }
    Ok(())
}

/// Refuses an upgrade that opens the standbys.
pub(super) async fn check_upgrade(
    ctx: &Context,
    [old, new]: [&str; 2],
    findings: &mut Findings,
) -> Result<()> {
    let platform = ctx.platform.as_ref();
    if !is_affected(platform, old) && is_affected(platform, new) && forwards_reads(platform).await?
    {
        let hint = format!("upgrade to {PATCHES} instead; {GUIDE}");
        findings.warn(OPEN_REKEY, describe_version(new), hint);
    }
    Ok(())
}

/// Fails for a cluster of several members whose standbys answer more than their leader.
pub(super) async fn check_cluster(ctx: &Context, version: &str, findings: &mut Findings) {
    let is_open = |id: &&str| *id == OPEN_REKEY;
    findings
        .open_risks
        .extend(risks::list_open(ctx).into_iter().filter(is_open));
    let found = find_open_standbys(ctx, version).await;
    if let Some(Some(why)) = findings.or_unknown(OPEN_REKEY, found) {
        let hint = format!("`baoctl upgrade --to VERSION` with {PATCHES}; {GUIDE}");
        findings.warn(OPEN_REKEY, why, hint);
    }
}

/// Asks each unsealed member of this target. The version speaks for those on other machines.
async fn find_open_standbys(ctx: &Context, version: &str) -> Result<Option<String>> {
    let (mut of_leader, mut standbys) = (None, Vec::new());
    for member in ctx.running().await? {
        let node = ctx.node(&member)?;
        // A member that does not serve has a finding of its own.
        match node.health().await {
            Ok(Health::Active) => of_leader = Some(node.list_open_endpoints().await?),
            Ok(Health::Standby) => standbys.push((member, node.list_open_endpoints().await?)),
            _ => {}
        }
    }
    let platform = ctx.platform.as_ref();
    let chosen = match of_leader {
        Some(open) => open,
        None if forwards_rekey(version) => Vec::new(),
        None => return Ok(None),
    };
    if standbys.is_empty() {
        let is_open = chosen != KEY_ENDPOINTS
            && is_affected(platform, version)
            && forwards_reads(platform).await?;
        return Ok(is_open.then(|| describe_version(version)));
    }
    let mut open = Vec::new();
    for (member, mut endpoints) in standbys {
        endpoints.retain(|it| !chosen.contains(it));
        if !endpoints.is_empty() {
            open.push(format!("{member} answers {}", endpoints.join(" and ")));
        }
    }
    let why = format!(
        "without a token, {} on OpenBao {version}: {HARM}",
        open.join(", and ")
    );
    Ok((!open.is_empty()).then_some(why))
}
