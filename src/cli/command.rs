//! The list of commands. Runs one of them for `main`.

use std::fmt::Write;
use std::process::ExitCode;
use std::sync::{LazyLock, Mutex};

use clap::{ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand};

use super::args::OutputArgs;
use super::command_line;
use super::help::shorten_help;
use super::install;
use super::run::ON_RAFT;
use super::target::RELEASE;
use super::{
    attach, backup, check, cleanup, completions, docs, history, hosts, interview, join, land, man,
    migrate_raft, migrate_seal, migrate_vault, offline, refused, rehearse, repair, report, reseed,
    restart, restore, resume, rollback, rotate_keys, runbook, scale, snapshot, status, upgrade,
    watch,
};
use crate::attach::{can_ask, is_run_process};
use crate::session::{Exit, OrExit, Result, stop_on_signal};
use crate::ui;
use baoctl_core::model::{Reach, Syntax};

const BEGIN: &str =
    "To begin, type `baoctl migrate-raft`. `--help` has examples and the exit codes.";
const AFTER_HELP: &str = "\
At a terminal, a command asks for what it lacks: type `baoctl migrate-raft` to begin. A script names
a release with --context and --namespace, or the server of this machine with --platform host.
Without those, it acts on the servers of a rehearsal.

Examples:
  # Migrate a server on Kubernetes, or the one of this machine; --dry-run shows each call first.
  # The same commands rescue a server that has stopped with `unknown storage type file`
  baoctl migrate-raft --context prod -n vault
  sudo baoctl migrate-raft --platform host --keys-file keys.json

  # Move the data of a stopped server where it lies, without root: in Compose, Podman or a pod
  baoctl migrate-raft --config /openbao/config

  # Continue after a failure or Ctrl-C, or return to the old storage
  baoctl resume --context prod -n vault
  baoctl rollback --context prod -n vault

  # Migrate sample data, or a copy of your data, on this machine
  baoctl rehearse
  baoctl rehearse --data-dir DIR --keys-file KEYS";

fn format_long_help() -> String {
    let codes = super::reference::format_exit_codes();
    let docs = "`baoctl docs` has the manual, and `man baoctl` has the commands";
    format!("{AFTER_HELP}\n\nExit codes:\n{codes}\n\nDocumentation: {docs}")
}

/// True for a flag that a command shares with others and has no use for.
fn is_useless(command: &str, flag: &str) -> bool {
    let reach = Syntax::find(command).map(|it| it.reach);
    match flag {
        "max_outage" | "voters" | "values" if ON_RAFT.contains(&command) => true,
        "standby_reads" => ON_RAFT.contains(&command) && command != "upgrade",
        "lose_audit" => !["check", "migrate-raft", "migrate-vault", "restore"].contains(&command),
        "extends" => !["check", "migrate-raft", "rehearse", "restore"].contains(&command),
        "accept" => command == "rehearse",
        "host" => reach != Some(Reach::Hosts),
        "unit" | "container" => reach == Some(Reach::NoHost),
        "config" => !offline::COMMANDS.contains(&command),
        "platform" => ["join", "migrate-vault", "land"].contains(&command),
        "keys_file" | "keys_command" | "keys_fd" | "ask_keys" => {
            ["history", "report", "attach", "watch"].contains(&command)
        }
        "max_outage" => ["join", "scale"].contains(&command),
        "no_rollback" => command == "rehearse" || is_useless(command, "max_outage"),
        "context" | "namespace" | "kubeconfig" | "voters" => command == "join",
        _ => false,
    }
}

/// The commands by task, in the order of `baoctl --help`.
const TASKS: [(&str, &[&str]); 9] = [
    (
        "Migrate",
        &[
            "check",
            "watch",
            "migrate-raft",
            "migrate-vault",
            "join",
            "restore",
            "reseed",
        ],
    ),
    ("During a run", &["status", "attach", "resume", "rollback"]),
    ("After it", &["history", "report", "land", "cleanup"]),
    (
        "Change a cluster on Raft",
        &[
            "scale",
            "migrate-seal",
            "rotate-keys",
            "upgrade",
            "restart",
            "repair",
        ],
    ),
    ("Practise on this machine", &["rehearse"]),
    ("Data", &["backup", "snapshot"]),
    ("Write runbooks", &["runbook"]),
    ("Help", &["docs", "man", "completions"]),
    ("Containers", &["install"]),
];

