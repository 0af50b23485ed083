//! The interfaces that actions and operations implement, and that the engine calls.

mod action;
mod kind;
mod manual;
mod operation;
mod progress;

pub(crate) use action::{Action, Evidence, Observation, Outcome};
pub(crate) use kind::{ActionKind, Property, UndoRole};
pub use manual::ManualStep;
pub use operation::RunKind;
pub(crate) use operation::{Command, OldData, Operation, Profile, Service};
pub(crate) use progress::{Progress, Started, platform_of};
