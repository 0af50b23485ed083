//! Messages about wrong runbooks, with their positions.

use baoctl_actions::runbook::{EMBEDDED, Loaded, Result, Runbook};

const WHOLE: &str = EMBEDDED[1].1;
const FAST: &str = include_str!("restore-first.yaml");
const OFFLINE: &str = EMBEDDED[2].1;
const RESEED: &str = EMBEDDED[4].1;

pub fn parse(text: &str) -> Result<Runbook> {
    Ok(Loaded::parse(text, "r.yaml", None)?.runbook)
}

/// Returns the findings about a built-in runbook with these replacements.
fn found(base: &str, changes: &[(&str, &str)]) -> String {
    let mut text = base.to_owned();
    for (from, to) in changes {
        assert!(text.contains(from), "{from:?} is not in the runbook");
        text = text.replacen(from, to, 1);
    }
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("r.yaml");
    std::fs::write(&path, text).unwrap();
    let found = match Loaded::file(&path) {
        Ok(loaded) => {
            let warnings: Vec<String> = loaded.warnings.iter().map(ToString::to_string).collect();
            warnings.join("\n")
        }
        Err(error) => error.to_string(),
    };
    found.replace(path.to_str().unwrap(), "r.yaml")
}

fn refused(base: &str, changes: &[(&str, &str)]) -> String {
    let found = found(base, changes);
    let refused = found.lines().any(|line| !line.contains(" warning: "));
    assert!(refused, "{changes:?} is accepted: {found}");
    found
}

#[test]
fn numbers_and_booleans_in_quotes_mean_the_same() {
    let text = FAST.replace("version: 1", "version: \"1\"");
    let text = text.replace("replicas: 3", "replicas: '3'");
    let text = text.replace("include-raft-tls: true", "include-raft-tls: \"true\"");
    assert!(text.contains("\"true\"") && text.contains("'3'"));
    assert_eq!(parse(&text).unwrap(), parse(FAST).unwrap());
}

#[test]
fn ill_typed_runbooks_are_refused_with_their_position() {
    let cases: &[(&str, &str)] = &[
        ("version: 1", "version: 2\nlater: true"),
        ("version: 1\n", ""),
        ("version: 1", "version: one"),
        ("replicas: 3", "replicas: many"),
        ("replicas: 3\n", ""),
        ("title: Resume", "titel: Resume"),
        ("- trial-restore: {}", "- trial-restor: {}"),
        ("- trial-restore: {}", "- trial-restor"),
        ("- trial-restore: {}", "- trial-restore: {deep: true}"),
        ("- trial-restore: {}", "- await-storage"),
        ("- trial-restore: {}", "- trial-restore:"),
        ("- trial-restore: {}", "- 7"),
        ("- trial-restore: {}", "- [restore]"),
        (
            "- trial-restore: {}",
            "- trial-restore: {}\n        join: {}",
        ),
        ("include-raft-tls: true", "include-raft-tls: perhaps"),
        ("include-raft-tls: true", "include-raft-tsl: true"),
        ("back-up-volume]", "back-up-volumes]"),
        ("key: old", "key: oldest"),
        ("name: migrate", "name: [migrate"),
        ("name: migrate", "name: again\nname: migrate"),
        ("name: migrate-by-restore", "name: Migrate_Raft"),
        (
            "title: Resume the Jobs, test backups, and with --repo commit to Git",
            "title: ''",
        ),
        ("      - resume-automation: {}\n", ""),
        (
            "    actions:\n      - resume-automation: {}\n",
            "    actions: []\n",
        ),
        ("id: land", "id: verify"),
        ("id: land", "id: Land"),
        ("id: land", "id: cleanup"),
    ];
    let found: Vec<String> = cases
        .iter()
        .map(|(from, to)| format!("{from:?} -> {to:?}\n{}\n", refused(WHOLE, &[(from, to)])))
        .collect();
    insta::assert_snapshot!(found.join("\n"));
}

#[test]
fn all_type_errors_are_reported_at_once() {
    let found = refused(
        WHOLE,
        &[
            ("replicas: 3", "replicas: many"),
            ("- trial-restore: {}", "- trial-restor: {}"),
            ("include-raft-tls: true", "include-raft-tsl: true"),
            ("    rollback: ", "    rolback: "),
            (
                "title: Resume the Jobs, test backups, and with --repo",
                "titel: Resume the suspended Jobs\n    notes: none",
            ),
            ("key: old", "key: oldest"),
        ],
    );
    insta::assert_snapshot!(found);
}

