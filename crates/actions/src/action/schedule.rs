//! The actions of `baoctl backup --schedule`.

use indicatif::HumanBytes;

use super::prelude::*;
use super::support::backup_test::verify_backup;
use baoctl_checks::check::wanted_release;
use baoctl_core::files;
use baoctl_core::model::Invocation;
use baoctl_gitops::{Branch, Change};
use baoctl_platform::retention::OLDER_FILES;
use baoctl_platform::schedule::LOGIN;
use baoctl_platform::{Schedule, Scheduler};

/// The directory in the run directory with the job's snapshot, while it is tested.
const FETCHED: &str = ".baoctl-schedule.part";

/// The stages of a change of the schedule, in order.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ScheduleStage {
    Write,
    Try,
    Commit,
}

fn find_request(ctx: &Context) -> Result<(&dyn Scheduler, &Schedule)> {
    let found = ctx.platform.scheduler().zip(ctx.inputs.schedule.as_ref());
    found.ok_or_else(|| {
        Error::refused("this runbook needs `baoctl backup --schedule`, on a host or on Kubernetes")
    })
}

/// Tries the schedule without a change, and lists what it would change.
pub async fn plan_schedule(ctx: &Context) -> Result<Vec<String>> {
    let (platform, schedule) = find_request(ctx)?;
    if schedule.is_off() {
        let jobs = platform.list_scheduled_jobs().await?;
        ensure!(
            ctx.inputs.repository.is_some() || jobs.iter().all(|it| !it.is_from_git),
            "Flux or Argo CD would bring the job back: add --repo DIR"
        );
        let jobs = jobs.iter().map(|it| {
            format!(
                "remove {}: no more snapshots are saved. Those that exist stay",
                it.name
            )
        });
        return Ok(jobs
            .chain(calls!["remove the auth method and policy {LOGIN}"])
            .collect());
    }
    let (when, keep, unit) = (
        &schedule.when,
        schedule.keep,
        schedule.s3.as_ref().map_or("snapshots", |_| "days"),
    );
    Ok([
        calls!["write the auth method and policy {LOGIN}, which may only read snapshots"],
        platform.plan_schedule(schedule).await?,
        calls!["run it once now, and afterwards `{when}`; keep {keep} {unit}"],
    ]
    .concat())
}

/// Prepares the commit; `None` without a repository, or if that has the schedule.
pub async fn plan_commit(ctx: &Context) -> Result<Option<(Change, Branch)>> {
    let ((platform, schedule), Some(repository)) = (find_request(ctx)?, &ctx.inputs.repository)
    else {
        return Ok(None);
    };
    let objects = if schedule.is_off() {
        Vec::new()
    } else {
        platform.build_objects(schedule).await?
    };
    let prepared = Change::of_schedule(&repository.path, &wanted_release(ctx, None), &objects)?;
    Ok(Some(prepared).filter(|it| !it.0.diff.is_empty()))
}

/// Removes the login, unless the timers of other machines may need it.
async fn remove_login(ctx: &Context, platform: &dyn Scheduler, armed: &Armed) -> Result<()> {
    let (member, token) = (
        ctx.find_leader_or_first().await?,
        ctx.find_any_keys().await?.token,
    );
    let is_shared = ctx.platform.stops_sealed_source()
        && !Invocation::current().has_other_machines()
        && ctx.platform.release().await?.storage == StorageKind::Raft
        && ctx
            .node(&member)?
            .raft_configuration(&token)
            .await?
            .servers
            .len()
            > 1;
    ensure!(!is_shared, "other machines may use it");
    Ok(platform.remove_login(&member, &token, armed).await?)
}

async fn write_schedule(ctx: &Context, armed: &Armed) -> Result<Evidence> {
    let (platform, schedule) = find_request(ctx)?;
    if !schedule.is_off() {
        ctx.note(Level::Info, "waiting for the first snapshot");
        let (member, keys) = (
            ctx.find_leader_or_first().await?,
            ctx.find_any_keys().await?,
        );
        platform.write_login(&member, &keys.token, armed).await?;
        platform.write_schedule(schedule, armed).await?;
        return Ok(Evidence::new("the job and its login exist").with(&ScheduleTask(None)));
    }
    platform.remove_schedule(armed).await?;
    // A server that is down must not keep a failing job in place.
    let task = remove_login(ctx, platform, armed).await.err().map(|why| {
        Remark::task(format!("the login stays ({why}). To remove it: `bao auth disable {LOGIN}; bao policy delete {LOGIN}`"))
    });
    Ok(Evidence::new("the job is removed").with(&ScheduleTask(task)))
}

