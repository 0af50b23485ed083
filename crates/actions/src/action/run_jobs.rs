//! Runs Jobs of the platform again, one after the other, and waits for each.
//!
//! Each runs as a copy with a name of the run's own, made from the template of the Job or CronJob.
//! The original stays unchanged, a killed run finds its copy again, and a rollback deletes the
//! copies before the source serves.

use super::prelude::*;
use super::support::cluster::start_cluster;
use super::support::jobs::await_job;
use super::support::keys::current_keys;
use baoctl_platform::JobState;

/// See [`super::ActionSpec::RunJobs`].
pub struct RunJobs {
    /// Names of Jobs or CronJobs, in order.
    pub jobs: Vec<String>,
    /// Time limit of each of them, in seconds.
    pub timeout: u32,
}

impl RunJobs {
    fn summary(&self) -> String {
        format!("completed: {}", self.jobs.join(", "))
    }
}

#[async_trait]
impl Action for RunJobs {
    fn applies(&self, ctx: &Context) -> bool {
        ctx.platform.has_jobs()
    }

    async fn lacks(&self, ctx: &Context) -> Result<Option<String>> {
        for job in &self.jobs {
            if let Some(why) = ctx.platform.job_obstacle(job).await? {
                return Ok(Some(why));
            }
        }
        Ok(None)
    }

    fn title(&self, _: &Context) -> String {
        format!("run {} again", self.jobs.join(", "))
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        let mut calls = calls!["each member that is down or sealed: start and unseal"];
        let create = |job| format!("create a copy of the Job {job}; wait until it is complete");
        calls.extend(self.jobs.iter().map(create));
        Ok(calls)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if !self.applies(ctx) {
            let why = "this platform has no Jobs: add your data by hand, or with a `command` in \
                       your own runbook";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        for job in &self.jobs {
            if ctx.platform.job_state(job, ctx.run).await? != Some(JobState::Complete) {
                return Ok(Observation::Pending);
            }
        }
        Ok(Observation::Done(Evidence::new(self.summary())))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        // A Job that reaches no server may fail for good.
        start_cluster(ctx, &current_keys(ctx).await?, &armed).await?;
        let (platform, limit) = (&ctx.platform, Duration::from_secs(self.timeout.into()));
        for job in &self.jobs {
            let state = || platform.job_state(job, ctx.run);
            // A failed copy is replaced.
            if let Some(JobState::Failed(_)) = state().await? {
                platform.remove_job(job, ctx.run, &armed).await?;
            }
            platform.run_job(job, ctx.run, &armed).await?;
            let what = format!("the Job {job} to complete");
            if let Some(why) = await_job(ctx, &what, limit, state).await? {
                bail!(
                    "the Job {job} did not complete: {why}. Fix the cause; then `baoctl resume` runs it again"
                );
            }
        }
        Ok(Evidence::new(self.summary()).into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let jobs = self.jobs.iter().filter(|_| self.applies(ctx));
        let delete =
            |job| format!("delete the run's copy of the Job {job}, and await its pods' end");
        Ok(jobs.map(delete).collect())
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        for job in &self.jobs {
            ctx.platform.remove_job(job, ctx.run, &armed).await?;
        }
        Ok("the run's copies of the Jobs and their pods are gone".into())
    }
}