#[test]
fn dangerous_orders_of_migrate_raft_are_refused() {
    let cases: &[&[(&str, &str)]] = &[
        &[("      - back-up: {}\n", "")],
        &[("      - trial-restore: {}\n", "")],
        &[("      - read-keys: {}\n", "")],
        &[("      - seal-source: {}\n", "")],
        &[
            ("      - seal-source: {}\n", ""),
            (
                "- switch-to-raft:",
                "- seal-source: {}\n      - switch-to-raft:",
            ),
        ],
        &[("      - copy-sealed-data: {include-raft-tls: true}\n", "")],
        &[("include-raft-tls: true", "include-raft-tls: false")],
        &[("      - switch-to-raft: {}\n", "")],
        &[("- switch-to-raft: {}", "- switch-to-raft: {replicas: 2}")],
        &[("      - init: {}\n", "")],
        &[("- init: {}", "- init: {}\n      - init: {}")],
        &[("rewind-to: init", "rewind-to: apply")],
        &[("rewind-to: init", "rewind-to: innit")],
        &[("rewind-to: init", "rewind-to: join")],
        &[("rewind-to: init", "rewind-to: verify")],
        &[("      - return-unseal-key: {}\n", "")],
        &[("      - stash-unseal-key: {}\n", "")],
        &[("- join: {}", "- return-unseal-key: {}")],
        &[("{members: all, key: old}", "{members: all, key: temporary}")],
        &[(
            "{members: followers, key: temporary}",
            "{members: followers, key: old}",
        )],
        &[("await-voters: {}", "await-voters: {voters: 4}")],
        &[("replicas: 3", "replicas: 0")],
        &[("      - restore: {rewind-to: init}\n", "")],
        &[("      - preflight: {}\n", "")],
        &[
            ("      - preview-switch: {}\n", ""),
            ("      - preview-switch: {}\n", ""),
        ],
        &[("      - write-migration-lock: {}\n", "")],
        &[("      - replace-source: {}\n", "")],
        &[("      - delete-temporary-keys: {}\n", "")],
        &[("      - compare-entries: {}\n", "")],
        &[("      - suspend-automation: {}\n", "")],
        &[("- resume-automation: {}", "- preflight: {}")],
        &[
            ("      - init: {}\n", ""),
            ("- seal-source: {}", "- init: {}\n      - seal-source: {}"),
        ],
        &[
            ("      - delete-temporary-keys: {}\n", ""),
            (
                "- unseal: {members: all",
                "- delete-temporary-keys: {}\n      - unseal: {members: all",
            ),
        ],
        &[
            ("      - return-unseal-key: {}\n", ""),
            ("- restore:", "- return-unseal-key: {}\n      - restore:"),
        ],
        &[
            ("      - switch-to-raft: {}\n", ""),
            (
                "- seal-source: {}",
                "- switch-to-raft: {}\n      - seal-source: {}",
            ),
        ],
        &[("- switch-to-raft: {}", "- switch-to-raft: {replicas: 5}")],
        &[(
            "- switch-to-raft: {}",
            "- switch-to-raft: {}\n      - switch-to-raft: {replicas: 1}",
        )],
        &[
            ("- switch-to-raft: {}", "- switch-to-raft: {replicas: 1}"),
            ("replicas: 3", "replicas: 1"),
            ("await-voters: {}", "await-voters: {voters: 3}"),
        ],
        &[("await-voters: {}", "await-voters: {voters: 5}")],
        &[(
            "- switch-to-raft: {}",
            "- switch-to-raft: {}\n      - preview-switch: {}",
        )],
        &[("storage: raft", "storage: file")],
        &[(
            "      - await-storage",
            "      - write-migration-lock: {}\n      - await-storage",
        )],
        &[(
            "- seal-source: {}",
            "- await-storage: {storage: raft}\n      - seal-source: {}",
        )],
        &[(
            "- seal-source: {}",
            "- join: {}\n      - resume-automation: {}\n      - seal-source: {}",
        )],
    ];
    let found: Vec<String> = cases
        .iter()
        .map(|changes| format!("{changes:?}\n{}\n", refused(WHOLE, changes)))
        .collect();
    insta::assert_snapshot!(found.join("\n"));
}

