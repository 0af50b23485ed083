//! Makes a survey. It changes nothing, starts no pod, and needs no token.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::mem::discriminant;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all, try_join_all};
use secrecy::SecretString;
use tokio::time::{Instant, sleep, timeout};

use super::set_back::find_set_back_of;
use super::{
    Connection, ConnectionResult, LeaderView, MemberSurvey, ProcessState, Survey, is_same_address,
};
use crate::context::{
    Context, KnownBackup, RaftLog, Result, ask_quorum, connect_cluster, diagnose, is_false_leader,
};
use baoctl_bao::{Health, Node, RaftServer, VoterState, lookup};
use baoctl_core::model::strip_scheme;
use baoctl_platform::Repairs;
use baoctl_storage::{StorageError, StoreLabel};

/// Time for a follower to reach the leader's Raft index. It covers an election.
pub const FOLLOW_LIMIT: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(250);
const CONNECT: Duration = Duration::from_secs(3);
/// A leader stays active for up to 2.5 s after it has lost its majority.
const STEP_DOWN: Duration = Duration::from_secs(3);
/// The most repetitions of a survey: one for a member that ends, and one for the election after that.
const REPEATS: usize = 2;
/// Lines of a log that cover the last start of a server that has ended.
pub(super) const LOG_LINES: usize = 40;
/// The words of a server that ends on a full volume.
const FULL: &str = "no space left on device";

impl Survey {
    /// Observes the target. A follower has `patience` to reach the leader's Raft index.
    ///
    /// It starts again if a server ends or changes its role meanwhile.
    pub async fn observe(
        ctx: &Context,
        token: Option<&SecretString>,
        patience: Duration,
    ) -> Result<Self> {
        let mut repeats = 0..REPEATS;
        loop {
            let survey = Self::observe_once(ctx, token, patience).await?;
            let changed = survey.list_changed(ctx).await?;
            if changed.is_empty() || repeats.next().is_none() {
                return Ok(survey);
            }
            if !changed.iter().all(MemberSurvey::is_unsealed) {
                sleep(STEP_DOWN).await;
            }
        }
    }

    /// Asks the unsealed servers again. Returns those whose state has changed, as they are now.
    async fn list_changed(&self, ctx: &Context) -> Result<Vec<MemberSurvey>> {
        let before: Vec<_> = self.members.iter().filter(|it| it.is_unsealed()).collect();
        let asked = before
            .iter()
            .map(|it| MemberSurvey::observe(ctx, it.member.clone()));
        let now = try_join_all(asked.collect::<Vec<_>>()).await?;
        let changed = now
            .into_iter()
            .zip(before)
            .filter(|(now, before)| discriminant(&now.process) != discriminant(&before.process));
        Ok(changed.map(|it| it.0).collect())
    }

    async fn observe_once(
        ctx: &Context,
        token: Option<&SecretString>,
        patience: Duration,
    ) -> Result<Self> {
        let mut survey = Self::observe_members(ctx, token).await?;
        let version = ctx.platform.release().await?.version;
        survey.set_back = find_set_back_of(ctx, &survey.members).await?;
        survey.newest_backup = if survey.members.iter().all(MemberSurvey::is_empty) {
            survey.left_stores = Box::pin(ctx.describe_left_stores()).await;
            KnownBackup::find_best(ctx.platform.as_ref())
        } else {
            KnownBackup::find_newest(ctx.platform.as_ref())
        };
        for member in &mut survey.members {
            member.next_version.clone_from(&version);
        }
        if let Some(spokesman) = survey.find_spokesman(ctx).await? {
            let end = Instant::now() + patience;
            survey
                .add_followers(ctx, spokesman.as_ref(), token, end)
                .await?;
            if let Some(token) = token {
                survey.view = survey.read_view(spokesman.as_ref(), token, end).await;
            }
        }
        let view = survey.view.as_ref();
        let all = survey.members.iter_mut();
        join_all(all.map(|it| it.add_network(ctx, view))).await;
        Ok(survey)
    }

    /// Observes each member by itself: its server, its configuration and its volume.
    pub async fn observe_members(ctx: &Context, token: Option<&SecretString>) -> Result<Self> {
        let mut survey = Self::observe_servers(ctx).await?;
        let all = survey.members.iter_mut();
        try_join_all(all.map(|it| it.add_details(ctx, token))).await?;
        Ok(survey)
    }

    /// Sends a client's request to each unsealed member, for a survey that was made without a token.
    pub async fn try_requests(&mut self, ctx: &Context) {
        let unsealed = self.members.iter_mut().filter(|it| it.is_unsealed());
        let tried = unsealed.map(async |it| {
            if let Ok(node) = ctx.node(&it.member) {
                it.answer = ctx.try_request(node.as_ref()).await;
            }
        });
        join_all(tried.collect::<Vec<_>>()).await;
    }

