//! Runs a plan: order, confirmations, retries, resume, undo and dry run.
//!
//! It knows no action and no operation, only their interfaces in `contract`.
//!
//! It may use `checks` and the crates below that, but neither `actions` nor a particular platform.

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
mod programs;
mod replicate;
mod rollback;
mod run;
mod safeguards;
mod undo;
mod withdraw;

pub use baoctl_checks::context::fact;
pub use baoctl_checks::context::interrupt::Interrupt;
pub use describe_plan::describe_plan;
pub use error::{Error, Result};
pub use execution_plan::{ClosingAction, ExecutionPlan, OuterHooks, Step, StepAction, StepRange};
pub use max_outage::{check_max_outage, estimate_outage};
pub use meter::ActionMeter;
pub use programs::GivenAnswers;
pub use replicate::JournalReplicator;
pub use rollback::RollbackOptions;
pub use run::{Engine, RunOutcome, SharedJournal, lock_journal};
pub use safeguards::Safeguards;
pub use undo::Undo;
