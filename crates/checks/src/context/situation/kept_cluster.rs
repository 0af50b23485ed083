//! Chooses the cluster whose data stays, and finds what is wrong with each member of it.

use super::{Fault, Problem};
use crate::context::survey::{ConnectionResult, LeaderView, MemberSurvey, ProcessState, Survey};
use crate::context::{INDEX_GAP, RequestFailure};
use baoctl_core::model::strip_scheme;

/// True if a member is known to have data of some cluster on Raft.
pub(super) fn has_data(member: &MemberSurvey) -> bool {
    let is_sealed = member.process == ProcessState::Sealed && member.find_old_storage().is_none();
    member.cluster_id().is_some() || member.store.is_some() || is_sealed
}

/// True if the two are known to have the data of different clusters.
fn are_apart(one: &MemberSurvey, other: &MemberSurvey) -> bool {
    match (
        one.cluster_id().zip(other.cluster_id()),
        one.store.as_ref().zip(other.store.as_ref()),
    ) {
        (Some((one, other)), _) => one != other,
        (None, Some((one, other))) => one.identity != other.identity,
        (None, None) => false,
    }
}

/// The cluster whose data stays, where the members have that of several.
pub(super) struct KeptCluster<'a> {
    survey: &'a Survey,
    gone: &'a [String],
    pub(super) id: Option<&'a String>,
    /// A member that has its data.
    reference: Option<&'a MemberSurvey>,
    pub(super) split: Option<Split>,
}

/// Two histories of one cluster: disks from before a repair or a restore have returned.
pub(super) struct Split {
    /// A Raft index between them.
    index: u64,
    keeps_higher: bool,
}

impl<'a> KeptCluster<'a> {
    /// Takes the named cluster, that of the earlier runs, or that of most members.
    pub(super) fn choose(survey: &'a Survey, gone: &'a [String]) -> Self {
        let meant = survey
            .named_cluster
            .as_ref()
            .or(survey.cluster_of_runs.as_ref());
        let kept = || {
            survey
                .members
                .iter()
                .filter(|it| has_data(it) && !gone.contains(&it.name))
        };
        let known = || survey.members.iter().filter(|it| it.cluster_id().is_some());
        // A member that is not unsealed may have the data that the unsealed ones lack.
        let may_be_meant = |it: &MemberSurvey| {
            let is_no_peer = |view| it.raft_id.is_some() && it.find_peer(view).is_none();
            meant.is_some()
                && it.cluster_id().is_none()
                && known().all(|other| other.cluster_id() != meant)
                && (known().next().is_some() && known().all(|other| are_apart(it, other))
                    || survey.view.as_ref().is_some_and(is_no_peer))
        };
        let rank = |it: &&MemberSurvey| {
            let is_meant = meant.is_some() && it.cluster_id() == meant || may_be_meant(it);
            let is_identified = it.cluster_id().is_some() || it.store.is_some();
            // Those that are given up count too, so that `--gone` does not change sides.
            let all = survey.members.iter();
            let size = all
                .filter(|other| has_data(other) && !are_apart(it, other))
                .count();
            (
                is_meant,
                is_identified,
                size,
                it.cluster_id().is_some(),
                it.process == ProcessState::Active,
            )
        };
        let reference = kept().rev().max_by_key(rank);
        let own = reference.and_then(|it| it.cluster_id().or(meant.filter(|_| may_be_meant(it))));
        let id = survey.named_cluster.as_ref().or(own);
        let reference = reference.filter(|it| it.cluster_id().is_none_or(|own| Some(own) == id));
        let mut kept = Self {
            survey,
            gone,
            id,
            reference,
            split: None,
        };
        kept.split = kept.find_split();
        kept
    }

    /// A follower may be far behind, but never far ahead of its leader.
    fn find_split(&self) -> Option<Split> {
        let own = self
            .survey
            .members
            .iter()
            .filter(|it| !self.has_other_cluster(it));
        let own: Vec<_> = own.filter_map(|it| Some((it, it.find_index()?))).collect();
        let index = own
            .iter()
            .map(|it| it.1)
            .max()?
            .checked_sub(INDEX_GAP / 2)?;
        let is_split = own
            .iter()
            .any(|(it, at)| *at < index && it.process == ProcessState::Active);
        let keeps_higher = own
            .iter()
            .any(|(it, at)| *at >= index && !self.gone.contains(&it.name));
        is_split.then_some(Split {
            index,
            keeps_higher,
        })
    }

