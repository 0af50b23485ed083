//! `baoctl watch`.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;
use std::time::Duration;

use jiff::Timestamp;
use serde::Serialize;
use serde_json::json;

use super::args::parse_duration;
use super::keys::KeysArgs;
use super::target::TargetArgs;
use crate::session::{
    Exit, OpenTarget, OrExit, Result, RunOptions, RunSession, check_no_outage, join_flags,
    load_recorded, load_runbook,
};
use crate::ui::{self, Output};
use baoctl_actions::action::copy_live_data;
use baoctl_actions::operation::{RunKind, command_of};
use baoctl_actions::runbook::Loaded;
use baoctl_checks::context::{self, Context, Timings, TrialResult};
use baoctl_core::files::file_error;
use baoctl_core::journal::State;
use baoctl_core::model::{Mode, StorageKind};
use baoctl_engine::fact;
use baoctl_platform::Release;
use baoctl_storage::DigestReader;

/// Estimate the outage on the live data, and change nothing
///
/// Each round copies the live data, converts it and compares it with the last copy: so you see how much changes, and how
/// long an outage would be now. The estimate needs a trial restore first: `baoctl migrate-raft --until record-keys`.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  # Once, or every 10 minutes until Ctrl-C
  baoctl watch --context prod -n vault
  baoctl watch --context prod -n vault --every 10m

  # Start the outage as soon as it would be short enough
  baoctl watch --context prod -n vault --every 1m --max-outage 30s &&
    baoctl resume --context prod -n vault --max-outage 30s --yes --confirm-outage vault")]
pub struct Args {
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    _keys: KeysArgs,
    /// Repeat after this time, for example 10m
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    every: Option<Duration>,
    /// Longest accepted outage, for example 60s. Without --every: exit code 5 if the estimate exceeds it, or if there is
    /// none. With --every: repeat until the estimate is below it
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    max_outage: Option<Duration>,
    /// Estimate for another runbook: a name that `baoctl runbook list` prints, or a file
    #[arg(long, value_name = "NAME|FILE")]
    runbook: Option<String>,
    /// Print one JSON object per round
    #[arg(long)]
    json: bool,
}

/// Result of one round.
#[derive(Debug, Serialize)]
struct Round {
    at: Timestamp,
    entries: u64,
    bytes: u64,
    /// Changes since the last copy, if there is one.
    since: Option<Changes>,
    /// Seconds that the manifest took.
    manifest: f64,
    /// Seconds that the copy took.
    copy: f64,
    /// Seconds that the conversion took.
    convert: f64,
    /// Runbook of the estimate.
    runbook: String,
    /// Seconds of the outage, if a trial restore has measured the server's part.
    outage: Option<f64>,
    /// Time of that trial restore.
    trial: Option<Timestamp>,
    /// Changes of the release since the run's checks.
    drift: Option<String>,
}

#[derive(Debug, Serialize)]
struct Changes {
    at: Timestamp,
    written: u64,
    deleted: u64,
    a_minute: f64,
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let target = args.target.open(true, None).await?;
    check_no_outage(&target)?;
    let runbook = find_runbook(&target, args.runbook.as_deref())?;
    let release = target.platform.release().await;
    if release.is_ok_and(|release| release.storage == StorageKind::Raft) {
        let why = "this release runs on Raft already: there is no outage to estimate";
        return Err(target.error(Exit::Preflight, why, &["status"]));
    }
    let output = Output::detect(args.json, true, 0, ui::system_clock());
    let session = RunSession::new(target, runbook, Mode::DryRun, RunOptions::default());
    let ctx = session.create_context(output.observer());
    let target = &session.target;
    loop {
        let round = measure(target, &ctx, &session.runbook).await;
        let round = round.or_exit(Exit::Failed, &[&target.command("check")])?;
        if args.json {
            ui::print_json(&json!({"version": 1, "watch": round}));
        } else {
            ui::print_line(&describe(&round));
        }
        let limit = args.max_outage.map(|limit| limit.as_secs_f64());
        match (limit, round.outage, args.every) {
            (None, _, None) => return Ok(Exit::Done),
            (Some(limit), Some(outage), _) if outage <= limit => return Ok(Exit::Done),
            (Some(_), None, _) => {
                let named = join_flags([("runbook", args.runbook)]);
                let why = "no estimate yet: run a trial restore first, which measures the server";
                let trial = format!("migrate-raft{named} --until record-keys");
                return Err(target.error(Exit::Preflight, why, &[&trial]));
            }
            (Some(limit), Some(outage), None) => {
                let why = format!("estimated outage {outage:.1} s exceeds --max-outage {limit} s");
                let next = "watch --every 1m --max-outage TIME";
                return Err(target.error(Exit::Preflight, why, &[next]));
            }
            (_, _, Some(every)) => tokio::time::sleep(every).await,
        }
    }
}

