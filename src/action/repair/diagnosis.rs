//! Finds out which members are broken, by trying to start and unseal each.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::timeout;

use super::list_lost_machines;
use super::stores::{describe_stores, read_store, read_stores};
use crate::action::prelude::*;
use crate::action::support::cluster::active_member;
use crate::action::support::opening::{read_file, save_member};
use crate::action::support::rolling::open_server;
use crate::action::support::trial::{TrialData, test_seal};
use crate::action::support::voters::read_raft_id;
use crate::bao::{self, Node};
use crate::files::remove_file;
use crate::model::counted;
use crate::platform::SuspendedBy;

/// Time for a member to start and be unsealed.
const OPEN_LIMIT: Duration = Duration::from_mins(2);
/// Time for two elections with OpenBao's default `performance_multiplier`.
const ELECTIONS: Duration = Duration::from_secs(25);

/// Returns the leader, or a member that forwards to the leader on another machine.
pub(super) async fn find_leader(ctx: &Context) -> Result<Option<Arc<dyn Node>>> {
    let node: Arc<dyn Node> = match (&ctx.cluster_address, active_member(ctx).await?) {
        (Some(cluster), _) => Arc::new(cluster.connect()?),
        (None, Some(leader)) => return ctx.node(&leader).map(Some),
        (None, None) if ctx.running().await? == [ctx.first()?] => ctx.node(&ctx.first()?)?,
        (None, None) => return Ok(None),
    };
    let token = Keys::of_source(ctx).await?.token;
    // A standby forwards calls only a moment after the election.
    let state = node.autopilot_state(&token).await;
    let is_reached = !matches!(state, Err(bao::Error::Redirected { .. }));
    Ok((is_reached && has_quorum(node.as_ref(), &token).await).then_some(node))
}

/// Waits through an election.
pub(super) async fn await_leader(ctx: &Context) -> Result<Arc<dyn Node>> {
    let observe = async || {
        let none = Readiness::NotYet("none leads".to_owned());
        Ok(find_leader(ctx).await?.map_or(none, Readiness::Ready))
    };
    let pause = Duration::from_millis(500);
    ctx.wait_for("a leader", ELECTIONS, pause, observe).await
}

