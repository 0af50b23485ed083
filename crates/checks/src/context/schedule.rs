//! The facts about a schedule of backups.

use baoctl_core::model::Remark;
use serde::{Deserialize, Serialize};

/// The manual step that writing or removing a schedule has left, if any.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ScheduleTask(pub Option<Remark>);

/// The result of the job's first run.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct TriedSchedule {
    pub summary: String,
    pub is_verified: bool,
    /// The checks of its snapshot that have warned, or could not be made.
    #[serde(default)]
    pub unpassed: Vec<String>,
}

/// The branch with its objects; `None` if Git has them.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ScheduleBranch(pub Option<String>);

/// Says what became of the schedule at the end of another run. It may be a manual step.
#[derive(Debug, Serialize, Deserialize)]
pub struct FollowedSchedule(pub Remark);
