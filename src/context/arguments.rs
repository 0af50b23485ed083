//! The arguments of a run that only one command has.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::journal::State;
use crate::platform::Schedule;
use crate::platform::standbys::STANDBY_READS;

/// The input with the image of `upgrade --image`.
pub(crate) const IMAGE: &str = "image";
/// The input with the names of `repair --gone`, separated by commas.
pub(crate) const GONE: &str = "gone";
/// The inputs with the other flags of `repair`.
pub(crate) const FROM_BACKUP: &str = "from-backup";
pub(crate) const LOSE_WRITES: &str = "lose-writes";
pub(crate) const LOSE_ENTRIES: &str = "lose-entries";
/// The input with the storage of `migrate-raft --lose-writes-of`.
pub(crate) const LOSE_WRITES_OF: &str = "lose-writes-of";
/// The input of `--lose-audit`.
pub(crate) const LOSE_AUDIT: &str = "lose-audit";
/// The input with the checks of `--accept`, separated by commas.
pub(crate) const ACCEPT: &str = "accept";
/// The input with the file of `--token-out`.
pub(crate) const TOKEN_OUT: &str = "token-out";
/// The input of `restore --overwrite`.
pub(crate) const OVERWRITE: &str = "overwrite";
const SCHEDULE: &str = "schedule";
const HISTORY: &str = "earlier-runs";

/// The options of a run that only one command has. The journal has them among its inputs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of its own")]
pub(crate) struct RunArguments {
    /// The image of the new version.
    pub(crate) image: Option<String>,
    /// The members whose data the operator has given up.
    pub(crate) gone: Vec<String>,
    /// The snapshot that a repair continues from.
    pub(crate) backup: Option<PathBuf>,
    /// True if the operator gives up writes that are newer than the best store.
    pub(crate) loses_writes: bool,
    /// True if the operator gives up its damaged entries.
    pub(crate) loses_entries: bool,
    /// True if the operator gives up the audit devices of the source.
    pub(crate) loses_audit: bool,
    /// The checks whose harm the operator accepts.
    pub(crate) accepted: Vec<String>,
    /// True if the operator lets standbys answer reads with old values.
    pub(crate) allows_standby_reads: bool,
    /// The storage whose writes do not count, if a data directory and its copy differ.
    pub(crate) given_up_storage: Option<String>,
    /// The file that gets a new root token of the restored cluster.
    pub(crate) token_out: Option<PathBuf>,
    /// Set for `restore --overwrite`: `yes`, or on a further machine the run of the first one.
    pub(crate) overwrite: Option<String>,
    pub(crate) schedule: Option<Schedule>,
    pub(crate) history: RunHistory,
}

/// What the other runs of a target say of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct RunHistory {
    /// The cluster that they have left.
    pub(crate) cluster_id: Option<String>,
    /// True if one that is in force has left this very target on Raft.
    pub(crate) is_moved: bool,
    /// The one in force that has written the migration lock.
    pub(crate) migration: Option<Uuid>,
    /// The unfinished run that waits for a repair.
    pub(crate) waiting: Option<WaitingRun>,
}

/// A run that a repair interrupts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct WaitingRun {
    pub(crate) id: Uuid,
    /// Its command.
    pub(crate) name: String,
    /// The command that ends it.
    pub(crate) next: String,
    /// The file with the shares that it has put in force.
    pub(crate) new_shares: Option<PathBuf>,
    /// The seal that it has given the release, unless it is rolled back.
    pub(crate) new_seal: Option<String>,
}

impl RunArguments {
    /// Reads them from the inputs of a run.
    pub(crate) fn read(inputs: &BTreeMap<String, String>) -> Self {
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
    pub(crate) fn of_run(state: &State) -> Self {
        state
            .header()
            .map_or_else(Self::default, |it| Self::read(&it.inputs))
    }

    /// Writes them in place of those of an earlier run.
    pub(crate) fn write(self, inputs: &mut BTreeMap<String, String>) {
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
