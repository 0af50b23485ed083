//! The flags of a command on several machines. Each travels to every command there that has it.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use clap::parser::ValueSource;
use clap::{ArgAction, ArgMatches, Command};
use itertools::Itertools;

use crate::cli::args::parse_duration;
use baoctl_actions::runbook::Loaded;
use baoctl_checks::context::{Form, Input, Request, RunInputs, Sent};
use baoctl_core::journal::State;

/// Flags that this process uses itself, and that are no inputs of a run.
const OWN: [&str; 5] = [
    super::HOST,
    "platform",
    "keys-command",
    "keys-fd",
    "ask-keys",
];
/// Flags that name the server and its runs.
pub(super) const TARGET: [&str; 4] = ["unit", "container", "work-dir", "journal"];
/// Flags about the move of the data that are no inputs of the run.
const OPTIONS_OF_FIRST: [&str; 11] = [
    "runbook",
    "extends",
    "approve",
    "approver",
    "voters",
    "from",
    "until",
    "max-outage",
    "export",
    "seal-key-file",
    "from-directory",
];
/// The commands whose `--runbook` is a new place of the file, and no choice.
const CONTINUING: [&str; 2] = ["resume", "rollback"];
/// Flags that only answer questions. Without them a run asks.
pub(super) const ANSWERS: [&str; 3] = ["yes", "confirm-outage", "no-rollback"];
/// Flags that are heeded also where there is nothing to do.
pub(super) const OUTPUT: [&str; 4] = ["json", "quiet", "verbose", "dry-run"];

/// Lists the flags that the machines which join do not get.
pub(super) fn list_of_first() -> Vec<&'static str> {
    let inputs = RunInputs::ALL.iter().filter(|it| it.sent == Sent::ToFirst);
    inputs.map(|it| it.name).chain(OPTIONS_OF_FIRST).collect()
}

/// True if the machines get this flag.
pub(super) fn is_sent(name: &str) -> bool {
    !OWN.contains(&name) && find_input(name).is_none_or(|it| it.sent != Sent::Never)
}

fn find_input(name: &str) -> Option<&'static Input> {
    RunInputs::ALL.iter().find(|it| it.name == name)
}

/// The values that a run was started with, by the names of their flags.
pub(super) type RunArguments = BTreeMap<String, String>;

/// A flag as it was given. One with several values counts once for each.
pub(super) struct Flag {
    name: String,
    value: Option<String>,
}

impl fmt::Display for Flag {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "--{}", self.name)?;
        self.value.iter().try_for_each(|it| write!(out, "={it}"))
    }
}

impl Flag {
    fn is_among(&self, arguments: &RunArguments) -> bool {
        let Some(recorded) = arguments.get(&self.name) else {
            return false;
        };
        self.value.as_ref().is_none_or(|given| match &*self.name {
            "max-outage" => parse_duration(given) == parse_duration(recorded),
            "runbook" | "out" => is_same_file(recorded, given),
            "encrypt-to" => recorded.split(',').any(|it| is_same_file(it, given)),
            "to" => given.trim_start_matches('v') == recorded,
            name if find_input(name).is_some_and(|it| it.form == Form::List) => {
                recorded.split(',').any(|it| it == given)
            }
            _ => given == recorded,
        })
    }
}

fn is_same_file(absolute: &str, given: &str) -> bool {
    Path::new(absolute).ends_with(given.trim_start_matches("./"))
}

/// The given flags that are meant for the machines.
pub(super) struct GivenFlags<'a> {
    root: &'a Command,
    /// True if their command continues a run.
    continues: bool,
    all: Vec<Flag>,
}

impl<'a> GivenFlags<'a> {
    /// Reads the flags of the command with this name.
    pub fn read(root: &'a Command, name: &str, given: &ArgMatches) -> Self {
        let mut all = Vec::new();
        let command = root.find_subcommand(name).into_iter();
        for arg in command.flat_map(Command::get_arguments) {
            let id = arg.get_id().as_str();
            let is_given = given.value_source(id) == Some(ValueSource::CommandLine);
            let Some(long) = arg.get_long().filter(|it| is_given && is_sent(it)) else {
                continue;
            };
            let values = match arg.get_action() {
                ArgAction::SetTrue => vec![None],
                ArgAction::Count => vec![None; given.get_count(id).into()],
                _ => {
                    let values = given.get_raw(id).into_iter().flatten();
                    values.map(|it| Some(it.to_string_lossy().into())).collect()
                }
            };
            all.extend(values.into_iter().map(|value| Flag {
                name: long.to_owned(),
                value,
            }));
        }
        Self {
            root,
            continues: CONTINUING.contains(&name),
            all,
        }
    }

    /// Lists those with one of these names.
    pub fn list_named(&self, names: &[&str]) -> Vec<String> {
        let found = self.all.iter().filter(|it| names.contains(&&*it.name));
        found.map(Flag::to_string).collect()
    }

    /// True if one of them has one of these names.
    pub fn has(&self, names: &[&str]) -> bool {
        !self.list_named(names).is_empty()
    }

    /// Lists the values of one of them.
    pub fn list_values(&self, name: &str) -> Vec<String> {
        let found = self.all.iter().filter(|it| it.name == name);
        found.filter_map(|it| it.value.clone()).collect()
    }

    /// Lists those that ask for something, and that neither these words have nor one of the runs.
    pub fn list_unused(&self, words: &[String], runs: &[&RunArguments]) -> Vec<String> {
        let general = [&ANSWERS[..], &TARGET, &OUTPUT].concat();
        let own = self
            .all
            .iter()
            .filter(|it| !general.contains(&&*it.name) && !runs.iter().any(|run| it.is_among(run)));
        own.map(Flag::to_string)
            .filter(|it| !words.contains(it))
            .collect()
    }

