//! Lets new members vote sooner, and leaves autopilot's setting as it was.
//!
//! Autopilot watches a new peer for 10 s, unless its leader is younger than that. A peer that lags
//! behind is not healthy, and is not promoted after any time.

use std::sync::Arc;

use tokio::sync::OnceCell;
use tokio::time::Instant;

use super::keys::current_keys;
use crate::action::prelude::*;
use baoctl_bao::Node;

/// OpenBao's `server_stabilization_time`. An operator's own value stays.
const DEFAULT: Duration = Duration::from_secs(10);
/// The shortest time that the API takes.
const SHORT: Duration = Duration::from_secs(1);
/// Time for the leader to take the setting back.
const RESTORE_LIMIT: Duration = Duration::from_secs(30);

/// The calls of [`await_promotion`].
pub const PROMOTION_CALLS: &str = "leader, if new members wait to vote: PUT sys/storage/raft/autopilot/configuration, 1 s of \
                                   stabilization until they do";

/// Returns the leader, which may be on another machine.
async fn connect_leader(ctx: &Context) -> Result<Arc<dyn Node>> {
    match &ctx.inputs.cluster_address {
        Some(cluster) => Ok(Arc::new(connect_cluster(cluster)?)),
        None => ctx.node(
            &ctx.find_active_member()
                .await?
                .map_or_else(|| ctx.first(), Ok)?,
        ),
    }
}

/// Shortens the time if a peer waits for its vote. Returns true if it may have.
async fn shorten(ctx: &Context, armed: &Armed) -> Result<bool> {
    let read = async {
        let (node, token) = (connect_leader(ctx).await?, current_keys(ctx).await?.token);
        let peers = node.raft_configuration(&token).await?.servers;
        let is_due =
            peers.iter().any(|it| !it.voter) && node.stabilization_time(&token).await? == DEFAULT;
        Ok::<_, Error>(is_due.then_some((node, token)))
    };
    // Without the right to it, the members only vote later.
    let Ok(Some((node, token))) = read.await else {
        return Ok(false);
    };
    ctx.mark(Mark::StabilizationShortened).await?;
    let _ = node.set_stabilization_time(&token, SHORT, armed).await;
    Ok(true)
}

/// Gives autopilot its time back, unless others have changed that since.
async fn restore(ctx: &Context, armed: &Armed) -> Result<()> {
    let write = async || {
        let (node, token) = (connect_leader(ctx).await?, current_keys(ctx).await?.token);
        let written = async {
            if node.stabilization_time(&token).await? == SHORT {
                node.set_stabilization_time(&token, DEFAULT, armed).await?;
            }
            Ok::<_, baoctl_bao::Error>(())
        };
        match written.await {
            Err(error) if error.is_between_leaders() => Ok(Readiness::NotYet(error.to_string())),
            written => Ok(written.map(Readiness::Ready)?),
        }
    };
    let what = "the leader to take autopilot's stabilization time back";
    ctx.wait_for(what, RESTORE_LIMIT, SHORT / 5, write).await?;
    ctx.mark(Mark::StabilizationRestored).await
}

/// Waits until `observe` finds that the new members vote.
pub async fn await_promotion<T: Send, F: Future<Output = Result<Readiness<T>>> + Send>(
    ctx: &Context,
    (what, limit): (&str, Duration),
    observe: impl Fn() -> F + Sync,
    armed: &Armed,
) -> Result<T> {
    let (first_seen, shortened) = (OnceCell::new(), OnceCell::new());
    let observe = async || {
        let observed = observe().await?;
        // A young leader promotes them before that, and so needs no change.
        if matches!(observed, Readiness::NotYet(_))
            && first_seen
                .get_or_init(async || Instant::now())
                .await
                .elapsed()
                >= SHORT
        {
            shortened.get_or_try_init(|| shorten(ctx, armed)).await?;
        }
        Ok(observed)
    };
    let awaited = ctx.wait_for(what, limit, SHORT / 10, observe).await;
    if shortened.get() == Some(&true) || ctx.state.has_shortened_stabilization() {
        let restored = restore(ctx, armed).await;
        return awaited.and_then(|it| restored.map(|()| it));
    }
    awaited
}

/// Lists the call of [`undo_promotion`], if the cluster stays and may have the short time.
pub fn describe_promotion_undo(ctx: &Context) -> Vec<String> {
    calls![if ctx.state.has_shortened_stabilization() && ctx.origin() == DataOrigin::Cluster =>
        "leader: PUT sys/storage/raft/autopilot/configuration, 10 s of stabilization"
    ]
}

/// Gives autopilot its time back in a rollback, which continues if that fails.
pub async fn undo_promotion(ctx: &Context, armed: &Armed) -> Remark {
    match restore(ctx, armed).await {
        Ok(()) => "autopilot has its stabilization time back".into(),
        Err(error) => Remark::task(format!(
            "`bao operator raft autopilot set-config -server-stabilization-time=10s`: {error}"
        )),
    }
}
