//! Checks the order of actions, by the rules in `action/mod.rs`.
//!
//! An action provides what its name says, so a rule names the actions that provide what it needs.

use std::fmt;

use serde_saphyr::Location;

use super::error::Findings;
use super::validate::LocatedAction;
use crate::action::Rule::{self, Deadline, FollowUp, Prerequisite, SafeData};
use crate::action::{ActionSpec, Key, RollTo, list_kinds_with};
use baoctl_checks::context::DATA_ACTIONS;
use baoctl_checks::contract::Property;
use baoctl_core::model::StorageKind;

/// A runbook has one of each, or none of them if it moves no data.
const ONE_OF: [&str; 2] = [
    "seal-source or prepare-snapshot or add-members or join-cluster",
    "restore or operator-migrate or write-store or store-keys or add-members or join-cluster",
];

/// Lists the actions, or alternatives, of which a runbook has at most one.
fn list_single() -> impl Iterator<Item = &'static str> {
    std::iter::once("set-version or add-seal or make-keys").chain(list_kinds_with(Property::Single))
}

impl ActionSpec {
    /// The name that rules use: the kind, with the parameter that makes a difference.
    pub(super) const fn rule_name(&self) -> &'static str {
        match self {
            Self::Unseal { key: Key::Old, .. } => "unseal: {key: old}",
            Self::Unseal { key: Key::New, .. } => "unseal: {key: new}",
            Self::Unseal { .. } => "unseal: {key: temporary}",
            Self::AwaitStorage {
                storage: StorageKind::Raft,
            } => "await-storage: {storage: raft}",
            Self::RollMembers {
                to: RollTo::NewLeader,
            } => "roll-members: {to: new-leader}",
            Self::RollMembers { to: RollTo::All } => "roll-members: {to: all}",
            _ => self.kind(),
        }
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Prerequisite(names, why) => write!(f, "needs {} before it: {why}", quote(names)),
            Deadline(names, why) => write!(f, "must come before {}: {why}", quote(names)),
            FollowUp(names, why) => write!(f, "needs {} after it: {why}", quote(names)),
            SafeData(earlier, later) => write!(
                f,
                "needs {} before it, or {} after it: the data must be safe first",
                quote(earlier),
                quote(later)
            ),
        }
    }
}

fn quote(names: &str) -> String {
    format!("`{}`", names.replace(" or ", "` or `"))
}

/// True when the action is one of these.
fn is_one_of(action: &ActionSpec, names: &str) -> bool {
    names.split(" or ").any(|name| name == action.rule_name())
}

/// True when any of the actions is one of these.
fn has(actions: &[LocatedAction], names: &str) -> bool {
    actions.iter().any(|it| is_one_of(it.action, names))
}

/// Reports each action that breaks a rule. A missing prerequisite is reported once, where it is first needed.
pub(super) fn check_order(actions: &[LocatedAction], findings: &mut Findings) {
    let mut missing = Vec::new();
    for (index, it) in actions.iter().enumerate() {
        let (earlier, later) = actions.split_at(index);
        let name = it.action.rule_name();
        for rule in it.action.rules() {
            let is_broken = match rule {
                Prerequisite(names, _) => !missing.contains(&names) && !has(earlier, names),
                Deadline(names, _) => has(earlier, names),
                FollowUp(names, _) => !has(later, names),
                SafeData(before, after) => !has(earlier, before) && !has(later, after),
            };
            if is_broken {
                findings.error(it.at, format!("`{name}` {rule}"));
                if let Prerequisite(names, _) = rule {
                    missing.push(names);
                }
            }
        }
    }
}

/// Reports actions that are missing or doubled.
pub(super) fn check_counts(steps: Location, actions: &[LocatedAction], findings: &mut Findings) {
    let moves_data = ONE_OF.iter().any(|names| has(actions, names));
    for names in ONE_OF.into_iter().chain(list_single()) {
        let quoted = quote(names);
        let mut found = actions.iter().filter(|it| is_one_of(it.action, names));
        let Some(first) = found.next() else {
            if ONE_OF.contains(&names) && moves_data {
                findings.error(steps, format!("a runbook needs one {quoted}"));
            }
            continue;
        };
        for again in found {
            let line = first.at.line();
            let message = format!("a runbook has only one {quoted}: the first is in line {line}");
            findings.error(again.at, message);
        }
    }
    // The tables of a snapshot are entries, which `compare-entries` compares.
    let compares = has(actions, "compare-configuration or prepare-snapshot");
    let data = actions.iter().find(|it| DATA_ACTIONS.contains(&it.kind()));
    if let Some(data) = data.filter(|_| !compares) {
        let name = data.kind();
        let message = format!(
            "`{name}` without `compare-configuration` after it: changed mounts, auth methods, policies or audit devices \
             would go unnoticed"
        );
        findings.warn(data.at, message);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::fmt::Write;

    use super::*;
    use crate::runbook::{EMBEDDED, Loaded};

    /// Each action that the built-in runbooks use, by its name; they use all that have rules but one.
    fn actions() -> BTreeMap<&'static str, ActionSpec> {
        let storage = StorageKind::File;
        let books = EMBEDDED
            .into_iter()
            .map(|(name, _)| Loaded::named(name).unwrap().runbook);
        let steps = books.flat_map(|book| book.steps);
        let actions = steps.flat_map(|step| step.actions);
        let actions = actions.chain([ActionSpec::AwaitStorage { storage }]);
        actions.map(|it| (it.rule_name(), it)).collect()
    }

    #[test]
    fn rules_name_actions_that_exist() {
        let actions = actions();
        let rules = actions.values().flat_map(ActionSpec::rules);
        let named = rules.flat_map(|rule| match rule {
            Prerequisite(it, _) | Deadline(it, _) | FollowUp(it, _) => vec![it],
            SafeData(before, after) => vec![before, after],
        });
        for name in named
            .chain(ONE_OF)
            .chain(list_single())
            .flat_map(|it| it.split(" or "))
        {
            assert!(actions.contains_key(name), "{name}");
        }
    }

    /// The rules as Markdown.
    fn table() -> String {
        let mut out = "\n| Action | Rule |\n|---|---|\n".to_owned();
        for (name, action) in actions() {
            for rule in action.rules() {
                let _ = writeln!(out, "| `{name}` | {rule} |");
            }
        }
        let list = |names: &[&str]| -> String {
            let quoted: Vec<String> = names.iter().map(|it| quote(it)).collect();
            quoted.join(", ")
        };
        let _ = write!(
            out,
            "\n- One of each, or none in a runbook without a migration: {}.\n- At most one: {}.\n",
            list(&ONE_OF),
            list(&list_single().collect::<Vec<_>>())
        );
        out
    }

    /// `UPDATE=1` writes the rules to the page.
    #[test]
    fn documented_rules_match_the_code() {
        const BEGIN: &str = "<!-- rules, from crates/actions/src/action/mod.rs -->\n";
        const END: &str = "\n<!-- end of rules -->";
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/runbook-format.md");
        let text = std::fs::read_to_string(path).unwrap();
        let (head, rest) = text.split_once(BEGIN).unwrap();
        let (committed, tail) = rest.split_once(END).unwrap();
        if std::env::var_os("UPDATE").is_some() {
            std::fs::write(path, format!("{head}{BEGIN}{}{END}{tail}", table())).unwrap();
            return;
        }
        assert!(committed == table(), "run with UPDATE=1:\n{}", table());
    }
}
