//! Puts a change on a branch, and opens a pull request.

pub mod branch;
pub mod commit;
pub mod pull_request;
mod schedule;
