//! Validates the meaning of a runbook. It reports every finding, not only the first.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::json;
use serde_saphyr::{Location, Spanned};

use super::error::{Findings, suggest};
use super::extension::list_hook_keys;
use super::hooks::{MAX_ACTIONS, Moment, OUTAGE};
use super::members::check_members;
use super::model::Runbook;
use super::order::{check_counts, check_order};
use super::parameters::check_parameters;
use super::raw::RawRunbook;
use crate::action::{ActionSpec, has_property};
use baoctl_checks::contract::{Property, RunKind};
use baoctl_core::journal::CLEANUP;
use baoctl_core::model::Impact;

/// An action with its step and its position in the text.
pub(super) struct LocatedAction<'a> {
    pub step: usize,
    pub action: &'a ActionSpec,
    pub at: Location,
    /// The moment of a hook.
    pub moment: Option<Moment>,
}

impl LocatedAction<'_> {
    pub(super) fn kind(&self) -> &'static str {
        self.action.kind()
    }
}

/// Validates a runbook. Programs with a relative path are looked up in `directory`.
pub(super) fn validate(runbook: &RawRunbook, directory: Option<&Path>, findings: &mut Findings) {
    let (whole, steps) = (Runbook::from(runbook), &runbook.steps);
    let hooks = whole
        .before
        .values()
        .chain(whole.after.values())
        .chain([&whole.on_failure]);
    let lists = whole.steps.iter().map(|it| &it.actions).chain(hooks);
    if lists.map(Vec::len).sum::<usize>().max(whole.steps.len()) > MAX_ACTIONS {
        let why = format!("it has more actions or steps than the limit of {MAX_ACTIONS}");
        return findings.error(steps.referenced, why);
    }
    let placed = whole.list_actions().into_iter().map(|it| LocatedAction {
        step: whole.position(it.step).unwrap_or(whole.steps.len()),
        action: it.action,
        at: runbook.locate(&it).unwrap_or(steps.referenced),
        moment: it.moment,
    });
    let mut actions: Vec<LocatedAction> = placed.collect();
    check_texts(runbook, findings);
    check_hook_keys(runbook, &whole, findings);
    actions.retain(|it| check_hook(it, findings));
    check_operation(runbook, &actions, findings);
    check_order(&actions, findings);
    check_counts(runbook.steps.referenced, &actions, findings);
    check_rewinds(runbook, &actions, findings);
    check_members(&runbook.replicas, &actions, findings);
    check_parameters(runbook, &actions, directory, findings);
}

/// Reports empty texts and lists, and names that cannot be used.
fn check_texts(runbook: &RawRunbook, findings: &mut Findings) {
    let (name, steps) = (&runbook.name, &runbook.steps);
    check_name("name", name, findings);
    check_text("title", &runbook.title, findings);
    if steps.value.is_empty() {
        findings.error(steps.referenced, "`steps` is empty");
    }
    let mut first: BTreeMap<&str, Location> = BTreeMap::new();
    for step in &steps.value {
        let (id, at) = (step.id.value.as_str(), step.id.referenced);
        check_name("id", &step.id, findings);
        check_text("title", &step.title, findings);
        check_text("rollback", &step.rollback, findings);
        if step.actions.value.is_empty() {
            findings.error(step.actions.referenced, "`actions` is empty");
        }
        if id == CLEANUP {
            findings.error(at, format!("id `{id}` is reserved for `baoctl {id}`"));
        }
        let earlier = *first.entry(id).or_insert(at);
        if earlier != at {
            let line = earlier.line();
            findings.error(at, format!("id `{id}` is already used in line {line}"));
        }
    }
}

/// Reports hooks for a step or an outage that the runbook does not have.
fn check_hook_keys(runbook: &RawRunbook, whole: &Runbook, findings: &mut Findings) {
    let before = runbook
        .before
        .keys()
        .map(|it| (Moment::before(&it.value), it));
    let after = runbook
        .after
        .keys()
        .map(|it| (Moment::after(&it.value), it));
    for (moment, key) in before.chain(after) {
        let (at, key) = (key.referenced, &key.value);
        if whole.locate_hook(moment, key).is_some() {
            continue;
        }
        if key == OUTAGE {
            findings.error(at, "this runbook has no outage");
            continue;
        }
        let others = list_hook_keys();
        let known: Vec<&str> = others
            .iter()
            .map(String::as_str)
            .chain(runbook.step_ids())
            .collect();
        let hint = if others.contains(key) {
            String::new()
        } else {
            suggest(key, &known)
        };
        let steps = runbook.step_ids().join(", ");
        findings.error(
            at,
            format!("`{key}` is not `run`, `outage` or a step ({steps}){hint}"),
        );
    }
}