/// The first list is refused, the second is accepted with a warning.
#[test]
fn wrong_commands_and_pauses_are_refused_or_warned_of() {
    let command =
        |fields: &str| format!("- command: {{title: t, {fields}}}\n      - preflight: {{}}");
    let refusals = [
        command("run: ['true']"),
        command("impact: read"),
        command("run: ['true'], effect: chnage"),
        command("run: ['true'], impact: once"),
        command("run: 'true', impact: read"),
        command("run: [], impact: read"),
        command("run: [' '], impact: read"),
        command("run: ['true'], impact: read, check: ['true']"),
        command("run: ['true'], impact: read, undo: ['true']"),
        command("run: ['true'], impact: read, timeout: 0"),
        command("run: ['true'], impact: read, timeout: 86401"),
        command("run: ['true'], impact: read, timeout: soon"),
        command("run: ['true'], impact: read, timout: 3"),
        "- command: {title: '', run: ['true'], impact: read}\n      - preflight: {}".to_owned(),
        "- pause: {}\n      - preflight: {}".to_owned(),
        "- pause\n      - preflight: {}".to_owned(),
        "- pause: {question: ' '}\n      - preflight: {}".to_owned(),
        "- pause: {question: ok?, skipable: true}\n      - preflight: {}".to_owned(),
        "- pause: {question: ok?}\n      - preflight: {}\n      - pause: {question: ok?}"
            .to_owned(),
    ];
    let own = "{title: t, run: ['true'], impact: change, undo: ['true'], timeout: 7}";
    let behind = |action: &str| {
        let more = format!("{action}\n      - command: {own}\n      - pause: {{question: ok?}}");
        (action.to_owned(), more)
    };
    let warned = [
        (
            "- preflight: {}".to_owned(),
            command("run: [./no-such-program], impact: read"),
        ),
        (
            "- preflight: {}".to_owned(),
            command("run: [no-such-program], impact: read"),
        ),
        (
            "      - compare-configuration: {}\n".to_owned(),
            String::new(),
        ),
        behind("- trial-restore: {}"),
        behind("- seal-source: {}"),
        behind("- init: {}"),
        behind("- compare-entries: {}"),
    ];
    let mut lines: Vec<String> = refusals
        .iter()
        .map(|to| format!("{to:?}\n{}\n", refused(WHOLE, &[("- preflight: {}", to)])))
        .collect();
    for (from, to) in &warned {
        let found = found(WHOLE, &[(from, to)]);
        assert!(
            found.lines().all(|line| line.contains(" warning: ")),
            "{found}"
        );
        lines.push(format!("{to:?}\n{found}\n"));
    }
    insta::assert_snapshot!(lines.join("\n"));
}

#[test]
fn dangerous_orders_of_move_namespaces_are_refused() {
    let moves = "      - move-namespaces: {rewind-to: init}\n";
    let late = "      - return-unseal-key: {}\n";
    let cases: &[&[(&str, &str)]] = &[
        &[(moves, ""), (late, &format!("{late}{moves}"))],
        &[
            (moves, ""),
            ("      - restore:", &format!("{moves}      - restore:")),
        ],
        &[(
            "- move-namespaces: {rewind-to: init}",
            "- move-namespaces: {rewind-to: switch}",
        )],
        &[(
            "- move-namespaces: {rewind-to: init}",
            "- move-namespaces: {}",
        )],
        &[("- switch-to-raft: {replicas: 1}", "- switch-to-raft: {}")],
    ];
    let found: Vec<String> = cases
        .iter()
        .map(|changes| format!("{changes:?}\n{}\n", refused(FAST, changes)))
        .collect();
    insta::assert_snapshot!(found.join("\n"));
}

#[test]
fn dangerous_orders_of_operator_migrate_are_refused() {
    let (migrate, replace) = (
        "      - operator-migrate: {}\n",
        "      - replace-source: {}\n",
    );
    let both = format!("{migrate}{replace}");
    let swapped = format!("{replace}{migrate}");
    let cases: &[&[(&str, &str)]] = &[
        &[(migrate, "")],
        &[(migrate, &format!("{migrate}{migrate}"))],
        &[(&both, &swapped)],
        &[(replace, "")],
        &[("      - switch-to-raft: {replicas: 1}\n", "")],
        &[("      - copy-sealed-data: {}\n", "")],
        &[(
            "- operator-migrate: {}",
            "- init: {}\n      - operator-migrate: {}",
        )],
        &[("      - delete-temporary-keys: {}\n", "")],
        &[("      - compare-entries: {}\n", "")],
    ];
    let found: Vec<String> = cases
        .iter()
        .map(|changes| format!("{changes:?}\n{}\n", refused(OFFLINE, changes)))
        .collect();
    insta::assert_snapshot!(found.join("\n"));
}

