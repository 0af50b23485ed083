//! Servers on a copy touch neither the real database nor the real audit devices.
#![cfg(target_os = "linux")]

use std::fs;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use baoctl_bao::{AuditDevice, Node};
use baoctl_core::model::SilentMeter;
use baoctl_machine::local::{CreateOptions, LocalPlatform, SampleOptions, make_source};
use baoctl_platform::SecretName;
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};
use secrecy::ExposeSecret;
use serde_json::{Value, json};

use crate::postgres::{
    Postgres, call, lease_login, make_reachable, plain_user, succeed, without_root,
};
use crate::target::{CommandOutput, MIGRATE, ROLLBACK, TestTarget, assert_compared_on, soon, wait};
use crate::work::bao;

const FIRST: &str = "openbao-0";
const NAMESPACES: [&str; 2] = ["", "sales/"];
const SINGLE: [&str; 2] = ["--voters", "1"];

/// A sealed server whose leases and rotations are due, with the systems that it acts on.
struct Production {
    server: TestTarget,
    database: Postgres,
    audit_connections: Arc<AtomicUsize>,
    logins: String,
    traces: [usize; 3],
}

impl Production {
    /// Its copy is a snapshot if it is `on_raft`, otherwise a tar.
    fn start(on_raft: bool) -> Self {
        let (server, database) = (TestTarget::new(), Postgres::start());
        let audit_connections = create_audited_source(&server);
        call(&server, "PUT", "sys/namespaces/sales", &json!({}));
        if on_raft {
            server.run(&[&MIGRATE[..], &SINGLE].concat()).expect_code(0);
        }
        for namespace in NAMESPACES {
            database.mount(&server, namespace, "5s");
        }
        for namespace in NAMESPACES {
            lease_login(&server, namespace, "10s");
        }
        let copy = server.path("copy");
        if on_raft {
            let (node, token) = (server.node(FIRST), server.token().into());
            wait(node.save_snapshot(&token, &copy, &SilentMeter)).unwrap();
        }
        call(&server, "PUT", "sys/seal", &json!({}));
        if !on_raft {
            let data = server.work().join("nodes/openbao-0/data");
            succeed(
                Command::new("tar")
                    .current_dir(data)
                    .arg("-cf")
                    .arg(copy)
                    .arg("."),
            );
        }
        let mut started = Self {
            logins: database.logins(),
            traces: [0; 3],
            server,
            database,
            audit_connections,
        };
        started.traces = started.read_traces();
        started
    }

    /// Returns the connections to the database and the audit socket, and the audit file's length.
    fn read_traces(&self) -> [usize; 3] {
        [
            self.database.connections(),
            self.audit_connections.load(Ordering::SeqCst),
            fs::read(self.server.path("audit.log")).unwrap().len(),
        ]
    }

    /// Expects no trace of a copy, and then each trace of an unprotected server on the same data.
    fn assert_untouched(self) {
        assert_eq!(self.read_traces(), self.traces);
        assert_eq!(self.database.logins(), self.logins);
        let keys = self.server.keys(SecretName::Unseal).unwrap();
        let share = json!({"key": keys.shares[0].expose_secret()});
        call(&self.server, "PUT", "sys/unseal", &share);
        self.server.leader();
        call(&self.server, "GET", "sys/mounts", &Value::Null);
        soon("changed logins", || self.database.logins() != self.logins);
        let now = self.read_traces();
        assert!(
            now.iter()
                .zip(self.traces)
                .all(|(now, before)| *now > before)
        );
    }
}

/// Creates a source that audits to a file and a Unix socket. Returns the socket's connections.
fn create_audited_source(server: &TestTarget) -> Arc<AtomicUsize> {
    let listener = UnixListener::bind(server.path("audit.sock")).unwrap();
    let connections = Arc::new(AtomicUsize::new(0));
    let counted = connections.clone();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            counted.fetch_add(1, Ordering::SeqCst);
            std::thread::spawn(move || std::io::copy(&mut stream, &mut std::io::sink()));
        }
    });
    let device = |kind: &str, options: Value| {
        let device = json!({"type": kind, "options": options});
        (
            format!("{kind}/"),
            serde_json::from_value::<AuditDevice>(device).unwrap(),
        )
    };
    let file = json!({"file_path": server.path("audit.log")});
    let socket = json!({"address": server.path("audit.sock"), "socket_type": "unix"});
    let options = CreateOptions {
        audit: [device("file", file), device("socket", socket)].into(),
        ..CreateOptions::default()
    };
    let platform = LocalPlatform::create(&server.work(), &bao(), options).unwrap();
    let sample = SampleOptions {
        entries: 100,
        shares: 1,
        threshold: 1,
        large: false,
        namespaces: false,
    };
    wait(make_source(&platform, sample, &SilentMeter)).unwrap();
    // File permissions must not be what stops the copy.
    give_to_plain_user(server);
    connections
}

fn give_to_plain_user(target: &TestTarget) {
    if let Some(id) = plain_user() {
        succeed(
            Command::new("chown")
                .args(["-R", &id.to_string()])
                .arg(target.path("")),
        );
    }
}

