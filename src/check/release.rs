//! Checks of the release's configuration, and for leftovers of earlier runs.

use super::Findings;
use crate::context::{Context, OtherCluster, Result};
use crate::model::StorageKind;
use crate::platform::{RaftSwitch, Release, SecretName};

pub(super) async fn check(
    ctx: &Context,
    other: Option<OtherCluster>,
    findings: &mut Findings,
) -> Result<()> {
    let release = ctx.platform.release().await?;
    let is_on_raft = release.storage == StorageKind::Raft;
    if is_on_raft && other.is_none() {
        findings.fail(
            "release-storage",
            "the release is already configured for Raft",
            "`baoctl status` shows the progress; `baoctl resume` continues an interrupted \
             migration. If it was switched without its data: `baoctl docs rescue`",
        );
    } else {
        findings.pass(
            "release-storage",
            format!(
                "configured for {} storage, {} replica(s)",
                release.storage.name(),
                release.replicas
            ),
        );
    }
    check_leftovers(ctx, &release, findings).await?;
    if other.is_some() {
        // Its Raft files are moved aside.
        return Ok(());
    }

    let id = "release-leftover-raft";
    let (mut members, mut read_all) = (Vec::new(), true);
    for member in ctx.platform.members() {
        match findings.read_volume(ctx, &member, id).await? {
            None => read_all = false,
            Some(volume) if volume.raft_files => members.push(member),
            Some(_) => {}
        }
    }
    if !members.is_empty() {
        let hint = if is_on_raft {
            "the running release uses them: leave them in place"
        } else {
            "if a server ever served from them, they hold the newest data: configure it for Raft again. Only if none did, \
             move `vault.db` and `raft/` away: the old unseal key would start a second cluster from them"
        };
        findings.fail(
            id,
            format!("Raft files on the volume of {}", members.join(", ")),
            hint,
        );
    } else if read_all {
        findings.pass(id, "no member has Raft files");
    }
    Ok(())
}

/// Checks stanzas and Secrets that prevent any run.
pub(super) async fn check_leftovers(
    ctx: &Context,
    release: &Release,
    findings: &mut Findings,
) -> Result<()> {
    super::seal::check_stanzas(ctx, release, findings);
    let mut leftovers = Vec::new();
    for (name, words) in [
        (SecretName::Stash, "a copy of the unseal Secret"),
        (SecretName::Temporary, "the keys of a temporary cluster"),
    ] {
        if ctx.platform.secret(name).await?.is_some() {
            leftovers.push(words);
        }
    }
    if leftovers.is_empty() {
        findings.pass("release-leftover-secrets", "no keys of an earlier run");
    } else if !ctx.uses_stash() {
        let kept = "the keys of an earlier run stay until its cleanup";
        findings.pass("release-leftover-secrets", kept);
    } else {
        findings.fail(
            "release-leftover-secrets",
            format!("an earlier run left {}", leftovers.join(" and ")),
            "continue that run with `baoctl resume`, or remove what a rolled back run left with `baoctl cleanup`. Without its journal: \
             if the unseal Secret is empty, copy the key back into it before you remove anything",
        );
    }
    Ok(())
}

/// Tries the change of the release. It needs the results of the other checks.
pub(super) async fn check_switch(
    ctx: &Context,
    switch: &RaftSwitch,
    findings: &mut Findings,
) -> Result<()> {
    match ctx.platform.preview_switch(switch).await {
        Ok(plan) => {
            let calls = plan.calls.len();
            findings.pass(
                "release-switch",
                if plan.is_manual {
                    format!("the switch to Raft takes {calls} changes, to be made by you")
                } else {
                    format!("the switch to Raft succeeds as a dry run, {calls} calls")
                },
            );
        }
        Err(error) => findings.fail(
            "release-switch",
            error.to_string(),
            "fix that and run the checks again",
        ),
    }
    Ok(())
}
