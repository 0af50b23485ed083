//! `baoctl rehearse`.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::builder::{PossibleValuesParser, TypedValueParser};

use super::args::{OutputArgs, RunbookArgs, SnapshotArgs, StepArgs};
use super::input::check_input;
use super::keys::KeysArgs;
use super::paths::absolute;
use super::paths::is_stream;
use super::reads::choose_reads;
use super::target::PlatformKind;
use crate::attach::Host;
use crate::session::{
    Chain, CommandError, Exit, KEEP, OpenTarget, OrExit, Result, RunOptions, RunSession,
    check_range, check_unlocked, show_action,
};
use baoctl_actions::operation::{self, OldData};
use baoctl_actions::runbook::Loaded;
use baoctl_bao::{CliToken, Keys};
use baoctl_checks::context::RunInputs;
use baoctl_core::event::{Level, Observer};
use baoctl_core::files;
use baoctl_core::model::{Mode, StorageKind, quote};
use baoctl_machine::local::{
    CreateOptions, LocalPlatform, Protection, SampleOptions, find_bao, make_source, start_on_copy,
};
use baoctl_platform::Error;
use baoctl_platform::prelude::*;

/// Carry out a whole migration on local servers
///
/// The source has sample data, or a copy of yours. At the end every entry is compared, and the sample data is read back
/// through every member. Servers on your own data reach nothing outside: they run in a sandbox, or
/// else without the mounts that contact other systems.
#[derive(Debug, clap::Args)]
#[allow(clippy::struct_excessive_bools)] // Each is a flag of its own.
#[command(after_help = "\
Examples:
  # Sample data
  baoctl rehearse --entries 20000 --shares 5 --threshold 3

  # A copy of your data, or a snapshot
  baoctl rehearse --data-dir backup.tar.gz --keys-file keys.txt
  baoctl rehearse --from-snapshot nightly.snap --keys-file keys.json

  # Start a server on file storage, and practise the commands on it
  baoctl rehearse --source-only
  baoctl migrate-raft --dry-run
  baoctl rehearse --stop")]
pub struct Args {
    #[command(flatten)]
    sample: SampleArgs,
    /// Let the servers unseal themselves by the `seal` stanza in this file. They contact that seal, and get no variables
    #[arg(long, value_name = "FILE", conflicts_with_all = ["shares", "threshold", "data_dir"])]
    seal: Option<PathBuf>,
    /// Storage of the source. pebbledb needs `bao` 2.7
    #[arg(
        long,
        value_name = "STORAGE",
        value_parser = sources(),
        default_value = "file",
        conflicts_with = "from_snapshot"
    )]
    source: StorageKind,
    /// Use a copy of this data directory instead of sample data: a directory, or a tar, gzip, zstd or zip file, with the
    /// data at any depth. With --source pebbledb: the directory of the store
    #[arg(long, value_name = "DIR", conflicts_with = "from_snapshot")]
    data_dir: Option<PathBuf>,
    #[command(flatten)]
    snapshot: SnapshotArgs,
    #[command(flatten)]
    keys: KeysArgs,
    #[command(flatten)]
    runbook: RunbookArgs,
    /// Directory for the servers and the run's files
    #[arg(long, value_name = "DIR", default_value = "baoctl-local")]
    work_dir: PathBuf,
    /// The `bao` program [default: `$BAOCTL_BAO`, then the PATH]
    #[arg(long, value_name = "FILE")]
    bao: Option<PathBuf>,
    /// Run the programs of your runbook, which are otherwise only shown. They act for real
    #[arg(long)]
    run_programs: bool,
    /// Keep the servers running at the end. Without it, those on your own data end with the command, also if that fails
    #[arg(long)]
    keep: bool,
    /// Remove the earlier rehearsal in the directory first, even if it is not finished
    #[arg(long)]
    discard: bool,
    /// Only stop the servers of the rehearsal in the directory. Their files stay
    #[arg(long, conflicts_with_all = ["sample", "data_dir", "from_snapshot", "keep", "discard", "source_only", "runbook"])]
    stop: bool,
    /// Only create the source, for `baoctl migrate-raft --platform local`
    #[arg(long)]
    source_only: bool,
    #[command(flatten)]
    steps: StepArgs,
    #[command(flatten)]
    pub(super) output: OutputArgs,
}

/// Contents of the sample source.
#[derive(Debug, clap::Args)]
#[group(id = "sample", multiple = true, conflicts_with_all = ["data_dir", "from_snapshot"])]
struct SampleArgs {
    /// Create at least this many entries
    #[arg(long, value_name = "N", default_value_t = 2000)]
    entries: u64,
    /// Add a value that exceeds Raft's default limit of 1 MiB
    #[arg(long)]
    large: bool,
    /// Add child namespaces
    #[arg(long)]
    namespaces: bool,
    /// Number of unseal shares
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=255))]
    shares: u32,
    /// Number of shares needed to unseal
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=255))]
    threshold: u32,
}