/// A user without root, on a machine without namespaces, with `copy` and `keys.json` of production.
struct Rehearsal {
    target: TestTarget,
    has_landlock: bool,
}

impl Rehearsal {
    fn new(production: &Production, has_landlock: bool) -> Self {
        let (server, target) = (&production.server, TestTarget::new());
        server.keys_file(&server.token());
        for name in ["copy", "keys.json"] {
            fs::copy(server.path(name), target.path(name)).unwrap();
        }
        give_to_plain_user(&target);
        Self {
            target,
            has_landlock,
        }
    }

    fn run(&self, args: &[&[&str]]) -> CommandOutput {
        let home = self.target.path("");
        let program = make_reachable(Path::new(env!("CARGO_BIN_EXE_baoctl")), &home);
        let mut command = without_root(&program);
        command
            .args(args.concat())
            .args(["--json", "--work-dir", "work"]);
        command
            .current_dir(&home)
            .env("HOME", &home)
            .env_remove("TMPDIR");
        if args[0][0] == "rehearse" {
            command.args(["--keys-file", "keys.json", "--bao"]);
            command.arg(make_reachable(&bao(), &home));
        }
        let mut missing = vec![libc::SYS_unshare, libc::SYS_setns];
        missing.extend((!self.has_landlock).then_some(libc::SYS_landlock_create_ruleset));
        let filter = SeccompFilter::new(
            missing.into_iter().map(|call| (call, Vec::new())).collect(),
            SeccompAction::Allow,
            SeccompAction::Errno(libc::ENOSYS.unsigned_abs()),
            std::env::consts::ARCH.try_into().unwrap(),
        );
        let filter = BpfProgram::try_from(filter.unwrap()).unwrap();
        let running = std::thread::spawn(move || {
            seccompiler::apply_filter(&filter).unwrap();
            command.output().unwrap()
        });
        running.join().unwrap().into()
    }

    /// Expects that a command has named the protection, and that the server tries in vain.
    fn assert_protected(&self, output: &CommandOutput) {
        let (words, failure): (&[&str], _) = if self.has_landlock {
            (&["sandbox (Landlock and seccomp)"], "permission denied")
        } else {
            (
                &["unmounting", " database/", " sales/database/"],
                "no handler for route",
            )
        };
        output.expect_code(0).expect_words(words);
        let (target, token) = (&self.target, self.target.token());
        for namespace in NAMESPACES {
            let path = format!("{namespace}database/rotate-role/app");
            let (_, answer) = target.ask("PUT", FIRST, &path, &token, &json!({}));
            assert!(answer.to_string().contains(failure), "{answer}");
        }
        for namespace in NAMESPACES {
            let path = format!("{namespace}sys/leases/revoke-prefix/database");
            let (_, answer) = target.ask("PUT", FIRST, &path, &token, &json!({}));
            assert!(answer.to_string().contains("failed to revoke"), "{answer}");
        }
        call(target, "GET", "secret/metadata?list=true", &Value::Null);
    }
}

#[test]
fn sandboxed_copy_touches_nothing_also_in_later_commands() {
    let production = Production::start(false);
    let mut rehearsal = Rehearsal::new(&production, true);
    let created = rehearsal.run(&[&["rehearse", "--source-only", "--data-dir", "copy"]]);
    rehearsal.assert_protected(&created);

    rehearsal.has_landlock = false;
    let refused = rehearsal.run(&[&MIGRATE, &SINGLE]);
    refused
        .expect_code(1)
        .expect_words(&["start only in a sandbox"]);
    rehearsal.has_landlock = true;
    rehearsal.run(&[&ROLLBACK]).expect_code(0);

    let migrated = rehearsal.run(&[&MIGRATE, &SINGLE]);
    rehearsal.assert_protected(&migrated);
    assert_compared_on(&migrated.summary(), 1);
    rehearsal
        .run(&[&ROLLBACK, &["--lose-writes"]])
        .expect_code(0);
    rehearsal.assert_protected(&created);
    production.assert_untouched();
}

#[test]
fn copy_without_a_sandbox_runs_without_the_mounts_that_reach_outside() {
    let production = Production::start(false);
    let rehearsal = Rehearsal::new(&production, false);
    let output = rehearsal.run(&[&["rehearse", "--keep", "--data-dir", "copy"], &SINGLE]);
    rehearsal.assert_protected(&output);
    assert_compared_on(&output.summary(), 1);
    assert!(output.summary()["facts"]["protection"].is_string());
    production.assert_untouched();
}

#[test]
fn restored_snapshot_touches_nothing_with_and_without_a_sandbox() {
    let production = Production::start(true);
    std::thread::scope(|scope| {
        for has_landlock in [true, false] {
            let rehearsal = Rehearsal::new(&production, has_landlock);
            scope.spawn(move || {
                let restore = ["rehearse", "--keep", "--voters=1", "--from-snapshot=copy"];
                let output = rehearsal.run(&[&restore]);
                rehearsal.assert_protected(&output);
                assert_compared_on(&output.summary(), 1);
            });
        }
    });
    production.assert_untouched();
}
