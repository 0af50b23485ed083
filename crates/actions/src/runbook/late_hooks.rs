//! Finds hooks that seem to come before the data is served, and come after that.
//!
//! Where `init` writes the store, clients return in it, and `restore` only fills the followers. With a
//! temporary cluster the same names stand for steps before clients return.

use super::error::Findings;
use super::model::Runbook;
use super::raw::RawExtension;
use crate::action::ActionSpec;

/// The hooks between `init` and `restore`, each with true if it stands before its step.
const BETWEEN: [(&str, bool); 6] = [
    ("init", false),
    ("join", true),
    ("join", false),
    ("unseal", true),
    ("unseal", false),
    ("restore", true),
];
/// Names of runbooks under which clients have always returned before `join`.
const SERVE_BEFORE_JOIN: [&str; 3] = [
    "migrate-raft-direct",
    "migrate-raft-fast",
    "operator-migrate",
];

/// Refuses each pause there, which would approve nothing, and warns of each program.
pub(super) fn check_late_hooks(file: &RawExtension, base: &Runbook, findings: &mut Findings) {
    if base.find_step_id("migrate") != Some("init") {
        return;
    }
    let named = file.extends.as_ref();
    let expects_clients = named.is_some_and(|it| SERVE_BEFORE_JOIN.contains(&it.value.as_str()));
    let before = file.before.iter().map(|it| (true, it));
    let after = file.after.iter().map(|it| (false, it));
    for (is_before, (step, actions)) in before.chain(after) {
        let step = step.value.as_str();
        let is_between = BETWEEN.contains(&(step, is_before)) && base.step(step).is_some();
        if !is_between || expects_clients && ["join", "unseal"].contains(&step) {
            continue;
        }
        for it in actions {
            if matches!(it.value.0, ActionSpec::Pause { .. }) {
                let why = "this `pause` would approve nothing: clients use the new cluster from step `init` on. \
                           Move it to `before: outage`, or to `after: verify` for a sign-off";
                findings.error(it.referenced, why);
            } else {
                let why = "clients use the new cluster when this runs, from step `init` on. To run before that, \
                           move it to `before: outage`";
                findings.warn(it.referenced, why);
            }
        }
    }
}
