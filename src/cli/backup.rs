//! `baoctl backup`.

mod schedule;

use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

pub(super) use self::schedule::resume_schedule;
use super::accept::{AcceptArgs, require_verified};
use super::args::{OutputArgs, RepositoryArgs};
use super::keys::KeysArgs;
use super::target::TargetArgs;
use crate::session::{
    CommandError, Exit, OpenTarget, Result, RunOptions, RunSession, blocks_new_run,
    check_no_outage, load_runbook_of, lock_run_dir,
};
use crate::ui;
use baoctl_actions::action::verify_backup;
use baoctl_actions::operation::RunKind;
use baoctl_checks::check::{HealthCheck, SnapshotFile};
use baoctl_checks::context::{self, Context, DataOrigin, Keys, KnownBackup, blocking};
use baoctl_core::event::{Event, Level};
use baoctl_core::files::{self, SNAPSHOT_TIME, file_error};
use baoctl_core::journal::Armed;
use baoctl_core::model::{Mode, SilentMeter, StorageKind, quote};
use baoctl_platform::schedule::DEFAULT_KEEP;
use baoctl_platform::{Schedule, retention};

const STAGING: &str = ".baoctl-backup.part";
const DRY_RUN: &str = "dry run: nothing was changed";

/// Save and verify a snapshot of a cluster on Raft, now or on a schedule
///
/// It decrypts every entry with your unseal shares, or with auto-unseal by a scratch server. Then it
/// removes its own older snapshots of this cluster. A snapshot that cannot be verified is saved too, with exit code 5. With --schedule a CronJob or a systemd timer saves them, without baoctl. Repeat the
/// command to change a schedule; `--schedule off` removes it.
#[derive(Debug, clap::Args)]
#[command(mut_arg("repo", |it| it.requires("schedule").help("Checkout of the Git repository that gets the schedule, on a new branch")))]
#[command(after_help = "\
Examples:
  baoctl backup ~/snapshots --context prod -n vault --keys-file keys.json
  baoctl backup --schedule --context prod -n vault --keys-file keys.json
  sudo baoctl backup /mnt/backups --schedule hourly --keep 48 --platform host --ask-keys")]
pub struct Args {
    /// Directory for the snapshots [default: the current one; for a timer /var/backups/NAME]
    #[arg(value_name = "DIR")]
    directory: Option<PathBuf>,
    /// Number of newest snapshots to keep; with --s3, of days. Of unverified ones, the first of each of 4 weeks and 6 months stays too
    #[arg(long, value_name = "N", default_value_t = DEFAULT_KEEP, value_parser = clap::value_parser!(u32).range(1..))]
    keep: u32,
    /// Set up a schedule: hourly, daily, or an expression of cron (Kubernetes) or systemd (host). `off` removes it
    /// [default: daily]
    #[arg(long, value_name = "WHEN", num_args = 0..=1, default_missing_value = "daily")]
    schedule: Option<String>,
    /// Let the chart's snapshot agent upload them, for example to `s3://bucket/openbao`. The job reads each upload back
    #[arg(long, value_name = "URI", requires_all = ["schedule", "s3_host", "s3_secret"])]
    s3: Option<String>,
    /// Host of that store, for example s3.eu-west-1.amazonaws.com; with `http://` for one without TLS
    #[arg(long, value_name = "HOST", requires = "s3")]
    s3_host: Option<String>,
    /// Secret with its `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, and `ca.crt` if it has a private CA
    #[arg(long, value_name = "NAME", requires = "s3")]
    s3_secret: Option<String>,
    /// Copy the newest scheduled snapshot from its PVC, or the newest of a day such as 20270131. It
    /// needs no server
    #[arg(long, value_name = "DAY", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    #[arg(conflicts_with_all = ["schedule", "keep", "dry_run"])]
    fetch: Option<String>,
    /// Print what would change, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Set up or remove the schedule without a question
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    accept: AcceptArgs,
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    repository: RepositoryArgs,
    #[command(flatten)]
    keys: KeysArgs,
    #[command(flatten)]
    output: OutputArgs,
}

