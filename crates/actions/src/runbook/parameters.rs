//! Validates `command`, `pause` and `run-jobs`, and warns where they prolong the outage.

use std::collections::BTreeMap;
use std::path::Path;

use super::error::Findings;
use super::raw::RawRunbook;
use super::validate::{LocatedAction, is_blank, is_kebab};
use crate::action::{ActionSpec, Key};
use baoctl_core::model::Impact;

const TIMEOUT: &str = "`timeout` must be 1 to 86400 seconds";

const fn is_timeout(seconds: u32) -> bool {
    seconds > 0 && seconds <= 86_400
}

/// Reports wrong parameters, missing programs, and actions that do harm where they are.
pub(super) fn check_parameters(
    runbook: &RawRunbook,
    actions: &[LocatedAction],
    directory: Option<&Path>,
    findings: &mut Findings,
) {
    for it in actions {
        check_action(it, findings);
        if let Some(name) = directory.and_then(|directory| it.action.missing_program(directory)) {
            let path = if name.contains('/') {
                "in the directory of this file"
            } else {
                "on the PATH"
            };
            let effect = if matches!(it.action, ActionSpec::Command { optional: true, .. }) {
                "continue without it"
            } else {
                "not start"
            };
            let message =
                format!("program `{name}` is not {path}, or not executable: the run will {effect}");
            findings.warn(it.at, message);
        }
    }
    check_questions(actions, findings);
    check_pause_names(actions, findings);
    warn_about_outage(actions, findings);
    warn_about_stash(actions, findings);
    warn_about_rewind(&runbook.step_ids(), actions, findings);
}

/// Reports parameters that are wrong wherever the action is.
fn check_action(it: &LocatedAction, findings: &mut Findings) {
    let mut check = |is_wrong: bool, message: &str| {
        if is_wrong {
            findings.error(it.at, message);
        }
    };
    match it.action {
        ActionSpec::Command {
            title,
            run,
            check: checks,
            undo,
            timeout,
            ..
        } => {
            let is_nameless = |words: &[String]| words.first().is_some_and(|name| is_blank(name));
            let is_read = it.action.impact() == Impact::Read;
            check(is_blank(title), "`title` is empty");
            check(
                run.is_empty(),
                "`run` is empty: start with a program, such as `[./my-check, --fast]`",
            );
            check(
                [run, checks, undo].into_iter().any(|it| is_nameless(it)),
                "the name of a program is empty",
            );
            check(
                is_read && !(checks.is_empty() && undo.is_empty()),
                "`check` and `undo` need `impact: change` or `impact: outage`",
            );
            check(!is_timeout(*timeout), TIMEOUT);
        }
        ActionSpec::Pause { question, name, .. } => {
            check(
                is_blank(question),
                "`question` is empty: write a question to the operator",
            );
            check(
                name.as_deref().is_some_and(|it| !is_kebab(it)),
                "`name` must be lower-case words with hyphens, such as `sign-off`",
            );
        }
        ActionSpec::RunJobs { jobs, timeout } => {
            check(
                jobs.is_empty() || jobs.iter().any(|name| is_blank(name)),
                "`jobs` must name the Jobs to run, such as `[vault-config, vault-seed]`",
            );
            check(!is_timeout(*timeout), TIMEOUT);
        }
        _ => {}
    }
}

/// Reports a step that asks the same question twice. The journal could not tell the answers apart.
fn check_questions(actions: &[LocatedAction], findings: &mut Findings) {
    let question = |it: &LocatedAction| match it.action {
        ActionSpec::Pause { question, .. } => Some((it.step, question.clone())),
        _ => None,
    };
    for (index, it) in actions.iter().enumerate() {
        let Some(asked) = question(it) else { continue };
        let mut earlier = actions[..index].iter();
        if let Some(same) = earlier.find(|it| question(it).as_ref() == Some(&asked)) {
            let line = same.at.line();
            let message = format!(
                "this `pause` repeats the question of line {line}: one answer would count for both"
            );
            findings.error(it.at, message);
        }
    }
}

/// Reports pauses with the same name: one `--approve` would answer both.
fn check_pause_names(actions: &[LocatedAction], findings: &mut Findings) {
    let mut first = BTreeMap::new();
    for it in actions {
        if let Some(name) = it.action.pause_name()
            && let Some(earlier) = first.insert(name, it.at.line())
        {
            findings.error(
                it.at,
                format!("name `{name}` is already used in line {earlier}"),
            );
        }
    }
}

/// Warns of pauses and programs between the end of the outage and the return of the unseal key.
fn warn_about_stash(actions: &[LocatedAction], findings: &mut Findings) {
    let Some(end) = actions
        .iter()
        .position(|it| it.kind() == "return-unseal-key")
    else {
        return;
    };
    for it in actions[..end].iter().skip_while(|it| !ends_outage(it)) {
        if let kind @ ("command" | "pause") = it.kind() {
            let why = "a member that restarts stays sealed until the run has passed it";
            findings.warn(
                it.at,
                format!("this `{kind}` comes before `return-unseal-key`: {why}"),
            );
        }
    }
}

fn ends_outage(it: &LocatedAction) -> bool {
    matches!(it.action, ActionSpec::Unseal { key, .. } if *key != Key::Temporary)
}

/// Warns of pauses and programs within the outage. It lasts from the seal to the unseal that lets
/// clients in.
fn warn_about_outage(actions: &[LocatedAction], findings: &mut Findings) {
    let from_seal = actions.iter().skip_while(|it| it.kind() != "seal-source");
    for it in from_seal.take_while(|it| !ends_outage(it)) {
        match it.action {
            ActionSpec::Pause { .. } => findings.warn(
                it.at,
                "this `pause` is within the outage, which lasts until it is answered",
            ),
            ActionSpec::Command { timeout, .. } => findings.warn(
                it.at,
                format!("this `command` is within the outage and can prolong it by {timeout} s, its `timeout`"),
            ),
            _ => {}
        }
    }
}

/// Warns of programs that a rewind runs again although they have no `check`.
fn warn_about_rewind(steps: &[&str], actions: &[LocatedAction], findings: &mut Findings) {
    for restore in actions {
        let ActionSpec::Restore { rewind_to } = restore.action else {
            continue;
        };
        let Some(to) = steps.iter().position(|it| it == rewind_to) else {
            continue;
        };
        for it in actions {
            if let ActionSpec::Command { check, .. } = it.action
                && (to..=restore.step).contains(&it.step)
                && it.action.impact() > Impact::Read
                && check.is_empty()
            {
                let message = format!(
                    "this `command` runs again if the `restore` in line {} rewinds to `{rewind_to}`: add a `check`, so that \
                     it does not act twice",
                    restore.at.line()
                );
                findings.warn(it.at, message);
            }
        }
    }
}