/// Move an OpenBao server from file storage to a Raft cluster, without losing data.
#[derive(Debug, Parser)]
#[command(name = "baoctl", version = crate::VERSION, max_term_width = 100)]
#[command(after_help = BEGIN, after_long_help = format_long_help())]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Check(check::Args),
    Watch(watch::Args),
    MigrateRaft(migrate_raft::Args),
    MigrateVault(migrate_vault::Args),
    Restore(restore::Args),
    Reseed(reseed::Args),
    Join(join::Args),
    Status(status::Args),
    Attach(attach::Args),
    Resume(resume::Args),
    Rollback(rollback::Args),
    History(history::Args),
    Report(report::Args),
    Land(land::Args),
    Cleanup(cleanup::Args),
    Scale(scale::Args),
    MigrateSeal(migrate_seal::Args),
    RotateKeys(rotate_keys::Args),
    Upgrade(upgrade::Args),
    Restart(restart::Args),
    Repair(repair::Args),
    Rehearse(rehearse::Args),
    Backup(backup::Args),
    Snapshot(snapshot::Args),
    Runbook(runbook::Args),
    Completions(completions::Args),
    Man(man::Args),
    Docs(docs::Args),
    Install(install::Args),
}

/// Parses the command line, runs the command and prints its error.
pub fn main() -> ExitCode {
    let started_at = jiff::Timestamp::now();
    let code = run_command_line();
    if ![Exit::Done, Exit::NeedsEdit]
        .iter()
        .any(|it| code == it.code().into())
    {
        refused::record(started_at);
    }
    code
}

/// Returns the command line with the command that neither the help nor the completions have.
fn whole_command_line() -> clap::Command {
    let transfer = hosts::Transfer::command().name("transfer");
    command_line().subcommand(transfer.hide(true))
}

fn run_command_line() -> ExitCode {
    let matches = whole_command_line().try_get_matches();
    let exit = matches.and_then(|matches| {
        Ok(match matches.subcommand() {
            Some(("transfer", given)) => hosts::Transfer::from_arg_matches(given)?.run(),
            _ if hosts::are_named(&matches) => block_on(hosts::run(matches, &command_line())),
            _ => launch(Cli::from_arg_matches(&matches)?.command, &matches),
        })
    });
    let exit = match exit {
        Ok(exit) => exit,
        Err(error) => {
            // Help and version come this way too; a closed pipe is no reason to panic.
            let _ = error.print();
            return u8::try_from(error.exit_code()).unwrap_or(2).into();
        }
    };
    let exit = exit.unwrap_or_else(|error| {
        let next: Vec<&str> = error.next.iter().map(String::as_str).collect();
        ui::print_error(&error.message, &next);
        error.exit
    });
    exit.into()
}

/// Fails for a command line that the parser or its platform refuses. It runs nothing.
///
/// The tests call it for each command that is printed.
pub fn check_command_line(words: &[String]) -> std::result::Result<(), clap::Error> {
    static ROOT: LazyLock<Mutex<clap::Command>> = LazyLock::new(|| whole_command_line().into());
    let mut root = ui::lock(&ROOT);
    let matches = root.try_get_matches_from_mut(words)?;
    let refuse = |why: String| clap::Error::raw(clap::error::ErrorKind::ArgumentConflict, why);
    if let Some((name, given)) = matches.subcommand() {
        for flag in ["unit", "container", "host", "max_outage", "voters"] {
            if is_useless(name, flag) && matches!(given.try_contains_id(flag), Ok(true)) {
                return Err(refuse(format!("`{name}` has no use for `{flag}`")));
            }
        }
    }
    if hosts::are_named(&matches) {
        hosts::HostsRequest::read(&matches, &root).map_err(|it| refuse(it.message))?;
    }
    Ok(())
}