/// Starts and unseals the members. Returns the fault of each with which that fails.
pub(super) async fn open_members(
    ctx: &Context,
    gone: &[String],
    armed: &Armed,
) -> Result<BTreeMap<String, String>> {
    let (platform, keys) = (&ctx.platform, Keys::of_source(ctx).await?);
    let (is_ordered, mut broken) = (platform.has_ordered_start().await?, BTreeMap::new());
    for member in platform.members() {
        let open = async {
            let name = platform.node_id(&member)?;
            ensure!(!gone.contains(&name), "--gone names it");
            if platform.instance(&member).await?.is_none() {
                let can_start = !is_ordered || broken.is_empty();
                ensure!(can_start, "it cannot start before those ahead of it");
                ensure!(
                    platform.has_controller() || platform.volume(&member).await?.raft_files,
                    "it has no store"
                );
            }
            // One that runs may be starting, or about to end again.
            if !ctx.reports(&member, |_| true).await? {
                platform.start_server(&member, armed).await?;
            }
            open_server(ctx, ctx.node(&member)?.as_ref(), &keys, false, armed).await
        };
        let fault = match timeout(OPEN_LIMIT, open).await {
            Ok(Ok(())) => continue,
            Ok(Err(error @ Error::Platform(crate::platform::Error::Cluster { .. }))) => {
                return Err(error);
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => "it does not start, or stays sealed".to_owned(),
        };
        broken.insert(platform.node_id(&member)?, fault);
    }
    Ok(broken)
}

/// Refuses a mistyped name. One machine of several cannot tell: another may have removed that peer.
fn check_gone(ctx: &Context, found: &Diagnosis, is_peer: impl Fn(&String) -> bool) -> Result<()> {
    for name in ctx.list_gone() {
        ensure!(
            found.members.len() == 1 || found.members.contains(&name) || is_peer(&name),
            "--gone names {name:?}, but the members are {}",
            found.members.join(", ")
        );
    }
    Ok(())
}

/// Refuses a member whose data may be that of another cluster than the leader's.
///
/// A Job may have initialised an empty member, or machines that were given up have returned.
async fn check_peers(ctx: &Context, leader: &dyn Node) -> Result<()> {
    let (keys, gone) = (Keys::of_source(ctx).await?, ctx.list_gone());
    let peers = leader.raft_configuration(&keys.token).await?.servers;
    for member in &ctx.platform.members() {
        let id = read_raft_id(ctx, member).await?;
        let name = ctx.platform.node_id(member)?;
        ensure!(
            peers.iter().any(|it| it.node_id == id)
                || gone.contains(&name)
                || read_store(ctx, member, CLUSTER_SNAPSHOT).await?.is_none(),
            "{name} has data, and is no peer of {}: it was removed, or one of them is in another cluster. If its data is the \
             wrong one, add {}. If not, stop the others and move their Raft files away",
            leader.name(),
            format_gone(&gone, &[&name])
        );
    }
    Ok(())
}

/// Adds the members that run, and yet do not follow the leader or have damaged entries.
async fn examine_followers(ctx: &Context, leader: &dyn Node, found: &mut Diagnosis) -> Result<()> {
    let keys = Keys::of_source(ctx).await?;
    let known: Vec<_> = found.broken.keys().cloned().collect();
    let health = observe_member_health(ctx, leader, &keys.token, &known).await?;
    let is_peer = |it: &String| health.up.contains(it) || health.down.contains(it);
    check_gone(ctx, found, is_peer)?;
    for name in list_lost_machines(ctx, found) {
        let is_up = health.up.contains(&name);
        ensure!(!is_up, "{name} is not gone: it follows the leader");
    }
    for (member, name) in ctx.platform.members().iter().zip(&found.members) {
        let (id, leads) = (read_raft_id(ctx, member).await?, member == leader.name());
        let fault = if known.contains(name) {
            found.broken.remove(name)
        } else if health.up.contains(&id) {
            match save_member(ctx, member, &keys).await {
                Ok(snapshot) => snapshot.find_flaw(&keys)?,
                // A standby may give none. The run ends with a test of each.
                Err(error) => matches!(error, Error::Storage(_)).then(|| error.to_string()),
            }
        } else {
            Some("it does not follow the leader".to_owned())
        };
        let Some(fault) = fault else { continue };
        ensure!(
            !leads,
            "the others would get their data from {name}, but {fault}. `bao operator step-down` lets another member lead"
        );
        found.broken.insert(name.clone(), fault);
    }
    Ok(remove_file(&ctx.file(CLUSTER_SNAPSHOT))?)
}

/// Refuses a member whose files cannot move aside. It has to be replaced before the run stops any.
async fn check_volume(ctx: &Context, member: &str, is_needed: bool) -> Result<()> {
    // A container that has just ended still counts as running for a moment.
    let observe = async || Ok(Readiness::Ready(ctx.platform.volume(member).await?));
    let (limit, pause) = (Duration::from_secs(30), Duration::from_secs(1));
    let why = match ctx.wait_for("its volume", limit, pause, observe).await {
        Ok(volume) if volume.exists || !is_needed => return Ok(()),
        Ok(_) => "it does not exist".to_owned(),
        Err(error) => error.to_string(),
    };
    bail!(
        "cannot reach the volume of {member}: {why}. If it is gone for good, give the member an empty one: `baoctl docs repair`"
    )
}

pub(super) async fn examine_members(ctx: &Context, armed: &Armed) -> Result<Outcome> {
    let (members, mut found) = (ctx.platform.members(), Diagnosis::default());
    // Former members that start would elect a leader of their own.
    if ctx.cluster_address.is_some()
        && let Some(leader) = find_leader(ctx).await?
    {
        check_peers(ctx, leader.as_ref()).await?;
    }
    found.broken = open_members(ctx, &ctx.list_gone(), armed).await?;
    let may_elect = 2 * found.broken.len() < members.len() && ctx.cluster_address.is_none();
    let leader = match find_leader(ctx).await? {
        None if may_elect => await_leader(ctx).await.ok(),
        leader => leader,
    };
    let keys = Keys::of_source(ctx).await?;
    for member in &members {
        let name = ctx.platform.node_id(member)?;
        if found.broken.contains_key(&name) {
            check_volume(ctx, member, leader.is_none() && *member == members[0]).await?;
        } else if is_false_leader(ctx.node(member)?.as_ref(), &keys.token).await {
            // It would call all others broken.
            bail!("{member} {FALSE_LEADER}. Restart it first: `baoctl check` says how");
        }
        found.members.push(name);
    }
    let summary = if let Some(leader) = leader {
        found.has_leader = true;
        check_peers(ctx, leader.as_ref()).await?;
        examine_followers(ctx, leader.as_ref(), &mut found).await?;
        let broken = found.broken.len();
        format!(
            "there is a leader, and {}",
            counted(broken, "broken member")
        )
    } else {
        found.stores = read_stores(ctx).await?;
        let is_peer = |name: &String| found.stores.iter().any(|it| it.peers.contains(name));
        check_gone(ctx, &found, is_peer)?;
        // A member that is unsealed now may never be again (trap 71).
        if let Some(newest) = found.find_newest().filter(|_| ctx.auto_seal().is_some()) {
            let snapshot = read_file(ctx, ctx.file(&newest.file)).await?.to_snapshot();
            test_seal(ctx, TrialData::Snapshot(snapshot), None, armed).await?;
        }
        format!("there is no leader; {}", describe_stores(&found.stores))
    };
    for (name, fault) in &found.broken {
        ctx.note(Level::Warn, format!("{name} is broken: {fault}"));
    }
    let mut held = ctx.platform.find_automation().await?;
    held.retain(|it| it.reconciles && it.suspended == Some(SuspendedBy::Run));
    found.held = held.iter().map(ToString::to_string).collect();
    Ok(Evidence::new(summary).with(&found).into())
}
