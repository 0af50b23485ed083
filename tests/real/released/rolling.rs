//! Runs of `upgrade`, `migrate-seal` and `rotate-keys` that a released version began.

use std::path::Path;

use baoctl_bao::SealStatus;

use super::*;

impl ReleasedRun {
    fn followers(&self) -> Vec<String> {
        let (mut members, leader) = (self.target.platform().members(), self.target.leader());
        members.retain(|it| *it != leader);
        members
    }

    /// Runs a command with the first shares, and expects the outcome in the report.
    #[track_caller]
    fn end(&self, args: &[&str], outcome: &str) {
        let keys = ["--keys-file", &self.file("keys.json")];
        self.run(&[args, &keys].concat()).expect_code(0);
        self.target.run(&["report"]).expect_words(&[outcome]);
    }

    /// Asserts that the data is served, and each member's status, also after a follower's restart.
    #[track_caller]
    fn assert_each(&self, fits: impl Fn(&SealStatus) -> bool) {
        self.assert_serves("raft", "secret 1");
        assert!(self.restart(&self.followers()[0]));
        for member in self.target.platform().members() {
            let status = wait(self.target.node(&member).seal_status()).unwrap();
            let is_settled = !status.sealed && !status.migration;
            assert!(is_settled && fits(&status), "{member}: {status:?}");
        }
    }

    fn remove_snapshots(&self) {
        assert!(fs::exists(self.file("run/backup.snap")).unwrap());
        self.run(&["cleanup", "--grace=0s"]).expect_code(0);
        assert!(!fs::exists(self.file("run/backup.snap")).unwrap());
        self.assert_serves("raft", "secret 1");
    }
}

const DONE: &str = "**Done.**";
const ROLLED_BACK: &str = "**Rolled back:**";

/// Starts the cluster as it was recorded: the old version leads, and the new one follows.
pub(super) fn start_upgrade_midway(name: &'static str) -> ReleasedRun {
    let run = ReleasedRun::start(name, "midway");
    run.configure("bao", json!(pebbledb::bao()));
    run.open(&run.followers());
    run
}

#[test]
fn released_upgrade_resumes_rolls_back_and_cleans_up() {
    let roll_back = |run: ReleasedRun, args: &[&str]| {
        run.configure("bao", json!(work::bao()));
        run.end(args, ROLLED_BACK);
        run.assert_each(|it| it.version == "2.6.2");
    };
    roll_back(start_upgrade_midway("7e6908ac/upgrade"), &["rollback"]);
    let run = start_upgrade_midway("7e6908ac/upgrade");
    run.end(&["resume"], DONE);
    run.assert_each(|it| it.version == "2.7.2");
    run.remove_snapshots();
    drop(run);

    let finished = || ReleasedRun::start("7e6908ac/upgrade", "finished");
    finished().remove_snapshots();
    roll_back(finished(), &["rollback", "--lose-writes"]);
}

/// Starts the cluster as it was recorded: `openbao-1` has restarted, and the others have the old seal.
fn start_seal_midway(name: &'static str) -> ReleasedRun {
    let run = ReleasedRun::unpack(name, "midway");
    let before = fs::read_to_string(run.file("run/settings-before")).unwrap();
    let changed = run.configure("seal", json!(before));
    let file = run.file("run/outdated.json");
    let mut pass: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    for member in [FIRST, "openbao-2"] {
        assert!(run.restart(member));
        // The run knows an outdated member by its process.
        let instance = wait(run.target.platform().instance(member)).unwrap();
        pass[1][member] = json!(instance.unwrap().id);
    }
    fs::write(file, pass.to_string()).unwrap();
    run.target.leader();
    run.configure("seal", changed);
    wait(run.target.platform().restart_server("openbao-1", &armed())).unwrap();
    run
}

