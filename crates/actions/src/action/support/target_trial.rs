//! The trial of the members as the switch will make them.

use super::release::raft_switch;
use crate::action::prelude::*;
use baoctl_platform::TriedTarget;
use baoctl_platform::scratch::TestedNodeNames;

/// The calls of [`try_target`].
pub(in crate::action) const TRIAL_CALLS: &str = "trial members: start as the switch will make them, but empty; initialise, unseal, join; remove";

/// Tries the members on these nodes, unless the run has done that. `None` if it has no such trial.
pub(in crate::action) async fn try_target(
    ctx: &Context,
    nodes: TestedNodeNames<'_>,
    armed: &Armed,
) -> Result<Option<TriedTarget>> {
    if ctx.find::<TriedTarget>().is_some() {
        return Ok(None);
    }
    let switch = raft_switch(ctx, ctx.replicas);
    let (meter, migrates) = (ctx.meter.as_ref(), ctx.has_action("operator-migrate"));
    let tried = ctx
        .platform
        .try_target(&switch, nodes, migrates, meter, armed)
        .await?;
    for warning in tried.iter().flat_map(|it| &it.warnings) {
        ctx.note(Level::Warn, warning);
    }
    Ok(tried)
}

/// Adds the result of such a trial to the evidence of the running action.
pub(in crate::action) fn add_trial(mut evidence: Evidence, tried: Option<TriedTarget>) -> Evidence {
    if let Some(tried) = &tried {
        evidence.summary = format!("{}; {}", evidence.summary, tried.summary).into();
    }
    evidence.with_optional(tried)
}

/// True if no client is served, and the first member starts before any pod that only prepares.
///
/// Those pods keep an outage short. Here they would only add to it.
pub(in crate::action) fn serves_first(ctx: &Context) -> bool {
    let is_down = ctx.find::<Source>().is_some_and(|it| !it.had_clients());
    let has_later_turn = ctx.replicas == 1 || ctx.has_action("open-ports-in-rescue");
    is_down && has_later_turn && ctx.platform.has_network() && ctx.has_action("write-store")
}

/// True if the trial is not due with that of the keys: a second member may be unable to join before
/// `open-ports`.
pub(in crate::action) fn is_put_off(ctx: &Context) -> bool {
    serves_first(ctx) || ctx.replicas > 1 && ctx.has_action("open-ports")
}
