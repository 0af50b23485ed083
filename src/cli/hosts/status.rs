//! Reads where a machine stands, and what it has to do next.

use serde::Deserialize;

use crate::cli::run::ON_RAFT;
use baoctl_core::model::{ClusterAddress, StorageKind};

/// The output of `baoctl status --json`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Status {
    pub run: Option<Run>,
    members: Vec<Member>,
    pub survey: Option<baoctl_checks::context::Survey>,
    /// True if its configuration has `disable_standby_reads`.
    pub consistent_reads: Option<bool>,
    /// True if its server drops that setting at its start.
    pub ignores_consistent_reads: bool,
    pub cluster_address: Option<ClusterAddress>,
    pub cluster_address_error: Option<String>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "the fields of the JSON")]
pub(super) struct Run {
    #[serde(rename = "run")]
    pub id: String,
    /// The command that starts such a run, as the actions of its runbook show.
    pub command: String,
    pub arguments: super::flags::RunArguments,
    /// The id that it shares with the runs that the same command has started on other machines.
    pub operation: Option<String>,
    pub ended_at: Option<jiff::Timestamp>,
    pub running: bool,
    pub finished: bool,
    pub rolling_back: bool,
    /// True if it has changes that must be finished or undone.
    #[serde(rename = "blocks_new_run")]
    pub has_changes: bool,
    pub diagnosis: Option<baoctl_checks::context::Diagnosis>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Member {
    seal_status: Option<ServerStatus>,
    role: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct ServerStatus {
    storage_type: String,
    cluster_id: Option<String>,
    initialized: bool,
}

/// What a machine has to do until its server is on Raft.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    Start,
    Resume,
    /// Another terminal started it.
    Attach,
    /// Its rollback has not ended.
    FinishRollback,
    Nothing,
}

impl Run {
    /// Sorts an unfinished change last, and the others by their start, which begins their id.
    pub fn rank(&self) -> (bool, String) {
        (self.has_changes, self.id.clone())
    }

    /// True if one command has started this run and the newer one on another machine.
    pub fn is_part_of(&self, newer: &Self) -> bool {
        if self.command != newer.command || self.operation != newer.operation {
            return false;
        }
        // Runs that were started on their machine, or by an earlier version, have no id. No machine
        // finishes before all have changed something, but for the leader of an upgrade.
        let has_acted = newer.has_changes || newer.finished;
        let version = |it: &Self| it.arguments.get("to").cloned();
        self.operation.is_some()
            || !self.finished
            || version(self) == version(newer) && (has_acted || version(newer).is_some())
    }

    /// True if it changes a cluster on Raft as it is.
    pub fn is_on_raft(&self) -> bool {
        ON_RAFT.contains(&&*self.command)
    }
}

impl Status {
    /// Returns the run, unless it is rolled back.
    pub fn run_in_force(&self) -> Option<&Run> {
        let run = self.run.as_ref();
        run.filter(|it| !(it.finished && it.rolling_back))
    }

    /// Returns the run, if it has changes that must be finished or undone.
    pub fn run_with_changes(&self) -> Option<&Run> {
        self.run.as_ref().filter(|it| it.has_changes)
    }

    /// True if the server leads.
    pub fn leads(&self) -> bool {
        self.members.iter().any(|it| it.role == "active")
    }

    /// True if the server leads or follows with the seal of the data. Any other is the next to restart.
    pub fn serves(&self) -> bool {
        self.leads() || self.members.iter().any(|it| it.role == "standby")
    }

    /// Returns what the server says, if it runs.
    fn server(&self) -> Option<&ServerStatus> {
        self.members.first()?.seal_status.as_ref()
    }

    /// Returns the id of its cluster, if it is unsealed.
    pub fn cluster_id(&self) -> Option<&String> {
        self.server()?.cluster_id.as_ref()
    }

    /// Returns the `node_id` of its server.
    pub fn find_name(&self) -> Option<String> {
        Some(self.survey.as_ref()?.members.first()?.name.clone())
    }

    /// True if its server is initialised, or has a Raft store.
    pub fn has_data(&self) -> bool {
        let mut members = self.survey.iter().flat_map(|it| &it.members);
        self.server().is_some_and(|it| it.initialized)
            || members.any(|it| it.store.is_some() || it.has_damaged_store)
    }

    /// Returns what a machine has to do to join. An empty server has joined nothing, also on Raft.
    pub fn next_to_join(&self) -> Next {
        let is_empty = self.server().is_some_and(|it| !it.initialized);
        match self.next() {
            Next::Nothing if is_empty && self.run_in_force().is_none() => Next::Start,
            next => next,
        }
    }

    /// True if its server runs on Raft without `disable_standby_reads`.
    pub fn lacks_consistent_reads(&self) -> bool {
        let is_raft = |it: &ServerStatus| it.storage_type == StorageKind::Raft.name();
        self.consistent_reads == Some(false)
            && (self.survey.is_some() || self.server().is_some_and(is_raft))
    }

    /// Returns what the machine has to do next.
    pub fn next(&self) -> Next {
        let server = self.server();
        let is_on_raft = server.is_some_and(|it| it.storage_type == StorageKind::Raft.name());
        match &self.run {
            Some(run) if run.running => Next::Attach,
            Some(run) if !run.finished && run.rolling_back => Next::FinishRollback,
            Some(run) if !run.finished => Next::Resume,
            Some(run) if !run.rolling_back => Next::Nothing,
            _ if is_on_raft => Next::Nothing,
            _ => Next::Start,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_state_of_a_machine_leads_to_its_next_command() {
        let next = |run: &str, storage: &str| {
            let text = format!(
                r#"{{"run": {run}, "members": [{{"seal_status": {{"storage_type": "{storage}"}}}}]}}"#
            );
            serde_json::from_str::<Status>(&text).unwrap().next()
        };
        assert_eq!(next("null", "file"), Next::Start);
        assert_eq!(next("null", "raft"), Next::Nothing);
        assert_eq!(next(r#"{"running": true}"#, "file"), Next::Attach);
        assert_eq!(next(r#"{"running": false}"#, "raft"), Next::Resume);
        assert_eq!(next(r#"{"finished": true}"#, "raft"), Next::Nothing);
        let rolling_back = r#"{"rolling_back": true}"#;
        assert_eq!(next(rolling_back, "raft"), Next::FinishRollback);
        let rolled_back = r#"{"finished": true, "rolling_back": true}"#;
        assert_eq!(next(rolled_back, "file"), Next::Start);
    }
}
