//! The members of a cluster: by their own answers, and as Raft sees them.

use std::collections::BTreeMap;
use std::time::Duration;

use itertools::Itertools;

use super::snapshots::UNCHECKED;
use super::{HealthCheck, NextStep, STORE_ENTRIES};
use crate::check::Findings;
use crate::check::next_start::compare_versions;
use crate::check::reachable::NO_LEADER;
use crate::context::{
    Cure, Fault, Keys, MemberSurvey, Problem, ProcessState, RaftLog, Result, Situation, Survey,
    UNSEALED_TWICE, diagnose,
};
use baoctl_bao::{SealStatus, VoterState};
use baoctl_core::model::{CheckStatus, Finding, counted, quote};
use baoctl_platform::describe_unseal;

/// Autopilot's default of `max_trailing_logs`. An operator may have raised it.
const MAX_LAG: u64 = 1000;

/// The members as they are, and what that means.
pub(super) struct Members {
    survey: Survey,
    pub(super) situation: Situation,
}

impl Members {
    /// True if none has any data in the directory that it starts in.
    pub(super) fn is_without_data(&self) -> bool {
        self.survey.is_without_data()
    }

    /// True if it answers clients with the leader's data.
    fn serves(&self, member: &MemberSurvey) -> bool {
        let mut own = self
            .situation
            .faults
            .iter()
            .filter(|it| it.member == member.member);
        let leads = self.situation.leader.as_ref() == Some(&member.member);
        leads || self.situation.has_leader && own.all(|it| it.problem.cure() == Cure::None)
    }

    /// True if the release is no longer configured for Raft.
    pub(super) const fn is_set_back(&self) -> bool {
        self.survey.set_back.is_some()
    }

    /// Lists the members that serve clients, the leader first.
    pub(super) fn list_serving(&self) -> Vec<(String, SealStatus)> {
        let serving = self.survey.members.iter().filter(|it| self.serves(it));
        let serving = serving.sorted_by_key(|it| it.process != ProcessState::Active);
        serving
            .filter_map(|it| Some((it.member.clone(), it.status.clone()?)))
            .collect()
    }
}

