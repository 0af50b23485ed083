//! Fits the schedule of backups to what a run, or its rollback, has made of the servers.
//!
//! It is in no runbook, so that recorded runbooks and those of users get it too. A failure is a manual
//! step, because the servers are as they should be.

use super::prelude::*;
use baoctl_platform::{Schedule, ScheduledJob, Scheduler};

/// The action after each operation on a target that has a schedule.
pub struct FollowSchedule;

/// True if the data may lack the job's login now.
fn has_other_data(ctx: &Context) -> bool {
    let is_new = ctx.origin() != DataOrigin::Cluster || ctx.has_action(JOIN_CLUSTER);
    is_new || ctx.is_overwrite() || ctx.inputs.backup.is_some() || ctx.state.lost_writes().is_some()
}

/// True if the job runs at once. After a return to older data, that could displace a newer snapshot.
fn needs_snapshot(ctx: &Context) -> bool {
    let has_restarted = ctx.state.count_intents("add-seal") > 0;
    !ctx.is_repair()
        && ctx.inputs.snapshot.is_none()
        && (!ctx.state.is_rolling_back() || has_restarted)
}

async fn follow(
    ctx: &Context,
    platform: &dyn Scheduler,
    job: &ScheduledJob,
    armed: &Armed,
) -> Result<Remark> {
    let name = &job.name;
    if ctx.platform.release().await?.storage != StorageKind::Raft {
        platform.pause_job(job, armed).await?;
        return Ok(Remark::task(format!(
            "back up the old storage as before: {name} is paused until the server is on Raft again"
        )));
    }
    if has_other_data(ctx) {
        let (member, token) = (
            ctx.find_leader_or_first().await?,
            ctx.find_source_keys().await?.token,
        );
        let id = ctx.node(&member)?.seal_status().await?.cluster_id;
        let prefixes = id
            .as_deref()
            .map(Schedule::name_prefix)
            .zip(job.prefix.clone());
        ensure!(
            prefixes.is_none_or(|it| it.0 == it.1),
            "it has the snapshots of another cluster"
        );
        platform.return_login(&member, &token, armed).await?;
    }
    let is_git_behind = platform.update_job(job, armed).await? && job.is_from_git;
    let has_saved = needs_snapshot(ctx) && platform.run_job_once(job, armed).await?;
    Ok(if is_git_behind {
        Remark::task(format!(
            "Git has another image for {name}: repeat your `backup --schedule` with --repo"
        ))
    } else if has_saved {
        format!("{name} has saved a snapshot").into()
    } else {
        format!("{name} runs at its next time").into()
    })
}

impl FollowSchedule {
    /// Lists the jobs that the run concerns. Without the right to list them, it has none.
    pub async fn list_jobs(ctx: &Context) -> Vec<ScheduledJob> {
        // The data that such a rollback returns to has no server, or the login of a job from before the run.
        let is_job_newer = ctx.is_overwrite()
            && ctx.find::<VerifiedKeys>().is_some()
            && ctx.find::<FollowedSchedule>().is_none();
        let is_as_before = ctx.state.is_rolling_back()
            && !is_job_newer
            && (ctx.is_repair() || ctx.inputs.snapshot.is_some() || !ctx.state.has_started_undo());
        let is_concerned = !is_as_before && (ctx.inputs.request.is_some() || has_other_data(ctx));
        let Some(platform) = ctx.platform.scheduler().filter(|_| is_concerned) else {
            return Vec::new();
        };
        let mut jobs = platform.list_scheduled_jobs().await.unwrap_or_default();
        jobs.retain(|it| !it.is_suspended);
        jobs
    }

    async fn follow_all(ctx: &Context, armed: &Armed) -> Remark {
        let mut results = Vec::new();
        for job in Self::list_jobs(ctx).await {
            let Some(platform) = ctx.platform.scheduler() else {
                break;
            };
            results.push(follow(ctx, platform, &job, armed).await.unwrap_or_else(|why| {
                Remark::task(format!("repeat your `backup --schedule`, because {} may save no snapshots: {why}", job.name))
            }));
        }
        Remark::join(results).unwrap_or_default()
    }
}

fn evidence(followed: &FollowedSchedule) -> Evidence {
    Evidence::new(&followed.0.text).with(followed)
}

#[async_trait]
impl Action for FollowSchedule {
    fn title(&self, _: &Context) -> String {
        "update the backup job for the changed servers".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        self.describe_undo(ctx)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        Ok(Observation::of_fact(ctx, evidence))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        Ok(evidence(&FollowedSchedule(Self::follow_all(ctx, &armed).await)).into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok([
            calls!["the job: give it the server's version, or pause it without Raft"],
            calls![if has_other_data(ctx) => "on Raft: write its login again"],
            calls![if needs_snapshot(ctx) => "run it once"],
        ]
        .concat())
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        Ok(Self::follow_all(ctx, &armed).await)
    }
}
