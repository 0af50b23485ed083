//! Waits until the cluster has its voters.

use super::prelude::*;
use super::support::cluster::start_and_unseal;
use super::support::keys::current_keys;
use super::support::promotion::{
    PROMOTION_CALLS, await_promotion, describe_promotion_undo, undo_promotion,
};
use super::support::restart::restart_twice_unsealed;
use super::support::voters::{count_voters, observe_voters};
use baoctl_checks::context::AwaitedPromotion;

/// See [`super::ActionSpec::AwaitVoters`].
pub struct AwaitVoters {
    /// The expected number.
    pub voters: u32,
}

/// Seconds until new peers vote, as measured.
const STABILIZATION: f64 = 1.0;
/// Seconds after which a healthy peer votes: the server watches it for 10 s, then the autopilot's round comes.
const PROMOTION: u64 = 15;

impl AwaitVoters {
    /// True if the run cannot see who votes, and has not waited for that yet.
    async fn needs_to_wait(&self, ctx: &Context) -> Result<bool> {
        let is_pending = self.voters > 1 && ctx.find::<AwaitedPromotion>().is_none();
        Ok(is_pending && ctx.lacks_token().await?)
    }
}

#[async_trait]
impl Action for AwaitVoters {
    fn title(&self, _: &Context) -> String {
        format!("wait for {}", count_voters(self.voters))
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        let mut calls = calls![
            "each member that is down or sealed: start and unseal",
            "leader: GET sys/storage/raft/configuration",
            "leader: GET sys/storage/raft/autopilot/state",
        ];
        calls.extend(calls![if self.voters > 1 => "{PROMOTION_CALLS}"]);
        Ok(calls)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if ctx.state.has_shortened_stabilization() || self.needs_to_wait(ctx).await? {
            return Ok(Observation::Pending);
        }
        Observation::from_readiness(observe_voters(ctx, self.voters).await)
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        if self.voters > 1 {
            estimate.add(STABILIZATION, 0.0);
        }
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let mut voters = ctx.platform.members();
        voters.truncate(self.voters as usize);
        let keys = current_keys(ctx).await?;
        let observe = async || {
            // A member that restarts meanwhile comes back sealed, and may have to join again.
            for member in &voters {
                if !ctx.reports(member, |it| !it.sealed).await? {
                    start_and_unseal(ctx, &voters, &keys, &armed).await?;
                    break;
                }
            }
            observe_voters(ctx, self.voters).await
        };
        let what = count_voters(self.voters);
        let (limit, pause) = (Duration::from_mins(3), Duration::from_millis(100));
        let evidence = await_promotion(ctx, (&what, limit), &observe, &armed).await?;
        // Other runs do that when they compare the entries. A reseed has none to compare.
        if ctx.has_action("abandon-data") && voters == ctx.platform.members() {
            restart_twice_unsealed(ctx, &keys, &armed).await?;
        }
        if !self.needs_to_wait(ctx).await? {
            return Ok(evidence.into());
        }
        ctx.meter
            .waiting("the time after which the new members vote");
        tokio::time::sleep(Duration::from_secs(PROMOTION)).await;
        let evidence = ctx.wait_for(&what, limit, pause, &observe).await?;
        let awaited = AwaitedPromotion { seconds: PROMOTION };
        Ok(evidence.with(&awaited).into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(describe_promotion_undo(ctx))
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        Ok(undo_promotion(ctx, &armed).await)
    }
}