/// A cluster that serves, with the keys for it.
struct BackupSource<'a> {
    health: HealthCheck<'a>,
    member: String,
    keys: Keys,
    /// The start of the cluster's id.
    id: String,
    /// The version that the member runs.
    version: String,
    target: &'a OpenTarget,
    /// True if a run on another machine has not ended.
    has_remote_run: bool,
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let runbook = load_runbook_of(RunKind::Migrate, None)?;
    let first = args.target.open(true, Some(&runbook)).await?;
    let release = first.platform.release().await.map_err(describe_error)?;
    let replicas = release.replicas.max(1);
    let opened = args
        .target
        .open_with(args.dry_run, blocks_new_run, Some(replicas));
    let (target, chain) = opened.await?;
    let directory = args.directory.as_deref().unwrap_or(Path::new("."));
    if let Some(day) = &args.fetch {
        return fetch(&args, &target, day, directory).await;
    }
    let history = chain.summarize();
    if history.waiting.is_none() || args.schedule.is_some() {
        check_no_outage(&target)?;
    }
    let removes = args.schedule.as_deref() == Some(Schedule::OFF);
    if release.storage != StorageKind::Raft && !removes {
        let why = "the server is not on Raft, so it gives no snapshots";
        let next = if history.is_moved {
            "check"
        } else {
            "migrate-raft"
        };
        return Err(target.error(Exit::Preflight, why, &[next]));
    }
    let mut options = args.keys.add_to(RunOptions::default(), &target).await?;
    options.inputs.repository = args.repository.clone().source()?;
    let mut session = RunSession::new(target, runbook, Mode::DryRun, options);
    session.replace_refused_token().await;
    let output = args.output.open_in_detail();
    if removes {
        return Box::pin(schedule::run(&args, Schedule::OFF, session, "", &output)).await;
    }
    let target = &session.target;
    let mut ctx = Context {
        replicas,
        kinds: Vec::new(),
        planned_origin: DataOrigin::Cluster,
        ..session.create_context(output.observer())
    };
    ctx.inputs.history = history;
    let ctx = &ctx;
    ctx.observe_auto_seal().await;
    let health = HealthCheck {
        ctx,
        command: &|it| target.command(it),
    };
    let found = health.find_backup_source().await.map_err(describe_error)?;
    let (member, status, keys) = found.map_err(|findings| {
        for finding in findings {
            ctx.observer.observe(&Event::Check(finding));
        }
        let why = "a snapshot needs a cluster that serves, and a token for it";
        target.error(Exit::Preflight, why, &["check"])
    })?;
    let id = status.cluster_id.unwrap_or_default();
    if let Some(when) = &args.schedule {
        return Box::pin(schedule::run(&args, when, session, &id, &output)).await;
    }
    let source = BackupSource {
        health,
        member,
        keys,
        id: id.chars().filter(char::is_ascii_hexdigit).take(8).collect(),
        version: status.version,
        target,
        has_remote_run: chain
            .runs
            .last()
            .is_some_and(|it| it.newer_copy.is_some() && !it.has_ended()),
    };
    source.save(&args, directory).await
}

fn describe_error(error: impl Into<context::Error>) -> CommandError {
    let error = error.into();
    CommandError::new(Exit::of_status(error.status()), error).hints([
        "the same command, once that is corrected",
        "baoctl docs backups",
    ])
}

impl Args {
    /// Prints the result: as a sentence, or as the last line of JSON.
    fn finish(&self, text: &str, mut result: Value) -> Exit {
        if self.output.json {
            result["result"] = json!(text);
            ui::print_json(&json!({"version": 1, "event": "backup", "backup": result}));
        } else {
            ui::print_line(text);
        }
        Exit::Done
    }
}

/// Locks a directory, and creates one in it for a snapshot that is not verified yet.
fn create_staging(directory: &Path) -> Result<(File, tempfile::TempDir)> {
    files::create_private_directory(directory).map_err(describe_error)?;
    let failed = |it| describe_error(file_error("write to", directory)(it));
    let lock = File::open(directory).map_err(failed)?;
    if let Err(TryLockError::WouldBlock) = lock.try_lock() {
        let why = format!("another backup writes to {}", directory.display());
        return Exit::Locked.refuse(why, "the same command, once that has ended");
    }
    // A killed process leaves it.
    files::remove_directory(&directory.join(STAGING))?;
    let mut builder = tempfile::Builder::new();
    let created = builder.prefix(STAGING).rand_bytes(0).tempdir_in(directory);
    Ok((lock, created.map_err(failed)?))
}

/// Reads a snapshot to its end, which verifies its checksums.
async fn read_snapshot(path: PathBuf) -> Result<SnapshotFile> {
    let read = blocking(move || SnapshotFile::read(&path, &SilentMeter));
    read.await.map_err(describe_error)
}

