//! The interfaces that actions and operations implement, and that the engine calls.

mod action;
mod kind;
mod manual;
mod operation;
mod progress;

pub use action::{Action, Evidence, Observation, Outcome};
pub use kind::{ActionKind, Property, UndoRole};
pub use manual::ManualStep;
pub use operation::{Command, OldData, Operation, Profile, RunKind, Service};
pub use progress::{Progress, Started, platform_of};
