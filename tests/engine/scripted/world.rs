//! The simulated cluster: members with volumes and servers, release, Secrets and time.

use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use baoctl_bao::decode_share;
use baoctl_core::model::StorageKind;
use baoctl_platform::{Automation, SecretData, SecretName};
use baoctl_storage::shamir::combine_shares;
use base64_simd::STANDARD;
use tokio::time::Instant;
use uuid::Uuid;

use super::data_dir::{self, Entries};
use super::native;
use super::raft::{Group, PendingRestore, RaftFiles};
use super::server::Server;
use super::serving::Serving;

pub const MEMBERS: [&str; 3] = ["openbao-0", "openbao-1", "openbao-2"];
/// The members of the largest release.
pub const ALL_MEMBERS: [&str; 5] = [MEMBERS[0], MEMBERS[1], MEMBERS[2], "openbao-3", "openbao-4"];
pub const SCRATCH: &str = "scratch";
/// An entry that only the other cluster has.
pub const NEW_SECRET: &str = "logical/new-secret";
/// An entry that marks a store as one that nothing can open.
const DAMAGE: &str = "damage";
/// The platform's CronJob that saves Raft snapshots.
pub const BACKUP_JOB: &str = "nightly";

/// The keys of one cluster.
#[derive(Debug, Clone)]
pub struct KeySet {
    pub name: String,
    pub cluster_id: String,
    pub shares: Vec<String>,
    pub threshold: usize,
    pub token: String,
}

impl KeySet {
    /// Makes shares of polynomials that are constant, so that they are the same in each run.
    pub fn new(name: &str, shares: u32, threshold: u32) -> Self {
        let share = |x: u32| {
            let coordinate = u8::try_from(x).ok().filter(|_| shares > 1);
            // A share of several has 33 bytes, as that of a real server.
            let length = if shares > 1 { 32 } else { 11 };
            let share = format!("{name:x<length$}").into_bytes().into_iter();
            STANDARD.encode_to_string(share.chain(coordinate).collect::<Vec<u8>>())
        };
        Self {
            name: name.to_owned(),
            cluster_id: format!("cluster-{name}"),
            shares: (1..=shares).map(share).collect(),
            threshold: threshold as usize,
            token: format!("{name}-token"),
        }
    }

    /// True if these shares are the key, in whatever number.
    pub fn is_opened_by<'a>(&self, given: impl IntoIterator<Item = &'a String>) -> bool {
        let key = |shares: Vec<&String>| {
            let shares = shares.into_iter();
            let shares: Vec<_> = shares
                .filter_map(|it| decode_share(&it.clone().into()))
                .collect();
            combine_shares(&shares)
        };
        key(given.into_iter().collect()) == key(self.shares.iter().collect())
    }
}

/// Something that goes wrong once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mishap {
    /// The leader dies while it restores the snapshot: no follower gets it.
    LeaderDies,
    /// A follower misses the restore, and dies when the others have sealed themselves.
    FollowerDies,
    /// A follower misses the restore, and continues with the temporary data.
    FollowerMisses,
    /// A follower misses the restore, and answers nothing from then on.
    FollowerHangs,
}

/// A member with its volume.
#[derive(Default)]
pub struct Member {
    pub raft: Option<RaftFiles>,
    pub aside: Vec<(String, RaftFiles)>,
    /// An unfinished migration is in a directory that no server reads.
    pub migrating: bool,
    /// Its node is dead, so that no program reaches its volume.
    pub is_lost: bool,
    pub server: Option<Server>,
}

pub struct Release {
    pub storage: StorageKind,
    pub replicas: u32,
    pub revision: u32,
}

