//! The local platform: real `bao server` processes on loopback, for rehearsals and tests.

mod binary;
mod config;
mod data_dir;
mod json;
mod known_version;
mod layout;
mod machine;
mod migrate;
mod own_process;
mod pebbledb;
mod platform;
mod ports;
mod process;
mod protection;
mod relay;
mod release;
mod repairs;
mod sample;
mod sandbox;
mod secrets;
mod servers;
mod settings;
mod staged_data;
pub(super) mod standbys;
mod stores;
mod topology;
mod volume;

pub use binary::find_bao;
pub(super) use config::RaftMember;
pub(super) use known_version::read_version;
pub(super) use layout::{NodeFiles, SCRATCH};
pub(super) use machine::{Machine, Service};
pub(super) use migrate::try_migrate;
pub use platform::{CreateOptions, LocalPlatform, MemberStatus};
pub(crate) use protection::Protection;
pub use sample::{
    Sample, SampleData, SampleOptions, copy_source, keep_keys_of, make_source, verify,
};
pub(crate) use sample::{keep_keys, start_on_copy};
pub(super) use servers::{discard_own_scratch, start_own_scratch};
pub(super) use topology::Member;
pub(super) use volume::NODE_ID;