impl HealthCheck<'_> {
    pub(super) async fn observe_members(&self, keys: &Keys, patience: Duration) -> Result<Members> {
        let token = keys.has_token().then_some(&keys.token);
        let survey = Survey::observe(self.ctx, token, patience).await?;
        let situation = diagnose(&survey, &[]);
        Ok(Members { survey, situation })
    }

    /// Says what cures a fault.
    fn describe_cure(&self, members: &Members, fault: &Fault) -> Result<String> {
        let (platform, repair) = (
            self.ctx.platform.as_ref(),
            self.format_repair(&members.situation),
        );
        let member = members
            .survey
            .members
            .iter()
            .find(|it| it.member == fault.member);
        let status = member.and_then(|it| it.status.as_ref());
        Ok(match (&fault.problem, fault.problem.describe_task()) {
            (problem, Some(task)) if problem.cure() == Cure::None || problem.is_unknown() => task,
            (problem, Some(task)) if problem.cure() == Cure::SetRelease => {
                format!("`{repair}`; then {task}")
            }
            (_, Some(task)) => format!("{task}; then `{repair}`"),
            (Problem::Sealed, _) if let Some(status) = status => {
                format!(
                    "{}; or `{repair}`",
                    describe_unseal(platform, &fault.member, status)?
                )
            }
            (Problem::Down | Problem::Silent(_) | Problem::Empty, _) => {
                format!(
                    "{}; then `{repair}`",
                    platform.diagnosis_hint(&fault.member)
                )
            }
            (Problem::FailsRequests { .. }, _) => format!("`{repair}` restarts it"),
            (problem, _) if problem.cure() == Cure::GiveUp => {
                format!("`{repair}` keeps a snapshot of its data, and lets it join the others")
            }
            _ => format!("`{repair}`"),
        })
    }

    /// Reports each member, and each fault with its cure.
    pub(super) fn check_members(&self, members: &Members, found: &mut Findings) -> Result<()> {
        for (member, status) in &members.list_serving() {
            let leads = members.situation.leader.as_ref() == Some(member);
            let role = if leads { "leads" } else { "follows" };
            found.pass(
                "server-reachable",
                format!("{member} {role}, OpenBao {}", status.version),
            );
        }
        for fault in &members.situation.faults {
            let (id, hint) = (
                fault.problem.check_id(),
                self.describe_cure(members, fault)?,
            );
            match fault.problem.cure() {
                Cure::None => found.warn(id, fault.to_string(), hint),
                _ if fault.problem.is_unknown() => {
                    found.add(Finding::unchecked(UNCHECKED, fault).with_hint(hint));
                }
                _ => found.fail(id, fault.to_string(), hint),
            }
        }
        let unsealed = members.survey.members.iter().filter(|it| it.is_unsealed());
        for it in unsealed.filter(|it| it.status.is_none()) {
            let why = format!(
                "{} gives no seal status, as a member with another seal than the data does",
                it.name
            );
            let hint = format!(
                "finish the change of the seal, which restarts it: {}",
                self.suggest("status")
            );
            found.fail("server-seal", why, hint);
        }
        if !members.situation.has_leader && !members.situation.may_be_served() {
            found.fail(
                "raft-leader",
                NO_LEADER,
                format!("`{}`", self.format_repair(&members.situation)),
            );
        }
        let mut running = members
            .survey
            .members
            .iter()
            .filter(|it| members.serves(it));
        found.extend(Vec::from_iter(running.find_map(|it| {
            let (now, suggest) = (&it.status.as_ref()?.version, |it: &str| self.suggest(it));
            compare_versions(&it.member, now, &it.next_version, suggest)
        })));
        Ok(())
    }

    /// Returns the command that leads out of the situation.
    fn format_repair(&self, situation: &Situation) -> String {
        self.add_target(situation.format_remedy())
    }

    fn add_target(&self, words: String) -> String {
        // A host has no Secret with the keys.
        let lacks_keys =
            self.ctx.platform.stops_sealed_source() && self.ctx.list_given_keys().is_empty();
        let keys = if lacks_keys { " --keys-file FILE" } else { "" };
        (self.command)(&(words + keys))
    }

    /// Returns the repair, if a member or a peer is broken.
    pub(super) fn suggest_repair(&self, members: &Members, found: &Findings) -> Option<NextStep> {
        let situation = &members.situation;
        // A repair would refuse, and may not be needed.
        if situation.faults.iter().any(|it| it.problem.is_unknown()) {
            return None;
        }
        let has_fault = situation
            .faults
            .iter()
            .any(|it| it.problem.cure() != Cure::None);
        let has_broken_voter = found.list.iter().any(|it| {
            ["raft-voters", STORE_ENTRIES].contains(&&*it.id) && it.status == CheckStatus::Fail
        });
        let why = match situation.list_faults(Cure::ByHand).next() {
            Some(_) => "once you have done what the hints say",
            None if situation.has_lost_all_data() => "as no member has any data",
            None => "to repair it",
        };
        (has_fault || has_broken_voter).then(|| (why, self.format_repair(situation)))
    }

    /// Returns the restore of an empty server that may be one of several.
    pub(super) fn suggest_restore(&self, members: &Members) -> Option<NextStep> {
        let survey = &members.survey;
        let restore = survey.format_restore().filter(|_| survey.is_partial)?;
        Some(("if no other machine has the data", self.add_target(restore)))
    }

    /// Warns of a member that would stay active when Raft elects another.
    pub(super) async fn check_unseals(&self, member: &str, found: &mut Findings) {
        if RaftLog::read(self.ctx, member).await.is_unsealed_twice() {
            let hint = format!(
                "`{}` restarts it",
                self.format_repair(&Situation::default())
            );
            found.warn("raft-leader", format!("{member} {UNSEALED_TWICE}"), hint);
        }
    }

    /// Checks all peers, also those on other machines. Returns the number of voters.
    pub(super) async fn check_voters(
        &self,
        members: &Members,
        member: &str,
        keys: &Keys,
        found: &mut Findings,
    ) -> Result<usize> {
        let peers = if let Some(view) = &members.survey.view {
            view.states.clone()
        } else {
            let asked = self.ctx.node(member)?.autopilot_state(&keys.token).await;
            let asked = asked.map_err(|it| format!("the voters: {it}"));
            let Some(peers) = found.or_unknown(UNCHECKED, asked) else {
                return Ok(members.list_serving().len());
            };
            peers
        };
        let add = if self.ctx.platform.stops_sealed_source() {
            "baoctl docs hosts".to_owned()
        } else {
            (self.command)("scale")
        };
        // `scale` adds no member while one is broken.
        let is_broken = members
            .situation
            .faults
            .iter()
            .any(|it| it.problem.cure() != Cure::None);
        let cure = if is_broken {
            format!("`{}`", self.format_repair(&members.situation))
        } else {
            format!("add voters: `{add}`")
        };
        found.add(judge_voters(&peers, &cure));
        found.add(judge_lag(&peers));
        Ok(peers.values().filter(|it| is_voter(it)).count())
    }
}