/// Reports a hook that cannot run at its moment. Returns true for every other action.
fn check_hook(it: &LocatedAction, findings: &mut Findings) -> bool {
    let is_read = it.action.impact() == Impact::Read;
    let why = match (it.moment, it.action) {
        (Some(Moment::Failure), ActionSpec::Command { .. }) if is_read => return true,
        (Some(Moment::Failure), _) => "`on-failure` takes only a `command` with `impact: read`",
        (Some(moment), ActionSpec::Command { check, .. })
            if moment.is_of_outage() && !is_read && check.is_empty() =>
        {
            "a program of the outage may run several times: it needs `impact: read`, or a `check`"
        }
        (None, _) | (_, ActionSpec::Command { .. } | ActionSpec::Pause { .. }) => return true,
        _ => "`before` and `after` take only `command` and `pause`",
    };
    findings.error(it.at, why);
    false
}

fn check_name(field: &str, name: &Spanned<String>, findings: &mut Findings) {
    if !is_kebab(&name.value) {
        let message = format!(
            "{field} `{}` must be lower-case words with hyphens, such as `my-{field}`",
            name.value
        );
        findings.error(name.referenced, message);
    }
}

fn check_text(field: &str, text: &Spanned<String>, findings: &mut Findings) {
    if is_blank(&text.value) {
        findings.error(text.referenced, format!("`{field}` is empty"));
    }
}

/// Reports an `operation` that the actions do not carry out: a run would get the wrong checks.
fn check_operation(runbook: &RawRunbook, actions: &[LocatedAction], findings: &mut Findings) {
    let Some(named) = &runbook.operation else {
        return;
    };
    let find = |kind: &str| actions.iter().find(|it| it.kind() == kind);
    let spell = |kind: RunKind| json!(kind).as_str().unwrap_or_default().to_owned();
    let (own, marker) = (spell(named.value), named.value.marker());
    if find(marker).is_none() {
        let why = format!("`operation: {own}` needs the action `{marker}`");
        return findings.error(named.referenced, why);
    }
    let other = RunKind::of_actions(|kind| find(kind).is_some()).filter(|it| *it != named.value);
    if let Some((other, action)) = other.and_then(|it| Some((spell(it), find(it.marker())?))) {
        let why = format!(
            "`{}` belongs to `operation: {other}`, but this runbook has `operation: {own}`",
            action.kind()
        );
        findings.error(action.at, why);
    }
}

/// Reports a `rewind-to` from which a run cannot repeat its steps.
fn check_rewinds(runbook: &RawRunbook, actions: &[LocatedAction], findings: &mut Findings) {
    for (index, it) in actions.iter().enumerate() {
        let (ActionSpec::Restore { rewind_to } | ActionSpec::MoveNamespaces { rewind_to }) =
            it.action
        else {
            continue;
        };
        let steps = runbook.step_ids();
        if let Some(wrong) = rewind_error(&steps, &actions[..index], it.step, rewind_to) {
            findings.error(it.at, format!("`rewind-to: {rewind_to}` {wrong}"));
        }
    }
}

/// Says why a run cannot rewind from one step to another.
fn rewind_error(
    steps: &[&str],
    earlier: &[LocatedAction],
    from: usize,
    to: &str,
) -> Option<String> {
    let Some(step) = steps.iter().position(|it| *it == to) else {
        return Some(format!("is not a step{}", suggest(to, steps)));
    };
    if step > from {
        return Some("is a later step: name an earlier one".to_owned());
    }
    let init = earlier.iter().find(|it| it.kind() == "init");
    if let Some(init) = init.filter(|init| step > init.step) {
        return Some(format!(
            "comes after `init` in line {}: a new restore needs a new temporary cluster",
            init.at.line()
        ));
    }
    let mut repeated = earlier.iter().rev().filter(|it| it.step >= step);
    let repeated = repeated.find(|it| has_property(it.kind(), Property::NoRewind))?;
    Some(format!(
        "would repeat `{}` in line {}, which a run does only once",
        repeated.kind(),
        repeated.at.line()
    ))
}

pub(super) fn is_blank(text: &str) -> bool {
    text.trim().is_empty()
}

pub(super) fn is_kebab(text: &str) -> bool {
    let is_valid = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    text.split('-')
        .all(|word| !word.is_empty() && word.bytes().all(is_valid))
}
