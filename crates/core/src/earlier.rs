//! Translates the earlier forms of format 1, most of them of release 565e4f8, as they are read.
//!
//! Nothing is written with them, and no stored file is changed.

use serde_json::{Map, Value, json};
use yamlpath::{Component, Document};

/// The most names that are translated in a runbook.
const MAX_CHANGES: usize = 200;

type Names = [(&'static str, &'static str)];

const ACTIONS: &Names = &[
    ("compare", "compare-entries"),
    ("compare-tables", "compare-configuration"),
    ("destroy-throwaway", "delete-temporary-keys"),
    ("final-copy", "copy-sealed-data"),
    ("flip", "switch-to-raft"),
    ("forsake-data", "abandon-data"),
    ("graft-snapshot", "prepare-snapshot"),
    ("keep-keys", "store-keys"),
    ("list-lost", "list-lost-data"),
    ("park-key", "stash-unseal-key"),
    ("place-followers", "prepare-followers"),
    ("prove", "trial-restore"),
    ("rehearse-flip", "preview-switch"),
    ("remove-tree", "remove-source-data"),
    ("resume-actors", "resume-automation"),
    ("return-key", "return-unseal-key"),
    ("suspend-actors", "suspend-automation"),
    ("write-tombstone", "write-migration-lock"),
];
/// Actions of `restore --overwrite`, for which releases up to bc671fc0 used those of `repair`.
const OF_OVERWRITE: &Names = &[
    ("save-stores", "save-last-writes"),
    ("recover-quorum", "replace-stores"),
];
const PARAMETERS: &Names = &[
    ("effect", "impact"),
    ("graft", "include-raft-tls"),
    ("say", "question"),
];
const FACTS: &Names = &[
    ("before", "previous-release"),
    ("command", "command-result"),
    ("compared", "entry-comparison"),
    ("final-copy", "sealed-copy"),
    ("forsaken", "abandoned-data"),
    ("frozen", "sealed-source"),
    ("held", "suspended-reconcilers"),
    ("keys", "keys-fingerprint"),
    ("lost", "lost-data"),
    ("placed", "follower-nodes"),
    ("proof", "trial-result"),
    ("reseeded", "new-cluster"),
    ("restored", "restored-voters"),
    ("same-tables", "matching-configuration"),
    ("tables", "configuration"),
    ("throwaway", "temporary-cluster"),
    ("voters", "voter-processes"),
];
/// Fields of a record itself.
const RECORD: &Names = &[
    ("asked", "question"),
    ("by", "approved_by"),
    ("loss", "lost_writes"),
];
/// Fields, each within the value that a pointer into the record names.
const FIELDS: [(&str, &Names); 7] = [
    ("/facts", FACTS),
    ("/facts/abandoned-data", &[("held", "items")]),
    ("/facts/backup", &[("tree", "archive")]),
    ("/facts/command-result", &[("place", "action_index")]),
    ("/facts/entry-comparison", &[("by_leader", "by_voter")]),
    (
        "/facts/previous-release/content",
        &[("claims", "pvcs"), ("node_id", "has_node_id")],
    ),
    ("/facts/suspended-reconcilers", &[("actors", "reminders")]),
];
/// Values of a record's fields `mark` and `status`.
const VALUES: &Names = &[
    ("left-to-you", "not-applicable"),
    ("outage-averted", "outage-cancelled"),
    ("outage-found-over", "outage-found-ended"),
    ("restore-taken", "restore-received"),
];

/// Built-in runbooks, each with the one that has taken its place.
const RUNBOOKS: &Names = &[
    ("migrate-raft-direct", "migrate-raft"),
    ("migrate-raft-fast", "migrate-raft"),
];
/// Two names of one step. Runbooks that move data have the first; recorded runs may have either.
const STEPS: &Names = &[
    ("snapshot", "backup"),
    ("snapshot", "check"),
    ("record-keys", "test-keys"),
    ("apply", "switch"),
    ("land", "finish"),
];
/// Steps that only one of their actions tells from others with today's name.
const STEPS_BY_ACTION: &Names = &[("migrate", "write-store"), ("migrate", "operator-migrate")];
/// The action that stood for a manual step. It keeps its position: journals count it.
pub const PART: &str = "part";
/// Its `network` has none: the trial of the new members tests that.
const PARTS: &Names = &[
    ("volume-backup", "back-up-volume"),
    ("clients", "check-clients"),
    ("git", "update-git"),
];
/// The last words in the names of the Secrets with the stashed and the temporary keys.
pub const STASH: &str = "parked";
pub const TEMPORARY: &str = "throwaway";

fn find(names: &Names, earlier: &str) -> Option<&'static str> {
    names.iter().find(|it| it.0 == earlier).map(|it| it.1)
}

fn rename(fields: &mut Map<String, Value>, names: &Names) {
    for (earlier, name) in names {
        if let Some(value) = fields.remove(*earlier) {
            fields.insert((*name).to_owned(), value);
        }
    }
}