async fn fetch(args: &Args, target: &OpenTarget, day: &str, directory: &Path) -> Result<Exit> {
    let Some(platform) = &target.kubernetes else {
        let why = "--fetch reads a PVC, and a timer saves to a directory of its machine";
        return Exit::Usage.refuse(why, "baoctl docs backups");
    };
    let ((_lock, staging), armed) = (create_staging(directory)?, Armed::for_backup());
    let part = Box::pin(platform.fetch_backup(day, staging.path(), &armed)).await;
    let part = read_snapshot(part.map_err(describe_error)?).await?.path;
    let file = directory.join(part.file_name().unwrap_or_default());
    files::rename(&part, &file)?;
    let file = file.to_string_lossy();
    let restore = target.command(&format!("restore {}", quote(&file)));
    let text = format!("copied {file}, whose checksums match; after a loss: `{restore}`");
    Ok(args.finish(&text, json!({"file": file})))
}

impl BackupSource<'_> {
    /// Saves a snapshot. Those that are not verified have another name, and displace only each
    /// other.
    async fn save(&self, args: &Args, directory: &Path) -> Result<Exit> {
        let (ctx, member, keep) = (self.health.ctx, &self.member, args.keep);
        let shown = directory.display();
        let plan = format!("save a snapshot of {member} in {shown}, and keep the newest {keep}");
        ctx.note(Level::Info, &plan);
        if args.dry_run {
            return Ok(args.finish(DRY_RUN, json!({"changes": [plan]})));
        }
        let (_lock, staging) = create_staging(directory)?;
        let (node, part) = (ctx.node(member)?, staging.path().join("part"));
        let saved = node.save_snapshot(&self.keys.token, &part, &SilentMeter);
        let saved = saved.await;
        if let Err(baoctl_bao::Error::Redirected { .. }) = saved {
            let leader = node.leader().await.map_err(describe_error)?.leader_address;
            let why =
                format!("{member} is a standby that leaves snapshots to the leader, {leader}");
            return Exit::Preflight
                .refuse(why, "the same command; on hosts, on the leader's machine");
        }
        saved.map_err(describe_error)?;
        // A target has one scratch server.
        let needs_scratch = ctx.auto_seal().is_some() && !self.has_remote_run;
        let lock = needs_scratch
            .then(|| lock_run_dir(self.target).ok())
            .flatten();
        let armed = lock.as_ref().map(|_| Armed::for_backup());
        let tested = verify_backup(
            ctx,
            part.clone(),
            (member, &self.version),
            &self.keys,
            armed.as_ref(),
        );
        let tested = tested.await.map_err(describe_error)?;
        let is_verified = tested.is_verified();
        // A rehearsal on a copy has the id of the real cluster.
        let is_copy = self.target.local.as_ref().is_some_and(|it| it.has_copy());
        let kind = match (is_copy, is_verified) {
            (false, true) => "backup",
            (false, false) => "unverified",
            (true, true) => "rehearsal",
            (true, false) => "rehearsal-unverified",
        };
        let prefix = format!("{kind}-{}", self.id);
        let time = jiff::Timestamp::now().strftime(SNAPSHOT_TIME);
        // It counts for no --keep, and `*.snap` does not find it.
        let end = if tested.has_failed { ".failed" } else { "" };
        let path = directory.join(format!("{prefix}{time}{end}"));
        files::rename(&part, &path)?;
        let file = path.to_string_lossy();
        if tested.has_failed {
            let why = format!("{file} failed its test, so no older snapshot was removed");
            return Exit::Failed.refuse(why, (self.health.command)("check"));
        }
        // A repair compares the stores with it.
        if let Err(error) = KnownBackup::record(ctx.platform.run_dir(), &path) {
            ctx.note(
                Level::Warn,
                format!("`baoctl repair` will not know this snapshot: {error}"),
            );
        }
        let mut expired = if is_verified {
            files::list_snapshots(directory, &prefix)?
        } else {
            retention::list_expired(directory, &prefix, keep).map_err(describe_error)?
        };
        // The new one stays, also if the clock was set back.
        expired.retain(|it| *it != path);
        let (newest, mut removed) = (if is_verified { keep - 1 } else { 0 }, Vec::new());
        for old in expired.iter().skip(newest as usize) {
            files::remove_file(old)?;
            removed.push(old.to_string_lossy());
        }
        let text = format!("saved {file}; older snapshots removed: {}", removed.len());
        let result = json!({"file": file, "verified": is_verified, "removed": removed});
        args.finish(&text, result);
        require_verified(&tested.unpassed, &args.accept.list())
    }
}
