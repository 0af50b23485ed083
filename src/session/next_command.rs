//! Builds the commands that messages suggest, from the real flags of a run.
//!
//! The commands here lack the target, which [`super::TargetFlags::command`] adds.

use super::{RunCommand, RunSession, join_flags};
use baoctl_actions::operation::{self, RunKind, command_of};
use baoctl_actions::runbook::{Extension, Loaded};
use baoctl_checks::context::{Printed, Request, RunInputs};
use baoctl_core::model::quote;

/// Returns the inputs with a placeholder for keys other than those that failed.
pub(super) fn with_other_keys(inputs: &RunInputs) -> RunInputs {
    RunInputs {
        keys_flag: Some("--keys-file FILE".to_owned()),
        ..inputs.clone()
    }
}

/// Returns `--runbook`, `--extends` and `--voters`, unless the command has them by default.
///
/// A repair or a run with a request counts the voters itself.
fn runbook_flags(runbook: &Loaded, default: &str, inputs: &RunInputs) -> String {
    let (name, voters) = (&runbook.runbook.name, runbook.runbook.replicas);
    let (named, own) = match &runbook.file {
        Some(file) => (file.display().to_string(), Loaded::file(file)),
        None => (name.clone(), Loaded::named(name)),
    };
    // Only these commands have several routes, and a host has its own by itself.
    let has_routes =
        [RunKind::Migrate, RunKind::Restore].contains(&operation::kind_of(&runbook.runbook));
    let is_other_route = |base: &&str| {
        has_routes
            && !base.ends_with("-host")
            && own.as_ref().is_ok_and(|it| it.base() != Some(base))
    };
    let route = runbook.base().filter(is_other_route).map(str::to_owned);
    let has_other_voters = own.is_ok_and(|own| own.runbook.replicas != voters)
        && inputs.request.is_none()
        && inputs.overwrite.is_none()
        && default != command_of(RunKind::Repair).runbook;
    join_flags([
        ("runbook", Some(named).filter(|it| it != default)),
        ("extends", route),
        ("voters", has_other_voters.then(|| voters.to_string())),
    ])
}

/// Returns a built-in runbook with the voters and the hooks of another one.
///
/// `None` if it would lack a program or a pause of the operator.
pub(super) fn replace_runbook(runbook: &Loaded, name: &str) -> Option<Loaded> {
    let other = Loaded::named(name).ok()?;
    let other = other.with_voters(runbook.runbook.replicas).ok()?;
    let Some(file) = find_hooks_file(runbook) else {
        let all = runbook.runbook.list_actions();
        let has_own = all.iter().any(|it| it.action.own_title().is_some());
        return (!has_own).then_some(other);
    };
    let extended = Extension::find(&file).ok()??.apply(&other).ok()?;
    Some(extended).filter(|it| it.list_dropped_hooks(false).is_empty())
}

fn find_hooks_file(runbook: &Loaded) -> Option<String> {
    let file = runbook.base().and(runbook.file.as_ref())?;
    Some(file.display().to_string())
}

/// Returns the flag that gives another command the same file of hooks.
pub(super) fn hooks_flag(runbook: &Loaded) -> String {
    join_flags([("runbook", find_hooks_file(runbook))])
}

/// Returns the command that starts the same run again.
pub(super) fn start_command(runbook: &Loaded, inputs: &RunInputs) -> String {
    let profile = operation::of(&runbook.runbook).profile();
    if let Some(file) = runbook.file.as_ref().filter(|_| profile.marker.is_none()) {
        let flags = inputs.format_flags(Printed::Always);
        return format!("runbook run {}{flags}", quote(&file.to_string_lossy()));
    }
    let command = profile.command;
    let cluster = inputs.cluster_address.as_ref();
    let file = inputs
        .snapshot
        .as_ref()
        .map(|it| it.path.display().to_string());
    let argument = file.or_else(|| Some(cluster?.api.clone()));
    let argument = argument.map(|it| format!(" {}", quote(&it)));
    let request = inputs.request.as_ref().map(Request::to_flags);
    let argument = argument.or(request).unwrap_or_default();
    let runbook = runbook_flags(runbook, command.runbook, inputs);
    let flags = inputs.format_flags(Printed::Start);
    // The journal has the certificate itself, and not its file.
    let certificate = cluster
        .and_then(|it| it.certificate.as_ref())
        .map_or("", |_| " --certificate FILE");
    format!("{}{argument}{runbook}{flags}{certificate}", command.name)
}

/// Returns the command that tries the same run: `check` or `rehearse`.
///
/// It is a dry run where those lack a flag of the run.
pub(super) fn trial_command(command: &str, runbook: &Loaded, inputs: &RunInputs) -> String {
    let default = operation::of(&runbook.runbook).profile().command.checked_by;
    let Some(default) = default.filter(|_| inputs.repository.is_none()) else {
        return format!("{} --dry-run", start_command(runbook, inputs));
    };
    let runbook = runbook_flags(runbook, default, inputs);
    format!("{command}{runbook}{}", inputs.format_flags(Printed::Trial))
}

/// Returns a command on a run that has a journal, with the inputs that the journal lacks.
pub(super) fn continue_command(words: &str, unrecorded: &RunInputs) -> String {
    let resumes = words.starts_with("resume");
    let command = if resumes {
        Printed::Resume
    } else {
        Printed::Always
    };
    format!("{words}{}", unrecorded.format_flags(command))
}

impl RunSession {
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
    fn another_runbook_keeps_each_approval_or_is_not_offered() {
        let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
        let offer = |text: &str, route| {
            std::fs::write(&file, text).unwrap();
            let other = replace_runbook(&Loaded::file(file.path()).unwrap(), route)?;
            Some(start_command(&other, &RunInputs::default()))
        };
        let pause = "- pause: {question: Agreed?}";
        let hooks = format!(
            "version: 1\nname: ours\nextends: restore-snapshot\nbefore:\n  restore:\n    {pause}\n"
        );
        let (fast, path) = ("migrate-by-restore", file.path().display());
        let kept = format!("migrate-raft --runbook {path} --extends {fast}");
        assert_eq!(offer(&hooks, fast), Some(kept));
        assert_eq!(offer(&hooks, "migrate-raft"), None);
        let own = Loaded::named("migrate-raft").unwrap().text;
        let own = own.replace("- back-up: {}", &format!("- back-up: {{}}\n      {pause}"));
        assert_eq!(offer(&own, fast), None);
    }

    #[test]
    fn another_runbook_keeps_voters_keys_repository_and_flags_of_the_release() {
        let single = Loaded::named("migrate-raft")
            .unwrap()
            .with_voters(1)
            .unwrap();
        let fast = replace_runbook(&single, "migrate-by-restore").unwrap();
        let inputs = [
            ("keys-file", "/my keys"),
            ("repo", "/git"),
            ("force-conflicts", "true"),
        ];
        let inputs = RunInputs::read(
            &inputs
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into(),
        );
        assert_eq!(
            trial_command("check", &fast, &inputs),
            "migrate-raft --runbook migrate-by-restore --voters 1 --repo /git --keys-file \
             '/my keys' --force-conflicts --dry-run"
        );
    }
}
