//! Checks of a release that keeps its data: it serves, is healthy, and its new members are empty.

use std::sync::Arc;

use secrecy::SecretString;

use super::Findings;
use super::server::audit::check_audit;
use super::server::{check_keys, check_version};
use super::snapshot_file::SnapshotFile;
use crate::bao::{Health, Node, SealStatus};
use crate::context::{
    CLUSTER_SNAPSHOT, Configuration, Context, Keys, Result, Source, blocking,
    observe_member_health, token,
};
use crate::files::remove_file;
use crate::model::StorageKind;
use crate::platform::RaftSwitch;

/// How to remove members, which no run does.
const SCALE_DOWN: &str = "baoctl only adds members. To remove the last one: `bao operator raft remove-peer NAME`, then lower \
                          the replicas of the release, and repeat that";

/// Runs the checks of a run that adds members.
pub(super) async fn check(ctx: &Context, findings: &mut Findings) -> Result<Option<Source>> {
    let release = ctx.platform.release().await?;
    super::release::check_leftovers(ctx, &release, findings).await?;
    let id = "release-storage";
    if release.storage != StorageKind::Raft {
        let found = format!("configured for {} storage", release.storage.name());
        let hint = "move it to Raft first: `baoctl migrate-raft`";
        findings.fail(id, found, hint);
        return Ok(None);
    }
    findings.pass(id, "configured for Raft storage");
    let (now, wanted) = (release.replicas, ctx.replicas);
    let found = format!("the release has {now} member(s), and {wanted} are wanted");
    if now >= wanted {
        let hint = if now > wanted {
            SCALE_DOWN
        } else {
            "there is nothing to do. For more members: --voters 5"
        };
        findings.fail("release-members", found, hint);
        return Ok(None);
    }
    findings.pass("release-members", found);

    let checked = check_leader(ctx, findings, &token::TO_REMOVE_MEMBERS).await?;
    let Some((node, status, configuration)) = checked else {
        return Ok(None);
    };
    check_audit(ctx, &status, &configuration.audit, findings).await?;
    let token = Keys::find_old(ctx).await?.token;
    let members = ctx.platform.members();
    let (existing, new) = members.split_at(members.len().min(now as usize));
    check_voters(ctx, findings, node.as_ref(), &token, existing).await?;
    check_new_members(ctx, findings, new).await?;

    let data = read_data(ctx, node.as_ref(), &token, findings).await?;
    super::space::check(ctx, new, data.bytes, findings).await?;
    // The cluster has its limit of entries already.
    let switch = RaftSwitch::new(wanted, None);
    super::release::check_switch(ctx, &switch, findings).await?;
    Ok(Some(describe_source(status, StorageKind::Raft, data)))
}

/// Runs the checks of a run that leaves the server on its storage.
pub(super) async fn check_server(ctx: &Context, findings: &mut Findings) -> Result<Option<Source>> {
    let Some((node, status, _)) = check_leader(ctx, findings, &[]).await? else {
        return Ok(None);
    };
    let storage = ctx.platform.release().await?.storage;
    let data = if storage == StorageKind::Raft {
        let token = Keys::find_old(ctx).await?.token;
        read_data(ctx, node.as_ref(), &token, findings).await?
    } else {
        super::data::check(ctx, None, findings).await?
    };
    Ok(Some(describe_source(status, storage, data)))
}

fn describe_source(status: SealStatus, storage: StorageKind, data: Source) -> Source {
    Source {
        version: status.version,
        storage,
        shares: status.n,
        threshold: status.t,
        cluster_id: status.cluster_id.unwrap_or_default(),
        ..data
    }
}