fn sources() -> impl TypedValueParser<Value = StorageKind> {
    let kinds = [StorageKind::File, StorageKind::Pebbledb];
    let named = move |word: String| kinds.into_iter().find(|kind| kind.name() == word);
    PossibleValuesParser::new(kinds.map(StorageKind::name))
        .map(move |word| named(word).unwrap_or_default())
}

/// File in the work directory while its source is being created.
const INCOMPLETE: &str = "incomplete";
/// Next command after data or keys that cannot be used.
const FITTING_INPUT: &str = "the same command with data and a --keys-file that fit each other";
/// Members that a rehearsal has ports for.
const MAX_MEMBERS: u16 = 9;

pub(super) async fn run(mut args: Args) -> Result<Exit> {
    if args.stop {
        return stop_servers(&args.work_dir).await;
    }
    args.runbook
        .split_extension(args.snapshot.kind(), PlatformKind::Local)?;
    let named = args.runbook.runbook.as_deref();
    let runbook = args.snapshot.load_runbook(named)?;
    let runbook = args.runbook.set_voters(runbook)?;
    check_range(&runbook, &args.steps.range(), None)?;
    args.runbook.extend(runbook.clone())?;
    args.check()?;
    let keys = args.keys.read(None).await;
    let keys = keys.map_err(|it| it.hint(FITTING_INPUT))?;
    remove_earlier(&args.work_dir, args.discard).await?;
    let next = [
        "the same command with --bao PATH    # the program of your server",
        "baoctl docs install    # how to get OpenBao's own program",
    ];
    let bao = find_bao(args.bao.as_deref(), args.source).or_exit(Exit::Usage, &next)?;
    let work = async |host: &Host| Box::pin(rehearse(&args, runbook, keys, &bao, host)).await;
    Box::pin(args.output.host(work)).await
}

/// Creates the source, then migrates it.
async fn rehearse(
    args: &Args,
    runbook: Loaded,
    keys: Option<Keys>,
    bao: &Path,
    host: &Host,
) -> Result<Exit> {
    let platform = Arc::new(create_source(args, &runbook, keys.as_ref(), bao, host).await?);
    let ended = Box::pin(migrate(args, runbook, keys, &platform, host)).await;
    if platform.ends_with_command() {
        // They would end a moment after this process, when its caller may already look.
        let _ = platform.kill_all().await;
    }
    ended
}

/// Migrates the source, unless only that is wanted.
async fn migrate(
    args: &Args,
    runbook: Loaded,
    keys: Option<Keys>,
    platform: &Arc<LocalPlatform>,
    host: &Host,
) -> Result<Exit> {
    let protection = Protection::load(platform.work_dir());
    let protection = protection.or_exit(Exit::Failed, &["the same command with --discard"])?;
    if let Some(protection) = &protection {
        host.note(Level::Info, format!("protection: {protection}"));
    }
    if args.source_only {
        let dir = quote(&args.work_dir.display().to_string());
        let (is_ready, command) = match &args.snapshot.from_snapshot {
            None => ("the source serves", "migrate-raft".to_owned()),
            Some(file) => {
                let file = quote(&file.display().to_string());
                ("the members are empty", format!("restore {file}"))
            }
        };
        let keys = args.keys.flag_to_repeat().map(|it| format!(" {it}"));
        let keys = keys.unwrap_or_default();
        let hooks = args.runbook.extend(runbook)?.file;
        let hooks =
            hooks.map_or_default(|it| format!(" --runbook {}", quote(&it.to_string_lossy())));
        let message = format!("{is_ready}; next: `baoctl {command}{hooks} --work-dir {dir}{keys}`");
        host.note(Level::Info, message);
        return Ok(Exit::Done);
    }
    if args.keep {
        std::fs::write(platform.run_dir().join(KEEP), "")?;
    }
    let target = OpenTarget::local(platform.clone(), None);
    let wanted = args.runbook.describe_cluster(&runbook);
    let mut inputs = RunInputs::default();
    Box::pin(choose_reads(
        &target,
        &Chain::default(),
        wanted,
        &mut inputs,
    ))
    .await?;
    let mut range = args.steps.range();
    if args.seal.is_some()
        && range.until.is_none()
        && protection.is_some_and(|it| !it.admits_seal())
    {
        let why = "no protected member can use this seal, so the rehearsal ends after the test on a scratch server";
        host.note(Level::Info, why);
        range.until = Some("record-keys".to_owned());
    }
    let runbook = args.runbook.extend(runbook)?;
    let keys_file = absolute("--keys-file", args.keys.lasting_file())?;
    let options = RunOptions {
        range,
        max_outage: args.steps.max_outage,
        cli_token: keys.as_ref().and_then(|_| CliToken::find()),
        // The work directory gets no copy of the keys.
        keys: keys.filter(|_| keys_file.is_none()),
        inputs: RunInputs {
            snapshot: args.snapshot.source_in(target.platform.run_dir())?,
            keys_file,
            runs_programs: args.run_programs,
            keys_flag: args.keys.flag_to_repeat().map(str::to_owned),
            // The servers are the rehearsal's own.
            lose_data: operation::of(&runbook.runbook).profile().old_data == OldData::Abandoned,
            ..inputs
        },
        ..RunOptions::default()
    };
    options.show_in_commands();
    let session = RunSession::start(target, runbook, Mode::Rehearsal, options).await?;
    Ok(session.run(host).await)
}

