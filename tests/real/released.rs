//! Runs of a released version, continued by this one on their own servers.

mod chains;
mod offline;
mod operations;
mod rolling;

use std::fs::{self, File};

use baoctl_bao::Node;
use baoctl_checks::context::Keys;
use baoctl_platform::SecretName;
use baoctl_platform::prelude::*;
pub use baoctl_testkit::released as fixtures;
use secrecy::ExposeSecret;
use serde_json::{Value, json};

use crate::behaviour::armed;
use crate::exact::call;
use crate::target::{CommandOutput, TestTarget, soon, wait};
use crate::{pebbledb, work};

const FIRST: &str = "openbao-0";

/// A recorded run, whose Raft servers run again.
pub struct ReleasedRun {
    name: &'static str,
    pub target: TestTarget,
    /// The ports are in the Raft stores, so one test at a time uses them.
    _ports: File,
}

impl ReleasedRun {
    /// Unpacks a run, and starts no server.
    fn unpack(name: &'static str, state: &str) -> Self {
        let ports =
            std::env::temp_dir().join(format!("baoctl-released-{}", name.replace('/', "-")));
        // Another user may have left the file, and a lock needs no right to write.
        let ports = File::open(&ports)
            .or_else(|_| File::create(&ports))
            .unwrap();
        ports.lock().unwrap();
        let target = TestTarget::new();
        fixtures::unpack(name, state, &target.work());
        let run = Self {
            name: fixtures::strip_archive(name),
            target,
            _ports: ports,
        };
        let is_newer = ["rescue-stopped", "rescue"].contains(&run.name)
            || (run.name, state) == ("upgrade", "finished");
        let bao = if is_newer { pebbledb::bao } else { work::bao };
        run.configure("bao", json!(bao()));
        run
    }

    /// Unpacks a run, and starts and unseals each member that has Raft files.
    pub fn start(name: &'static str, state: &str) -> Self {
        let run = Self::unpack(name, state);
        let platform = run.target.platform();
        let mut members = platform.members();
        members.retain(|it| wait(platform.volume(it)).unwrap().raft_files);
        run.open(&members);
        run
    }

    /// Restarts and unseals members, and waits until the cluster is healthy.
    fn open(&self, members: &[String]) {
        let opened = members.iter().filter(|it| self.restart(it));
        if opened.count() > 0 {
            let (target, token) = (&self.target, self.keys().token);
            let (path, token) = ("sys/storage/raft/autopilot/state", token.expose_secret());
            soon("healthy cluster", || {
                let (_, state) = target.ask("GET", &target.leader(), path, token, &Value::Null);
                state["data"]["healthy"] == true
            });
        }
    }

    /// Restarts a member, and unseals it with [`Self::keys`]. Returns false if it has no data.
    fn restart(&self, member: &str) -> bool {
        let target = &self.target;
        wait(target.platform().restart_server(member, &armed())).unwrap();
        let status = || wait(target.node(member).seal_status()).unwrap();
        if !status().initialized {
            return false;
        }
        if !status().recovery_seal {
            for share in self.keys().shares {
                let key = json!({"key": share.expose_secret()});
                assert_eq!(target.send("PUT", member, "sys/unseal", "", &key), 200);
            }
        }
        soon("unsealed member", || !status().sealed);
        true
    }

    /// Returns the keys in force: those of a Secret, or else of `new.json` or `keys.json`.
    pub fn keys(&self) -> Keys {
        let in_secret = self.target.keys(SecretName::Unseal);
        let in_secret = in_secret.or_else(|| self.target.keys(SecretName::Temporary));
        in_secret.unwrap_or_else(|| {
            let read = |name| Keys::parse(&fs::read_to_string(self.file(name)).ok()?).ok();
            let first = read("keys.json").unwrap();
            Keys {
                shares: read("new.json").map_or(first.shares, |it| it.shares),
                token: first.token,
            }
        })
    }

