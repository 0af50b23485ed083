//! Loads the runbook of a run: the named one, or the one in the journal.

use super::{Exit, OpenTarget, OrExit, Result, RunOptions, RunSession};
use baoctl_actions::operation::{self, RunKind};
use baoctl_actions::runbook::{self, Loaded};
use baoctl_core::journal::{RunbookText, State};
use baoctl_core::model::quote;

/// The commands that help with a runbook that is refused.
pub(crate) const AFTER_BAD_RUNBOOK: [&str; 2] =
    ["baoctl runbook list", "baoctl runbook validate FILE"];

/// Loads the named runbook, or the default one. A runbook of another kind is refused with its own command.
pub fn load_runbook_of(kind: RunKind, name_or_file: Option<&str>) -> Result<Loaded> {
    let command = operation::command_of(kind);
    let loaded = load(name_or_file.unwrap_or(command.runbook))?;
    let profile = operation::of(&loaded.runbook).profile();
    let (found, does, name) = (profile.command, profile.purpose, &loaded.runbook.name);
    if found == command {
        return Ok(loaded);
    }
    let mut next = format!("baoctl {}", found.usage());
    if name != found.runbook {
        next = format!("{next} --runbook {}", quote(name_or_file.unwrap_or(name)));
    }
    let why = format!(
        "the runbook `{name}` {does}, which `baoctl {}` does not do",
        command.name
    );
    Exit::Usage.refuse(why, next)
}

/// Loads a runbook by its built-in name or its file.
pub fn load(name_or_file: &str) -> Result<Loaded> {
    Loaded::resolve(name_or_file).or_exit(Exit::Usage, &AFTER_BAD_RUNBOOK)
}

/// Loads the runbook of a journal, as it was when the run started.
pub fn load_recorded(recorded: &RunbookText) -> Result<Loaded> {
    Loaded::recorded(recorded).or_exit(Exit::Failed, &[])
}

/// Returns the number of voters of a run.
pub fn recorded_voters(state: &State) -> Option<u32> {
    let loaded = Loaded::recorded(state.runbook()?).ok()?;
    Some(loaded.runbook.replicas)
}

/// Returns the record of a runbook with the place that `--runbook` gives its file.
pub(super) fn move_file(
    recorded: &RunbookText,
    options: &RunOptions,
    target: &OpenTarget,
) -> Result<RunbookText> {
    if options.moved_runbook.is_some() && recorded.file.is_none() {
        let why = format!(
            "the run follows the built-in runbook `{}`, which has no file",
            recorded.name
        );
        return Err(target.error(Exit::Usage, why, &["status"]));
    }
    Ok(RunbookText {
        file: options
            .moved_runbook
            .clone()
            .or_else(|| recorded.file.clone()),
        ..recorded.clone()
    })
}

impl RunSession {
    /// Refuses a run that would do without one of the operator's hooks.
    pub(crate) fn check_hooks(runbook: &Loaded, target: &OpenTarget) -> Result<()> {
        let dropped = runbook.list_dropped_hooks(target.platform.is_offline());
        if dropped.is_empty() {
            return Ok(());
        }
        let why = format!(
            "the run would leave out your hooks; nothing was changed\n{}",
            dropped.join("\n")
        );
        Exit::Usage.refuse(
            why,
            "the same command, once they stand where this run has them",
        )
    }
}

/// Refuses an `--approve` that names no pause of the runbook.
pub(super) fn check_approvals(loaded: &Loaded, options: &RunOptions) -> Result<()> {
    let all = loaded.runbook.list_actions();
    let names: Vec<&str> = all.iter().filter_map(|it| it.action.pause_name()).collect();
    let Some(given) = options
        .answers
        .approved
        .iter()
        .find(|it| !names.contains(&it.as_str()))
    else {
        return Ok(());
    };
    let why = format!(
        "--approve: the runbook `{}` has no pause with the name `{given}`",
        loaded.runbook.name
    );
    let next = match names[..] {
        [] => "the same command without --approve".to_owned(),
        _ => format!("the same command with --approve {}", names.join(", or ")),
    };
    Exit::Usage.refuse(why, next)
}

/// Loads the runbook of a resumed run: the recorded one, or an accepted edit.
pub fn load_for_resume(
    recorded: &RunbookText,
    state: &State,
    accept_changed: bool,
    target: &OpenTarget,
) -> Result<Loaded> {
    // A run keeps its built-in runbook, also if this version of baoctl has another one.
    let file = match &recorded.file {
        Some(file) if !Loaded::is_unchanged(recorded) => file,
        _ => return load_recorded(recorded),
    };
    let now = match Loaded::reload(file, recorded) {
        Ok(now) => now,
        // A deleted file is no edit: the journal has the text.
        Err(runbook::Error::Read { .. }) => return load_recorded(recorded),
        Err(error) => return Exit::Preflight.refuse(error, "baoctl runbook validate FILE"),
    };
    // A hook without a place changes no text. Once clients wait, it is too late for an approval.
    if state.outage_started_at().is_none() {
        RunSession::check_hooks(&now, target)?;
    }
    if now.sha256 == recorded.sha256 {
        return Ok(now);
    }
    let contradictions = now.runbook.contradictions(state);
    if accept_changed && contradictions.is_empty() {
        return Ok(now);
    }
    let mut message = format!(
        "the runbook `{}` was edited after the run started; nothing was changed\n{}",
        recorded.name,
        runbook::diff(&recorded.text, &now.text)
    );
    for contradiction in &contradictions {
        message = format!("{message}\n{contradiction}");
    }
    let resume = target.command("resume");
    let accept = contradictions
        .is_empty()
        .then_some("resume --accept-changed-runbook");
    Err(target
        .error(Exit::Preflight, message, accept.as_slice())
        .hint(format!("undo the edit, then: {resume}")))
}