impl Args {
    /// Refuses flags that do not fit together, before anything is created.
    fn check(&self) -> Result<()> {
        let refuse = |why: &str| CommandError::new(Exit::Usage, why);
        let (shares, threshold) = (self.sample.shares, self.sample.threshold);
        if threshold > shares || (threshold == 1 && shares > 1) {
            let why =
                "--threshold must be at most --shares, and more than 1 if there are several shares";
            return Err(refuse(why).hint("baoctl rehearse --shares 5 --threshold 3"));
        }
        let own_data = self.data_dir.is_some() || self.snapshot.from_snapshot.is_some();
        if own_data != self.keys.are_given() {
            let why = "--keys-file FILE, or another flag for the keys, is needed with --data-dir or --from-snapshot, and only then";
            return Err(refuse(why)
                .hint("baoctl rehearse --data-dir DIR --keys-file FILE")
                .hint("baoctl rehearse --from-snapshot FILE --keys-file FILE"));
        }
        let named = [
            ("--from-snapshot", self.snapshot.from_snapshot.as_deref()),
            ("--data-dir", self.data_dir.as_deref()),
            ("--seal", self.seal.as_deref()),
            ("--keys-file", self.keys.lasting_file()),
        ];
        for (flag, path) in named {
            let Some(path) = path else { continue };
            check_input(flag, path)?;
            let resolved = (path.canonicalize(), self.work_dir.canonicalize());
            if matches!(resolved, (Ok(path), Ok(dir)) if path.starts_with(&dir)) {
                let path = path.display();
                let why = format!("{path} is in the work directory, which a new rehearsal removes");
                return Err(refuse(&why).hint("the same command with --work-dir ANOTHER"));
            }
        }
        Ok(())
    }

    /// Adds exit code and next command to an error of [`create_source`].
    fn explain(&self, error: &Error) -> CommandError {
        let is_input = |path: &Path| self.data_dir.iter().any(|it| path.starts_with(it));
        let next = match error {
            Error::MissingProgram { .. } => "the same command with --bao PATH",
            Error::Refused(_) | Error::DidNotStart { .. } if self.seal.is_some() => {
                "the same command with a seal that works from here"
            }
            Error::Refused(_) if !self.keys.are_given() => {
                "the same command with --bao PATH, or with another --source"
            }
            Error::File(error) if is_input(&error.path) => FITTING_INPUT,
            Error::Refused(_) | Error::Storage(_) => FITTING_INPUT,
            _ => return CommandError::new(Exit::Failed, error).hint("the same command"),
        };
        CommandError::new(Exit::Usage, error).hint(next)
    }
}

/// Stops the servers of a work directory, unless a process executes a run on them.
async fn stop_servers(work_dir: &Path) -> Result<Exit> {
    let next = ["the same command with --work-dir DIR"];
    let platform = Arc::new(LocalPlatform::open(work_dir).or_exit(Exit::Usage, &next)?);
    check_unlocked(&OpenTarget::local(platform.clone(), None))?;
    platform.kill_all().await?;
    let shown = work_dir.display();
    crate::ui::print_note(&format!(
        "no server of {shown} runs now; you can delete that directory"
    ));
    Ok(Exit::Done)
}

