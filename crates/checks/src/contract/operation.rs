//! The interface between an operation and the layers that run it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Progress;
use crate::context::{
    ADD_MEMBERS, CheckGroup, DataOrigin, EXAMINE_MEMBERS, JOIN_CLUSTER, PLAN_OVERWRITE, STORE_KEYS,
};
use baoctl_core::journal::State;
use baoctl_core::model::Remark;
use baoctl_core::model::Syntax;

/// The meaning of a run. No method has a default: a new operation has to answer each.
pub trait Operation: Sync {
    /// Returns what holds for each of its runs.
    fn profile(&self) -> &'static Profile;
    /// Returns who served clients before the run, and does again after a rollback.
    fn service_before(&self, _: &State) -> Service {
        Service::None
    }
    /// Returns who serves clients by the journal, once the run may have changed that.
    fn service(&self, run: &Progress<'_>) -> Service {
        self.service_before(run.state)
    }
    /// Says what the run has changed, and where that leaves the clients.
    fn describe_changes(&self, run: &Progress<'_>) -> &'static str;
    /// Says where a rollback leads. `loses_writes` is true once clients may have written.
    fn announce_rollback(&self, state: &State, loses_writes: bool) -> &'static str;
    /// Says where a rollback has led.
    fn describe_rollback(&self, state: &State) -> &'static str;
    /// Lists what a finished run leaves until its cleanup, a sentence each.
    fn list_leftovers(&self, _: &State) -> Vec<Remark> {
        Vec::new()
    }
    /// Returns a task that remains after the cleanup of a finished run.
    fn lasting_task(&self, _: &State) -> Option<Remark> {
        None
    }
}

/// What holds for each run of an operation.
#[derive(Debug, PartialEq, Eq)]
pub struct Profile {
    /// What it does, as the rest of a sentence.
    pub purpose: &'static str,
    /// The command that starts it.
    pub command: &'static Command,
    /// The kind of action that marks its runbooks.
    pub marker: Option<&'static str>,
    /// Where its data comes from.
    pub origin: DataOrigin,
    /// Its preflight checks, in order.
    pub checks: &'static [CheckGroup],
    /// The kind of action that the consent to the outage is for; `None` without an outage.
    pub consent: Option<&'static str>,
    /// The kind of action that starts servers on Raft, whose files a rollback moves aside.
    pub starts_raft: Option<&'static str>,
    /// What becomes of the data that the target had.
    pub old_data: OldData,
}

impl Profile {
    /// Returns the profile of an operation that changes a cluster on Raft by its marker.
    pub const fn of_request(purpose: &'static str, command: &'static Command) -> Self {
        Self {
            purpose,
            command,
            marker: Some(command.kind.marker()),
            origin: DataOrigin::Cluster,
            checks: &[CheckGroup::Request, CheckGroup::Repository],
            consent: Some(command.kind.marker()),
            starts_raft: None,
            old_data: OldData::Kept,
        }
    }

    /// True if this command starts the operation. `migrate-raft --host` also starts each `join`.
    pub fn is_started_by(&self, command: &str) -> bool {
        let joins = self.command.kind == RunKind::Join && command == "migrate-raft";
        joins || self.marker.is_some() && command == self.command.name
    }

    /// True if it leaves the release as it is, so that Git needs nothing of it.
    pub const fn keeps_release(&self) -> bool {
        matches!(self.command.kind, RunKind::Repair | RunKind::Overwrite) || self.keeps_state()
    }

    /// True if it leaves release, keys and stores as they are, so that it bars no earlier rollback.
    pub const fn keeps_state(&self) -> bool {
        matches!(self.command.kind, RunKind::Restart)
    }

    /// True if it may change members, so that it ends with a test of their keys and addresses.
    pub fn changes_members(&self) -> bool {
        self.marker.is_some() && self.command.kind != RunKind::Schedule
    }

    /// True if the target has other data afterwards.
    pub fn replaces_data(&self) -> bool {
        self.old_data != OldData::Kept
    }

    /// True if the rollback of a finished run loses what clients wrote since.
    pub const fn loses_writes(&self) -> bool {
        matches!(self.old_data, OldData::Replaced | OldData::Abandoned)
            || matches!(self.command.kind, RunKind::Upgrade | RunKind::Overwrite)
    }

    /// Returns why a finished run has no rollback, if it has none.
    pub const fn explain_no_rollback(&self) -> Option<&'static str> {
        match self.command.kind {
            RunKind::RotateKeys => Some("the old shares never become valid again"),
            RunKind::Restore => Some("a restore has no old storage to return to"),
            RunKind::Schedule => Some("`backup --schedule off` removes a schedule"),
            RunKind::Restart => Some("a restart changes nothing that could be undone"),
            RunKind::Migrate
            | RunKind::Overwrite
            | RunKind::Vault
            | RunKind::Reseed
            | RunKind::Scale
            | RunKind::Join
            | RunKind::MigrateSeal
            | RunKind::Upgrade
            | RunKind::Repair => None,
        }
    }
}

