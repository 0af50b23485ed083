//! Seals the source: the outage begins. Each origin of the data has its own way to do that.

mod cluster;
mod server;
mod shared;
mod stopped;

use super::prelude::*;

/// See [`super::ActionSpec::SealSource`].
pub struct SealSource;

/// Seconds of a seal, as measured: the server lets running requests end.
const DRAIN: f64 = 0.2;

/// Returns the action for the source. All its calls but `apply` get the context of the source.
fn choose(ctx: &Context) -> &'static dyn Action {
    match ctx.origin() {
        DataOrigin::OtherRelease if ctx.has_external_storage() => &cluster::StopCluster,
        DataOrigin::Server | DataOrigin::OtherRelease => &server::SealServer,
        DataOrigin::StoppedServer | DataOrigin::Snapshot => &stopped::KeepStopped,
        DataOrigin::RaftRelease | DataOrigin::Cluster => &cluster::StopCluster,
    }
}

#[async_trait]
impl Action for SealSource {
    fn title(&self, ctx: &Context) -> String {
        choose(ctx).title(&ctx.of_source())
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        choose(ctx).describe(&ctx.of_source()).await
    }

    /// Reads the configuration, which may have changed since preflight: a sealed server gives none.
    async fn read_before(&self, ctx: &Context) -> Result<Evidence> {
        choose(ctx).read_before(&ctx.of_source()).await
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        choose(ctx).observe(&ctx.of_source()).await
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        estimate.begin();
        estimate.add(DRAIN, 0.0);
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        choose(ctx).apply(ctx, armed).await
    }

    fn explain_missing_effect(&self) -> &'static str {
        "the source serves clients again. Something outside the run unseals or starts it, for example \
         a daemon with the keys: stop that, then resume"
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        choose(ctx).describe_undo(&ctx.of_source())
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        choose(ctx).undo(&ctx.of_source(), armed).await
    }
}
