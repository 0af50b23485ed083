//! The voters of the cluster.

use super::cluster::voter_processes;
use super::keys::current_keys;
use crate::action::prelude::*;
use baoctl_bao::{Node, VoterState};
use baoctl_core::model::counted;

/// Names a number of voters.
pub fn count_voters(voters: u32) -> String {
    counted(voters, "voter")
}

/// Observes the voters: ready if there are at least this many, all healthy, and no other peers.
///
/// More may have joined since the run ended. A peer that is meant not to vote counts as one of them.
pub async fn observe_voters(ctx: &Context, expected: u32) -> Result<Readiness<Evidence>> {
    let (leader, leads) = match ctx.find_active_member().await? {
        Some(leader) => (leader, " leads"),
        None if has_leader_elsewhere(ctx).await => (ctx.first()?, " follows"),
        None => return Ok(Readiness::NotYet("no leader".to_owned())),
    };
    if ctx.lacks_token().await? {
        return observe_indexes(ctx, &leader, expected).await;
    }
    let token = current_keys(ctx).await?.token;
    let node = ctx.node(&leader)?;
    let servers = node.raft_configuration(&token).await?.servers;
    let (voters, mut others): (Vec<_>, Vec<_>) = servers.iter().partition(|server| server.voter);
    let states = node.autopilot_state(&token).await?;
    others.retain(|it| {
        !states
            .get(&it.node_id)
            .is_some_and(VoterState::is_meant_not_to_vote)
    });
    let unhealthy = states.values().filter(|state| !state.healthy);
    let unhealthy: Vec<&str> = unhealthy.map(|state| state.id.as_str()).collect();
    if servers.len() >= expected as usize && others.is_empty() && unhealthy.is_empty() {
        let found = u32::try_from(voters.len()).unwrap_or(u32::MAX);
        let mut evidence = Evidence::new(format!("{}, {leader}{leads}", count_voters(found)));
        if !ctx.has_sent_data() {
            evidence = evidence.with(&voter_processes(ctx).await?);
        }
        return Ok(Readiness::Ready(evidence));
    }
    let mut seen = format!("{} of {}", voters.len(), count_voters(expected));
    if !others.is_empty() {
        let others: Vec<&str> = others.iter().map(|it| it.node_id.as_str()).collect();
        seen = format!("{seen}, {} not voting yet", others.join(", "));
    }
    if !unhealthy.is_empty() {
        seen = format!("{seen}, {} not healthy yet", unhealthy.join(", "));
    }
    Ok(Readiness::NotYet(seen))
}

/// Observes what needs no token: the members are in the source's cluster, and have the leader's entries.
async fn observe_indexes(
    ctx: &Context,
    leader: &str,
    expected: u32,
) -> Result<Readiness<Evidence>> {
    let index = ctx.node(leader)?.leader().await?.raft_applied_index;
    let source: Source = ctx.fact()?;
    for member in ctx.platform.members().iter().take(expected as usize) {
        let node = ctx.node(member)?;
        if node.seal_status().await?.cluster_id.as_ref() != Some(&source.cluster_id) {
            let seen = format!("{member} is not in the source's cluster");
            return Ok(Readiness::NotYet(seen));
        }
        await_applied_index(ctx, node.as_ref(), index).await?;
    }
    Ok(Readiness::Ready(Evidence::new(format!(
        "{leader} leads, and each member has its Raft index; only a token shows who votes"
    ))))
}

/// True if the only member of the target follows a leader on another machine.
///
/// It answers for the cluster as well.
async fn has_leader_elsewhere(ctx: &Context) -> bool {
    let [only] = &ctx.platform.members()[..] else {
        return false;
    };
    let observe = async { Ok::<_, Error>(ctx.node(only)?.leader().await?.leader_address) };
    observe.await.is_ok_and(|address| !address.is_empty())
}

/// Writes an entry, and returns the leader's index with it.
///
/// A voter that applied nothing since its start answers 500 `nothing new to snapshot`.
pub async fn advance_index(node: &dyn Node, token: &SecretString, armed: &Armed) -> Result<u64> {
    node.write_probe(token, armed).await?;
    Ok(node.leader().await?.raft_applied_index)
}

/// Waits until a member has applied this index.
pub async fn await_applied_index(ctx: &Context, node: &dyn Node, index: u64) -> Result<()> {
    let observe = async || {
        let applied = node.leader().await?.raft_applied_index;
        let seen = format!("applied Raft index {applied} of {index}");
        Ok(Readiness::ready_if(applied >= index, (), seen))
    };
    let what = format!("{} to have all entries", node.name());
    let (limit, pause) = (Duration::from_mins(1), Duration::from_millis(25));
    ctx.wait_for(&what, limit, pause, observe).await
}

/// Returns the healthy members that remain when these leave the cluster.
///
/// Refuses if they would have no majority: nothing could be read, written or removed any more.
pub async fn find_remaining_members(
    ctx: &Context,
    node: &dyn Node,
    token: &SecretString,
    leaving: &[String],
) -> Result<Vec<String>> {
    let health = observe_member_health(ctx, node, token, leaving).await?;
    let (up, down) = (health.up, health.down);
    let count_votes = |all: &[String]| {
        all.iter()
            .filter(|it| !health.non_voters.contains(it))
            .count()
    };
    ensure!(
        count_votes(&up) > count_votes(&down),
        "without {} the cluster would have no majority, because {} is down: start and unseal it, or \
         remove it with `bao operator raft remove-peer`",
        leaving.join(" and "),
        down.join(" and ")
    );
    Ok(up)
}

/// Returns the id of a member among the peers, which may differ from its name.
pub async fn read_raft_id(ctx: &Context, member: &str) -> Result<String> {
    Ok(match ctx.platform.identify_voter(member).await {
        Err(error) if !error.is_transient() => ctx.platform.node_id(member)?,
        voter => voter?.id,
    })
}
