//! The token that every changing call requires.

/// The permission to change something: the intent of the effect is on disk.
///
/// Only the journal makes one for a run, when it has synced an intent. An action owns it and lends
/// it to each changing call: nothing can act without a record, or after the action ended.
#[derive(Debug)]
pub struct Armed {
    sequence: u64,
}

impl Armed {
    /// Creates the token after the `fsync` of the intent.
    pub(super) const fn by_record(sequence: u64) -> Self {
        Self { sequence }
    }

    /// Creates the token for the sample servers of a rehearsal.
    ///
    /// They have no journal yet, and only data of this process. A test over the sources checks that
    /// nothing else calls it.
    pub const fn for_own_server() -> Self {
        Self { sequence: 0 }
    }

    /// Creates the token for `baoctl backup`, which is no run: it only writes its own objects, and
    /// may repeat each write. `check` starts the same scratch server. The same test checks who calls it.
    pub const fn for_backup() -> Self {
        Self { sequence: 0 }
    }

    /// Creates the token for a `baoctl repair` that only unseals, which leaves nothing to resume or
    /// to undo. The same test checks who calls it.
    pub const fn for_unseal() -> Self {
        Self { sequence: 0 }
    }

    /// Creates the token for the changes of `migrate-raft --config` outside a run. Each can be
    /// repeated, and the disks show it. The same test checks who calls it.
    pub const fn for_volume() -> Self {
        Self { sequence: 0 }
    }

    /// The number of the intent record behind this token.
    pub const fn sequence(&self) -> u64 {
        self.sequence
    }
}
