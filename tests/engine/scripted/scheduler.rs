//! The job that saves snapshots on a schedule.

use std::path::{Path, PathBuf};

use async_trait::async_trait;
use baoctl_core::journal::Armed;
use baoctl_platform::{Error, Result, Schedule, ScheduledJob, Scheduler};
use secrecy::SecretString;

use super::native;
use super::platform::ScriptedPlatform;

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct ScheduleState {
    pub has_login: bool,
    /// `active` or `paused`.
    pub job: Option<&'static str>,
    pub has_saved: bool,
}

impl ScriptedPlatform {
    async fn change_schedule(&self, call: &str, change: fn(&mut ScheduleState)) -> Result<()> {
        self.act(call, |world| {
            let schedule = world.schedule.as_mut().unwrap();
            change(schedule);
            if schedule.job == Some("active") && !schedule.has_login {
                world.violation("a job runs without its login");
            }
            Ok(())
        })
        .await
    }
}

#[async_trait]
impl Scheduler for ScriptedPlatform {
    async fn plan_schedule(&self, _: &Schedule) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    async fn list_scheduled_jobs(&self) -> Result<Vec<ScheduledJob>> {
        self.read(|world| {
            Vec::from_iter(world.schedule.unwrap().job.map(|_| ScheduledJob::default()))
        })
        .await
    }

    async fn write_login(&self, _: &str, _: &SecretString, _: &Armed) -> Result<()> {
        self.change_schedule("write the login", |it| it.has_login = true)
            .await
    }

    async fn remove_login(&self, _: &str, _: &SecretString, _: &Armed) -> Result<()> {
        self.change_schedule("remove the login", |it| it.has_login = false)
            .await
    }

    async fn write_schedule(&self, _: &Schedule, _: &Armed) -> Result<()> {
        self.change_schedule("write the job", |it| it.job = Some("active"))
            .await
    }

    async fn remove_schedule(&self, _: &Armed) -> Result<()> {
        self.change_schedule("remove the job", |it| it.job = None)
            .await
    }

    async fn pause_job(&self, _: &ScheduledJob, _: &Armed) -> Result<()> {
        self.change_schedule("pause the job", |it| it.job = Some("paused"))
            .await
    }

    async fn update_job(&self, _: &ScheduledJob, _: &Armed) -> Result<bool> {
        self.change_schedule("update the job", |it| it.job = Some("active"))
            .await
            .map(|()| false)
    }

    async fn run_job_once(&self, _: &ScheduledJob, _: &Armed) -> Result<bool> {
        self.change_schedule("run the job", |it| it.has_saved |= it.has_login)
            .await
            .map(|()| true)
    }

    async fn mark_verified(&self, _: &Schedule, _: &str, _: &Armed) -> Result<()> {
        self.change_schedule("mark the snapshot", |it| assert!(it.has_saved))
            .await
    }

    async fn find_newest(&self, _: &Schedule, scratch: &Path, _: &Armed) -> Result<PathBuf> {
        let saved = self
            .read(|world| {
                world
                    .schedule
                    .unwrap()
                    .has_saved
                    .then(|| world.newest_entries())
            })
            .await?;
        let file = scratch.join("scheduled.snap");
        native::pack(
            &saved.ok_or_else(|| Error::Refused("no snapshot".to_owned()))?,
            &file,
        );
        Ok(file)
    }
}
