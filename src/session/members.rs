//! Compares the status that each member reports with the journal.
//!
//! A journal can be out of date: a process that was killed did not see the end of its outage, and nothing is recorded
//! after the end of a run.

use std::time::Duration;

use futures_util::future::join_all;

use super::serving::{describe_changes, find_service};
use baoctl_actions::operation::{Service, is_cluster_of_run};
use baoctl_bao::SealStatus;
use baoctl_checks::context::{ClientAnswer, Context, Source, Survey, diagnose};
use baoctl_core::journal::State;
use baoctl_core::model::StorageKind;
use baoctl_engine::{ExecutionPlan, fact};
use baoctl_platform::{Platform, describe_unseal};

/// The longest wait for members whose answers only complete a message.
const PATIENCE: Duration = Duration::from_secs(10);
/// Process and role of a member whose server does not run.
pub const STOPPED: &str = "stopped";
const ACTIVE: &str = "active";
const STANDBY: &str = "standby";

/// Status of one member, by its own answers.
pub struct MemberStatus {
    /// Name of the member.
    pub member: String,
    /// Identity of its process, [`STOPPED`], or why that is unknown.
    pub process: String,
    /// Its seal status, if it answers.
    pub seal_status: Option<SealStatus>,
    /// `active`, `standby`, `sealed` and so on; `-` if it does not run.
    pub role: String,
    /// The command that unseals it, if it has data and is sealed.
    pub unseal_hint: Option<String>,
    /// What a client gets from it, after [`try_requests`].
    pub answer: ClientAnswer,
}

impl MemberStatus {
    pub(crate) fn is_active(&self) -> bool {
        self.process != STOPPED && self.role == ACTIVE
    }

    /// True if it is known to serve no client.
    pub(crate) fn is_down(&self) -> bool {
        let is_closed = |it: &SealStatus| it.sealed || !it.initialized;
        self.process == STOPPED
            || self.seal_status.as_ref().is_some_and(is_closed)
            || self.answer.find_failure().is_some()
    }

    /// Says why the member does not serve clients.
    pub(crate) fn describe_problem(&self) -> &str {
        match &self.seal_status {
            _ if self.process == STOPPED => "is down",
            Some(status) if !status.initialized => "is empty",
            Some(status) if status.sealed => "is sealed",
            Some(_) => "has no leader",
            None => "does not answer",
        }
    }
}

/// Asks all members at once. An offline server cannot be asked.
pub async fn observe_members(platform: &dyn Platform) -> Vec<MemberStatus> {
    let members = platform
        .members()
        .into_iter()
        .filter(|_| !platform.is_offline());
    join_all(members.map(|member| observe_member(platform, member))).await
}

async fn observe_member(platform: &dyn Platform, member: String) -> MemberStatus {
    let process = match platform.instance(&member).await {
        Ok(Some(instance)) => instance.id,
        Ok(None) => STOPPED.to_owned(),
        Err(error) => error.to_string(),
    };
    let node = platform.node(&member).ok();
    let (mut seal_status, mut role) = (None, "-".to_owned());
    if let Some(node) = node.filter(|_| process != STOPPED) {
        seal_status = node.seal_status().await.ok();
        let health = node.health().await.map(|it| format!("{it:?}"));
        role = health.as_deref().unwrap_or("unreachable").to_lowercase();
    }
    let sealed = seal_status.as_ref();
    let sealed = sealed.filter(|status| status.initialized && status.sealed);
    MemberStatus {
        unseal_hint: sealed.and_then(|it| describe_unseal(platform, &member, it).ok()),
        member,
        process,
        seal_status,
        role,
        answer: ClientAnswer::NoToken,
    }
}

/// Sends a client's request to each active member.
pub(crate) async fn try_requests(ctx: &Context, members: &mut [MemberStatus]) {
    for member in members.iter_mut().filter(|it| it.is_active()) {
        if let Ok(node) = ctx.node(&member.member) {
            member.answer = Box::pin(ctx.try_request(node.as_ref())).await;
        }
    }
}

/// Returns the leader of the cluster on Raft that the run made.
///
/// It has the cluster id of the old data, unless the run started with new keys and data.
pub fn find_leader_of_run<'a>(
    state: &State,
    members: &'a [MemberStatus],
) -> Option<&'a MemberStatus> {
    members.iter().find(|member| {
        let status = member.seal_status.as_ref();
        let is_own = status.is_some_and(|status| {
            status.storage_type == StorageKind::Raft.name()
                && is_cluster_of_run(state, status.cluster_id.as_ref())
        });
        is_own && member.is_active()
    })
}

/// Returns the member that serves the clients' data, from the old storage or from the new cluster.
pub(crate) fn find_serving<'a>(
    state: &State,
    members: &'a [MemberStatus],
) -> Option<&'a MemberStatus> {
    let old = fact::<Source>(state)?.cluster_id;
    let has_old_data = |status: &SealStatus| status.cluster_id.as_ref() == Some(&old);
    let serves =
        |it: &&MemberStatus| it.is_active() && it.seal_status.as_ref().is_some_and(has_old_data);
    find_leader_of_run(state, members).or_else(|| members.iter().find(serves))
}

