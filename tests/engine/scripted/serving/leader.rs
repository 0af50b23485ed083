//! Who may lead, what a new leader does to the data, and the writes of clients.

use std::time::Duration;

use baoctl_bao::Leader;
use tokio::time::Instant;

use super::{NEW_VERSION, OLD_VERSION};
use crate::scripted::data_dir::{Entries, unpack};
use crate::scripted::server::{Answer, Refusal};
use crate::scripted::world::{SCRATCH, World};

/// The time from an unseal until a follower has the leader's entries.
pub(super) const CATCH_UP_TIME: Duration = Duration::from_millis(300);
/// The entry with the Raft index of a store.
const INDEX: &str = "core/applied-index";
/// The entry that each write of a client counts up.
const WRITES: &str = "logical/11111111-2222-3333-4444-555555555555/writes";
/// The entry that the new version adds when it leads.
const UPGRADED: &str = "core/versions/2.7.2";

impl World {
    pub fn find_leader(&self) -> Option<&'static str> {
        self.voters().iter().copied().find(|it| self.is_active(it))
    }

    /// Starts an election, without the run.
    pub fn change_leader(&mut self) {
        let id = self.group_id(self.voters()[0]).unwrap();
        self.groups.get_mut(&id).unwrap().step_down();
    }

    /// Answers `sys/leader`, which works on every unsealed server.
    pub fn leader_status(&self, name: &str) -> Answer<Leader> {
        if self.running(name)?.open.is_none() {
            return Err(Refusal::Status(503, "Vault is sealed"));
        }
        let leader = self.group_of(name).and_then(|it| it.leader.clone());
        Ok(Leader {
            is_self: self.is_active(name),
            leader_address: leader.unwrap_or_default(),
            raft_applied_index: self.read_number(name, INDEX),
        })
    }

    fn read_number(&self, name: &str, key: &str) -> u64 {
        self.entry(name, key).parse().unwrap_or_default()
    }

    /// Returns the Raft index of a store; 0 for that of a migration, which has none.
    pub fn index_of(entries: &Entries) -> u64 {
        let parse = |it: &Vec<u8>| str::from_utf8(it).unwrap().parse().unwrap();
        entries.get(INDEX).map_or(0, parse)
    }

    /// Returns the number of clients' writes in a snapshot.
    pub fn count_saved_writes(file: &std::path::Path) -> u64 {
        let entries = unpack(file).unwrap();
        str::from_utf8(&entries[WRITES]).unwrap().parse().unwrap()
    }

    /// Returns the number of clients' writes in a member's store.
    pub fn count_writes(&self, name: &str) -> u64 {
        self.read_number(name, WRITES)
    }

    /// Adds an entry to the leader's log.
    pub fn advance_index(&mut self, leader: &str) {
        let index = self.read_number(leader, INDEX) + 1;
        self.put_entry(leader, INDEX, index.to_string());
    }

    /// True if a server is unsealed, and applies entries as they come.
    pub fn is_caught_up(&self, name: &str) -> bool {
        self.is_open(name) && self.process(name).catches_up <= Some(Instant::now())
    }

    /// Returns the unsealed peer with the longest log, which a new leader has, too.
    fn find_newest(&self, name: &str) -> &str {
        let peers = self.group_of(name).unwrap().peers.keys();
        let open = peers.filter(|it| self.is_open(it));
        open.max_by_key(|it| self.read_number(it, INDEX)).unwrap()
    }

    /// True if an unsealed server becomes active when it wins an election.
    ///
    /// The old version does not after the new one (trap 40). A server with a stale seal does.
    pub fn can_lead(&self, name: &str) -> bool {
        self.process(name).settings.version != OLD_VERSION
            || self.entry(self.find_newest(name), UPGRADED).is_empty()
    }

    /// Gives the data the version and the seal of a new leader.
    pub fn start_leading(&mut self, name: &str) {
        self.member_mut(name).raft = self.member(self.find_newest(name)).raft.clone();
        self.process_mut(name).catches_up = None;
        self.advance_index(name);
        self.migrate_seal(name);
        let is_new = self.process(name).settings.version == NEW_VERSION;
        if is_new {
            self.put_entry(name, UPGRADED, "led".to_owned());
        }
        if name == SCRATCH {
            return;
        }
        let (writes, serving) = (self.count_writes(name), self.serving_mut());
        serving.has_new_led |= is_new;
        if !is_new && std::mem::take(&mut serving.may_restore) {
            serving.before_return = serving.acknowledged;
            (serving.restored, serving.acknowledged) = (Some(writes), writes);
        }
        if writes < serving.acknowledged {
            self.violation(format!("{name} leads without an acknowledged write"));
        }
    }

    /// Writes once, if a majority stores it.
    pub(super) fn write_as_client(&mut self) {
        let storing = self.voters().iter().filter(|it| self.is_caught_up(it));
        let has_majority = storing.count() > self.voters().len() / 2;
        if let Some(leader) = self.find_leader().filter(|_| has_majority) {
            let writes = self.count_writes(leader) + 1;
            self.put_entry(leader, WRITES, writes.to_string());
            self.advance_index(leader);
            self.serving_mut().acknowledged += 1;
            self.elect(Instant::now());
        }
    }

    /// Checks that clients can do without a member that the run stops.
    pub fn audit_stop(&mut self, name: &str) {
        let is_free = self.serving.as_ref().is_none_or(|it| it.may_restore);
        if is_free || self.voters().len() == 1 || !self.is_open(name) {
            return;
        }
        if self.is_active(name) {
            self.violation(format!("{name} was stopped without a step-down"));
        }
        for other in self.voters().iter().filter(|it| **it != name) {
            if !self.is_caught_up(other) {
                self.violation(format!("{name} was stopped before {other} was back"));
            }
        }
    }

    /// Checks that the leader is the last member with outdated settings.
    pub fn audit_step_down(&mut self, name: &str) {
        if self.serving.is_none() {
            return;
        }
        for other in self.voters().iter().filter(|it| **it != name) {
            if !self.is_caught_up(other) || self.process(other).settings != self.serving().settings
            {
                self.violation(format!("{name} stepped down before {other} was ready"));
            }
        }
    }
}
