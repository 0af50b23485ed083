//! Helpers that several test programs share.
//!
//! It may use `platform` and the crates below that. Only tests and benchmarks use it.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::missing_panics_doc,
    reason = "it is all test"
)]

pub mod behaviour;
pub mod commands;
pub mod guide;
pub mod hooks;
pub mod journal;
pub mod later_writes;
pub mod package;
pub mod printed;
pub mod processes;
pub mod released;
pub mod terminal;
