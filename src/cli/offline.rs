//! What `--config` changes about a command: it can be repeated at any time.

use std::sync::Arc;

use clap::ArgMatches;
use uuid::Uuid;

use super::args::OutputArgs;
use super::target::TargetArgs;
use crate::session::{Chain, Exit, OpenTarget, OrExit, Result, RunOptions, check_unlocked};
use baoctl_checks::check::NextStart;
use baoctl_checks::context::{Context, LOSE_WRITES_OF, own_lock};
use baoctl_core::event::{Event, Level};
use baoctl_core::journal::Armed;
use baoctl_core::model::StorageKind;
use baoctl_machine::host::HostPlatform;
use baoctl_platform::stores::offline::OfflineState;

/// The commands that need no server.
pub(super) const COMMANDS: [&str; 9] = [
    "check",
    "migrate-raft",
    "status",
    "attach",
    "resume",
    "rollback",
    "history",
    "report",
    "cleanup",
];

/// What `migrate-raft` has to do.
pub(super) enum OfflineWork {
    Start,
    Resume,
    Nothing,
}

/// Refuses `--config` for a command that needs a server.
pub(super) fn check_command(matches: &ArgMatches) -> Result<()> {
    match matches.subcommand() {
        Some((name, given))
            if !COMMANDS.contains(&name) && matches!(given.try_contains_id("config"), Ok(true)) =>
        {
            let why =
                format!("`baoctl {name}` needs the running server, which --config does not reach");
            Exit::Usage.refuse(why, "baoctl docs platforms")
        }
        _ => Ok(()),
    }
}

/// An offline server, and what its volume holds.
struct JudgedVolume {
    platform: Arc<HostPlatform>,
    target: OpenTarget,
    ctx: Context,
    state: OfflineState,
    next_start: NextStart,
}

impl JudgedVolume {
    /// Reads the volume; `None` for any other target. `given_up` is the value of `--lose-writes-of`.
    async fn read(flags: &TargetArgs, given_up: Option<String>) -> Result<Option<(Self, Chain)>> {
        if flags.config.is_empty() {
            return Ok(None);
        }
        let (platform, target, chain) = flags.open_server(true, true)?;
        let mut ctx = target.observe(&RunOptions::default());
        ctx.inputs.given_up_storage = given_up;
        let next = ["baoctl docs containers"];
        let Some(state) = ctx.read_offline_state().or_exit(Exit::Preflight, &next)? else {
            return Ok(None);
        };
        let next_start = Box::pin(NextStart::judge(&ctx, &state)).await;
        let next_start = next_start.or_exit(Exit::Preflight, &next)?;
        Ok(Some((
            Self {
                platform,
                target,
                ctx,
                state,
                next_start,
            },
            chain,
        )))
    }

    const fn is_unswitched(&self) -> bool {
        matches!(self.next_start, NextStart::Unswitched { .. })
    }

    fn describe(&self) -> String {
        self.next_start.describe(&self.state.directory)
    }

    fn report_no_work(&self, output: &OutputArgs) -> OfflineWork {
        show(
            output,
            Level::Info,
            format!("{}: nothing to move", self.describe()),
        );
        OfflineWork::Nothing
    }

    /// Ends a command on a volume from which the server would not serve, with the ways on.
    ///
    /// `on_edit` is the exit code if only the configuration has to change.
    fn refuse<T>(&self, output: &OutputArgs, command: &str, on_edit: Exit) -> Result<T> {
        let (mut next, mut exit) = (Vec::new(), Exit::Preflight);
        match &self.next_start {
            NextStart::Blocked { can_give_up, .. } if !can_give_up.is_empty() => {
                let give_up = |it: &&str| {
                    format!(
                        "migrate-raft --{LOSE_WRITES_OF} {it}    # gives up the writes that only `{it}` has"
                    )
                };
                next.extend(can_give_up.iter().map(give_up));
            }
            NextStart::Blocked { .. } => next.push(format!("{command}    # after that")),
            NextStart::InFiles { .. } => next.push("migrate-raft".to_owned()),
            NextStart::Unswitched { .. } => {
                let change = self.platform.describe_missing_switch();
                if let Some(change) = change.or_exit(Exit::Failed, &["baoctl docs containers"])? {
                    show(output, Level::Warn, change);
                }
                next.push(format!("{command}    # after that change"));
                exit = on_edit;
            }
            NextStart::New | NextStart::OnRaft { .. } => {}
        }
        let next = Vec::from_iter(next.iter().map(String::as_str));
        let error = self.target.error(exit, self.describe(), &next);
        Err(error.hint("baoctl docs containers"))
    }
}

fn show(output: &OutputArgs, level: Level, message: String) {
    output
        .open()
        .observer()
        .observe(&Event::Note { level, message });
}