/// Returns the member that serves clients, if the keys are good for it and for `more` calls.
async fn check_leader(
    ctx: &Context,
    findings: &mut Findings,
    more: &[token::Needed],
) -> Result<Option<(Arc<dyn Node>, SealStatus, Configuration)>> {
    let Some(leader) = find_leader(ctx).await? else {
        findings.fail(
            "server-reachable",
            "no member leads: clients are not served",
            "start and unseal the members first",
        );
        return Ok(None);
    };
    let node = ctx.node(&leader)?;
    let status = node.seal_status().await?;
    findings.pass(
        "server-reachable",
        format!("{leader} leads, OpenBao {}", status.version),
    );
    super::seal::check(ctx, &status, findings).await?;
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
    Ok(snapshot.statistics.summarize())
}

/// Reads a snapshot of a cluster, and removes the file.
pub(super) async fn read_snapshot(
    ctx: &Context,
    node: &dyn Node,
    token: &SecretString,
) -> Result<SnapshotFile> {
    let (path, meter) = (ctx.file(CLUSTER_SNAPSHOT), ctx.meter.clone());
    node.save_snapshot(token, &path, meter.as_ref()).await?;
    blocking(move || {
        let read = SnapshotFile::read(&path, meter.as_ref());
        remove_file(&path)?;
        read
    })
    .await
}

/// Returns the member that leads.
pub(super) async fn find_leader(ctx: &Context) -> Result<Option<String>> {
    for member in ctx.running().await? {
        if ctx
            .node(&member)?
            .health()
            .await
            .is_ok_and(|it| it == Health::Active)
        {
            return Ok(Some(member));
        }
    }
    Ok(None)
}

/// Checks that each member of the release is a healthy voter.
///
/// A new member changes the majority: the cluster must not depend on one that is away.
async fn check_voters(
    ctx: &Context,
    findings: &mut Findings,
    node: &dyn Node,
    token: &SecretString,
    members: &[String],
) -> Result<()> {
    let id = "raft-voters";
    let servers = node.raft_configuration(token).await?.servers;
    let voters = servers.iter().filter(|it| it.voter).count();
    let unhealthy = observe_member_health(ctx, node, token, &[]).await?.down;
    let foreign = servers.iter().find(|it| !members.contains(&it.node_id));
    if let Some(foreign) = foreign.filter(|_| servers.len() == members.len()) {
        // The change of the release names each server after its pod. One with another id would not
        // find itself in the cluster after a restart.
        findings.fail(
            id,
            format!("the Raft id {} is not the name of a member", foreign.node_id),
            "baoctl cannot add members to this cluster. Raise the replicas of the release yourself, without setNodeId, and \
             unseal each new member",
        );
    } else if !unhealthy.is_empty() {
        let found = format!("not healthy: {}", unhealthy.join(", "));
        findings.fail(
            id,
            found,
            "start and unseal it, or remove it from the cluster, first",
        );
    } else if voters != members.len() || voters != servers.len() {
        findings.fail(
            id,
            format!(
                "{} Raft peers, {voters} of them voters, and {} member(s)",
                servers.len(),
                members.len()
            ),
            "remove peers that no longer exist: `bao operator raft remove-peer NAME`",
        );
    } else {
        findings.pass(id, format!("{voters} voter(s), all healthy"));
    }
    Ok(())
}

/// Checks that no new member has Raft files: its server would use them.
async fn check_new_members(ctx: &Context, findings: &mut Findings, new: &[String]) -> Result<()> {
    let id = "release-leftover-raft";
    let (mut found, mut read_all) = (Vec::new(), true);
    for member in new {
        match findings.read_volume(ctx, member, id).await? {
            None => read_all = false,
            Some(volume) if volume.raft_files => found.push(member.as_str()),
            Some(_) => {}
        }
    }
    if !found.is_empty() {
        findings.fail(
            id,
            format!("Raft files on the volume of {}", found.join(", ")),
            "it would not join with them: delete the PVC of this member if it was removed earlier, or move `vault.db` and \
             `raft/` away",
        );
    } else if read_all {
        findings.pass(id, "no new member has Raft files");
    }
    Ok(())
}
