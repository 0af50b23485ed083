//! The released items of this layer, as they were. Each converts to the crate's own form.

use std::sync::Arc;

use super::{Result, RunIo, RunSession};
use crate::context::Context;
use crate::engine::{self, Engine, RunOutcome};
use crate::event::Observer;
use crate::operation::RunKind as Internal;
use crate::runbook::{Loaded, Runbook};

/// Kind of a run. Each has its own command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunKind {
    /// Moves the data of a server to Raft, or follows a runbook without a migration.
    Migrate,
    /// Moves the data of a HashiCorp Vault to an empty release beside it.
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
}

impl RunKind {
    /// Returns the kind of a runbook, or for a newer one the nearest.
    pub fn of(runbook: &Runbook) -> Self {
        match Internal::of(runbook) {
            Internal::Migrate | Internal::Schedule => Self::Migrate,
            Internal::Vault => Self::Vault,
            Internal::Restore | Internal::Overwrite => Self::Restore,
            Internal::Reseed => Self::Reseed,
            Internal::Scale | Internal::Repair => Self::Scale,
            Internal::Join => Self::Join,
            Internal::MigrateSeal => Self::MigrateSeal,
            Internal::RotateKeys => Self::RotateKeys,
            Internal::Upgrade => Self::Upgrade,
        }
    }

    const fn to_internal(self) -> Internal {
        match self {
            Self::Migrate => Internal::Migrate,
            Self::Vault => Internal::Vault,
            Self::Restore => Internal::Restore,
            Self::Reseed => Internal::Reseed,
            Self::Scale => Internal::Scale,
            Self::Join => Internal::Join,
            Self::MigrateSeal => Internal::MigrateSeal,
            Self::RotateKeys => Internal::RotateKeys,
            Self::Upgrade => Internal::Upgrade,
        }
    }

    /// Returns the command that starts such a run.
    pub const fn command(self) -> &'static str {
        self.to_internal().command()
    }

    /// Returns the name of the runbook that the command follows by default.
    pub const fn default_runbook(self) -> &'static str {
        self.to_internal().default_runbook()
    }

    /// Loads the named runbook, or the default one. A runbook of another kind is refused with its own command.
    pub fn load(self, name_or_file: Option<&str>) -> Result<Loaded> {
        self.to_internal().load(name_or_file)
    }
}

impl RunSession {
    /// Creates the context for the actions and checks of the run.
    pub fn context(&self, observer: Arc<dyn Observer>) -> Context {
        Context::from(&self.create_context(observer))
    }

    /// Creates the engine of this process.
    pub fn engine(&self, io: &RunIo) -> Engine {
        let plan = self.create_plan();
        let own = self.create_engine(&plan, io);
        Engine {
            ctx: Context::from(&own.ctx),
            range: own.range,
            journal: own.journal,
            replicator: own.replicator,
            observer: own.observer,
            operator: own.operator,
            interrupt: own.interrupt,
            confirmation_name: own.confirmation_name,
            plan,
        }
    }

    /// Carries out the command.
    pub async fn execute(&self, engine: &mut Engine) -> engine::Result<RunOutcome> {
        Ok(self.carry_out(&mut engine.to_internal()).await?)
    }
}
