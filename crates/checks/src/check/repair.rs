//! Checks before a repair. A member's fault is a warning here: it is the reason for the run.

use std::time::Duration;

use super::{Findings, keys, release};
use crate::context::{
    Context, Cure, Error, Keys, KnownBackup, Problem, ProcessState, Remedy, Result, Situation,
    Source, Survey, diagnose, own_lock, token,
};
use baoctl_core::event::Level;
use baoctl_core::model::{CheckStatus, Invocation, StorageKind, parse_version};
use baoctl_platform::config::SHAMIR;

/// A cluster on Raft that may be broken, as the checks find it.
pub(super) struct SurveyedCluster {
    pub(super) survey: Survey,
    pub(super) situation: Situation,
    version: String,
}

impl SurveyedCluster {
    /// Surveys the members, and checks the release. `None` if that is not on Raft.
    pub(super) async fn observe(ctx: &Context, findings: &mut Findings) -> Result<Option<Self>> {
        ctx.observe_auto_seal().await;
        let given = ctx.find_source_keys().await.ok().filter(Keys::has_token);
        let token = given.as_ref().map(|it| &it.token);
        let survey = Survey::observe(ctx, token, Duration::ZERO).await?;
        // The members unseal themselves once the release has its seal again.
        let seal = survey.set_back.as_ref().and_then(|it| it.seal.as_deref());
        if let Some(kind) = seal.filter(|it| *it != SHAMIR) {
            ctx.set_auto_seal(kind).await;
        }
        let release = ctx.platform.release().await?;
        if survey.set_back.is_none() && !release::check_is_on_raft(&release, findings) {
            return Ok(None);
        }
        if release.find_stanza("initialize").is_some() {
            let hint = "remove it: each empty member would become a cluster of its own";
            let why = "the configuration has `initialize`";
            findings.fail("release-stanzas", why, hint);
        }
        Ok(Some(Self {
            situation: diagnose(&survey, &ctx.list_gone()),
            survey,
            version: release.version,
        }))
    }

    /// Reports what is wrong with the members.
    pub(super) async fn check_faults(&self, ctx: &Context, findings: &mut Findings) {
        check_members(ctx, &self.survey, findings);
        check_old_storage(ctx, &self.survey, findings).await;
        check_next_version(ctx, &self.survey, findings);
        check_situation(ctx, &self.situation, findings);
    }

    /// Reports the member that leads, and returns it.
    pub(super) fn report_leader(&self, findings: &mut Findings) -> Option<&str> {
        let leader = self.situation.leader.as_deref()?;
        findings.pass("raft-leader", format!("{leader} leads"));
        Some(leader)
    }

    pub(super) fn into_source(self) -> Source {
        Source {
            version: self.version,
            storage: StorageKind::Raft,
            ..Source::default()
        }
    }
}

pub(super) async fn check(ctx: &Context, findings: &mut Findings) -> Result<Option<Source>> {
    let Some(cluster) = SurveyedCluster::observe(ctx, findings).await? else {
        return Ok(None);
    };
    let situation = &cluster.situation;
    let misplaced = ctx.check_store_places().await?;
    let has_misplaced = misplaced.iter().any(|it| it.status == CheckStatus::Fail);
    findings.extend(misplaced);
    // The faults that follow from it would lead to cures that give up data.
    if has_misplaced {
        return Ok(None);
    }
    cluster.check_faults(ctx, findings).await;
    check_given_backup(ctx, situation, findings);
    let mut members = cluster.survey.members.iter();
    let leader = members.find(|it| Some(&it.member) == situation.leader.as_ref());
    let threshold = leader
        .and_then(|it| it.status.as_ref())
        .map_or(0, |it| it.t);
    let keys = keys::check_shares(ctx, findings, threshold).await?;
    if let Some(keys) = &keys
        && situation.list_faults(Cure::GiveUp).next().is_some()
    {
        // Whatever has initialised that member may have written its own keys there.
        keys::check_unseal_secret(ctx, keys, findings).await?;
    }
    let leader = cluster.report_leader(findings);
    if leader.is_none() && ctx.inputs.cluster_address.is_none() && !situation.may_be_served() {
        let hint = "unless there is a leader once all are unsealed, the run continues from the most advanced store";
        findings.warn("raft-leader", "no member of this target leads", hint);
    }
    if let Some(keys) = keys {
        // One that fails requests cannot judge a token.
        let leader = leader.filter(|_| situation.has_working_leader());
        check_token(ctx, leader, &keys, findings).await?;
    }
    Ok(Some(cluster.into_source()))
}

