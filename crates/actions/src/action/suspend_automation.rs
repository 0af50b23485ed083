//! Suspends automation that changes the release during the run, and resumes it.
//!
//! A Job that initialises empty servers would create an empty vault on the first member on Raft,
//! and a reconciler would restore the file server during the run.

use super::prelude::*;
use super::support::release::{describe_landing, join_names, tidy_up_release};
use baoctl_platform::{Automation, SuspendedBy};

/// See [`super::ActionSpec::SuspendAutomation`].
pub struct SuspendAutomation;

/// See [`super::ActionSpec::ResumeAutomation`].
pub struct ResumeAutomation;

/// Time for the pods of suspended Jobs to end.
const LIMIT: Duration = Duration::from_mins(2);
const PAUSE: Duration = Duration::from_millis(500);
const NO_AUTOMATION: &str = "no automation changes the release";

fn is_suspended_by_run(automation: &Automation) -> bool {
    automation.suspended == Some(SuspendedBy::Run)
}

/// True for a reconciler that has to wait for Git, and for what another run needs suspended.
///
/// A repair gives Git nothing new.
fn awaits_git(ctx: &Context, automation: &Automation) -> bool {
    let is_held = |it: Diagnosis| it.held.contains(&automation.to_string());
    ctx.find().map_or(automation.reconciles, is_held)
}

#[async_trait]
impl Action for SuspendAutomation {
    fn title(&self, _: &Context) -> String {
        "suspend automation that changes the release".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let mut active = ctx.platform.find_automation().await?;
        active.retain(Automation::acts);
        Ok(if active.is_empty() {
            calls!["nothing: {NO_AUTOMATION}"]
        } else {
            active.iter().map(|it| format!("suspend {it}")).collect()
        })
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let all = ctx.platform.find_automation().await?;
        if all.is_empty() {
            return Ok(Observation::NotApplicable(NO_AUTOMATION.to_owned()));
        }
        let is_done = !all.iter().any(Automation::acts);
        let summary = format!("suspended: {}", join_names(&all));
        Ok(Observation::done_if(is_done, summary))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        Ok(Evidence::new(suspend_all(ctx, &armed).await?).into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(calls![if ctx.platform.has_automation() => "resume what this run suspended"])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        if ctx.is_repair() {
            return resume(ctx, &armed, |it| !awaits_git(ctx, it)).await;
        }
        if ctx.find::<SuspendedReconcilers>().is_none() {
            let all = ctx.platform.find_automation().await?;
            if all.iter().any(|it| it.reconciles) {
                // Flux acts on helm's history. The undo of `preview-switch` reports a failure.
                tidy_up_release(ctx, &armed).await;
            }
            return resume(ctx, &armed, |_| true).await;
        }
        // The run had ended, and the sources of the reconcilers may have been changed since.
        let resumed = resume(ctx, &armed, |it| !it.reconciles).await?;
        let all = ctx.platform.find_automation().await?;
        let why = if ctx.inputs.request.is_some() {
            "Git may have the change by now. Once Git matches the running release, resume it"
        } else {
            "it would switch the release to Raft again. Once its source has file storage, resume it"
        };
        let (own, others): (Vec<_>, Vec<_>) =
            suspended_reconcilers(&all).partition(|it| is_suspended_by_run(it));
        for it in &own {
            ctx.note(
                Level::Detail,
                format!("to resume {it} by hand: {}", it.command),
            );
        }
        let own = (!own.is_empty()).then(|| (join_names(own), describe_landing(ctx)));
        let others = others
            .into_iter()
            .map(|it| (it.to_string(), it.command.clone()));
        let remind =
            |(names, command)| format!("automation stays suspended ({names}): {why}: {command}");
        let reminders: Vec<String> = own.into_iter().chain(others).map(remind).collect();
        Ok(match reminders.join("\n") {
            reminders if reminders.is_empty() => resumed,
            reminders => Remark::task(reminders),
        })
    }
}

/// Suspends all automation and waits until its pods are gone.
async fn suspend_all(ctx: &Context, armed: &Armed) -> Result<Remark> {
    let observe = async || {
        // A CronJob may have created one more Job meanwhile.
        let all = ctx.platform.find_automation().await?;
        for automation in all.iter().filter(|it| it.suspended.is_none()) {
            ctx.platform.toggle(automation, armed).await?;
        }
        let active = join_names(all.iter().filter(|it| it.acts()));
        let is_done = !all.iter().any(Automation::acts);
        Ok(Readiness::ready_if(is_done, join_names(&all), active))
    };
    let what = "their pods to end";
    let suspended = ctx.wait_for(what, LIMIT, PAUSE, observe).await?;
    Ok(format!("suspended: {suspended}").into())
}

/// Resumes automation that this run suspended and that is `wanted`.
async fn resume(
    ctx: &Context,
    armed: &Armed,
    wanted: impl Fn(&Automation) -> bool,
) -> Result<Remark> {
    let mut all = ctx.platform.find_automation().await?;
    all.retain(|it| is_suspended_by_run(it) && wanted(it));
    for automation in &all {
        ctx.platform.toggle(automation, armed).await?;
    }
    Ok(if all.is_empty() {
        "nothing to resume".into()
    } else {
        format!("resumed: {}", join_names(&all)).into()
    })
}

#[async_trait]
impl Action for ResumeAutomation {
    fn title(&self, ctx: &Context) -> String {
        if ctx.is_on_host() {
            return "start the services that were stopped with the server".to_owned();
        }
        "resume the Jobs that this run suspended".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "resume each Job and CronJob that this run suspended; reconcilers stay suspended \
             until Git has the release as it runs"
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let all = ctx.platform.find_automation().await?;
        let can_resume = |it: &Automation| is_suspended_by_run(it) && !awaits_git(ctx, it);
        Ok(if all.iter().any(can_resume) {
            Observation::Pending
        } else if all.is_empty() {
            Observation::NotApplicable(NO_AUTOMATION.to_owned())
        } else {
            Observation::Done(evidence(ctx, &all))
        })
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        resume(ctx, &armed, |it| !awaits_git(ctx, it)).await?;
        Ok(evidence(ctx, &ctx.platform.find_automation().await?).into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(calls![if ctx.platform.has_automation() =>
            "suspend automation that changes the release"
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        suspend_all(ctx, &armed).await
    }
}

/// A reconciler that resumes too early renders the file server again.
///
/// That deletes two voters, and the quorum is lost.
fn evidence(ctx: &Context, all: &[Automation]) -> Evidence {
    let suspended: Vec<&Automation> = suspended_reconcilers(all).collect();
    if suspended.is_empty() {
        let reminders = Vec::new();
        let resumed = if ctx.is_on_host() {
            "the services run again"
        } else {
            "the Jobs of the release run again"
        };
        return Evidence::new(resumed).with(&SuspendedReconcilers { reminders });
    }
    let names = join_names(suspended);
    let reminders = vec![Remark::task(format!(
        "automation stays suspended ({names}). Once Git has this release, resume it: {}",
        describe_landing(ctx)
    ))];
    Evidence::new(format!("suspended until `baoctl land`: {names}"))
        .with(&SuspendedReconcilers { reminders })
}

fn suspended_reconcilers(all: &[Automation]) -> impl Iterator<Item = &Automation> {
    let suspended = all.iter().filter(|it| it.suspended.is_some());
    suspended.filter(|it| it.reconciles)
}
