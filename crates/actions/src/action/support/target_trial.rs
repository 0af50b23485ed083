//! The trial of the members as the switch will make them.

use super::release::raft_switch;
use crate::action::prelude::*;
use baoctl_platform::TriedTarget;

/// The calls of [`try_target`].
pub(in crate::action) const TRIAL_CALLS: &str = "trial members: start as the switch will make them, but empty; initialise, unseal, join; remove";

/// Tries the members on these nodes, and adds the result to the evidence of the running action.
pub(in crate::action) async fn try_target(
    ctx: &Context,
    nodes: &[String],
    mut evidence: Evidence,
    armed: &Armed,
) -> Result<Evidence> {
    if ctx.find::<TriedTarget>().is_some() {
        return Ok(evidence);
    }
    let switch = raft_switch(ctx, ctx.replicas);
    let (meter, migrates) = (ctx.meter.as_ref(), ctx.has_action("operator-migrate"));
    let platform = &ctx.platform;
    let tried = platform.try_target(&switch, nodes, migrates, meter, armed);
    let Some(tried) = tried.await? else {
        return Ok(evidence);
    };
    for warning in &tried.warnings {
        ctx.note(Level::Warn, warning);
    }
    evidence.summary = format!("{}; {}", evidence.summary, tried.summary).into();
    Ok(evidence.with(&tried))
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