    /// Returns the path of a recorded file, such as `keys.json`.
    pub fn file(&self, name: &str) -> String {
        self.target.work().join(name).display().to_string()
    }

    /// Sets a field of `local.json` for the next starts, and returns its earlier value.
    fn configure(&self, field: &str, value: Value) -> Value {
        let file = self.file("local.json");
        let mut release: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
        let earlier = std::mem::replace(&mut release[field], value);
        fs::write(&file, release.to_string()).unwrap();
        earlier
    }

    /// Runs a command, and answers its questions.
    pub fn run(&self, args: &[&str]) -> CommandOutput {
        self.target
            .run(&[args, &["--yes", "--confirm-outage=local"]].concat())
    }

    /// Asserts the leader's storage, and the value of `shop/1`.
    #[track_caller]
    pub fn assert_serves(&self, storage: &str, value: &str) {
        let (target, token) = (&self.target, self.keys().token);
        let status = wait(target.node(FIRST).seal_status()).unwrap();
        assert_eq!(status.storage_type, storage);
        let (leader, token) = (target.leader(), token.expose_secret());
        let (_, secret) = target.ask("GET", &leader, "shop/1", token, &Value::Null);
        assert_eq!(secret["data"]["value"], value);
    }

    /// Asserts that the child namespaces of the runs `namespaces` and `config` serve their secret.
    #[track_caller]
    fn assert_children_serve(&self) {
        let (target, token) = (&self.target, self.keys().token);
        let (leader, token) = (target.leader(), token.expose_secret());
        for path in ["team/shop/1", "team/inner/shop/1"] {
            let (_, secret) = target.ask("GET", &leader, path, token, &Value::Null);
            assert_eq!(secret["data"]["value"], "secret 1", "{path}");
        }
    }

    fn clean_up(&self) {
        self.target.run(&["report"]).expect_words(&["**Done.**"]);
        self.run(&["cleanup", "--grace=0s"]).expect_code(0);
        assert!(
            !wait(self.target.platform().volume(FIRST))
                .unwrap()
                .file_data
        );
        assert!(!self.target.work().join("run/final.snap").exists());
        assert_eq!(
            fs::read_dir(self.target.work().join("secrets"))
                .unwrap()
                .count(),
            1
        );
        if self.name == "reseed" {
            call(
                &self.target,
                "GET",
                "sys/storage/raft/configuration",
                &Value::Null,
            );
        } else {
            self.assert_serves("raft", "secret 1");
        }
    }

    fn roll_back(&self) {
        self.run(&["rollback", "--lose-writes"]).expect_code(0);
        self.target
            .run(&["report"])
            .expect_words(&["**Rolled back:**"]);
        let platform = self.target.platform();
        assert_eq!(wait(platform.instance("openbao-1")).unwrap(), None);
        match self.name {
            "scale" => self.assert_serves("raft", "secret 1"),
            "rescue-replaced" => self.assert_serves("raft", "of the other cluster"),
            "rescue-stopped" | "restore-snapshot" => {
                let volume = wait(platform.volume(FIRST)).unwrap();
                assert!(!volume.raft_files);
                assert_eq!(volume.file_data, self.name == "rescue-stopped");
            }
            _ => self.assert_serves("file", "secret 1"),
        }
    }
}

fn continue_midway(name: &'static str) {
    ReleasedRun::start(name, "midway").roll_back();
    let run = ReleasedRun::start(name, "midway");
    run.run(&["resume"]).expect_code(0);
    run.clean_up();
}

fn continue_finished(name: &'static str) {
    ReleasedRun::start(name, "finished").clean_up();
    let run = ReleasedRun::start(name, "finished");
    if run.name == "restore-snapshot" {
        let refused = run.run(&["rollback", "--lose-writes"]);
        refused.expect_words(&["no old storage to return to"]);
        run.assert_serves("raft", "secret 1");
    } else {
        run.roll_back();
    }
}