    /// Asks the servers alone, each twice.
    pub async fn observe_servers(ctx: &Context) -> Result<Self> {
        let members = ctx.platform.members().into_iter();
        Ok(Self {
            members: try_join_all(members.map(|it| MemberSurvey::observe(ctx, it))).await?,
            cluster_of_runs: ctx.inputs.history.cluster_id.clone(),
            is_partial: ctx.platform.stops_sealed_source(),
            is_on_hosts: ctx.platform.stops_sealed_source(),
            ..Self::default()
        })
    }

    /// Returns the leader, or a server that forwards to the leader on another machine.
    async fn find_spokesman(&mut self, ctx: &Context) -> Result<Option<Arc<dyn Node>>> {
        if let Some(cluster) = &ctx.inputs.cluster_address {
            let node = connect_cluster(cluster)?;
            self.named_cluster = node.seal_status().await.ok().and_then(|it| it.cluster_id);
            let node: Arc<dyn Node> = Arc::new(node);
            return Ok(self.named_cluster.as_ref().map(|_| node));
        }
        let member = match (diagnose(self, &ctx.list_gone()).leader, &self.members[..]) {
            (Some(leader), _) => leader,
            (None, [only]) if self.is_partial && only.cluster_id().is_some() => only.member.clone(),
            (None, _) => return Ok(None),
        };
        ctx.node(&member).map(Some)
    }

    /// Waits until each standby of that cluster has its Raft index, and knows a leader.
    async fn add_followers(
        &mut self,
        ctx: &Context,
        spokesman: &dyn Node,
        token: Option<&SecretString>,
        end: Instant,
    ) -> Result<()> {
        let (Ok(leader), Ok(status)) = (spokesman.leader().await, spokesman.seal_status().await)
        else {
            return Ok(());
        };
        let is_asked = |it: &&mut MemberSurvey| {
            matches!(it.process, ProcessState::Standby(_))
                && it.member != spokesman.name()
                && it.cluster_id() == status.cluster_id.as_ref()
        };
        let followers = self.members.iter_mut().filter(is_asked);
        let waits = followers.map(|it| it.await_index(ctx, leader.raft_applied_index, token, end));
        try_join_all(waits.collect::<Vec<_>>()).await.map(drop)
    }

    /// Reads the peers. It waits for those that are not known to be away.
    async fn read_view(
        &self,
        spokesman: &dyn Node,
        token: &SecretString,
        end: Instant,
    ) -> Option<LeaderView> {
        let mut view = LeaderView {
            cluster_id: spokesman.seal_status().await.ok()?.cluster_id,
            ..LeaderView::default()
        };
        let find_member = |view: &LeaderView, id: &str| {
            let has_id = |it: &&MemberSurvey| it.find_peer(view).is_some_and(|it| it.node_id == id);
            self.members.iter().find(has_id)
        };
        let mut wanted = None;
        loop {
            let mut states = spokesman.autopilot_state(token).await.ok()?;
            let own = spokesman.leader().await.ok()?.raft_applied_index;
            // Followers report the index that they have applied, which the leader's own may exceed.
            let followers = states.values().filter(|it| it.status != "leader");
            let wanted =
                *wanted.get_or_insert(followers.map(|it| it.last_index).fold(own, u64::max));
            view.peers = spokesman.raft_configuration(token).await.ok()?.servers;
            follow_configuration(&mut states, &view.peers);
            let mut is_settled = true;
            for state in states.values_mut() {
                let member = find_member(&view, &state.id);
                let follows = member.and_then(|it| it.follows);
                // A report to the leader is seconds old, so the server on this machine speaks for itself.
                let is_here = member.is_some_and(|it| it.member == spokesman.name());
                let index = if is_here { own } else { state.last_index };
                let has_index = state.status == "leader" || !self.is_partial || index >= wanted;
                state.healthy &= follows.unwrap_or(has_index);
                let is_away = member.is_some_and(|it| it.cluster_id() != view.cluster_id.as_ref());
                is_settled &= state.healthy || is_away || follows == Some(false);
            }
            if is_settled && !states.is_empty() || Instant::now() >= end {
                view.states = states;
                return Some(view);
            }
            sleep(2 * PAUSE).await;
        }
    }
}