#[test]
fn dangerous_orders_of_reseed_are_refused() {
    let (forsake, keep) = ("      - abandon-data: {}\n", "      - store-keys: {}\n");
    let open = "      - unseal: {members: first, key: new}\n";
    let jobs = "{jobs: [vault-config, vault-seed]}";
    let cases: &[&[(&str, &str)]] = &[
        &[(forsake, "")],
        &[(forsake, ""), (keep, &format!("{keep}{forsake}"))],
        &[(keep, "")],
        &[(&format!("{keep}{open}"), &format!("{open}{keep}"))],
        &[("key: new", "key: temporary")],
        &[("key: new", "key: old")],
        &[(
            "      - list-lost-data: {}\n",
            "      - compare-entries: {}\n",
        )],
        &[(
            keep,
            &format!("{keep}      - restore: {{rewind-to: init}}\n"),
        )],
        &[(jobs, "{jobs: []}")],
        &[(jobs, "{jobs: [a], timeout: 0}")],
    ];
    let found: Vec<String> = cases
        .iter()
        .map(|changes| format!("{changes:?}\n{}\n", refused(RESEED, changes)))
        .collect();
    insta::assert_snapshot!(found.join("\n"));
}

#[test]
fn action_without_parameters_may_be_a_plain_word() {
    let whole = parse(WHOLE).unwrap();
    let plain = parse(&WHOLE.replace(": {}", "")).unwrap();
    assert_eq!(plain, whole);
}

/// Without a number, each action has that of the runbook.
#[test]
fn number_of_voters_is_changed_in_one_place() {
    for (name, text) in EMBEDDED {
        let loaded = Loaded::named(name).unwrap();
        for voters in [1, 3, 5] {
            let Ok(other) = loaded.with_voters(voters) else {
                assert!(
                    ["migrate-host", "restore-host"].contains(&name) && voters > 1,
                    "{name}"
                );
                continue;
            };
            assert_eq!(other.runbook.replicas, voters);
            assert_eq!(other.warnings, loaded.warnings, "{name}");
            let line = |voters: u32| format!("\nreplicas: {voters}\n");
            let expected = text.replace(&line(loaded.runbook.replicas), &line(voters));
            assert_eq!(other.text, expected);
        }
    }
}

#[test]
fn runbook_with_numbers_of_its_own_refuses_other_voters() {
    let own = WHOLE.replace("await-voters: {}", "await-voters: {voters: 3}");
    let loaded = Loaded::parse(&own, "r.yaml", None).unwrap();
    let error = loaded.with_voters(1).unwrap_err().to_string();
    assert!(error.contains("3 voters are impossible"), "{error}");
}

#[test]
fn restore_into_one_member_needs_no_raft_tls_keyring() {
    let bare = FAST.replace("include-raft-tls: true", "include-raft-tls: false");
    assert!(bare != FAST && parse(&bare).is_ok());
}

#[test]
fn written_store_needs_its_trial_before_the_outage() {
    let direct = Loaded::named("migrate-raft").unwrap().text;
    let (trial, write) = ("      - trial-store: {}\n", "      - write-store: {}\n");
    let without = direct.replace(trial, "");
    let late = without.replace(write, &format!("{trial}{write}"));
    for (text, words) in [
        (without, "needs `trial-store` before it"),
        (late, "must come before `seal-source`"),
    ] {
        let error = parse(&text).unwrap_err().to_string();
        assert!(error.contains(words), "{error}");
    }
}

#[test]
fn missing_and_doubled_lines_never_panic() {
    let lines: Vec<&str> = WHOLE.lines().collect();
    for index in 0..lines.len() {
        let mut without = lines.clone();
        without.remove(index);
        let _ = parse(&without.join("\n"));
        let mut doubled = lines.clone();
        doubled.insert(index, lines[index]);
        let _ = parse(&doubled.join("\n"));
        let _ = parse(&lines[..index].join("\n"));
    }
}
