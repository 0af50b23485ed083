//! The built-in runbooks, the validation of runbooks and their documentation.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "it is all test"
)]

mod docs;
mod edited;
mod embedded;
mod errors;
mod hooks;

use baoctl_testkit::journal;
