//! The events of a run, which the terminal, the log and the JSON output show.

mod events;
mod observer;

pub use events::{
    ADVICE, Banner, Event, KEPT, Level, OutageEstimate, Plan, PlannedAction, PlannedStep,
    RolledBack, StepSummary, Summary, TASK, TimedEvent,
};
pub use observer::{
    Answer, ApprovedBy, AutoApprove, Confirmation, Fanout, Observer, Operator, Question,
};
