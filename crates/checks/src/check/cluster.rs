//! Checks of a release that keeps its data: it serves, is healthy, and its new members are empty.

use std::sync::Arc;
use std::time::Duration;

use secrecy::SecretString;

use super::keys::check_keys;
use super::server::audit::check_audit;
use super::server::check_version;
use super::snapshot_file::SnapshotFile;
use super::{Findings, describe_source, reachable, release};
use crate::context::{
    ADD_MEMBERS, CLUSTER_SNAPSHOT, Configuration, Context, Keys, Problem, Remedy, Result, Source,
    Survey, blocking, diagnose, observe_member_health, token,
};
use baoctl_bao::{Node, SealStatus};
use baoctl_core::files::remove_file;
use baoctl_core::model::{StorageKind, counted, quote};
use baoctl_platform::RaftSwitch;

/// How to remove members, which no run does.
const SCALE_DOWN: &str = "baoctl only adds members. To remove the last one: `bao operator raft remove-peer NAME`, then lower \
                          the replicas of the release, and repeat that";

/// Runs the checks of a run that adds members.
pub(super) async fn check(ctx: &Context, findings: &mut Findings) -> Result<Option<Source>> {
    let release = ctx.platform.release().await?;
    release::check_leftovers(ctx, &release, findings).await?;
    if !release::check_is_on_raft(&release, findings) {
        return Ok(None);
    }
    let (now, wanted) = (release.replicas, ctx.replicas);
    let found = format!(
        "the release has {}, and the run wants {wanted}",
        counted(now, "member")
    );
    let hint = if now > wanted {
        SCALE_DOWN
    } else {
        "there is nothing to do. For more members: --voters 5"
    };
    findings.require("release-members", now < wanted, found, hint);
    if now >= wanted {
        return Ok(None);
    }

    let checked = check_leader(ctx, findings, &token::TO_REMOVE_MEMBERS).await?;
    let Some((node, status, configuration)) = checked else {
        return Ok(None);
    };
    check_audit(ctx, &status, &configuration.audit, findings).await?;
    let token = ctx.find_source_keys().await?.token;
    let members = ctx.platform.members();
    let (existing, new) = members.split_at(members.len().min(now as usize));
    check_voters(ctx, findings, node.as_ref(), &token, existing, now).await?;
    let hint = "it would not join with them: delete the PVC of this member if it was removed earlier, or move `vault.db` and \
                `raft/` away";
    release::check_raft_files(ctx, new, "new member", hint, findings).await?;

    let data = read_data(ctx, node.as_ref(), &token, findings).await?;
    super::space::check(ctx, new, data.bytes, findings).await?;
    // The cluster has its limit of entries already.
    let switch = RaftSwitch::new(wanted, None);
    release::check_switch(ctx, &switch, findings).await;
    Ok(Some(describe_source(&status, StorageKind::Raft, data)))
}

/// Runs the checks of a run that leaves the server on its storage.
pub(super) async fn check_server(ctx: &Context, findings: &mut Findings) -> Result<Option<Source>> {
    let Some((node, status, _)) = check_leader(ctx, findings, &[]).await? else {
        return Ok(None);
    };
    let storage = ctx.platform.release().await?.storage;
    let data = if storage == StorageKind::Raft {
        let token = ctx.find_source_keys().await?.token;
        read_data(ctx, node.as_ref(), &token, findings).await?
    } else {
        super::data::check(ctx, None, findings).await?
    };
    Ok(Some(describe_source(&status, storage, data)))
}

/// Returns the member that serves clients, if the keys are good for it and for `more` calls.
async fn check_leader(
    ctx: &Context,
    findings: &mut Findings,
    more: &[token::Needed],
) -> Result<Option<(Arc<dyn Node>, SealStatus, Configuration)>> {
    let Some((leader, _, status)) = reachable::check_cluster(ctx, &[], findings).await? else {
        return Ok(None);
    };
    let node = ctx.node(&leader)?;
    check_version(ctx, findings, &status).await?;
    let configuration = check_keys(ctx, findings, &leader, status.t, more).await?;
    Ok(configuration.map(|it| (node, status, it)))
}

