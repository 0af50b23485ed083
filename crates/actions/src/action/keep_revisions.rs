//! Keeps the revisions that the rollback of a run needs, until its cleanup.
//!
//! It is in no runbook, so that recorded runbooks and those of users get it too.

use super::prelude::*;
use super::support::previous_release::{find_pruned_revision, keep_revisions};

/// The kind of [`KeepRevisions`] in the journal.
pub const KEEP_REVISIONS: &str = "keep-revisions";

/// Copies the revisions before Flux or the operator changes the release again.
pub struct KeepRevisions;

/// Removes those copies, and the Services that a rollback has kept.
pub struct RemoveKept;

impl KeepRevisions {
    /// True if the rollback of the run needs a revision that `helm` may remove.
    pub fn is_needed(ctx: &Context) -> bool {
        find_pruned_revision(ctx).is_some()
    }
}

#[async_trait]
impl Action for KeepRevisions {
    fn title(&self, _: &Context) -> String {
        "keep helm's revisions for a rollback".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "copy helm's Secrets with the release before and after the change"
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let has_tried = ctx.find::<UnkeptRevision>().is_some();
        Ok(Observation::done_if(has_tried, "tried before"))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let task = keep_revisions(ctx, &armed).await?;
        let summary = task
            .as_ref()
            .map_or("copied, until `baoctl cleanup`", |_| "not copied");
        Ok(Evidence::new(summary).with(&UnkeptRevision(task)).into())
    }
}

async fn remove_kept(ctx: &Context, armed: Option<&Armed>) -> Result<Vec<String>> {
    match ctx.platform.rollback_keeper() {
        Some(keeper) => Ok(keeper.remove_kept(ctx.run, armed).await?),
        None => Ok(Vec::new()),
    }
}

#[async_trait]
impl Action for RemoveKept {
    fn title(&self, _: &Context) -> String {
        "remove the revisions and Services that the run has kept".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        remove_kept(ctx, None).await
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let is_done = remove_kept(ctx, None).await?.is_empty();
        Ok(Observation::done_if(is_done, "none is left"))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        remove_kept(ctx, Some(&armed)).await?;
        Ok(Evidence::new("none is left").into())
    }
}
