//! The arguments of a run that only one command has.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use baoctl_core::journal::State;
use baoctl_platform::Schedule;
use baoctl_platform::standbys::STANDBY_READS;

/// The input with the image of `upgrade --image`.
pub const IMAGE: &str = "image";
/// The input with the names of `repair --gone`, separated by commas.
pub const GONE: &str = "gone";
/// The inputs with the other flags of `repair`.
pub const FROM_BACKUP: &str = "from-backup";
pub const LOSE_WRITES: &str = "lose-writes";
pub const LOSE_ENTRIES: &str = "lose-entries";
/// The input with the storage of `migrate-raft --lose-writes-of`.
pub const LOSE_WRITES_OF: &str = "lose-writes-of";
/// The input of `--lose-audit`.
pub const LOSE_AUDIT: &str = "lose-audit";
/// The input with the checks of `--accept`, separated by commas.
pub const ACCEPT: &str = "accept";
/// The input with the file of `--token-out`.
pub const TOKEN_OUT: &str = "token-out";
/// The input of `restore --overwrite`.
pub const OVERWRITE: &str = "overwrite";
const SCHEDULE: &str = "schedule";
const HISTORY: &str = "earlier-runs";

/// The options of a run that only one command has. The journal has them among its inputs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of its own")]
pub struct RunArguments {
    /// The image of the new version.
    pub image: Option<String>,
    /// The members whose data the operator has given up.
    pub gone: Vec<String>,
    /// The snapshot that a repair continues from.
    pub backup: Option<PathBuf>,
    /// True if the operator gives up writes that are newer than the best store.
    pub loses_writes: bool,
    /// True if the operator gives up its damaged entries.
    pub loses_entries: bool,
    /// True if the operator gives up the audit devices of the source.
    pub loses_audit: bool,
    /// The checks whose harm the operator accepts.
    pub accepted: Vec<String>,
    /// True if the operator lets standbys answer reads with old values.
    pub allows_standby_reads: bool,
    /// The storage whose writes do not count, if a data directory and its copy differ.
    pub given_up_storage: Option<String>,
    /// The file that gets a new root token of the restored cluster.
    pub token_out: Option<PathBuf>,
    /// Set for `restore --overwrite`: `yes`, or on a further machine the run of the first one.
    pub overwrite: Option<String>,
    pub schedule: Option<Schedule>,
    pub history: RunHistory,
}

/// What the other runs of a target say of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct RunHistory {
    /// The cluster that they have left.
    pub cluster_id: Option<String>,
    /// True if one that is in force has left this very target on Raft.
    pub is_moved: bool,
    /// The one in force that has written the migration lock.
    pub migration: Option<Uuid>,
    /// The unfinished run that waits for a repair.
    pub waiting: Option<WaitingRun>,
}

/// A run that a repair interrupts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct WaitingRun {
    pub id: Uuid,
    /// Its command.
    pub name: String,
    /// The command that ends it.
    pub next: String,
    /// The file with the shares that it has put in force.
    pub new_shares: Option<PathBuf>,
    /// The seal that it has given the release, unless it is rolled back.
    pub new_seal: Option<String>,
}

impl RunArguments {
    /// Reads them from the inputs of a run.
    pub fn read(inputs: &BTreeMap<String, String>) -> Self {
        let list = |name: &str| {
            let all = inputs.get(name).into_iter().flat_map(|it| it.split(','));
            all.map(str::to_owned).collect()
        };
        let history = inputs
            .get(HISTORY)
            .and_then(|it| serde_json::from_str(it).ok());
        Self {
            image: inputs.get(IMAGE).cloned(),
            gone: list(GONE),
            accepted: list(ACCEPT),
            backup: inputs.get(FROM_BACKUP).map(PathBuf::from),
            loses_writes: inputs.contains_key(LOSE_WRITES),
            loses_entries: inputs.contains_key(LOSE_ENTRIES),
            loses_audit: inputs.contains_key(LOSE_AUDIT),
            allows_standby_reads: inputs.contains_key(STANDBY_READS),
            given_up_storage: inputs.get(LOSE_WRITES_OF).cloned(),
            token_out: inputs.get(TOKEN_OUT).map(PathBuf::from),
            overwrite: inputs.get(OVERWRITE).cloned(),
            schedule: inputs
                .get(SCHEDULE)
                .and_then(|it| serde_json::from_str(it).ok()),
            history: history.unwrap_or_default(),
        }
    }

    /// Returns those that a run was started with.
    pub fn of_run(state: &State) -> Self {
        state
            .header()
            .map_or_else(Self::default, |it| Self::read(&it.inputs))
    }

    /// Writes them in place of those of an earlier run.
    pub fn write(self, inputs: &mut BTreeMap<String, String>) {
        let has_history = self.history != RunHistory::default();
        let yes = |is_given: bool| is_given.then(|| "yes".to_owned());
        let list = |all: &[String]| (!all.is_empty()).then(|| all.join(","));
        for (name, value) in [
            (IMAGE, self.image),
            (LOSE_WRITES_OF, self.given_up_storage),
            (OVERWRITE, self.overwrite),
            (
                SCHEDULE,
                self.schedule.map(|it| serde_json::json!(it).to_string()),
            ),
            (GONE, list(&self.gone)),
            (ACCEPT, list(&self.accepted)),
            (FROM_BACKUP, self.backup.map(|it| it.display().to_string())),
            (TOKEN_OUT, self.token_out.map(|it| it.display().to_string())),
            (LOSE_WRITES, yes(self.loses_writes)),
            (LOSE_ENTRIES, yes(self.loses_entries)),
            (LOSE_AUDIT, yes(self.loses_audit)),
            (STANDBY_READS, yes(self.allows_standby_reads)),
            (
                HISTORY,
                has_history.then(|| serde_json::json!(self.history).to_string()),
            ),
        ] {
            inputs.remove(name);
            inputs.extend(value.map(|it| (name.to_owned(), it)));
        }
    }
}
