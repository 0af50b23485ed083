//! Plain data and helpers that several layers share. This layer imports nothing of this crate.

mod blocking;
mod cluster_address;
mod counted;
mod invocation;
mod meter;
mod remark;
mod remedy;
mod run;
mod shell;
mod target;
mod verdict;

pub use blocking::spawn_blocking;
pub use cluster_address::{ClusterAddress, strip_scheme};
pub use counted::counted;
pub use invocation::{CALLER, Invocation, KeysUse, Reach, RemoteCaller, Syntax, UNTIL_ACTION};
pub use meter::{Meter, SharedMeter, SilentMeter, Unit, name_wait, show_waits, tell_of_long_wait};
pub use remark::{Remark, RemarkKind};
pub use remedy::{LOSE_WRITES, Remedy};
pub use run::{
    ActionStatus, CheckStatus, Failure, FailureOutcome, Finding, Impact, Mode, ParityCounts,
    RESOLVE_HAZARD, StepStatus,
};
pub use shell::{kubectl, quote};
pub use target::{
    StorageKind, Target, fits_tag, is_same_series, parse_version, read_version, without_build,
};
pub use verdict::{Verdict, format_accept};
