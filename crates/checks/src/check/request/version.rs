//! Checks of the version that the members of a cluster on Raft start next.

use super::{Cluster, check_namespaces};
use crate::check::Findings;
use crate::check::engines::check_upgraded_engines;
use crate::check::next_start::compare_versions;
use crate::check::seal::check_plugin_at;
use crate::context::Result;
use baoctl_core::model::parse_version;
use baoctl_platform::config::SHAMIR;

/// True if a standby on `new` cannot forward to a leader on `old`.
///
/// 2.6.0 to 2.6.2 give the gRPC service another name than 2.0 to 2.5. Source: openbao#3899.
fn cannot_forward(old: &[u64], new: &[u64]) -> bool {
    old < &[2, 6][..] && matches!(new, [2, 6, 0..=2, ..])
}

impl Cluster<'_> {
    /// Checks that the members can run this version beside the present one.
    pub(super) async fn check_version(&self, wanted: &str, findings: &mut Findings) -> Result<()> {
        let (ctx, id, installed) = (self.ctx, "server-version", &self.release.version);
        let mut running = Vec::new();
        for member in ctx.platform.members() {
            let status = ctx.node(&member)?.seal_status().await?;
            running.push(parse_version(&status.version));
        }
        let (now, new) = (&self.status.version, parse_version(wanted));
        let is_container = findings.list.iter().any(|it| it.id == "host-image");
        let found = format!("OpenBao {now} runs, and {wanted} is wanted");
        if running.iter().any(|it| *it > new) {
            let hint = "an older version may not open this data: restore a snapshot of that version instead";
            findings.fail(id, found, hint);
        } else if running.iter().all(|it| *it == new) {
            findings.fail(id, found, "there is nothing to do");
        } else if self.voters > 1 && running.iter().any(|it| cannot_forward(it, &new)) {
            let why = format!(
                "standbys on {wanted} cannot forward to a leader before 2.6: they redirect clients to its `api_addr`, which those may not reach"
            );
            findings.fail(id, why, "choose a version from 2.6.3 or 2.7.0 on");
        } else if !ctx.platform.has_controller() && !is_container && installed != wanted {
            let hint = format!(
                "install OpenBao {wanted} first. Do not restart the server: the run does that"
            );
            let why = format!("OpenBao {installed} is installed, and {wanted} is wanted");
            findings.fail(id, why, hint);
        } else {
            findings.pass(id, found);
        }
        if self.leads && self.voters > running.len() {
            self.check_others_are_upgraded(wanted, findings).await?;
        }
        let seal = self.release.find_stanza("seal").unwrap_or(SHAMIR);
        check_plugin_at(self.release, seal, wanted, findings);
        let namespaces = check_namespaces(self, findings).await?;
        check_upgraded_engines(self.node, self.token, wanted, namespaces, findings).await
    }

    /// Refuses a restart that would start another version: only an upgrade has a rollback.
    pub(super) async fn check_same_version(&self, findings: &mut Findings) -> Result<()> {
        let next = &self.release.version;
        for member in self.ctx.platform.members() {
            let now = self.ctx.node(&member)?.seal_status().await?.version;
            let upgrade = |words: &str| format!("`baoctl {words}`");
            if let Some(found) = compare_versions(&member, &now, next, upgrade) {
                findings.fail(&found.id, found.message, found.hint);
                return Ok(());
            }
        }
        let found = format!("OpenBao {} runs, and would start", self.status.version);
        findings.pass("server-version", found);
        Ok(())
    }

    /// Warns of a leader whose followers on other machines have the old version.
    async fn check_others_are_upgraded(&self, wanted: &str, findings: &mut Findings) -> Result<()> {
        let state = self.read("sys/storage/raft/autopilot/state").await?;
        let servers = state["data"]["servers"].as_object().into_iter().flatten();
        let old = servers.filter(|(_, it)| it["status"] != "leader" && it["version"] != wanted);
        let old: Vec<&str> = old.map(|(id, _)| id.as_str()).collect();
        if !old.is_empty() {
            let old = old.join(", ");
            let found = format!("this server leads, and {old} must be upgraded before it");
            let hint = format!(
                "`baoctl upgrade --to {wanted} --host MACHINE,MACHINE,MACHINE` keeps that order"
            );
            findings.warn("raft-order", found, hint);
        }
        Ok(())
    }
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
