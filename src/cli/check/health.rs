//! `baoctl check` of a cluster on Raft.

use std::fs::File;

use super::{check_addresses, describe_error, judge, offer_accept};
use crate::cli::accept::list_accepted;
use crate::cli::reads::keep_reads;
use crate::cli::target::TargetArgs;
use crate::session::{Chain, ChainRun, Exit, OpenTarget, Result, blocks_new_run, lock_run_dir};
use baoctl_actions::action::{check_next_start, check_sealed_entries};
use baoctl_checks::check::{AddressTest, HealthCheck};
use baoctl_checks::context::{self, Context, DataOrigin};
use baoctl_core::event::{Event, Level};
use baoctl_core::journal::Armed;
use baoctl_core::model::{CheckStatus, Finding, Verdict};

/// Checks a cluster on Raft, and ends with the commands that apply to it.
pub(super) async fn check_health(
    flags: &TargetArgs,
    (first, chain): (&OpenTarget, &Chain),
    ctx: Context,
    skips_entries: bool,
) -> Result<Exit> {
    let failed = |error| describe_error(first, error);
    let replicas = first.count_members(chain).await.map_err(failed)?.max(1);
    let opened = flags.open_with(true, blocks_new_run, Some(replicas));
    let (target, chain) = opened.await?;
    keep_reads(&target, &chain).await;
    let ctx = &Context {
        platform: target.platform.clone(),
        replicas,
        kinds: Vec::new(),
        planned_origin: DataOrigin::Cluster,
        ..ctx
    };
    let health = HealthCheck {
        ctx,
        command: &|it| target.command(it),
    };
    let mut report = health.run().await.map_err(failed)?;
    if report.lacks_entries() && skips_entries {
        let skipped = HealthCheck::describe_untested_entries(&"--skip-entries");
        report.findings.push(skipped);
    } else if report.lacks_entries() {
        let tested = Box::pin(check_entries(&health, (&target, &chain))).await;
        report.findings.extend(tested.map_err(failed)?);
        if report
            .findings
            .iter()
            .any(|it| it.status == CheckStatus::Fail)
        {
            let repair = ("to repair it", target.command("repair"));
            report.next = Vec::from_iter(report.has_damage().then_some(repair));
        }
    }
    let unfinished = chain.find_unfinished();
    let mut accepted = list_accepted(&ctx.inputs.accepted, skips_entries);
    if report.needs_trial() && skips_entries {
        accepted.push(HealthCheck::NEXT_START.to_owned());
        let skipped = Finding::unchecked(HealthCheck::NEXT_START, "--skip-entries");
        report.findings.push(skipped);
    } else if report.needs_trial() {
        let lock = lock_for_next_start(&target, &chain);
        let armed = lock.as_ref().map(|it| &it.1);
        let tried = Box::pin(check_next_start(ctx, &report.unloaded, armed)).await;
        let finding = tried.map_err(failed)?;
        ctx.observer.observe(&Event::Check(finding.clone()));
        report.next.retain(|_| finding.status != CheckStatus::Fail);
        report.findings.push(finding);
    }
    if report.has_working_leader {
        let tested = check_addresses(ctx, &chain, AddressTest::Health).await;
        report.findings.extend(tested);
    }
    let (verdict, next) = (Verdict::of(&report.findings, &accepted), &mut report.next);
    let (level, exit) = judge(&verdict);
    if unfinished.is_some_and(ChainRun::is_spent_repair) && exit != Exit::Done && !next.is_empty() {
        next.insert(
            0,
            (
                "to end the unfinished repair, which keeps all stores",
                target.command("rollback"),
            ),
        );
    } else if let Some(run) = unfinished {
        next.retain(|_| exit != Exit::Done && run.can_wait());
        next.push(("for the unfinished run", target.command("status")));
    } else if exit == Exit::Done && chain.list_uncleaned().any(ChainRun::has_finished) {
        next.push(("when you need no rollback", target.command("cleanup --all")));
    }
    if chain.has_open_schedule() {
        next.push((
            "for the unfinished schedule of backups",
            target.command("resume"),
        ));
    }
    let health = if verdict.has_failure() {
        "the cluster is not healthy"
    } else if verdict.is_complete() {
        "the cluster is healthy"
    } else if verdict.is_passed() {
        "no check fails, but some were left out"
    } else {
        "could not check the cluster's health"
    };
    ctx.note(level, format!("{health}: {verdict}"));
    offer_accept(ctx, &verdict);
    for (why, command) in next {
        ctx.note(Level::Info, format!("next, {why}: `{command}`"));
    }
    Ok(exit)
}

/// Tests the entries that no shares have opened: with auto-unseal, a scratch server gives their keys.
async fn check_entries(
    health: &HealthCheck<'_>,
    (target, chain): (&OpenTarget, &Chain),
) -> context::Result<Vec<Finding>> {
    let ctx = health.ctx;
    let why = if ctx.auto_seal().is_none() {
        "they need today's unseal shares, and a snapshot"
    } else if ctx.find_coming_seal().is_some() {
        "a change of the seal is unfinished"
    } else if let Some(_lock) = lock_scratch_server(target, chain) {
        return check_sealed_entries(health, &Armed::for_backup()).await;
    } else {
        "a run may be using the scratch server"
    };
    let finding = HealthCheck::describe_untested_entries(&why);
    ctx.observer.observe(&Event::Check(finding.clone()));
    Ok(vec![finding])
}

/// Locks the scratch server, unless an unfinished run has changed the configuration itself.
pub(super) fn lock_for_next_start(target: &OpenTarget, chain: &Chain) -> Option<(File, Armed)> {
    let lock = lock_scratch_server(target, chain).filter(|_| chain.find_unfinished().is_none());
    Some((lock?, Armed::for_backup()))
}

/// Locks the target's only scratch server; `None` if a run may be using it.
fn lock_scratch_server(target: &OpenTarget, chain: &Chain) -> Option<File> {
    let newest = chain.runs.last();
    let has_remote_run = newest.is_some_and(|it| it.newer_copy.is_some() && !it.has_ended());
    (!has_remote_run).then(|| lock_run_dir(target).ok())?
}
