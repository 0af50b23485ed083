//! Answers the engine's questions about the clients and their data.

use async_trait::async_trait;

use super::Rollback;
use baoctl_actions::action::{credentials, new_cluster};
use baoctl_checks::context::{self, Context};
use baoctl_engine::{Engine, Result, RollbackOptions, RunOutcome, Safeguards};

/// The safeguards of each run on real servers.
pub(crate) struct ClusterSafeguards;

#[async_trait(?Send)]
impl Safeguards for ClusterSafeguards {
    async fn is_serving(&self, ctx: &Context) -> context::Result<bool> {
        new_cluster::is_serving(ctx).await
    }

    async fn is_stopped(&self, ctx: &Context) -> context::Result<bool> {
        new_cluster::is_stopped(ctx).await
    }

    async fn has_stayed_sealed(&self, ctx: &Context) -> context::Result<bool> {
        new_cluster::has_stayed_sealed(ctx).await
    }

    async fn warn_of_outage(&self, ctx: &Context, seconds: Option<f64>) -> Option<String> {
        credentials::warn_of_outage(ctx, seconds).await
    }

    async fn roll_back(
        &self,
        engine: &Engine<'_>,
        options: &RollbackOptions,
    ) -> Result<RunOutcome> {
        Rollback::of(engine).undo_run(options).await
    }
}
