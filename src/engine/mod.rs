//! Runs a plan: order, confirmations, retries, resume, undo and dry run.
//!
//! It knows no action and no operation, only their interfaces in `contract`.

mod addresses;
mod apply;
mod cleanup;
mod closing;
mod confirm;
mod consent;
mod describe_plan;
mod election;
mod error;
mod execution_plan;
mod land;
mod max_outage;
mod meter;
mod replicate;
mod rollback;
mod run;
mod safeguards;
mod undo;
mod withdraw;

pub use crate::context::{fact, interrupt::Interrupt};
pub(crate) use confirm::EARLIER_ROLLBACKS;
pub(crate) use describe_plan::describe_plan;
pub use error::{Error, Result};
pub(crate) use execution_plan::ClosingAction;
pub use execution_plan::{ExecutionPlan, Step, StepAction, StepRange};
pub(crate) use max_outage::check_max_outage;
pub use max_outage::estimate_outage;
pub use meter::ActionMeter;
pub use replicate::JournalReplicator;
pub use rollback::RollbackOptions;
pub(crate) use run::lock_journal;
pub use run::{Engine, RunOutcome, SharedJournal};
pub(crate) use safeguards::Safeguards;
pub(crate) use undo::Undo;
