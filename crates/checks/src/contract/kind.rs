//! What holds for each action of a kind.

use baoctl_core::model::Impact;

/// A kind of action. `action/mod.rs` has those that a runbook can name.
#[derive(Debug, Clone, Copy)]
pub struct ActionKind {
    /// Its name in runbooks and journals.
    pub name: &'static str,
    /// The strongest effect that it can have.
    pub impact: Impact,
    pub undo: UndoRole,
    pub properties: &'static [Property],
}

impl ActionKind {
    /// Returns a kind with an ordered undo, and without properties.
    pub const fn new(name: &'static str, impact: Impact) -> Self {
        Self {
            name,
            impact,
            undo: UndoRole::Ordered,
            properties: &[],
        }
    }

    pub fn has(&self, property: Property) -> bool {
        self.properties.contains(&property)
    }
}

/// A property that some kinds of action have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Property {
    /// A runbook has at most one: a second has nothing left to do, or does harm.
    Single,
    /// No rewind may repeat it: a rollback returns to what it found the first time.
    NoRewind,
    /// A single voter does not need it.
    ForFollowers,
    /// It acts on a running server or on what surrounds that, so an offline run leaves it out.
    ForServer,
    /// It leaves server and release as they were, despite its impact.
    Harmless,
    /// It finds problems that `baoctl check` does not.
    Unchecked,
    /// It finds out what the run has to do. If it fails, a new run follows, with other flags.
    Diagnosis,
    /// The outage follows it at once, so `--max-outage` is compared with the estimate before it.
    LeadsToOutage,
    /// It fails if the run ends with clients whose address leads to no server.
    AnswersForAddresses,
    /// With a repository it commits the release, so that is no manual step.
    Commits,
    /// Its undo reverses nothing: it is work that a rollback adds.
    ServesRollback,
    /// It is a program before the outage, which each resumed run repeats until that has started.
    BeforeOutage,
    /// It gives the first member a store while all members are stopped. No outage is recorded for that.
    PlacesStore,
}

/// The role of an undo. It decides how a rollback continues after a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UndoRole {
    /// It relies on the undos before it, and later ones rely on it.
    Ordered,
    /// It is ordered, and lets the source serve.
    OpensSource,
    /// It is ordered, and the rollback ends if it fails: the source must not serve without it.
    Essential,
    /// A program of the runbook, whose effect is unknown.
    Foreign,
    /// It removes something that no server needs.
    Leftover,
}

impl UndoRole {
    /// True if it counts as undone only after the ordered undos before it.
    pub const fn is_ordered(self) -> bool {
        matches!(self, Self::Ordered | Self::OpensSource | Self::Essential)
    }
}
