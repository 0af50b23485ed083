//! Commands on several machines (`--host a,b,c`): the first has the data, the others join its cluster.
//!
//! Each machine runs its own `baoctl`, with its own journal. This process asks each where it stands, and
//! starts or resumes what is missing, in order. It keeps nothing, so it can be killed and started again.

mod repair;
mod rolling;
mod ssh;
mod status;

use anyhow::Context as _;
use clap::parser::ValueSource;
use clap::{ArgAction, ArgMatches, FromArgMatches};

use self::ssh::Machine;
use self::status::{Next, Status};
use super::keys::KeysArgs;
use crate::bao::CliToken;
use crate::context::Keys;
use crate::model::quote;
use crate::session::{CommandError, Exit, OrExit, Result, RunKind, join_flags};
use crate::ui;

/// The flag that names the machines.
pub(super) const HOST: &str = "host";
/// The commands that have this flag.
pub(super) const COMMANDS: [&str; 10] = [
    "repair",
    "history",
    "check",
    "upgrade",
    "migrate-seal",
    "migrate-raft",
    "resume",
    "status",
    "rollback",
    "cleanup",
];
const DRY_RUN: &str = "--dry-run";
/// Flags that stay on this machine.
const OWN: [&str; 6] = [
    HOST,
    "platform",
    "keys-file",
    "keys-command",
    "keys-fd",
    "ask-keys",
];
/// Flags that also hold for machines that join.
const SHARED: [&str; 12] = [
    "keep-writes",
    "all",
    "no-snapshot",
    "yes",
    "confirm-outage",
    "json",
    "quiet",
    "verbose",
    "unit",
    "container",
    "dry-run",
    "grace",
];

/// The reason why a command on several machines ends early.
enum Stop {
    /// This process has an error to print.
    Failed(CommandError),
    /// `baoctl` on a machine has shown its own failure.
    Exited(Exit),
}

impl From<CommandError> for Stop {
    fn from(error: CommandError) -> Self {
        Self::Failed(error)
    }
}

type Outcome<T = ()> = std::result::Result<T, Stop>;

/// A command on several machines.
struct Hosts<'a> {
    /// Its name.
    command: &'a str,
    machines: Vec<Machine>,
    /// All given flags, for this command on the first machine.
    flags: Vec<String>,
    /// Those for other commands and machines.
    shared: Vec<String>,
    /// Those that name the server.
    server: Vec<String>,
    /// The run that the command names.
    run: Option<&'a String>,
    keys: Option<Keys>,
    /// A space and the flag that gave the keys.
    keys_flag: String,
}

/// True if the command line names machines.
pub(super) fn are_named(matches: &ArgMatches) -> bool {
    let given = matches.subcommand().map(|(_, given)| given);
    given.is_some_and(|given| matches!(given.try_contains_id(HOST), Ok(true)))
}

