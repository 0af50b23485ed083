//! Finds the leader of the cluster whose data stays.

use std::sync::Arc;

use crate::action::prelude::*;
use baoctl_bao::{Health, Node};
use baoctl_checks::context::ask_quorum;

/// Time for two elections with OpenBao's default `performance_multiplier`.
const ELECTIONS: Duration = Duration::from_secs(25);

/// Returns the active member. One that is given up may lead a cluster of its own.
async fn find_active(ctx: &Context) -> Result<Option<String>> {
    if ctx.list_gone().is_empty() {
        return ctx.find_active_member().await;
    }
    let mut survey = Survey::observe_servers(ctx).await?;
    survey.named_cluster = ctx.find::<Diagnosis>().and_then(|it| it.cluster_id);
    Ok(diagnose(&survey, &ctx.list_gone()).leader)
}

/// Returns the leader, or a member that forwards to the leader on another machine.
pub(super) async fn connect_leader(ctx: &Context) -> Result<Option<Arc<dyn Node>>> {
    let node: Arc<dyn Node> = match (&ctx.inputs.cluster_address, find_active(ctx).await?) {
        (Some(cluster), _) => Arc::new(connect_cluster(cluster)?),
        (None, Some(leader)) => return ctx.node(&leader).map(Some),
        (None, None)
            if ctx.running().await? == ctx.platform.members() && ctx.followers().is_empty() =>
        {
            ctx.node(&ctx.first()?)?
        }
        (None, None) => return Ok(None),
    };
    let token = ctx.find_source_keys().await?.token;
    // A standby forwards calls only a moment after the election.
    let state = node.autopilot_state(&token).await;
    let is_reached = !matches!(state, Err(baoctl_bao::Error::Redirected { .. }));
    let has_quorum = match ask_quorum(node.as_ref(), &token).await {
        Some(has_quorum) => has_quorum,
        None => matches!(node.health().await, Ok(Health::Active)),
    };
    Ok((is_reached && has_quorum).then_some(node))
}

/// Waits through an election.
pub(super) async fn await_leader(ctx: &Context) -> Result<Arc<dyn Node>> {
    let observe = async || {
        let none = Readiness::NotYet("none leads".to_owned());
        Ok(connect_leader(ctx).await?.map_or(none, Readiness::Ready))
    };
    let pause = Duration::from_millis(500);
    ctx.wait_for("a leader", ELECTIONS, pause, observe).await
}
