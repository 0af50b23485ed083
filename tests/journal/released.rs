//! The journals that a released version wrote.

#[path = "../released/mod.rs"]
mod fixtures;

use baoctl::files::hash_file;
use baoctl::report::format_report;

const RUNS: [&str; 20] = [
    "565e4f8/migrate-raft",
    "565e4f8/migrate-raft-fast",
    "565e4f8/operator-migrate",
    "565e4f8/reseed",
    "565e4f8/restore-snapshot",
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
const ROLLING_RUNS: [&str; 5] = [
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
        hash_file(fixtures::SCHEDULES.as_ref()).unwrap(),
        "150143bab179e353aa645640331447298a5e87d7cc7228eedbe553b361e3baa2"
    );
}

#[test]
fn golden_journal_with_the_earlier_names_reads_back() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("journal.jsonl");
    std::fs::write(&path, fixtures::read_file("565e4f8/journal-v1.jsonl")).unwrap();
    assert_eq!(baoctl::journal::records(&path).unwrap().len(), 14);
    let state = baoctl::journal::read(&path).unwrap();
    assert!(state.ended_at().is_some() && state.is_confirmed("apply", "type n"));
}

#[test]
fn each_released_journal_gives_its_report() {
    for name in RUNS.into_iter().chain(ROLLING_RUNS) {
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
            let has_copy = !name.ends_with("reseed") && !ROLLING_RUNS.contains(&name);
            let is_compared = state == "finished" && has_copy;
            assert_eq!(report.contains("| missing | 0 |"), is_compared, "{report}");
        }
    }
}
