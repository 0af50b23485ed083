//! The Raft files and the backups of a release, and its return to the last revision on Raft.

use std::path::{Path, PathBuf};
use std::time::Duration;

use async_trait::async_trait;

use super::volume::job_files::JobFile;
use super::{DriverKind, KubernetesPlatform};
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;
use baoctl_platform::{Backups, Platform, RaftFiles, Repairs, Result, ReturnToRaft, refused};

#[async_trait]
impl Repairs for KubernetesPlatform {
    fn locate_raft_files(&self, _: &str) -> Option<RaftFiles> {
        None
    }

    async fn fetch_raft_files(
        &self,
        member: &str,
        beside: &Path,
        meter: &dyn Meter,
    ) -> Result<RaftFiles> {
        let files = RaftFiles::beside(beside);
        Box::pin(self.copy_raft_files(member, &files, meter)).await?;
        Ok(files)
    }

    async fn measure_raft_files(&self, member: &str) -> Result<u64> {
        Box::pin(self.read_raft_length(member)).await
    }

    async fn fetch_scheduled_snapshots(
        &self,
        age: Duration,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<Vec<PathBuf>> {
        let (names, mut files) = (self.snapshot_jobs().await?, Vec::new());
        for job in self.backup_jobs().await? {
            let Some(pvc) = job
                .target
                .filter(|_| names.contains(&job.name) && job.has_run)
            else {
                continue;
            };
            let to = self.run_dir().join(format!("scheduled-{}.snap", job.name));
            let wanted = JobFile::NewestWithin(age);
            let found = self.fetch_job_file(job.template, &pvc, wanted, &to, meter, armed);
            files.extend((!Box::pin(found).await?.is_empty()).then_some(to));
        }
        Ok(files)
    }

    async fn plan_return_to_raft(&self) -> Result<ReturnToRaft> {
        let mut plan = ReturnToRaft {
            cause: format!("a change of ConfigMap {}", self.config_source.object),
            task: "give the release its configuration on Raft again, in Git or whatever has applied this one".to_owned(),
            ..ReturnToRaft::default()
        };
        if let Some(found) = Box::pin(self.find_revision_on_raft()).await? {
            let (number, values) = (found.number, self.helm.values_command(Some(found.number)));
            plan.cause = format!("revision {} of helm", found.next);
            plan.replicas = Some(found.replicas);
            plan.task = format!(
                "save the values of revision {number} in Git or whatever has applied the old ones: `{values}`"
            );
            // Flux would apply its own values again at once.
            let call = self.helm.rollback_command(&number.to_string());
            plan.call = (self.driver == DriverKind::Helm).then_some(call);
        }
        Ok(plan)
    }

    async fn return_to_raft(&self, armed: &Armed) -> Result<()> {
        let found = Box::pin(self.find_revision_on_raft()).await?;
        let found = found.ok_or_else(|| refused!("helm has no revision on Raft"))?;
        let returned = Box::pin(self.roll_back_revision(found.number, armed)).await;
        self.volumes.set_data_path(self.server_config().await?.path);
        returned
    }
}
