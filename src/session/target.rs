//! An opened target, and the flags that name it in the next command.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{ChainRun, CommandError, Exit, RunOptions, last_keys};
use baoctl_checks::context::Context;
use baoctl_checks::context::RunInputs;
use baoctl_core::event::Fanout;
use baoctl_core::files::EARLIER_RUNS;
use baoctl_core::files::JOURNAL;
use baoctl_core::journal::{self, State};
use baoctl_core::model::{Invocation, quote};
use baoctl_kubernetes::{Copied, KubernetesPlatform};
use baoctl_machine::local::LocalPlatform;
use baoctl_platform::Platform;

/// Flags that name a target in a command, for example ` --context prod --namespace vault`.
#[derive(Debug, Clone, Default)]
pub struct TargetFlags(pub String);

impl TargetFlags {
    /// Returns the flags of the local servers in a work directory.
    pub fn local(work_dir: &Path, journal: Option<&Path>) -> Self {
        let path = |path: &Path| path.display().to_string();
        let work_dir = ("work-dir", Some(path(work_dir)));
        Self(join_flags([work_dir, ("journal", journal.map(path))]))
    }

    /// Returns a command on this target, for example `baoctl resume --context prod --namespace vault`.
    ///
    /// A comment, after four spaces and a `#`, stays at the end.
    pub fn command(&self, command: &str) -> String {
        Invocation::current().format(command, &self.0)
    }
}

/// An opened target.
pub struct OpenTarget {
    /// The servers.
    pub platform: Arc<dyn Platform>,
    /// The release whose data moves to this target, if that is another one.
    pub source: Option<Arc<dyn Platform>>,
    /// The same platform if it is local: rehearsals need more of it.
    pub local: Option<Arc<LocalPlatform>>,
    /// The same platform if it is on Kubernetes: the cluster has its lock and the journal copy.
    pub kubernetes: Option<Arc<KubernetesPlatform>>,
    /// Flags that name the target.
    pub flags: TargetFlags,
    /// The journal of its run.
    pub journal: PathBuf,
    /// The inputs that a later command needs to open the target in the same way, and no others.
    pub inputs: RunInputs,
    /// The journal copy in the cluster, as it was when the target was opened.
    pub journal_copy: baoctl_platform::Result<Option<Copied>>,
}

impl OpenTarget {
    /// Creates a target whose journal is in the platform's run directory.
    pub fn new(platform: Arc<dyn Platform>, flags: TargetFlags) -> Self {
        Self {
            journal: platform.run_dir().join(JOURNAL),
            platform,
            source: None,
            local: None,
            kubernetes: None,
            flags,
            inputs: RunInputs::default(),
            journal_copy: Ok(None),
        }
    }

    /// Creates the target of local servers, with their own journal or the named one.
    pub fn local(platform: Arc<LocalPlatform>, journal: Option<&Path>) -> Self {
        let flags = TargetFlags::local(platform.work_dir(), journal);
        let mut target = Self::new(platform.clone(), flags);
        target.local = Some(platform);
        if let Some(journal) = journal {
            journal.clone_into(&mut target.journal);
        }
        target
    }

    /// Returns a command on this target, for example `baoctl resume --context prod --namespace vault`.
    ///
    /// One that continues the run gets the flag for keys that are not stored.
    pub fn command(&self, command: &str) -> String {
        self.command_on(&self.journal, command)
    }

    fn command_on(&self, journal: &Path, command: &str) -> String {
        let (verb, flags) = split_verb(command);
        let mut keys = String::new();
        if ["resume", "rollback", "cleanup"].contains(&verb) {
            keys = self.find_keys_flag(journal);
        }
        self.flags
            .command(&name_run(journal, &format!("{verb}{keys}{flags}")))
    }