/// The fate of the data that a target had before the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OldData {
    /// The new cluster replaces it. A rollback needs it, and the cleanup removes it.
    Replaced,
    /// The same, and the new cluster has neither its entries nor its keys.
    Abandoned,
    /// It had none, and gets none of its own: there is nothing to remove.
    Absent,
    /// It stays in use.
    Kept,
}

/// A command that starts runs.
#[derive(Debug, PartialEq, Eq)]
pub struct Command {
    pub kind: RunKind,
    pub name: &'static str,
    /// The runbook that it follows by default.
    pub runbook: &'static str,
    /// The runbook that `check` follows with the flags of such a run; `None` if it lacks them.
    pub checked_by: Option<&'static str>,
    /// The command to type instead on a host, if it works on Kubernetes only.
    pub on_host: Option<&'static str>,
}

impl Command {
    /// Returns its name, with placeholders for what it needs.
    pub fn usage(&self) -> String {
        let flag = match self.kind {
            RunKind::Overwrite => " --overwrite",
            RunKind::Schedule => " --schedule",
            _ => "",
        };
        format!(
            "{}{}{flag}",
            self.name,
            Syntax::find(self.name).map_or("", |it| it.arguments)
        )
    }

    /// Returns a command that follows the runbook of its name, and has flags that `check` lacks.
    pub const fn of_request(kind: RunKind, name: &'static str) -> Self {
        Self {
            kind,
            name,
            runbook: name,
            checked_by: None,
            on_host: None,
        }
    }
}

/// Who serves clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    /// No server that the run knows of.
    None,
    /// None either: the source was down before the run, which so begins no outage.
    Down,
    /// The source, as the first member.
    Source,
    /// The source, in its own release.
    OtherRelease,
    /// A cluster that had taken the source's place.
    OtherCluster,
    /// Any member of a cluster that may be broken, or none: only a survey tells.
    AnyMember,
    /// The members, on Raft.
    Raft,
}

/// The operation of a run. Each has its own command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RunKind {
    /// Moves the data of a server to Raft.
    #[serde(rename = "migrate-raft")]
    Migrate,
    /// Moves the data of a HashiCorp Vault to an empty release beside it.
    #[serde(rename = "migrate-vault")]
    Vault,
    /// Restores a Raft snapshot into empty members.
    Restore,
    /// Starts an empty cluster with new keys.
    Reseed,
    /// Adds members to a cluster.
    Scale,
    /// Makes a server a member of a cluster on other machines.
    Join,
    /// Gives a cluster another seal.
    MigrateSeal,
    /// Gives a cluster new unseal or recovery keys.
    RotateKeys,
    /// Gives a cluster a newer version.
    Upgrade,
    /// Restarts the members of a cluster.
    Restart,
    /// Repairs a broken member or a lost quorum.
    Repair,
    /// Restores a snapshot over a cluster that has data.
    #[serde(rename = "restore-overwrite")]
    Overwrite,
    /// Sets up or removes a schedule of backups.
    #[serde(rename = "backup-schedule")]
    Schedule,
}

impl RunKind {
    /// All operations. Each takes precedence over those after it, whose marker it may also have.
    const BY_PRECEDENCE: [Self; 13] = [
        Self::Schedule,
        Self::Overwrite,
        Self::Repair,
        Self::Vault,
        Self::Restore,
        Self::Reseed,
        Self::Scale,
        Self::Join,
        Self::MigrateSeal,
        Self::RotateKeys,
        Self::Upgrade,
        Self::Migrate,
        Self::Restart,
    ];

    /// Returns the kind of action that each runbook of the operation has.
    pub const fn marker(self) -> &'static str {
        match self {
            Self::Migrate => "seal-source",
            Self::Vault => "stop-source",
            Self::Restore => "prepare-snapshot",
            Self::Reseed => STORE_KEYS,
            Self::Scale => ADD_MEMBERS,
            Self::Join => JOIN_CLUSTER,
            Self::MigrateSeal => "add-seal",
            Self::RotateKeys => "make-keys",
            Self::Upgrade => "set-version",
            Self::Restart => "roll-members",
            Self::Repair => EXAMINE_MEMBERS,
            Self::Overwrite => PLAN_OVERWRITE,
            Self::Schedule => "write-schedule",
        }
    }

    /// Returns the operation that these kinds of action carry out; `None` without any marker.
    pub fn of_actions(has: impl Fn(&str) -> bool) -> Option<Self> {
        Self::BY_PRECEDENCE.into_iter().find(|it| has(it.marker()))
    }
}
