//! Runs a plan: order, confirmations, retries, resume, rollback and dry run.

mod addresses;
mod apply;
mod check_rollback;
mod cleanup;
mod confirm;
mod consent;
mod describe_plan;
mod election;
mod error;
mod execution_plan;
mod keep_writes;
mod land;
mod max_outage;
mod meter;
mod previous_release;
mod replicate;
mod rollback;
mod run;
mod undo;
mod verify_keys;
mod withdraw;

pub use crate::context::{fact, interrupt::Interrupt};
pub use crate::operation::{had_no_clients, has_joined, has_other_cluster};
pub(crate) use check_rollback::RollbackVerdict;
pub(crate) use cleanup::{CleanupScope, RunSecrets};
pub(crate) use confirm::EARLIER_ROLLBACKS;
pub(crate) use describe_plan::describe_plan;
pub use error::{Error, Result};
pub use execution_plan::{ExecutionPlan, Step, StepAction, StepRange};
pub(crate) use max_outage::check_max_outage;
pub use max_outage::estimate_outage;
pub use meter::ActionMeter;
pub use replicate::JournalReplicator;
pub use rollback::{RollbackOptions, describe_lost_writes};
pub(crate) use run::lock_journal;
pub use run::{Engine, RunOutcome, SharedJournal};
