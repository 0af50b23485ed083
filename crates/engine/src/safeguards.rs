//! What the engine asks about the clients and their data, beyond a single action.

use async_trait::async_trait;

use super::{Engine, Result, RollbackOptions, RunOutcome};
use baoctl_checks::context::{self, Context};

/// Guards the clients and their data across the actions of a run.
#[async_trait(?Send)]
pub trait Safeguards: Sync {
    /// True if a member leads on Raft, with data that clients use.
    async fn is_serving(&self, ctx: &Context) -> context::Result<bool>;
    /// True if no member of the new cluster can take a write.
    async fn is_stopped(&self, ctx: &Context) -> context::Result<bool>;
    /// True if no member of the new cluster has been unsealed on its data.
    async fn has_stayed_sealed(&self, ctx: &Context) -> context::Result<bool>;
    /// Warns of what an outage of that many seconds breaks, and returns that for the question.
    async fn warn_of_outage(&self, ctx: &Context, seconds: Option<f64>) -> Option<String>;
    /// Rolls the run back from its own process, unless that loses writes.
    async fn roll_back(&self, engine: &Engine<'_>, options: &RollbackOptions)
    -> Result<RunOutcome>;
}