/// Checks the token, or that the keys can make one.
async fn check_token(
    ctx: &Context,
    leader: Option<&str>,
    keys: &Keys,
    findings: &mut Findings,
) -> Result<()> {
    let (id, can_make) = ("keys-token", !ctx.find_any_keys().await?.shares.is_empty());
    let offer = "with --token-out FILE your keys make one. All members restart for that, and no write is lost";
    let has_others = Invocation::current().has_other_machines();
    if ctx.inputs.token_out.is_some() {
        if !can_make {
            findings.fail(
                id,
                "--token-out needs the recovery keys",
                "give them with --keys-file",
            );
        }
    } else if !keys.has_token() && can_make && (leader.is_some() || has_others) {
        let file = if has_others {
            "/root/openbao-token"
        } else {
            "root-token"
        };
        findings.remedy = Some(Remedy::RepairWith(vec![format!(
            "--token-out {file}    # or set BAO_TOKEN"
        )]));
        findings.fail(
            id,
            "there is no token",
            format!("set BAO_TOKEN. Or {offer}"),
        );
    } else if let Some(leader) = leader {
        let (node, needed) = (ctx.node(leader)?, &token::TO_REMOVE_MEMBERS);
        if !keys::check_token(ctx, findings, node.as_ref(), keys, needed).await? && can_make {
            ctx.note(Level::Info, format!("if you have no other token: {offer}"));
        }
    } else if !keys.has_token() && can_make {
        let why = "there is no token: if the quorum is lost, your keys make one, and the run revokes it at its end";
        findings.warn(id, why, "to keep that token, add --token-out FILE");
    } else if !keys.has_token() {
        // No login works without a leader, so this must not keep the run from making one.
        let why = "there is no token: the run will stop as soon as one member serves";
        findings.warn(
            id,
            why,
            "add --keys-file FILE with the recovery keys, or log in then and resume",
        );
    }
    Ok(())
}

fn check_members(ctx: &Context, survey: &Survey, findings: &mut Findings) {
    let (id, was_moved) = (
        "server-reachable",
        survey.set_back.is_some() || ctx.inputs.history.is_moved,
    );
    for it in &survey.members {
        let (member, old) = (&it.member, it.find_old_storage());
        // A run that waits has given it that seal, and would unseal it in the same way.
        let is_migrating = it.status.as_ref().is_some_and(|it| it.migration);
        if is_migrating && ctx.inputs.history.waiting.is_none() || old.is_some() && !was_moved {
            let why = format!("{member} is between two storages or two seals");
            findings.fail(id, why, "finish that change first: `baoctl check` says how");
        } else if it.is_unsealed() {
            findings.pass(id, format!("{member} is unsealed"));
        } else {
            let fault = match it.process {
                ProcessState::Sealed | ProcessState::Empty => "is sealed or empty",
                // That fails with its cure.
                ProcessState::Unknown { .. } => continue,
                _ => "is down, or does not answer",
            };
            let hint = "the run starts and unseals it, and replaces its store only if that is lost or damaged";
            findings.warn(id, format!("{member} {fault}"), hint);
        }
    }
}

