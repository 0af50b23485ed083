//! Checks before a repair. A member's fault is a warning here: it is the reason for the run.

use std::time::Duration;

use super::{Findings, SnapshotFile, keys, release};
use crate::context::internal::{Context, Error, Result};
use crate::context::{
    Cure, Keys, KnownBackup, Problem, ProcessState, Remedy, Situation, Source, Survey,
    describe_damage, diagnose, token,
};
use crate::model::StorageKind;
use crate::storage::barrier::BarrierError;

/// The entries of the server itself that a new leader writes again.
const REWRITTEN: [&str; 3] = ["core/leader/", "core/lock", "core/raft/tls"];

pub(super) async fn check(ctx: &Context, findings: &mut Findings) -> Result<Option<Source>> {
    ctx.observe_auto_seal().await;
    let given = Keys::of_source(ctx).await.ok().filter(Keys::has_token);
    let survey = Survey::observe(ctx, given.as_ref().map(|it| &it.token), Duration::ZERO).await?;
    let (release, situation) = (
        ctx.platform.release().await?,
        diagnose(&survey, &ctx.list_gone()),
    );
    if survey.set_back.is_none() && !release::check_is_on_raft(&release, findings) {
        return Ok(None);
    }
    if release.find_stanza("initialize").is_some() {
        let hint = "remove it: each empty member would become a cluster of its own";
        let why = "the configuration has `initialize`";
        findings.fail("release-stanzas", why, hint);
    }
    check_members(ctx, &survey, findings);
    check_situation(ctx, &situation, findings);
    check_given_backup(ctx, &situation, findings);
    let leader = survey
        .members
        .iter()
        .find(|it| Some(&it.member) == situation.leader.as_ref());
    let threshold = leader
        .and_then(|it| it.status.as_ref())
        .map_or(0, |it| it.t);
    let keys = keys::check_shares(ctx, findings, threshold).await?;
    if let Some(keys) = keys
        .as_ref()
        .filter(|_| situation.list_faults(Cure::GiveUp).next().is_some())
    {
        // Whatever has initialised that member may have written its own keys there.
        keys::check_unseal_secret(ctx, keys, findings).await?;
    }
    // No login works without a leader, so this must not keep the run from making one.
    if leader.is_none() && keys.as_ref().is_some_and(|it| !it.has_token()) {
        let why = "there is no token: the run will stop as soon as one member serves";
        let hint = "add --keys-file FILE, or log in then and resume";
        findings.warn("keys-token", why, hint);
    }
    if let Some((leader, keys)) = leader.zip(keys) {
        findings.pass("raft-leader", format!("{} leads", leader.member));
        let (node, needed) = (ctx.node(&leader.member)?, &token::TO_REMOVE_MEMBERS);
        keys::check_token(ctx, findings, node.as_ref(), &keys, needed).await?;
    } else if ctx.cluster_address.is_none() {
        let hint = "unless there is a leader once all are unsealed, the run continues from the most advanced store";
        findings.warn("raft-leader", "no member of this target leads", hint);
    }
    Ok(Some(Source {
        version: release.version,
        storage: StorageKind::Raft,
        ..Source::default()
    }))
}

fn check_members(ctx: &Context, survey: &Survey, findings: &mut Findings) {
    let (id, was_moved) = (
        "server-reachable",
        survey.set_back.is_some() || ctx.arguments.history.is_moved,
    );
    for it in &survey.members {
        let (member, old) = (&it.member, it.find_old_storage());
        if it.status.as_ref().is_some_and(|it| it.migration) || old.is_some() && !was_moved {
            let why = format!("{member} is between two storages or two seals");
            findings.fail(id, why, "finish that change first: `baoctl check` says how");
        } else if let Some(old) = old.filter(|_| it.is_unsealed() && !ctx.arguments.loses_writes) {
            let why = format!(
                "{member} serves clients from {old} storage again, and the data on Raft lacks their writes"
            );
            let hint = "save what they wrote, then add --lose-writes. The old data directory stays";
            findings.remedy = Some(Remedy::RepairWith(vec!["--lose-writes".to_owned()]));
            findings.fail(id, why, hint);
        } else if it.is_unsealed() {
            findings.pass(id, format!("{member} is unsealed"));
        } else {
            let fault = match it.process {
                ProcessState::Sealed | ProcessState::Empty => "is sealed or empty",
                _ => "is down, or does not answer",
            };
            let hint = "the run starts and unseals it, and replaces its store only if that fails";
            findings.warn(id, format!("{member} {fault}"), hint);
        }
    }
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
                    format!("the run returns it to Raft: {call}"),
                );
            }
            // The run tests the ports again, once each member is unsealed and listens.
            (Problem::ClosedPort { .. }, Some(task)) => findings.warn(id, fault.to_string(), task),
            (_, Some(task)) => findings.fail(id, fault.to_string(), task),
            (_, None) => {}
        }
    }
}

fn check_given_backup(ctx: &Context, situation: &Situation, findings: &mut Findings) {
    let (id, Some(file)) = ("snapshot-file", &ctx.arguments.backup) else {
        return;
    };
    let name = file.display();
    if situation.is_served && ctx.cluster_address.is_none() {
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

impl SnapshotFile {
    /// Returns why no member may get this data, and the damaged entries that a cluster can do without.
    ///
    /// Only a server can judge data with auto-unseal.
    pub(crate) fn list_damage(&self, keys: &Keys) -> Result<(Option<String>, Vec<String>)> {
        let mut damaged = match self.open(keys) {
            Err(BarrierError::UnknownFormat(_)) => Vec::new(),
            Err(_) => {
                let why = "the shares do not open its data: give today's with --keys-file";
                return Ok((Some(why.to_owned()), Vec::new()));
            }
            Ok(opened) => opened.list_altered_entries(&self.path)?,
        };
        // A child namespace may have keys of its own.
        damaged.retain(|it| !it.starts_with("namespaces/"));
        let is_vital = |key: &String| {
            key.starts_with("core/") && !REWRITTEN.iter().any(|it| key.starts_with(it))
        };
        Ok(if damaged.iter().any(is_vital) {
            (Some(describe_damage(&damaged)), Vec::new())
        } else {
            (None, damaged)
        })
    }

    /// Says why no member may get this data as it is.
    pub(crate) fn find_flaw(&self, keys: &Keys) -> Result<Option<String>> {
        let (flaw, damaged) = self.list_damage(keys)?;
        Ok(flaw.or_else(|| (!damaged.is_empty()).then(|| describe_damage(&damaged))))
    }
}
