//! Groups of raft peers: joins, elections, restores.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use baoctl_bao::{RaftConfiguration, RaftServer, VoterState};
use baoctl_core::model::StorageKind;
use tokio::time::Instant;

use super::data_dir::{self, Entries, RAFT_TLS};
use super::server::{Answer, Refusal};
use super::world::{MEMBERS, Mishap, SCRATCH, World};

const JOIN_TIME: Duration = Duration::from_secs(1);
const ELECTION_TIME: Duration = Duration::from_secs(1);
const STABILIZATION_TIME: Duration = Duration::from_secs(10);
/// Age of the view by which autopilot promotes, at most.
const AUTOPILOT_LAG: Duration = Duration::from_secs(2);
const RESTORE_TIME: Duration = Duration::from_millis(700);
const SEAL_TIME: Duration = Duration::from_secs(5);
const LAG: Duration = Duration::from_millis(200);

/// The raft files on a volume.
#[derive(Debug, Clone, Default)]
pub struct RaftFiles {
    /// The group, once initialised or joined.
    pub group: Option<u32>,
    pub entries: Arc<Entries>,
}

/// Peers that know each other.
#[derive(Debug, Default)]
pub struct Group {
    /// When each peer joined; the first one votes at once.
    pub peers: BTreeMap<String, Option<Instant>>,
    pub leader: Option<String>,
    /// What the Raft index of each store has beyond the number of its entries.
    pub index_base: u64,
    /// A follower whose store no longer gets the entries of its leader.
    pub diverged: Option<String>,
    /// The time that a new peer is watched before it votes, if it was set.
    stabilization: Option<Duration>,
    /// Removed peers that autopilot still lists: until when, and if it then adds them as voters.
    removed: BTreeMap<String, (Instant, bool)>,
    last: Option<String>,
    election: Option<Instant>,
}

/// A restore that was accepted and takes effect later.
pub struct PendingRestore {
    at: Instant,
    group: u32,
    leader: String,
    mishap: Option<Mishap>,
    entries: Arc<Entries>,
}

impl PendingRestore {
    pub fn is_of(&self, leader: &str) -> bool {
        self.leader == leader
    }
}

impl Group {
    /// Lets another peer lead.
    pub(super) fn step_down(&mut self) {
        self.last = self.leader.take();
    }

    fn remove(&mut self, peer: &str) {
        let (voted, until) = (self.votes(peer), Instant::now() + AUTOPILOT_LAG);
        let watched = self.watches_for();
        let due = self.peers.remove(peer).flatten().map(|it| it + watched);
        let due = due.filter(|it| !voted && *it < until);
        let listed = (due.unwrap_or(until), due.is_some());
        self.removed.insert(peer.to_owned(), listed);
    }

    fn run_autopilot(&mut self, now: Instant) {
        self.removed.retain(|peer, (until, is_promoted)| {
            if *until <= now && *is_promoted {
                self.peers.insert(peer.clone(), None);
            }
            *until > now
        });
    }

    /// Returns the time for which autopilot watches a new peer.
    pub fn watches_for(&self) -> Duration {
        self.stabilization.unwrap_or(STABILIZATION_TIME)
    }

    pub fn votes(&self, name: &str) -> bool {
        match self.peers.get(name) {
            None => false,
            Some(None) => true,
            Some(Some(joined)) => *joined + self.watches_for() <= Instant::now(),
        }
    }
}

impl World {
    pub fn group_id(&self, name: &str) -> Option<u32> {
        self.member(name).raft.as_ref()?.group
    }

    pub fn group_of(&self, name: &str) -> Option<&Group> {
        self.groups.get(&self.group_id(name)?)
    }

    pub fn found(&mut self, name: &str) -> u32 {
        let id = u32::try_from(self.next()).unwrap();
        let group = Group {
            peers: BTreeMap::from([(name.to_owned(), None)]),
            ..Group::default()
        };
        self.groups.insert(id, group);
        id
    }

    /// Returns the running peers of a group that are unsealed with its keys.
    ///
    /// If the peers use two key sets, the larger half counts.
    fn live(&self, id: u32) -> Vec<String> {
        let mut camps: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for name in self.groups[&id].peers.keys() {
            if self.group_id(name) == Some(id)
                && let Some(open) = self.server(name).and_then(|server| server.open.as_deref())
            {
                camps.entry(open).or_default().push(name.clone());
            }
        }
        camps.into_values().max_by_key(Vec::len).unwrap_or_default()
    }

