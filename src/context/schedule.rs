//! The facts about a schedule of backups.

use serde::{Deserialize, Serialize};

/// The manual step that writing or removing a schedule has left, if any.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct ScheduleTask(pub(crate) Option<String>);

/// The result of the job's first run.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct TriedSchedule {
    pub(crate) summary: String,
    pub(crate) is_verified: bool,
}

/// The branch with its objects; `None` if Git has them.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct ScheduleBranch(pub(crate) Option<String>);

/// Says what became of the schedule at the end of another run. It may be a manual step.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FollowedSchedule(pub(crate) String);
