//! Migration by `bao operator migrate`, on real servers.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use crate::target::{MIGRATE, SIGKILL, TestTarget, assert_whole, soon, wait};
use baoctl_bao::{Health, Node};
use baoctl_core::model::StorageKind;
use baoctl_machine::local::find_bao;
use baoctl_platform::SecretName;
use baoctl_platform::prelude::*;
use rustix::process::{Pid, Signal, kill_process};
use secrecy::ExposeSecret;
use serde_json::{Value, json};

const REHEARSE: [&str; 3] = ["rehearse", "--runbook", "operator-migrate"];

/// A process, killed when dropped.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn bao(args: &[&str]) -> Command {
    let mut command = Command::new(find_bao(None, StorageKind::File).unwrap());
    command
        .args(args)
        .env_clear()
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    command
}

/// Finds the process that has this in its command line.
fn find_process(word: &str) -> Option<Pid> {
    let process = fs::read_dir("/proc").unwrap().flatten().find(|process| {
        let line = fs::read(process.path().join("cmdline")).unwrap_or_default();
        String::from_utf8_lossy(&line).contains(word)
    })?;
    Pid::from_raw(process.file_name().to_str()?.parse().ok()?)
}

/// The others find the first peer, and each restarts with the old key.
#[test]
fn voters_made_by_operator_migrate_restart_as_one_cluster() {
    let target = TestTarget::new();
    let args = [
        "--json",
        "--keep",
        "--entries",
        "300",
        "--shares",
        "5",
        "--threshold",
        "3",
    ];
    let output = target.run(&[&REHEARSE[..], &args].concat());
    output.expect_code(0);
    assert_whole(&output.summary());
    let keys = target.keys(SecretName::Unseal).unwrap();
    let token = keys.token.expose_secret();
    let cluster = wait(target.node("openbao-0").seal_status())
        .unwrap()
        .cluster_id;
    assert!(cluster.is_some());

    let peers = target.ask(
        "GET",
        "openbao-0",
        "sys/storage/raft/configuration",
        token,
        &json!({}),
    );
    let servers = peers.1["data"]["config"]["servers"].as_array().unwrap();
    let first = servers
        .iter()
        .find(|it| it["node_id"] == "openbao-0")
        .unwrap();
    let config = fs::read_to_string(target.work().join("nodes/openbao-0/config.hcl")).unwrap();
    let address = first["address"].as_str().unwrap();
    assert!(
        config.contains(&format!("cluster_addr = \"https://{address}\"")),
        "{first}"
    );

    let mut servers = Vec::new();
    for member in target.platform().members() {
        crate::target::signal(target.pid(&member), SIGKILL);
        soon("its end", || {
            wait(target.node(&member).seal_status()).is_err()
        });
        let config = target.work().join("nodes").join(&member).join("config.hcl");
        let config = format!("-config={}", config.display());
        let directory = target.work().join("nodes").join(&member);
        let server = bao(&["server", &config])
            .current_dir(directory)
            .spawn()
            .unwrap();
        servers.push(Running(server));
        soon("its answer", || {
            wait(target.node(&member).seal_status()).is_ok()
        });
        for share in &keys.shares[..3] {
            let body = json!({"key": share.expose_secret()});
            target.send("PUT", &member, "sys/unseal", "", &body);
        }
        soon("it to serve again", || {
            let status = wait(target.node(&member).seal_status());
            let health = wait(target.node(&member).health());
            status.is_ok_and(|status| !status.sealed && status.cluster_id == cluster)
                && health.is_ok_and(|it| matches!(it, Health::Active | Health::Standby))
        });
    }
    let read = |member: &str| {
        target.send(
            "GET",
            member,
            "secret/metadata/?list=true",
            token,
            &json!({}),
        )
    };
    for member in target.platform().members() {
        soon("it to answer reads", || read(&member) == 200);
    }
}

/// A rehearsal whose migration is half done and stopped.
struct HalfMigrated {
    target: TestTarget,
    run: crate::target::Running,
    migration: Pid,
}

impl HalfMigrated {
    fn start() -> Self {
        let half = |event: &Value| {
            event["event"] == "progress"
                && event["action"] == "operator-migrate"
                && event["unit"] == "entries"
                && event["total"].is_u64()
                && event["done"].as_u64() > Some(0)
        };
        // On a busy machine, a migration may end before it is stopped.
        for _ in 0..10 {
            let target = TestTarget::new();
            let mut run = target.start(&[&REHEARSE[..], &["--entries", "2500"]].concat());
            run.until(half).expect("progress of the migration");
            let directory = migration_directory(&target);
            if let Some(migration) = find_process(&directory)
                && kill_process(migration, Signal::STOP).is_ok()
                && find_process(&directory).is_some()
            {
                return Self {
                    target,
                    run,
                    migration,
                };
            }
            run.signal(SIGKILL);
            run.end();
        }
        panic!("no migration could be stopped");
    }