/// Warns that a member which starts gets another version than the others have.
fn check_next_version(ctx: &Context, survey: &Survey, findings: &mut Findings) {
    let mut members = survey.members.iter();
    let Some((member, now)) = members.find_map(|it| Some((it, it.find_outgoing_version()?))) else {
        return;
    };
    let (name, next) = (&member.name, &member.next_version);
    let why = format!("{name} runs OpenBao {now}, and a member that starts gets {next}");
    let hint = match &ctx.inputs.history.waiting {
        Some(run) if run.name == "upgrade" => {
            format!(
                "after this repair, `baoctl {}` gives all members one version",
                run.next
            )
        }
        _ if parse_version(next) < parse_version(now) => {
            format!("return the release to {now} first")
        }
        _ => format!(
            "an upgrade has to follow this repair. To stay on {now}, return to that version first"
        ),
    };
    findings.warn("server-version", why, hint);
}

/// Fails if the old storage may have taken writes since the move, unless the operator gives them up.
///
/// No server starts on data with a migration lock. So one that has, or data without it, may have served.
async fn check_old_storage(ctx: &Context, survey: &Survey, findings: &mut Findings) {
    let (id, Some(first)) = ("server-reachable", survey.members.first()) else {
        return;
    };
    let is_set_back = survey
        .set_back
        .as_ref()
        .is_some_and(|it| it.old_value.is_none());
    if ctx.inputs.loses_writes || !is_set_back && !ctx.inputs.history.is_moved {
        return;
    }
    let member = &first.member;
    let why = match first.find_old_storage() {
        Some(old) if first.is_unsealed() => {
            format!("{member} serves clients from {old} storage again")
        }
        Some(old) if first.process == ProcessState::Sealed => {
            format!("{member} has started on {old} storage again, and may have served clients")
        }
        None if is_set_back => {
            let unlocked = findings.or_unknown(id, own_lock::has_unlocked_data(ctx).await);
            if unlocked != Some(true) {
                return;
            }
            format!("the old data of {member} has no migration lock, so it may have served clients")
        }
        Some(_) | None => return,
    };
    let hint = "save what they wrote, then add --lose-writes. The old data directory stays";
    findings.remedy = Some(Remedy::RepairWith(vec!["--lose-writes".to_owned()]));
    findings.fail(id, why + ": the data on Raft lacks their writes", hint);
}

/// Fails for what needs a consent of its own, or a person.
fn check_situation(ctx: &Context, situation: &Situation, findings: &mut Findings) {
    let gone = ctx.list_gone();
    if let Err(Error::Refused { why, remedy }) = situation.check_consent(&gone) {
        findings.remedy = Some(remedy);
        findings.fail("raft-leader", why, "`baoctl docs repair` has this case");
    }
    for fault in &situation.faults {
        let (id, task) = (fault.problem.check_id(), fault.problem.describe_task());
        match (&fault.problem, task) {
            (Problem::SetBack(plan), _) if let Some(call) = &plan.call => {
                findings.warn(
                    id,
                    fault.to_string(),
                    format!("the run undoes that: {call}"),
                );
            }
            (Problem::FailsRequests { .. }, None) => {
                findings.warn(id, fault.to_string(), "the run restarts it");
            }
            // The run tests the ports again, once each member is unsealed and listens.
            (Problem::ClosedPort { .. }, Some(task)) => findings.warn(id, fault.to_string(), task),
            (_, Some(task)) => findings.fail(id, fault.to_string(), task),
            (_, None) => {}
        }
    }
}

fn check_given_backup(ctx: &Context, situation: &Situation, findings: &mut Findings) {
    let (id, Some(file)) = ("snapshot-file", &ctx.inputs.backup) else {
        return;
    };
    let name = file.display();
    if situation.has_leader && ctx.inputs.cluster_address.is_none() {
        findings.remedy = Some(Remedy::RepairPlainly);
        let hint = "leave out --from-backup: it is only for a lost quorum";
        findings.fail(
            id,
            format!("the cluster serves, and {name} would replace its data"),
            hint,
        );
    } else if KnownBackup::read(file).is_none()
        && (file.exists() || !ctx.platform.stops_sealed_source())
    {
        let hint = "name a file as `baoctl backup` or `bao operator raft snapshot save` wrote it";
        findings.fail(id, format!("cannot read {name} as a snapshot"), hint);
    }
}