/// Runs the command on the machines that its flag names.
pub(super) async fn run(matches: ArgMatches, root: clap::Command) -> Result<Exit> {
    let named = matches.subcommand();
    let named = named.and_then(|(name, given)| Some((name, given, root.find_subcommand(name)?)));
    let (name, given, command) = named.ok_or("no command").or_exit(Exit::Usage, &[])?;
    let machines = given.get_many::<String>(HOST).into_iter().flatten();
    let machines = machines.cloned().map(Machine).collect();
    let flags = |wanted: &dyn Fn(&str) -> bool| list_flags(command, given, wanted);
    let mut hosts = Hosts {
        command: name,
        machines,
        flags: flags(&|flag| !OWN.contains(&flag)),
        shared: flags(&|flag| SHARED.contains(&flag)),
        server: flags(&|flag| ["unit", "container"].contains(&flag)),
        run: given.try_get_one("name").ok().flatten(),
        keys: None,
        keys_flag: String::new(),
    };
    if !COMMANDS.contains(&name) {
        let why = format!("`baoctl {name}` has no --host");
        let next = match name {
            "rotate-keys" => "the same command with --platform host, on the machine that leads",
            _ => {
                "baoctl migrate-raft --host MACHINE,MACHINE,MACHINE --keys-file FILE    # one cluster on these machines"
            }
        };
        return Exit::Usage.refuse(why, next);
    }
    if let Some(run) = hosts.run {
        if !COMMANDS.contains(&run.as_str()) && hosts.machines.len() > 1 {
            let why = "each machine has ids of its own: name the run as migrate-raft, migrate-seal, upgrade or repair";
            return Exit::Usage.refuse(why, hosts.again("history"));
        }
        hosts.flags.push(run.clone());
        hosts.shared.push(run.clone());
    }
    if !["status", "history"].contains(&name) {
        let keys = KeysArgs::from_arg_matches(given).or_exit(Exit::Usage, &[])?;
        let file = keys.lasting_file().map(|it| it.display().to_string());
        hosts.keys_flag = match (file, keys.flag_to_repeat()) {
            (None, flag) => format!(" {}", flag.unwrap_or("--keys-file FILE")),
            (file, _) => join_flags([("keys-file", file)]),
        };
        hosts.keys = keys.read(None).await?;
        if let (Some(keys), Some(token)) = (&mut hosts.keys, CliToken::find()) {
            token.complete(keys);
        }
    }
    for machine in &hosts.machines {
        machine.install()?;
    }
    let rolling = hosts.find_rolling()?;
    let outcome = match name {
        "repair" | "resume" if rolling == Some("repair") => hosts.repair(given),
        _ if let Some(rolling) = rolling => hosts.roll(rolling, given),
        "status" | "history" | "cleanup" => hosts.each(),
        "rollback" => hosts.roll_back(given),
        "check" => hosts.check(),
        _ => hosts.migrate(),
    };
    match outcome {
        Ok(()) => Ok(Exit::Done),
        Err(Stop::Failed(error)) => Err(error),
        Err(Stop::Exited(exit)) => {
            // What `baoctl` says there is for a terminal of that machine.
            ui::print_note(&format!("from this machine: {}", hosts.again(name)));
            Ok(exit)
        }
    }
}

/// Returns the flags of a command as they were given.
fn list_flags(
    command: &clap::Command,
    given: &ArgMatches,
    wanted: &dyn Fn(&str) -> bool,
) -> Vec<String> {
    let mut flags = Vec::new();
    for arg in command.get_arguments() {
        let id = arg.get_id().as_str();
        let is_given = given.value_source(id) == Some(ValueSource::CommandLine);
        let Some(long) = arg.get_long().filter(|long| is_given && wanted(long)) else {
            continue;
        };
        match arg.get_action() {
            ArgAction::SetTrue => flags.push(format!("--{long}")),
            ArgAction::Count => {
                let count = usize::from(given.get_count(id));
                flags.extend(std::iter::repeat_n(format!("--{long}"), count));
            }
            _ => {
                let values = given.get_raw(id).into_iter().flatten();
                let values = values.map(|value| format!("--{long}={}", value.to_string_lossy()));
                flags.extend(values);
            }
        }
    }
    flags
}

