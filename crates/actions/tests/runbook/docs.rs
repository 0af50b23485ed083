//! The documentation of runbooks matches the code.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use baoctl_actions::runbook::{Loaded, schema};
use baoctl_core::model::Impact;

fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../docs")
        .join(name)
}

fn text(name: &str) -> String {
    std::fs::read_to_string(path(name)).unwrap()
}

fn example() -> Loaded {
    Loaded::file(&path("examples/with-change-record.yaml")).unwrap()
}

#[test]
fn documentation_lists_every_action_with_its_parameters() {
    let format = text("runbook-format.md");
    let schema = schema();
    let forms = schema.pointer("/$defs/ActionSpec/oneOf").unwrap();
    let mut kinds = 0;
    for form in forms.as_array().unwrap() {
        let Some(properties) = form["properties"].as_object() else {
            continue;
        };
        let (kind, parameters) = properties.iter().next().unwrap();
        let row = format
            .lines()
            .find(|line| line.starts_with(&format!("| `{kind}` |")));
        let row = row.unwrap_or_else(|| panic!("`{kind}` is not in docs/runbook-format.md"));
        let named: Vec<&str> = row.split('|').collect();
        let fields = parameters["properties"].as_object();
        for field in fields.into_iter().flat_map(|it| it.keys()) {
            assert!(named[2].contains(&format!("`{field}`")), "{kind}: {field}");
        }
        kinds += 1;
    }
    assert!(kinds > 20);
}

#[test]
fn documentation_states_the_impact_of_each_action() {
    let files = std::fs::read_dir(path("../runbooks")).unwrap();
    let books: Vec<_> = files
        .map(|it| Loaded::file(&it.unwrap().path()).unwrap())
        .collect();
    let impacts: BTreeMap<&str, Impact> = books
        .iter()
        .flat_map(|book| &book.runbook.steps)
        .flat_map(|step| &step.actions)
        .map(|action| (action.kind(), action.impact()))
        .collect();
    let format = text("runbook-format.md");
    let (_, actions) = format.split_once("\n## Actions\n").unwrap();
    for (kind, impact) in impacts {
        let row = actions
            .lines()
            .find(|line| line.starts_with(&format!("| `{kind}` |")));
        let told = row.unwrap().split('|').nth(3).unwrap().trim();
        let word = match impact {
            Impact::Read => "read",
            Impact::Change => "change",
            Impact::Outage => "outage",
            Impact::Once => "once",
        };
        assert!(told.starts_with(word), "{kind}: {told} is not {word}");
    }
}

#[test]
fn documented_steps_match_the_example() {
    let page = text("guide/write-a-runbook.md");
    let whole = text("examples/with-change-record.yaml") + &text("examples/our-cutover.yaml");
    let shown: Vec<&str> = page
        .split("```yaml\n")
        .skip(1)
        .map(|rest| rest.split("```").next().unwrap())
        .collect();
    assert_eq!(shown.len(), 3);
    for yaml in shown {
        assert!(whole.contains(yaml), "not in the example:\n{yaml}");
    }
}

#[test]
fn example_has_the_steps_of_migrate_raft() {
    let example = example();
    assert_eq!(example.warnings, []);
    assert_eq!(
        example.runbook.steps,
        Loaded::named("migrate-raft").unwrap().runbook.steps
    );
}
