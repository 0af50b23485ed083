//! Checks that the server answers which the other checks ask.

use super::Findings;
use crate::context::{Context, Error, Remedy, Result};
use baoctl_bao::SealStatus;

const ID: &str = "server-reachable";
pub(super) const NO_LEADER: &str = "no member leads: clients are not served";

/// Reports a server that answers. `label` stands before its version.
pub(super) fn pass(server: &str, label: &str, status: &SealStatus, findings: &mut Findings) {
    findings.pass(ID, format!("{server}, {label} {}", status.version));
}

/// Reports a server that does not answer.
pub(super) async fn fail(ctx: &Context, member: &str, error: &Error, findings: &mut Findings) {
    let log = ctx.read_log(member, 3).await;
    let (why, log) = (error.to_string(), log.join(" | "));
    let runs = ctx
        .platform
        .instance(member)
        .await
        .is_ok_and(|it| it.is_some());
    // The error says what the client lacks.
    let hint = if runs && ctx.node(member).is_err() {
        "then repeat the command".to_owned()
    } else if let Error::Node(baoctl_bao::Error::Tls { cure, .. }) = error {
        (*cure).to_owned()
    } else {
        format!("start {member} and unseal it. The end of its log: {log}")
    };
    findings.fail(ID, why, hint);
}

/// Returns the member to ask, true if it leads, and its status. Checks its seal too.
///
/// Each of the `needed` members must serve. If that is one, its leader may be on another machine.
pub(super) async fn check_cluster(
    ctx: &Context,
    needed: &[String],
    findings: &mut Findings,
) -> Result<Option<(String, bool, SealStatus)>> {
    let (running, mut has_leader) = (ctx.running().await?, false);
    for member in needed {
        if running.contains(member)
            && let Ok(answer) = ctx.node(member)?.leader().await
        {
            has_leader = !answer.leader_address.is_empty();
        } else {
            let diagnosis = ctx.platform.diagnosis_hint(member);
            findings.remedy = Some(Remedy::Repair);
            let hint = format!("start and unseal it first, or run `baoctl repair`; {diagnosis}");
            findings.fail(ID, format!("{member} is down or sealed"), hint);
            return Ok(None);
        }
    }
    let (member, leads) = match (ctx.find_active_member().await?, needed) {
        (Some(leader), _) => (leader, true),
        (None, [follower]) if has_leader => (follower.clone(), false),
        (None, _) => {
            let hint = "start and unseal the members, or repair the cluster, first";
            findings.fail(ID, NO_LEADER, hint);
            return Ok(None);
        }
    };
    let status = ctx.node(&member)?.seal_status().await?;
    let role = if leads { "leads" } else { "follows" };
    pass(&format!("{member} {role}"), "OpenBao", &status, findings);
    super::seal::check(ctx, &status, findings).await?;
    Ok(Some((member, leads, status)))
}
