//! Compares a runbook with the one that a run started with.

use similar::TextDiff;

use super::embedded::Loaded;
use super::model::Runbook;
use crate::action::{ActionSpec, is_kind};
use baoctl_core::journal::State;
use baoctl_core::model::Impact;

/// A unified diff of two runbooks; empty if they are equal.
pub fn diff(old: &str, new: &str) -> String {
    TextDiff::from_lines(old, new)
        .unified_diff()
        .context_radius(3)
        .header("runbook of the journal", "runbook now")
        .to_string()
}

impl Runbook {
    /// Lists recorded actions that this runbook no longer has in their position, one line each. An edit may
    /// change what is still to come, but not what has acted.
    pub fn contradictions(&self, state: &State) -> Vec<String> {
        let recorded = state.runbook().and_then(|it| Loaded::recorded(it).ok());
        let mut lines = Vec::new();
        for ((step, index), it) in state.actions() {
            let was = &it.kind;
            let now = match self.find_action(step, *index) {
                // The actions that end each run are in no runbook.
                _ if !is_kind(was) || it.intents == 0 && it.result.is_none() => continue,
                Some(action) if action.kind() == was => {
                    // An inserted program or pause must not take the result of the one that it has displaced.
                    let before = recorded
                        .as_ref()
                        .and_then(|it| it.runbook.find_action(step, *index));
                    let counts = |before: &&ActionSpec| {
                        it.result.is_some() || before.impact() > Impact::Read
                    };
                    match (
                        before.filter(counts).and_then(ActionSpec::own_title),
                        action.own_title(),
                    ) {
                        (Some(before), Some(now)) if before != now => {
                            format!("now \"{now}\" in place of \"{before}\"")
                        }
                        _ => continue,
                    }
                }
                Some(action) => format!("now `{}`", action.kind()),
                None => "missing now".to_owned(),
            };
            lines.push(format!(
                "action {index} of step `{step}` was `{was}` and is {now}"
            ));
        }
        lines
    }
}
