//! The release: its switch to Raft, and the automation that may change it.

use std::path::Path;

use itertools::Itertools;

use super::closed_services::close_services;
use crate::action::prelude::*;
use baoctl_checks::context::ADD_MEMBERS;
use baoctl_core::journal::ActionState;
use baoctl_core::model::quote;
use baoctl_gitops::{Branch, Change};
use baoctl_platform::{Automation, ClientService, PreviousRelease, RaftSwitch, ReleaseChange};

/// Returns the change that switches the release to Raft.
pub fn raft_switch(ctx: &Context, replicas: u32) -> RaftSwitch {
    let source = ctx.find::<Source>().unwrap_or_default();
    RaftSwitch {
        version: source.downgrade,
        ..RaftSwitch::new(replicas, source.max_entry_size)
    }
}

/// True if the run has switched the release to Raft with this many replicas.
pub(crate) async fn is_switched(ctx: &Context, replicas: u32) -> Result<bool> {
    let switch = raft_switch(ctx, replicas);
    match ctx.find::<PreviousRelease>() {
        Some(before) => Ok(ctx.platform.is_switched(&switch, &before).await?),
        None => Ok(false),
    }
}

/// Switches the release to Raft, from what it was before the run.
pub(crate) async fn apply_switch(ctx: &Context, switch: &RaftSwitch, armed: &Armed) -> Result<()> {
    let (before, meter) = (ctx.fact::<PreviousRelease>()?, ctx.meter.as_ref());
    let switched = ctx.platform.switch_to_raft(switch, &before, meter, armed);
    switched.await?;
    close_services(ctx, armed).await;
    Ok(())
}

/// Notes the changes that the operator has to make.
pub async fn note_manual_steps(ctx: &Context, change: ReleaseChange<'_>) -> Result<()> {
    let before = &ctx.fact::<PreviousRelease>()?;
    if let Some(steps) = ctx.platform.manual_instructions(change, before).await? {
        ctx.note(Level::Warn, steps);
    }
    Ok(())
}

/// Lists the actions of this run that have changed the release, or may have.
pub fn list_switches(ctx: &Context) -> impl Iterator<Item = &ActionState> {
    let actions = ctx.state.actions().values();
    actions.filter(|it| it.intents > 0 && ["switch-to-raft", ADD_MEMBERS].contains(&&*it.kind))
}

/// Completes the switch back of the release, once that is made. Returns a manual step if it fails.
pub async fn tidy_up_release(ctx: &Context, armed: &Armed) -> Option<String> {
    list_switches(ctx).next()?;
    if list_switches(ctx).any(|it| !it.undone) {
        return None;
    }
    let before: PreviousRelease = ctx.find()?;
    ctx.platform.in_cluster()?.tidy_up(&before, armed).await
}

/// Refuses to continue unless the release is on Raft, and no automation can change that.
pub(crate) async fn check_switch_holds(ctx: &Context) -> Result<()> {
    let (suspended, on_raft) = tokio::join!(
        check_automation_is_suspended(ctx),
        check_release_is_on_raft(ctx)
    );
    suspended.and(on_raft)
}

/// Refuses to continue if the release was changed back from Raft.
async fn check_release_is_on_raft(ctx: &Context) -> Result<()> {
    ensure!(
        ctx.platform.release().await?.storage == StorageKind::Raft,
        "the release is no longer configured for Raft: something changed it back. Find out what, \
         then resume"
    );
    Ok(())
}

/// Sends clients to `member` only, or to every member again.
pub async fn route_clients(ctx: &Context, member: Option<String>, armed: &Armed) -> Result<Remark> {
    let services = ctx.platform.client_services().await?;
    for service in services.iter().filter(|it| it.only != member) {
        ctx.platform
            .route_clients(&service.name, member.as_deref(), armed)
            .await?;
    }
    Ok(describe_routes(&services, member).into())
}

/// Says where Services send clients.
pub fn describe_routes(services: &[ClientService], member: Option<String>) -> String {
    let names = services.iter().map(|it| &it.name).join(", ");
    let to = member.map_or("to every member".to_owned(), |it| format!("only to {it}"));
    format!("these Services send clients {to}: {names}")
}

/// Adds to the `result` of a commit what to do with its branch.
pub(crate) fn describe_merge(
    result: &str,
    root: &Path,
    change: &Change,
    branch: &Branch,
) -> String {
    let verdict = change.add_verdict(
        result,
        "; publish it with `baoctl land --push`, then merge it and pull",
    );
    let (root, branch) = (quote(&root.to_string_lossy()), quote(&branch.name));
    format!("{verdict}. Read it with `git -C {root} show {branch}`")
}

/// Names the command that resumes Flux or Argo CD, at the end of a sentence.
pub(crate) fn describe_landing(ctx: &Context) -> String {
    match &ctx.inputs.repository {
        Some(it) => format!("`baoctl land --repo {}`", quote(&it.path.to_string_lossy())),
        None => "in your checkout, run `baoctl land`".to_owned(),
    }
}

/// Joins the names of automation for a message.
pub fn join_names<'a>(automation: impl IntoIterator<Item = &'a Automation>) -> String {
    automation.into_iter().join(", ")
}

/// Refuses to continue while automation may change the release.
pub async fn check_automation_is_suspended(ctx: &Context) -> Result<()> {
    let mut active = ctx.platform.find_automation().await?;
    active.retain(Automation::acts);
    let Some(first) = active.first() else {
        return Ok(());
    };
    bail!(
        "{} may change the release during this run: suspend it ({}), then resume",
        join_names(&active),
        first.obstacle.as_ref().unwrap_or(&first.command)
    )
}

/// Suspends each reconciler again that was resumed during the run, for example by its parent.
pub async fn keep_reconcilers_suspended(ctx: &Context, armed: &Armed) -> Result<()> {
    let mut resumed = ctx.platform.find_automation().await?;
    resumed.retain(|it| it.reconciles && it.suspended.is_none());
    for it in &resumed {
        if ctx.state.has_started_landing() {
            ctx.note(Level::Info, format!("suspending {it} again"));
        } else {
            let message = format!("{it} was resumed during the run; suspending it again");
            ctx.note(Level::Warn, message);
        }
        ctx.platform.toggle(it, armed).await?;
    }
    Ok(())
}

/// Starts the units and containers that stopped with the server of a host, after its unseal.
///
/// A failure is a warning here: clients are served. `resume-automation` tries again, and fails.
pub async fn start_dependents(ctx: &Context, armed: &Armed) -> Result<()> {
    // Automation that was suspended before the seal stays so until the end of the run.
    if ctx.platform.has_automation() || !ctx.platform.stops_sealed_source() {
        return Ok(());
    }
    for stopped in ctx.platform.find_automation().await? {
        let (name, command) = (&stopped.name, &stopped.command);
        match ctx.platform.toggle(&stopped, armed).await {
            Ok(()) => ctx.note(Level::Info, format!("started {name} again")),
            Err(error) => ctx.note(Level::Warn, Remark::task(format!("`{command}`: {error}"))),
        }
    }
    Ok(())
}
