//! Names that almost every action uses, among them all facts of the journal.

pub(super) use std::time::Duration;

pub(super) use async_trait::async_trait;
pub(super) use secrecy::SecretString;

pub(super) use super::{Action, Evidence, Observation, Outcome};
pub(super) use baoctl_checks::context::*;
pub(super) use baoctl_core::event::Level;
pub(super) use baoctl_core::journal::{Armed, Mark};
pub(super) use baoctl_core::model::{Remark, StorageKind};
pub(super) use baoctl_platform::SecretName;

/// Formats the calls of a dry run, one per line; variables stand in braces.
///
/// After `if CONDITION =>` there are none unless it holds.
macro_rules! calls {
    (if $applies:expr => $($call:literal),* $(,)?) => {
        if $applies { vec![$(format!($call)),*] } else { Vec::new() }
    };
    ($($call:literal),* $(,)?) => {
        vec![$(format!($call)),*]
    };
}
pub(super) use calls;
