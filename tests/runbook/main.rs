//! The plans of runbooks, as the program makes and shows them.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "it is all test"
)]

mod earlier;
mod operation;
