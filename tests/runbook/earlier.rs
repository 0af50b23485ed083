//! Runbooks and step names of release 565e4f8.

use baoctl_actions::action::{ActionSpec, DeclaredImpact};
use baoctl_actions::operation::kind_of;
use baoctl_actions::runbook::{Loaded, ManualStep};
use baoctl_checks::contract::RunKind;
use baoctl_core::journal::State;
use baoctl_engine::StepRange;
use baoctl_testkit::released as fixtures;

fn read(name: &str) -> String {
    String::from_utf8(fixtures::read_file(&format!(
        "565e4f8/runbooks/{name}.yaml"
    )))
    .unwrap()
}

#[test]
fn earlier_built_in_runbooks_are_valid_and_keep_their_meaning() {
    for (name, kind) in [
        ("migrate-raft", RunKind::Migrate),
        ("migrate-raft-fast", RunKind::Migrate),
        ("operator-migrate", RunKind::Migrate),
        ("reseed", RunKind::Reseed),
        ("restore-snapshot", RunKind::Restore),
    ] {
        let text = read(name);
        let loaded = Loaded::parse(&text, name, None).unwrap();
        assert_eq!((kind_of(&loaded.runbook), &loaded.text), (kind, &text));
        assert_eq!(loaded.warnings, []);
        assert_eq!(
            loaded.runbook.step("land").unwrap().manual,
            [ManualStep::UpdateGit]
        );
    }
}

#[test]
fn only_names_are_translated_and_errors_keep_their_lines() {
    let own = "      - \"prove\"
      - command: {title: prove, run: [flip, 010, throwaway], effect: read}
      - pause:
          say: 'effect: prove'
";
    let text = read("migrate-raft").replace("      - prove: {}\n", own);
    let runbook = Loaded::parse(&text, "r.yaml", None).unwrap().runbook;
    let [_, trial, command, pause] = &runbook.step("record-keys").unwrap().actions[..] else {
        panic!("{runbook:?}");
    };
    assert_eq!(*trial, ActionSpec::TrialRestore {});
    assert!(
        matches!(command, ActionSpec::Command { title, run, impact: DeclaredImpact::Read, .. }
        if title == "prove" && *run == ["flip", "010", "throwaway"])
    );
    assert!(matches!(pause, ActionSpec::Pause { question, .. } if question == "effect: prove"));

    let text = text.replace("- join: {}", "- jion: {}");
    let line = text.lines().position(|it| it.contains("jion")).unwrap() + 1;
    let error = Loaded::parse(&text, "r.yaml", None)
        .unwrap_err()
        .to_string();
    assert!(
        error.starts_with(&format!("r.yaml:{line}:")) && !error.contains("prove"),
        "{error}"
    );
}

#[test]
fn steps_have_the_names_of_the_source_runbook_too() {
    for name in ["migrate-raft", "restore-snapshot"] {
        let plan = baoctl::plan::of_runbook(&Loaded::named(name).unwrap().runbook);
        for (step, index) in [
            ("snapshot", 0),
            ("record-keys", 1),
            ("apply", 2),
            ("land", 8),
        ] {
            let range = StepRange {
                from: Some("snapshot".to_owned()),
                until: Some(step.to_owned()),
            };
            assert_eq!(
                range.find_steps(&plan, &State::default()).unwrap(),
                0..=index
            );
        }
    }
}