impl MemberSurvey {
    async fn observe(ctx: &Context, member: String) -> Result<Self> {
        let mut found = Self {
            name: ctx.platform.node_id(&member)?,
            member,
            ..Self::default()
        };
        if ctx.platform.instance(&found.member).await?.is_some() {
            let node = ctx.node(&found.member)?;
            let asked = found.ask_server(node.as_ref()).await;
            found.is_hung = matches!(asked, Err(baoctl_bao::Error::Timeout { .. }));
            found.process = match asked {
                Ok(process) => process,
                Err(error) if error.is_failure_of_server() => {
                    ProcessState::Silent(error.to_string())
                }
                Err(error) => ProcessState::Unknown {
                    error: error.to_string(),
                    cure: error.describe_cure().to_owned(),
                },
            };
        }
        Ok(found)
    }

    async fn ask_server(&mut self, node: &dyn Node) -> baoctl_bao::Result<ProcessState> {
        self.status = match node.seal_status().await {
            // It serves all the same, while its cluster gets another seal.
            Err(error) if error.status() == Some(500) && node.leader().await.is_ok() => None,
            status => Some(status?),
        };
        match &self.status {
            Some(status) if !status.initialized => return Ok(ProcessState::Empty),
            Some(status) if status.sealed => return Ok(ProcessState::Sealed),
            _ => {}
        }
        let (leads, address) = if self.find_old_storage().is_some() {
            (node.health().await? == Health::Active, String::new())
        } else {
            let leader = node.leader().await?;
            self.index = Some(leader.raft_applied_index);
            (leader.is_self, leader.leader_address)
        };
        Ok(if leads {
            ProcessState::Active
        } else {
            ProcessState::Standby(address)
        })
    }

    /// Adds what its configuration, its volume, its log and Raft itself say.
    async fn add_details(&mut self, ctx: &Context, token: Option<&SecretString>) -> Result<()> {
        let (platform, member) = (&ctx.platform, &self.member.clone());
        let files = platform
            .repairs()
            .and_then(|it| it.locate_raft_files(member));
        // The volume of a pod that is down needs a helper pod, which may wait for a dead node.
        let has_volume = files.is_some() || self.status.is_some() && token.is_some();
        if has_volume && let Ok(voter) = platform.identify_voter(member).await {
            (self.raft_id, self.address) = (Some(voter.id), Some(voter.address));
        }
        match files.as_ref().map(|it| StoreLabel::read(&it.store)) {
            Some(Ok(label)) => self.store = label,
            Some(Err(StorageError::RaftStore { .. })) => {
                self.has_damaged_store = !self.is_unsealed();
            }
            Some(Err(_)) | None => {}
        }
        if has_volume {
            let volume = platform.volume(member).await.ok();
            (self.free_bytes, self.has_raft_files) =
                volume.map(|it| (it.free_bytes, it.raft_files)).unzip();
        }
        if self.process == ProcessState::Down {
            let log = ctx.read_log(member, LOG_LINES).await.join("\n");
            // The log of a pod is that of one start. That of a machine may tell of an earlier store.
            self.has_damaged_store |= files.is_none() && ctx.has_logged_damage(member).await;
            self.free_bytes = self.free_bytes.or(log.contains(FULL).then_some(0));
        }
        if self.cluster_id().is_none() {
            if self.is_unsealed() && token.is_some() {
                self.answer = ctx.try_request(ctx.node(member)?.as_ref()).await;
            }
            return Ok(());
        }
        let (node, is_active) = (ctx.node(member)?, self.process == ProcessState::Active);
        if let Some(token) = token {
            let request = Box::pin(ctx.try_request(node.as_ref()));
            (self.answer, self.has_quorum) = join(request, ask_quorum(node.as_ref(), token)).await;
            if is_active && self.answer.find_failure().is_some() {
                // The question about Raft may have failed for the same reason.
                self.has_quorum = self.has_quorum.filter(|it| *it);
            } else {
                self.is_false_leader = is_active && is_false_leader(node.as_ref(), token).await;
            }
        }
        if is_active
            && self.has_quorum.is_none()
            && RaftLog::read(ctx, member).await.is_unsealed_twice()
        {
            // Only such a member stays active without a majority.
            let open = ctx.find_members(|it| !it.sealed).await?.len();
            self.has_quorum = (2 * open <= platform.members().len()).then_some(false);
        }
        if is_active
            && let Ok(Some(leader)) = node.read(&SecretString::default(), "sys/leader").await
        {
            // The server knows the address that its variables and templates have made.
            let running = leader["leader_cluster_address"].as_str().map(str::to_owned);
            self.address = running.or(self.address.take());
        }
        Ok(())
    }

