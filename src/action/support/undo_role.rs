//! What the undo of each kind of action means for the rest of a rollback.

/// The role of an undo. It decides how a rollback continues after a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UndoRole {
    /// It relies on the undos before it, and later ones rely on it.
    Ordered,
    /// It is ordered, and lets the source serve.
    OpensSource,
    /// A program of the runbook, whose effect is unknown.
    Foreign,
    /// It removes something that no server needs.
    Leftover,
}

impl UndoRole {
    /// Returns the role of a kind of action.
    pub(crate) fn of(kind: &str) -> Self {
        match kind {
            "write-migration-lock" | "seal-source" => Self::OpensSource,
            "command" => Self::Foreign,
            "trial-restore" | "try-change" | "open-ports" | "prepare-followers"
            | "run-backup-jobs" | "write-repository" => Self::Leftover,
            _ => Self::Ordered,
        }
    }

    /// True if it counts as undone only after the ordered undos before it.
    pub(crate) const fn is_ordered(self) -> bool {
        matches!(self, Self::Ordered | Self::OpensSource)
    }
}
