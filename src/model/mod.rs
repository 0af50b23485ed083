//! Plain data and helpers that several layers share. This layer imports nothing of this crate.

mod blocking;
mod cluster_address;
mod counted;
mod invocation;
mod meter;
mod run;
mod shell;
mod target;

pub(crate) use blocking::spawn_blocking;
pub use cluster_address::ClusterAddress;
pub(crate) use cluster_address::strip_scheme;
pub(crate) use counted::counted;
pub(crate) use invocation::{
    CALLER, Invocation, KeysUse, Reach, RemoteCaller, Syntax, UNTIL_ACTION, list_commands,
};
pub use meter::{Meter, SharedMeter, SilentMeter, Unit};
pub(crate) use run::RESOLVE_HAZARD;
pub use run::{
    ActionStatus, CheckStatus, Failure, Finding, Impact, Mode, ParityCounts, StepStatus,
};
pub use shell::{kubectl, quote};
pub use target::{StorageKind, Target, parse_version};
pub(crate) use target::{is_same_series, read_version, without_build};