    /// True if it has data that does not stay.
    pub(super) fn is_stray(&self, member: &MemberSurvey) -> bool {
        let split = self.split.as_ref().zip(member.find_index());
        self.has_other_cluster(member)
            || split.is_some_and(|(it, own)| (own >= it.index) != it.keeps_higher)
    }

    fn has_other_cluster(&self, member: &MemberSurvey) -> bool {
        if let Some((own, kept)) = member.cluster_id().zip(self.id) {
            return own != kept;
        }
        let all = self.survey.members.iter();
        let known = all.filter(|it| self.id.is_some() && it.cluster_id() == self.id);
        known.chain(self.reference).any(|it| are_apart(it, member))
    }

    fn view(&self) -> Option<&'a LeaderView> {
        self.survey
            .view
            .as_ref()
            .filter(|it| it.cluster_id.as_ref() == self.id)
    }

    pub(super) fn choose_leader(&self) -> Option<&'a MemberSurvey> {
        let is_kept = |it: &MemberSurvey| !self.gone.contains(&it.name);
        let leads = |it: &&MemberSurvey| {
            it.process == ProcessState::Active
                && it.find_old_storage().is_none()
                && it.has_quorum != Some(false)
                && !it.is_false_leader
                && !self.is_stray(it)
                && (is_kept(it) || self.id.is_some() || self.reference.is_none())
        };
        let leaders = self.survey.members.iter().filter(leads);
        leaders.max_by_key(|it| (is_kept(it), it.index))
    }

    /// A standby names its last leader even when that is lost, so Raft or the ports must agree.
    pub(super) fn has_leader_elsewhere(&self) -> bool {
        let follows = |it: &MemberSurvey| {
            let open = it
                .connections
                .iter()
                .filter(|it| it.result == ConnectionResult::Open);
            let has_majority =
                2 * (open.count() + 1) > it.connections.len() + 1 && !it.connections.is_empty();
            matches!(&it.process, ProcessState::Standby(leader) if !leader.is_empty())
                && !self.is_stray(it)
                && it.has_quorum.unwrap_or(has_majority)
        };
        let is_named = self.survey.named_cluster.is_some() && self.view().is_some();
        is_named || self.survey.is_partial && self.survey.members.iter().any(follows)
    }

    /// Returns the one thing that is wrong with a member itself.
    pub(super) fn find_problem(
        &self,
        member: &MemberSurvey,
        leader: Option<&MemberSurvey>,
        has_leader: bool,
    ) -> Option<Problem> {
        let is_leader =
            leader.is_some_and(|it| it.member == member.member && it.name == member.name);
        let wrong_address = member.other_address.clone().map(|stored| {
            let configured = strip_scheme(member.address.as_deref().unwrap_or_default()).to_owned();
            Problem::WrongAddress { stored, configured }
        });
        if is_leader {
            return self.judge_answer(member, leader).or(wrong_address);
        } else if let Some(storage) = member.find_old_storage() {
            return Some(Problem::OldStorage(storage.to_owned()));
        } else if self.has_other_cluster(member) {
            let is_of_runs = self.id.is_some() && self.id == self.survey.cluster_of_runs.as_ref();
            let keeper = self.reference.map(|it| it.name.clone());
            return Some(Problem::OtherCluster { keeper, is_of_runs });
        } else if let Some(split) = self.split.as_ref().filter(|_| self.is_stray(member)) {
            return Some(Problem::OtherHistory {
                is_behind: split.keeps_higher,
            });
        } else if self.is_no_peer(member) {
            return Some(Problem::NoPeer);
        }
        Some(match &member.process {
            ProcessState::Down if member.has_damaged_store => Problem::DamagedStore,
            ProcessState::Down => Problem::Down,
            ProcessState::Silent(error) => Problem::Silent(error.clone()),
            ProcessState::Unknown { error, cure } => Problem::Unknown {
                error: error.clone(),
                cure: cure.clone(),
            },
            ProcessState::Empty => Problem::Empty,
            ProcessState::Sealed => Problem::Sealed,
            ProcessState::Active if member.is_false_leader || has_leader => Problem::FalseLeader,
            // It passes its calls to that leader, so they show nothing of itself.
            _ if leader.is_some_and(|it| it.answer.find_failure().is_some()) => return None,
            _ if has_leader && !self.lags(member) => return self.judge_answer(member, leader),
            _ => match (self.find_stored_id(member), wrong_address) {
                (Some(stored), _) => {
                    let configured = member.raft_id.clone().unwrap_or_default();
                    Problem::OtherId { stored, configured }
                }
                (None, Some(problem)) if has_leader => problem,
                (None, _) if has_leader => Problem::Lags,
                (None, _) => Problem::NoLeader,
            },
        })
    }

    /// Returns the problem of a member that fails requests. `leader` is `None` on another machine.
    fn judge_answer(
        &self,
        member: &MemberSurvey,
        leader: Option<&MemberSurvey>,
    ) -> Option<Problem> {
        let failure = member.answer.find_failure()?.clone();
        let leads = member.process == ProcessState::Active;
        let needs_restart = match failure {
            _ if leader.is_none() => false,
            RequestFailure::Transactions => true,
            // Each member has a log of its own.
            RequestFailure::AuditLog(_) => leads && self.can_elect_without(member),
            RequestFailure::Other(_) => !leads,
        };
        Some(Problem::FailsRequests {
            failure,
            needs_restart,
        })
    }

    /// True if the other members that are unsealed are a majority.
    fn can_elect_without(&self, member: &MemberSurvey) -> bool {
        let (members, peers) = (&self.survey.members, &member.connections);
        let (others, all) = if self.survey.is_partial {
            let open = peers
                .iter()
                .filter(|it| it.result == ConnectionResult::Open);
            (open.count(), peers.len() + 1)
        } else {
            let open = members
                .iter()
                .filter(|it| it.is_on_raft() && !self.is_stray(it));
            (open.count().saturating_sub(1), members.len())
        };
        2 * others > all
    }

    fn lags(&self, member: &MemberSurvey) -> bool {
        let state = |view: &'a LeaderView| view.states.get(&member.find_peer(view)?.node_id);
        let is_healthy = self.view().and_then(state).map(|it| it.healthy);
        member.follows.or(is_healthy) == Some(false)
    }

    /// The configured id and address may both be guesses, so a member that follows is a peer if one is left over.
    fn is_no_peer(&self, member: &MemberSurvey) -> bool {
        let Some(view) = self.view().filter(|_| member.raft_id.is_some()) else {
            return false;
        };
        let unsealed = self
            .survey
            .members
            .iter()
            .filter(|it| it.cluster_id() == self.id);
        let follows = member.follows.or(member.has_quorum) == Some(true)
            && unsealed.count() <= view.peers.len();
        (member.is_unsealed() || member.store.is_some())
            && member.find_peer(view).is_none()
            && !follows
    }

    /// Returns the id that Raft has for a member's address, if it is configured for another one.
    fn find_stored_id(&self, member: &MemberSurvey) -> Option<String> {
        let stored = if let Some(view) = self.view() {
            member.find_peer(view)?.node_id.clone()
        } else {
            let peers = Vec::from_iter(member.store.as_ref()?.addresses.clone());
            member.find_in(&peers, |it| (&it.0, &it.1))?.0.clone()
        };
        Some(stored).filter(|it| Some(it) != member.raft_id.as_ref())
    }

    /// OpenBao 2.6 never leads on data that 2.7 has led on (trap 40).
    pub(super) fn find_newer_data(&self, member: &MemberSurvey) -> Option<Problem> {
        let store = member
            .store
            .as_ref()
            .filter(|_| !self.is_stray(member) && !self.gone.contains(&member.name))?;
        let runs = member
            .status
            .as_ref()
            .map_or(&member.next_version, |it| &it.version);
        Problem::of_versions(&store.version, runs)
    }

    /// Lists the connections that fail although their peer listens, or its machine answers.
    pub(super) fn list_closed_ports(&self, faults: &[Fault]) -> Vec<Fault> {
        let mut closed = Vec::new();
        for member in &self.survey.members {
            for tried in member
                .connections
                .iter()
                .filter(|it| it.result != ConnectionResult::Open)
            {
                let mut members = self.survey.members.iter();
                let other = members.find(|it| it.raft_id.as_ref() == Some(&tried.peer));
                let state = self.view().and_then(|it| it.states.get(&tried.peer));
                let is_closed = match other {
                    Some(other) if other.other_address.is_some() => false,
                    Some(other) => other.is_on_raft() || tried.result == ConnectionResult::NoAnswer,
                    None => state.is_some_and(|it| it.healthy),
                };
                let is_faulty = |name: &String| faults.iter().any(|it| it.name == *name);
                let is_leader = |it: &MemberSurvey| it.process == ProcessState::Active;
                let is_in_use = is_faulty(&member.name)
                    || other.is_some_and(|it| {
                        is_faulty(&it.name) || is_leader(it) || is_leader(member)
                    });
                let (peer, address) = (tried.peer.clone(), tried.address.clone());
                let problem = Problem::ClosedPort {
                    peer,
                    address,
                    is_in_use,
                };
                closed.extend(is_closed.then(|| Fault::new(&member.name, &member.member, problem)));
            }
        }
        closed
    }
}
