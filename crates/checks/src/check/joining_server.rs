//! Checks before a server without data joins a cluster on other machines.

use std::time::Duration;

use tokio::time::timeout;

use super::cluster::read_snapshot;
use super::keys::{TOKEN, check_has_token, check_policy, check_shares};
use super::server::audit::{has_audit_stanzas, warn_of_api_devices};
use super::snapshot::find_existing_data;
use super::{Findings, release};
use crate::context::{
    ClusterAddress, Context, Error, JoiningServer, Keys, Result, connect_cluster, token,
};
use baoctl_bao::{HttpNode, Node, SealStatus, lookup};
use baoctl_core::model::{StorageKind, counted};
use baoctl_platform::{RaftSwitch, find_auto_seal};

/// Time for a port to answer.
const CONNECT: Duration = Duration::from_secs(5);
/// In seconds.
const MAX_CLOCK_DIFFERENCE: u64 = 10;

/// Returns what the join needs to know of this server; `None` if it cannot join.
pub(super) async fn check(
    ctx: &Context,
    cluster: &ClusterAddress,
    findings: &mut Findings,
) -> Result<Option<JoiningServer>> {
    let configured = ctx.platform.release().await?;
    if configured.storage == StorageKind::Raft {
        release::check_is_on_raft(&configured, findings);
        release::check_leftovers(ctx, &configured, findings).await?;
    } else {
        release::check(ctx, None, findings).await?;
    }
    let first = ctx.first()?;
    let is_running = check_is_empty(ctx, findings).await?;
    let switch = RaftSwitch::new(1, None);
    release::check_switch(ctx, &switch, findings).await;

    let node = connect_cluster(cluster)?;
    let hint = "start the server there and open its port to this machine. Its listener must not be \
                bound to 127.0.0.1, and its `api_addr` must be a name that this machine can resolve";
    let Some(status) = findings.accept("cluster-reachable", node.seal_status().await, hint) else {
        return Ok(None);
    };
    let at = &cluster.api;
    findings.pass("cluster-reachable", format!("{at} answers"));
    let (own, theirs) = (ctx.platform.release().await?.version, &status.version);
    if own == *theirs {
        findings.pass("cluster-version", format!("both run OpenBao {own}"));
    } else {
        let why = format!("{at} runs OpenBao {theirs}, and this server {own}");
        findings.fail("cluster-version", why, "install the same version on both");
    }
    if status.sealed {
        let hint = "unseal it first: only an unsealed cluster accepts members";
        findings.fail("cluster-unsealed", format!("{at} is sealed"), hint);
        return Ok(None);
    }
    findings.pass("cluster-unsealed", format!("{at} is unsealed"));
    check_clock(&node, at, findings).await?;
    let mut joining = JoiningServer {
        node_id: ctx.platform.node_id(&first)?,
        was_running: is_running,
        cluster_id: status.cluster_id.clone().unwrap_or_default(),
        max_entry_size: None,
    };
    check_seal(ctx, at, &status, findings).await;
    let Some(keys) = check_shares(ctx, findings, status.t).await? else {
        return Ok(None);
    };
    if !check_has_token(ctx, findings, TOKEN, &keys) {
        return Ok(None);
    }
    check_policy(findings, &node, &keys, &token::TO_REMOVE_MEMBERS).await?;
    let devices = node.audit_devices(&keys.token).await?;
    if ctx.platform.release().await?.audit == devices {
        let message = format!("{}, as at {at}", counted(devices.len(), "audit device"));
        findings.pass("cluster-audit", message);
    } else if !has_audit_stanzas(&status.version) && !devices.is_empty() {
        warn_of_api_devices("cluster-audit", &devices, findings);
    } else {
        let why = format!("{at} has other audit devices: {:?}", devices.keys());
        let hint = "copy its audit stanzas into the configuration of this server. Replace a device \
                    that was made through the API by a stanza with another path";
        findings.fail("cluster-audit", why, hint);
    }
    if status.storage_type == StorageKind::Raft.name() {
        check_members(&node, &keys, &joining.node_id, findings).await?;
        let snapshot = match read_snapshot(ctx, &node, &keys.token).await {
            Err(Error::Node(baoctl_bao::Error::Redirected { .. })) => {
                let hint = format!("name the leader: {}", node.leader().await?.leader_address);
                findings.fail(
                    "cluster-members",
                    format!("{at} is a standby that gives no snapshot"),
                    hint,
                );
                return Ok(None);
            }
            read => read?,
        };
        super::snapshot_keys::check_cluster_keys(ctx, &snapshot, findings).await?;
        super::server::clients::check_new_members(ctx, &snapshot, &node, findings).await?;
        let is_on_raft = ctx.platform.release().await?.storage == StorageKind::Raft;
        joining.max_entry_size = snapshot.statistics.large.find_limit(is_on_raft);
    } else {
        let why = format!("{at} is on {} storage", status.storage_type);
        let hint =
            "`migrate-raft` on its machine moves it to Raft first: then this server can join";
        findings.warn("cluster-members", why, hint);
    }
    Ok(Some(joining))
}

