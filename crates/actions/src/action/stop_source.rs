//! Stops the source of another release, after a last check of its data.
//!
//! Something may hold its keys, and unseal it while the new cluster serves the same data: each of them
//! would revoke the leases and rotate the passwords of the other.

use super::prelude::*;
use super::support::source::{check_source_is_sealed, check_source_is_unchanged};

/// See [`super::ActionSpec::StopSource`].
pub struct StopSource;

fn evidence(first: &str) -> Evidence {
    Evidence::new(format!(
        "{first} is stopped, with its data as it was sealed"
    ))
}

#[async_trait]
impl Action for StopSource {
    fn title(&self, ctx: &Context) -> String {
        let first = ctx.of_source().first().unwrap_or_default();
        format!("stop {first}, so that nothing unseals it")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.of_source().first()?;
        Ok(calls![
            "{first}: GET sys/seal-status; compare the data directory with the sealed copy",
            "{first}: stop",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let ctx = &ctx.of_source();
        let members = ctx.platform.members();
        for member in &members {
            if ctx.platform.instance(member).await?.is_some() {
                return Ok(Observation::Pending);
            }
        }
        Ok(Observation::Done(evidence(&members.join(", "))))
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        estimate.add(estimate.timings.end, estimate.timings.manifest);
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let ctx = &ctx.of_source();
        check_source_is_unchanged(ctx).await?;
        // To read the data takes a while.
        check_source_is_sealed(ctx).await?;
        let first = ctx.first()?;
        ctx.platform.stop_server(&first, &armed).await?;
        Ok(evidence(&first).into())
    }
}