/// Returns the runbook of an unfinished run, as `resume` follows it, else the named one.
fn find_runbook(target: &OpenTarget, named: Option<&str>) -> Result<Loaded> {
    let named = named.map(load_runbook).transpose()?;
    let unfinished = target.state().filter(|state| state.ended_at().is_none());
    let Some(recorded) = unfinished.as_ref().and_then(State::runbook) else {
        return named.map_or_else(|| load_runbook(command_of(RunKind::Migrate).runbook), Ok);
    };
    if named.is_some_and(|named| named.runbook.name != recorded.name) {
        let why = format!(
            "an unfinished run follows `{}`, so only the outage of that runbook can be estimated",
            recorded.name
        );
        return Exit::Usage.refuse(why, "the same command without --runbook");
    }
    load_recorded(recorded)
}

/// Copies and compares the live data once, and estimates the outage.
async fn measure(target: &OpenTarget, ctx: &Context, runbook: &Loaded) -> context::Result<Round> {
    let backup = copy_live_data(ctx, "watch", true).await?;
    let archive = backup.archive.clone();
    let since = context::blocking(move || compare_with_last(&archive)).await?;
    let state = target.state();
    let plan = crate::plan::of_runbook(&runbook.runbook).fit_to(ctx);
    let copied = backup.timings;
    // The server's times hold for any runbook.
    let estimate = state.as_ref().and_then(fact).and_then(|measured: Timings| {
        plan.estimate(Timings {
            entries: copied.entries,
            read_entry: copied.read_entry,
            manifest: copied.manifest,
            copy: copied.copy,
            convert: copied.convert,
            staged: copied.staged,
            ends_source_first: copied.ends_source_first,
            ..measured
        })
    });
    let trial = state.as_ref().filter(|_| estimate.is_some());
    // The checks of an ended run say nothing about today's release.
    let is_active = |state: &&State| state.ended_at().is_none() && !state.is_rolling_back();
    let then: Option<Release> = state.as_ref().filter(is_active).and_then(fact);
    let now = target.platform.release().await?;
    let drift = then.map_or_else(Vec::new, |then| then.drift(&now));
    Ok(Round {
        at: Timestamp::now(),
        entries: backup.entries,
        bytes: backup.bytes,
        since,
        manifest: copied.manifest,
        copy: copied.copy,
        convert: copied.convert,
        runbook: plan.name,
        outage: estimate.map(|estimate| estimate.seconds()),
        trial: trial.and_then(fact).map(|trial: TrialResult| trial.at),
        drift: (!drift.is_empty()).then(|| drift.join(", ")),
    })
}

/// Compares a copy with the last one. Only the digests of its values are kept, for the next round.
fn compare_with_last(archive: &Path) -> context::Result<Option<Changes>> {
    let snapshot = archive.with_extension("snap");
    let now = baoctl_storage::convert::digests_path(&snapshot);
    let kept = archive.with_extension("values");
    let since = if kept.exists() {
        let open = |path: &Path| File::open(path).map_err(file_error("open", path));
        let before = open(&kept)?;
        let at = before.metadata().and_then(|it| it.modified());
        let at = at.map_err(file_error("read", &kept))?;
        let found = baoctl_storage::diff_entries(
            &mut DigestReader::new(BufReader::new(before)),
            &mut DigestReader::new(BufReader::new(open(&now)?)),
        )?;
        let written = found.changed.total + found.only_right.total;
        let deleted = found.only_left.total;
        let minutes = at.elapsed().unwrap_or_default().as_secs_f64() / 60.0;
        // Entries are far fewer than 2^52.
        #[allow(clippy::cast_precision_loss)]
        let a_minute = (written + deleted) as f64 / minutes.max(1.0 / 60.0);
        Some(Changes {
            at: Timestamp::try_from(at).unwrap_or_default(),
            written,
            deleted,
            a_minute,
        })
    } else {
        None
    };
    std::fs::rename(&now, &kept).map_err(file_error("replace", &kept))?;
    for path in [snapshot.as_path(), archive] {
        std::fs::remove_file(path).map_err(file_error("remove", path))?;
    }
    Ok(since)
}

fn describe(round: &Round) -> String {
    let mut words = vec![
        format!("{:.0}", round.at),
        format!("{} entries, {} bytes", round.entries, round.bytes),
    ];
    words.push(match &round.since {
        None => "first copy, nothing to compare with".to_owned(),
        Some(since) => format!(
            "{} written and {} deleted since {:.0}, {:.1} per minute",
            since.written, since.deleted, since.at, since.a_minute
        ),
    });
    words.push(format!(
        "manifest {:.1} s, copy {:.1} s, conversion {:.1} s",
        round.manifest, round.copy, round.convert
    ));
    words.push(match round.outage {
        None => "no estimate of the outage before a trial restore".to_owned(),
        Some(outage) => {
            let trial = round.trial;
            let trial = trial.map(|at| format!(", by the trial restore of {at:.0}"));
            let (runbook, trial) = (&round.runbook, trial.unwrap_or_default());
            format!("estimated outage {outage:.1} s with `{runbook}`{trial}")
        }
    });
    let drift = round.drift.iter();
    words.extend(drift.map(|it| format!("the release has changed since the checks: {it}")));
    words.join("; ")
}
