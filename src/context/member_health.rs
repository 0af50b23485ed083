//! Which members of a cluster are up, as its leader sees them.

use std::time::Duration;

use secrecy::SecretString;

use super::{Context, Error, Readiness, Result};
use crate::bao::{Health, Node};

/// Time for a new leader to learn who is up. Until then it calls all others unhealthy.
const ELECTION: Duration = Duration::from_secs(15);

/// Members of a cluster by their Raft ids.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct MemberHealth {
    /// Those that the leader calls healthy.
    pub up: Vec<String>,
    /// All others.
    pub down: Vec<String>,
}

/// Observes the members without those that leave the cluster. Waits a moment for unhealthy ones.
pub async fn observe_member_health(
    ctx: &Context,
    node: &dyn Node,
    token: &SecretString,
    leaving: &[String],
) -> Result<MemberHealth> {
    let read = async || {
        let (mut up, mut down) = (Vec::new(), Vec::new());
        for state in node.autopilot_state(token).await?.into_values() {
            if !leaving.contains(&state.id) {
                if state.healthy { &mut up } else { &mut down }.push(state.id);
            }
        }
        Ok(MemberHealth { up, down })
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

/// True if the node leads or follows, as Raft itself sees it.
///
/// `sys/leader` still names a leader that is lost, and one without a quorum can call itself active
/// for minutes.
pub(crate) async fn has_quorum(node: &dyn Node, token: &SecretString) -> bool {
    match node.raft_configuration(token).await {
        Ok(peers) => peers.servers.iter().any(|it| it.leader),
        Err(error) if error.status() == Some(403) => {
            matches!(node.health().await, Ok(Health::Active))
        }
        Err(_) => false,
    }
}
