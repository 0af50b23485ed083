//! A cluster on Raft that serves clients while its version, its seal or its keys change.
//!
//! The seal, the keys and the version that has led are entries of the data. So a member that is
//! down keeps those that it had.

mod leader;
mod rotation;
mod seal;
mod settings;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use tokio::time::Instant;

use super::world::{ALL_MEMBERS, MEMBERS, Member, SCRATCH, World};
use rotation::{LastRotation, PendingRotation};
pub use settings::Settings;

pub const OLD_VERSION: &str = "2.6.2";
pub const NEW_VERSION: &str = "2.7.2";
pub const SHAMIR: &str = "shamir";

/// The release of such a cluster, and what its clients know.
#[derive(Default)]
pub struct Serving {
    /// The settings from before the run.
    pub before: Settings,
    /// The settings that a member gets when it starts.
    pub settings: Settings,
    /// The number of writes that clients were told are stored.
    pub acknowledged: u64,
    /// The new version has led the members.
    pub has_new_led: bool,
    /// The operator has agreed to one return to the snapshot.
    pub may_restore: bool,
    /// The number of acknowledged writes before that return.
    pub before_return: u64,
    /// The number of writes that were left after that return.
    pub restored: Option<u64>,
    /// The server with the key of the `transit` seal is down.
    pub is_transit_down: bool,
    /// The file that gets new shares.
    pub key_file: PathBuf,
    last_rotation: Option<LastRotation>,
    /// Members with the new key, and the number of shares and the threshold of the old one.
    stuck: BTreeMap<String, (usize, usize)>,
}

/// The memory of a server of such a cluster.
#[derive(Default)]
pub struct Process {
    /// The settings that it started with.
    pub settings: Settings,
    /// The seal that it migrates the data from, when it leads.
    migrates_from: Option<String>,
    has_migrated: bool,
    /// When it unseals itself, or its hook tries to.
    next_unseal: Option<Instant>,
    /// When it has applied the entries that it missed.
    catches_up: Option<Instant>,
    rotation: Option<PendingRotation>,
}

impl World {
    /// Serves the data from these voters. The first one leads.
    pub fn serve_with(&mut self, voters: usize, settings: Settings) {
        self.serve_from_raft();
        self.release.replicas = u32::try_from(voters).unwrap();
        self.store_seal(MEMBERS[0], &settings.seal, "old");
        self.serving = Some(Serving {
            before: settings.clone(),
            settings,
            ..Serving::default()
        });
        let files = self.member(MEMBERS[0]).raft.clone();
        let group = self.group_id(MEMBERS[0]).unwrap();
        for name in self.voters() {
            let member = Member {
                raft: files.clone(),
                ..Member::default()
            };
            self.members.insert((*name).to_owned(), member);
            self.start(name).unwrap();
            self.server_mut(name).unwrap().open = Some("old".to_owned());
            let peers = &mut self.groups.get_mut(&group).unwrap().peers;
            peers.insert((*name).to_owned(), None);
        }
    }

    pub fn serving(&self) -> &Serving {
        self.serving.as_ref().unwrap()
    }

    pub fn serving_mut(&mut self) -> &mut Serving {
        self.serving.as_mut().unwrap()
    }

    /// Returns the names of the release's members.
    pub fn voters(&self) -> &'static [&'static str] {
        &ALL_MEMBERS[..self.release.replicas as usize]
    }

    pub fn is_open(&self, name: &str) -> bool {
        self.server(name).is_some_and(|it| it.open.is_some())
    }

    fn process(&self, name: &str) -> &Process {
        &self.server(name).unwrap().process
    }

    fn process_mut(&mut self, name: &str) -> &mut Process {
        &mut self.server_mut(name).unwrap().process
    }

    /// Reads an entry of a member's store; empty if there is none.
    fn entry(&self, name: &str, key: &str) -> &str {
        let entries = &self.member(name).raft.as_ref().unwrap().entries;
        entries
            .get(key)
            .map_or("", |it| str::from_utf8(it).unwrap())
    }

    fn put_entry(&mut self, name: &str, key: &str, value: String) {
        let files = self.member_mut(name).raft.as_mut().unwrap();
        Arc::make_mut(&mut files.entries).insert(key.to_owned(), value.into_bytes());
    }

    /// Lets a client write, and checks what must hold after every effect.
    pub fn audit_serving(&mut self) {
        self.write_as_client();
        self.audit_keys();
    }

    /// Panics unless each voter serves all writes with these settings and the newest keys.
    pub fn check_serves_with(&mut self, settings: &Settings) {
        self.tick();
        assert_eq!(self.violations, [""; 0]);
        assert_eq!(self.serving().settings, *settings);
        let leader = self.find_leader().expect("no member leads");
        assert!(
            self.process(leader).rotation.is_none(),
            "a rotation is left"
        );
        assert_eq!(self.count_writes(leader), self.serving().acknowledged);
        let keys = &self.key_sets.last().unwrap().name;
        for name in self.voters() {
            assert!(self.is_open(name), "{name} is down or sealed");
            assert_eq!(self.process(name).settings, *settings, "{name}");
            assert_eq!(self.seal_of_data(name), settings.seal, "{name}");
            assert_eq!(self.keys_of_data(name).name, *keys, "{name}");
        }
        assert_eq!(self.job.suspended, None, "a job is left suspended");
        assert!(!self.members.contains_key(SCRATCH), "scratch is left");
    }
}
