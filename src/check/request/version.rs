//! Checks of the version that a cluster on Raft is upgraded to.

use super::{Cluster, check_namespaces};
use crate::check::Findings;
use crate::check::engines::check_upgraded_engines;
use crate::check::seal::check_plugin_at;
use crate::context::{Context, Result};
use crate::model::parse_version;
use crate::platform::config::SHAMIR;

/// True if a standby on `new` cannot forward to a leader on `old`.
///
/// 2.6.0 to 2.6.2 give the gRPC service another name than 2.0 to 2.5. Source: openbao#3899.
fn cannot_forward(old: &[u64], new: &[u64]) -> bool {
    old < &[2, 6][..] && matches!(new, [2, 6, 0..=2, ..])
}

/// Checks that the members can run this version beside the present one.
pub(super) async fn check(
    ctx: &Context,
    cluster: &Cluster<'_>,
    wanted: &str,
    findings: &mut Findings,
) -> Result<()> {
    let (id, installed) = ("server-version", &cluster.release.version);
    let mut running = Vec::new();
    for member in ctx.platform.members() {
        running.push(parse_version(
            &ctx.node(&member)?.seal_status().await?.version,
        ));
    }
    let (now, new) = (&cluster.status.version, parse_version(wanted));
    let is_container = findings.list.iter().any(|it| it.id == "host-image");
    let found = format!("OpenBao {now} runs, and {wanted} is wanted");
    if running.iter().any(|it| *it > new) {
        findings.fail(
            id,
            found,
            "an older version may not open this data: restore a snapshot of that version instead",
        );
    } else if running.iter().all(|it| *it == new) {
        findings.fail(id, found, "there is nothing to do");
    } else if cluster.voters > 1 && running.iter().any(|it| cannot_forward(it, &new)) {
        let why = format!(
            "standbys on {wanted} cannot forward to a leader before 2.6: they redirect clients to its `api_addr`, which those may not reach"
        );
        findings.fail(id, why, "choose a version from 2.6.3 or 2.7.0 on");
    } else if !ctx.platform.has_controller() && !is_container && installed != wanted {
        let hint =
            format!("install OpenBao {wanted} first. Do not restart the server: the run does that");
        findings.fail(
            id,
            format!("OpenBao {installed} is installed, and {wanted} is wanted"),
            hint,
        );
    } else {
        findings.pass(id, found);
    }
    if cluster.leads && cluster.voters > running.len() {
        check_others_are_upgraded(cluster, wanted, findings).await?;
    }
    check_plugin_at(
        cluster.release,
        cluster.release.find_stanza("seal").unwrap_or(SHAMIR),
        wanted,
        findings,
    );
    let namespaces = check_namespaces(cluster, findings).await?;
    check_upgraded_engines(cluster.node, cluster.token, wanted, namespaces, findings).await
}

/// Warns of a leader whose followers on other machines have the old version.
async fn check_others_are_upgraded(
    cluster: &Cluster<'_>,
    wanted: &str,
    findings: &mut Findings,
) -> Result<()> {
    let state = cluster.read("sys/storage/raft/autopilot/state").await?;
    let servers = state["data"]["servers"].as_object().into_iter().flatten();
    let old = servers.filter(|(_, it)| it["status"] != "leader" && it["version"] != wanted);
    let old: Vec<&str> = old.map(|(id, _)| id.as_str()).collect();
    if !old.is_empty() {
        let found = format!(
            "this server leads, and {} must be upgraded before it",
            old.join(", ")
        );
        findings.warn(
            "raft-order",
            found,
            "`baoctl upgrade --host MACHINE,MACHINE,MACHINE` keeps that order",
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn upgrade_from_before_2_6_avoids_versions_whose_standbys_redirect() {
        let redirects = |old, new| cannot_forward(&parse_version(old), &parse_version(new));
        for old in ["2.0.0", "2.3.2", "2.4.4", "2.5.5"] {
            assert!(redirects(old, "2.6.0") && redirects(old, "2.6.2"), "{old}");
            assert!(
                !redirects(old, "2.6.3") && !redirects(old, "2.7.2"),
                "{old}"
            );
        }
        assert!(!redirects("2.6.0", "2.6.2") && !redirects("2.4.4", "2.5.5"));
    }
}
