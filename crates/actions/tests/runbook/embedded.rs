//! The built-in runbooks and the schema.

use baoctl_actions::operation::kind_of;
use baoctl_actions::runbook::{EMBEDDED, Error, Loaded, Runbook, Step, diff, schema};
use baoctl_core::journal::RunbookText;
use baoctl_core::model::Impact;

#[test]
fn built_in_runbooks_match_their_snapshots() {
    for (name, text) in EMBEDDED {
        let loaded = Loaded::resolve(name).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(loaded.runbook.name, name);
        assert_eq!(loaded.text, text);
        let unnamed = Runbook {
            operation: None,
            ..loaded.runbook.clone()
        };
        assert_eq!(loaded.runbook.operation, Some(kind_of(&unnamed)));
        // `bao operator migrate` and a join need no `init` and no restore.
        let first_once = text.contains("- init: {}").then_some("init");
        let is_once = |step: &&Step| step.actions.iter().any(|it| it.impact() == Impact::Once);
        let found = loaded.runbook.steps.iter().find(is_once);
        assert_eq!(found.map(|step| step.id.as_str()), first_once);
        insta::assert_debug_snapshot!(name, loaded.runbook);
        let recorded = RunbookText::from(&loaded);
        assert_eq!(Loaded::recorded(&recorded).unwrap(), loaded);
    }
}

#[test]
fn migrate_raft_has_the_documented_steps() {
    let runbook = Loaded::named("migrate-raft").unwrap().runbook;
    let ids: Vec<&str> = runbook.steps.iter().map(|step| step.id.as_str()).collect();
    let expected = [
        "snapshot",
        "record-keys",
        "apply",
        "init",
        "join",
        "unseal",
        "restore",
        "verify",
        "land",
    ];
    assert_eq!(ids, expected);
    assert_eq!(runbook.position("verify"), Some(7));
    assert_eq!(runbook.position("nowhere"), None);
}

#[test]
fn unknown_runbook_is_refused_with_a_suggestion() {
    let error = Loaded::resolve("migrate-raf").unwrap_err();
    insta::assert_snapshot!(error, @"unknown runbook `migrate-raf`, did you mean `migrate-raft`? (built in: migrate-raft, migrate-by-restore, operator-migrate, restore-snapshot, reseed, migrate-vault, migrate-host, scale, join-host, restore-direct, migrate-seal, rotate-keys, upgrade, restart, repair, restore-host, restore-over, schedule-backups; a file needs a path such as `./migrate-raf.yaml`)");
    assert!(matches!(
        Loaded::resolve("./missing.yaml"),
        Err(Error::Read { .. })
    ));
}

/// A later version may have stricter rules. A run must still be resumed and rolled back.
#[test]
fn recorded_runbook_is_accepted_despite_stricter_rules() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("mine.yaml");
    let text = EMBEDDED[0].1.replace("      - stash-unseal-key: {}\n", "");
    std::fs::write(&path, &text).unwrap();
    assert!(matches!(Loaded::file(&path), Err(Error::Invalid(_))));
    let recorded = RunbookText {
        name: "mine".to_owned(),
        file: Some(path.clone()),
        sha256: String::new(),
        text,
    };
    assert_eq!(Loaded::recorded(&recorded).unwrap().runbook.steps.len(), 9);
    assert!(Loaded::is_unchanged(&recorded));
    std::fs::write(&path, "version: 1").unwrap();
    assert!(!Loaded::is_unchanged(&recorded));
}

/// `--voters` changes the run, not the file.
#[test]
fn run_with_other_voters_keeps_them_when_its_file_is_read_again() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("mine.yaml");
    std::fs::write(&path, EMBEDDED[0].1).unwrap();
    let single = Loaded::file(&path).unwrap().with_voters(1).unwrap();
    let recorded = RunbookText::from(&single);
    assert!(Loaded::is_unchanged(&recorded));
    assert_eq!(Loaded::reload(&path, &recorded).unwrap(), single);
    let edited = EMBEDDED[0].1.replace("title: File", "title: My file");
    std::fs::write(&path, edited).unwrap();
    assert!(!Loaded::is_unchanged(&recorded));
    let reloaded = Loaded::reload(&path, &recorded).unwrap();
    assert_eq!(reloaded.runbook.replicas, 1);
    assert!(reloaded.runbook.title.starts_with("My file"));
}

#[test]
fn runbook_file_is_loaded_by_path() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("mine.yaml");
    std::fs::write(&path, EMBEDDED[0].1).unwrap();
    let loaded = Loaded::resolve(path.to_str().unwrap()).unwrap();
    assert_eq!(loaded.file.as_deref(), Some(path.as_path()));
    assert_eq!(loaded.sha256.len(), 64);
}

/// `UPDATE=1` writes the schema.
#[test]
fn committed_schema_matches_the_model() {
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../docs/runbook.schema.json"
    );
    let mut now = serde_json::to_string_pretty(&schema()).unwrap();
    now.push('\n');
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(path, &now).unwrap();
    }
    let committed = std::fs::read_to_string(path).unwrap();
    assert!(
        serde_json::from_str::<serde_json::Value>(&committed).unwrap() == schema(),
        "run with UPDATE=1:\n{}",
        diff(&committed, &now)
    );
}

#[test]
fn diff_shows_changed_lines() {
    let old = EMBEDDED[0].1;
    let new = old.replace("- back-up: {}", "- back-up");
    let shown = diff(old, &new);
    assert!(shown.contains("\n-      - back-up: {}\n+      - back-up\n"));
    assert_eq!(diff(old, old), "");
}
