//! What the operator wants of several machines.

use std::path::Path;

use clap::{ArgMatches, Command, FromArgMatches};
use itertools::Itertools;

use super::HOST;
use super::flags::{GivenFlags, TARGET};
use crate::cli::keys::KeysArgs;
use crate::cli::target::PlatformKind;
use crate::session::{CommandError, Exit, OrExit, RefusedCommand, Result, join_flags};
use baoctl_core::model::{RemoteCaller, Syntax};

/// The commands that are planned alike.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verb {
    /// `status`, `history` and `report`.
    Show,
    Check,
    BackUp,
    CleanUp,
    Resume,
    RollBack,
    Migrate,
    /// `upgrade`, `restart` and `migrate-seal`.
    Roll,
    RotateKeys,
    Repair,
    Restore,
}

impl Verb {
    /// Returns that of a command with `--host`.
    pub fn of(command: &str) -> Option<Self> {
        Some(match command {
            "status" | "history" | "report" => Self::Show,
            "check" => Self::Check,
            "backup" => Self::BackUp,
            "cleanup" => Self::CleanUp,
            "resume" => Self::Resume,
            "rollback" => Self::RollBack,
            "migrate-raft" => Self::Migrate,
            "upgrade" | "restart" | "migrate-seal" => Self::Roll,
            "rotate-keys" => Self::RotateKeys,
            "repair" => Self::Repair,
            "restore" => Self::Restore,
            _ => return None,
        })
    }
}

/// A command on several machines.
pub(in crate::cli) struct HostsRequest<'a> {
    pub(super) command: &'a str,
    pub(super) verb: Verb,
    /// The machines, as `ssh` names them.
    pub(super) machines: Vec<String>,
    pub(super) flags: GivenFlags<'a>,
    /// The run that the command names.
    pub(super) run: Option<String>,
    /// The directory of `backup`.
    directory: Option<String>,
    /// The file of `restore`, as the operator has named it.
    pub(super) snapshot: Option<String>,
    /// True if that is on this machine, and not on the first one.
    pub(super) sends_snapshot: bool,
    /// The text of the file that `--seal` names on this machine.
    pub(super) seal_stanza: String,
    /// The last command on these machines that has failed.
    pub(super) refused: Option<RefusedCommand>,
    /// A space and the flag that gave the keys.
    keys: String,
}

impl<'a> HostsRequest<'a> {
    /// Reads the command line, and refuses what no machine needs to be asked about.
    pub(in crate::cli) fn read(matches: &'a ArgMatches, root: &'a Command) -> Result<Self> {
        let (command, given) = matches
            .subcommand()
            .ok_or("no command")
            .or_exit(Exit::Usage, &[])?;
        let platform = given.try_get_one::<PlatformKind>("platform").ok().flatten();
        if platform.is_some_and(|it| *it != PlatformKind::Host) {
            let why = "--host is only for --platform host";
            return Exit::Usage.refuse(why, "the same command without --platform");
        }
        let keys = KeysArgs::from_arg_matches(given).or_exit(Exit::Usage, &[])?;
        let file = keys.lasting_file().map(|it| it.display().to_string());
        let argument = |id: &str| {
            Some(
                given
                    .try_get_raw(id)
                    .ok()??
                    .next()?
                    .to_string_lossy()
                    .into_owned(),
            )
        };
        let request = Self {
            command,
            verb: Verb::of(command).unwrap_or(Verb::Show),
            machines: given
                .get_many(HOST)
                .into_iter()
                .flatten()
                .cloned()
                .collect(),
            flags: GivenFlags::read(root, command, given),
            run: argument("name"),
            directory: argument("directory"),
            snapshot: argument("file"),
            sends_snapshot: argument("file").is_some_and(|it| it == "-" || Path::new(&it).exists()),
            seal_stanza: String::new(),
            refused: None,
            keys: match (file, keys.flag_to_repeat()) {
                (None, flag) => format!(" {}", flag.unwrap_or("--keys-file FILE")),
                (file, _) => join_flags([("keys-file", file)]),
            },
        };
        request.check()?;
        Ok(request)
    }

    fn check(&self) -> Result<()> {
        let (caller, command) = (self.to_caller(), self.command);
        if Verb::of(command).is_none() {
            let next = match command {
                "attach" | "watch" => self
                    .machines
                    .iter()
                    .map(|it| caller.repeat_on(it))
                    .collect(),
                "join" | "scale" => vec![caller.format("migrate-raft") + "    # a voter on each"],
                _ => vec![
                    "the same command with --context NAME --namespace NAME in place of --host"
                        .to_owned(),
                ],
            };
            let why = format!("`baoctl {command}` has no --host");
            return Err(CommandError::new(Exit::Usage, why).hints(next));
        }
        if !self.machines.iter().all_unique() || self.machines.iter().any(String::is_empty) {
            let why = "--host names a machine twice, or has an empty name";
            return Exit::Usage.refuse(why, "the same command with each machine once");
        }
        if self
            .run
            .as_ref()
            .is_some_and(|it| Syntax::find(it).is_none())
            && self.machines.len() > 1
        {
            let why = "each machine has ids of its own: name the run as migrate-raft, migrate-seal, upgrade or repair";
            return Exit::Usage.refuse(why, caller.format("history"));
        }
        Ok(())
    }

    /// Returns the command as the printer of commands needs it.
    pub(super) fn to_caller(&self) -> RemoteCaller {
        let start = itertools::chain([self.command.to_owned()], self.snapshot.clone());
        RemoteCaller {
            typed: self.list_words(&start.collect_vec(), &TARGET),
            machines: self.machines.clone(),
            server: self.flags.list_named(&TARGET),
            keys: self.keys.clone(),
            run: self.run.clone(),
            ..RemoteCaller::default()
        }
    }

    /// Adds to a command each given argument that it has, but for the flags in `except`.
    pub(super) fn list_words(&self, start: &[String], except: &[&str]) -> Vec<String> {
        let mut words = start.to_vec();
        words.extend(self.run.iter().chain(&self.directory).cloned());
        words.extend(self.flags.list_for(&start[0], except));
        words
    }

    /// Returns the command that asks a machine where it stands.
    pub(super) fn list_words_of_status(&self) -> Vec<String> {
        let mut words = ["status", "--json", "--platform=host"]
            .map(str::to_owned)
            .to_vec();
        words.extend(self.flags.list_named(&TARGET));
        words.extend(self.run.iter().map(|it| format!("--run={it}")));
        words
    }

    pub(super) fn is_dry_run(&self) -> bool {
        self.flags.has(&["dry-run"])
    }
}
