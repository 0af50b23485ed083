//! The Kubernetes platform: a release of the chart, reached through the API server alone.
//!
//! It may use `platform` and the crates below that. Only the program uses it.

mod api;
mod automation;
mod backups;
mod clients;
mod inspect;
mod lock;
mod network;
mod platform;
mod pods;
mod release;
mod repairs;
mod secrets;
mod trial;
mod volume;

pub use api::client::{Cluster, list_contexts};
pub use lock::earlier_copies::{read_earlier_copies, remove_earlier_copies, save_earlier_copy};
pub use lock::holder::Holder;
pub use lock::journal_copy::{ClusterJournalCopy, Copied, Earlier, read_copy};
pub use lock::lease::{ReleaseLock, ReleaseLockError, holder, lease_name};
pub use lock::owner::LockOwner;
pub use platform::{KubernetesPlatform, Options};
pub use release::driver::DriverKind;
pub use release::listing::{ListedRelease, list_releases};
