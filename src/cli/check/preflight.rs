//! `baoctl check` before a run.

use super::{check_addresses, describe_error, judge, offer_accept};
use crate::session::{
    Chain, Exit, MemberStatus, Result, RunSession, observe_members, try_requests,
};
use baoctl_checks::check::{self, AddressTest, NextStart};
use baoctl_checks::context::{CLIENT_REQUEST, Context, lacks_file_storage};
use baoctl_core::event::{Event, Findings, Level};
use baoctl_core::model::{CheckStatus, Finding, Verdict};

/// Makes the preflight checks. Unless the operator `names_run`, it also fails while clients are not served.
pub(super) async fn check_before_run(
    session: &RunSession,
    chain: &Chain,
    ctx: Context,
    names_run: bool,
) -> Result<Exit> {
    ctx.observe_auto_seal().await;
    let outage = if names_run {
        None
    } else {
        Box::pin(describe_outage(&ctx)).await
    };
    if let Some(outage) = &outage {
        ctx.note(Level::Warn, outage);
    }
    if let Some(origin) = ctx.find_token_origin().await {
        ctx.note(Level::Info, format!("uses the token of {origin}"));
    }
    let plan = crate::plan::of_runbook(&session.runbook.runbook);
    let failed = |error| describe_error(&session.target, error);
    let (mut checked, _) = check::run_preflight(&ctx).await.map_err(failed)?;
    for action in plan.steps.iter().flat_map(|step| &step.actions) {
        if let Some(why) = action.inner.lacks(&ctx).await.map_err(failed)? {
            check::fail_requirement(&ctx, why, &mut checked);
        }
    }
    // Before a restore or a rescue no server has clients.
    let source = ctx.of_source();
    if ctx.inputs.snapshot.is_none() && !source.running().await.is_ok_and(|it| it.is_empty()) {
        checked
            .findings
            .extend(check_addresses(&source, chain, AddressTest::Preflight).await);
    }
    if !names_run {
        checked.findings.extend(check_start_files(&ctx).await);
    }
    let can_move = checked
        .findings
        .iter()
        .all(|it| it.status != CheckStatus::Fail);
    let is_replaced = checked.source.is_some_and(|it| it.other_cluster.is_some());
    let is_down = outage.is_some() || is_replaced && !names_run && !ctx.is_offline();
    if is_down {
        let finding = Finding::fail(CLIENT_REQUEST, "no server gives clients their data", "");
        ctx.observer.observe(&Event::Check(finding.clone()));
        checked.findings.push(finding);
    }
    let verdict = Verdict::of(&checked.findings, &ctx.inputs.accepted);
    let (level, exit) = judge(&verdict);
    if exit == Exit::Done && plan.has("trial-restore") {
        let untried = "checks start no server: the run tries the new one before the outage, \
                       and `--until record-keys` stops after that";
        ctx.note(Level::Info, untried);
    }
    ctx.note(level, verdict.to_string());
    if is_down && can_move {
        let command = session.target.command("migrate-raft");
        ctx.note(
            Level::Info,
            format!("next, to serve clients again: `{command}`"),
        );
    }
    offer_accept(&ctx, &verdict);
    Ok(exit)
}

/// Checks the files that the server needs to start again. A run finds their lack in its trial.
async fn check_start_files(ctx: &Context) -> Vec<Finding> {
    let members = if ctx.is_offline() {
        ctx.first().map(|it| vec![it])
    } else {
        ctx.running().await
    };
    let mut found = Findings::new(ctx.observer.clone());
    // The preflight checks have reported members that cannot be listed.
    if let Some(members) = members.ok().filter(|it| !it.is_empty()) {
        check::check_files(ctx, &members, &mut found).await;
    }
    found.list
}

/// Says why a server that has not moved serves no client, if that is so.
async fn describe_outage(ctx: &Context) -> Option<String> {
    if ctx.is_offline() {
        let why = NextStart::find_obstacle(ctx).await?;
        return Some(format!("the next start would not serve the data: {why}"));
    }
    let platform = ctx.platform.as_ref();
    let mut members = observe_members(platform).await;
    try_requests(ctx, &mut members).await;
    let first = members
        .first()
        .filter(|_| members.iter().all(MemberStatus::is_down))?;
    let name = &first.member;
    if let Some(failure) = first.answer.find_failure() {
        return Some(format!("clients are not served: {name} {failure}"));
    }
    let has_data = platform.volume(name).await.is_ok_and(|it| it.file_data)
        || lacks_file_storage(platform, name).await;
    let data = has_data.then_some(". The data is intact on its volume");
    let (problem, data) = (first.describe_problem(), data.unwrap_or_default());
    Some(format!("clients are not served: {name} {problem}{data}"))
}
