//! Finds a release that is still on Raft, and has values again with which its members cannot work.
//!
//! An operator may lower the replicas, or change version and seal, by hand. So other values alone mean
//! nothing: the servers have to show that they need the earlier ones.

use super::observe::LOG_LINES;
use super::{MemberSurvey, ProcessState};
use crate::context::{Context, Problem, Result};
use baoctl_core::model::{counted, fits_tag, parse_version};
use baoctl_platform::{RaftRevision, ReturnToRaft};

/// The words of a member that asks a peer for its vote, and does not reach it.
const LACKS_PEER: &str = "failed to make requestVote RPC";
/// The words of a server that ends because the data has another seal. The type of that seal follows.
const HAS_OTHER_SEAL: &str = "cannot seal migrate from ";

/// What the servers show of their data.
#[derive(Debug, Default, PartialEq)]
struct Needs {
    /// True if none leads, and one asks peers that are not there.
    more_members: bool,
    /// A version that has run on it, and is newer than that of the release.
    version: Option<String>,
    /// Its auto-unseal, unless the release has that.
    seal: Option<String>,
}

/// Returns the way to the newest revision that these members can work with, unless that is in force.
pub(super) async fn find_old_values(
    ctx: &Context,
    members: &[MemberSurvey],
) -> Result<Option<ReturnToRaft>> {
    // A run that waits has changed the release itself.
    let is_settled = ctx.platform.has_controller() && ctx.inputs.history.waiting.is_none();
    let Some(repairs) = ctx.platform.repairs().filter(|_| is_settled) else {
        return Ok(None);
    };
    let needs = Needs::observe(ctx, members).await?;
    if needs == Needs::default() {
        return Ok(None);
    }
    // Without the right to read them, the members' own faults are all that is known.
    let revisions = repairs.list_raft_revisions().await.unwrap_or_default();
    Ok(needs.choose(&revisions))
}

impl Needs {
    async fn observe(ctx: &Context, members: &[MemberSurvey]) -> Result<Self> {
        let release = ctx.platform.release().await?;
        let is_led = members.iter().any(|it| it.process == ProcessState::Active);
        let mut needs = Self::default();
        // Once all have restarted, only the runs know the version that has led.
        let upgraded = ctx.inputs.history.version.clone().filter(|_| !is_led);
        needs.version = upgraded.filter(|it| Problem::of_versions(it, &release.version).is_some());
        let next = parse_version(&release.version);
        for it in members {
            match (&it.process, &it.status) {
                (ProcessState::Down, _) => {
                    let words = ctx.read_last_words(&it.member).await;
                    let seal = words
                        .split_once(HAS_OTHER_SEAL)
                        .and_then(|it| it.1.split(' ').next());
                    needs.seal = needs
                        .seal
                        .or(seal.map(|it| it.trim_matches(['"', '\\']).to_owned()));
                }
                (process, Some(status)) if it.is_unsealed() => {
                    if !is_led && matches!(process, ProcessState::Standby(_)) {
                        let log = ctx.read_log(&it.member, LOG_LINES).await;
                        needs.more_members |= log.iter().any(|it| it.contains(LACKS_PEER));
                    }
                    if next.len() > 1
                        && !fits_tag(&status.version, &release.version)
                        && parse_version(&status.version) > next
                    {
                        needs.version = Some(status.version.clone());
                    }
                    if status.recovery_seal && !status.migration {
                        needs.seal = Some(status.kind.clone());
                    }
                }
                _ => {}
            }
        }
        needs
            .seal
            .take_if(|it| release.find_stanza("seal") == Some(it));
        Ok(needs)
    }

    /// Chooses among the revisions, of which the first is in force.
    fn choose(&self, revisions: &[RaftRevision]) -> Option<ReturnToRaft> {
        let (now, earlier) = revisions.split_first()?;
        earlier.iter().find_map(|it| {
            let old_value = if self.more_members && 2 * now.replicas <= it.replicas {
                counted(now.replicas, "member")
            } else if self
                .version
                .as_ref()
                .is_some_and(|needed| fits_tag(needed, &it.version))
            {
                format!("OpenBao {}", now.version)
            } else if self.seal.as_ref() == Some(&it.seal) && now.seal != it.seal {
                format!("the `{}` seal", now.seal)
            } else {
                return None;
            };
            Some(ReturnToRaft {
                old_value: Some(old_value),
                seal: Some(it.seal.clone()),
                ..it.plan.clone()
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choose(needs: &Needs, revisions: &[(u32, &str, &str)]) -> Option<(u64, String)> {
        let revisions = (0..).zip(revisions).map(|(at, it)| RaftRevision {
            replicas: it.0,
            version: it.1.to_owned(),
            seal: it.2.to_owned(),
            plan: ReturnToRaft {
                revision: Some(at),
                ..ReturnToRaft::default()
            },
        });
        let plan = needs.choose(&Vec::from_iter(revisions))?;
        plan.revision.zip(plan.old_value)
    }

    #[test]
    fn newest_revision_that_has_what_the_servers_need_is_chosen() {
        let all = [
            (1, "2.6.2", "shamir"),
            (1, "2.6.2", "shamir"),
            (3, "2.7.2", "static"),
            (3, "2.7.2", "static"),
        ];
        let mut needs = Needs::default();
        assert_eq!(choose(&needs, &all), None);
        needs.seal = Some("static".into());
        assert_eq!(choose(&needs, &all), Some((2, "the `shamir` seal".into())));
        needs.version = Some("2.7.2".into());
        assert_eq!(choose(&needs, &all), Some((2, "OpenBao 2.6.2".into())));
        needs.more_members = true;
        assert_eq!(choose(&needs, &all), Some((2, "1 member".into())));
    }

    #[test]
    fn lost_quorum_of_a_release_with_enough_members_has_another_cause() {
        let needs = Needs {
            more_members: true,
            ..Needs::default()
        };
        let all = [(3, "2.7.2", "static"), (5, "2.6.2", "shamir")];
        assert_eq!(choose(&needs, &all), None);
    }
}
