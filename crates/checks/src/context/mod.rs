//! The context of actions and checks: platform, keys, and facts of earlier actions.

mod addresses;
mod auto_seal;
mod backups;
mod client_request;
mod cluster_address;
mod configuration;
mod contents;
mod copies;
mod error;
mod estimate;
mod external;
mod facts;
mod hand_copy;
mod inputs;
pub mod interrupt;
mod kept_writes;
mod keys;
pub mod last_copy;
mod leader;
mod made_token;
mod majority;
mod member_health;
mod members;
mod mount_answers;
mod namespaces;
mod offline;
mod origin;
mod outage_end;
mod overwrite;
pub mod own_lock;
mod repair;
mod request;
mod run_context;
mod schedule;
pub mod sealed_source;
mod situation;
mod source_server;
mod standbys;
mod stores;
mod survey;
pub mod token;
mod unseals;

pub use addresses::{TestedAddresses, UsedAddresses};
pub use auto_seal::{AutoSeal, AwaitedPromotion};
pub use backups::{BACKUP_SNAPSHOT, KnownBackup, MEMBER_STORES, RETURN_POINT};
pub use baoctl_core::model::Remedy;
pub use client_request::{CLIENT_REQUEST, ClientAnswer, RequestFailure};
pub use cluster_address::{ClusterAddress, connect_cluster};
pub use configuration::{read_namespaces, read_namespaces_with, read_tables};
pub use contents::CheckedContents;
pub use error::{Error, Result, bail, ensure};
pub use estimate::{EstimateBuilder, SLEEP, Timings};
pub use external::{ConsulPrefix, CountedRows, ExternalStorage, StorageLock};
pub use facts::*;
pub(crate) use hand_copy::HandCopy;
pub use hand_copy::hash_as_files;
pub use inputs::{
    FROM_BACKUP, Form, GONE, Input, LOSE_ENTRIES, LOSE_WRITES, LOSE_WRITES_OF, OVERWRITE, Printed,
    RepositorySource, RunHistory, RunInputs, Sent, SnapshotSource, TOKEN_OUT, WaitingRun,
};
pub use interrupt::{CTRL_C, Interrupt};
pub use keys::{
    KEYS_MISMATCH, Keys, ROOT_TOKEN, UNSEAL_KEY, decode_share, read_keys_file, read_shares,
};
pub use made_token::{EndedToken, MADE_TOKEN, MadeToken};
pub use majority::ask_all;
pub(crate) use member_health::{FALSE_LEADER, is_false_leader};
pub use member_health::{MemberHealth, ask_quorum, observe_member_health};
pub use mount_answers::{MountAnswers, START_PLUGIN};
pub(crate) use namespaces::MountedPlugin;
pub use namespaces::{Namespaces, UNSEAL_NAMESPACE, name_all};
pub use offline::OfflineRun;
pub use origin::{CheckGroup, DataOrigin};
pub use overwrite::{GIVE_UP_DATA, OverwritePlan, PLAN_OVERWRITE, SAVE_LAST_WRITES};
pub use repair::{
    ChosenStore, Diagnosis, EXAMINE_MEMBERS, GivenUpFiles, INDEX_GAP, MemberStore, RecoveredIndex,
    StoreDetails, describe_damage, format_gone,
};
pub use request::{
    Achievement, CheckedCluster, FormerImage, FormerShares, KeyRequest, LeaderGap, NewShares,
    Request, RestartFindings, RetiredShares, ReturnPoint, RolledMembers, SilentMounts, TriedChange,
    TriedSettings, VerifiedKeys, name_image,
};
pub use run_context::{
    ADD_MEMBERS, API_LIMIT, CLUSTER_SNAPSHOT, CONVERTED_DIRECTORY, ChildNamespaces, Context,
    CopyWaiter, DATA_ACTIONS, JOIN_CLUSTER, KEPT_INPUT, Marker, Readiness, STORE_KEYS, blocking,
    free_bytes,
};
pub use schedule::{FollowedSchedule, ScheduleBranch, ScheduleTask, TriedSchedule};
pub(crate) use situation::SPARE_BYTES;
pub use situation::{Breakage, Cure, Fault, Problem, Situation, diagnose};
pub use source_server::{NO_FILE_STORAGE, SourceServer, lacks_file_storage, observe_source_server};
pub use stores::{LeftBehind, VolumeStores};
pub use survey::{
    ConnectionResult, FOLLOW_LIMIT, MemberSurvey, ProcessState, Survey, find_set_back, is_set_back,
};
pub use unseals::{RaftLog, UNSEALED_TWICE};
