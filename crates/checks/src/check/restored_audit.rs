//! Checks that auditing continues when the data of another server arrives.
//!
//! A device of HashiCorp Vault was made through the API, and with a stanza of the same path no member
//! becomes active. So its table is left out, and the stanzas of the release make the devices again.

use std::collections::BTreeMap;

use itertools::Itertools;

use super::Findings;
use super::server::AUDIT_HINT;
use crate::context::Context;
use baoctl_bao::AuditDevice;
use baoctl_core::model::counted;
use baoctl_platform::Release;
use baoctl_platform::config::quote;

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
        let stanzas = devices.iter().map(format_stanza).join(" ");
        refuse_unaudited(ctx, findings, &found, &stanzas);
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

/// Checks data that only its seal opens. Returns true if the new cluster keeps its table of devices.
///
/// The table is encrypted, but the key of a device's salt shows that it has logged.
pub(super) fn check_sealed_audit(
    ctx: &Context,
    findings: &mut Findings,
    has_salt: bool,
    release: &Release,
) -> bool {
    if release.audit.is_empty() && has_salt {
        let stanzas = "the `audit` stanzas of the cluster that saved the snapshot";
        refuse_unaudited(ctx, findings, "the data has been audited", stanzas);
    }
    !release.audit.is_empty()
}

/// Refuses a release without a stanza, unless the operator gives auditing up.
fn refuse_unaudited(ctx: &Context, findings: &mut Findings, found: &str, stanzas: &str) {
    let why = format!("{found}, but the release declares no audit device");
    // A rehearsal must not write to the real targets.
    if ctx.platform.target().is_local() || ctx.inputs.loses_audit {
        let hint = "the devices are not restored, so the new cluster audits nothing";
        return findings.warn(ID, why, hint);
    }
    let hint = format!(
        "nothing would be audited any more. Declare the devices in its configuration, with targets that \
         each member can write: {stanzas}. Or give auditing up with --lose-audit"
    );
    findings.fail(ID, why, hint);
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
