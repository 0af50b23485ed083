//! The volume of a server that baoctl knows only by its configuration: `--config`.

use std::path::PathBuf;

use crate::Result;
use baoctl_core::journal::Armed;
use baoctl_core::model::StorageKind;
use baoctl_storage::StoreLabel;

/// The directory with the data of file storage behind the fence.
pub const FILE_ASIDE: &str = "file-aside";

/// The Raft store in the directory of the storage stanza.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RaftStore {
    Missing,
    /// A directory has its name, so no server starts on Raft. A run's store takes its place.
    Locked,
    /// No server was initialised on it.
    Empty,
    /// It cannot be read, for this reason.
    Unreadable(String),
    Found {
        label: StoreLabel,
        has_led: bool,
    },
}

/// The directory of the storage stanza and the configuration, as the next start finds them.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct OfflineState {
    pub directory: PathBuf,
    /// The place of the data of file storage: that directory, or the one behind the fence.
    pub files: Option<PathBuf>,
    /// Further data behind a fence that is gone.
    pub second_files: Option<PathBuf>,
    /// The [`StoreLabel::identity`] of the files.
    pub identity: Option<String>,
    pub is_fenced: bool,
    /// The migration lock of a run.
    pub lock: Option<Vec<u8>>,
    pub raft: RaftStore,
    /// True if the journals are in that directory, and so belong to its data wherever it is mounted.
    pub has_journals: bool,
    /// The storage in the text of the configuration.
    pub configured: StorageKind,
    /// True if only the operator can change that text.
    pub is_manual: bool,
    /// The id that a server on Raft would have; `None` if it would make one up.
    pub node_id: Option<String>,
    /// A setting without which no server starts on Raft, with a value for it.
    pub missing_address: Option<&'static str>,
    /// A file of the Raft store that this user may not read and write.
    pub denied_file: Option<PathBuf>,
    /// True if no server could open the Raft log.
    pub has_damaged_log: bool,
}

impl OfflineState {
    /// True if no server has started on the files since a run closed them.
    pub const fn are_files_closed(&self) -> bool {
        self.is_fenced || self.lock.is_some()
    }

    /// True unless the Raft store is missing, empty or of another cluster than the files.
    pub fn may_have_own_store(&self) -> bool {
        match &self.raft {
            RaftStore::Found { label, .. } => {
                let identity = self.identity.as_ref();
                identity.is_none_or(|it| *it == label.identity)
            }
            RaftStore::Unreadable(_) => true,
            RaftStore::Missing | RaftStore::Locked | RaftStore::Empty => false,
        }
    }

    /// True if a server has led on the Raft store that has replaced the files.
    pub fn has_served_from_raft(&self) -> bool {
        let has_led = matches!(self.raft, RaftStore::Found { has_led: true, .. });
        has_led && self.are_files_closed() && self.may_have_own_store()
    }
}

/// Reads such a volume, and makes the changes that need no run.
pub trait OfflineVolume: Send + Sync {
    /// Reads a few files and pages. It needs no journal.
    fn read_state(&self) -> Result<OfflineState>;
    /// True if a server may have run on the files after the last one on the Raft store.
    fn may_have_left_store(&self) -> bool;
    /// Writes the migration lock into files that a Raft store has replaced, whole or not at all.
    fn close_files(&self, lock: &[u8], armed: &Armed) -> Result<()>;
    /// Gives the configuration the switch of a finished run again, if its file can be written.
    fn repeat_switch(&self, armed: &Armed) -> Result<()>;
    /// Finishes the fence of a run that cannot go on, and forgets its switch of the configuration.
    fn prepare_new_run(&self, armed: &Armed) -> Result<()>;
    /// Gives second files another name, which no command removes, and returns it.
    fn keep_second_files(&self, armed: &Armed) -> Result<Option<PathBuf>>;
}
