//! Checks of the seal: unseal shares, or a seal by which the server unseals itself.

use super::Findings;
use crate::context::{Context, Result};
use baoctl_bao::SealStatus;
use baoctl_core::model::{Finding, parse_version};
use baoctl_platform::Release;

/// Seals that need no plugin from OpenBao 2.7 on. Source: `builtinWrappers` of the server.
const BUILT_IN: [&str; 4] = ["kmip", "shamir", "static", "transit"];
/// The next step for a run that cannot keep an auto-unseal.
const NEEDS_SHARES: &str = "this runbook needs unseal shares. The defaults of `baoctl migrate-raft` and `baoctl restore` \
                            keep the seal: `baoctl docs auto-unseal`";

/// True if the run initialises a cluster, or moves the data to a release with a seal of its own.
fn needs_shares(ctx: &Context) -> bool {
    ctx.has_action("init") || ctx.origin().is_other_release()
}

/// Checks the seal of a server, and tells later checks if it unseals itself.
pub(super) async fn check(
    ctx: &Context,
    status: &SealStatus,
    findings: &mut Findings,
) -> Result<()> {
    let id = "server-seal";
    let release = ctx.platform.release().await?;
    let configured = release.find_stanza("seal");
    if status.migration || configured.is_some() && !status.recovery_seal {
        findings.fail(
            id,
            "the seal of the data is not the configured one: a seal migration is pending",
            "finish it with `bao operator unseal -migrate`, or return to the seal that the data has",
        );
    } else if status.recovery_seal {
        // Older servers name the type of their recovery keys.
        check_auto_seal(ctx, id, configured.unwrap_or(&status.kind), findings).await;
    } else {
        findings.pass(id, format!("Shamir, {} of {} shares", status.t, status.n));
    }
    Ok(())
}

/// Checks that the runbook can move data of this seal.
pub(super) async fn check_auto_seal(ctx: &Context, id: &str, kind: &str, findings: &mut Findings) {
    ctx.set_auto_seal(kind).await;
    let found = format!("`{kind}`: the server unseals itself");
    findings.require(id, !needs_shares(ctx), found, NEEDS_SHARES);
}

/// Says what is not checked where only the seal opens the data, and no server runs.
pub(super) fn warn_of_closed_data(id: &str, findings: &mut Findings) {
    let why = "the audit devices, the plugins and the token: only the seal opens the data";
    let hint = "the run tests the seal on a copy before it changes anything. Keep the audit stanzas as they were. From \
                OpenBao 2.7 on, LDAP, RADIUS and Kerberos need their plugins";
    findings.add(Finding::unchecked(id, why).with_hint(hint));
}

/// Checks the stanzas that bind the data to another system, or that initialise the server.
pub(super) fn check_stanzas(ctx: &Context, release: &Release, findings: &mut Findings) {
    let id = "release-stanzas";
    let found = format!(
        "the configuration has {}",
        release.foreign_stanzas.join(", ")
    );
    let seal = release.find_stanza("seal");
    let moves_storage = ctx.has_external_storage()
        && ctx.has_action("write-store")
        && !ctx.origin().is_other_release();
    if release.foreign_stanzas.is_empty() {
        findings.pass(id, "no `seal` and no `initialize` stanza");
    } else if release.find_stanza("ha_storage").is_some() {
        findings.fail(
            id,
            found,
            "remove `ha_storage`, and restart the server: Raft storage has no such stanza",
        );
    } else if release.find_stanza("storage").is_some() && !moves_storage {
        findings.fail(id, found, "only `baoctl migrate-raft`, with its default runbook, changes a server on that storage");
    } else if seal.is_some() && needs_shares(ctx) {
        findings.fail(id, found, NEEDS_SHARES);
    } else if release.find_stanza("initialize").is_some() {
        let hint = "the run removes `initialize`: each empty member would become a cluster of its own. Remove it in Git or \
                    your own files too";
        findings.warn(id, "the configuration has `initialize`", hint);
    } else {
        findings.pass(id, found);
    }
    if let Some(seal) = seal {
        check_plugin_at(release, seal, &release.version, findings);
    }
}

/// Checks that this version of OpenBao has a seal, or that the release has its plugin.
pub(super) fn check_plugin_at(
    release: &Release,
    seal: &str,
    version: &str,
    findings: &mut Findings,
) {
    if BUILT_IN.contains(&seal) {
        return;
    }
    let (id, stanza) = ("release-seal-plugin", format!("plugin \"kms\" \"{seal}\""));
    let found = format!(
        "OpenBao 2.7 has no built-in `{seal}` seal, and the configuration has no `{stanza}`"
    );
    if release.foreign_stanzas.contains(&stanza) {
        findings.pass(id, format!("the configuration has `{stanza}`"));
    } else if parse_version(version) >= vec![2, 7] {
        findings.fail(
            id,
            found,
            format!("install openbao-plugin-kms-{seal} (github.com/openbao/openbao-plugins) and add its stanza, or use OpenBao 2.6"),
        );
    } else {
        let hint = "OpenBao 2.6 does not need it. Add it before you upgrade";
        findings.warn(id, found, hint);
    }
}
