//! Checks that auditing continues when the data of another server arrives.
//!
//! A device of HashiCorp Vault was made through the API, and with a stanza of the same path no member
//! becomes active. So its table is left out, and the stanzas of the release make the devices again.

use std::collections::BTreeMap;

use itertools::Itertools;

use super::Findings;
use super::server::AUDIT_HINT;
use crate::bao::AuditDevice;
use crate::context::internal::Context;
use crate::model::counted;
use crate::platform::Release;
use crate::platform::config::quote;

pub(super) const ID: &str = "snapshot-audit";

/// Returns true if the new cluster keeps the source's table of devices.
pub(super) fn check_restored_audit(
    ctx: &Context,
    findings: &mut Findings,
    devices: &BTreeMap<String, AuditDevice>,
    release: &Release,
    of_vault: bool,
) -> bool {
    let found = counted(devices.len(), "audit device");
    let declared = release.audit.keys().join(", ");
    if *devices == release.audit && (!of_vault || devices.is_empty()) {
        findings.pass(ID, format!("{found}, as configured"));
        return true;
    }
    if release.audit.is_empty() {
        let why = format!("{found}, but the release declares none");
        // A rehearsal must not write to the real targets, and an overwrite keeps today's set-up.
        let is_expected = ctx.platform.target().platform == "local" || ctx.is_overwrite();
        if is_expected || ctx.arguments.loses_audit {
            let hint = "they are not restored, so the new cluster audits nothing";
            findings.warn(ID, why, hint);
        } else {
            let stanzas = devices.iter().map(format_stanza).join(" ");
            let hint = format!(
                "nothing would be audited any more. Declare them in its configuration, with targets that \
                 each member can write: {stanzas}. Or give auditing up with --lose-audit"
            );
            findings.fail(ID, why, hint);
        }
    } else if of_vault {
        let found =
            format!("{found} of the Vault; the release's stanzas take their place: {declared}");
        findings.pass(ID, found);
    } else {
        let (declared, has) = (release.audit.keys(), devices.keys());
        let why = format!("the configuration declares {declared:?}, the source has {has:?}");
        findings.fail(ID, why, AUDIT_HINT);
    }
    false
}

fn format_stanza((path, device): (&String, &AuditDevice)) -> String {
    let mut options = device
        .options
        .iter()
        .map(|(name, it)| format!("{name} = {}", quote(it)));
    let (kind, path) = (quote(&device.kind), quote(path.trim_end_matches('/')));
    format!(
        "audit {kind} {path} {{ options = {{ {} }} }}",
        options.join(", ")
    )
}
