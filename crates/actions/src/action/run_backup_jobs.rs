//! Runs the platform's own backup Jobs on the new cluster, and verifies their snapshots.
//!
//! They had no snapshot to save on file storage, so the first night would show whether they work.
//! A failure is named and stops nothing: the data is there. The Jobs are removed by the second
//! action, after the journal has the result of the first, so a killed run repeats none.

use jiff::Timestamp;

use super::prelude::*;
use super::support::jobs::await_job;
use super::support::run_files::JOB_SNAPSHOT;
use baoctl_core::files::remove_file;
use baoctl_core::model::kubectl;
use baoctl_storage::SnapshotReader;

/// See [`super::ActionSpec::RunBackupJobs`].
pub struct RunBackupJobs;

/// See [`super::ActionSpec::VerifyBackups`].
pub struct VerifyBackups;

/// Time for a Job without progress.
const LIMIT: Duration = Duration::from_mins(10);
const NO_JOBS: &str = "no active CronJob of the namespace saves Raft snapshots";

/// Runs a copy of a CronJob's Job to its end. Returns why it failed, or `None`.
async fn run_job(ctx: &Context, job: &str, armed: &Armed) -> Result<Option<String>> {
    let platform = &ctx.platform;
    if let Some(why) = platform.job_obstacle(job).await? {
        return Ok(Some(why));
    }
    match platform.run_job(job, ctx.run, armed).await {
        // For example by an admission policy.
        Err(error) if error.status().is_some() && !error.is_transient() => {
            return Ok(Some(error.to_string()));
        }
        created => created?,
    }
    let what = format!("the backup Job {job} to complete");
    await_job(ctx, &what, LIMIT, || platform.job_state(job, ctx.run)).await
}

fn summarize(done: &str, jobs: &[String], problems: &[String]) -> String {
    match (jobs.join(", "), problems.len()) {
        (jobs, 0) => format!("{done}: {jobs}"),
        (jobs, failed) if jobs.is_empty() => format!("{failed} failed"),
        (jobs, failed) => format!("{done}: {jobs}; {failed} failed"),
    }
}

fn evidence_of_jobs(ended: &BackupJobs) -> Evidence {
    Evidence::new(summarize("complete", &ended.complete, &ended.problems)).with(ended)
}

#[async_trait]
impl Action for RunBackupJobs {
    fn title(&self, _: &Context) -> String {
        "run the platform's backup Jobs once".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let jobs = ctx.platform.snapshot_jobs().await?.into_iter();
        let create = |job| format!("create a Job from CronJob {job}; wait until it is complete");
        Ok(jobs.map(create).collect())
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if let Some(ended) = ctx.find() {
            return Ok(Observation::Done(evidence_of_jobs(&ended)));
        }
        if ctx.platform.snapshot_jobs().await?.is_empty() {
            return Ok(Observation::NotApplicable(NO_JOBS.to_owned()));
        }
        Ok(Observation::Pending)
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let mut ended = BackupJobs::default();
        for job in ctx.platform.snapshot_jobs().await? {
            let Some(why) = run_job(ctx, &job, &armed).await? else {
                ended.complete.push(job);
                continue;
            };
            let target = ctx.platform.target();
            let kubectl = kubectl(&target.context, &target.namespace);
            let problem = format!(
                "the backup by CronJob {job} failed: {why}. Fix the cause, then run it again: `{kubectl} \
                 create job --from=cronjob/{job} {job}-again`"
            );
            ctx.note(Level::Warn, &problem);
            ended.problems.push(problem);
        }
        Ok(evidence_of_jobs(&ended).into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(calls![if ctx.platform.has_jobs() =>
            "delete the run's copies of the backup Jobs, and await their pods' end"
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        for job in ctx.platform.snapshot_jobs().await? {
            ctx.platform.remove_job(&job, ctx.run, &armed).await?;
        }
        Ok("the run's copies of the backup Jobs are gone".into())
    }
}

/// Verifies the snapshot that a Job saved. Returns its path on the volume, with its entries.
async fn verify_snapshot(ctx: &Context, job: &str, armed: &Armed) -> Result<String> {
    // Until then the CronJobs were suspended: any newer snapshot is one of the new cluster.
    let since = ctx.state.outage_ended_at().or(ctx.state.started_at());
    let since = since.unwrap_or(Timestamp::UNIX_EPOCH);
    let age = Timestamp::now().duration_since(since).unsigned_abs();
    let (platform, file, meter) = (&ctx.platform, ctx.file(JOB_SNAPSHOT), ctx.meter.clone());
    let fetched = platform.fetch_snapshot(job, age, &file, meter.as_ref(), armed);
    let Some(name) = fetched.await? else {
        bail!("its Job writes to no PVC");
    };
    let path = file.clone();
    let verify = move || baoctl_storage::verify(SnapshotReader::open(&path)?, meter.as_ref());
    let verified = blocking(verify).await;
    remove_file(&file)?;
    match verified {
        Ok(verified) => Ok(format!("{name} of {job}, {} entries", verified.entries)),
        Err(error) => bail!("{name} is not a readable snapshot: {error}"),
    }
}

fn evidence_of_snapshots(found: &VerifiedBackups) -> Evidence {
    Evidence::new(summarize("verified", &found.snapshots, &found.problems)).with(found)
}

#[async_trait]
impl Action for VerifyBackups {
    fn title(&self, _: &Context) -> String {
        "verify the snapshots of the backup Jobs".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "read the new snapshot on the PVC of each backup Job, in a helper pod",
            "delete the run's copies of the backup Jobs",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let ended: Option<BackupJobs> = ctx.find();
        if ended.is_none_or(|it| it.complete.is_empty()) {
            let why = "no backup Job of the platform has completed in this run";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        Ok(Observation::of_fact(ctx, evidence_of_snapshots))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let mut found = VerifiedBackups::default();
        for job in ctx.fact::<BackupJobs>()?.complete {
            match verify_snapshot(ctx, &job, &armed).await {
                Ok(snapshot) => found.snapshots.push(snapshot),
                Err(error) if error.is_transient() => return Err(error),
                Err(error) => {
                    let problem = format!(
                        "the snapshot of CronJob {job} was not verified: {error}. Copy it to this machine, \
                         then verify it: `baoctl snapshot verify FILE --keys-file KEYS`"
                    );
                    ctx.note(Level::Warn, &problem);
                    found.problems.push(problem);
                }
            }
            ctx.platform.remove_job(&job, ctx.run, &armed).await?;
        }
        Ok(evidence_of_snapshots(&found).into())
    }
}
