//! Which members of a cluster are up, as its leader sees them.

use std::time::Duration;

use secrecy::SecretString;

use super::{Context, Error, Readiness, Result};
use baoctl_bao::Node;

/// Time for a new leader to learn who is up. Until then it calls all others unhealthy.
const ELECTION: Duration = Duration::from_secs(15);

/// The state of a member for which [`is_false_leader`] holds.
pub(crate) const FALSE_LEADER: &str = "is active beside the leader, and serves old data";

/// Members of a cluster by their Raft ids.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct MemberHealth {
    /// Those that the leader calls healthy.
    pub up: Vec<String>,
    /// All others.
    pub down: Vec<String>,
    /// Those of both that are meant not to vote.
    pub non_voters: Vec<String>,
}

/// Observes the members without those that leave the cluster. Waits a moment for unhealthy ones.
pub async fn observe_member_health(
    ctx: &Context,
    node: &dyn Node,
    token: &SecretString,
    leaving: &[String],
) -> Result<MemberHealth> {
    let read = async || {
        let mut found = MemberHealth::default();
        for state in node.autopilot_state(token).await?.into_values() {
            if leaving.contains(&state.id) {
                continue;
            }
            if state.is_meant_not_to_vote() {
                found.non_voters.push(state.id.clone());
            }
            if state.healthy {
                &mut found.up
            } else {
                &mut found.down
            }
            .push(state.id);
        }
        Ok(found)
    };
    let all_up = async || {
        let health = read().await?;
        let seen = format!("{} not healthy", health.down.join(", "));
        Ok(Readiness::ready_if(health.down.is_empty(), health, seen))
    };
    let (what, pause) = ("the members to be healthy", Duration::from_secs(1));
    match ctx.wait_for(what, ELECTION, pause, all_up).await {
        Err(Error::Stuck { .. }) => read().await,
        health => health,
    }
}

/// Asks Raft itself whether it knows a leader; `None` if this token or this standby does not tell.
///
/// `sys/leader` still names a leader that is lost, and a leader that was unsealed twice stays
/// active without a quorum: see [`super::unseals`]. A server that fails the call itself, for example
/// on a full audit volume, says nothing of Raft.
pub async fn ask_quorum(node: &dyn Node, token: &SecretString) -> Option<bool> {
    match node.raft_configuration(token).await {
        Ok(peers) => Some(peers.servers.iter().any(|it| it.leader)),
        Err(error) if error.status() == Some(500) && !error.is_transient() => None,
        Err(error) => error.is_failure_of_server().then_some(false),
    }
}

/// True if the node calls itself the leader while Raft follows another one.
///
/// The autopilot of an active node always names that node as the leader.
pub(crate) async fn is_false_leader(node: &dyn Node, token: &SecretString) -> bool {
    let observe = async || {
        node.leader().await.ok().filter(|it| it.is_self)?;
        let peers = node.raft_configuration(token).await.ok()?.servers;
        let elected = peers.into_iter().find(|it| it.leader)?.node_id;
        let mut states = node.autopilot_state(token).await.ok()?.into_values();
        states.find(|it| it.status == "leader" && it.id != elected)
    };
    // One that is stepping down looks the same for a moment.
    observe().await.is_some() && {
        tokio::time::sleep(Duration::from_secs(2)).await;
        observe().await.is_some()
    }
}