#[allow(clippy::struct_excessive_bools)] // Each is a fact of its own.
pub struct World {
    /// The source's data directory.
    pub data: PathBuf,
    pub members: BTreeMap<String, Member>,
    /// The storage of the release at the start of the run.
    pub source: StorageKind,
    pub release: Release,
    pub secrets: HashMap<SecretName, SecretData>,
    pub key_sets: Vec<KeySet>,
    pub groups: BTreeMap<u32, Group>,
    pub mishap: Option<Mishap>,
    /// Kinds with an additional engine, an auth method and a policy.
    pub more_mounts: Vec<&'static str>,
    /// The first member exits when it starts on Raft.
    pub fails_on_raft: bool,
    /// The source refuses to be sealed.
    pub refuses_seals: bool,
    /// A program outside the release unseals the source at once.
    pub has_unsealer: bool,
    /// The only member that clients reach; `None` if it is every member.
    pub route: Option<String>,
    /// The Service leads to no member.
    pub is_closed: bool,
    /// A cluster without the data was unsealed within clients' reach.
    pub has_refused_tokens: bool,
    /// The run whose policy lets the members reach each other.
    pub ports_opened_by: Option<Uuid>,
    /// `None` on a platform without schedules.
    pub schedule: Option<super::ScheduleState>,
    /// The pods of a network test run.
    pub tests_network: bool,
    /// A job of the release, until it is suspended.
    pub job: Automation,
    /// The copied Jobs: when they started, and whether they fail.
    pub jobs: BTreeMap<String, (Instant, bool)>,
    /// The names of all copied Jobs, in order.
    pub created_jobs: Vec<String>,
    /// A new Job fails.
    pub job_fails: bool,
    /// How often the client was synced.
    pub syncs: u32,
    /// The source has no mounts, auth methods and policies of its own.
    pub bare: bool,
    /// Standbys redirect reads to the leader (`disable_standby_reads`).
    pub standbys_redirect: bool,
    /// The member whose pod is deleted, while its server still answers the others.
    pub terminating: Option<&'static str>,
    /// The remaining lifetime of the source's token.
    pub token_left: Duration,
    /// A hook beside each server unseals it with the key in the release's Secret.
    pub hooked: bool,
    /// Each server unseals itself when it starts or joins.
    pub auto_seal: bool,
    /// Dangerous calls and states.
    pub violations: Vec<String>,
    /// The source has a child namespace.
    pub namespaced: bool,
    /// The source's tables and keyring are encrypted, as a server's are.
    is_encrypted: bool,
    /// The directories beside the source's data that `--keep-writes` has made.
    pub beside_data: Vec<String>,
    /// The release was upgraded to a version without file storage.
    pub upgraded: bool,
    /// The release was switched to Raft without the data, and another cluster serves.
    pub replaced: bool,
    /// The source on Raft moves to another release, and so stops.
    pub may_stop: bool,
    /// Number of accepted restores, by the cluster that they replaced.
    pub restores: BTreeMap<String, u32>,
    /// Number of inits of members.
    pub inits: u32,
    /// Set for a cluster whose version, seal or keys change.
    pub serving: Option<Serving>,
    pub(super) pending_restores: Vec<PendingRestore>,
    /// The expected files of the data directory, without the migration lock.
    baseline: BTreeMap<PathBuf, Vec<u8>>,
    counter: u64,
}

impl World {
    /// Creates a serving source on file storage, and nothing else.
    pub fn new(directory: &Path, shares: u32, threshold: u32) -> Self {
        let data = directory.join("data");
        let old = KeySet::new("old", shares, threshold);
        data_dir::plant(&data, &data_dir::source(&old.name));
        let secret = SecretData::from([
            ("unseal-key".to_owned(), old.shares.join("\n").into()),
            ("root-token".to_owned(), old.token.clone().into()),
        ]);
        let mut world = Self {
            baseline: data_dir::files(&data),
            data,
            members: MEMBERS
                .map(|name| (name.to_owned(), Member::default()))
                .into(),
            source: StorageKind::File,
            release: Release {
                storage: StorageKind::File,
                replicas: 1,
                revision: 1,
            },
            secrets: HashMap::from([(SecretName::Unseal, secret)]),
            key_sets: vec![old],
            groups: BTreeMap::new(),
            mishap: None,
            more_mounts: Vec::new(),
            fails_on_raft: false,
            refuses_seals: false,
            has_unsealer: false,
            route: None,
            is_closed: false,
            has_refused_tokens: false,
            ports_opened_by: None,
            schedule: None,
            tests_network: false,
            job: Automation {
                kind: "CronJob".to_owned(),
                namespace: "vault".to_owned(),
                name: "set-up".to_owned(),
                suspended: None,
                busy: false,
                reconciles: false,
                obstacle: None,
                patch: serde_json::Value::Null,
                command: String::new(),
            },
            jobs: BTreeMap::new(),
            created_jobs: Vec::new(),
            job_fails: false,
            syncs: 0,
            bare: false,
            standbys_redirect: false,
            terminating: None,
            token_left: Duration::from_hours(12),
            hooked: false,
            auto_seal: false,
            violations: Vec::new(),
            namespaced: false,
            is_encrypted: false,
            beside_data: Vec::new(),
            upgraded: false,
            replaced: false,
            may_stop: false,
            restores: BTreeMap::new(),
            inits: 0,
            serving: None,
            pending_restores: Vec::new(),
            counter: 0,
        };
        world.start(MEMBERS[0]).unwrap();
        world.server_mut(MEMBERS[0]).unwrap().open = Some("old".to_owned());
        world
    }

