//! Checks a run that needs file storage in `bao operator migrate`, which OpenBao 2.8 is to drop.

use super::Findings;
use crate::context::{Context, OtherCluster, Result};
use baoctl_core::model::{StorageKind, parse_version};

/// A copy tries the program before the outage, so its version alone only warns.
pub(super) async fn check(
    ctx: &Context,
    other: Option<OtherCluster>,
    findings: &mut Findings,
) -> Result<()> {
    let release = ctx.platform.release().await?;
    if parse_version(&release.version) < vec![2, 8] {
        return Ok(());
    }
    let (id, version) = ("server-supported", &release.version);
    let why = format!("`bao operator migrate` of OpenBao {version} may have no file storage");
    if ctx.has_action("operator-migrate") {
        findings.fail(
            id,
            why,
            "choose a runbook that does not call it: omit --runbook",
        );
    } else if ctx.has_external_storage()
        || release.storage == StorageKind::Pebbledb && other.is_none()
    {
        let hint =
            "the run tries that before the outage. If it fails: `baoctl docs other-storages`";
        findings.warn(id, why + ", through which baoctl copies this data", hint);
    }
    Ok(())
}
