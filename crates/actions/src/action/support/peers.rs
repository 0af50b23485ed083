//! Removes peers from the Raft configuration, so that they stay removed.
//!
//! Autopilot promotes by a view that is up to 2 s old, and so brings a removed peer back as a
//! voter. To stop that one may cost the majority. Source: `applyPromotions` of raft-autopilot.

use crate::action::prelude::*;
use baoctl_bao::{Node, RaftServer};

/// Removes the next peer that leaves; ready if none is left, and none can come back.
///
/// A leader steps down first: one that removes itself leaves the cluster without a leader for 6 s.
pub async fn remove_next_peer(
    node: &dyn Node,
    is_leaving: impl Fn(&RaftServer) -> bool + Send,
    token: &SecretString,
    armed: &Armed,
) -> Result<Readiness<()>> {
    // In this order, since a promotion may come between the two calls.
    let mut removed = node.autopilot_state(token).await?;
    let mut peers = node.raft_configuration(token).await?.servers;
    removed.retain(|id, _| peers.iter().all(|it| it.node_id != *id));
    peers.retain(is_leaving);
    let Some(peer) = peers.iter().min_by_key(|peer| peer.leader) else {
        let seen = "autopilot still lists a removed peer";
        return Ok(Readiness::ready_if(removed.is_empty(), (), seen));
    };
    let id = &peer.node_id;
    Ok(Readiness::NotYet(if peer.leader {
        node.step_down(token, armed).await?;
        format!("{id} steps down")
    } else {
        node.remove_peer(token, id, armed).await?;
        format!("{id} is removed")
    }))
}

/// Removes the follower with this id, if it is a peer.
pub async fn remove_follower(
    ctx: &Context,
    node: &dyn Node,
    id: &str,
    armed: &Armed,
) -> Result<()> {
    let token = ctx.find_source_keys().await?.token;
    let observe = async || remove_next_peer(node, |it| it.node_id == id, &token, armed).await;
    let what = format!("{id} to leave the cluster");
    let (limit, pause) = (Duration::from_mins(1), Duration::from_millis(500));
    ctx.wait_for(&what, limit, pause, observe).await
}
