//! What the operator can do about a failure.

/// The flag that gives up newer writes, as a next command shows it.
pub const LOSE_WRITES: &str = "--lose-writes    # gives up the newer writes";

/// The cure of a failure. Hint, next commands, exit code and automatic rollback follow from it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Remedy {
    /// The same command may succeed.
    Resume,
    /// A call may have taken effect, and a resumed run finds out.
    FindOut,
    /// The operator changes what the message names, and resumes.
    ByHand,
    /// The same, but that takes longer than clients should wait.
    ByHandOrRollBack,
    /// The run cannot succeed any more, and the source still has all data.
    RollBack,
    /// Another tool has undone the run's change of a cluster that serves, so it would fail again.
    GiveUp,
    /// The stores have writes that the run does not know of.
    KeepWrites,
    /// The new cluster serves, and its data is not sound. A rollback loses or exports its writes.
    LeaveCluster,
    /// The cluster has to serve all its data first, and `baoctl check` says how.
    Serve,
    /// Keys are missing, or are not those of the data.
    OtherKeys,
    /// A server has refused the shares.
    OtherShares,
    /// A server has refused the token.
    OtherToken,
    /// The platform has refused the operator's credentials.
    GrantAccess,
    /// The key of a static seal is missing or wrong.
    SealKey,
    /// `baoctl repair` comes first.
    Repair,
    /// The diagnosis of this repair no longer holds.
    RepairAgain,
    /// The rollback of this other run comes first.
    RollBackRun(uuid::Uuid),
    /// The same command with more flags: one of these, each perhaps with a comment.
    RepairWith(Vec<String>),
    /// The same repair without the flags that give up data.
    RepairPlainly,
    /// Only a snapshot has the data.
    Restore,
    /// This snapshot is newer than the one that the operator has named.
    NewerSnapshot(std::path::PathBuf),
    /// `baoctl migrate-raft` comes first.
    Migrate,
    /// `baoctl rotate-keys` comes first.
    RotateKeys,
    /// This built-in runbook does what the present one cannot.
    OtherRunbook(&'static str),
}

impl Remedy {
    /// The same command, which gives up the writes that its data lacks.
    pub fn lose_writes() -> Self {
        Self::RepairWith(vec![LOSE_WRITES.to_owned()])
    }

    /// Ends the reason of a failure with the remedy's hint, if it has a general one.
    pub fn add_hint(&self, why: String) -> String {
        let hint = match self {
            Self::RollBack => {
                "Nothing is lost: `baoctl rollback` returns to the old storage with its current data. Then start a new run"
            }
            Self::KeepWrites => {
                "To serve clients, start and unseal the members. To end this run with those writes, roll it back with \
                 --keep-writes or --export FILE"
            }
            Self::RepairAgain => "Roll this run back, which loses no write, and repair again",
            _ => return why,
        };
        format!("{why}. {hint}")
    }

    /// True if clients should not wait for another try.
    pub const fn is_hopeless(&self) -> bool {
        matches!(self, Self::RollBack | Self::ByHandOrRollBack)
    }

    /// True if it says which command to type next, whatever the state of the run.
    pub const fn has_own_commands(&self) -> bool {
        matches!(
            self,
            Self::RepairWith(_) | Self::RepairPlainly | Self::Restore | Self::NewerSnapshot(_)
        )
    }

    /// True if the same keys would fail again.
    pub const fn needs_other_keys(&self) -> bool {
        matches!(self, Self::OtherKeys | Self::OtherShares | Self::OtherToken)
    }
}
