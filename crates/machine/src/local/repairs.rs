//! The Raft files of local servers, and their return to the last configuration on Raft.

use async_trait::async_trait;

use super::machine::Machine;
use super::platform::LocalPlatform;
use baoctl_core::journal::Armed;
use baoctl_core::model::SilentMeter;
use baoctl_platform::{
    PreviousRelease, RaftFiles, ReleaseControl, Repairs, Result, ReturnToRaft, refused,
};

#[async_trait]
impl Repairs for LocalPlatform {
    fn locate_raft_files(&self, member: &str) -> Option<RaftFiles> {
        Some(RaftFiles::in_directory(&self.files(member).ok()?.data()))
    }

    async fn plan_return_to_raft(&self) -> Result<ReturnToRaft> {
        let topology = self.topology();
        let (found, now) = (topology.find_revision_on_raft(), topology.revision());
        Ok(ReturnToRaft {
            cause: format!("revision {now} of local.json"),
            replicas: found.map(|it| it.1),
            call: found.map(|it| format!("return local.json to revision {}", it.0)),
            task: "keep the configuration on Raft in local.json".to_owned(),
            ..ReturnToRaft::default()
        })
    }

    async fn return_to_raft(&self, _: &ReturnToRaft, armed: &Armed) -> Result<()> {
        let found = self.topology().find_revision_on_raft();
        let (revision, _) = found.ok_or_else(|| refused!("no revision is on Raft"))?;
        let on_raft = PreviousRelease {
            revision: revision.to_string(),
            content: None,
        };
        self.switch_back(&on_raft, &SilentMeter, armed).await
    }
}
