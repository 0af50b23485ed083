//! Waits for Jobs and backups that a run started.

use crate::action::prelude::*;
use baoctl_platform::JobState;

const PAUSE: Duration = Duration::from_secs(1);

/// Waits until a Job or a backup ends. Returns why it failed, or `None`.
pub async fn await_job<F: Future<Output = baoctl_platform::Result<Option<JobState>>> + Send>(
    ctx: &Context,
    what: &str,
    limit: Duration,
    state: impl Fn() -> F + Send + Sync,
) -> Result<Option<String>> {
    let observe = async || {
        Ok(match state().await? {
            Some(JobState::Complete) => Readiness::Ready(None),
            Some(JobState::Failed(why)) => Readiness::Ready(Some(why)),
            Some(JobState::Running(seen)) => Readiness::NotYet(seen),
            None => Readiness::Ready(Some("it was deleted while it ran".to_owned())),
        })
    };
    match ctx.wait_for(what, limit, PAUSE, observe).await {
        Err(Error::Stuck { last, after, .. }) => {
            let minutes = after.as_secs() / 60;
            Ok(Some(format!("still {last} after {minutes} min")))
        }
        ended => ended,
    }
}