/// Translates a record of a journal. `has_started` tells if the run has started a kind of action.
pub(crate) fn translate_record(record: &mut Value, has_started: impl Fn(&str) -> bool) {
    let Some(fields) = record.as_object_mut() else {
        return;
    };
    let has_data = ["restore", "operator-migrate", "store-keys"]
        .into_iter()
        .any(&has_started);
    let actions = if has_started("give-up-data") {
        OF_OVERWRITE
    } else {
        ACTIONS
    };
    for (field, names) in [("kind", actions), ("mark", VALUES), ("status", VALUES)] {
        if let Some(name) = fields.get(field).and_then(|it| find(names, it.as_str()?)) {
            fields.insert(field.to_owned(), name.into());
        }
    }
    rename(fields, RECORD);
    let has_earlier_facts = !fields.contains_key("serves_clients");
    let kind = fields.get("kind").and_then(Value::as_str);
    let serves = kind == Some("store-keys") || kind == Some("unseal") && has_data;
    let missing = match fields.get("record").and_then(Value::as_str) {
        Some("started") => vec![("server", json!(""))],
        Some("resumed") => vec![("cleanup", json!(false))],
        Some("confirmed") => vec![("approved_by", json!(""))],
        Some("rolling-back") => vec![("why", json!(""))],
        Some("intent" | "result") => vec![("facts", json!({})), ("serves_clients", json!(serves))],
        _ => Vec::new(),
    };
    for (field, value) in missing {
        fields.entry(field).or_insert(value);
    }
    for (pointer, names) in FIELDS.into_iter().filter(|_| has_earlier_facts) {
        if let Some(Value::Object(fields)) = record.pointer_mut(pointer) {
            rename(fields, names);
        }
    }
    translate_sentences(record);
    if record["facts"]["snapshot"]["audited"] == false
        && let Some(Value::Object(source)) = record.pointer_mut("/facts/source")
    {
        source.insert("without_audit".to_owned(), true.into());
    }
}

/// Adds the fields that releases up to bc671fc0 had only in a sentence.
fn translate_sentences(record: &mut Value) {
    let hint = "Nothing is lost: `baoctl rollback` returns to the old storage";
    if record["record"] == "stopped"
        && record["message"]
            .as_str()
            .is_some_and(|it| it.contains(hint))
    {
        record["needs_rollback"] = true.into();
    }
    if record["kind"] == "write-repository"
        && record["summary"] == "the repository has it"
        && let Some(Value::Object(facts)) = record.get_mut("facts")
    {
        facts.insert("in-repository".to_owned(), true.into());
    }
}

/// Translates `local.json`, which describes the servers of a rehearsal.
pub fn translate_topology(topology: &mut Value) {
    let history = topology.get_mut("history").and_then(Value::as_array_mut);
    for applied in history
        .into_iter()
        .flatten()
        .filter_map(Value::as_object_mut)
    {
        rename(applied, &[("flip", "switch")]);
        if let Some(Value::Object(switch)) = applied.get_mut("switch") {
            rename(switch, &[("apart", "isolated")]);
        }
    }
}

/// Drops the byte order mark that releases up to 62831938 recorded with a runbook.
pub fn translate_runbook_start(text: &str) -> &str {
    text.trim_start_matches('\u{feff}')
}

/// Returns a runbook with today's names, each on its line; `None` if it has no earlier one.
pub fn translate_runbook(text: &str) -> Option<String> {
    rename_in_runbook(text, &serde_saphyr::from_str(text).ok()?, ACTIONS)
}

/// Gives a runbook with `plan-overwrite` its own actions; `None` if it has none of a repair.
pub fn translate_overwrite(text: &str) -> Option<String> {
    const MARKER: &str = "plan-overwrite";
    let runbook: Value = serde_saphyr::from_str(text.contains(MARKER).then_some(text)?).ok()?;
    let steps = runbook["steps"].as_array()?.iter();
    let mut actions = steps.filter_map(|it| it["actions"].as_array()).flatten();
    let overwrites = actions.any(|it| it == MARKER || it.get(MARKER).is_some());
    rename_in_runbook(text, overwrites.then_some(&runbook)?, OF_OVERWRITE)
}

/// Returns today's name of a built-in runbook. Any other name stays.
pub fn translate_runbook_name(name: &str) -> &str {
    find(RUNBOOKS, name).unwrap_or(name)
}

/// Finds a step by any of its names. `steps` has the id of each, with the kinds of its actions.
pub fn find_step(name: &str, steps: &[(&str, Vec<&str>)]) -> Option<usize> {
    let by_id = |id: &str| steps.iter().position(|it| it.0 == id);
    let by_action = |kind: &str| steps.iter().position(|it| it.1.contains(&kind));
    let pairs = STEPS
        .iter()
        .flat_map(|&(one, other)| [(one, other), (other, one)]);
    let others = pairs.filter(|it| it.0 == name).map(|it| it.1);
    let mut kinds = STEPS_BY_ACTION.iter().filter(|it| it.0 == name);
    let found = [name].into_iter().chain(others).find_map(by_id);
    found.or_else(|| kinds.find_map(|it| by_action(it.1)))
}

