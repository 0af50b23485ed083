//! `baoctl backup --schedule`. It keeps no journal: each write states what should be, so it can be
//! repeated.

use std::io::IsTerminal;

use serde_json::json;

use super::{Args, BackupSource, DRY_RUN, create_staging, describe_error};
use crate::check::internal::wanted_release;
use crate::cli::args::absolute;
use crate::event::{Answer, Confirmation, Level, Question};
use crate::gitops::{self, Change};
use crate::journal::Armed;
use crate::model::{CheckStatus, Impact};
use crate::platform::schedule::{LOGIN, Schedule, Scheduler};
use crate::session::{Exit, OpenTarget, OrExit, Result, blocks_new_run};
use crate::ui::Output;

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

async fn confirm(output: &Output, changes: &[String]) -> Result<()> {
    let question = Question {
        step: "backup".to_owned(),
        impact: Impact::Change,
        text: "Set up the schedule?".to_owned(),
        consequences: changes.to_vec(),
        confirmation: Confirmation::YesNo,
    };
    if !std::io::stdin().is_terminal() {
        output.prompt().show(&question);
    } else if let Answer::Approved(_) = output.prompt().ask(&question).await {
        return Ok(());
    }
    let why = "the schedule needs your consent; nothing was changed";
    Exit::Declined.refuse(why, "the same command with --yes")
}

pub(super) async fn run(
    args: &Args,
    when: &str,
    target: &OpenTarget,
    source: &BackupSource<'_>,
    output: &Output,
) -> Result<Exit> {
    let (ctx, kubernetes) = (source.health.ctx, source.health.kubernetes);
    check_flags(args, when, target, ctx.repository.is_some())?;
    let store = args.s3.clone().zip(args.s3_host.clone());
    let schedule = &Schedule {
        when: when.to_owned(),
        keep: args.keep,
        prefix: format!("scheduled-{}", source.id),
        directory: absolute("DIR", args.directory.as_deref())?,
        s3: store.zip(args.s3_secret.clone()),
        member: source.member.clone(),
        token: source.keys.token.clone(),
    };
    let platform: &dyn Scheduler = match kubernetes {
        Some(platform) => platform,
        None => &args.target.find_host()?,
    };
    let mut changes = vec![format!(
        "write the auth method and policy {LOGIN}, which may only read snapshots"
    )];
    let planned = platform.plan_schedule(schedule).await;
    changes.extend(planned.map_err(describe_error)?);
    let (keep, unit) = (args.keep, args.s3.as_ref().map_or("snapshots", |_| "days"));
    changes.push(format!("run it now and then `{when}`; keep {keep} {unit}"));
    let mut git = None;
    if let Some((repository, platform)) = ctx.repository.as_ref().zip(kubernetes) {
        let (root, objects) = (&repository.path, platform.build_schedule(schedule).await?);
        let prepared = Change::of_schedule(root, &wanted_release(ctx, None), &objects);
        let (change, branch) = prepared.or_exit(Exit::Usage, &[GUIDE])?;
        if !change.diff.is_empty() {
            changes.push(format!("{} on branch {}", change.titles[0], branch.name));
            git = Some((root, change, branch));
        }
    }
    if args.dry_run || args.yes {
        for change in &changes {
            ctx.note(Level::Info, change);
        }
    } else {
        confirm(output, &changes).await?;
    }
    let mut result = json!({"changes": changes, "verified": false});
    if args.dry_run {
        return Ok(args.finish(DRY_RUN, result));
    }

    let armed = &Armed::for_backup();
    ctx.note(Level::Info, "waiting for the first snapshot");
    let started = platform.start_schedule(schedule, armed).await;
    started.map_err(describe_error)?;
    if platform.has_left_to_leader(schedule) {
        let text = "the schedule runs, but has saved nothing: this server gives snapshots only while it \
                    leads. Set it up on each machine";
        return Ok(args.finish(text, result));
    }
    let next = if let Some(uri) = &args.s3 {
        format!("Not verified: download it from {uri}, and run `baoctl snapshot verify FILE`")
    } else {
        let (_lock, staging) = create_staging(ctx.platform.run_dir())?;
        let file = platform.find_newest(schedule, staging.path(), armed).await;
        let file = file.map_err(describe_error)?;
        let status = source.verify(file.clone()).await?;
        if status == CheckStatus::Fail {
            let why = "the schedule runs, but its first snapshot does not open";
            return Err(target.error(Exit::Failed, why, &["check"]));
        }
        result["verified"] = json!(status == CheckStatus::Pass);
        let fetch = target.command("backup --fetch");
        match kubernetes {
            Some(_) => format!("To copy the newest from the PVC, also without servers: `{fetch}`"),
            None => format!("It is {}: keep copies on another machine", file.display()),
        }
    };
    if let Some((root, change, branch)) = git {
        if !gitops::has_branch(root, &branch.name)? {
            gitops::commit(root, &change, &branch).map_err(describe_error)?;
        }
        let merge = format!("push and merge branch {}", branch.name);
        for task in change.hazards.iter().chain([&merge]) {
            ctx.note(Level::Warn, format!("to do: {task}"));
        }
        result["branch"] = json!(branch.name);
    }
    let text = format!("the schedule has saved a snapshot. {next}");
    Ok(args.finish(&text, result))
}