/// Finds out whether `check` has a move to check. Refuses a volume that no run can make serve as it is.
pub(super) async fn find_work(flags: &TargetArgs, output: &OutputArgs) -> Result<OfflineWork> {
    let Some((volume, _)) = JudgedVolume::read(flags, None).await? else {
        return Ok(OfflineWork::Start);
    };
    match volume.next_start {
        NextStart::OnRaft { .. } => Ok(volume.report_no_work(output)),
        NextStart::InFiles { .. } if !volume.state.are_files_closed() => Ok(OfflineWork::Start),
        _ => volume.refuse(output, "check", Exit::Preflight),
    }
}

/// Finds out what `migrate-raft` has to do, and makes the changes that need no run.
pub(super) async fn prepare_migration(
    flags: &TargetArgs,
    output: &OutputArgs,
    given_up: Option<String>,
    is_dry_run: bool,
) -> Result<OfflineWork> {
    let Some((volume, chain)) = JudgedVolume::read(flags, given_up).await? else {
        return Ok(OfflineWork::Start);
    };
    if let Some(run) = chain.find_unfinished() {
        // A new run is refused with the command that ends a rollback.
        if run.state.is_rolling_back() {
            return Ok(OfflineWork::Start);
        } else if !run.state.is_cleaning_up() {
            return Ok(OfflineWork::Resume);
        }
    }
    let writable = volume.ctx.offline_volume().filter(|_| !is_dry_run);
    let (armed, next) = (Armed::for_volume(), ["baoctl docs containers"]);
    if let Some(writable) = writable.filter(|_| volume.ctx.gives_up_second_files()) {
        check_unlocked(&volume.target)?;
        let kept = writable.keep_second_files(&armed);
        if let Some(kept) = kept.or_exit(Exit::Failed, &next)? {
            let kept = format!("the second data directory is now {}", kept.display());
            show(output, Level::Info, kept);
        }
    }
    // A server must not start on them. And once clients have changed the store, no comparison shows that it is the later one.
    if let NextStart::OnRaft {
        has_open_files: true,
    }
    | NextStart::Unswitched {
        has_open_files: true,
    } = volume.next_start
        && let Some(writable) = writable
    {
        let lock = own_lock::encode_lock_of(Uuid::now_v7());
        writable
            .close_files(&lock, &armed)
            .or_exit(Exit::Failed, &next)?;
        let closed = "the Raft store counts: the old files get the migration lock core/_migration";
        show(output, Level::Info, closed.to_owned());
    }
    match volume.next_start {
        NextStart::InFiles { .. } => {
            volume
                .platform
                .check_runs_are_own()
                .or_exit(Exit::Usage, &next)?;
            if let Some(writable) = writable {
                check_unlocked(&volume.target)?;
                writable
                    .prepare_new_run(&armed)
                    .or_exit(Exit::Failed, &next)?;
            }
            Ok(OfflineWork::Start)
        }
        NextStart::OnRaft { .. } | NextStart::New => Ok(volume.report_no_work(output)),
        NextStart::Unswitched { .. } | NextStart::Blocked { .. } => {
            let given_up = volume.ctx.inputs.given_up_storage.clone();
            if let Some(writable) = writable.filter(|_| volume.is_unswitched()) {
                writable
                    .repeat_switch(&armed)
                    .or_exit(Exit::Failed, &next)?;
                if writable
                    .read_state()
                    .is_ok_and(|it| it.configured == StorageKind::Raft)
                {
                    let switched =
                        "the configuration had file storage again, and has Raft storage now";
                    show(output, Level::Warn, switched.to_owned());
                    return Box::pin(prepare_migration(flags, output, given_up, is_dry_run)).await;
                }
            }
            let flag = given_up.map_or_default(|it| format!(" --{LOSE_WRITES_OF} {it}"));
            volume.refuse(output, &format!("migrate-raft{flag}"), Exit::NeedsEdit)
        }
    }
}

/// Refuses to resume a run that has placed its store, if the server would not serve after its end.
pub(super) async fn check_resume(flags: &TargetArgs, output: &OutputArgs) -> Result<()> {
    let Some((volume, chain)) = JudgedVolume::read(flags, None).await? else {
        return Ok(());
    };
    let has_placed = chain.find_current().is_some_and(|it| {
        !it.state.is_rolling_back() && it.state.results_of("write-store").next().is_some()
    });
    // The end of the run names that change.
    let awaits_operator = volume.is_unswitched() && volume.state.is_manual;
    if has_placed && !volume.next_start.would_serve() && !awaits_operator {
        return volume.refuse(output, "migrate-raft", Exit::NeedsEdit);
    }
    Ok(())
}