/// Checks that the server has no data: it would be lost. Returns true if it runs.
async fn check_is_empty(ctx: &Context, findings: &mut Findings) -> Result<bool> {
    let (id, member) = ("cluster-empty-server", ctx.first()?);
    let is_running = ctx.platform.instance(&member).await?.is_some();
    let found = find_existing_data(ctx.platform.as_ref(), "")
        .await?
        .join("; ");
    if found.is_empty() {
        findings.pass(id, format!("{member} has no data"));
    } else if is_running || ctx.platform.volume(&member).await?.file_data {
        let hint = "only a server without data can join a cluster. If you do not need this data, \
                    stop the server and move its data directory away";
        findings.fail(id, format!("{member} has data: {found}"), hint);
    } else {
        findings.fail(
            id,
            found,
            "start the server, so that it can tell whether the store is empty",
        );
    }
    Ok(is_running)
}

/// Checks that both unseal themselves, or neither does.
async fn check_seal(ctx: &Context, at: &str, status: &SealStatus, findings: &mut Findings) {
    let (id, own) = ("cluster-seal", find_auto_seal(ctx.platform.as_ref()).await);
    if status.recovery_seal {
        ctx.set_auto_seal(&status.kind).await;
    }
    if own.is_some() != status.recovery_seal {
        let (own, theirs) = (own.as_deref().unwrap_or("shamir"), &status.kind);
        let why = format!("the seal of {at} is `{theirs}`, that of this server `{own}`");
        let hint =
            "give this server the same `seal` stanza with its variables and files, and restart it";
        findings.fail(id, why, hint);
    } else if let Some(own) = own {
        findings.pass(id, format!("both unseal themselves by `{own}`"));
    }
}

/// Compares the clocks: leases and tokens expire by that of the leader, which may change.
async fn check_clock(node: &HttpNode, at: &str, findings: &mut Findings) -> Result<()> {
    let standby = [("standbyok", "true")];
    let health = node.read_with(&"".into(), "sys/health", &standby).await?;
    let Some(theirs) = health.and_then(|it| it["server_time_utc"].as_i64()) else {
        return Ok(());
    };
    let apart = theirs.abs_diff(jiff::Timestamp::now().as_second());
    if apart <= MAX_CLOCK_DIFFERENCE {
        findings.pass("cluster-clock", format!("{at} has the same time"));
    } else {
        let why = format!("the clock of {at} differs by {apart} s");
        let hint = "let both machines get the time by NTP";
        findings.warn("cluster-clock", why, hint);
    }
    Ok(())
}

/// Checks that no member has this server's name, and that this machine reaches all of them.
async fn check_members(
    node: &HttpNode,
    keys: &Keys,
    own: &str,
    findings: &mut Findings,
) -> Result<()> {
    let members = node.raft_configuration(&keys.token).await?.servers;
    if members.iter().any(|it| it.node_id == own) {
        let hint = "give each machine a host name of its own. If it is this server, from before it \
                    lost its data, remove it first: `bao operator raft remove-peer`, or see `baoctl docs repair`";
        let why = format!("the cluster has a member named {own} already");
        findings.fail("cluster-members", why, hint);
        return Ok(());
    }
    let mut closed = Vec::new();
    for member in &members {
        let connected = timeout(CONNECT, lookup::connect(&member.address)).await;
        if !matches!(connected, Ok(Ok(_))) {
            closed.push(member.address.as_str());
        }
    }
    if closed.is_empty() {
        let message = format!("{}, reachable from here", counted(members.len(), "member"));
        findings.pass("cluster-members", message);
    } else {
        let why = format!("cannot connect to {}", closed.join(", "));
        let hint = "open this port between all members, in both directions: Raft needs it";
        findings.fail("cluster-members", why, hint);
    }
    Ok(())
}
