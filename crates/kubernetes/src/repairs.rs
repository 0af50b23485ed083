//! The Raft files and the backups of a release, and its return to the last revision on Raft.

use std::path::{Path, PathBuf};
use std::time::Duration;

use async_trait::async_trait;

use super::pods::probe::{template_image, version_of_image};
use super::release::revisions::RevisionOnRaft;
use super::volume::job_files::JobFile;
use super::{DriverKind, KubernetesPlatform};
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;
use baoctl_platform::{
    Backups, NewSeal, Platform, RaftFiles, RaftRevision, Repairs, Result, ReturnToRaft, refused,
};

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
        let last = Box::pin(self.list_revisions_on_raft())
            .await?
            .into_iter()
            .next();
        Ok(match last.filter(|it| it.next.is_some()) {
            Some(found) => self.plan_return_to(&found),
            None => ReturnToRaft {
                cause: format!("a change of ConfigMap {}", self.config_source.object),
                task: "give the release its configuration on Raft again, in Git or whatever has applied this one".to_owned(),
                ..ReturnToRaft::default()
            },
        })
    }

    async fn list_raft_revisions(&self) -> Result<Vec<RaftRevision>> {
        let describe = |it: &RevisionOnRaft| {
            Ok(RaftRevision {
                replicas: it.release.spec().replicas,
                version: version_of_image(template_image(&it.release.set)).unwrap_or_default(),
                seal: NewSeal::in_force(&it.release.config)?.kind,
                plan: self.plan_return_to(it),
            })
        };
        let all = Box::pin(self.list_revisions_on_raft()).await?;
        all.iter().map(describe).collect()
    }

    async fn return_to_raft(&self, plan: &ReturnToRaft, armed: &Armed) -> Result<()> {
        let revision = plan
            .revision
            .ok_or_else(|| refused!("helm has no revision on Raft"))?;
        let returned = Box::pin(self.roll_back_revision(revision, armed)).await;
        self.volumes.set_data_path(self.server_config().await?.path);
        returned
    }
}

impl KubernetesPlatform {
    fn plan_return_to(&self, found: &RevisionOnRaft) -> ReturnToRaft {
        let (number, values) = (found.number, self.helm.values_command(Some(found.number)));
        let call = self.helm.rollback_command(&number.to_string());
        ReturnToRaft {
            old_value: None,
            seal: None,
            revision: Some(number),
            cause: format!("revision {} of helm", found.next.unwrap_or(number)),
            replicas: Some(found.release.spec().replicas),
            // Flux would apply its own values again at once.
            call: (self.driver == DriverKind::Helm).then_some(call),
            task: format!(
                "save the values of revision {number} in Git or whatever has applied the old ones: `{values}`"
            ),
        }
    }
}