    /// Creates a release that has never run, with the keys of another one.
    pub fn empty(directory: &Path) -> Self {
        let mut world = Self::new(directory, 1, 1);
        world.stop(MEMBERS[0]);
        fs::remove_dir_all(&world.data).unwrap();
        fs::create_dir(&world.data).unwrap();
        world.baseline.clear();
        world
    }

    /// Creates a release that has never run, with the keys of a lost Raft cluster.
    pub fn lost(directory: &Path) -> Self {
        let mut world = Self::empty(directory);
        world.use_native_key();
        world
    }

    /// Gives the source a key that opens entries without a server.
    fn use_native_key(&mut self) {
        let share = hex::encode(native::SHARE);
        let secret = self.secrets.get_mut(&SecretName::Unseal).unwrap();
        secret.insert("unseal-key".to_owned(), share.clone().into());
        self.key_sets[0].shares = vec![share];
    }

    /// Upgrades the release to a version without file storage, which ends the source's server.
    pub fn upgrade(&mut self) {
        self.upgraded = true;
        self.leave_data();
    }

    /// Switches the release to Raft without its data. Another cluster is initialised, its key is
    /// written over the old one, and a client uses it.
    pub fn replace(&mut self) {
        self.replaced = true;
        self.leave_data();
        self.release.storage = StorageKind::Raft;
        let first = MEMBERS[0];
        self.start(first).unwrap();
        let keys = self.init(first, 1, 1).unwrap();
        self.unseal(first, &keys.shares[0]).unwrap();
        let secret = self.secrets.get_mut(&SecretName::Unseal).unwrap();
        secret.insert("unseal-key".to_owned(), keys.shares.join("\n").into());
        secret.insert("root-token".to_owned(), keys.token.into());
        self.write_to_cluster(NEW_SECRET);
        self.has_refused_tokens = false;
    }

    /// Stops the source for good. Its data can be read without it.
    fn leave_data(&mut self) {
        self.stop(MEMBERS[0]);
        self.encrypt_data();
    }

    /// Gives the source data that can be read without a server.
    pub fn encrypt_data(&mut self) {
        self.is_encrypted = true;
        self.use_native_key();
        data_dir::plant(&self.data, &self.data_entries());
        self.accept_data();
    }

    /// Takes the data directory as it is now for the expected one.
    pub fn accept_data(&mut self) {
        self.baseline = data_dir::files(&self.data);
    }

    /// Encrypts the rows of the mount tables, which the simulated leader has left plain.
    pub fn encrypt_rows(&mut self) {
        self.cluster_entries().for_each(native::encrypt_rows);
    }

    /// Takes the token from the operator.
    pub fn remove_token(&mut self) {
        self.secrets
            .get_mut(&SecretName::Unseal)
            .unwrap()
            .remove("root-token");
    }

    /// Adds a child namespace to the source.
    pub fn add_namespace(&mut self) {
        self.namespaced = true;
        data_dir::plant(&self.data, &data_dir::child());
        self.baseline = data_dir::files(&self.data);
    }

    pub fn next(&mut self) -> u64 {
        self.counter += 1;
        self.counter
    }

    /// Applies everything that is due by now.
    pub fn tick(&mut self) {
        let now = Instant::now();
        let drained = self.members.values_mut().any(|member| {
            let server = member.server.as_mut();
            server.is_some_and(|server| server.drained.take_if(|due| *due <= now).is_some())
        });
        if drained {
            self.drain();
        }
        self.restore_due(now);
        self.challenge(now);
        if self.serving.is_some() {
            self.unseal_due(now);
        } else {
            self.hook();
        }
        self.elect(now);
    }

    /// Writes what the source still had to write when it was sealed.
    pub fn drain(&mut self) {
        let key = "core/wal/drained";
        data_dir::put(
            &self.data,
            key,
            &baoctl_storage::data_dir::encode(b"last words"),
        );
        let path = data_dir::file_of(&self.data, key);
        self.baseline.insert(path.clone(), fs::read(path).unwrap());
    }

