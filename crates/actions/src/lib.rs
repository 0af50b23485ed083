//! What a run can do: each [`action`], the [`runbook`] that orders them, and the [`operation`] that
//! says what a runbook means.
//!
//! It may use `checks` and the crates below that, but neither `engine` nor a particular platform.

pub mod action;
pub mod operation;
pub mod runbook;
