//! Remembers a command that was refused before it had a journal.
//!
//! A script that calls `rollback` after it means that command, and not the run before it.

use std::path::Path;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Chain, ChainRun};
use baoctl_core::files;

const FILE: &str = "refused-command.json";

/// The last command that was to start a run, and has ended with an error.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct RefusedCommand {
    pub(crate) command: String,
    pub(crate) started_at: Timestamp,
}

impl RefusedCommand {
    pub(crate) fn read(directory: &Path) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(directory.join(FILE)).ok()?).ok()
    }

    pub(crate) fn write(&self, directory: &Path) -> files::Result<()> {
        let text = serde_json::json!(self).to_string();
        files::write_private(&directory.join(FILE), text.as_bytes())
    }

    /// True if it started after a run had ended, so that the run is not its own.
    pub(crate) fn follows(&self, ended_at: Option<Timestamp>) -> bool {
        ended_at.is_some_and(|it| it < self.started_at)
    }

    /// Says why a rollback without a name does not undo this earlier run.
    pub(crate) fn explain(command: &str, earlier: impl std::fmt::Display) -> String {
        format!(
            "the last command, `{command}`, was refused and has changed nothing, so there is nothing to roll \
             back. To undo {earlier} before it, name that run"
        )
    }
}

impl Chain {
    /// Forgets that command once the operator has named a run, so that the printed commands continue.
    pub(in crate::session) fn forget_refused_command(&self) {
        if self.is_named {
            // If it stays, the operator names the run again.
            let _ = files::remove_file(&self.directory.join(FILE));
        }
    }

    /// Returns the refused command and the finished run before it, unless the operator has named a run.
    pub(in crate::session) fn find_refused_command(&self) -> Option<(String, &ChainRun)> {
        let run = self.selected().filter(|_| !self.is_named)?;
        let is_in_force = |it: &&ChainRun| it.has_finished() && !it.state.is_cleaning_up();
        if run.state.is_refused() {
            let earlier = self.find_before_refused(run).filter(is_in_force)?;
            return Some((run.name().to_owned(), earlier));
        }
        // With `--host`, the operator's machine knows the last command.
        if baoctl_core::model::RemoteCaller::find().is_some() {
            return None;
        }
        let refused = RefusedCommand::read(&self.directory)?;
        let earlier = Some(run).filter(is_in_force)?;
        refused
            .follows(earlier.state.ended_at())
            .then_some((refused.command, earlier))
    }
}