    /// Serves the data from one voter on Raft, and no data directory.
    pub fn serve_from_raft(&mut self) {
        self.stop(MEMBERS[0]);
        let mut entries = self.data_entries();
        data_dir::lead(&mut entries);
        fs::remove_dir_all(&self.data).unwrap();
        fs::create_dir(&self.data).unwrap();
        self.baseline.clear();
        self.source = StorageKind::Raft;
        self.release.storage = self.source;
        let group = self.found(MEMBERS[0]);
        self.member_mut(MEMBERS[0]).raft = Some(RaftFiles {
            group: Some(group),
            entries: Arc::new(entries),
        });
        self.start(MEMBERS[0]).unwrap();
        self.server_mut(MEMBERS[0]).unwrap().open = Some("old".to_owned());
        self.groups.get_mut(&group).unwrap().leader = Some(MEMBERS[0].to_owned());
    }

    /// Serves the data from all members on Raft, as the source of another release.
    pub fn serve_from_all(&mut self) {
        self.serve_from_raft();
        self.use_native_key();
        self.may_stop = true;
        self.release.replicas = 3;
        let group = self.group_id(MEMBERS[0]).unwrap();
        let entries = Arc::new(native::entries(&self.key_set("old")));
        for name in MEMBERS {
            self.member_mut(name).raft = Some(RaftFiles {
                group: Some(group),
                entries: entries.clone(),
            });
            self.start(name).unwrap();
            self.server_mut(name).unwrap().open = Some("old".to_owned());
            let peers = &mut self.groups.get_mut(&group).unwrap().peers;
            peers.insert(name.to_owned(), None);
        }
    }

    /// Returns the entries of the source: those of its data directory, or of its newest store.
    pub fn newest_entries(&self) -> Entries {
        let stores = self.members.values().filter_map(|it| it.raft.as_ref());
        let newest = stores.max_by_key(|files| files.entries.len());
        newest.map_or_else(|| self.data_entries(), |files| (*files.entries).clone())
    }

    /// True if a member leads.
    pub fn is_served(&self) -> bool {
        MEMBERS.iter().any(|name| self.is_active(name))
    }

    /// Writes an entry that no other member has got.
    pub fn write_to_member(&mut self, name: &str, key: &str) {
        let files = self.member_mut(name).raft.as_mut().unwrap();
        Arc::make_mut(&mut files.entries).insert(key.to_owned(), b"written".to_vec());
    }

    /// Damages a member's store, which ends its server.
    pub fn damage(&mut self, name: &str) {
        self.stop(name);
        self.write_to_member(name, DAMAGE);
    }

    pub fn is_damaged(&self, name: &str) -> bool {
        let files = self.member(name).raft.as_ref();
        files.is_some_and(|it| it.entries.contains_key(DAMAGE))
    }

    /// Moves the source's data into a `pebbledb` store.
    pub fn keep_in_pebbledb(&mut self) {
        self.source = StorageKind::Pebbledb;
        self.release.storage = self.source;
        self.server_mut(MEMBERS[0]).unwrap().storage = self.source;
    }

    /// Writes an entry as a client of the source.
    pub fn write_to_source(&mut self, key: &str) {
        assert!(
            self.is_active(MEMBERS[0])
                && self.server(MEMBERS[0]).unwrap().storage != StorageKind::Raft
        );
        data_dir::put(
            &self.data,
            key,
            &baoctl_storage::data_dir::encode(b"written"),
        );
        let path = data_dir::file_of(&self.data, key);
        self.baseline.insert(path.clone(), fs::read(path).unwrap());
    }

    /// Writes an entry as a client of the new cluster.
    pub fn write_to_cluster(&mut self, key: &str) {
        for entries in self.cluster_entries() {
            entries.insert(key.to_owned(), b"written".to_vec());
        }
    }

    /// Deletes an entry as a client of the new cluster.
    pub fn delete_from_cluster(&mut self, key: &str) {
        for entries in self.cluster_entries() {
            entries.remove(key);
        }
    }

    fn cluster_entries(&mut self) -> impl Iterator<Item = &mut Entries> {
        let stores = self.members.values_mut().filter_map(|it| it.raft.as_mut());
        stores.map(|files| Arc::make_mut(&mut files.entries))
    }

    /// True when the source's data directory is as its server left it.
    pub fn data_is_unchanged(&self) -> bool {
        let has_store = |it: &Member| it.raft.is_some() && it.aside.is_empty();
        data_dir::files(&self.data) == self.baseline
            && (!self.may_stop || self.members.values().all(has_store))
    }