fn continue_seal(name: &'static str, old: &str, new: &str) {
    let roll_back = |run: ReleasedRun| {
        run.end(&["rollback"], ROLLED_BACK);
        run.assert_each(|it| it.kind == old);
    };
    roll_back(start_seal_midway(name));
    let run = start_seal_midway(name);
    run.end(&["resume"], DONE);
    run.assert_each(|it| it.kind == new);
    run.remove_snapshots();
    drop(run);

    ReleasedRun::start(name, "finished").remove_snapshots();
    roll_back(ReleasedRun::start(name, "finished"));
}

#[test]
fn full_released_move_to_a_seal_resumes_rolls_back_and_cleans_up() {
    continue_seal("7e6908ac/migrate-seal", "shamir", "static");
}

#[test]
fn full_released_move_to_shares_resumes_rolls_back_and_cleans_up() {
    continue_seal("7e6908ac/migrate-seal-back", "static", "shamir");
}

#[test]
fn released_rotation_resumes_rolls_back_and_cleans_up() {
    let start = |state| ReleasedRun::start("7e6908ac/rotate-keys", state);
    let run = start("midway");
    run.end(&["rollback"], ROLLED_BACK);
    assert!(!fs::exists(run.file("new.json")).unwrap());
    run.assert_each(|it| it.n == 1);
    drop(run);

    // The leader has restarted and forgotten the recorded shares, so the run makes others.
    let run = start("midway");
    run.end(&["resume"], DONE);
    let (stored, keys) = (
        fs::read_to_string(run.file("new.json")).unwrap(),
        run.keys(),
    );
    assert_eq!(keys.shares.len(), 2);
    assert!(
        keys.shares
            .iter()
            .all(|it| stored.contains(it.expose_secret()))
    );
    run.assert_each(|it| it.kind == "shamir");
    run.remove_snapshots();
    drop(run);

    let run = start("finished");
    let refused = run.run(&["rollback"]);
    refused
        .expect_code(5)
        .expect_words(&["never will be again"]);
    run.remove_snapshots();
    assert!(fs::exists(run.file("new.json")).unwrap());
}

/// Writes a keys file with the shares of `new.json` and the token of `keys.json`; returns its path.
fn add_token(recorded: &Path) -> String {
    let read = |name| serde_json::from_slice::<Value>(&fs::read(recorded.join(name)).unwrap());
    let (mut keys, file) = (read("new.json").unwrap(), recorded.join("today.json"));
    keys["root_token"] = read("keys.json").unwrap()["root_token"].take();
    fs::write(&file, keys.to_string()).unwrap();
    file.display().to_string()
}

#[test]
fn released_cluster_with_a_retired_key_is_recognised_and_cured() {
    let run = ReleasedRun::start("7e6908ac/stale-shamir-key", "finished");
    let keys = ["--keys-file", &add_token(&run.target.work())];
    run.run(&[&["scale", "--voters=3"], &keys[..]].concat())
        .expect_code(5)
        .expect_words(&["keys-snapshot", "rotate-keys"]);
    let out = format!("--out={}", run.file("third.json"));
    run.run(
        &[
            &["rotate-keys", "--shares=1", "--threshold=1", &out],
            &keys[..],
        ]
        .concat(),
    )
    .expect_code(0)
    .expect_words(&["today's shares open a snapshot of openbao-0"]);
    let report = run.target.run(&["report"]);
    assert!(
        !report.out.contains("Until then keep the retired shares"),
        "{}",
        report.out
    );
}

#[test]
fn released_snapshots_with_a_retired_key_are_restored() {
    for (name, snapshot) in [
        ("7e6908ac/stale-shamir-key", "nightly.snap"),
        ("7e6908ac/standby-snapshot", "standby.snap"),
    ] {
        let target = TestTarget::new();
        fixtures::unpack(name, "finished", &target.path("recorded"));
        let snapshot = target.path("recorded").join(snapshot).display().to_string();
        let keys = add_token(&target.path("recorded"));
        let from = ["--from-snapshot", &snapshot, "--keys-file", &keys];
        target
            .run(&[&["rehearse", "--voters=1"], &from[..]].concat())
            .expect_code(0)
            .expect_words(&["0 missing"]);
    }
}