/// Removes an earlier rehearsal that finished, or that was killed before its run started.
///
/// Anything else is only removed with `discard`, and an unfinished migration never: it has the only copy of its data.
async fn remove_earlier(work_dir: &Path, discard: bool) -> Result<()> {
    let Ok(earlier) = LocalPlatform::open(work_dir).map(Arc::new) else {
        return Ok(());
    };
    let target = OpenTarget::local(earlier.clone(), None);
    check_unlocked(&target)?;
    let state = target.state();
    let run = state.and_then(|state| Some((state.header()?.mode, state.ended_at())));
    let dir = work_dir.display();
    let refuse = |why: &str, next: &[&str]| {
        let error = target.error(Exit::Preflight, format!("{dir} has {why}"), next);
        Err(error.hint("baoctl rehearse --work-dir ANOTHER"))
    };
    if matches!(run, Some((Mode::Live, None))) {
        let why =
            "an unfinished migration with the only copy of its data; baoctl does not remove it";
        return refuse(why, &["status"]);
    }
    let has_finished = matches!(run, Some((Mode::Rehearsal, Some(_))));
    let is_kept = earlier.run_dir().join(KEEP).is_file();
    let is_incomplete = work_dir.join(INCOMPLETE).is_file();
    if !(discard || is_incomplete || has_finished && !is_kept) {
        let why = match run {
            Some((Mode::Live, Some(_))) => "the servers of a finished migration",
            _ if has_finished => "a finished rehearsal with --keep",
            _ => "servers whose migration is not finished",
        };
        return refuse(why, &["status", "rehearse --discard"]);
    }
    let failed = |error: &dyn std::fmt::Display| {
        let why = format!("remove the earlier rehearsal in {dir}: {error}");
        CommandError::new(Exit::Failed, why)
    };
    earlier.kill_all().await.map_err(|it| failed(&it))?;
    std::fs::remove_dir_all(work_dir).map_err(|it| failed(&it))
}

/// Creates the source with its data, or empty members for a snapshot.
async fn create_source(
    args: &Args,
    runbook: &Loaded,
    keys: Option<&Keys>,
    bao: &Path,
    host: &Host,
) -> Result<LocalPlatform> {
    let another = ["baoctl rehearse --work-dir ANOTHER"];
    let restores = args.snapshot.from_snapshot.is_some();
    let mut options = CreateOptions {
        storage: args.source,
        members: u16::try_from(runbook.runbook.replicas)
            .map_or(MAX_MEMBERS, |it| it.min(MAX_MEMBERS)),
        ..CreateOptions::default()
    };
    if restores {
        // The snapshot names audit devices of the old cluster, and a rehearsal must not write to them.
        options.audit.clear();
    }
    let platform = LocalPlatform::create(&args.work_dir, bao, options);
    let platform = platform.or_exit(Exit::Usage, &another)?;
    let incomplete = args.work_dir.join(INCOMPLETE);
    std::fs::write(&incomplete, "").or_exit(Exit::Failed, &another)?;
    if keys.is_some() && !args.keep && !args.source_only && args.steps.range().until.is_none() {
        platform
            .end_with_command()
            .or_exit(Exit::Failed, &another)?;
    }
    let title = if restores {
        format!("create empty members: {}", runbook.runbook.replicas)
    } else {
        format!("create a source on {} storage", args.source.name())
    };
    let head = ("source", "make-source", title.as_str());
    let observer: Arc<dyn Observer> = Arc::new(host.clone());
    let created = show_action(&observer, head, async |meter| {
        if let (Some(data), Some(keys)) = (&args.data_dir, keys) {
            let keys = (keys, args.keys.lasting_file());
            let copied = start_on_copy(&platform, data, keys, meter.as_ref()).await?;
            if let Some(message) = copied.describe_left_out() {
                host.note(Level::Warn, message);
            }
            return Ok(((), format!("a copy of {}", data.display())));
        }
        if let Some(file) = &args.seal {
            let text = files::read_text(file).map_err(files::file_error("read", file))?;
            let is_real = keys.is_some() && !file.starts_with("/dev") && !is_stream(file);
            let lasting = file.canonicalize().ok().filter(|_| is_real);
            let set = platform.set_seal(&text, lasting);
            set.map_err(|why| Error::Refused(format!("{}: {why}", file.display())))?;
        }
        if keys.is_some() {
            platform.prepare_for_copy(args.keys.lasting_file()).await?;
            return Ok(((), "nothing runs yet".to_owned()));
        }
        let options = SampleOptions {
            entries: args.sample.entries,
            shares: args.sample.shares,
            threshold: args.sample.threshold,
            large: args.sample.large,
            namespaces: args.sample.namespaces,
        };
        let golden = make_source(&platform, options, meter.as_ref()).await?;
        Ok(((), format!("{} entries of sample data", golden.entries)))
    })
    .await;
    if let Err(error) = created {
        // The directory has only what this process created.
        let _ = platform.kill_all().await;
        let _ = std::fs::remove_dir_all(&args.work_dir);
        return Err(args.explain(&error));
    }
    std::fs::remove_file(&incomplete).or_exit(Exit::Failed, &another)?;
    Ok(platform)
}
