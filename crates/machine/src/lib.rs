//! The platforms whose servers run on this machine: [`host`] for the service of a systemd unit or a
//! container, and [`local`] for the processes of rehearsals and tests.
//!
//! It may use `platform` and the crates below that. Only the program uses it.

pub mod host;
pub mod local;
