//! Lets the platform's own backup systems copy the source's volume before the outage.

use super::prelude::*;
use super::support::jobs::await_job;
use baoctl_platform::BackupSystem;

/// See [`super::ActionSpec::BackUpVolume`].
pub struct BackUpVolume;

/// Time for one system.
const LIMIT: Duration = Duration::from_mins(30);

fn evidence(backup: &VolumeBackup) -> Evidence {
    Evidence::new(format!("complete, by {}", backup.by)).with(backup)
}

#[async_trait]
impl Action for BackUpVolume {
    fn title(&self, _: &Context) -> String {
        "let the platform back up the volume of the source".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let systems = ctx.platform.backup_systems().await?;
        let create = |it: &BackupSystem| format!("create a backup by {it}");
        Ok(systems.iter().map(create).collect())
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if let Some(backup) = ctx.find() {
            return Ok(Observation::Done(evidence(&backup)));
        }
        if ctx.platform.backup_systems().await?.is_empty() {
            let why = "found neither Velero, nor a VolumeSnapshotClass for the volume, nor a CronJob that copies it, or no \
                       right to use them";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        if ctx.inputs.single_backup {
            let why = "--accept-single-backup: the backup of this run is the only one";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        Ok(Observation::Pending)
    }

    /// One complete backup is enough: the next system is tried only if one fails.
    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let mut problems = Vec::new();
        for system in ctx.platform.backup_systems().await? {
            ctx.platform.start_backup(&system, ctx.run, &armed).await?;
            let what = format!("the backup by {system}");
            let state = || ctx.platform.backup_state(&system, ctx.run);
            let Some(why) = await_job(ctx, &what, LIMIT, state).await? else {
                if let BackupSystem::CronJob(job) = &system {
                    ctx.platform.remove_job(job, ctx.run, &armed).await?;
                }
                let by = system.to_string();
                return Ok(evidence(&VolumeBackup { by }).into());
            };
            problems.push(format!("the backup by {system} failed: {why}"));
        }
        bail!(
            "{}. Repair it, then `baoctl resume` tries again. To continue with the backup of this run \
             alone: `baoctl resume --accept-single-backup`",
            problems.join("; ")
        )
    }
}