/// Describes the data of a cluster, and checks its keys, with a snapshot that it removes again.
pub(super) async fn read_data(
    ctx: &Context,
    node: &dyn Node,
    token: &SecretString,
    findings: &mut Findings,
) -> Result<Source> {
    let snapshot = read_snapshot(ctx, node, token).await?;
    super::snapshot_keys::check_cluster_keys(ctx, &snapshot, findings).await?;
    if ctx.has_action(ADD_MEMBERS) {
        super::server::clients::check_new_members(ctx, &snapshot, node, findings).await?;
    }
    Ok(snapshot.statistics.summarize())
}

/// Reads a snapshot of a cluster, and removes the file.
pub(super) async fn read_snapshot(
    ctx: &Context,
    node: &dyn Node,
    token: &SecretString,
) -> Result<SnapshotFile> {
    let (path, meter) = (ctx.file(CLUSTER_SNAPSHOT), ctx.meter.clone());
    ctx.save_cluster(node, token, &path).await?;
    blocking(move || {
        let read = SnapshotFile::read(&path, meter.as_ref());
        remove_file(&path)?;
        read
    })
    .await
}

/// Checks that the peers are the release's members, and healthy voters. Returns their number.
///
/// A new member and a restart each change the majority: it must not depend on one that is away.
pub(super) async fn check_voters(
    ctx: &Context,
    findings: &mut Findings,
    node: &dyn Node,
    token: &SecretString,
    members: &[String],
    replicas: u32,
) -> Result<usize> {
    let (id, restarts) = ("raft-voters", ctx.inputs.request.is_some());
    let peers = node.raft_configuration(token).await?.servers;
    let (all, voters) = (peers.len(), peers.iter().filter(|it| it.voter).count());
    let health = observe_member_health(ctx, node, token, &[]).await?;
    let down = health.down;
    let are_members = all == members.len() && all == replicas as usize;
    // Each machine has a run of its own.
    let is_one_of_several = restarts && ctx.platform.stops_sealed_source();
    let survey = Survey::observe(ctx, Some(token), Duration::ZERO).await?;
    let mut faults = diagnose(&survey, &[]).faults.into_iter();
    // Only another leader connects to that address.
    let has_elections = all > 1 || !restarts;
    let misaddressed =
        faults.find(|it| has_elections && matches!(it.problem, Problem::WrongAddress { .. }));
    let foreign = peers.iter().find(|it| !members.contains(&it.node_id));
    if let Some(foreign) = foreign.filter(|_| are_members && !restarts) {
        // The change of the release names each server after its pod. One with another id would not
        // find itself in the cluster after a restart.
        findings.fail(
            id,
            format!("the Raft id {} is not the name of a member", foreign.node_id),
            "baoctl cannot add members to this cluster. Raise the replicas of the release yourself, without setNodeId, and \
             unseal each new member",
        );
    } else if let Some(fault) = misaddressed {
        findings.remedy = Some(Remedy::Repair);
        let hint = "no other leader would reach it: `baoctl repair` corrects the address";
        findings.fail(id, fault.to_string(), hint);
    } else if !down.is_empty() {
        findings.remedy = Some(Remedy::Repair);
        let hint = "start and unseal it, or run `baoctl repair`: this run could end the majority";
        findings.fail(id, format!("not healthy: {}", down.join(", ")), hint);
    } else if let Some(name) = health.non_voters.first() {
        let hint = format!(
            "this run needs its vote: `bao operator raft promote {}`",
            quote(name)
        );
        findings.fail(id, format!("{name} is meant not to vote"), hint);
    } else if voters != all || !(are_members || is_one_of_several) {
        let found = format!(
            "{all} Raft peers, {voters} of them voters, and {}",
            counted(replicas, "member")
        );
        let hint = "let new members vote first, and remove peers that no longer exist: \
                    `bao operator raft remove-peer NAME`";
        findings.fail(id, found, hint);
    } else if voters == 2 && restarts {
        let found = "2 voters: the restart of one ends the majority";
        findings.fail(id, found, "add a third one first");
    } else {
        findings.pass(id, format!("{}, all healthy", counted(voters, "voter")));
    }
    Ok(voters)
}

/// True if these shares open a snapshot of the leader.
pub async fn are_shares_in_force(ctx: &Context, shares: &Keys) -> bool {
    let open = async || {
        let leader = ctx
            .find_active_member()
            .await?
            .map_or_else(|| ctx.first(), Ok)?;
        let (node, token) = (ctx.node(&leader)?, ctx.find_any_keys().await?.token);
        Result::Ok(
            read_snapshot(ctx, node.as_ref(), &token)
                .await?
                .open(shares)
                .is_ok(),
        )
    };
    open().await.unwrap_or(false)
}
