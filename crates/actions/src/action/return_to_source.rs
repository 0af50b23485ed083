//! Returns the release to Flux or Argo CD.

use itertools::Itertools;

use super::prelude::*;
use super::support::previous_release::keep_revisions;
use super::support::release::join_names;
use baoctl_checks::check::{compare_unseal_key, list_key_writers, split_source_reconcilers};
use baoctl_platform::SuspendedBy;

/// Time for the merge to be fetched. Flux does that each minute to each hour.
const FETCH_LIMIT: Duration = Duration::from_mins(10);
const PAUSE: Duration = Duration::from_secs(2);

/// Lets the reconcilers that the run suspended act again, once Git has the release as it runs.
pub struct ReturnToSource {
    /// Time to watch the release afterwards.
    pub watch: Duration,
}

/// Waits until what applies the unseal Secret has fetched its new key. `file` has that in Git.
///
/// Resumed earlier, it would write the old key from the commit that it still has.
async fn await_new_key(ctx: &Context, file: Option<&str>) -> Result<()> {
    let root = ctx.inputs.repository.as_ref().map(|it| &it.path);
    let observe = async || {
        ensure!(
            ctx.interrupt.raised(1).is_none(),
            "stopped: nothing is resumed. Repeat the command"
        );
        for (writer, commit) in list_key_writers(ctx).await? {
            if writer.suspended != Some(SuspendedBy::Run) {
                continue;
            }
            let why = match (root.zip(file), commit) {
                (Some((root, file)), Some(commit))
                    if baoctl_gitops::has_same_file(root, &commit, file) =>
                {
                    continue;
                }
                (Some((_, file)), Some(commit)) => {
                    return Ok(Readiness::NotYet(format!(
                        "{writer} has commit {commit:.12}, without {file} of the checkout: push or pull"
                    )));
                }
                (Some(_), None) => "baoctl cannot read which commit it has fetched",
                (None, _) => "the checkout has no such Secret that SOPS has encrypted",
            };
            bail!(
                "{writer} may write the old key into the unseal Secret: {why}. Once its source has what the \
                 Secret has now, resume it, and repeat the command: {}",
                writer.command
            );
        }
        Ok(Readiness::Ready(()))
    };
    let what = "the new unseal Secret to be fetched";
    ctx.wait_for(what, FETCH_LIMIT, PAUSE, observe).await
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
        let mut summary = groups.map(|(state, all)| format!("{state}: {}", join_names(all)));
        Ok(Observation::done_if(is_returned, summary.join("; ")))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        if ctx.origin() == DataOrigin::RaftRelease
            && let Some(found) = split_source_reconcilers(ctx).await?.0.first()
        {
            bail!(
                "{found} also manages the old server, and would start it beside the new cluster. Change Git so that \
                 it stays stopped, as `baoctl docs vault` says. Then resume it yourself: {}",
                found.command
            );
        }
        if !ctx.state.is_rolling_back() && !ctx.state.is_cleaning_up() {
            // A run of an earlier version has no copy, and Flux is about to remove old revisions.
            keep_revisions(ctx, &armed).await?;
        }
        // Flux writes the Secret as soon as it is resumed.
        let file = compare_unseal_key(ctx).await?;
        if ctx.find::<FormerShares>().is_some() {
            await_new_key(ctx, file.as_deref()).await?;
        }
        let meter = ctx.meter.as_ref();
        let must_stop = || ctx.interrupt.raised(1).is_some();
        let returned = ctx
            .platform
            .return_to_source(self.watch, meter, &must_stop, &armed);
        Ok(Evidence::new(returned.await?).into())
    }
}
