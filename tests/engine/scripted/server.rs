//! One running server, and its answers to calls that need no Raft.

use std::sync::Arc;

use baoctl_bao::{Health, SealStatus};
use baoctl_core::model::StorageKind;
use baoctl_platform::SecretName;
use secrecy::ExposeSecret;
use tokio::time::Instant;

use super::data_dir;
use super::raft::RaftFiles;
use super::serving::Process;
use super::world::{DRAIN_TIME, HOOK_TIME, KeySet, MEMBERS, SCRATCH, World};

/// The refusal of a call.
#[derive(Debug)]
pub enum Refusal {
    /// Nothing listens.
    Down,
    /// An error status with its text.
    Status(u16, &'static str),
    /// The leader must be asked.
    Redirect,
    /// No answer in time.
    Late,
}

pub type Answer<T> = Result<T, Refusal>;

/// A running server.
// Its states are independent of each other.
#[allow(clippy::struct_excessive_bools)]
pub struct Server {
    pub id: u64,
    pub storage: StorageKind,
    /// The name of the key set that it is unsealed with.
    pub open: Option<String>,
    /// Shares that the current unseal attempt has.
    pub given: Vec<String>,
    /// Number of shares and threshold, as read at the start or set by an init.
    ///
    /// A restore does not change them.
    pub counts: Option<(usize, usize)>,
    pub started: Instant,
    /// A follower's challenge: the group and the key set that answers it.
    pub challenge: Option<(u32, String)>,
    /// A root token that was generated with its shares.
    pub generated: Option<String>,
    /// It answered its challenge with a wrong key, and repeats that for ever.
    pub poisoned: bool,
    /// It has a whole snapshot, as its log says.
    pub restored: bool,
    /// When it seals itself after a restore.
    pub seals: Option<Instant>,
    /// When it stops for good, after it missed a restore.
    pub dies: Option<Instant>,
    /// It answers nothing.
    pub hangs: bool,
    /// When its last write after a seal is done.
    pub drained: Option<Instant>,
    /// Its settings and its memory, in a cluster whose version, seal or keys change.
    pub process: Process,
}

impl Server {
    pub fn new(id: u64, storage: StorageKind, counts: Option<(usize, usize)>) -> Self {
        Self {
            id,
            storage,
            open: None,
            given: Vec::new(),
            counts,
            started: Instant::now(),
            challenge: None,
            generated: None,
            poisoned: false,
            restored: false,
            seals: None,
            dies: None,
            hangs: false,
            drained: None,
            process: Process::default(),
        }
    }
}

impl World {
    pub(super) fn running(&self, name: &str) -> Answer<&Server> {
        let server = self.server(name).ok_or(Refusal::Down)?;
        if server.hangs {
            return Err(Refusal::Late);
        }
        Ok(server)
    }

    /// Returns the version of the release's servers.
    pub fn version(&self) -> &str {
        match &self.serving {
            Some(serving) => &serving.settings.version,
            None if self.upgraded => "2.7.2",
            None => "2.6.2",
        }
    }

    pub fn seal_status(&self, name: &str) -> Answer<SealStatus> {
        let server = self.running(name)?;
        self.refuse_if_stale(name)?;
        let (n, t) = server.counts.unwrap_or_default();
        let narrow = |count: usize| u32::try_from(count).unwrap();
        let open = server.open.as_ref().map(|open| self.key_set(open));
        let status = SealStatus {
            kind: if self.auto_seal { "transit" } else { "shamir" }.to_owned(),
            initialized: server.counts.is_some(),
            sealed: open.is_none(),
            t: narrow(t),
            n: narrow(n),
            progress: narrow(server.given.len()),
            version: self.version().to_owned(),
            migration: false,
            recovery_seal: self.auto_seal,
            storage_type: server.storage.name().to_owned(),
            cluster_name: None,
            cluster_id: open.map(|open| open.cluster_id),
        };
        Ok(self.complete_status(name, status))
    }

    pub fn health(&self, name: &str) -> Answer<Health> {
        let server = self.running(name)?;
        self.refuse_if_stale(name)?;
        Ok(match (&server.counts, &server.open) {
            (None, _) => Health::Uninitialized,
            (_, None) => Health::Sealed,
            _ if self.is_active(name) => Health::Active,
            _ => Health::Standby,
        })
    }

    pub fn is_active(&self, name: &str) -> bool {
        let server = self.server(name);
        match server.map(|server| (server.storage, &server.open)) {
            None | Some((_, None)) => false,
            Some((StorageKind::File | StorageKind::Pebbledb, _)) => true,
            Some((StorageKind::Raft, _)) => {
                let group = self.group_of(name);
                group.is_some_and(|group| group.leader.as_deref() == Some(name))
            }
        }
    }

    /// Returns the key set that a server serves, if the token is valid.
    pub fn authorised(&self, name: &str, token: &str) -> Answer<KeySet> {
        let server = self.running(name)?;
        let Some(open) = &server.open else {
            return Err(Refusal::Status(503, "Vault is sealed"));
        };
        let stored = self.opens(name, server.storage);
        if self.standbys_redirect && !self.is_active(name) {
            return Err(Refusal::Redirect);
        }
        let set = self.key_set(open);
        // A copy without leases rejects the operator's token.
        let inert = name == SCRATCH && open == "old";
        let known = server.generated.as_deref() == Some(token) || (set.token == token && !inert);
        if stored.as_ref() != Some(open) || !known {
            return Err(Refusal::Status(403, "permission denied"));
        }
        Ok(set)
    }

