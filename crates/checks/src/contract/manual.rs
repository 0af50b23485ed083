//! Manual steps of a runbook, which the operator carries out.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A task for the operator, which no action does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ManualStep {
    /// Back up the source's volume with another tool, such as Velero or a `VolumeSnapshot`.
    BackUpVolume,
    /// Check the clients that baoctl cannot find, such as those outside the cluster.
    CheckClients,
    /// Write the changed release to its source in Git.
    UpdateGit,
}

impl ManualStep {
    /// Tells the operator what to do. `None` where the platform needs nothing of it.
    pub fn instruction(self, platform: &str) -> Option<&'static str> {
        (platform == "kubernetes").then_some(match self {
            Self::BackUpVolume => {
                "if you want a second backup beside the archive of this run, take a snapshot of the source's volume \
                 with your own tool. The run does not wait for it"
            }
            Self::CheckClients => {
                "check the clients outside the cluster, and those that have the server's address from a Secret. \
                 This tests the Services: `baoctl check`"
            }
            Self::UpdateGit => {
                "save the new values, or the next deployment undoes what this run has changed, such as the \
                 storage. helm prints them with `get values`. In your Git checkout, this commits them: `baoctl land`"
            }
        })
    }
}