    pub fn elect(&mut self, now: Instant) {
        for id in self.groups.keys().copied().collect::<Vec<_>>() {
            self.groups.get_mut(&id).unwrap().run_autopilot(now);
            let live = self.live(id);
            let group = &self.groups[&id];
            let voting: Vec<&String> = live.iter().filter(|name| group.votes(name)).collect();
            let voters = group.peers.keys().filter(|name| group.votes(name)).count();
            let quorum = voting.len() > voters / 2;
            let one = group.peers.len() == 1;
            // Without a common Raft TLS keyring peers do not understand each other.
            let speaks = |name: &str| {
                let files = self.member(name).raft.as_ref();
                one || files.is_some_and(|files| files.entries.contains_key(RAFT_TLS))
            };
            let leads = group
                .leader
                .as_ref()
                .is_some_and(|leader| voting.contains(&leader) && speaks(leader));
            if quorum && leads {
                let leader = group.leader.clone().unwrap();
                self.replicate(&leader, &live);
                continue;
            }
            // Prefers a peer that did not lead last.
            let able: Vec<_> = voting.into_iter().filter(|it| self.can_lead(it)).collect();
            let next = able
                .iter()
                .find(|name| Some(**name) != group.last.as_ref())
                .or(able.first())
                .filter(|name| quorum && speaks(name))
                .map(|name| (*name).clone());
            let due = group.election;
            let group = self.groups.get_mut(&id).unwrap();
            group.leader = None;
            match (next, due) {
                (None, _) => group.election = None,
                (Some(_), None) => group.election = Some(now + ELECTION_TIME),
                (Some(leader), Some(due)) if due <= now => {
                    group.election = None;
                    group.leader = Some(leader.clone());
                    group.last = Some(leader.clone());
                    if self.serving.is_some() {
                        self.start_leading(&leader);
                    }
                    let files = self.member_mut(&leader).raft.as_mut().unwrap();
                    data_dir::lead(Arc::make_mut(&mut files.entries));
                    self.replicate(&leader, &live);
                }
                (Some(_), Some(_)) => {}
            }
        }
    }

    fn replicate(&mut self, leader: &str, to: &[String]) {
        let entries = self.member(leader).raft.as_ref().unwrap().entries.clone();
        let opened = Self::opened_by(&entries);
        let diverged = self.group_of(leader).and_then(|it| it.diverged.clone());
        for name in to.iter().filter(|it| Some(*it) != diverged.as_ref()) {
            if !self.is_caught_up(name) {
                continue;
            }
            let files = self.member_mut(name).raft.as_mut().unwrap();
            // A peer that missed a restore cannot apply the leader's entries.
            if Self::opened_by(&files.entries) == opened {
                files.entries = entries.clone();
            }
        }
    }

    /// Lets servers with an empty store find a leader, which asks for the key.
    pub fn challenge(&mut self, now: Instant) {
        let leading = self.groups.iter().find_map(|(id, group)| {
            let leader = group.leader.as_ref().filter(|leader| *leader != SCRATCH)?;
            let open = self.server(leader)?.open.clone()?;
            Some((*id, open))
        });
        let Some((id, open)) = leading else { return };
        let set = self.key_set(&open);
        for (name, member) in &mut self.members {
            let empty = member
                .raft
                .as_ref()
                .is_some_and(|files| files.group.is_none());
            if let Some(server) = &mut member.server
                && server.storage == StorageKind::Raft
                && name != SCRATCH
                && empty
                && server.challenge.is_none()
                && server.started + JOIN_TIME <= now
            {
                server.challenge = Some((id, open.clone()));
                server.counts = Some((set.shares.len(), set.threshold));
            }
        }
    }

    pub fn join(&mut self, name: &str, id: u32) -> Answer<()> {
        if self.ports_opened_by.is_none() {
            self.violation(format!("{name} joins through closed ports"));
        }
        let Some(leader) = self.groups[&id].leader.clone() else {
            return Err(Refusal::Late);
        };
        let entries = self.member(&leader).raft.as_ref().unwrap().entries.clone();
        let open = Self::opened_by(&entries);
        let peers = &mut self.groups.get_mut(&id).unwrap().peers;
        peers.insert(name.to_owned(), Some(Instant::now()));
        let member = self.member_mut(name);
        member.raft = Some(RaftFiles {
            group: Some(id),
            entries,
        });
        member.server.as_mut().unwrap().open = open;
        Ok(())
    }

    pub fn set_stabilization_time(
        &mut self,
        name: &str,
        token: &str,
        time: Duration,
    ) -> Answer<()> {
        self.authorised(name, token)?;
        if !self.is_active(name) {
            return Err(Refusal::Redirect);
        }
        let id = self.group_id(name).unwrap();
        let group = self.groups.get_mut(&id).unwrap();
        // A voter stays one.
        let due = Instant::now().checked_sub(group.watches_for());
        for joined in group.peers.values_mut() {
            joined.take_if(|it| Some(*it) <= due);
        }
        group.stabilization = Some(time);
        Ok(())
    }

    pub fn configuration(&self, name: &str, token: &str) -> Answer<RaftConfiguration> {
        self.authorised(name, token)?;
        let group = self
            .group_of(name)
            .ok_or(Refusal::Status(400, "not raft"))?;
        let server = |peer: &String| RaftServer {
            node_id: peer.clone(),
            address: format!("{peer}:8201"),
            leader: group.leader.as_ref() == Some(peer),
            voter: group.votes(peer),
        };
        Ok(RaftConfiguration {
            servers: group.peers.keys().map(server).collect(),
        })
    }