/// Tests the newest snapshot of the job, and that the volume has room for all.
async fn test_newest(ctx: &Context, armed: &Armed) -> Result<TriedSchedule> {
    let (platform, schedule) = find_request(ctx)?;
    let file = platform
        .find_newest(schedule, &ctx.file(FETCHED), armed)
        .await?;
    let needed = file
        .metadata()
        .map_or(0, |it| it.len())
        .saturating_mul(u64::from(schedule.keep) + OLDER_FILES + 1);
    if let Some(room) = platform
        .measure_room(schedule)
        .await
        .filter(|it| *it < needed)
    {
        let (needed, room) = (HumanBytes(needed), HumanBytes(room));
        let task = Remark::task(format!(
            "lower --keep, or enlarge the volume: the snapshots will take {needed}, and it has {room}"
        ));
        ctx.note(Level::Warn, task);
    }
    ctx.observe_auto_seal().await;
    let (member, keys) = (
        ctx.find_leader_or_first().await?,
        ctx.find_any_keys().await?,
    );
    let version = ctx.node(&member)?.seal_status().await?.version;
    let tested = verify_backup(ctx, file.clone(), (&member, &version), &keys, Some(armed)).await?;
    ensure!(
        !tested.has_failed,
        "the schedule runs, but its first snapshot does not open"
    );
    if tested.is_verified() {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        platform.mark_verified(schedule, &name, armed).await?;
    }
    let next = if file.starts_with(ctx.file(FETCHED)) {
        "To copy the newest from the PVC, also without servers: `baoctl backup --fetch`".to_owned()
    } else {
        format!("It is {}: keep copies on another machine", file.display())
    };
    Ok(TriedSchedule {
        summary: format!("the schedule has saved a snapshot. {next}"),
        is_verified: tested.is_verified(),
        unpassed: tested.unpassed,
    })
}

async fn try_schedule(ctx: &Context, armed: &Armed) -> Result<TriedSchedule> {
    let (platform, schedule) = find_request(ctx)?;
    let jobs = platform.list_scheduled_jobs().await?;
    let Some(job) = jobs
        .iter()
        .max_by_key(|it| it.prefix.is_none() == schedule.s3.is_some())
    else {
        bail!("something has removed the job: repeat `baoctl backup --schedule`");
    };
    ensure!(
        !job.is_suspended,
        "{} is suspended, so it would save nothing: end that, then resume",
        job.name
    );
    let mut unpassed = Vec::new();
    let summary = if !platform.run_job_once(job, armed).await? {
        "the schedule runs, but has saved nothing: this server gives snapshots only while it leads. Set it up on each machine".to_owned()
    } else if let Some(((uri, _), _)) = &schedule.s3 {
        unpassed.push(baoctl_checks::check::DECRYPTS.to_owned());
        format!(
            "the schedule has uploaded a snapshot, and read it back. Not decrypted: download it from {uri}, and run `baoctl snapshot verify FILE --keys-file KEYS`"
        )
    } else {
        files::create_private_directory(&ctx.file(FETCHED))?;
        let tested = test_newest(ctx, armed).await;
        files::remove_directory(&ctx.file(FETCHED))?;
        return tested;
    };
    Ok(TriedSchedule {
        summary,
        is_verified: false,
        unpassed,
    })
}

async fn commit_schedule(ctx: &Context) -> Result<Evidence> {
    let Some(((change, branch), repository)) =
        plan_commit(ctx).await?.zip(ctx.inputs.repository.as_ref())
    else {
        return Ok(Evidence::new("Git needs no change").with(&ScheduleBranch(None)));
    };
    if !baoctl_gitops::has_branch(&repository.path, &branch.name)? {
        baoctl_gitops::commit(&repository.path, &change, &branch)?;
    }
    let merge = format!("push and merge branch {}", branch.name);
    for task in change.hazards.iter().chain([&merge]) {
        ctx.note(Level::Warn, Remark::task(task));
    }
    Ok(Evidence::new(&branch.name).with(&ScheduleBranch(Some(branch.name))))
}

#[async_trait]
impl Action for ScheduleStage {
    fn applies(&self, ctx: &Context) -> bool {
        match self {
            Self::Write => true,
            Self::Try => !find_request(ctx).is_ok_and(|it| it.1.is_off()),
            Self::Commit => ctx.inputs.repository.is_some(),
        }
    }

    fn title(&self, ctx: &Context) -> String {
        String::from(match self {
            Self::Write if Self::Try.applies(ctx) => "create the backup job and its login",
            Self::Write => "remove the backup job and its login",
            Self::Try => "run the job once, and test its snapshot",
            Self::Commit => "commit the schedule to a new branch",
        })
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(vec![self.title(ctx)])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let is_done = match self {
            _ if !self.applies(ctx) => {
                return Ok(Observation::NotApplicable("not asked for".to_owned()));
            }
            Self::Write => ctx.find::<ScheduleTask>().is_some(),
            Self::Try => ctx.find::<TriedSchedule>().is_some(),
            Self::Commit => ctx.find::<ScheduleBranch>().is_some(),
        };
        Ok(Observation::done_if(is_done, "done"))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        Ok(Outcome::Done(match self {
            Self::Write => write_schedule(ctx, &armed).await?,
            Self::Try => {
                Evidence::new("the job has succeeded").with(&try_schedule(ctx, &armed).await?)
            }
            Self::Commit => commit_schedule(ctx).await?,
        }))
    }
}
