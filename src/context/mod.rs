//! The context of actions and checks: platform, keys, and facts of earlier actions.

mod addresses;
mod arguments;
mod auto_seal;
mod backups;
mod cluster_address;
mod configuration;
mod contents;
mod copies;
mod error;
mod estimate;
mod external;
mod facts;
mod hand_copy;
pub(crate) mod interrupt;
mod kept_writes;
mod keys;
pub(crate) mod last_copy;
mod made_token;
mod majority;
mod member_health;
mod members;
mod mount_answers;
mod namespaces;
mod origin;
mod outage_end;
mod overwrite;
pub(crate) mod own_lock;
mod remedy;
mod repair;
mod request;
mod run_context;
mod schedule;
pub(crate) mod sealed_source;
mod situation;
mod source_server;
mod standbys;
mod stores;
mod survey;
pub mod token;
mod unseals;

pub(crate) use addresses::{TestedAddresses, UsedAddresses};
pub(crate) use arguments::{
    ACCEPT, FROM_BACKUP, GONE, IMAGE, LOSE_AUDIT, LOSE_ENTRIES, LOSE_WRITES, LOSE_WRITES_OF,
    OVERWRITE, RunArguments, RunHistory, TOKEN_OUT, WaitingRun,
};
pub(crate) use auto_seal::{AutoSeal, AwaitedPromotion};
pub(crate) use backups::{BACKUP_SNAPSHOT, KnownBackup, MEMBER_STORES, RETURN_POINT};
pub use cluster_address::ClusterAddress;
pub(crate) use configuration::{read_namespaces, read_namespaces_with, read_tables};
pub(crate) use contents::CheckedContents;
pub use error::{Error, Result};
pub(crate) use error::{bail, ensure};
pub use estimate::{EstimateBuilder, SLEEP, Timings};
pub(crate) use external::{ConsulPrefix, CountedRows, ExternalStorage, StorageLock};
pub use facts::*;
pub(crate) use hand_copy::{HandCopy, hash_as_files};
pub(crate) use interrupt::{CTRL_C, Interrupt};
pub use keys::{Keys, ROOT_TOKEN, UNSEAL_KEY, decode_share, read_shares};
pub(crate) use made_token::{EndedToken, MADE_TOKEN, MadeToken};
pub(crate) use majority::ask_all;
pub use member_health::MemberHealth;
pub(crate) use member_health::{FALSE_LEADER, ask_quorum, is_false_leader, observe_member_health};
pub(crate) use mount_answers::{MountAnswers, START_PLUGIN};
pub(crate) use namespaces::{MountedPlugin, Namespaces, UNSEAL_NAMESPACE, name_all};
pub use origin::{CheckGroup, DataOrigin};
pub(crate) use overwrite::{GIVE_UP_DATA, OverwritePlan, PLAN_OVERWRITE};
pub use remedy::Remedy;
pub(crate) use repair::{
    ChosenStore, Diagnosis, EXAMINE_MEMBERS, GivenUpFiles, INDEX_GAP, MemberStore, RecoveredIndex,
    StoreDetails, describe_damage, format_gone,
};
pub(crate) use request::{
    Achievement, CheckedCluster, FormerImage, FormerShares, LeaderGap, NewShares, RestartFindings,
    RetiredShares, ReturnPoint, RolledMembers, SilentMounts, TriedChange, VerifiedKeys, name_image,
};
pub use request::{KeyRequest, Request};
pub use run_context::{
    ADD_MEMBERS, API_LIMIT, CLUSTER_SNAPSHOT, CONVERTED_DIRECTORY, ChildNamespaces, Context,
    CopyWaiter, DATA_ACTIONS, JOIN_CLUSTER, Marker, Readiness, RepositorySource, STORE_KEYS,
    SnapshotSource,
};
pub(crate) use run_context::{KEPT_INPUT, blocking, free_bytes};
pub(crate) use schedule::{FollowedSchedule, ScheduleBranch, ScheduleTask, TriedSchedule};
pub(crate) use situation::{Breakage, Cure, Fault, Problem, SPARE_BYTES, Situation, diagnose};
pub(crate) use source_server::observe_source_server;
pub use source_server::{NO_FILE_STORAGE, SourceServer, lacks_file_storage};
pub(crate) use stores::{LeftBehind, VolumeStores};
pub(crate) use survey::{
    ConnectionResult, FOLLOW_LIMIT, MemberSurvey, ProcessState, Survey, is_set_back,
};
pub(crate) use unseals::{RaftLog, UNSEALED_TWICE};
