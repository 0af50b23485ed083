//! The context of actions and checks: platform, keys, and facts of earlier actions.

mod addresses;
mod arguments;
mod auto_seal;
mod cluster_address;
mod configuration;
mod error;
mod estimate;
mod external;
mod facts;
pub(crate) mod interrupt;
mod kept_writes;
mod keys;
mod member_health;
mod members;
mod namespaces;
mod origin;
mod outage_end;
pub(crate) mod own_lock;
mod released;
mod remedy;
mod repair;
mod request;
mod run_context;
pub(crate) mod sealed_source;
mod source_server;
mod standbys;
pub mod token;
mod unseals;

pub(crate) use addresses::{TestedAddresses, UsedAddresses};
pub(crate) use arguments::{GONE, IMAGE, RunArguments};
pub(crate) use auto_seal::{AutoSeal, AwaitedPromotion};
pub use cluster_address::ClusterAddress;
pub(crate) use error::{bail, ensure};
pub use estimate::{EstimateBuilder, SLEEP, Timings};
pub(crate) use external::{ConsulPrefix, ExternalStorage, StorageLock};
pub use facts::*;
pub(crate) use interrupt::CTRL_C;
pub(crate) use interrupt::Interrupt;
pub use keys::{Keys, ROOT_TOKEN, UNSEAL_KEY, decode_share, read_shares};
pub use member_health::MemberHealth;
pub(crate) use member_health::{FALSE_LEADER, has_quorum, is_false_leader};
pub(crate) use namespaces::{MountedPlugin, Namespaces, UNSEAL_NAMESPACE, name_all};
pub use origin::{CheckGroup, DataOrigin};
pub use released::{
    Context, Error, Result, blocking, free_bytes, migration_lock, observe_member_health,
    observe_source_server, read_namespaces, read_tables, sealed_data,
};
pub(crate) use remedy::Remedy;
pub(crate) use repair::{
    ChosenStore, Diagnosis, EXAMINE_MEMBERS, MemberStore, RecoveredIndex, format_gone,
};
pub(crate) use request::{
    Achievement, CheckedCluster, FormerImage, FormerShares, LeaderGap, NewShares, RestartFindings,
    RetiredShares, ReturnPoint, RolledMembers, SilentMounts, TriedChange, VerifiedKeys, name_image,
};
#[doc(hidden)]
pub use request::{KeyRequest, Request};
pub use run_context::{
    ADD_MEMBERS, API_LIMIT, CLUSTER_SNAPSHOT, CONVERTED_DIRECTORY, ChildNamespaces, CopyWaiter,
    DATA_ACTIONS, JOIN_CLUSTER, Marker, Readiness, RepositorySource, STORE_KEYS, SnapshotSource,
};
pub use source_server::{NO_FILE_STORAGE, SourceServer, lacks_file_storage};
pub(crate) use unseals::{RaftLog, UNSEALED_TWICE};

/// The crate's own forms of the items in `released`.
pub(crate) mod internal {
    pub(crate) use crate::context::configuration::{read_namespaces, read_tables};
    pub(crate) use crate::context::error::{Error, Result};
    pub(crate) use crate::context::member_health::observe_member_health;
    pub(crate) use crate::context::run_context::{Context, blocking, free_bytes};
    pub(crate) use crate::context::source_server::observe_source_server;
}