/// Lists the names of steps that [`find_step`] knows beside those of a runbook.
pub fn list_step_names() -> impl Iterator<Item = &'static str> {
    let of_actions = STEPS_BY_ACTION.iter().map(|it| it.0);
    STEPS.iter().map(|it| it.1).chain(of_actions)
}

/// Returns the name of the manual step that a `part` stands for.
pub fn translate_part(part: &str) -> Option<&'static str> {
    find(PARTS, part)
}

fn rename_in_runbook(text: &str, runbook: &Value, actions: &Names) -> Option<String> {
    let document = Document::new(text).ok()?;
    let mut changes = Vec::new();
    for (step, it) in runbook["steps"].as_array()?.iter().enumerate() {
        for (index, action) in it["actions"].as_array().into_iter().flatten().enumerate() {
            let mut change = |path: &[&str], is_key: bool, name: Option<&'static str>| {
                // Each query reads the whole list of actions.
                if name.is_none() || changes.len() >= MAX_CHANGES {
                    return;
                }
                let mut route = vec!["steps".into(), step.into(), "actions".into(), index.into()];
                route.extend(path.iter().copied().map(Component::from));
                let route = route.into();
                let found = if is_key {
                    document.query_key_only(&route).ok()
                } else {
                    document.query_exact(&route).ok().flatten()
                };
                changes.extend(found.map(|it| it.location.byte_span).zip(name));
            };
            change(&[], false, action.as_str().and_then(|it| find(actions, it)));
            for (kind, parameters) in action.as_object().into_iter().flatten() {
                change(&[kind], true, find(actions, kind));
                for name in parameters.as_object().into_iter().flat_map(Map::keys) {
                    change(&[kind, name], true, find(PARAMETERS, name));
                }
                let key = (parameters["key"] == TEMPORARY).then_some("temporary");
                change(&[kind, "key"], false, key);
            }
        }
    }
    if changes.is_empty() {
        return None;
    }
    // An alias has the place of its anchor.
    changes.sort_unstable();
    changes.dedup();
    let mut text = text.to_owned();
    for ((start, end), name) in changes.into_iter().rev() {
        text.get(start..end)?;
        text.replace_range(start..end, name);
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_topology_keeps_its_isolated_switch() {
        let mut topology = json!({"history": [{"flip": null}, {"flip": {"apart": true}}]});
        translate_topology(&mut topology);
        let history = json!([{"switch": null}, {"switch": {"isolated": true}}]);
        assert_eq!(topology["history"], history);
    }

    #[test]
    fn earlier_sentences_become_fields() {
        let message = "the seal failed. Nothing is lost: `baoctl rollback` returns to the old storage with its current data";
        for (message, needs_rollback) in [(message, json!(true)), ("it failed", Value::Null)] {
            let mut record = json!({"record": "stopped", "message": message});
            translate_record(&mut record, |_| false);
            assert_eq!(record["needs_rollback"], needs_rollback);
        }
        let mut record = json!({"record": "result", "kind": "write-repository", "summary": "the repository has it"});
        translate_record(&mut record, |_| false);
        assert_eq!(record["facts"], json!({"in-repository": true}));
    }

    #[test]
    fn actions_of_a_repair_are_renamed_only_in_an_overwrite() {
        let runbook = |first: &str, second: &str, third: &str| {
            format!(
                "# plan-overwrite\nsteps:\n- actions:\n  - {first}\n  - {second}\n  - {third}: {{}}\n"
            )
        };
        for marker in ["plan-overwrite", "plan-overwrite: {}"] {
            assert_eq!(
                translate_overwrite(&runbook(marker, "save-stores", "recover-quorum")),
                Some(runbook(marker, "save-last-writes", "replace-stores"))
            );
        }
        assert_eq!(
            translate_overwrite(&runbook("plan-repair", "save-stores", "recover-quorum")),
            None
        );
        for (started, kind) in [
            ("give-up-data", "replace-stores"),
            ("plan-repair", "recover-quorum"),
        ] {
            let mut record = json!({"record": "intent", "kind": "recover-quorum"});
            translate_record(&mut record, |it| it == started);
            assert_eq!(record["kind"], kind);
        }
    }

    #[test]
    fn step_is_found_by_each_of_its_names() {
        let steps = |ids: [&'static str; 3], kind| {
            ids.map(|id| (id, vec![if id == "init" { kind } else { "" }]))
        };
        let today = steps(["snapshot", "init", "land"], "write-store");
        let found = ["backup", "check", "migrate", "finish", "init", "switch"]
            .map(|it| find_step(it, &today));
        assert_eq!(found, [Some(0), Some(0), Some(1), Some(2), Some(1), None]);
        let recorded = steps(["backup", "init", "finish"], "init");
        let found = ["snapshot", "land", "migrate", "check"].map(|it| find_step(it, &recorded));
        assert_eq!(found, [Some(0), Some(2), None, None]);
    }

    #[test]
    fn earlier_comparison_keeps_its_counts() {
        let mut record = json!({"record": "result", "facts": {"compared": {"by_leader": 1}}});
        translate_record(&mut record, |_| false);
        assert_eq!(
            record["facts"],
            json!({"entry-comparison": {"by_voter": 1}})
        );
    }
}
