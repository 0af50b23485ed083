//! Turns a survey into the situation of a cluster and its remedy. It reads nothing and calls nothing.

mod breakage;
mod fault;
mod kept_cluster;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use itertools::Itertools;

pub use self::breakage::Breakage;
pub(crate) use self::fault::SPARE_BYTES;
pub use self::fault::{Cure, Fault, Problem};
use self::kept_cluster::{KeptCluster, has_data};
use super::survey::{MemberSurvey, ProcessState, Survey};
use super::{ClientAnswer, Error, Remedy, Result, format_gone};
use baoctl_core::model::quote;

/// What a survey means.
#[derive(Debug, Clone, Default)]
pub struct Situation {
    /// True if a server leads on the data that is meant, here or on another machine.
    pub has_leader: bool,
    /// The member of the target that does.
    pub leader: Option<String>,
    /// What a client gets from that leader.
    pub answer: ClientAnswer,
    /// The cluster whose data stays.
    pub cluster_id: Option<String>,
    /// One sentence that says whether clients are served, and if not, why.
    pub verdict: String,
    pub faults: Vec<Fault>,
    /// The members of that cluster, if nothing says that it is the right one of several.
    doubtful: Vec<String>,
    /// The `restore` of a cluster in which no member has any data.
    restore: Option<String>,
}

/// Judges a survey. `gone` are the members whose data the operator has given up.
pub fn diagnose(survey: &Survey, gone: &[String]) -> Situation {
    let cluster = KeptCluster::choose(survey, gone);
    let leader = cluster.choose_leader();
    let has_leader = leader.is_some() || cluster.has_leader_elsewhere();
    // A standby passes the request to the leader on another machine.
    let mut standbys = survey
        .members
        .iter()
        .filter(|it| it.is_on_raft() && !cluster.is_stray(it));
    let asked = leader.or_else(|| standbys.next().filter(|_| has_leader));
    let set_back = survey.set_back.clone().map(Problem::SetBack);
    let mut faults = Vec::from_iter(set_back.map(|it| Fault::new("the release", "", it)));
    for member in &survey.members {
        let own = cluster.find_problem(member, leader, has_leader);
        let free = member
            .free_bytes
            .filter(|it| own.is_some() && *it < SPARE_BYTES);
        let is_newer = |it: &Problem| matches!(it, Problem::NewerData { .. });
        let newer = (!has_leader && !faults.iter().any(|it| is_newer(&it.problem)))
            .then(|| cluster.find_newer_data(member));
        let problems = [own, free.map(Problem::FullVolume), newer.flatten()].into_iter();
        faults.extend(
            problems
                .flatten()
                .map(|it| Fault::new(&member.name, &member.member, it)),
        );
    }
    faults.extend(cluster.list_closed_ports(&faults));
    let has_strays = survey.members.iter().any(|it| cluster.is_stray(it));
    let is_certain = cluster.id.is_some()
        && cluster.id == survey.cluster_of_runs.as_ref()
        && cluster.split.is_none();
    let own = survey
        .members
        .iter()
        .filter(|it| has_data(it) && !cluster.is_stray(it));
    let doubtful = own.filter(|_| has_strays && !is_certain && survey.named_cluster.is_none());
    let mut found = Situation {
        has_leader,
        answer: asked.map_or_default(|it| it.answer.clone()),
        leader: leader.map(|it| it.member.clone()),
        cluster_id: cluster.id.cloned(),
        doubtful: doubtful.map(|it| it.name.clone()).collect(),
        restore: survey
            .format_restore()
            .filter(|_| !survey.is_partial && !has_leader),
        faults,
        verdict: String::new(),
    };
    found.verdict = found.describe_service(survey, leader);
    found
}

impl Survey {
    /// True if all members that were seen are empty, and the release is still on Raft.
    pub(crate) fn is_without_data(&self) -> bool {
        self.set_back.is_none() && self.members.iter().all(MemberSurvey::is_empty)
    }