macro_rules! released {
    ($($module:ident: $name:literal,)+) => {$(
        mod $module {
            #[test]
            fn released_run_resumes_rolls_back_and_cleans_up() {
                super::continue_midway($name);
                super::continue_finished($name);
            }
        }
    )+};
}

released! {
    auto_unseal: "7e6908ac/auto-unseal",
    full_earlier_migrate_raft: "565e4f8/migrate-raft",
    full_earlier_migrate_raft_fast: "565e4f8/migrate-raft-fast",
    full_earlier_operator_migrate: "565e4f8/operator-migrate",
    full_earlier_reseed: "565e4f8/reseed",
    full_earlier_restore_snapshot: "565e4f8/restore-snapshot",
    migrate_raft: "migrate-raft",
    migrate_raft_direct: "7e6908ac/migrate-raft-direct",
    migrate_raft_fast: "migrate-raft-fast",
    operator_migrate: "operator-migrate",
    rescue_replaced: "rescue-replaced",
    rescue_stopped: "rescue-stopped",
    reseed: "reseed",
    restore_snapshot: "restore-snapshot",
    scale: "scale",
}

/// Lets a released run be followed by another, and both be rolled back.
fn start_chain(name: &'static str) {
    let run = ReleasedRun::start(name, "finished");
    let out = format!("--out={}", run.file("unused.json"));
    let rotate = [
        "rotate-keys",
        "--shares=3",
        "--threshold=2",
        &out,
        "--until=backup",
    ];
    run.run(&rotate)
        .expect_code(0)
        .expect_words(&["ends the rollback of `migrate-raft`"]);
    run.run(&["rollback"]).expect_code(0);
    run.target
        .run(&["report", "migrate-raft"])
        .expect_words(&["**Done.**"]);
    run.run(&["rollback", "migrate-raft", "--lose-writes"])
        .expect_code(0);
    run.assert_serves("file", "secret 1");
}

#[test]
fn full_run_of_each_release_starts_a_chain() {
    for name in [
        "565e4f8/migrate-raft",
        "migrate-raft",
        "7e6908ac/migrate-raft-direct",
    ] {
        start_chain(name);
    }
}

#[test]
fn entry_gone_from_a_store_that_was_never_compared_is_unexplained() {
    let run = ReleasedRun::start("operator-migrate", "midway");
    call(&run.target, "DELETE", "shop/2", &Value::Null);
    let words = ["1 unexplained", "or the copy lost them"];
    run.run(&["resume"]).expect_code(0).expect_words(&words);
}

#[test]
fn earlier_step_names_run_an_earlier_runbook() {
    let target = TestTarget::new();
    fixtures::unpack("migrate-raft", "finished", &target.path("recorded"));
    let path = |name: &str| target.path(name).to_str().unwrap().to_owned();
    let (data, keys) = (path("recorded/run/backup.tar"), path("recorded/keys.json"));
    let source = [
        "rehearse",
        "--source-only",
        "--data-dir",
        &data,
        "--keys-file",
        &keys,
    ];
    target.run(&source).expect_code(0);
    let run = |args: &[&str]| target.run(&[args, &["--yes", "--confirm-outage=local"]].concat());
    run(&["reseed", "--lose-data", "--until=snapshot"])
        .expect_code(0)
        .expect_words(&["stopped after step `snapshot`"]);

    let book = path("earlier.yaml");
    fs::write(
        &book,
        fixtures::read_file("565e4f8/runbooks/operator-migrate.yaml"),
    )
    .unwrap();
    run(&["migrate-raft", "--runbook", &book, "--until=record-keys"]).expect_code(0);
    run(&["resume", "--from=apply", "--until=land"])
        .expect_code(0)
        .expect_words(&["0 missing"]);
    assert_eq!(
        call(&target, "GET", "shop/1", &Value::Null)["data"]["value"],
        "secret 1"
    );
}
