//! The journals that a released version wrote.
#![allow(clippy::unwrap_used, reason = "it is all test")]

use baoctl::report::format_report;
use baoctl_core::files::hash_file;
use baoctl_testkit::released as fixtures;

const RUNS: &[&str] = &[
    "54513589/config",
    "54513589/hooks",
    "54513589/migrate-raft",
    "54513589/migrate-raft-direct",
    "54513589/migrate-raft-fast",
    "54513589/namespaces",
    "54513589/operator-migrate",
    "54513589/restore",
    "565e4f8/migrate-raft",
    "565e4f8/migrate-raft-fast",
    "565e4f8/operator-migrate",
    "565e4f8/reseed",
    "565e4f8/restore-snapshot",
    "62831938/kubernetes",
    "62831938/migrate-host",
    "62831938/migrate-raft",
    "62831938/migrate-raft-direct",
    "62831938/overwrite",
    "62831938/own-runbook",
    "62831938/repair",
    "62831938/rescue",
    "62831938/reseed",
    "62831938/restore",
    "62831938/scale",
    "7e6908ac/auto-unseal",
    "7e6908ac/kubernetes",
    "7e6908ac/migrate-raft-direct",
    "a1a95bef/repair",
    "join-host",
    "migrate-host",
    "migrate-raft",
    "migrate-raft-fast",
    "migrate-vault",
    "operator-migrate",
    "rescue-replaced",
    "rescue-stopped",
    "reseed",
    "restore-snapshot",
    "scale",
];

/// Runs that copy no data, and so compare none.
const ROLLING_RUNS: &[&str] = &[
    "54513589/restart",
    "62831938/migrate-seal",
    "62831938/rotate-keys",
    "62831938/upgrade",
    "7e6908ac/migrate-seal",
    "7e6908ac/migrate-seal-back",
    "7e6908ac/rotate-keys",
    "7e6908ac/upgrade",
    "a1a95bef/chain",
];

#[test]
fn released_runs_are_never_recorded_again() {
    assert_eq!(
        hash_file(fixtures::ARCHIVE.as_ref()).unwrap(),
        "7954bbf5f7eddc0ef532301474dae19571384fed814b664689e84a492fae2f26",
        "users have such files: change the program, not the archive"
    );
    assert_eq!(
        hash_file(fixtures::EARLIER.as_ref()).unwrap(),
        "e8d5c4fc073f3d22412cfa5f8cfa028c749d2b377ad15ece4ad6467e25746dce"
    );
    assert_eq!(
        hash_file(fixtures::ROLLING.as_ref()).unwrap(),
        "3396977cd3ed31a5df5d9d5127dbcf1c537853c7ffdaa9b0d4e42363f9f93e6f"
    );
    assert_eq!(
        hash_file(fixtures::CHAINS.as_ref()).unwrap(),
        "381263e7c182ec63eb4119f6e6e2a4101ea4edf27a6e855fb73a574966779c95"
    );
    assert_eq!(
        hash_file(fixtures::OPERATIONS.as_ref()).unwrap(),
        "8306d0c2bd24c31486320964b6b4f1946976bdb3b2d5671a601e2b03d9bf6da0"
    );
    assert_eq!(
        hash_file(fixtures::ROUTES.as_ref()).unwrap(),
        "3346d611969178e6ffc76ee3b5ca916f6312e4da6c28f54851d2871ed3ef39ac"
    );
    assert_eq!(
        hash_file(fixtures::ISOLATED.as_ref()).unwrap(),
        "8e32daa8e1f6b3de0691ddb016104cc8f8773b6a34fc73e3d0854de419bc11ee"
    );
    assert_eq!(
        hash_file(fixtures::SCHEDULES.as_ref()).unwrap(),
        "150143bab179e353aa645640331447298a5e87d7cc7228eedbe553b361e3baa2"
    );
}

/// Returns the report of a recorded journal, and the one that its release wrote, if any.
fn read_reports(name: &str) -> (String, String) {
    let (files, directory) = (fixtures::read(name), tempfile::tempdir().unwrap());
    let mut files = tar::Archive::new(files.as_slice());
    for mut file in files.entries().unwrap().map(Result::unwrap) {
        let path = file.path().unwrap().into_owned();
        if path.ends_with("run/journal.jsonl") || path.ends_with("run/report.md") {
            file.unpack(directory.path().join(path.file_name().unwrap()))
                .unwrap();
        }
    }
    let recorded = std::fs::read_to_string(directory.path().join("report.md"));
    let report = format_report(&directory.path().join("journal.jsonl")).unwrap();
    (report, recorded.unwrap_or_default())
}

#[test]
fn report_has_the_tasks_that_the_release_named() {
    let mut count = 0;
    let names = RUNS.iter().chain(ROLLING_RUNS);
    for name in names.filter(|it| it.starts_with("62831938/") || it.starts_with("54513589/")) {
        let (report, recorded) = read_reports(&format!("{name}.finished"));
        for task in recorded.lines().filter(|it| it.starts_with("- to do: ")) {
            // The rest has commands and hints, which may get better.
            let start: String = task.replace("\\`", "`").chars().take(40).collect();
            assert!(report.contains(&start), "{name} lacks `{task}`: {report}");
            count += 1;
        }
    }
    assert!(count >= 12, "{count} tasks");
}

#[test]
fn golden_journal_with_the_earlier_names_reads_back() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("journal.jsonl");
    std::fs::write(&path, fixtures::read_file("565e4f8/journal-v1.jsonl")).unwrap();
    assert_eq!(baoctl_core::journal::records(&path).unwrap().len(), 14);
    let state = baoctl_core::journal::read(&path).unwrap();
    assert!(state.ended_at().is_some() && state.is_confirmed("apply", "type n"));
}

#[test]
fn each_released_journal_gives_its_report() {
    for name in RUNS.iter().chain(ROLLING_RUNS) {
        for (state, outcome) in [("midway", "had not ended"), ("finished", "**Done.**")] {
            let (report, _) = read_reports(&format!("{name}.{state}"));
            assert!(report.contains(outcome), "{name}: {report}");
            let has_copy = !name.ends_with("reseed") && !ROLLING_RUNS.contains(name);
            let is_compared = state == "finished" && has_copy;
            assert_eq!(report.contains("| missing | 0 |"), is_compared, "{report}");
        }
    }
}
