//! The members of a cluster: by their own answers, and as Raft sees them.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;

use super::HealthCheck;
use crate::bao::{SealStatus, VoterState};
use crate::check::Findings;
use crate::check::reachable::NO_LEADER;
use crate::context::internal::{Result, observe_member_health};
use crate::context::{FALSE_LEADER, Keys, RaftLog, UNSEALED_TWICE, has_quorum, is_false_leader};
use crate::model::counted;
use crate::model::{Finding, parse_version, quote};
use crate::platform::describe_unseal;

/// Autopilot's default of `max_trailing_logs`. An operator may have raised it.
const MAX_LAG: u64 = 1000;

impl HealthCheck<'_> {
    /// Returns the members that serve clients, the leader first.
    pub(super) async fn check_members(
        &self,
        found: &mut Findings,
    ) -> Result<Vec<(String, SealStatus)>> {
        let (id, platform) = ("server-reachable", self.ctx.platform.as_ref());
        let (running, mut serving) = (self.ctx.running().await?, Vec::new());
        let repair = self.repair_command();
        for member in platform.members() {
            let node = self.ctx.node(&member)?;
            let mut hint = format!("{}; then `{repair}`", platform.diagnosis_hint(&member));
            if !running.contains(&member) {
                found.fail(id, format!("{member} is down"), hint);
                continue;
            }
            let problem = match (node.seal_status().await, node.leader().await) {
                (Ok(status), _) if status.sealed && status.initialized => {
                    let unseal = describe_unseal(platform, &member, &status)?;
                    hint = format!("{unseal}; or `{repair}`");
                    "is sealed".to_owned()
                }
                (Ok(status), _) if status.sealed => "is empty: it has joined no cluster".to_owned(),
                (Err(error), _) | (_, Err(error)) => format!("does not answer: {error}"),
                (_, Ok(leader)) if leader.leader_address.is_empty() => "has no leader".to_owned(),
                (Ok(status), Ok(leader)) => {
                    let role = if leader.is_self { "leads" } else { "follows" };
                    let at = if leader.is_self { 0 } else { serving.len() };
                    found.pass(id, format!("{member} {role}, OpenBao {}", status.version));
                    serving.insert(at, (member, status));
                    continue;
                }
            };
            found.fail(id, format!("{member} {problem}"), hint);
        }
        let clusters: BTreeSet<_> = serving.iter().flat_map(|it| &it.1.cluster_id).collect();
        if serving.is_empty() {
            found.fail("raft-leader", NO_LEADER, format!("`{repair}`"));
        } else if clusters.len() > 1 {
            let why = format!("the members serve {} different clusters", clusters.len());
            let status = self.suggest("status");
            let hint = format!("stop those with the wrong data: {status} shows them");
            found.fail("raft-leader", why, hint);
        }
        let wanted = platform.release().await?.version;
        // A tag may have fewer numbers than a version, or none.
        let numbers = parse_version(wanted.split('-').next().unwrap_or_default());
        let mut versions = serving.iter().map(|it| (&it.0, &it.1.version));
        if let Some((member, now)) = versions.find(|it| !parse_version(it.1).starts_with(&numbers))
        {
            let why = format!("{member} runs OpenBao {now}, and a restart would start {wanted}");
            let hint = if parse_version(now) >= numbers {
                format!("do not restart it: return the release to {now} first")
            } else if numbers.len() == 3 {
                self.suggest(&format!("upgrade --to {}", quote(&wanted)))
            } else {
                self.suggest("upgrade --to VERSION")
            };
            found.warn("server-version", why, hint);
        }
        Ok(serving)
    }

    fn repair_command(&self) -> String {
        // A host has no Secret with the keys.
        let lacks_keys =
            self.ctx.platform.stops_sealed_source() && Keys::find_given(self.ctx).is_empty();
        (self.command)(if lacks_keys {
            "repair --keys-file FILE"
        } else {
            "repair"
        })
    }

    /// Checks that a member stops being active when Raft elects another. False if it has not.
    pub(super) async fn check_leadership(
        &self,
        member: &str,
        keys: &Keys,
        found: &mut Findings,
    ) -> Result<bool> {
        let repair = self.repair_command();
        let is_false = is_false_leader(self.ctx.node(member)?.as_ref(), &keys.token).await;
        if is_false {
            let restart = match self.kubernetes {
                Some(it) => format!("`{} delete pod {member}`", it.cluster().kubectl()),
                None => "restart its server".to_owned(),
            };
            let hint = format!("{restart}, then `{repair}`");
            found.fail("raft-leader", format!("{member} {FALSE_LEADER}"), hint);
        } else if RaftLog::read(self.ctx, member).await.is_unsealed_twice() {
            let hint = format!("`{repair}` restarts it");
            found.warn("raft-leader", format!("{member} {UNSEALED_TWICE}"), hint);
        }
        Ok(!is_false)
    }

    /// Checks all peers, also those on other machines. Returns the number of voters.
    pub(super) async fn check_voters(
        &self,
        member: &str,
        keys: &Keys,
        found: &mut Findings,
    ) -> Result<usize> {
        let node = self.ctx.node(member)?;
        // A new leader needs a moment to learn who is up.
        observe_member_health(self.ctx, node.as_ref(), &keys.token, &[]).await?;
        let peers = node.autopilot_state(&keys.token).await?;
        let add = if self.ctx.platform.stops_sealed_source() {
            "baoctl docs hosts".to_owned()
        } else {
            (self.command)("scale")
        };
        if !has_quorum(node.as_ref(), &keys.token).await {
            let hint = format!("`{}`", self.repair_command());
            found.fail("raft-leader", NO_LEADER, hint);
        }
        found.add(judge_voters(&peers, &add));
        found.add(judge_lag(&peers));
        Ok(peers.values().filter(|it| is_voter(it)).count())
    }
}

fn is_voter(peer: &VoterState) -> bool {
    ["leader", "voter"].contains(&&*peer.status)
}

/// Judges how many voters may fail. `add` is the command for more of them.
fn judge_voters(peers: &BTreeMap<String, VoterState>, add: &str) -> Finding {
    let voters: Vec<_> = peers.values().filter(|it| is_voter(it)).collect();
    let (id, all) = ("raft-voters", voters.len());
    let up = voters.iter().filter(|it| it.healthy).count();
    let tolerance = up.saturating_sub(all / 2 + 1);
    let found = format!(
        "{up} of {} healthy, and {tolerance} may fail",
        counted(all, "voter")
    );
    let down: Vec<_> = peers.values().filter(|it| !it.healthy).collect();
    if !down.is_empty() {
        let down = down.iter().map(|it| &it.id).join(", ");
        let hint = "`baoctl repair` brings it back, and with `--gone NAME` removes a lost machine";
        Finding::fail(id, format!("{found}; not healthy: {down}"), hint)
    } else if tolerance == 0 {
        Finding::warn(id, found, format!("add voters: `{add}`"))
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
    use crate::model::CheckStatus::{Fail, Pass, Warn};

    /// `v` votes, `x` votes and is down, `n` does not vote, `l` lags.
    fn peers(letters: &str) -> BTreeMap<String, VoterState> {
        let peer = |(at, letter): (usize, char)| VoterState {
            id: format!("m{at}"),
            healthy: letter != 'x',
            status: if letter == 'n' { "non-voter" } else { "voter" }.into(),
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
            ("vvn", Warn, "2 of 2"),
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
