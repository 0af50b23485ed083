//! Builds the commands that messages suggest, from the real flags of a run.
//!
//! The commands here lack the target, which [`super::TargetFlags::command`] adds.

use super::inputs::{
    CLUSTER_ADDRESS, CLUSTER_CERTIFICATE, CLUSTER_DIRECTORY, CLUSTER_ID, FROM_SNAPSHOT, KEYS_FILE,
    KEYS_ONCE, LOSE_DATA, REPOSITORY, SINGLE_BACKUP, SOPS_FILE, TAKE_SERVICES, VAULT,
};
use super::{DRIVER, Inputs, RunCommand, RunSession, join_flags};
use baoctl_actions::operation::{self, RunKind, command_of};
use baoctl_actions::runbook::Loaded;
use baoctl_checks::context::{
    ACCEPT, FROM_BACKUP, GONE, IMAGE, LOSE_AUDIT, LOSE_ENTRIES, LOSE_WRITES, LOSE_WRITES_OF,
    OVERWRITE, TOKEN_OUT,
};
use baoctl_core::journal::State;
use baoctl_core::model::quote;
use baoctl_platform::standbys::STANDBY_READS;

/// Stands in a command for keys other than those that failed.
const OTHER_KEYS: &str = "--keys-file FILE";
const FORCE_CONFLICTS: &str = "force-conflicts";
/// Inputs whose flag has no value.
const SWITCHES: [&str; 9] = [
    OVERWRITE,
    LOSE_WRITES,
    LOSE_ENTRIES,
    STANDBY_READS,
    LOSE_AUDIT,
    LOSE_DATA,
    SINGLE_BACKUP,
    TAKE_SERVICES,
    FORCE_CONFLICTS,
];
/// Inputs that every command on a run accepts.
const COMMON: [&str; 8] = [
    KEYS_FILE,
    KEYS_ONCE,
    DRIVER,
    FORCE_CONFLICTS,
    "chart",
    "values",
    "unseal-secret",
    "helper-image",
];
/// Further inputs of the commands that start, try and resume a run.
const START: [&str; 19] = [
    ACCEPT,
    LOSE_WRITES_OF,
    OVERWRITE,
    TOKEN_OUT,
    GONE,
    FROM_BACKUP,
    LOSE_WRITES,
    LOSE_ENTRIES,
    STANDBY_READS,
    LOSE_AUDIT,
    IMAGE,
    VAULT,
    CLUSTER_ID,
    REPOSITORY,
    CLUSTER_DIRECTORY,
    LOSE_DATA,
    SINGLE_BACKUP,
    TAKE_SERVICES,
    SOPS_FILE,
];
const TRIAL: [&str; 6] = [
    ACCEPT,
    STANDBY_READS,
    LOSE_AUDIT,
    VAULT,
    FROM_SNAPSHOT,
    CLUSTER_ID,
];
const RESUME: [&str; 4] = [FROM_SNAPSHOT, LOSE_DATA, SINGLE_BACKUP, SOPS_FILE];

/// Returns the flags for these inputs and the common ones, each after a space.
fn format_flags(inputs: &Inputs, names: &[&str]) -> String {
    let flags = names.iter().chain(&COMMON).filter_map(|&name| {
        let value = inputs.get(name)?;
        Some(match name {
            KEYS_FILE if inputs.contains_key(KEYS_ONCE) => return None,
            KEYS_ONCE => format!(" {value}"),
            _ if SWITCHES.contains(&name) => format!(" --{name}"),
            _ => join_flags([(name, Some(value.clone()))]),
        })
    });
    flags.collect()
}

/// Keeps only those inputs of another run that open its target.
pub(crate) fn keep_target_inputs(inputs: &mut Inputs) {
    let of_keys = [KEYS_FILE, KEYS_ONCE];
    inputs.retain(|name, _| COMMON.contains(&&**name) && !of_keys.contains(&&**name));
}

/// Returns a space and the flag that gives the run's keys again, if they are not stored.
pub fn keys_flag(inputs: &Inputs) -> String {
    let flag = inputs.get(KEYS_ONCE);
    flag.map_or_else(String::new, |flag| format!(" {flag}"))
}

/// Returns the inputs with a placeholder for other keys.
pub(super) fn with_other_keys(inputs: &Inputs) -> Inputs {
    let mut inputs = inputs.clone();
    inputs.insert(KEYS_ONCE.to_owned(), OTHER_KEYS.to_owned());
    inputs
}

/// Returns `--runbook` and `--voters`, unless the command has them by default.
///
/// A repair or a run with a request counts the voters itself.
fn runbook_flags(runbook: &Loaded, default: &str, inputs: &Inputs) -> String {
    let (name, voters) = (&runbook.runbook.name, runbook.runbook.replicas);
    let (named, own) = match &runbook.file {
        Some(file) => (file.display().to_string(), Loaded::file(file)),
        None => (name.clone(), Loaded::named(name)),
    };
    let has_other_voters = own.is_ok_and(|own| own.runbook.replicas != voters)
        && super::find_request(inputs).is_none()
        && !inputs.contains_key(OVERWRITE)
        && default != command_of(RunKind::Repair).runbook;
    join_flags([
        ("runbook", Some(named).filter(|it| it != default)),
        ("voters", has_other_voters.then(|| voters.to_string())),
    ])
}

/// Returns a built-in runbook with the voters of another one.
pub(super) fn replace_runbook(runbook: &Loaded, name: &str) -> Option<Loaded> {
    let other = Loaded::named(name).ok()?;
    other.with_voters(runbook.runbook.replicas).ok()
}

