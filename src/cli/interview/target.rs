//! Asks for the target of a command that names none.

use std::path::Path;

use clap::{ArgMatches, FromArgMatches};

use super::earlier_runs::{EarlierRun, list_earlier_runs};
use super::release::{ask_release, name_release};
use super::select;
use crate::cli::command_line::{add_answer, list_arguments, replace_arguments};
use crate::cli::target::{DEFAULT_LOCAL, PlatformKind, TargetArgs};
use crate::session::Result;
use baoctl_kubernetes::list_contexts;
use baoctl_platform::Error;

/// The commands that still have a use for a rehearsal whose servers are gone.
const AFTER_REHEARSAL: [&str; 4] = ["status", "history", "report", "cleanup"];
const FLAGS: &str = "--context NAME --namespace NAME";

/// An answer to the question for the target.
enum TargetChoice {
    Earlier(EarlierRun),
    Context(String),
    Host,
    Rehearsal,
}

/// Returns the flags of a command that needs a target and does not name one in full.
pub(in crate::cli) fn lacks_target(
    command: &clap::Command,
    given: &ArgMatches,
) -> Option<TargetArgs> {
    let is_set = |flag| matches!(given.try_get_one::<bool>(flag), Ok(Some(true)));
    let (name, has_target) = (command.get_name(), find_flag(command, "unit").is_some());
    // `join` acts on this machine.
    if !has_target || name == "join" || is_set("yes") || is_set("json") {
        return None;
    }
    let flags = TargetArgs::from_arg_matches(given).ok()?;
    let is_missing = match flags.kind() {
        // It may need no cluster.
        PlatformKind::Kubernetes if name == "land" => flags.namespace.is_none(),
        PlatformKind::Kubernetes => flags.context.is_none() || flags.namespace.is_none(),
        PlatformKind::Host => false,
        PlatformKind::Local => {
            let is_named = flags.work_dir.is_some() || flags.journal.is_some();
            !is_named && flags.platform.is_none() && !means_rehearsal(name)
        }
    };
    is_missing.then_some(flags)
}

/// Returns a flag of a command by its id.
pub(in crate::cli) fn find_flag<'a>(command: &'a clap::Command, id: &str) -> Option<&'a clap::Arg> {
    command.get_arguments().find(|it| it.get_id() == id)
}

/// True if a command without a target acts on the rehearsal in the current directory.
fn means_rehearsal(command: &str) -> bool {
    let directory = Path::new(DEFAULT_LOCAL);
    let is_alone = || list_earlier_runs().iter().all(|it| it.target.is_local());
    directory.join("local.json").exists()
        && (directory.join("nodes/openbao-0/data").exists()
            || AFTER_REHEARSAL.contains(&command) && is_alone())
}

/// Asks for what the flags lack of a target, and adds that to the command line.
pub(in crate::cli) async fn ask_target(
    name: &str,
    flags: &TargetArgs,
    root: clap::Command,
) -> Result<()> {
    if let Some(context) = &flags.context {
        return ask_release(flags, context).await;
    }
    let mut choices = list_choices(name, flags, root);
    if choices.is_empty() {
        // The command itself says which flags it needs.
        return Ok(());
    }
    if choices
        .iter()
        .all(|it| !matches!(it.0, TargetChoice::Context(_)))
    {
        crate::ui::print_note("found no Kubernetes context: --kubeconfig FILE names a kubeconfig");
    }
    let width = choices.iter().map(|it| it.1.chars().count()).max();
    let width = width.unwrap_or_default().min(50);
    let rows = choices
        .drain(..)
        .map(|(it, name, about)| (it, format!("{name:<width$}  {about}")));
    match select("Which server?", rows.collect(), FLAGS).await? {
        TargetChoice::Context(context) => {
            add_answer(["--context", &context]);
            ask_release(flags, &context).await?;
        }
        TargetChoice::Host => ask_service(flags, None).await?,
        TargetChoice::Rehearsal => replace_arguments(as_rehearsal()),
        TargetChoice::Earlier(EarlierRun { target, .. }) => match &*target.platform {
            "host" => ask_service(flags, Some(&target.release)).await?,
            "local" => add_answer(["--work-dir", DEFAULT_LOCAL]),
            _ => {
                add_answer(["--context", &target.context]);
                name_release(flags, &target.namespace, &target.release);
            }
        },
    }
    Ok(())
}