    pub fn remove_peer(&mut self, name: &str, token: &str, peer: &str) -> Answer<()> {
        self.authorised(name, token)?;
        if !self.is_active(name) {
            return Err(Refusal::Redirect);
        }
        if name == peer {
            self.violation("a leader removed itself: clients wait longer than after a step-down");
        }
        let id = self.group_id(name).unwrap();
        self.groups.get_mut(&id).unwrap().remove(peer);
        Ok(())
    }

    pub fn step_down(&mut self, name: &str, token: &str) -> Answer<()> {
        self.authorised(name, token)?;
        if !self.is_active(name) {
            return Err(Refusal::Redirect);
        }
        self.audit_step_down(name);
        let id = self.group_id(name).unwrap();
        self.groups.get_mut(&id).unwrap().step_down();
        Ok(())
    }

    /// True if enough voters of the first member's cluster are unsealed to elect a leader.
    pub fn has_majority(&self) -> bool {
        let id = self.group_id(MEMBERS[0]).unwrap();
        let (group, live) = (&self.groups[&id], self.live(id));
        let voters = group.peers.keys().filter(|name| group.votes(name)).count();
        live.iter().filter(|name| group.votes(name)).count() > voters / 2
    }

    pub fn autopilot(&self, name: &str, token: &str) -> Answer<BTreeMap<String, VoterState>> {
        self.authorised(name, token)?;
        if !self.is_active(name) {
            return Err(Refusal::Redirect);
        }
        let id = self.group_id(name).unwrap();
        let live = self.live(id);
        let state = |peer: &String| VoterState {
            id: peer.clone(),
            healthy: live.contains(peer),
            last_index: 1,
            ..VoterState::default()
        };
        let group = &self.groups[&id];
        let peers = group.peers.keys().chain(group.removed.keys());
        Ok(peers.map(|peer| (peer.clone(), state(peer))).collect())
    }

    /// Returns a snapshot of the server's own store, also on a standby.
    pub fn snapshot(&self, name: &str, token: &str) -> Answer<Arc<Entries>> {
        self.authorised(name, token)?;
        let files = self.member(name).raft.as_ref();
        let files = files.ok_or(Refusal::Status(400, "raft storage is not in use"))?;
        Ok(files.entries.clone())
    }

    /// Accepts a restore, which takes effect later.
    pub fn force(&mut self, name: &str, token: &str, from: &Path) -> Answer<()> {
        let set = self.authorised(name, token)?;
        if !self.is_active(name) {
            return Err(Refusal::Redirect);
        }
        let Ok(entries) = data_dir::unpack(from) else {
            return Err(Refusal::Status(400, "failed to verify the snapshot"));
        };
        if set.name == "old" {
            self.violation(format!("a restore over the live cluster, sent to {name}"));
        }
        let times = self.restores.entry(set.cluster_id).or_default();
        *times += 1;
        if *times > 1 {
            self.violation(format!("a second restore over one cluster, sent to {name}"));
        }
        let group = self.group_id(name).unwrap();
        let mishap = if name == SCRATCH {
            None
        } else {
            self.mishap.take()
        };
        self.pending_restores.push(PendingRestore {
            at: Instant::now() + RESTORE_TIME,
            group,
            leader: name.to_owned(),
            mishap,
            entries: Arc::new(entries),
        });
        Ok(())
    }

    pub fn restore_due(&mut self, now: Instant) {
        let due = self
            .pending_restores
            .extract_if(.., |restore| restore.at <= now);
        for restore in due.collect::<Vec<_>>() {
            let mut takes = self.live(restore.group);
            match restore.mishap {
                None => {}
                Some(Mishap::LeaderDies) => takes.retain(|name| *name == restore.leader),
                Some(mishap) => {
                    if let Some(at) = takes.iter().position(|name| *name != restore.leader) {
                        let lost = takes.remove(at);
                        let server = self.server_mut(&lost).unwrap();
                        if mishap == Mishap::FollowerDies {
                            server.dies = Some(restore.at + SEAL_TIME + LAG * 3);
                        }
                        server.hangs = mishap == Mishap::FollowerHangs;
                    }
                }
            }
            // The time was an entry of the replaced data.
            self.groups.get_mut(&restore.group).unwrap().stabilization = None;
            for (after, name) in (0..).zip(takes) {
                let member = self.member_mut(&name);
                member.raft.as_mut().unwrap().entries = restore.entries.clone();
                if let Some(server) = &mut member.server {
                    server.restored = true;
                    // Only the leader sleeps. After a mishap the followers are even later.
                    let is_prompt = name != restore.leader && restore.mishap.is_none();
                    let delay = if is_prompt {
                        LAG
                    } else {
                        SEAL_TIME + LAG * after
                    };
                    server.seals = Some(restore.at + delay);
                }
            }
            if restore.mishap == Some(Mishap::LeaderDies) {
                self.stop(&restore.leader);
            }
        }
        for member in self.members.values_mut() {
            member
                .server
                .take_if(|server| server.dies.is_some_and(|due| due <= now));
            if let Some(server) = &mut member.server
                && server.seals.take_if(|due| *due <= now).is_some()
            {
                server.open = None;
                server.given.clear();
            }
        }
    }
}
