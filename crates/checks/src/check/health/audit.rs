//! Compares the audit devices that the members have with those that their next start would load.

use std::collections::BTreeMap;

use super::HealthCheck;
use crate::check::server::audit::has_audit_stanzas;
use crate::check::{Findings, next_start};
use crate::context::{Keys, Result};
use baoctl_bao::{AuditDevice, SealStatus};
use baoctl_core::model::Finding;

pub(super) const AUDIT: &str = "server-audit";

type Devices = BTreeMap<String, AuditDevice>;

impl HealthCheck<'_> {
    /// Checks the stanzas and the logs. Returns false if the members have not loaded a stanza.
    pub(super) async fn check_audit(
        &self,
        serving: &[(String, SealStatus)],
        keys: &Keys,
        found: &mut Findings,
    ) -> Result<bool> {
        let (ctx, (leader, status)) = (self.ctx, &serving[0]);
        let loaded = ctx.node(leader)?.audit_devices(&keys.token).await?;
        let mut declared = ctx.platform.release().await?.audit;
        declared.retain(|_, _| has_audit_stanzas(&status.version));
        let differences = compare(&declared, &loaded, &self.suggest("restart"));
        let is_loaded = differences.is_empty();
        found.extend(differences);
        for (member, _) in serving {
            next_start::check_logs(ctx, member, &loaded, found).await?;
        }
        Ok(is_loaded)
    }
}

fn compare(declared: &Devices, loaded: &Devices, restart: &str) -> Vec<Finding> {
    let judge = |(path, stanza): (&String, &AuditDevice)| {
        match loaded.get(path) {
        None => Some(Finding::warn(
            AUDIT,
            format!("no member has loaded the audit stanza {path}, so it logs nothing"),
            restart,
        )),
        Some(device) => (device != stanza).then(|| {
            Finding::fail(
                AUDIT,
                format!("the audit stanza {path} differs from its device"),
                "do not restart a member: it would not lead. Undo the edit, or give the stanza another path",
            )
        }),
    }
    };
    declared.iter().filter_map(judge).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_core::model::CheckStatus::{Fail, Warn};

    fn devices(file: &str) -> Devices {
        let device = serde_json::json!({"a/": {"type": "file", "options": {"file_path": file}}});
        serde_json::from_value(device).unwrap()
    }

    #[test]
    fn new_stanza_warns_and_changed_stanza_fails() {
        let judge = |loaded| {
            compare(&devices("/a"), &loaded, "")
                .pop()
                .map(|it| it.status)
        };
        assert_eq!(
            [devices("/a"), Devices::new(), devices("/b")].map(judge),
            [None, Some(Warn), Some(Fail)]
        );
    }
}