impl Hosts<'_> {
    /// Runs the same command on each machine.
    fn each(&self) -> Outcome {
        for machine in &self.machines {
            self.run(machine, &[self.command.to_owned()])?;
        }
        Ok(())
    }

    /// Refuses the command, and suggests another one on the same machines.
    fn refuse<T>(&self, why: &str, next: &str) -> Outcome<T> {
        let next = self.again(next);
        Exit::Preflight.refuse(why, next).map_err(Stop::Failed)
    }

    /// Returns a command on the same machines.
    fn again(&self, command: &str) -> String {
        let keys = if ["status", "history"].contains(&command) {
            ""
        } else {
            &self.keys_flag
        };
        let flags = if command == self.command {
            &self.flags
        } else {
            &self.server
        };
        let machines: Vec<String> = self.machines.iter().map(|it| quote(&it.0)).collect();
        let mut words = vec![machines.join(",")];
        words.extend(flags.iter().map(|it| quote(it)));
        format!("baoctl {command} --host {}{keys}", words.join(" "))
    }

    /// Checks the first server and each one that has joined, and from the others whether they can join.
    fn check(&self) -> Outcome {
        let (first, mut outcome) = (self.status(&self.machines[0])?, Ok(()));
        for (index, machine) in self.machines.iter().enumerate() {
            if index == 0 || self.status(machine)?.next() != Next::Start {
                outcome = outcome.and(self.run(machine, &["check".to_owned()]));
            }
        }
        if outcome.is_err() && first.next() != Next::Start {
            let repair = self.again("repair");
            ui::print_note(&format!("next, if a member does not serve: `{repair}`"));
        }
        outcome.and_then(|()| self.check_others(&first))
    }

    fn check_others(&self, first: &Status) -> Outcome {
        if self.machines.len() == 1 {
            return Ok(());
        }
        let mut join = join_command(first, &self.machines[0])?;
        if !self.is_dry_run() {
            join.push(DRY_RUN.to_owned());
        }
        for machine in &self.machines[1..] {
            if self.status(machine)?.next() == Next::Start {
                self.run(machine, &join)?;
            }
        }
        Ok(())
    }

    /// Migrates the first server, then lets the others join. Does only what is missing.
    fn migrate(&self) -> Outcome {
        let first = &self.machines[0];
        let before = self.status(first)?;
        if before.next() == Next::Start {
            if self.command == "resume" {
                let why = format!("{} has no run to resume", first.0);
                return self.refuse(&why, "migrate-raft");
            }
            // What would keep the others from joining must be known before the outage.
            self.check_others(&before)?;
        }
        self.advance(first, &before, &["migrate-raft".to_owned()])?;
        if self.is_dry_run() {
            return Ok(());
        }
        let leader = self.status(first)?;
        if leader.next() != Next::Nothing || self.machines.len() == 1 {
            // `--until` may have ended it.
            return Ok(());
        }
        let join = join_command(&leader, first)?;
        for machine in &self.machines[1..] {
            let status = self.status(machine)?;
            if status.next() == Next::Nothing && status.cluster_id() != leader.cluster_id() {
                let why = format!(
                    "the servers of {} and {} are not in one cluster, or one of them is sealed",
                    first.0, machine.0
                );
                return self.refuse(&why, "status");
            }
            self.advance(machine, &status, &join)?;
        }
        let names: Vec<&str> = self.machines.iter().map(|it| it.0.as_str()).collect();
        ui::print_note(&format!(
            "the servers of {} are one cluster",
            names.join(", ")
        ));
        Ok(())
    }

    /// Starts or continues the run of a machine.
    fn advance(&self, machine: &Machine, status: &Status, start: &[String]) -> Outcome {
        let other = status.run.as_ref().filter(|_| self.command != "resume");
        match status.next() {
            Next::Start => self.run(machine, start),
            Next::Resume if let Some(run) = other.filter(|it| it.is_on_raft()) => {
                let why = format!(
                    "{} has an unfinished run of `{}`: resume it or roll it back",
                    machine.0, run.runbook
                );
                self.refuse(&why, "history")
            }
            Next::Resume => self.run(machine, &["resume".to_owned()]),
            Next::Attach => {
                let words = ["attach".to_owned(), "--platform=host".to_owned()];
                machine.baoctl(&[&words[..], &self.server].concat(), None)
            }
            Next::FinishRollback => {
                let why = format!("the server of {} is being rolled back", machine.0);
                self.refuse(&why, "rollback")
            }
            Next::Nothing => Ok(()),
        }
    }

    /// Removes the others from the cluster, the last one first, then rolls the first server back.
    fn roll_back(&self, given: &ArgMatches) -> Outcome {
        let first = &self.machines[0];
        // The others must stay if the first server cannot return.
        self.try_rollback(first)?;
        let accepts = given.get_flag("lose_writes") || given.contains_id("export");
        let accepts = accepts || given.get_flag("keep_writes") || self.is_dry_run();
        if self.status(first)?.next() == Next::Nothing && !accepts {
            let why = "clients may have written to the new cluster, and the old server lacks that";
            return Err(CommandError::new(Exit::Preflight, why)
                .hint("the same command with --keep-writes")
                .hint("the same command with --export FILE    # a file on the first machine")
                .hint("the same command with --lose-writes")
                .into());
        }
        let mut joined = Vec::new();
        for machine in self.machines[1..].iter().rev() {
            let status = self.status(machine)?;
            let Some(run) = status.run_in_force() else {
                continue;
            };
            if run.is_on_raft() {
                let why = format!(
                    "the newest run of {} is one of `{}`: name the run to roll back",
                    machine.0, run.runbook
                );
                return self.refuse(&why, "history");
            }
            if run.runbook != RunKind::Join.default_runbook() {
                continue;
            }
            if self.run.is_some() {
                self.try_rollback(machine)?;
            }
            joined.push(machine);
        }
        for machine in joined {
            self.run(machine, &["rollback".to_owned()])?;
        }
        self.run(first, &["rollback".to_owned()])
    }

    /// Fails unless a machine accepts the dry run of the rollback.
    fn try_rollback(&self, machine: &Machine) -> Result<()> {
        let mut words = ["rollback", DRY_RUN, "--platform=host"]
            .map(str::to_owned)
            .to_vec();
        words.extend(self.server.iter().chain(self.run).cloned());
        let has_key = |it: &str| it.starts_with("--seal-key-file") && *machine == self.machines[0];
        let keeps = |it: &&String| *it == "--keep-writes" || has_key(it);
        words.extend(self.flags.iter().filter(keeps).cloned());
        machine.read(&words, self.keys.as_ref()).map(drop)
    }

    fn is_dry_run(&self) -> bool {
        self.shared.iter().any(|flag| flag == DRY_RUN)
    }

    /// Runs a command with the flags that it has on this machine.
    fn run(&self, machine: &Machine, command: &[String]) -> Outcome {
        let is_given = *machine == self.machines[0] && command[0] == self.command;
        let flags = if is_given { &self.flags } else { &self.shared };
        self.run_with(machine, command, flags)
    }

    fn run_with(&self, machine: &Machine, command: &[String], flags: &[String]) -> Outcome {
        ui::print_note(&format!("{}: baoctl {}", machine.0, command[0]));
        let words = [command, &["--platform=host".to_owned()], flags].concat();
        machine.baoctl(&words, self.keys.as_ref())
    }

    fn status(&self, machine: &Machine) -> Result<Status> {
        let words = ["status", "--json", "--platform=host"].map(str::to_owned);
        let run = Vec::from_iter(self.run.map(|it| format!("--run={it}")));
        let text = machine.read(&[&words[..], &self.server, &run].concat(), None)?;
        let status = serde_json::from_str(&text);
        let what = || format!("{}: cannot read its status", machine.0);
        let mut status: Status = status.with_context(what).or_exit(Exit::Failed, &[])?;
        if ["check", "migrate-raft"].contains(&self.command) {
            // Such a run says nothing about the migration, and blocks it only with changes.
            status
                .run
                .take_if(|it| it.is_on_raft() && !it.finished && !it.has_changes);
        }
        Ok(status)
    }
}

/// Returns the command that lets a server join the first one.
fn join_command(first: &Status, machine: &Machine) -> Result<Vec<String>> {
    let Some(address) = &first.cluster_address else {
        let why = first.cluster_address_error.as_deref();
        let why = why.unwrap_or("its server has no address for other machines");
        let why = format!("{}: {why}", machine.0);
        return Err(CommandError::new(Exit::Preflight, why));
    };
    let mut words = vec!["join".to_owned(), address.api.clone()];
    let certificate = address.certificate.as_ref();
    words.extend(certificate.map(|pem| format!("--certificate={pem}")));
    Ok(words)
}