/// Lists the targets that fit the command and its flags, each with its name and its kind.
fn list_choices(
    command: &str,
    flags: &TargetArgs,
    root: clap::Command,
) -> Vec<(TargetChoice, String, String)> {
    let is_open = flags.kind() != PlatformKind::Kubernetes && flags.release.is_none();
    let fits = |given: &Option<String>, name: &String| given.as_ref().is_none_or(|it| it == name);
    let mut choices = Vec::new();
    for run in list_earlier_runs() {
        let target = &run.target;
        let name = match &*target.platform {
            "host" if is_open => format!("{} on this machine", target.release),
            "local" if is_open && AFTER_REHEARSAL.contains(&command) => DEFAULT_LOCAL.to_owned(),
            "kubernetes"
                if fits(&flags.namespace, &target.namespace)
                    && fits(&flags.release, &target.release) =>
            {
                format!(
                    "{}/{} in {}",
                    target.namespace, target.release, target.context
                )
            }
            _ => continue,
        };
        let about = format!("earlier run: {}", run.state);
        choices.push((TargetChoice::Earlier(run), name, about));
    }
    for context in list_contexts(flags.kubeconfig.as_deref()) {
        let about = "Kubernetes context".to_owned();
        choices.push((TargetChoice::Context(context.clone()), context, about));
    }
    let unit = root
        .find_subcommand(command)
        .and_then(|it| find_flag(it, "unit"));
    let works_on_host = unit.is_some_and(|it| !it.is_hide_set());
    let mut add =
        |choice, name: &str, about: &str| choices.push((choice, name.into(), about.into()));
    if is_open && works_on_host {
        add(
            TargetChoice::Host,
            "this machine",
            "its server in systemd, Podman or Docker",
        );
    }
    let rehearsal = itertools::chain(["baoctl".into()], as_rehearsal());
    if is_open && command == "migrate-raft" && root.try_get_matches_from(rehearsal).is_ok() {
        add(
            TargetChoice::Rehearsal,
            "a rehearsal",
            "sample data on this machine, with no risk",
        );
    }
    choices
}

/// Returns the arguments with `rehearse` in place of the command.
fn as_rehearsal() -> Vec<std::ffi::OsString> {
    itertools::chain(["rehearse".into()], list_arguments().into_iter().skip(1)).collect()
}

/// Names the server of this machine. Of several, it is that of an earlier run, or the chosen one.
async fn ask_service(flags: &TargetArgs, earlier: Option<&str>) -> Result<()> {
    let is_root = rustix::process::geteuid().is_root();
    let flag = match is_root.then(|| flags.find_host()) {
        Some(Ok(platform)) if earlier.is_none_or(|it| names_service(&platform.flag(), it)) => {
            platform.flag()
        }
        Some(Err(Error::SeveralServers(mut all))) => {
            let is_earlier = |flag: &String| earlier.is_some_and(|it| names_service(flag, it));
            if let Some(index) = all.iter().position(is_earlier) {
                all.swap_remove(index)
            } else {
                let choices = all
                    .into_iter()
                    .map(|it| (it.clone(), it.replacen("--", "", 1)));
                select("Which of its servers?", choices.collect(), "--unit NAME").await?
            }
        }
        Some(Ok(platform)) => {
            let (earlier, now) = (earlier.unwrap_or_default(), platform.flag());
            let why =
                format!("the only server of this machine is {now}, and the run is of {earlier}");
            let next = format!("the same command with --unit {earlier} or --container {earlier}");
            return crate::session::Exit::Usage.refuse(why, next);
        }
        // The command itself says what is wrong.
        _ => "--platform host".to_owned(),
    };
    add_answer(flag.splitn(2, ' '));
    Ok(())
}

/// True for `--unit NAME` or `--container NAME` with this name.
fn names_service(flag: &str, name: &str) -> bool {
    flag.split_once(' ').is_some_and(|it| it.1 == name)
}