    /// Returns a space and the flag that gave keys to the last process of a run, unless they are stored.
    fn find_keys_flag(&self, journal: &Path) -> String {
        let run = journal::read(journal)
            .ok()
            .or_else(|| copied_state(&self.journal_copy));
        let inputs = run.and_then(|run| {
            last_keys::find(journal, &run).or_else(|| Some(RunInputs::of_run(&run)))
        });
        inputs
            .and_then(|it| it.keys_flag)
            .map_or_default(|it| format!(" {it}"))
    }

    /// True if the keys of its run were typed, or came from a command or a pipe.
    pub(crate) fn needs_keys_again(&self) -> bool {
        !self.find_keys_flag(&self.journal).is_empty()
    }

    /// Returns the file of the keys. Without a flag, a rehearsal on a copy uses its first one.
    pub(super) fn find_keys_file(&self, options: &RunOptions) -> Option<PathBuf> {
        let rehearsal = self.local.as_ref().filter(|_| options.keys.is_none());
        options
            .inputs
            .keys_file
            .clone()
            .or_else(|| rehearsal?.keys_file())
    }

    /// Creates a context that observes the source with these keys, before there is a run.
    pub(crate) fn observe(&self, options: &RunOptions) -> Context {
        let (platform, silent) = (self.platform.clone(), Arc::new(Fanout::default()));
        let ctx = Context {
            inputs: Box::new(RunInputs {
                keys_file: self.find_keys_file(options),
                ..RunInputs::default()
            }),
            keys_given: options.keys.clone(),
            cli_token: options.cli_token.clone(),
            source: self.source.clone(),
            ..Context::new(platform, silent, uuid::Uuid::nil(), 1)
        };
        ctx.of_source()
    }

    /// Creates a refusal with the commands to type next on another run of this target.
    pub(super) fn error_of(&self, run: &ChainRun, message: String, next: &[&str]) -> CommandError {
        let next = next.iter().map(|it| self.command_on(&run.journal, it));
        CommandError::new(Exit::Preflight, message).hints(next)
    }

    /// Creates an error with the commands to type next on this target.
    pub fn error(&self, exit: Exit, message: impl Display, next: &[&str]) -> CommandError {
        CommandError::new(exit, message).hints(next.iter().map(|it| self.command(it)))
    }

    /// Returns the state of the journal, if there is one that can be read.
    pub fn state(&self) -> Option<State> {
        journal::read(&self.journal).ok()
    }
}

fn split_verb(command: &str) -> (&str, &str) {
    command.split_at(command.find(' ').unwrap_or(command.len()))
}

/// Adds the id to a command that takes one, if the journal is that of an earlier run.
pub(super) fn name_run(journal: &Path, command: &str) -> String {
    let (verb, flags) = split_verb(command);
    let mut parts = journal.iter().rev().skip(1).map(std::ffi::OsStr::to_str);
    if let (Some(Some(id)), Some(Some(EARLIER_RUNS))) = (parts.next(), parts.next())
        && let Ok(id) = id.parse::<uuid::Uuid>()
        && ["rollback", "cleanup", "report"].contains(&verb)
    {
        return format!("{verb} {id}{flags}");
    }
    command.to_owned()
}

/// Returns the state of a journal copy, if there is one that can be read.
pub fn copied_state(copy: &baoctl_platform::Result<Option<Copied>>) -> Option<State> {
    journal::parse_copy(&copy.as_ref().ok()?.as_ref()?.bytes).ok()
}

/// Returns ` --name value` for each flag that has a value.
pub fn join_flags<const N: usize>(flags: [(&str, Option<String>); N]) -> String {
    let flags = flags.into_iter();
    let given = flags.filter_map(|(name, value)| Some(format!(" --{name} {}", quote(&value?))));
    given.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comment_stays_at_the_end_of_a_command() {
        let flags = TargetFlags(" --namespace vault".to_owned());
        assert_eq!(
            flags.command("cleanup --grace 0s    # without waiting"),
            "baoctl cleanup --grace 0s --namespace vault    # without waiting"
        );
    }
}