    /// Lists those that a command has, but for the names in `except`.
    pub fn list_for(&self, command: &str, except: &[&str]) -> Vec<String> {
        let fits = |it: &&Flag| self.is_flag_of(command, it) && !except.contains(&&*it.name);
        self.all.iter().filter(fits).map(Flag::to_string).collect()
    }

    /// Finds one that neither the command which continues a run has, nor the run itself.
    pub fn find_lost(&self, command: &str, run: &RunArguments, except: &[&str]) -> Option<&Flag> {
        self.all.iter().find(|it| {
            let is_needless = ANSWERS.iter().chain(except).any(|name| *name == it.name);
            !is_needless && !self.is_flag_of(command, it) && !it.is_among(run)
        })
    }

    fn is_flag_of(&self, command: &str, flag: &Flag) -> bool {
        let has_same_meaning =
            flag.name != "runbook" || CONTINUING.contains(&command) == self.continues;
        let command = self.root.find_subcommand(command);
        has_same_meaning && command.is_some_and(|it| has_flag(it, &flag.name))
    }
}

fn has_flag(command: &Command, name: &str) -> bool {
    let mut all = command.get_arguments();
    all.any(|it| it.get_long() == Some(name))
}

/// Lists the arguments of a run, for the status of its machine.
pub(in crate::cli) fn list_arguments(state: &State) -> Option<RunArguments> {
    let header = state.header()?;
    let mut all = header.inputs.clone();
    all.retain(|name, _| find_input(name).is_some_and(Input::is_flag));
    let mut add = |name: &str, value: Option<_>| all.extend(value.map(|it| (name.to_owned(), it)));
    match RunInputs::of_run(state).request {
        Some(Request::Version(version)) => add("to", Some(version)),
        Some(Request::Seal(_, named)) => add("seal", Some(named)),
        Some(Request::Keys(keys)) => {
            add("shares", Some(keys.shares.to_string()));
            add("threshold", Some(keys.threshold.to_string()));
            add("out", Some(keys.out.display().to_string()));
            let holders = keys.holders.iter().map(|it| it.display()).join(",");
            add("encrypt-to", (!holders.is_empty()).then_some(holders));
        }
        Some(Request::Restart) | None => {}
    }
    let runbook = &header.runbook;
    let file = runbook.file.as_ref().map(|it| it.display().to_string());
    add("runbook", file.or_else(|| Some(runbook.name.clone())));
    let loaded = Loaded::recorded(runbook).ok();
    add(
        "extends",
        loaded.as_ref().and_then(Loaded::base).map(str::to_owned),
    );
    add("voters", loaded.map(|it| it.runbook.replicas.to_string()));
    let limit = state.max_outage();
    add(
        "max-outage",
        limit.map(|it| format!("{}ms", it.as_millis())),
    );
    Some(all)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn each_input_that_is_printed_or_sent_is_a_flag() {
        let root = Cli::command();
        for input in RunInputs::ALL.iter().filter(|it| it.is_flag()) {
            let mut commands = root.get_subcommands();
            assert!(commands.any(|it| has_flag(it, input.name)), "{input:?}");
        }
    }

    fn read(line: &str) -> GivenFlags<'static> {
        let line = format!("baoctl {line} --host=a,b --keys-file=keys.json");
        let matches = Cli::command()
            .try_get_matches_from(line.split(' '))
            .unwrap();
        let (name, given) = matches.subcommand().unwrap();
        GivenFlags::read(Box::leak(Cli::command().into()), name, given)
    }

    #[test]
    fn limits_travel_with_the_consent_and_only_to_the_first_machine() {
        let flags = read("migrate-raft --work-dir=/w --until=record-keys --max-outage=5s -y -vv");
        assert_eq!(
            flags.list_for("resume", &[]).join(" "),
            "--work-dir=/w --until=record-keys --max-outage=5s --yes --verbose --verbose"
        );
        assert_eq!(
            flags.list_for("join", &list_of_first()).join(" "),
            "--work-dir=/w --yes --verbose --verbose"
        );
    }

    #[test]
    fn flag_is_lost_unless_the_command_or_the_run_has_it() {
        let run = [
            ("to", "2.7.2"),
            ("gone", "a,b"),
            ("max-outage", "60000ms"),
            ("runbook", "/root/own.yaml"),
        ];
        let run = run.map(|it| (it.0.to_owned(), it.1.to_owned())).into();
        for (line, command, lost) in [
            ("upgrade --to=v2.7.2", "resume", ""),
            ("upgrade --to=2.7.3", "resume", "--to=2.7.3"),
            ("upgrade --to=2.7.2 --image=a:b", "resume", "--image=a:b"),
            ("repair --gone=b,c", "resume", "--gone=c"),
            ("migrate-raft --runbook=./own.yaml", "resume", ""),
            ("migrate-raft --dry-run", "resume", "--dry-run"),
            ("migrate-raft --max-outage=1m --yes --json", "attach", ""),
            ("migrate-raft --max-outage=5s", "attach", "--max-outage=5s"),
            ("resume --until=backup", "attach", "--until=backup"),
        ] {
            let found = read(line)
                .find_lost(command, &run, &[])
                .map(Flag::to_string);
            assert_eq!(found.unwrap_or_default(), lost, "{line}");
        }
    }
}