    async fn await_index(
        &mut self,
        ctx: &Context,
        wanted: u64,
        token: Option<&SecretString>,
        end: Instant,
    ) -> Result<()> {
        let (node, first) = (ctx.node(&self.member)?, self.index);
        loop {
            let has_index = self.index >= Some(wanted);
            let is_over = Instant::now() >= end;
            if has_index && self.has_quorum != Some(false) || is_over {
                // One that is catching up follows too.
                self.follows =
                    Some((has_index || self.index > first) && self.has_quorum != Some(false));
                return Ok(());
            }
            sleep(PAUSE).await;
            self.index = node
                .leader()
                .await
                .ok()
                .map(|it| it.raft_applied_index)
                .or(self.index);
            if let Some(token) = token {
                self.has_quorum = ask_quorum(node.as_ref(), token).await;
            }
        }
    }

    /// Compares its address with that in Raft. From its own machine it also connects to the other peers.
    async fn add_network(&mut self, ctx: &Context, view: Option<&LeaderView>) {
        let view = view.filter(|it| {
            self.cluster_id()
                .is_none_or(|own| Some(own) == it.cluster_id.as_ref())
        });
        let peers: Vec<(String, String)> = match (view, &self.store) {
            (Some(view), _) => view
                .peers
                .iter()
                .map(|it| (it.node_id.clone(), it.address.clone()))
                .collect(),
            (None, Some(store)) => store.addresses.clone().into_iter().collect(),
            (None, None) => return,
        };
        let own = self.find_in(&peers, |it| (&it.0, &it.1));
        if let (Some((_, stored)), Some(address)) = (own, &self.address)
            && !leads_to_same_port(stored, address).await
        {
            self.other_address = Some(stored.clone());
        }
        let files = |it: &dyn Repairs| it.locate_raft_files(&self.member);
        if own.is_some() && ctx.platform.repairs().and_then(files).is_some() {
            let others = peers.iter().filter(|it| Some(*it) != own);
            let tried = join_all(others.map(|it| connect(it.clone())).collect::<Vec<_>>()).await;
            self.connections = tried.into_iter().flatten().collect();
        }
    }
}

/// Gives autopilot's states the peers and the votes that Raft has: autopilot learns them seconds later.
fn follow_configuration(states: &mut BTreeMap<String, VoterState>, peers: &[RaftServer]) {
    states.retain(|id, _| peers.iter().any(|it| it.node_id == *id));
    for peer in peers {
        let state = states
            .entry(peer.node_id.clone())
            .or_insert_with(|| VoterState {
                id: peer.node_id.clone(),
                ..VoterState::default()
            });
        if state.status != "leader" {
            if peer.voter { "voter" } else { "non-voter" }.clone_into(&mut state.status);
        }
    }
}

/// True for the same address, and for two names of one.
async fn leads_to_same_port(one: &str, other: &str) -> bool {
    let resolve = async |address: &str| {
        let (host, port) = strip_scheme(address).rsplit_once(':')?;
        let found = lookup::resolve(host.to_owned(), port.parse().ok()?).await;
        found.ok().map(Vec::from_iter)
    };
    is_same_address(one, other) || {
        let (one, other) = (resolve(one).await, resolve(other).await);
        one.zip(other)
            .is_some_and(|(one, other)| one.iter().any(|it| other.contains(it)))
    }
}

/// Connects to a peer; `None` if this machine does not know its name, as that of a container.
async fn connect((peer, address): (String, String)) -> Option<Connection> {
    let result = match timeout(CONNECT, lookup::connect(&address)).await {
        Ok(Ok(_)) => ConnectionResult::Open,
        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => ConnectionResult::Refused,
        Ok(Err(error)) if error.raw_os_error().is_none() => return None,
        Ok(Err(_)) | Err(_) => ConnectionResult::NoAnswer,
    };
    Some(Connection {
        peer,
        address,
        result,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn voters_are_those_of_raft_while_autopilot_is_late() {
        let peer =
            |id, voter| json!({"node_id": id, "address": "", "leader": id == "a", "voter": voter});
        let peers = json!([
            peer("a", true),
            peer("promoted", true),
            peer("new", true),
            peer("rejoined", false)
        ]);
        let peers: Vec<RaftServer> = from_value(peers).unwrap();
        let state = |(id, status): (&str, &str)| {
            (
                id.to_owned(),
                VoterState {
                    id: id.into(),
                    healthy: true,
                    status: status.into(),
                    ..VoterState::default()
                },
            )
        };
        let late = [
            ("a", "leader"),
            ("promoted", "non-voter"),
            ("rejoined", "voter"),
            ("removed", "voter"),
        ];
        let mut states = late.map(state).into();
        follow_configuration(&mut states, &peers);
        let found: Vec<_> = states
            .values()
            .map(|it| (&*it.id, &*it.status, it.healthy))
            .collect();
        let expected = [
            ("a", "leader", true),
            ("new", "voter", false),
            ("promoted", "voter", true),
            ("rejoined", "non-voter", true),
        ];
        assert_eq!(found, expected);
    }
}
