//! Compares the audit devices of the data with the stanzas of the configuration.
//!
//! Source: `handleAuditLogSetup` in `vault/audit.go` of OpenBao. A server keeps a device that was
//! made through the API, and does not become active with a stanza of the same path. It disables a
//! device whose stanza is gone.

use std::collections::BTreeMap;

use super::AUDIT_HINT;
use crate::check::Findings;
use crate::context::sealed_source::SealedData;
use crate::context::{Context, Result};
use baoctl_bao::{AuditDevice, SealStatus};
use baoctl_core::model::{StorageKind, counted, parse_version};

const ID: &str = "server-audit";
const UNDECLARED_HINT: &str = "a server disables a device whose stanza is gone: put the stanza back. If it never had one, \
                               disable it on the running server with `bao audit disable PATH`, and add a stanza after the move";

type Devices = BTreeMap<String, AuditDevice>;

/// True unless the version is older than 2.4, and so ignores audit stanzas.
pub(in crate::check) fn has_audit_stanzas(version: &str) -> bool {
    !matches!(parse_version(version)[..], [2, 0..4, ..])
}

/// Checks that the new cluster will have the source's audit devices.
pub(in crate::check) async fn check_audit(
    ctx: &Context,
    status: &SealStatus,
    devices: &Devices,
    findings: &mut Findings,
) -> Result<()> {
    let mut declared = ctx.platform.release().await?.audit;
    let mut of_api = devices.clone();
    if !has_audit_stanzas(&status.version) {
        declared.clear();
    } else if !status.sealed
        && (status.storage_type == "raft" || ctx.has_external_storage() || declared == *devices)
    {
        // The server is active with these stanzas.
        of_api.retain(|path, _| !declared.contains_key(path));
    } else {
        // Only the data says how a device was made. Without it, each needs its stanza.
        let paths = list_api_devices(ctx, status).await.unwrap_or_default();
        of_api.retain(|path, _| paths.contains(path));
    }
    let mut of_stanzas = devices.clone();
    of_stanzas.retain(|path, _| !of_api.contains_key(path));
    if let Some(path) = declared.keys().find(|path| of_api.contains_key(*path)) {
        findings.fail(
            ID,
            format!("the audit device {path} was made through the API, and has a stanza too"),
            "remove the stanza: no server becomes active with both",
        );
    } else if declared != of_stanzas {
        let (stanzas, found) = (declared.keys(), devices.keys());
        let why = format!("the configuration declares {stanzas:?}, the server has {found:?}");
        let has_all = of_stanzas.keys().all(|path| declared.contains_key(path));
        findings.fail(ID, why, if has_all { AUDIT_HINT } else { UNDECLARED_HINT });
    } else if of_api.is_empty() {
        findings.pass(
            ID,
            format!("{}, as configured", counted(declared.len(), "audit device")),
        );
    } else {
        warn_of_api_devices(ID, &of_api, findings);
    }
    Ok(())
}

async fn list_api_devices(ctx: &Context, status: &SealStatus) -> Result<Vec<String>> {
    if status.storage_type != StorageKind::File.name() {
        return Ok(Vec::new());
    }
    let data = SealedData::open(ctx, &ctx.find_source_keys().await?, status.t).await?;
    data.list_api_audit_devices().await
}

/// Names the devices that every member gets with the data.
pub(in crate::check) fn warn_of_api_devices(id: &str, devices: &Devices, findings: &mut Findings) {
    let describe = |(path, it): (&String, &AuditDevice)| {
        format!(
            "{path} ({})",
            it.options.get("file_path").unwrap_or(&it.kind)
        )
    };
    let names: Vec<String> = devices.iter().map(describe).collect();
    findings.warn(
        id,
        format!("audit devices without a stanza move with the data: {}", names.join(", ")),
        "each member must be able to write these logs, or it cannot lead. Add no stanza with the same path",
    );
}
