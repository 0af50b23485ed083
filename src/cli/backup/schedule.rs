//! `baoctl backup --schedule`. It plans and asks before the journal begins, so a refusal leaves nothing.

use std::io::IsTerminal;
use std::sync::Arc;

use serde_json::json;

use super::{Args, DRY_RUN, describe_error};
use crate::attach::Host;
use crate::cli::accept::require_verified;
use crate::cli::paths::absolute;
use crate::session::{
    Exit, OpenTarget, OrExit, Result, RunOptions, RunSession, TargetFlags, blocks_new_run,
    load_runbook_of,
};
use crate::ui::Output;
use baoctl_actions::action::{plan_commit, plan_schedule};
use baoctl_actions::operation::RunKind;
use baoctl_checks::context::{RunInputs, ScheduleBranch, ScheduleTask, TriedSchedule, fact};
use baoctl_core::event::{Answer, ApprovedBy, Confirmation, Event, Level, Observer, Question};
use baoctl_core::journal::State;
use baoctl_core::model::Impact;
use baoctl_platform::Schedule;

const GUIDE: &str = "baoctl docs backups";

/// Refuses flags that do not fit the target.
fn check_flags(args: &Args, when: &str, target: &OpenTarget, has_repo: bool) -> Result<()> {
    // The chart writes these values into YAML without quotes.
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "-_./:".contains(it);
    let s3 = [&args.s3, &args.s3_host, &args.s3_secret].into_iter();
    let why = if target.local.is_some() {
        "local servers have no schedule: leave out --schedule"
    } else if target.kubernetes.is_none() && (has_repo || args.s3.is_some()) {
        "--repo and --s3 are only for Kubernetes"
    } else if target.kubernetes.is_some() && args.directory.is_some() {
        "a CronJob saves to a PVC or to S3: leave out the directory"
    } else if when.contains(char::is_control) {
        "--schedule takes one line"
    } else if args.s3.as_ref().is_some_and(|it| !it.starts_with("s3://")) {
        "write --s3 as s3://BUCKET/DIRECTORY"
    } else if !s3.flatten().all(|it| it.chars().all(is_plain)) {
        "the values for S3 may have only letters, digits and `-_./:`"
    } else if target.state().is_some_and(|it| blocks_new_run(&it)) {
        let why = "a run is unfinished: resume it or roll it back first";
        return Err(target.error(Exit::Preflight, why, &["status"]));
    } else {
        return Ok(());
    };
    Exit::Usage.refuse(why, GUIDE)
}

async fn confirm(output: &Output, changes: &[String], verb: &str) -> Result<ApprovedBy> {
    let question = Question {
        step: "backup".to_owned(),
        impact: Impact::Change,
        text: format!("{verb} the schedule?"),
        consequences: changes.to_vec(),
        confirmation: Confirmation::YesNo,
    };
    if !std::io::stdin().is_terminal() {
        output.prompt().show(&question);
    } else if let Answer::Approved(by) = output.prompt().ask(&question).await {
        return Ok(by);
    }
    let why = "the schedule needs your consent; nothing was changed";
    Exit::Declined.refuse(why, "the same command with --yes")
}

/// Shows only notes and checks: this command has no plan of steps on its screen.
struct NotesAndChecks(Arc<dyn Observer>);

impl Observer for NotesAndChecks {
    fn observe(&self, event: &Event) {
        if matches!(event, Event::Note { .. } | Event::Check(_)) {
            self.0.observe(event);
        }
    }
}

/// Returns the sentence that ends a run.
fn describe_end(state: &State, target: &TargetFlags) -> String {
    let removed = "the schedule is removed, and its snapshots stay";
    let text = match (
        fact::<TriedSchedule>(state),
        fact::<ScheduleTask>(state).and_then(|it| it.0),
    ) {
        (Some(tried), _) => tried.summary,
        (None, Some(task)) => format!("{removed}; {task}"),
        (None, None) => removed.to_owned(),
    };
    text.replace("baoctl backup --fetch", &target.command("backup --fetch"))
}

/// Fails if the first snapshot of the schedule is not verified.
fn judge_end(state: &State) -> Result<Exit> {
    let tried: TriedSchedule = fact(state).unwrap_or_default();
    require_verified(&tried.unpassed, &RunInputs::of_run(state).accepted)
}

/// Sets up the schedule of the cluster with this id, or removes it.
pub(super) async fn run(
    args: &Args,
    when: &str,
    mut session: RunSession,
    id: &str,
    output: &Output,
) -> Result<Exit> {
    check_flags(
        args,
        when,
        &session.target,
        session.options.inputs.repository.is_some(),
    )?;
    let store = args.s3.clone().zip(args.s3_host.clone());
    let schedule = Schedule {
        when: when.to_owned(),
        keep: args.keep,
        prefix: Schedule::name_prefix(id),
        directory: absolute("DIR", args.directory.as_deref())?,
        s3: store.zip(args.s3_secret.clone()),
    };
    if schedule
        .directory
        .as_ref()
        .is_some_and(|it| it.to_str().is_none())
    {
        return Exit::Usage.refuse(
            "the name of DIR is not UTF-8",
            "the same command with another directory",
        );
    }
    let verb = if schedule.is_off() {
        "Remove"
    } else {
        "Set up"
    };
    session.options.inputs.vault = None;
    session.options.inputs.accepted = args.accept.list();
    session.options.inputs.schedule = Some(schedule);
    session.runbook = load_runbook_of(RunKind::Schedule, None)?;
    let ctx = &session.create_context(output.observer());
    let mut changes = plan_schedule(ctx).await.map_err(describe_error)?;
    let git = plan_commit(ctx).await.or_exit(Exit::Usage, &[GUIDE])?;
    changes.extend(
        git.map(|(change, branch)| format!("{} on branch {}", change.titles[0], branch.name)),
    );
    let by = if args.dry_run || args.yes {
        for change in &changes {
            ctx.note(Level::Info, change);
        }
        ApprovedBy::Flag("--yes")
    } else {
        confirm(output, &changes, verb).await?
    };
    let mut result = json!({"changes": changes, "verified": false});
    if args.dry_run {
        return Ok(args.finish(DRY_RUN, result));
    }
    let (flags, observer) = (
        session.target.flags.clone(),
        Arc::new(NotesAndChecks(output.observer())),
    );
    let state = Box::pin(session.start_schedule(by, observer)).await?;
    result["verified"] = json!(fact::<TriedSchedule>(&state).is_some_and(|it| it.is_verified));
    if let Some(ScheduleBranch(Some(branch))) = fact(&state) {
        result["branch"] = json!(branch);
    }
    args.finish(&describe_end(&state, &flags), result);
    judge_end(&state)
}

/// Continues the run that has failed or was killed.
pub(in crate::cli) async fn resume_schedule(
    target: OpenTarget,
    options: RunOptions,
    host: &Host,
) -> Result<Exit> {
    let (flags, observer) = (
        target.flags.clone(),
        Arc::new(NotesAndChecks(Arc::new(host.clone()))),
    );
    let state = Box::pin(RunSession::resume_schedule(target, options, observer)).await?;
    host.note(Level::Info, describe_end(&state, &flags));
    judge_end(&state)
}
