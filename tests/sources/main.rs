//! Checks of the source code and of generated files.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "it is all test"
)]

mod armed;
mod commands;
mod generated;
mod layers;
mod manual;
mod words;

use baoctl_testkit::printed;
