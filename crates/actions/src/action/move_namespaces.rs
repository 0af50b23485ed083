//! Ends what a recorded run has started for its child namespaces.
//!
//! Such a run may have taken the server out of clients' reach, and restored tables that Raft cannot
//! use. Today `restore` sends the right ones, so it is repeated then.

use super::prelude::*;
use super::support::cluster::{reset_cluster, voter_processes};
use super::support::release::{apply_switch, raft_switch};

/// See [`super::ActionSpec::MoveNamespaces`].
pub struct MoveNamespaces {
    /// The step to rewind to if the server has the tables of file storage.
    pub rewind_to: String,
}

fn has_raft_tables(ctx: &Context) -> bool {
    ctx.state.has_moved_namespaces() || ctx.find::<SplitTables>().is_some()
}

async fn evidence(ctx: &Context) -> Result<Evidence> {
    let summary = "the child namespaces have their tables as Raft has them";
    // Records the process: a later one was not started by this run.
    Ok(Evidence::new(summary).with(&voter_processes(ctx).await?))
}

#[async_trait]
impl Action for MoveNamespaces {
    fn title(&self, _: &Context) -> String {
        "check the mount tables of the child namespaces".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.first()?;
        Ok(calls![
            "{first}, if the release keeps clients out: stop; change the release; start"
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if ctx.fact::<Source>()?.namespaces == 0 {
            let why = "the source has no child namespaces";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        let is_stopped = ctx.platform.instance(&ctx.first()?).await?.is_none();
        if !has_raft_tables(ctx) || is_stopped || ctx.platform.is_isolated().await? {
            return Ok(Observation::Pending);
        }
        Ok(Observation::Done(evidence(ctx).await?))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let first = ctx.first()?;
        if ctx.platform.is_isolated().await? {
            // Stopped before the change: a running server is always where the release says.
            ctx.platform.stop_server(&first, &armed).await?;
            apply_switch(ctx, &raft_switch(ctx, 1), &armed).await?;
        }
        if !has_raft_tables(ctx) {
            reset_cluster(ctx, &armed).await?;
            let why = "the restored tables of the child namespaces are those of file storage. No client has reached them";
            let (to, why) = (self.rewind_to.clone(), why.to_owned());
            return Ok(Outcome::Rewind { to, why });
        }
        ctx.platform.start_server(&first, &armed).await?;
        Ok(evidence(ctx).await?.into())
    }
}
