//! A run of each operation that 62831938 began or finished.

use super::*;

/// The storage, and the value of `shop/1`.
type Served = (&'static str, &'static str);

const OLD: Served = ("file", "secret 1");
const MOVED: Served = ("raft", "secret 1");
const LATER: Served = ("raft", "on raft");

impl ReleasedRun {
    /// Starts the servers that ran when the run was recorded.
    fn start_recorded(name: &'static str, state: &str) -> Self {
        if state == "midway" && name.ends_with("/upgrade") {
            return rolling::start_upgrade_midway(name);
        }
        let is_stopped = ["overwrite", "repair"].contains(&fixtures::strip_archive(name));
        if is_stopped && state == "midway" {
            return Self::unpack(name, state);
        }
        Self::start(name, state)
    }

    #[track_caller]
    fn succeed(&self, args: &[&str]) {
        self.run(args).expect_code(0);
    }

    #[track_caller]
    fn clean_up_and_expect(&self, (storage, value): Served) {
        self.target.run(&["report"]).expect_words(&["**Done.**"]);
        self.succeed(&["cleanup", "--grace=0s"]);
        if self.name != "reseed" {
            self.assert_serves(storage, value);
        }
    }

    #[track_caller]
    fn roll_back_and_expect(&self, before: Option<Served>) {
        if self.name == "upgrade" {
            self.configure("bao", json!(work::bao()));
        }
        let flags = match self.name {
            "migrate-seal" | "repair" => &[][..],
            _ => &["--lose-writes"],
        };
        self.succeed(&[&["rollback"], flags].concat());
        let report = self.target.run(&["report"]);
        report.expect_words(&["**Rolled back:**"]);
        if let Some((storage, value)) = before {
            self.assert_serves(storage, value);
        }
    }
}

/// Ends a run in each way that it offers. `before` is `None` where no server served.
fn continue_run(name: &'static str, before: Option<Served>, after: Served) {
    let start = |state| ReleasedRun::start_recorded(name, state);
    let run = start("midway");
    run.succeed(&["resume"]);
    run.clean_up_and_expect(after);
    drop(run);
    start("finished").clean_up_and_expect(after);
    // New shares are valid for good, and the others have nothing to return to.
    let states = match fixtures::strip_archive(name) {
        "rotate-keys" => &[][..],
        "restore" | "repair" => &["midway"],
        _ => &["midway", "finished"],
    };
    for state in states {
        start(state).roll_back_and_expect(before);
    }
}

macro_rules! recorded {
    ($($module:ident: $name:literal, $before:expr, $after:expr;)+) => {$(
        mod $module {
            use super::*;

            #[test]
            fn full_released_run_resumes_rolls_back_and_cleans_up() {
                continue_run(concat!("62831938/", $name), $before, $after);
            }
        }
    )+};
}

recorded! {
    migrate_raft: "migrate-raft", Some(OLD), MOVED;
    migrate_raft_direct: "migrate-raft-direct", Some(OLD), MOVED;
    migrate_seal: "migrate-seal", Some(MOVED), MOVED;
    overwrite: "overwrite", Some(LATER), MOVED;
    own_runbook: "own-runbook", Some(OLD), MOVED;
    repair: "repair", None, LATER;
    rescue: "rescue", Some(("pebbledb", "of the other cluster")), MOVED;
    reseed: "reseed", Some(OLD), MOVED;
    restore: "restore", None, MOVED;
    rotate_keys: "rotate-keys", None, MOVED;
    scale: "scale", Some(MOVED), MOVED;
    upgrade: "upgrade", Some(MOVED), MOVED;
}