    /// Returns the `restore` without its target, if no member that was seen has a store in any directory.
    pub(crate) fn format_restore(&self) -> Option<String> {
        let is_empty = self.is_without_data() && self.left_stores.is_empty();
        let file = self
            .newest_backup
            .as_ref()
            .map(|it| quote(&it.to_string_lossy()));
        let restore = format!("restore {}", file.as_deref().unwrap_or("FILE"));
        is_empty.then(|| match self.members.len() {
            voters if voters != 3 && !self.is_on_hosts => format!("{restore} --voters {voters}"),
            _ => restore,
        })
    }

    /// Returns the members without a store, and why, if the stores of the others show that no election can be won.
    pub fn list_lost_majority(&self, gone: &[String]) -> Option<BTreeMap<String, Breakage>> {
        let (mut lost, mut lost_ids, mut stores) = (BTreeMap::new(), gone.to_vec(), Vec::new());
        for it in &self.members {
            let why = match (&it.process, &it.store) {
                (ProcessState::Active, _) => return None,
                _ if gone.contains(&it.name) => Breakage::NamedGone,
                (_, Some(store)) => {
                    stores.push(store);
                    continue;
                }
                (ProcessState::Down, None) if it.has_damaged_store => Breakage::DamagedStore,
                (ProcessState::Down | ProcessState::Empty, None) => Breakage::NoStore,
                (_, None) => return None,
            };
            lost.insert(it.name.clone(), why);
            // Without an id its volume was not read.
            lost_ids.push(it.raft_id.clone()?);
        }
        let can_elect = |peers: &BTreeMap<String, String>| {
            2 * peers.keys().filter(|it| !lost_ids.contains(it)).count() > peers.len()
        };
        let is_lost = !stores.is_empty() && !stores.iter().any(|it| can_elect(&it.addresses));
        is_lost.then_some(lost)
    }
}

impl Situation {
    /// Lists the faults that have this cure.
    pub fn list_faults(&self, cure: Cure) -> impl Iterator<Item = &Fault> {
        self.faults
            .iter()
            .filter(move |it| it.problem.cure() == cure)
    }

    /// True if nothing but sealed members keeps the cluster from being whole.
    pub fn is_only_sealed(&self) -> bool {
        let has = |problem: &Problem| self.faults.iter().any(|it| it.problem == *problem);
        let mut problems = self.faults.iter().map(|it| &it.problem);
        has(&Problem::Sealed)
            && problems.all(|it| matches!(it, Problem::Sealed | Problem::NoLeader))
    }

    /// Lists the members whose data a repair gives up only if `--gone` names them.
    pub(crate) fn list_to_give_up(&self, gone: &[String]) -> Vec<&str> {
        let faults = self
            .list_faults(Cure::GiveUp)
            .filter(|it| !gone.contains(&it.name));
        faults.map(|it| it.name.as_str()).collect()
    }

    /// Returns whether clients are served; `None` if a member leads or may lead, and no request has shown it.
    pub fn is_served(&self) -> Option<bool> {
        if self.has_leader {
            return self.answer.is_served();
        }
        (!self.may_be_served()).then_some(false)
    }

    /// True if a member leads, and has failed no request.
    pub const fn has_working_leader(&self) -> bool {
        self.has_leader && self.answer.find_failure().is_none()
    }

    /// True if no leader was seen, but a member that cannot be asked may be one.
    pub(crate) fn may_be_served(&self) -> bool {
        !self.has_leader && self.faults.iter().any(|it| it.problem.is_unknown())
    }

    /// True if only a snapshot can have the data.
    pub(crate) const fn has_lost_all_data(&self) -> bool {
        self.restore.is_some()
    }

    /// Returns the command that leads out of this situation, without its target.
    pub fn format_remedy(&self) -> String {
        self.restore.clone().unwrap_or_else(|| self.format_repair())
    }

    /// Returns the `repair` that takes this situation, without its target.
    pub(crate) fn format_repair(&self) -> String {
        match &self.list_to_give_up(&[])[..] {
            [] => "repair".to_owned(),
            names => format!("repair {}", format_gone(names)),
        }
    }