    pub fn generate_root(&mut self, name: &str, shares: &[String]) -> Answer<String> {
        let open = self.running(name)?.open.clone();
        let Some(set) = open.map(|open| self.key_set(&open)) else {
            return Err(Refusal::Status(503, "Vault is sealed"));
        };
        if name != SCRATCH {
            self.violation(format!("a root token was generated on {name}"));
            return Err(Refusal::Status(405, "unsupported operation"));
        }
        let (_, needed) = self.server(name).and_then(|it| it.counts).unwrap();
        if shares.len() != needed || !set.is_opened_by(shares) {
            return Err(Refusal::Status(
                400,
                "cipher: message authentication failed",
            ));
        }
        let token = format!("generated-{}", self.next());
        self.server_mut(name).unwrap().generated = Some(token.clone());
        Ok(token)
    }

    pub fn init(&mut self, name: &str, shares: u32, threshold: u32) -> Answer<KeySet> {
        let server = self.running(name)?;
        if server.counts.is_some() {
            self.violation(format!("init on {name}, which is initialised"));
            return Err(Refusal::Status(400, "Vault is already initialized"));
        }
        if name != SCRATCH && server.storage != StorageKind::Raft {
            self.violation(format!("init on {name} on file storage"));
        }
        let number = self.next();
        let set = KeySet::new(&format!("temporary-{number}"), shares, threshold);
        let group = self.found(name);
        let member = self.member_mut(name);
        member.raft = Some(RaftFiles {
            group: Some(group),
            entries: Arc::new(data_dir::fresh(&set.name)),
        });
        let server = member.server.as_mut().unwrap();
        server.counts = Some((shares as usize, threshold as usize));
        server.challenge = None;
        self.key_sets.push(set.clone());
        if name != SCRATCH {
            self.inits += 1;
        }
        Ok(set)
    }

    pub fn seal(&mut self, name: &str, token: &str) -> Answer<()> {
        self.authorised(name, token)?;
        if self.refuses_seals {
            return Err(Refusal::Status(403, "permission denied"));
        }
        if self.has_unsealer {
            return Ok(());
        }
        let server = self.server_mut(name).unwrap();
        server.open = None;
        if server.storage != StorageKind::Raft {
            server.drained = Some(Instant::now() + DRAIN_TIME);
        }
        Ok(())
    }

    /// Runs the release's unseal hook of each server, which sends the key of the Secret until it
    /// works.
    pub fn hook(&mut self) {
        let keys = self.secrets.get(&SecretName::Unseal);
        let key = keys.map(|data| data["unseal-key"].expose_secret().to_owned());
        let shares = key.unwrap_or_default();
        for name in MEMBERS {
            let joining = self.server(name).and_then(|it| it.challenge.clone());
            if let Some((group, _)) =
                joining.filter(|_| self.auto_seal && self.group_id(name).is_none())
            {
                // It tries again.
                let _ = self.join(name, group);
            }
            let waits = self.server(name).is_some_and(|server| {
                server.open.is_none()
                    && !server.poisoned
                    && server.counts.is_some()
                    && server.started + HOOK_TIME <= Instant::now()
            });
            if self.hooked && waits {
                for share in shares.lines() {
                    // The hook ignores refusals and tries again.
                    let _ = self.unseal(name, share);
                }
            }
        }
    }

    pub fn reset_unseal(&mut self, name: &str) -> Answer<SealStatus> {
        self.running(name)?;
        self.server_mut(name).unwrap().given.clear();
        self.seal_status(name)
    }

    pub fn unseal(&mut self, name: &str, share: &str) -> Answer<SealStatus> {
        if self.serving.is_some() {
            return self.take_share(name, share, false);
        }
        let server = self.running(name)?;
        assert!(!self.auto_seal, "{name} got a share");
        let joining = server.challenge.clone();
        let own = self.opens(name, server.storage);
        let Some(wanted) = own.clone().or(joining.clone().map(|(_, set)| set)) else {
            return Err(Refusal::Status(400, "Vault is not initialized"));
        };
        if server.open.is_some() || server.poisoned {
            return self.seal_status(name);
        }
        let set = self.key_set(&wanted);
        let server_is_raft = server.storage == StorageKind::Raft;
        let server = self.server_mut(name).unwrap();
        if !server.given.iter().any(|given| given == share) {
            server.given.push(share.to_owned());
        }
        let (_, t) = server.counts.unwrap();
        if server.given.len() < t {
            return self.seal_status(name);
        }
        let given = std::mem::take(&mut server.given);
        let mut spent = self.key_sets.iter();
        let spent = spent
            .find(|set| set.is_opened_by(&given) && self.restores.contains_key(&set.cluster_id));
        if let Some(set) = spent {
            let what = format!("{name} was given a key of {} after its restore", set.name);
            self.violation(what);
            return Err(Refusal::Status(400, "a dead key"));
        }
        let fits = set.is_opened_by(&given);
        if own.is_some() {
            if !fits {
                return Err(Refusal::Status(
                    400,
                    "cipher: message authentication failed",
                ));
            }
            self.has_refused_tokens |= name != SCRATCH && wanted != "old" && !self.is_closed;
            self.server_mut(name).unwrap().open = Some(wanted);
            let files = self.member(name).raft.as_ref();
            if server_is_raft && files.is_some_and(|files| data_dir::breaks(&files.entries)) {
                if name != SCRATCH {
                    self.violation(format!("{name} broke before its clients' eyes"));
                }
                self.stop(name);
                return Err(Refusal::Down);
            }
        } else if fits {
            self.join(name, joining.unwrap().0)?;
        } else {
            // The server used the key for its challenge: it answers with 200 and tries for ever.
            self.server_mut(name).unwrap().poisoned = true;
        }
        self.elect(Instant::now());
        self.seal_status(name)
    }
}