/// Returns the command line, with the commands by task in the help.
fn command_line() -> clap::Command {
    let mut command = Cli::command();
    for reader in ["status", "history", "report"] {
        // They accept the flags of other commands on the same target, but need none of them.
        command = command.mut_subcommand(reader, |reader| {
            reader.mut_args(|arg| {
                let is_of_release = arg.get_help_heading() == Some(RELEASE);
                arg.hide(is_of_release)
            })
        });
    }
    for name in TASKS.iter().flat_map(|(_, names)| *names) {
        command = command.mut_subcommand(name, |of| {
            shorten_help(of.mut_args(|arg| {
                let is_hidden = arg.is_hide_set() || is_useless(name, arg.get_id().as_str());
                arg.hide(is_hidden)
            }))
        });
    }
    let mut template = "{about}\n\n{usage-heading} {usage}\n".to_owned();
    for (task, names) in TASKS {
        let _ = write!(template, "\n{task}:\n");
        for name in names {
            let about = command.find_subcommand(name);
            let about = about.and_then(clap::Command::get_about);
            let about = about.map_or_default(ToString::to_string);
            let _ = writeln!(template, "  {name:<14}{about}");
        }
    }
    template.push_str("\nOptions:\n{options}{after-help}\n");
    command.help_template(template)
}

impl Command {
    /// Returns the output of a command that acts on a run and may change something.
    fn live_output(&self) -> Option<OutputArgs> {
        match self {
            Self::MigrateRaft(migrate_raft::Args { start, .. })
            | Self::MigrateVault(migrate_vault::Args { start, .. })
            | Self::Restore(restore::Args { start, .. })
            | Self::Reseed(reseed::Args { start, .. })
            | Self::Scale(scale::Args { start, .. })
            | Self::MigrateSeal(migrate_seal::Args { start, .. })
            | Self::RotateKeys(rotate_keys::Args { start, .. })
            | Self::Upgrade(upgrade::Args { start, .. })
            | Self::Restart(restart::Args { start })
            | Self::Repair(repair::Args { start, .. })
            | Self::Join(join::Args { start, .. }) => start.live_output(),
            Self::Runbook(runbook::Args {
                command: runbook::Command::Run(args),
            }) => args.live_output(),
            Self::Rehearse(args) => Some(args.output.clone()),
            Self::Resume(args) => args.run.live_output(false),
            Self::Rollback(args) => args.run.live_output(args.dry_run),
            Self::Cleanup(args) => args.run.live_output(args.dry_run),
            _ => None,
        }
    }
}

/// Refuses the targets that `runbook run` does not reach.
fn check_plain_run(matches: &ArgMatches) -> Result<()> {
    let run = matches
        .subcommand_matches("runbook")
        .and_then(|it| it.subcommand_matches("run"));
    let is_given = |flag: &&str| run.is_some_and(|it| matches!(it.try_contains_id(flag), Ok(true)));
    match [hosts::HOST, "config"].into_iter().find(is_given) {
        Some(flag) => Exit::Usage.refuse(
            format!("`baoctl runbook run` has no use for --{flag}"),
            "the same command on the server's machine, with --platform host",
        ),
        None => Ok(()),
    }
}

/// Runs a command. At a terminal it first asks for a target that is missing.
fn launch(command: Command, matches: &ArgMatches) -> Result<Exit> {
    offline::check_command(matches)?;
    check_plain_run(matches)?;
    if !can_ask() {
        return run(command);
    }
    // A run does not depend on the terminal that started it. Its own process asks the questions.
    if let Some(output) = command.live_output().filter(|_| !is_run_process()) {
        return block_on(attach::start(&output));
    }
    let root = command_line();
    let named = matches.subcommand().and_then(|(name, given)| {
        let (mut named, mut given) = (root.find_subcommand(name)?, given);
        if let Some((name, inner)) = given.subcommand() {
            (named, given) = (named.find_subcommand(name)?, inner);
        }
        Some((named, interview::lacks_target(named, given)?))
    });
    let Some((named, flags)) = named else {
        return run(command);
    };
    let asked = wait_for(async {
        Box::pin(interview::ask_target(
            named.get_name(),
            &flags,
            root.clone(),
        ))
        .await?;
        Ok(Exit::Done)
    })?;
    if asked != Exit::Done {
        return Ok(asked);
    }
    let words = itertools::chain(["baoctl".into()], command_line::list_arguments());
    let completed = Cli::try_parse_from(words)
        .or_exit(Exit::Usage, &[])?
        .command;
    // A command on a run has further questions.
    let asks_more = interview::find_flag(named, "confirm_outage").is_some();
    if !asks_more || matches!(completed, Command::Rehearse(_) | Command::Land(_)) {
        command_line::print_command();
    }
    run(completed)
}

