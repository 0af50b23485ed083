//! The Raft files and the backups of this machine's server, and the return of its configuration to Raft.

use std::path::{Path, PathBuf};

use async_trait::async_trait;

use super::HostPlatform;
use super::release::ON_RAFT;
use super::timer::find_newest_snapshot;
use crate::local::Machine;
use baoctl_core::files;
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;
use baoctl_platform::{RaftFiles, Repairs, Result, ReturnToRaft, refused};

#[async_trait]
impl Repairs for HostPlatform {
    fn locate_raft_files(&self, member: &str) -> Option<RaftFiles> {
        Some(RaftFiles::in_directory(&self.files(member).ok()?.data()))
    }

    async fn fetch_raft_files(&self, member: &str, _: &Path, _: &dyn Meter) -> Result<RaftFiles> {
        let directory = match self.locate_other_store(member).await {
            Some(directory) => directory,
            None => self.files(member)?.data(),
        };
        Ok(RaftFiles::in_directory(&directory))
    }

    fn locate_scheduled_snapshot(&self) -> Option<PathBuf> {
        find_newest_snapshot(&self.installation.name)
    }

    async fn plan_return_to_raft(&self) -> Result<ReturnToRaft> {
        let (file, repaired) = (self.configuration()?.file, self.saved(ON_RAFT));
        let (file, source) = (file.display(), repaired.display());
        Ok(ReturnToRaft {
            cause: format!("an edit of {file}"),
            call: repaired
                .exists()
                .then(|| format!("write {file}: storage raft, as in {source}")),
            task: format!("keep `storage \"raft\"` in {file}, also in Git or whatever writes it"),
            ..ReturnToRaft::default()
        })
    }

    async fn return_to_raft(&self, _: &ReturnToRaft, _: &Armed) -> Result<()> {
        let text = files::read_if_exists(&self.saved(ON_RAFT))?;
        let text = text.ok_or_else(|| refused!("no run knows the configuration on Raft"))?;
        Ok(files::replace_content(&self.configuration()?.file, &text)?)
    }
}
