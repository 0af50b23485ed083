//! The events of a run, which the terminal, the log and the JSON output show.

mod events;
mod findings;
mod observer;

pub use events::{
    Banner, Event, Level, OutageEstimate, Plan, PlannedAction, PlannedStep, RolledBack,
    StepSummary, Summary, TimedEvent,
};
pub use findings::Findings;
pub use observer::{
    Answer, ApprovedBy, AutoApprove, Confirmation, Fanout, Observer, Operator, Question,
};