fn run(command: Command) -> Result<Exit> {
    match command {
        Command::Completions(args) => completions::run(&args, &mut command_line()),
        Command::Man(args) => man::run(&args, command_line()),
        Command::Docs(args) => docs::run(&args),
        Command::Install(args) => install::run(&args),
        Command::Runbook(args) => runbook::run(args, |it| wait_for(it.start())),
        Command::Snapshot(args) => snapshot::run(&args),
        Command::Report(args) => report::run(args),
        Command::History(args) => wait_for(history::run(args)),
        Command::Land(args) => wait_for(land::run(args)),
        Command::MigrateRaft(args) => wait_for(migrate_raft::run(args)),
        Command::MigrateVault(args) => wait_for(migrate_vault::run(args)),
        Command::Restore(args) => wait_for(restore::run(args)),
        Command::Reseed(args) => wait_for(reseed::run(args)),
        Command::Scale(args) => wait_for(scale::run(args)),
        Command::MigrateSeal(args) => wait_for(migrate_seal::run(args)),
        Command::RotateKeys(args) => wait_for(rotate_keys::run(args)),
        Command::Restart(args) => wait_for(restart::run(args)),
        Command::Upgrade(args) => wait_for(upgrade::run(args)),
        Command::Repair(args) => wait_for(repair::run(args)),
        Command::Join(args) => wait_for(join::run(args)),
        Command::Rehearse(args) => wait_for(rehearse::run(args)),
        Command::Resume(args) => wait_for(resume::run(args)),
        Command::Rollback(args) => wait_for(rollback::run(args)),
        Command::Cleanup(args) => wait_for(cleanup::run(args)),
        Command::Status(args) => wait_for(status::run(args)),
        // Ctrl-C there offers choices.
        Command::Attach(args) => block_on(attach::run(args)),
        Command::Backup(args) => wait_for(backup::run(args)),
        Command::Check(args) => wait_for(check::run(args)),
        Command::Watch(args) => wait_for(watch::run(args)),
    }
}

/// Runs a command that talks to servers, until a signal stops it.
fn wait_for(command: impl Future<Output = Result<Exit>>) -> Result<Exit> {
    block_on(stop_on_signal(command))
}

/// Runs a command on a runtime. Some commands need none.
fn block_on(command: impl Future<Output = Result<Exit>>) -> Result<Exit> {
    baoctl_bao::install_crypto();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .or_exit(Exit::Failed, &[])?;
    let exit = runtime.block_on(command);
    // A storage task that a signal cut off must not delay the end of the process.
    runtime.shutdown_background();
    baoctl_core::files::remove_scratch();
    exit
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_lists_every_command_under_one_task() {
        let command = Cli::command();
        let mut commands: Vec<&str> = command
            .get_subcommands()
            .map(clap::Command::get_name)
            .collect();
        let mut listed: Vec<&str> = TASKS
            .iter()
            .flat_map(|(_, names)| *names)
            .copied()
            .collect();
        commands.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, commands);
    }

    #[test]
    fn each_command_with_a_target_is_printed_as_the_parser_takes_it() {
        let mut invocation = baoctl_core::model::Invocation::default();
        (invocation.keys, invocation.repository) =
            (" --ask-keys".into(), " --repo r --cluster-dir c".into());
        let check = |line: &str| check_command_line(&shlex::split(line).unwrap());
        for command in Cli::command().get_subcommands() {
            let (name, has_target) = (
                command.get_name(),
                command.get_arguments().any(|it| it.get_id() == "host"),
            );
            assert_eq!(Syntax::find(name).is_some(), has_target, "{name}");
            if has_target {
                let line = invocation.complete(&format!("baoctl {name}"), " --work-dir w");
                check(
                    &line
                        .replace("sudo ", "")
                        .replace("VERSION", "2.7.2")
                        .replace(" N ", " 3 "),
                )
                .unwrap();
            }
        }
        for line in [
            "baoctl reseed --unit b",
            "baoctl attach --host a",
            "baoctl status --yes",
        ] {
            assert!(check(line).is_err(), "{line}");
        }
    }

    #[test]
    fn command_line_is_consistent() {
        command_line().debug_assert();
    }
}
