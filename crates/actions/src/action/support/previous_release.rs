//! The release from before the run: what a rollback needs of it, and what that leaves to clients.

use super::release::list_switches;
use crate::action::prelude::*;
use baoctl_platform::{PreviousRelease, Release, RollbackKeeper};

/// Returns the revision that a rollback needs, if another tool may remove it.
pub(crate) fn find_pruned_revision(ctx: &Context) -> Option<(&dyn RollbackKeeper, String)> {
    let keeper = ctx
        .platform
        .rollback_keeper()
        .filter(|it| it.prunes_revisions())?;
    let revision = match ctx.inputs.request {
        Some(Request::Keys(_) | Request::Restart) => return None,
        Some(_) => ctx.find::<CheckedCluster>()?.settings,
        // A restore that has ended has no rollback.
        None if ctx.origin() == DataOrigin::Snapshot => return None,
        None => find_switched(ctx)?.revision,
    };
    Some((keeper, revision))
}

/// Returns the release from before the run, if a rollback has to switch back to it.
fn find_switched(ctx: &Context) -> Option<PreviousRelease> {
    list_switches(ctx).find(|it| !it.undone).and(ctx.find())
}

/// Copies that revision. Returns a manual step if that fails: clients are served all the same.
pub(crate) async fn keep_revisions(ctx: &Context, armed: &Armed) -> Result<Option<Remark>> {
    let Some((keeper, revision)) = find_pruned_revision(ctx) else {
        return Ok(None);
    };
    match keeper.keep_revisions(&revision, ctx.run, armed).await {
        Err(error) if !error.is_transient() => {
            let task = Remark::task(format!(
                "a rollback needs helm's revision {revision}, so raise `--history-max` of helm or \
                 `maxHistory` of Flux. baoctl could not copy it: {error}"
            ));
            ctx.note(Level::Warn, &task);
            Ok(Some(task))
        }
        kept => Ok(kept.map(|()| None)?),
    }
}

/// Refuses the rollback of a finished run whose old revision is gone, before anything stops.
pub async fn check_revision(ctx: &Context) -> Result<()> {
    match find_pruned_revision(ctx) {
        Some((keeper, revision))
            if ctx.state.ended_at().is_some() && !ctx.state.is_rolling_back() =>
        {
            Ok(keeper.check_revision(&revision).await?)
        }
        _ => Ok(()),
    }
}

/// Shows and returns what a rollback does to later changes of the release.
pub async fn note_later_values(ctx: &Context) -> Option<String> {
    let keeper = ctx
        .platform
        .rollback_keeper()
        .filter(|_| !ctx.state.is_in_outage())?;
    let line = match keeper
        .describe_later_values(&find_switched(ctx)?.revision)
        .await
    {
        Ok(line) => line?,
        Err(error) => format!("cannot tell whether later changes of the release stay: {error}"),
    };
    ctx.note(Level::Info, &line);
    Some(line)
}

/// Lets the Services that came with Raft lead to the old server. Returns the manual step that follows.
///
/// A failure does not keep the clients of the other Services waiting.
pub(crate) async fn keep_services(ctx: &Context, armed: &Armed) -> Option<String> {
    let leaves_raft =
        ctx.find::<Release>()?.storage != StorageKind::Raft && !ctx.origin().is_apart();
    let keeper = ctx.platform.rollback_keeper().filter(|_| leaves_raft)?;
    let has_served = ctx.state.lost_writes().is_some();
    match keeper.keep_services(has_served, ctx.run, armed).await {
        Ok(names) if names.is_empty() => None,
        Ok(names) => Some(format!(
            "move clients off these Services, which lead to the old server until the cleanup or Git removes them: {}",
            names.join(", ")
        )),
        Err(error) => has_served.then(|| format!(
            "move clients off the Services of leader and standbys now. baoctl could not keep them: {error}"
        )),
    }
}
