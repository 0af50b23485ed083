//! Commands on several machines (`--host a,b,c`): the first has the data, the others join its cluster.
//!
//! Each machine runs its own `baoctl`, with its own journal. This process asks each where it stands, and
//! starts or resumes what is missing, in order. It keeps nothing, so it can be killed and started again.

mod flags;
mod reads;
mod repair;
mod rolling;
mod ssh;
mod status;

use anyhow::Context as _;
use clap::{ArgMatches, FromArgMatches};

pub(super) use self::flags::list_arguments;
use self::flags::{GivenFlags, OF_FIRST, TARGET};
use self::ssh::Machine;
use self::status::{Next, Status};
use super::keys::KeysArgs;
use super::target::PlatformKind;
use crate::bao::CliToken;
use crate::context::Keys;
use crate::model::quote;
use crate::operation::RunKind;
use crate::session::{CommandError, Exit, OrExit, Result, join_flags};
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
    flags: GivenFlags,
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
    let (name, given) = named.ok_or("no command").or_exit(Exit::Usage, &[])?;
    let platform = given.try_get_one::<PlatformKind>("platform").ok().flatten();
    if platform.is_some_and(|it| *it != PlatformKind::Host) {
        let why = "--host is only for --platform host";
        return Exit::Usage.refuse(why, "the same command without --platform");
    }
    let machines = given.get_many::<String>(HOST).into_iter().flatten();
    let machines = machines.cloned().map(Machine).collect();
    let flags = GivenFlags::read(root, name, given);
    let mut hosts = Hosts {
        command: name,
        machines,
        server: flags.list_named(&TARGET),
        flags,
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
    if hosts.run.is_some_and(|it| !COMMANDS.contains(&it.as_str())) && hosts.machines.len() > 1 {
        let why = "each machine has ids of its own: name the run as migrate-raft, migrate-seal, upgrade or repair";
        return Exit::Usage.refuse(why, hosts.again("history"));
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
    if name == "migrate-raft" {
        hosts.choose_reads().await?;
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

    /// Refuses the flags with these names.
    fn refuse_flags(&self, names: &[&str], why: &str) -> Outcome {
        let given = self.flags.list_named(names);
        let Some(flag) = given.first() else {
            return Ok(());
        };
        let refused = Exit::Usage.refuse(format!("{flag} {why}"), "the same command without it");
        refused.map_err(Stop::Failed)
    }

    /// Refuses a flag that would be lost if `command` continued the run of a machine.
    fn check_run_takes_flags(
        &self,
        machine: &Machine,
        status: &Status,
        command: &str,
        except: &[&str],
    ) -> Outcome {
        let run = status.run.as_ref();
        let Some(flag) = run.and_then(|it| self.flags.find_lost(command, &it.arguments, except))
        else {
            return Ok(());
        };
        let why = format!(
            "{} has a run under way, which cannot take {flag} now: continue it as it is, or roll it back",
            machine.0
        );
        let next = ["status", "rollback"].map(|it| self.again(it));
        let error = CommandError::new(Exit::Preflight, why);
        Err(error
            .hint("the same command with the flags of that run")
            .hints(next)
            .into())
    }

    /// Returns a command on the same machines.
    fn again(&self, command: &str) -> String {
        let keys = if ["status", "history"].contains(&command) {
            ""
        } else {
            &self.keys_flag
        };
        let flags = if command == self.command {
            self.list_words(command, &[])
        } else {
            self.server.clone()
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
        let mut join = self.plan_join(first)?;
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
        if before.next() == Next::Nothing {
            let why = format!(
                "is for the migration of {}, which is on Raft already",
                first.0
            );
            for machine in &self.machines[1..] {
                if self.status(machine)?.next() != Next::Nothing {
                    self.refuse_flags(&["from", "until"], &why)?;
                }
            }
            for flag in self.flags.list_named(&OF_FIRST) {
                ui::print_note(&format!("{flag} {why}"));
            }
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
        let join = self.plan_join(&leader)?;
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
        let except = self.list_withheld(machine);
        let check = |command| self.check_run_takes_flags(machine, status, command, except);
        match status.next() {
            Next::Start => self.run(machine, start),
            Next::Resume if let Some(run) = other.filter(|it| it.is_on_raft()) => {
                let why = format!(
                    "{} has an unfinished run of `{}`: resume it or roll it back",
                    machine.0, run.runbook
                );
                self.refuse(&why, "history")
            }
            Next::Resume => match check("resume") {
                Ok(()) => self.run(machine, &["resume".to_owned()]),
                // A run without changes has nothing to keep.
                Err(_) if other.is_some_and(|it| !it.has_changes) => self.run(machine, start),
                refused => refused,
            },
            Next::Attach => {
                check("attach")?;
                let words = ["attach".to_owned(), "--platform=host".to_owned()];
                machine.baoctl(
                    &[&words[..], &self.list_words("attach", except)].concat(),
                    None,
                )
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
        // Only a leader exports, and the first server may not lead until the others have left.
        let except = [self.list_withheld(machine), &["dry-run", "export", "json"]].concat();
        words.extend(self.list_words("rollback", &except));
        machine.read(&words, self.keys.as_ref()).map(drop)
    }

    fn is_dry_run(&self) -> bool {
        !self.flags.list_named(&["dry-run"]).is_empty()
    }

    /// Lists the flags of a migration that are not for this machine.
    fn list_withheld(&self, machine: &Machine) -> &'static [&'static str] {
        if *machine == self.machines[0] {
            &[]
        } else {
            &OF_FIRST
        }
    }

    /// Lists the given flags that a command has, and the named run.
    fn list_words(&self, command: &str, except: &[&str]) -> Vec<String> {
        let mut words = self.flags.list_for(command, except);
        words.extend(self.run.cloned());
        words
    }

    /// Runs a command of a migration, with the flags that it has on this machine.
    fn run(&self, machine: &Machine, command: &[String]) -> Outcome {
        self.run_without(machine, command, self.list_withheld(machine))
    }

    /// Runs a command with each given flag that it has, but for the names in `except`.
    fn run_without(&self, machine: &Machine, command: &[String], except: &[&str]) -> Outcome {
        let flags = &self.list_words(&command[0], except);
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
