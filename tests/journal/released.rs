//! The journals that a released version wrote.

#[path = "../released/mod.rs"]
mod fixtures;

use baoctl::files::hash_file;
use baoctl::report::format_report;

const RUNS: [&str; 11] = [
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

#[test]
fn released_runs_are_never_recorded_again() {
    assert_eq!(
        hash_file(fixtures::ARCHIVE.as_ref()).unwrap(),
        "7954bbf5f7eddc0ef532301474dae19571384fed814b664689e84a492fae2f26",
        "users have such files: change the program, not the archive"
    );
}

#[test]
fn each_released_journal_gives_its_report() {
    for name in RUNS {
        for (state, outcome) in [("midway", "had not ended"), ("finished", "**Done.**")] {
            let files = fixtures::read(&format!("{name}.{state}"));
            let mut files = tar::Archive::new(files.as_slice());
            let mut files = files.entries().unwrap().map(Result::unwrap);
            let journal = files.find(|it| it.path().unwrap().ends_with("run/journal.jsonl"));
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join("journal.jsonl");
            journal.unwrap().unpack(&path).unwrap();
            let report = format_report(&path).unwrap();
            assert!(report.contains(outcome), "{name}: {report}");
            let is_compared = state == "finished" && name != "reseed";
            assert_eq!(report.contains("| missing | 0 |"), is_compared, "{report}");
        }
    }
}
