//! Starts and unseals servers whose seal may differ from that of their data.
//!
//! Source: `adjustForSealMigration`, `unsealFragment` and `migrateSeal` in `vault/core.go`.

use baoctl_bao::SealStatus;
use baoctl_core::model::StorageKind;
use baoctl_platform::SecretName;
use secrecy::ExposeSecret;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::leader::CATCH_UP_TIME;
use super::{Process, SHAMIR, Settings};
use crate::scripted::server::{Answer, Refusal, Server};
use crate::scripted::world::{HOOK_TIME, KeySet, World};

const SEAL_CONFIG: &str = "core/seal-config";
/// The entry with the name of the key set that is in force.
const KEYS: &str = "core/shamir-kek";

impl World {
    /// Returns the type of the seal in a member's store.
    pub fn seal_of_data(&self, name: &str) -> String {
        let config: Value = serde_json::from_str(self.entry(name, SEAL_CONFIG)).unwrap();
        config["type"].as_str().unwrap().to_owned()
    }

    /// Returns the unseal or recovery keys that a member's store asks for.
    pub fn keys_of_data(&self, name: &str) -> KeySet {
        self.key_set(self.entry(name, KEYS))
    }

    pub(super) fn store_seal(&mut self, name: &str, kind: &str, keys: &str) {
        let set = self.key_set(keys);
        let (n, t) = (set.shares.len(), set.threshold);
        let config = json!({"type": kind, "secret_shares": n, "secret_threshold": t});
        self.put_entry(name, SEAL_CONFIG, config.to_string());
        self.put_entry(name, KEYS, set.name);
    }

    /// Starts a server, which keeps these settings. The error is its last log line.
    pub fn start_with(&mut self, name: &str, settings: Settings) -> Result<(), String> {
        let (stored, seal) = (self.seal_of_data(name), &settings.seal);
        // Trap 46.
        let needs_transit = seal == "transit" || settings.disabled.as_deref() == Some("transit");
        if needs_transit && self.serving().is_transit_down {
            return Err("Error configuring seal \"transit\": connection refused".to_owned());
        }
        let migrates_from = match &settings.disabled {
            Some(disabled) => Some(disabled.clone()),
            None if stored == *seal => None,
            None if stored == SHAMIR => Some(stored),
            // Trap 45.
            None => {
                return Err(format!(
                    "cannot seal migrate from {stored:?} to {seal:?}, no disabled seal in configuration"
                ));
            }
        };
        let keys = self.keys_of_data(name);
        let counts = self.serving().stuck.get(name).copied();
        let counts = counts.unwrap_or((keys.shares.len(), keys.threshold));
        let mut server = Server::new(self.next(), StorageKind::Raft, Some(counts));
        server.process = Process {
            settings,
            migrates_from,
            next_unseal: Some(Instant::now() + HOOK_TIME),
            ..Process::default()
        };
        self.member_mut(name).server = Some(server);
        Ok(())
    }

    fn has_other_seal(&self, name: &str) -> bool {
        self.process(name).settings.seal != self.seal_of_data(name)
    }

    fn is_migration_pending(&self, name: &str) -> bool {
        let process = self.process(name);
        process.migrates_from.is_some() && !process.has_migrated && self.has_other_seal(name)
    }

    /// Refuses `sys/seal-status` and `sys/health` if the data has another seal (trap 43).
    pub fn refuse_if_stale(&self, name: &str) -> Answer<()> {
        if self.serving.is_some() && self.is_open(name) && self.has_other_seal(name) {
            let why = "barrier seal type does not match loaded type";
            return Err(Refusal::Status(500, why));
        }
        Ok(())
    }

    /// Adds what a server knows from its settings and its data.
    pub fn complete_status(&self, name: &str, mut status: SealStatus) -> SealStatus {
        if self.serving.is_none() {
            return status;
        }
        let settings = &self.process(name).settings;
        status.kind.clone_from(&settings.seal);
        status.version.clone_from(&settings.version);
        status.recovery_seal = settings.seal != SHAMIR;
        status.migration = self.is_migration_pending(name);
        if !status.sealed {
            let keys = self.keys_of_data(name);
            status.t = u32::try_from(keys.threshold).unwrap();
            status.n = u32::try_from(keys.shares.len()).unwrap();
        }
        status
    }

    /// Takes one share, with or without `migrate`.
    pub fn take_share(&mut self, name: &str, share: &str, migrate: bool) -> Answer<SealStatus> {
        self.running(name)?;
        if migrate && self.process(name).migrates_from.is_none() {
            let why = "can't perform a seal migration, no migration seal found";
            return Err(Refusal::Status(500, why));
        }
        // Trap 44.
        if !migrate && self.is_migration_pending(name) {
            let why = "migrate option not provided and seal migration is pending";
            return Err(Refusal::Status(500, why));
        }
        let (keys, server) = (self.keys_of_data(name), self.server_mut(name).unwrap());
        if server.open.is_none() && !server.given.iter().any(|it| it == share) {
            server.given.push(share.to_owned());
        }
        if server.given.len() >= server.counts.unwrap().1 {
            if !keys.is_opened_by(&std::mem::take(&mut server.given)) {
                let why = "cipher: message authentication failed";
                return Err(Refusal::Status(400, why));
            }
            self.open(name);
        }
        self.seal_status(name)
    }

    fn open(&mut self, name: &str) {
        let server = self.server_mut(name).unwrap();
        server.open = Some("old".to_owned());
        server.given.clear();
        server.process.catches_up = Some(Instant::now() + CATCH_UP_TIME);
        self.serving_mut().stuck.remove(name);
        self.elect(Instant::now());
    }

    /// Lets sealed servers unseal themselves, and their hooks send the shares of the Secret.
    pub fn unseal_due(&mut self, now: Instant) {
        let is_due = |it: &Server| it.open.is_none() && it.process.next_unseal <= Some(now);
        let names = self.members.keys();
        let names = names.filter(|it| self.server(it).is_some_and(is_due));
        for name in &names.cloned().collect::<Vec<_>>() {
            self.process_mut(name).next_unseal = Some(now + HOOK_TIME);
            let settings = &self.process(name).settings;
            if settings.seal != SHAMIR && !self.is_migration_pending(name) {
                self.open(name);
            } else if settings.has_hook {
                for share in self.shares_of_secret() {
                    // The hook ignores refusals and tries again.
                    let _ = self.take_share(name, &share, false);
                }
            }
        }
    }

    /// Gives each voter the newest shares, as an operator does.
    pub fn unseal_all(&mut self) {
        let shares = self.key_sets.last().unwrap().shares.clone();
        for name in self.voters() {
            for share in &shares {
                self.take_share(name, share, false).unwrap();
            }
        }
    }

    pub fn shares_of_secret(&self) -> Vec<String> {
        let text = self.secrets[&SecretName::Unseal]["unseal-key"].expose_secret();
        text.lines().map(str::to_owned).collect()
    }

    /// Gives the data the seal of its new leader. The shares stay, as unseal or as recovery keys.
    pub(super) fn migrate_seal(&mut self, leader: &str) {
        if self.is_migration_pending(leader) {
            let seal = self.process(leader).settings.seal.clone();
            self.store_seal(leader, &seal, &self.keys_of_data(leader).name);
            self.process_mut(leader).has_migrated = true;
        }
    }
}
