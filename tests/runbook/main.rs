//! The built-in runbooks, the validation of runbooks and their documentation.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "it is all test"
)]

mod docs;
mod earlier;
mod edited;
mod embedded;
mod errors;
#[path = "../journal/common.rs"]
mod journal;
mod operation;