    fn continue_migration(&self) {
        kill_process(self.migration, Signal::CONT).unwrap();
    }
}

fn migration_directory(target: &TestTarget) -> String {
    let directory = target.work().join("nodes/openbao-0/data/.baoctl-migrate");
    directory.display().to_string()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn full_operator_migrate_starts_over_after_a_kill() {
    let half = HalfMigrated::start();
    half.run.signal(SIGKILL);
    half.continue_migration();
    let HalfMigrated { target, run, .. } = half;
    assert_eq!(run.end(), -SIGKILL);
    let node = target.work().join("nodes/openbao-0");
    // No server finds half of the data, and no file server starts.
    assert!(node.join("data/.baoctl-migrate").exists() && !node.join("data/vault.db").exists());
    assert!(node.join("data/core/_migration").exists());
    let directory = migration_directory(&target);
    soon("the migration to end with the run", || {
        find_process(&directory).is_none()
    });

    assert_whole(&target.finish());
    assert!(!node.join("data/.baoctl-migrate").exists());
}

/// One signal waits for the migration, two stop it at once.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn full_operator_migrate_resumes_after_ctrl_c() {
    for signals in [1, 2] {
        let mut half = HalfMigrated::start();
        half.run.signal(2);
        half.run.until(|event| event["event"] == "note").unwrap();
        if signals == 1 {
            half.continue_migration();
        } else {
            half.run.signal(2);
        }
        let HalfMigrated { target, run, .. } = half;
        assert_eq!(run.end(), 130);
        let has_raft_files = target.work().join("nodes/openbao-0/data/vault.db").exists();
        assert_eq!(has_raft_files, signals == 1);
        assert_whole(&target.finish());
    }
}

/// The error names the command that removes the lock, and that command works.
#[test]
fn migration_lock_of_a_crashed_foreign_migration_is_refused() {
    let target = TestTarget::with_source(&["--entries", "800"]);
    let data = target.work().join("nodes/openbao-0/data");
    let lock = data.join("core/_migration");
    let store = target.path("elsewhere");
    fs::create_dir(&store).unwrap();
    let config = target.path("migrate.hcl");
    let (from, to) = (data.display(), store.display());
    let text = format!(
        "storage_source \"file\" {{\n  path = \"{from}\"\n}}\nstorage_destination \"raft\" {{\n  path = \"{to}\"\n  \
         node_id = \"x\"\n}}\ncluster_addr = \"https://127.0.0.1:1\"\n"
    );
    fs::write(&config, text).unwrap();
    let config = format!("-config={}", config.display());
    // It prints a line for each entry, and waits when nothing reads them.
    let mut migrate = bao(&["operator", "migrate", &config]);
    let mut foreign = Running(migrate.stderr(Stdio::piped()).spawn().unwrap());
    soon("its lock", || lock.exists());
    foreign.0.kill().unwrap();
    foreign.0.wait().unwrap();
    assert!(lock.exists(), "the migration ended before it was killed");

    let runbook = ["--runbook", "operator-migrate"];
    let migrate = [&MIGRATE[..], &runbook].concat();
    target
        .run(&migrate)
        .expect_code(5)
        .expect_words(&["data-migration-lock: fail", "bao operator migrate -reset"]);
    assert!(lock.exists(), "baoctl does not remove the lock of others");
    let health = wait(target.node("openbao-0").health()).unwrap();
    assert_eq!(health, Health::Active);

    let reset = bao(&["operator", "migrate", "-reset", &config]).status();
    assert!(reset.unwrap().success() && !lock.exists());
    let output = target.run(&[&migrate[..], &["--json"]].concat());
    output.expect_code(0);
    crate::target::assert_compared(&output.summary());
    assert_protected(&data);
}

/// A server on file storage does not start on the old data directory, which is complete.
fn assert_protected(data: &Path) {
    let directory = tempfile::tempdir().unwrap();
    let config = directory.path().join("stale.hcl");
    let path = data.display();
    let text = format!(
        "storage \"file\" {{\n  path = \"{path}\"\n}}\nlistener \"tcp\" {{\n  address = \"127.0.0.1:0\"\n  tls_disable = true\n}}\n"
    );
    fs::write(&config, text).unwrap();
    let config = format!("-config={}", config.display());
    let mut stale = Running(bao(&["server", &config]).spawn().unwrap());
    let mut ended = None;
    soon("its end", || {
        ended = stale.0.try_wait().unwrap();
        ended.is_some()
    });
    assert_eq!(ended.unwrap().code(), Some(1));
    assert!(data.join("core/_keyring").exists());
}
