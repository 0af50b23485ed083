//! A run of each operation that 62831938 or 54513589 began or finished.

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
        if self.name == "namespaces" {
            // Tables of file storage break a namespace at the second unseal.
            self.open(&self.target.platform().members());
            self.assert_children_serve();
        }
        self.assert_hooks_ran(true);
    }

    /// Asserts what the programs of the run `hooks` have left at its end, or after its rollback.
    #[track_caller]
    fn assert_hooks_ran(&self, is_done: bool) {
        if self.name != "hooks" {
            return;
        }
        let files = fs::read_dir(self.target.work()).unwrap();
        let names = files.map(|it| it.unwrap().file_name().into_string().unwrap());
        let records = names.filter(|it| it.starts_with("change-0"));
        assert_eq!(records.count(), usize::from(is_done));
        let calls = fs::read_to_string(self.file("calls.txt")).unwrap();
        let last = if is_done {
            "after-run"
        } else {
            "after-outage (rollback: true)"
        };
        assert!(calls.lines().last().unwrap().starts_with(last), "{calls}");
    }

    #[track_caller]
    fn roll_back_and_expect(&self, before: Option<Served>) {
        if self.name == "upgrade" {
            self.configure("bao", json!(work::bao()));
        }
        let flags = match self.name {
            "migrate-seal" | "repair" | "restart" => &[][..],
            _ => &["--lose-writes"],
        };
        self.succeed(&[&["rollback"], flags].concat());
        let report = self.target.run(&["report"]);
        report.expect_words(&["**Rolled back:**"]);
        if let Some((storage, value)) = before {
            self.assert_serves(storage, value);
        }
        if self.name == "namespaces" {
            self.assert_children_serve();
        }
        self.assert_hooks_ran(false);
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
        "restore" | "repair" | "restart" => &["midway"],
        _ => &["midway", "finished"],
    };
    for state in states {
        start(state).roll_back_and_expect(before);
    }
}

#[test]
fn run_that_has_not_moved_its_child_namespaces_resumes_and_rolls_back() {
    for state in ["initialised", "restored"] {
        let start = || ReleasedRun::unpack("8a86ea01/namespaces", state);
        let run = start();
        run.succeed(&["resume"]);
        let config = fs::read_to_string(run.file("nodes/openbao-0/config.hcl")).unwrap();
        assert!(!config.contains("raw_storage_endpoint"), "{config}");
        run.clean_up_and_expect(MOVED);
        drop(run);
        let run = start();
        run.succeed(&["rollback"]);
        run.assert_serves(OLD.0, OLD.1);
        run.assert_children_serve();
    }
}

macro_rules! recorded {
    ($($module:ident: $name:literal, $before:expr, $after:expr;)+) => {$(
        mod $module {
            use super::*;

            #[test]
            fn full_released_run_resumes_rolls_back_and_cleans_up() {
                continue_run($name, $before, $after);
            }
        }
    )+};
}

recorded! {
    migrate_raft: "62831938/migrate-raft", Some(OLD), MOVED;
    migrate_raft_direct: "62831938/migrate-raft-direct", Some(OLD), MOVED;
    migrate_seal: "62831938/migrate-seal", Some(MOVED), MOVED;
    overwrite: "62831938/overwrite", Some(LATER), MOVED;
    own_runbook: "62831938/own-runbook", Some(OLD), MOVED;
    repair: "62831938/repair", None, LATER;
    rescue: "62831938/rescue", Some(("pebbledb", "of the other cluster")), MOVED;
    reseed: "62831938/reseed", Some(OLD), MOVED;
    restore: "62831938/restore", None, MOVED;
    rotate_keys: "62831938/rotate-keys", None, MOVED;
    scale: "62831938/scale", Some(MOVED), MOVED;
    upgrade: "62831938/upgrade", Some(MOVED), MOVED;
}

mod routes {
    use super::*;

    recorded! {
        hooks: "54513589/hooks", Some(OLD), MOVED;
        migrate_raft: "54513589/migrate-raft", Some(OLD), MOVED;
        migrate_raft_direct: "54513589/migrate-raft-direct", Some(OLD), MOVED;
        migrate_raft_fast: "54513589/migrate-raft-fast", Some(OLD), MOVED;
        namespaces: "54513589/namespaces", Some(OLD), MOVED;
        operator_migrate: "54513589/operator-migrate", Some(OLD), MOVED;
        restart: "54513589/restart", Some(MOVED), MOVED;
        restore: "54513589/restore", None, MOVED;
    }
}