    /// Refuses a repair that would give up data which `gone` does not name.
    pub fn check_consent(&self, gone: &[String]) -> Result<()> {
        let names = self.list_to_give_up(gone);
        if names.is_empty() {
            return Ok(());
        }
        let faults = self
            .list_faults(Cure::GiveUp)
            .filter(|it| !gone.contains(&it.name));
        let mut why = format!(
            "{}. To give up that data, add {}: a snapshot of it is kept",
            faults.map(Fault::to_string).join("; "),
            format_gone(&names)
        );
        let mut flags = vec![format_gone(&names)];
        if !self.doubtful.is_empty() {
            let others: Vec<&str> = self.doubtful.iter().map(String::as_str).collect();
            why += ". No earlier run says which cluster is the right one";
            flags.push(format!(
                "{}    # if the others have the right data",
                format_gone(&others)
            ));
        }
        Err(Error::with_remedy(Remedy::RepairWith(flags), why))
    }

    /// Refuses a repair while a person has to do something first.
    pub fn check_no_task(&self, gone: &[String]) -> Result<()> {
        let is_left = |it: &&Fault| !matches!(&it.problem, Problem::ClosedPort { peer, .. } if gone.contains(peer));
        let tasks = self.list_faults(Cure::ByHand).filter(is_left);
        let tasks = tasks.chunk_by(|it| it.problem.describe_task());
        let describe = |(task, mut faults): (Option<String>, itertools::Group<'_, _, _, _>)| {
            format!("{}: {}", faults.join("; "), task.unwrap_or_default())
        };
        match tasks.into_iter().map(describe).join(". ") {
            why if why.is_empty() => Ok(()),
            why => Err(Error::refused(why)),
        }
    }

    fn describe_service(&self, survey: &Survey, leader: Option<&MemberSurvey>) -> String {
        let misleading = self
            .faults
            .iter()
            .filter(|it| it.problem.misleads_clients(survey, it));
        let misleading = misleading.map(Fault::to_string).join("; ");
        let describe = |state: &str, served: String| {
            let verdict = self.answer.describe(state, served);
            match self.answer {
                ClientAnswer::Failed(_) => verdict,
                _ if misleading.is_empty() => verdict,
                ClientAnswer::Served => format!("{verdict}, but {misleading}"),
                _ => format!("{verdict}; {misleading}"),
            }
        };
        let is_old_server = |it: &&MemberSurvey| {
            it.process == ProcessState::Active && it.find_old_storage().is_some()
        };
        let old = survey.members.iter().find(is_old_server);
        match (leader, old) {
            (Some(leader), _) => {
                let state = format!("{} leads", leader.name);
                describe(&state, format!("clients are served: {state}"))
            }
            _ if self.has_leader => describe(
                "this server follows a leader on another machine",
                "clients are served by a leader on another machine".to_owned(),
            ),
            (None, Some(old)) => {
                let storage = old.find_old_storage().unwrap_or_default();
                let name = &old.name;
                match &survey.set_back {
                    Some(plan) => format!(
                        "clients get old data: {name} answers from {storage} storage, as the release was set back by {}",
                        plan.cause
                    ),
                    None => old.answer.describe(
                        &format!("{name} is active on {storage} storage"),
                        format!("clients are served by {name}, from {storage} storage"),
                    ),
                }
            }
            (None, None) => {
                let open = survey.members.iter().filter(|it| it.is_unsealed()).count();
                let has_lost_quorum = open > 0 && 2 * open <= survey.members.len();
                let is_cause = |it: &&Fault| it.problem != Problem::NoLeader;
                let causes = self.faults.iter().filter(is_cause).map(Fault::to_string);
                let causes = causes.chain(survey.left_stores.clone()).join("; ");
                if self.may_be_served() {
                    return format!("cannot tell whether clients are served: {causes}");
                }
                let state = if has_lost_quorum && survey.set_back.is_none() {
                    "the quorum is lost"
                } else {
                    "no member leads"
                };
                let causes = (!causes.is_empty()).then(|| format!(" ({causes})"));
                format!(
                    "clients are not served: {state}{}",
                    causes.unwrap_or_default()
                )
            }
        }
    }
}
