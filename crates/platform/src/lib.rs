//! What a platform must do, as one trait per role, and the logic that platforms and Git share.
//!
//! [`config`] reads and edits a server's configuration, and [`chart`] the values of the chart.
//! It may use `core`, `storage` and `bao`, and no library for Kubernetes.

mod addresses;
mod automation;
mod backups;
pub mod certificate;
pub mod chart;
mod clients;
pub mod config;
mod deployments;
mod error;
pub mod external;
pub mod image;
pub mod live_store;
pub mod migration;
mod network;
pub mod next_start;
pub mod pebbledb;
mod release;
mod repairs;
pub mod retention;
mod rollback;
pub mod schedule;
pub mod scratch;
mod secrets;
mod servers;
pub mod settings;
pub mod standbys;
pub mod start_inputs;
pub mod stores;
mod surroundings;
mod volumes;

use std::path::Path;

use async_trait::async_trait;

pub use addresses::{AddressRole, ClientAddress, Endpoint};
pub use automation::{Automation, AutomationControl, JobState, Jobs, ReleaseMaker, SuspendedBy};
pub use backups::{BackupSystem, Backups};
pub use clients::{Client, Clients, FoundClients, name_some};
pub use deployments::Deployments;
pub use error::{Error, Result};
pub use network::{ClosedServices, Network};
pub use pebbledb::{PEBBLEDB_LOCK, is_pebbledb_file};
pub use release::{
    AUTOPILOT_INTERVALS, ClientService, ClusterRelease, LEAST_PEERS, PreviousRelease, RaftSwitch,
    Release, ReleaseChange, ReleaseControl, SwitchPlan, describe_unseal, find_auto_seal,
};
pub use repairs::{RaftFiles, RaftRevision, Repairs, ReturnToRaft};
pub use rollback::RollbackKeeper;
pub use schedule::{Schedule, ScheduledJob, Scheduler};
pub use scratch::{ScratchOptions, ScratchServer, StartedScratch, TriedTarget};
pub use secrets::{SecretData, SecretName, Secrets, UNSEAL_KEY};
pub use servers::{Instance, Servers};
pub use settings::{
    KEPT_SETTINGS, NewSeal, SealStage, ServerChange, ServerSettings, TransitAccess,
};
pub use stores::{FoundStore, SourceDirectory, Stores};
pub use surroundings::Surroundings;
pub use volumes::{CHANGED_FILES, StagedData, Volume, Volumes};

use baoctl_core::journal::Armed;
use baoctl_core::model::{ClusterAddress, Finding, Target};

/// The traits of a platform, for code that calls a certain kind of platform.
///
/// A `dyn Platform` needs none of them imported.
pub mod prelude {
    pub use crate::{
        AutomationControl, Backups, Clients, Jobs, Network, Platform, ReleaseControl,
        ScratchServer, Secrets, Servers, Volumes,
    };
}

/// The release's servers and all that belongs to them.
///
/// Each method that changes something needs an [`Armed`], and may be called again after a crash.
#[async_trait]
pub trait Platform:
    Servers
    + Volumes
    + ReleaseControl
    + Secrets
    + ScratchServer
    + AutomationControl
    + Jobs
    + Clients
    + Backups
    + Network
{
    /// Returns the target of the run.
    fn target(&self) -> Target;
    /// Returns the address of the source's API, for people.
    fn address(&self) -> String;
    /// Returns the directory for the run's own files. It is created with mode 0700 on first use.
    fn run_dir(&self) -> &Path;

    /// True if the source is stopped as soon as it is sealed, so that no program can unseal it.
    ///
    /// Elsewhere a controller would start it again.
    fn stops_sealed_source(&self) -> bool {
        false
    }
    /// True if baoctl has only the server's configuration and data, and neither starts nor sees it.
    fn is_offline(&self) -> bool {
        false
    }
    /// Refuses an offline server whose Raft store shows that it runs.
    fn check_is_stopped(&self) -> Result<()> {
        Ok(())
    }
    /// True if the platform's own API answers. Without it, nothing is known of the servers.
    async fn answers(&self) -> bool {
        true
    }
    /// Checks what only this platform knows about: permissions, images, networks.
    async fn inspect(&self) -> Result<Vec<Finding>> {
        Ok(Vec::new())
    }
    /// Checks what keeps the new cluster available and audited. It only reads.
    ///
    /// `answering` are the members that have just answered an authenticated request by themselves.
    async fn inspect_guard_rails(&self, _answering: &[String]) -> Result<Vec<Finding>> {
        Ok(Vec::new())
    }
    /// Returns the source's API as other machines reach it; `None` if none of them may join.
    fn cluster_address(&self) -> Result<Option<ClusterAddress>> {
        Ok(None)
    }
    /// Returns what a survey and a repair need; `None` if the platform does not have it.
    fn repairs(&self) -> Option<&dyn Repairs> {
        None
    }
    /// Returns what runs backups on a schedule; `None` if the platform does not have it.
    fn scheduler(&self) -> Option<&dyn Scheduler> {
        None
    }
    /// Returns what finds other stores on a volume; `None` if the platform does not have it.
    fn stores(&self) -> Option<&dyn Stores> {
        None
    }
    /// Returns what checks the objects around a cluster; `None` if the platform does not have it.
    fn surroundings(&self) -> Option<&dyn Surroundings> {
        None
    }
    /// Returns what protects the release from later deployments; `None` if the platform does not have it.
    fn deployments(&self) -> Option<&dyn Deployments> {
        None
    }
    /// Returns an option of an external storage's stanza, if it is set.
    async fn read_storage_option(&self, _name: &str) -> Result<Option<String>> {
        Ok(None)
    }
    /// Lists the temporary pods, Jobs and servers of runs that still exist.
    async fn leftovers(&self) -> Result<Vec<String>>;
    /// Removes all [`Platform::leftovers`].
    async fn remove_leftovers(&self, armed: &Armed) -> Result<()>;
}