fn is_voter(peer: &VoterState) -> bool {
    ["leader", "voter"].contains(&&*peer.status)
}

/// Judges how many voters may fail. `cure` says how to get more of them.
fn judge_voters(peers: &BTreeMap<String, VoterState>, cure: &str) -> Finding {
    let voters: Vec<_> = peers.values().filter(|it| is_voter(it)).collect();
    let (id, all) = ("raft-voters", voters.len());
    let up = voters.iter().filter(|it| it.healthy).count();
    let tolerance = up.saturating_sub(all / 2 + 1);
    let found = format!(
        "{up} of {} healthy, and {tolerance} may fail",
        counted(all, "voter")
    );
    let down: Vec<_> = peers.values().filter(|it| !it.healthy).collect();
    let meant: Vec<_> = peers
        .values()
        .filter(|it| it.is_meant_not_to_vote())
        .collect();
    if !down.is_empty() {
        let down = down.iter().map(|it| &it.id).join(", ");
        let hint = "`baoctl repair` brings it back, and with `--gone NAME` removes a lost machine";
        Finding::fail(id, format!("{found}; not healthy: {down}"), hint)
    } else if let Some(first) = meant.first() {
        let names = meant.iter().map(|it| &it.id).join(", ");
        let why = format!("{found}; meant not to vote: {names}");
        if tolerance > 0 {
            return Finding::pass(id, why);
        }
        let hint = format!(
            "`bao operator raft promote {}` lets it vote",
            quote(&first.id)
        );
        Finding::warn(id, why, hint)
    } else if tolerance == 0 && peers.len() > all {
        let others = peers
            .values()
            .filter(|it| !is_voter(it))
            .map(|it| &it.id)
            .join(", ");
        let hint = "a member votes some 15 s after its join: check again";
        Finding::warn(id, format!("{found}; without a vote: {others}"), hint)
    } else if tolerance == 0 {
        Finding::warn(id, found, cure)
    } else {
        Finding::pass(id, found)
    }
}

fn judge_lag(peers: &BTreeMap<String, VoterState>) -> Finding {
    let newest = peers.values().map(|it| it.last_index).max().unwrap_or(0);
    let healthy = peers.values().filter(|it| it.healthy);
    let lags = healthy.map(|it| (newest - it.last_index, &*it.id));
    let (lag, last) = lags.max().unwrap_or_default();
    if lag > MAX_LAG {
        let hint = "check its disk and its network: `bao operator raft autopilot state` shows if it catches up";
        return Finding::warn("raft-lag", format!("{last} is {lag} entries behind"), hint);
    }
    let found = format!("healthy members are at most {lag} entries behind");
    Finding::pass("raft-lag", found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_core::model::CheckStatus::{Fail, Pass, Warn};

    /// `v` votes, `x` votes and is down, `n` does not vote yet, `m` never, `l` lags.
    fn peers(letters: &str) -> BTreeMap<String, VoterState> {
        let peer = |(at, letter): (usize, char)| VoterState {
            id: format!("m{at}"),
            healthy: letter != 'x',
            status: if "nm".contains(letter) {
                "non-voter"
            } else {
                "voter"
            }
            .into(),
            node_type: if letter == 'm' { "non-voter" } else { "voter" }.into(),
            last_index: if letter == 'l' { 999 } else { 2000 },
        };
        letters
            .char_indices()
            .map(peer)
            .map(|it| (it.id.clone(), it))
            .collect()
    }

    #[test]
    fn failure_tolerance_counts_healthy_voters_beyond_the_majority() {
        for (letters, status, words) in [
            ("v", Warn, "0 may fail"),
            (
                "vvn",
                Warn,
                "2 of 2 voters healthy, and 0 may fail; without a vote: m2",
            ),
            ("vvm", Warn, "0 may fail; meant not to vote: m2"),
            ("vvvm", Pass, "1 may fail; meant not to vote: m3"),
            ("vvv", Pass, "1 may fail"),
            ("vvvv", Pass, "1 may fail"),
            ("vxv", Fail, "0 may fail; not healthy: m1"),
            ("vvvvx", Fail, "1 may fail"),
        ] {
            let found = judge_voters(&peers(letters), "");
            assert!(
                found.status == status && found.message.contains(words),
                "{letters}: {found:?}"
            );
        }
    }

    #[test]
    fn member_that_lags_is_named() {
        assert_eq!(judge_lag(&peers("vvv")).status, Pass);
        assert_eq!(
            judge_lag(&peers("vlv")).message,
            "m1 is 1001 entries behind"
        );
    }
}