/// Returns the command that starts the same run again.
pub(super) fn start_command(runbook: &Loaded, inputs: &Inputs) -> String {
    let command = operation::of(&runbook.runbook).profile().command;
    let argument = inputs.get(FROM_SNAPSHOT).or(inputs.get(CLUSTER_ADDRESS));
    let argument = argument.map(|it| format!(" {}", quote(it)));
    let request = super::find_request(inputs).map(|it| it.to_flags());
    let argument = argument.or(request).unwrap_or_default();
    let runbook = runbook_flags(runbook, command.runbook, inputs);
    let flags = format_flags(inputs, &START);
    // The journal has the certificate itself, and not its file.
    let certificate = inputs
        .get(CLUSTER_CERTIFICATE)
        .map_or("", |_| " --certificate FILE");
    format!("{}{argument}{runbook}{flags}{certificate}", command.name)
}

/// Returns the command that tries the same run: `check` or `rehearse`.
///
/// It is a dry run where those lack a flag of the run.
pub(super) fn trial_command(command: &str, runbook: &Loaded, inputs: &Inputs) -> String {
    let default = operation::of(&runbook.runbook).profile().command.checked_by;
    let Some(default) = default.filter(|_| !inputs.contains_key(REPOSITORY)) else {
        return format!("{} --dry-run", start_command(runbook, inputs));
    };
    let runbook = runbook_flags(runbook, default, inputs);
    format!("{command}{runbook}{}", format_flags(inputs, &TRIAL))
}

/// Returns a command on a run that has a journal, with the inputs that the journal lacks.
pub(super) fn continue_command(words: &str, unrecorded: &Inputs) -> String {
    let resumes = words.starts_with("resume");
    let own: &[&str] = if resumes { &RESUME } else { &[] };
    format!("{words}{}", format_flags(unrecorded, own))
}

impl RunSession {
    /// Returns the inputs that this process uses.
    pub(super) fn current_inputs(&self, state: Option<&State>) -> Inputs {
        let mut inputs = self.options.inputs(&self.target.inputs);
        if self.options.keys_flag.is_none() {
            let recorded = state.and_then(|state| state.header()?.inputs.get(KEYS_ONCE));
            match recorded.filter(|_| self.options.keys_file.is_none()) {
                Some(flag) => inputs.insert(KEYS_ONCE.to_owned(), flag.clone()),
                None => inputs.remove(KEYS_ONCE),
            };
        }
        inputs
    }

    /// Returns those of its inputs that the next process does not get from the journal.
    pub(super) fn unrecorded_inputs(&self, state: Option<&State>) -> Inputs {
        let recorded = |name: &str| state?.header()?.inputs.get(name);
        let mut inputs = self.current_inputs(state);
        inputs.retain(|name, value| name == KEYS_ONCE || recorded(name) != Some(value));
        inputs
    }

    /// Adds the target to a command, and the run or runs that this process acts on.
    pub(super) fn complete_command(&self, words: &str) -> String {
        let (target, cleanup) = (&self.target, self.cleanup);
        let is_cleanup = words.starts_with("cleanup");
        let mut words = match cleanup.all_since {
            Some(_) if is_cleanup => format!("{words} --all"),
            _ => super::target::name_run(&target.journal, words),
        };
        if is_cleanup && cleanup.drops_snapshot {
            words.push_str(" --no-snapshot");
        }
        target.flags.command(&words)
    }

    /// Returns the command of this process with its own flags, without the inputs.
    pub(super) fn repeat_command(&self) -> String {
        let mut words = format_command(&self.command);
        if let Some(keep) = &self.chain.keep {
            let file = keep.seal_key.as_ref().map(|it| it.0.display().to_string());
            words.extend([" --keep-writes", &join_flags([("seal-key-file", file)])]);
        }
        words.extend(self.options.no_sops_file.then_some(" --no-sops-file"));
        words.extend(self.command.is_dry_run().then_some(" --dry-run"));
        words
    }
}

fn format_command(command: &RunCommand) -> String {
    match command {
        RunCommand::Resume => "resume".to_owned(),
        RunCommand::RollBack(options) if options.lose_writes => "rollback --lose-writes".to_owned(),
        RunCommand::RollBack(options) => {
            let export = options.export.as_ref();
            let export = export.map(|file| file.display().to_string());
            format!("rollback{}", join_flags([("export", export)]))
        }
        RunCommand::CleanUp { grace, .. } => {
            let grace = Some(format!("{grace:#}"));
            format!("cleanup{}", join_flags([("grace", grace)]))
        }
        RunCommand::Land(_) => "land".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cleanup_is_repeated_with_its_grace_time() {
        let cleanup = |grace: &str| RunCommand::CleanUp {
            dry_run: false,
            grace: grace.parse().unwrap(),
        };
        assert_eq!(format_command(&cleanup("0s")), "cleanup --grace 0s");
        assert_eq!(format_command(&cleanup("24h")), "cleanup --grace 24h");
    }

    #[test]
    fn another_runbook_keeps_voters_keys_repository_and_flags_of_the_release() {
        let single = Loaded::named("migrate-raft")
            .unwrap()
            .with_voters(1)
            .unwrap();
        let fast = replace_runbook(&single, "migrate-raft-fast").unwrap();
        let inputs = [
            (KEYS_FILE, "/my keys"),
            (REPOSITORY, "/git"),
            (FORCE_CONFLICTS, "true"),
        ];
        let inputs = Inputs::from(inputs.map(|(name, value)| (name.to_owned(), value.to_owned())));
        assert_eq!(
            trial_command("check", &fast, &inputs),
            "migrate-raft --runbook migrate-raft-fast --voters 1 --repo /git --keys-file \
             '/my keys' --force-conflicts --dry-run"
        );
    }
}