/// Asks the members, if the journal says who serves clients. Empty without answers in time.
pub(super) async fn observe_service(
    plan: &ExecutionPlan,
    state: &State,
    ctx: &Context,
) -> Vec<MemberStatus> {
    let is_unknown = matches!(
        find_service(plan, state),
        Service::None | Service::Down | Service::AnyMember
    );
    if is_unknown && !state.is_in_outage() {
        return Vec::new();
    }
    let members = tokio::time::timeout(PATIENCE, observe_members(ctx.platform.as_ref()));
    let mut members = members.await.unwrap_or_default();
    try_requests(ctx, &mut members).await;
    members
}

/// True if the only member is a standby. Its leader may run on another machine, or be lost.
fn is_lone_standby(members: &[MemberStatus]) -> bool {
    matches!(members, [only] if only.role == STANDBY)
}

/// True if the only member follows a leader on another machine.
pub(crate) async fn has_leader_elsewhere(ctx: &Context, members: &[MemberStatus]) -> bool {
    is_lone_standby(members) && {
        let survey = Box::pin(Survey::observe(ctx, None, Duration::ZERO)).await;
        survey.is_ok_and(|it| diagnose(&it, &[]).has_leader)
    }
}

/// The Services that a run has closed, or the reason why they are unknown.
pub(crate) type ClosedServices = Result<Vec<String>, String>;

/// Lists the Services that a run has closed.
pub(crate) async fn observe_closed_services(platform: &dyn Platform) -> ClosedServices {
    match tokio::time::timeout(PATIENCE, platform.closed_services()).await {
        Ok(closed) => closed.map_err(|it| it.to_string()),
        Err(_) => Err("listing the Services takes too long".to_owned()),
    }
}

/// Says that an active member gets no clients if Services are closed, or that this is unknown.
pub(crate) fn describe_cut_off(member: &MemberStatus, closed: &ClosedServices) -> Option<String> {
    let member = &member.member;
    match closed {
        Ok(names) if names.is_empty() => None,
        Ok(names) => Some(format!(
            "clients are not served: {member} is active, but the run has closed these Services: {}",
            names.join(", ")
        )),
        Err(why) => Some(format!(
            "could not check whether clients reach {member}, which is active: {why}"
        )),
    }
}

/// Describes the changes of a run and who serves clients. The members overrule the journal.
pub(crate) fn describe_service(
    plan: &ExecutionPlan,
    state: &State,
    members: &[MemberStatus],
    closed_services: &ClosedServices,
    has_leader_elsewhere: bool,
) -> Vec<String> {
    if let Some(service) = describe_unrecorded_service(plan, state, members) {
        let cut_off =
            find_serving(state, members).and_then(|it| describe_cut_off(it, closed_services));
        return vec![cut_off.unwrap_or(service)];
    }
    let mut lines = vec![describe_changes(plan, Some(state))];
    lines.extend(find_contradiction(
        plan,
        state,
        members,
        has_leader_elsewhere,
    ));
    lines
}

/// Describes a member that serves clients while the journal knows of none.
fn describe_unrecorded_service(
    plan: &ExecutionPlan,
    state: &State,
    members: &[MemberStatus],
) -> Option<String> {
    let is_down = state.is_in_outage() || plan.starts_without_clients(state);
    if !is_down || find_service(plan, state) == Service::Raft {
        return None;
    }
    let member = &find_serving(state, members)?.member;
    let how = match (find_leader_of_run(state, members), state.is_rolling_back()) {
        (Some(_), false) => {
            "the old data from Raft: the outage is over, and `baoctl resume` records its end"
        }
        (Some(_), true) => "clients from Raft: the rollback has not stopped it",
        (None, true) => "clients from its old storage",
        (None, false) => {
            "clients from its old storage: the run has not sealed it, or something else has unsealed it"
        }
    };
    Some(format!("{member} serves {how}"))
}

/// Returns what the members' answers contradict in the journal, as the end of a sentence.
///
/// These answers do not show whether a lone standby has a leader, so it contradicts nothing.
pub fn contradict_journal(
    plan: &ExecutionPlan,
    state: &State,
    members: &[MemberStatus],
) -> Option<String> {
    find_contradiction(plan, state, members, is_lone_standby(members))
}

fn find_contradiction(
    plan: &ExecutionPlan,
    state: &State,
    members: &[MemberStatus],
    has_leader_elsewhere: bool,
) -> Option<String> {
    let first = members.first()?;
    let is_rolling_back = state.is_rolling_back();
    let leader = find_leader_of_run(state, members);
    let is_served = match find_service(plan, state) {
        Service::Raft => {
            let sealed = members.iter().find_map(|it| {
                let hint = it.unseal_hint.as_ref()?;
                Some(format!("{} is sealed now ({hint})", it.member))
            });
            let problem = sealed.unwrap_or_else(|| "it has no leader now".to_owned());
            return (!is_rolling_back && !has_leader_elsewhere && leader.is_none())
                .then(|| format!("but {problem}: clients are not served"));
        }
        Service::None | Service::Down | Service::AnyMember => {
            let found = describe_unrecorded_service(plan, state, members)?;
            return (!is_rolling_back).then(|| format!("but {found}"));
        }
        Service::Source => first.is_active(),
        // It may have any leader.
        Service::OtherCluster => members.iter().any(MemberStatus::is_active),
        // The members beside it are empty until its data is restored.
        Service::OtherRelease => true,
    };
    if let Some(leader) = leader {
        // An old copy of the journal, or another run.
        return Some(format!(
            "but {} serves the data from Raft, which this journal does not know",
            leader.member
        ));
    }
    let (member, problem) = (&first.member, first.describe_problem());
    (!is_served).then(|| {
        format!("but {member} {problem} now: clients are not served until it runs and is unsealed")
    })
}
