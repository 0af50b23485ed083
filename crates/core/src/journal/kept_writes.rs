//! The record of a rollback that keeps the writes of clients.

use super::{LostWrites, State};

/// The kind of its action, which is in no runbook. It is also the `why` of its [`LostWrites`].
pub const KEEP_WRITES: &str = "keep-writes";

impl LostWrites {
    /// Returns the decision to lose none.
    pub fn kept() -> Self {
        Self {
            why: KEEP_WRITES.to_owned(),
            entries: None,
            export: None,
        }
    }
}

impl State {
    /// True from the decision on to roll back with the new cluster's data.
    pub fn keeps_writes(&self) -> bool {
        self.lost_writes() == Some(&LostWrites::kept())
    }
}