    /// Returns the entries of the data directory.
    pub fn data_entries(&self) -> Entries {
        let mut entries = if self.is_encrypted {
            native::source(&self.key_set("old"))
        } else {
            data_dir::source("old")
        };
        if self.namespaced {
            entries.extend(data_dir::child());
        }
        let drained = "core/wal/drained";
        if data_dir::file_of(&self.data, drained).exists() {
            entries.insert(drained.to_owned(), b"last words".to_vec());
        }
        entries
    }

    pub fn member(&self, name: &str) -> &Member {
        &self.members[name]
    }

    pub fn member_mut(&mut self, name: &str) -> &mut Member {
        self.members.get_mut(name).unwrap()
    }

    pub fn server(&self, name: &str) -> Option<&Server> {
        self.members.get(name)?.server.as_ref()
    }

    pub fn server_mut(&mut self, name: &str) -> Option<&mut Server> {
        self.members.get_mut(name)?.server.as_mut()
    }

    pub fn key_set(&self, name: &str) -> KeySet {
        let mut sets = self.key_sets.iter();
        sets.find(|set| set.name == name).unwrap().clone()
    }

    /// Returns the name of the key set that opens these entries.
    pub fn opened_by(entries: &Entries) -> Option<String> {
        let keyring = entries.get("core/keyring")?;
        // A keyring as a server writes it has no name.
        let named = match keyring.first() {
            Some(0) => entries.get("core/root-key")?,
            _ => keyring,
        };
        let text = String::from_utf8_lossy(named);
        Some(text.split(' ').next()?.to_owned())
    }

    pub fn violation(&mut self, what: impl Into<String>) {
        self.violations.push(what.into());
    }

    /// Starts a member's server with the release's configuration. The error is its last log line.
    pub fn start(&mut self, name: &str) -> Result<(), String> {
        if let Some(serving) = &self.serving {
            return self.start_with(name, serving.settings.clone());
        }
        let storage = if name == SCRATCH {
            StorageKind::Raft
        } else {
            self.release.storage
        };
        let id = self.next();
        match storage {
            StorageKind::File | StorageKind::Pebbledb => {
                if name != MEMBERS[0] {
                    return Err("this volume has no data directory".to_owned());
                }
                if self.upgraded {
                    return Err("unknown storage type file".to_owned());
                }
                if data_dir::file_of(&self.data, data_dir::MIGRATION).exists() {
                    return Err("storage migration in progress".to_owned());
                }
            }
            StorageKind::Raft if self.fails_on_raft && name == MEMBERS[0] => {
                return Err("error initializing service_registration".to_owned());
            }
            StorageKind::Raft if self.is_damaged(name) => {
                return Err("failed to open bolt file: invalid database".to_owned());
            }
            StorageKind::Raft => {
                // A Raft server creates its files as soon as it starts.
                self.member_mut(name).raft.get_or_insert_default();
            }
        }
        let counts = self
            .opens(name, storage)
            .map(|name| self.key_set(&name))
            .map(|set| (set.shares.len(), set.threshold));
        let mut server = Server::new(id, storage, counts);
        server.open = self.opens(name, storage).filter(|_| self.auto_seal);
        self.member_mut(name).server = Some(server);
        Ok(())
    }

    /// Returns the key set that opens the data on a member's volume.
    pub fn opens(&self, name: &str, storage: StorageKind) -> Option<String> {
        match storage {
            StorageKind::File | StorageKind::Pebbledb => {
                let sealed = data_dir::file_of(&self.data, "core/seal-config").exists();
                sealed.then(|| "old".to_owned())
            }
            StorageKind::Raft => Self::opened_by(&self.member(name).raft.as_ref()?.entries),
        }
    }

    /// Stops every member at once. With `come_back` those that ran start again.
    pub fn restart_all(&mut self, come_back: bool) {
        let running = MEMBERS.map(|name| self.server(name).is_some());
        for name in MEMBERS {
            self.stop(name);
        }
        for (name, ran) in MEMBERS.iter().zip(running) {
            if ran && come_back {
                self.start(name).unwrap();
            }
        }
    }

    pub fn stop(&mut self, name: &str) {
        self.interrupt_rotation(name);
        if let Some(server) = self.member_mut(name).server.take()
            && server.drained.is_some()
        {
            self.drain();
        }
        self.elect(Instant::now());
    }
}

/// The simulated duration of each event.
pub const READ_TIME: Duration = Duration::from_millis(1);
pub const CALL_TIME: Duration = Duration::from_millis(5);
pub const DRAIN_TIME: Duration = Duration::from_secs(3);
pub const JOB_TIME: Duration = Duration::from_secs(2);
pub const HOOK_TIME: Duration = Duration::from_secs(1);
