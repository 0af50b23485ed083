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

/// True if `open-ports` will make the trial: a second member may be unable to join before it.
pub(in crate::action) fn waits_for_open_ports(ctx: &Context) -> bool {
    ctx.replicas > 1 && ctx.has_action("open-ports")
}
