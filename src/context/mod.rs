//! The context of actions and checks: platform, keys, and facts of earlier actions.

mod addresses;
mod auto_seal;
mod cluster_address;
mod configuration;
mod error;
mod estimate;
mod external;
mod facts;
mod kept_writes;
mod keys;
mod member_health;
mod members;
pub mod migration_lock;
mod namespaces;
mod origin;
mod outage_end;
mod repair;
mod request;
mod run_context;
pub mod sealed_data;
mod source_server;
mod standbys;
pub mod token;
mod unseals;

pub(crate) use addresses::{TestedAddresses, UsedAddresses};
pub(crate) use auto_seal::{AutoSeal, AwaitedPromotion};
pub use cluster_address::ClusterAddress;
pub use configuration::{read_namespaces, read_tables};
pub use error::{Error, Result};
pub(crate) use error::{bail, ensure};
pub use estimate::{EstimateBuilder, SLEEP, Timings};
pub(crate) use external::{ConsulPrefix, ExternalStorage, StorageLock};
pub use facts::*;
pub use keys::{Keys, ROOT_TOKEN, UNSEAL_KEY, decode_share, read_shares};
pub(crate) use member_health::{FALSE_LEADER, has_quorum, is_false_leader};
pub use member_health::{MemberHealth, observe_member_health};
pub(crate) use namespaces::{MountedPlugin, Namespaces, UNSEAL_NAMESPACE, name_all};
pub use origin::{CheckGroup, DataOrigin};
pub(crate) use repair::{
    ChosenStore, Diagnosis, EXAMINE_MEMBERS, GONE, MemberStore, REPAIR_AGAIN, RecoveredIndex,
    format_gone,
};
pub(crate) use request::{
    Achievement, CheckedCluster, FormerImage, FormerShares, IMAGE, LeaderGap, NewShares,
    RestartFindings, RetiredShares, ReturnPoint, RolledMembers, SilentMounts, TriedChange,
    VerifiedKeys, name_image,
};
#[doc(hidden)]
pub use request::{KeyRequest, Request};
pub use run_context::{
    ADD_MEMBERS, API_LIMIT, CLUSTER_SNAPSHOT, CONVERTED_DIRECTORY, ChildNamespaces, Context,
    CopyWaiter, DATA_ACTIONS, JOIN_CLUSTER, Marker, Readiness, RepositorySource, STORE_KEYS,
    SnapshotSource, blocking, free_bytes,
};
pub use source_server::{NO_FILE_STORAGE, SourceServer, lacks_file_storage, observe_source_server};
pub(crate) use unseals::{RaftLog, UNSEALED_TWICE};
