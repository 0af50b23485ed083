//! Checks of the release's configuration, and for leftovers of earlier runs.

use super::Findings;
use crate::context::{Context, OtherCluster, Remedy, Result, own_lock};
use baoctl_core::model::{StorageKind, counted};
use baoctl_platform::{RaftSwitch, Release, SecretName};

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
                "configured for {} storage, {}",
                release.storage_name(),
                counted(release.replicas, "replica")
            ),
        );
    }
    check_leftovers(ctx, &release, findings).await?;
    if (is_on_raft || ctx.is_offline()) && other.is_some() {
        // Its Raft files are moved aside.
        return Ok(());
    }

    let hint = if is_on_raft {
        "the running release uses them: leave them in place"
    } else if own_lock::has_foreign_lock(ctx).await {
        "they are the incomplete copy of `bao operator migrate`: do not configure the server for them. When that program no longer \
         runs, move `vault.db` and `raft/` away"
    } else {
        "if a server ever served from them, they hold the newest data: `baoctl repair` configures it for Raft again. Only if none did, \
         move `vault.db` and `raft/` away: the old unseal key would start a second cluster from them"
    };
    check_raft_files(ctx, &ctx.platform.members(), "member", hint, findings).await
}

/// Returns true if the release is on Raft, as a run that keeps its data needs it.
pub(super) fn check_is_on_raft(release: &Release, findings: &mut Findings) -> bool {
    let (id, is_on_raft) = ("release-storage", release.storage == StorageKind::Raft);
    if is_on_raft {
        findings.pass(id, "configured for Raft storage");
    } else {
        let found = format!("configured for {} storage", release.storage_name());
        findings.remedy = Some(Remedy::Migrate);
        findings.fail(id, found, "move it to Raft first: `baoctl migrate-raft`");
    }
    is_on_raft
}

/// Checks that these members have no Raft files: their servers would use them.
pub(super) async fn check_raft_files(
    ctx: &Context,
    members: &[String],
    noun: &str,
    hint: &str,
    findings: &mut Findings,
) -> Result<()> {
    let id = "release-leftover-raft";
    let (mut found, mut read_all) = (Vec::new(), true);
    for member in members {
        match super::read_volume(ctx, member, id, findings).await? {
            None => read_all = false,
            Some(volume) if volume.raft_files => found.push(member.as_str()),
            Some(_) => {}
        }
    }
    if !found.is_empty() {
        let found = format!("Raft files on the volume of {}", found.join(", "));
        findings.fail(id, found, hint);
    } else if read_all {
        findings.pass(id, format!("no {noun} has Raft files"));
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
pub(super) async fn check_switch(ctx: &Context, switch: &RaftSwitch, findings: &mut Findings) {
    let (id, plan) = ("release-switch", ctx.platform.preview_switch(switch).await);
    if let Some(plan) = findings.accept(id, plan, "fix that and run the checks again") {
        let calls = plan.calls.len();
        let found = if plan.is_manual {
            format!(
                "the switch to Raft takes {}, to be made by you",
                counted(calls, "change")
            )
        } else {
            format!("the switch to Raft succeeds as a dry run, {calls} calls")
        };
        findings.pass(id, found);
    }
    super::reads::check_switch(ctx, findings).await;
}
