//! Checks of a source in another release: a HashiCorp Vault that moves to an empty release of OpenBao.

use super::cluster::read_snapshot;
use super::engines::check_target_engines;
use super::keys::check_keys;
use super::origin::check_edition;
use super::reachable::{self, NO_LEADER};
use super::restored_audit::check_restored_audit;
use super::server::check_seal;
use super::snapshot::{check_namespaces, check_target};
use super::{Findings, describe_source};
use crate::context::{Context, Result, Source, SourceServer, observe_source_server};
use baoctl_bao::SealStatus;
use baoctl_core::model::{StorageKind, counted, parse_version};
use baoctl_platform::{Automation, RaftSwitch};

pub(super) async fn check(ctx: &Context, findings: &mut Findings) -> Result<Option<Source>> {
    let release = ctx.platform.release().await?;
    super::release::check_leftovers(ctx, &release, findings).await?;
    let source = &ctx.of_source();
    findings.extend(source.platform.inspect().await?);
    super::external::observe(source).await?;
    let first = source.first()?;
    let SourceServer::Serving(status) = observe_source_server(source).await? else {
        findings.fail(
            "server-unsealed",
            format!("{first} does not serve clients"),
            format!("start {first} and unseal it first"),
        );
        return Ok(None);
    };
    reachable::pass(&first, "version", &status, findings);
    check_edition(findings, &status.version);
    let on_raft = status.storage_type == StorageKind::Raft.name();
    if on_raft {
        findings.pass("server-storage", "uses raft storage");
    }
    let serving = if on_raft || ctx.has_external_storage() {
        check_members(ctx, source, &status, findings).await?
    } else {
        check_seal(source, findings, &status).await?;
        Some(first)
    };
    check_services(ctx, source, findings).await?;
    let Some(member) = serving else {
        return Ok(None);
    };
    let Some(configuration) = check_keys(source, findings, &member, status.t, &[]).await? else {
        return Ok(None);
    };
    check_target_engines(findings, &release.version, &configuration);
    // During an election a standby does not know its cluster.
    let status = source.node(&member)?.seal_status().await?;
    let cluster_id = status.cluster_id.clone().unwrap_or_default();
    check_target(ctx, findings, &cluster_id).await?;
    let data = if on_raft {
        let Some(data) = check_raft_data(source, &member, findings).await? else {
            return Ok(None);
        };
        data
    } else {
        super::data::check(source, Some(&status), findings).await?
    };
    if ctx.has_external_storage()
        && data.entries > 0
        && !data.of_vault
        && parse_version(&status.version) > parse_version(&release.version)
    {
        let found = format!("the new release has the older version {}", release.version);
        findings.fail("server-version", found, "give it that of the source");
    }
    let devices = &configuration.audit;
    let audited = check_restored_audit(ctx, findings, devices, &release, data.of_vault);
    super::space::check(ctx, &ctx.platform.members(), data.bytes, findings).await?;
    let switch = RaftSwitch::new(ctx.replicas, data.max_entry_size);
    super::release::check_switch(ctx, &switch, findings).await;
    Ok(Some(Source {
        without_audit: !audited,
        ..describe_source(&status, source.platform.release().await?.storage, data)
    }))
}

/// Returns the leader of a source, if all its members can be stopped and started again.
async fn check_members(
    ctx: &Context,
    source: &Context,
    status: &SealStatus,
    findings: &mut Findings,
) -> Result<Option<String>> {
    super::seal::check(source, status, findings).await?;
    let id = "release-automation";
    match find_source_reconcilers(ctx).await?.first() {
        None => findings.pass(id, "no reconciler would start the old server again"),
        Some(found) => findings.fail(
            id,
            format!("{found} would start the old server again, beside the new cluster"),
            format!(
                "suspend it until the old release is removed from its source: {}",
                found.command
            ),
        ),
    }
    let (mut away, members) = (Vec::new(), source.platform.members());
    for member in &members {
        if !source.reports(member, |it| !it.sealed).await? {
            away.push(member.as_str());
        }
    }
    let (id, leader) = ("server-unsealed", source.find_active_member().await?);
    if away.is_empty() && leader.is_some() {
        findings.pass(
            id,
            format!("{}, all unsealed", counted(members.len(), "member")),
        );
        return Ok(leader);
    }
    let found = if away.is_empty() {
        NO_LEADER.to_owned()
    } else {
        format!("does not serve: {}", away.join(", "))
    };
    let hint = "start and unseal every member first: a rollback needs all of them";
    findings.fail(id, found, hint);
    Ok(None)
}

/// Checks the entries of a source on Raft, and that no server outside its release has them.
async fn check_raft_data(
    source: &Context,
    leader: &str,
    findings: &mut Findings,
) -> Result<Option<Source>> {
    let (node, token) = (source.node(leader)?, source.find_source_keys().await?.token);
    let peers = node.raft_configuration(&token).await?.servers.len();
    let (id, members) = ("raft-voters", source.platform.members().len());
    let found = format!(
        "{}, and the release has {}",
        counted(peers, "Raft peer"),
        counted(members, "member")
    );
    let hint = "a peer outside the release would serve beside the new cluster: remove it with \
                `vault operator raft remove-peer NAME`";
    findings.require(id, peers == members, found, hint);
    let snapshot = read_snapshot(source, node.as_ref(), &token).await?;
    findings.pass("data-entries", snapshot.statistics.describe());
    if snapshot.statistics.sealed_namespaces > 0 {
        let found = counted(snapshot.statistics.namespaces.len(), "child namespace");
        let hint = "some have their own seal, and these keys cannot read their entries";
        findings.fail("data-namespaces", found, hint);
    } else {
        check_namespaces(findings, &snapshot);
    }
    let clients = &snapshot.statistics.inventory.clients;
    super::server::clients::check_move(source, clients, Some(node.as_ref()), findings).await?;
    let seal = super::snapshot::check_seal(source, findings, &snapshot).await;
    let data = snapshot.statistics.check_sizes(true, findings);
    Ok(seal.map(|_| data))
}

/// Returns what would start a stopped source again, but for what the run itself suspends.
pub async fn find_source_reconcilers(ctx: &Context) -> Result<Vec<Automation>> {
    let (_, mut others) = split_source_reconcilers(ctx).await?;
    others.retain(Automation::acts);
    Ok(others)
}

/// Returns the reconcilers of the source: first those that manage the target, too.
pub async fn split_source_reconcilers(ctx: &Context) -> Result<(Vec<Automation>, Vec<Automation>)> {
    let own = ctx.platform.find_automation().await?;
    let own: Vec<String> = own.iter().map(ToString::to_string).collect();
    let found = ctx.of_source().platform.find_automation().await?;
    let found = found.into_iter().filter(|it| it.reconciles);
    Ok(found.partition(|it| own.contains(&it.to_string())))
}

/// Checks that the clients' addresses can lead to the new cluster, if the operator wants that.
async fn check_services(ctx: &Context, source: &Context, findings: &mut Findings) -> Result<()> {
    if !ctx.inputs.take_services {
        return Ok(());
    }
    let services = source.platform.client_services().await?;
    let names: Vec<&str> = services.iter().map(|it| it.name.as_str()).collect();
    let id = "release-services";
    if names.is_empty() {
        findings.fail(
            id,
            "no Service leads to the source that baoctl may change: Flux, Argo CD or `kubectl apply` manage them",
            "leave out --take-services, and change the addresses of the clients",
        );
    } else {
        let names = names.join(", ");
        findings.pass(id, format!("can lead to the new cluster: {names}"));
    }
    Ok(())
}
