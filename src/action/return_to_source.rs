//! Returns the release to Flux or Argo CD.

use super::prelude::*;
use super::support::release::join_names;
use crate::check::{compare_unseal_key, split_source_reconcilers};
use crate::platform::SuspendedBy;

/// Lets the reconcilers that the run suspended act again, once Git has the release on Raft.
pub struct ReturnToSource {
    /// Time to watch the release afterwards.
    pub watch: Duration,
}

#[async_trait]
impl Action for ReturnToSource {
    fn title(&self, _: &Context) -> String {
        "return the release to its source in Git".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "compare the unseal key in Git with that of the cluster",
            "compare what Git makes of the release with what runs",
            "resume the reconcilers that the run suspended, and watch the release",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let mut all = ctx.platform.find_automation().await?;
        all.retain(|it| it.reconciles);
        if all.is_empty() {
            let why = "neither Flux nor Argo CD manages the release";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        let is_returned = !all.iter().any(|it| it.suspended == Some(SuspendedBy::Run));
        let (active, left): (Vec<_>, Vec<_>) = all.iter().partition(|it| it.suspended.is_none());
        let groups = [
            ("active", active),
            ("suspended by others, so not resumed", left),
        ];
        let groups = groups.into_iter().filter(|(_, all)| !all.is_empty());
        let summary: Vec<String> = groups
            .map(|(state, all)| format!("{state}: {}", join_names(all)))
            .collect();
        Ok(Observation::done_if(is_returned, summary.join("; ")))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        if ctx.origin() == DataOrigin::RaftRelease
            && let Some(found) = split_source_reconcilers(ctx).await?.0.first()
        {
            bail!(
                "{found} also manages the old server, and would start it beside the new cluster. Set that to 0 \
                 replicas in Git. Then resume it yourself: {}",
                found.command
            );
        }
        // Flux writes the Secret as soon as it is resumed.
        compare_unseal_key(ctx).await?;
        let meter = ctx.meter.as_ref();
        let returned = ctx
            .platform
            .return_to_source(self.watch, meter, &armed)
            .await?;
        Ok(Evidence::new(returned).into())
    }
}
