//! Runs of a runbook on a target: checks, locks, journal, engine and outcome.
//!
//! The command line and the crash tests both drive a [`RunSession`].

mod accidents;
mod chain;
mod chain_guard;
mod check_rollback;
mod cleanup;
mod cluster_lock;
mod error;
mod failure;
mod finish;
mod guard;
mod hints;
mod inputs;
mod keep_writes;
mod last_keys;
mod lost_journal;
mod members;
mod next_command;
mod outcome;
mod rehearsal;
mod run;
mod runbook;
mod schedule;
mod serving;
mod signals;
mod start;
mod target;
mod token;

pub(crate) use chain::{Chain, ChainRun, Choice, Purpose, RefusedCommand, RollbackObstacle};
pub(crate) use cleanup::CleanupOptions;
pub use error::{CommandError, Exit, OrExit, Result};
pub use finish::describe_max_outage;
pub(crate) use finish::show_error;
pub(crate) use guard::{check_command, lock_run_dir};
pub use guard::{check_no_outage, check_range, check_unlocked};
pub(crate) use lost_journal::check_journal_is_not_lost;
pub use members::{MemberStatus, STOPPED, contradict_journal, find_leader_of_run, observe_members};
pub(crate) use members::{
    describe_cut_off, describe_service, find_serving, has_leader_elsewhere,
    observe_closed_services, try_requests,
};
pub use rehearsal::{KEEP, show_action};
pub use run::{RunCommand, RunIo, RunOptions, RunSession};
pub(crate) use runbook::AFTER_BAD_RUNBOOK;
pub use runbook::{load as load_runbook, load_recorded, load_runbook_of, recorded_voters};
pub use serving::{blocks_new_run, describe_changes};
pub use signals::stop_on_signal;
pub use target::{OpenTarget, TargetFlags, copied_state, join_flags};
