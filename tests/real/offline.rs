//! `migrate-raft --config`: the data moves where it lies, and the test starts the servers.

mod changed_volume;
mod next_start;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use baoctl_bao::{Health, Node};
use baoctl_platform::SecretName;
use portable_pty::CommandBuilder;
use secrecy::ExposeSecret;
use serde_json::json;

use crate::pty::Session;
use crate::target::{CommandOutput, Running, SIGKILL, TestTarget, soon, wait};

const OLD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.cache/bao/2.6.2/bao");
const NEW: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.cache/bao/2.7.2/bao");
const SERVER: &str = "openbao-0";
const MIGRATE: [&str; 2] = ["migrate-raft", "--yes"];
const NOTHING: &str = "is on Raft already: nothing to move";
const WRITE_FILE: &str = "on Raft the server does not start";
const SEAL_KEY: &str = "Q0FOQVJZLWNhbmFyeS1DQU5BUlktY2FuYXJ5LTEyMzQ=";

/// The configuration and the data of a server with sample data.
struct Volume {
    target: TestTarget,
    /// The text of `BAO_LOCAL_CONFIG`, in place of the file.
    inline: Option<String>,
}

/// A server that is killed when it is dropped.
struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

impl Volume {
    fn running(flags: &[&str]) -> Self {
        let target = TestTarget::with_source(&[&["--entries", "60"], flags].concat());
        let inline = None;
        Self { target, inline }
    }

    fn stopped(flags: &[&str]) -> Self {
        let volume = Self::running(flags);
        volume.stop();
        volume
    }

    fn with_static_seal() -> Self {
        let file = tempfile::NamedTempFile::new().unwrap();
        let seal = format!(
            "seal \"static\" {{\n  current_key_id = \"one\"\n  current_key = \"{SEAL_KEY}\"\n}}\n"
        );
        fs::write(file.path(), seal).unwrap();
        Self::stopped(&["--seal", file.path().to_str().unwrap()])
    }

    fn stop(&self) {
        wait(self.target.platform().kill_all()).unwrap();
    }

    fn config(&self) -> PathBuf {
        self.target.log(SERVER).with_file_name("config.hcl")
    }

    fn data(&self) -> PathBuf {
        self.config().with_file_name("data")
    }

    fn read_config(&self) -> String {
        fs::read_to_string(self.config()).unwrap()
    }

    fn switch_by_hand(&self, path: &Path) {
        let old = format!("storage \"file\" {{\n  path = {:?}", self.data());
        let new = format!("storage \"raft\" {{\n  node_id = \"mine\"\n  path = {path:?}");
        assert!(self.read_config().contains(&old), "{}", self.read_config());
        fs::write(self.config(), self.read_config().replace(&old, &new)).unwrap();
    }

    fn keys_file(&self) -> String {
        self.target.keys_file("")
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_baoctl"));
        command.args(words).arg("--config");
        match &self.inline {
            Some(text) => command
                .arg(self.target.path("empty"))
                .env("BAO_LOCAL_CONFIG", text),
            None => command.arg(self.config()),
        };
        let path = Path::new(NEW).parent().unwrap();
        command
            .env("PATH", path)
            .env_remove("BAOCTL_BAO")
            .stdin(Stdio::null());
        command
    }

    fn run(&self, words: &[&str]) -> CommandOutput {
        self.command(words).output().unwrap().into()
    }

    fn migrate_with_keys(&self) -> CommandOutput {
        self.run(&[&MIGRATE[..], &["--keys-file", &self.keys_file()]].concat())
    }

    fn start(&self, bao: &str) -> Server {
        let log = fs::File::create(self.target.log(SERVER)).unwrap();
        let mut command = Command::new(bao);
        command.arg("server").arg("-config").arg(self.config());
        // The path of its audit log is relative.
        command.current_dir(self.config().parent().unwrap());
        Server(command.stdout(Stdio::null()).stderr(log).spawn().unwrap())
    }

    /// Starts and unseals a server, and reads all sample data from it.
    #[track_caller]
    fn serve(&self, bao: &str, storage: &str) -> Server {
        let (server, node) = (self.start(bao), self.target.node(SERVER));
        soon("an answer", || wait(node.seal_status()).is_ok());
        let keys = self.target.keys(SecretName::Unseal).unwrap();
        for share in &keys.shares {
            let body = json!({"key": share.expose_secret()});
            assert_eq!(
                self.target.send("PUT", SERVER, "sys/unseal", "", &body),
                200
            );
        }
        soon("a leader", || {
            matches!(wait(node.health()), Ok(Health::Active))
        });
        assert_eq!(wait(node.seal_status()).unwrap().storage_type, storage);
        self.target.assert_data(SERVER);
        server
    }

    /// Starts a server, which must end by itself, or wait at the fence.
    #[track_caller]
    fn assert_no_start(&self, bao: &str) {
        let mut server = self.start(bao);
        let log = || fs::read_to_string(self.target.log(SERVER)).unwrap();
        soon("its end", || {
            server.0.try_wait().unwrap().is_some()
                || log().contains("core/_migration: not a directory")
        });
    }

    /// Returns the contents of each file of the volume, and of the configuration.
    fn read_all(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        let (mut found, mut ahead) = (BTreeMap::new(), vec![self.data(), self.config()]);
        while let Some(path) = ahead.pop() {
            match fs::read_dir(&path) {
                Ok(entries) => ahead.extend(entries.map(|it| it.unwrap().path())),
                Err(_) => drop(found.insert(path.clone(), fs::read(path).unwrap_or_default())),
            }
        }
        found
    }

    /// The same without what a run leaves behind.
    fn read_own(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        let mut found = self.read_all();
        let is_left = |it: &str| it.contains("/.baoctl/") || it.contains("/raft-aside-");
        found.retain(|path, _| !is_left(&path.to_string_lossy()));
        found
    }
}

#[test]
fn data_moves_under_2_7_and_each_repetition_changes_nothing() {
    let volume = Volume::stopped(&["--shares=3", "--threshold=2", "--namespaces"]);
    let (before, keys) = (volume.read_all(), volume.keys_file());
    let dry = ["migrate-raft", "--dry-run", "--keys-file", &keys];
    volume
        .run(&dry)
        .expect_code(0)
        .expect_words(&["file-aside"]);
    let stuck = [
        "which OpenBao 2.7.2 does not have",
        "to serve clients again",
    ];
    let checked = volume.run(&["check", "--keys-file", &keys]);
    checked.expect_code(5).expect_words(&stuck);
    assert!(volume.read_all() == before && !volume.data().join(".baoctl").exists());
    let refused = volume.run(&MIGRATE);
    refused
        .expect_code(5)
        .expect_words(&["needs the unseal keys"]);
    assert!(volume.read_own() == before);

    let words = ["compared byte for byte; your keys open the data"];
    volume
        .migrate_with_keys()
        .expect_code(0)
        .expect_words(&words);
    let moved = volume.read_all();
    for command in [&MIGRATE[..], &["migrate-raft"]] {
        volume.run(command).expect_code(0).expect_words(&[NOTHING]);
    }
    assert!(volume.read_all() == moved);
    let clean_up = ["cleanup", "--yes", "--grace=0s"];
    let refused = volume.run(&clean_up);
    refused
        .expect_code(5)
        .expect_words(&["no server was unsealed"]);

    // A namespace with a table of file storage breaks at the second unseal.
    drop(volume.serve(NEW, "raft"));
    let server = volume.serve(NEW, "raft");
    volume
        .run(&clean_up)
        .expect_code(0)
        .expect_words(&["latest.snap"]);
    assert!(!volume.data().join("file-aside/logical").exists());
    volume.run(&MIGRATE).expect_code(0).expect_words(&[NOTHING]);
    drop(server);
    volume.serve(NEW, "raft");
    let refused = volume.run(&["restart"]);
    refused
        .expect_code(2)
        .expect_words(&["needs the running server"]);
}

#[test]
fn without_keys_each_byte_is_compared_and_no_unseal_is_claimed() {
    let volume = Volume::stopped(&[]);
    let output = volume.run(&[&MIGRATE[..], &["--json"]].concat());
    let summary = output.expect_code(0).summary();
    assert_eq!(summary["parity"]["identical"], summary["entries"]);
    assert!(summary["entries"].as_u64() > Some(60), "{summary}");
    let result = summary["facts"]["result"].as_str().unwrap();
    assert!(result.ends_with("no unseal was tried"), "{result}");
    volume.serve(NEW, "raft");
}

#[test]
fn wrong_keys_are_refused_before_any_change() {
    let (volume, other) = (Volume::stopped(&[]), Volume::stopped(&[]));
    let before = volume.read_own();
    let refused = volume.run(&[&MIGRATE[..], &["--keys-file", &other.keys_file()]].concat());
    refused.expect_code(5).expect_words(&["keys-data"]);
    assert!(volume.read_own() == before);
}

#[test]
fn server_that_still_runs_loses_no_acknowledged_write() {
    let volume = Volume::running(&[]);
    let (target, token) = (&volume.target, volume.target.token());
    let (is_over, count) = (AtomicBool::new(false), AtomicUsize::new(0));
    let write = || {
        let mut acknowledged = Vec::new();
        while !is_over.load(Ordering::Relaxed) {
            let path = format!("legacy/late/{}", count.fetch_add(1, Ordering::Relaxed));
            if target.send("PUT", SERVER, &path, &token, &json!({"a": "b"})) == 204 {
                acknowledged.push(path);
            }
        }
        acknowledged
    };
    let (output, acknowledged) = std::thread::scope(|threads| {
        let writers = [threads.spawn(write), threads.spawn(write)];
        let output = volume.migrate_with_keys();
        std::thread::sleep(Duration::from_millis(300));
        is_over.store(true, Ordering::Relaxed);
        (output, writers.map(|it| it.join().unwrap()).concat())
    });
    output.expect_code(0);
    assert!((1..count.into_inner()).contains(&acknowledged.len()));
    let mount = json!({"type": "userpass"});
    assert_ne!(
        target.send("PUT", SERVER, "sys/auth/late", &token, &mount),
        204
    );

    volume.stop();
    let _server = volume.serve(NEW, "raft");
    let listed = target
        .ask("LIST", SERVER, "legacy/late", &token, &json!({}))
        .1;
    let listed = listed["data"]["keys"].as_array().unwrap();
    for path in acknowledged {
        assert!(listed.contains(&json!(path.rsplit('/').next())), "{path}");
    }
}

/// Kills the command at its nth event. Returns false if it has ended before.
fn kill_at(volume: &Volume, words: &[&str], event: usize) -> bool {
    let (mut run, mut seen) = (Running::start(volume.command(words)), 0);
    let is_running = run.until(|it| {
        seen += usize::from(it["event"] == "action-started" || it["event"] == "calls");
        seen > event
    });
    run.signal(SIGKILL);
    run.end();
    is_running.is_some()
}

/// Each migration and each rollback is killed once, at every `stride`th point, and repeated.
fn kill_and_repeat(stride: usize) {
    let volume = Volume::stopped(&[]);
    let (before, keys) = (volume.read_own(), volume.keys_file());
    let migrate = [&MIGRATE[..], &["--keys-file", &keys]].concat();
    for event in (0..).step_by(stride) {
        let was_running = kill_at(&volume, &migrate, event);
        volume.run(&migrate).expect_code(0);
        if !was_running {
            assert!(event > 20, "{event}");
            break;
        }
        kill_at(&volume, &["rollback", "--yes"], event % 7);
        let repeated = volume.run(&["rollback", "--yes"]);
        assert!(volume.read_own() == before, "{event}: {}", repeated.err);
    }
    volume.serve(NEW, "raft");
}

#[test]
fn killed_command_is_repeated() {
    kill_and_repeat(8);
}

#[test]
fn full_command_that_is_killed_at_each_point_is_repeated() {
    kill_and_repeat(1);
}

#[test]
fn variable_is_changed_by_hand_and_its_seal_key_stays_off_the_volume() {
    let own = tempfile::NamedTempFile::new().unwrap();
    let mut volume = Volume::with_static_seal();
    let old = volume.read_config();
    assert!(old.contains(SEAL_KEY));
    volume.inline = Some(old.clone());
    let words = [
        "the seal opens the data",
        "change BAO_LOCAL_CONFIG, which baoctl cannot write",
    ];
    volume.run(&MIGRATE).expect_code(11).expect_words(&words);
    volume.run(&["check"]).expect_code(5);
    let again = volume.run(&MIGRATE);
    again
        .expect_code(11)
        .expect_words(&["still has file storage"]);
    assert!(!again.out.contains(SEAL_KEY));
    for (path, contents) in volume.read_all() {
        let has_key = String::from_utf8_lossy(&contents).contains(SEAL_KEY);
        assert_eq!(has_key, path == volume.config(), "{}", path.display());
    }

    let stale = volume.start(OLD);
    let log = || fs::read_to_string(volume.target.log(SERVER)).unwrap();
    soon("the refusal", || {
        log().contains("core/_migration: not a directory")
    });
    assert!(wait(volume.target.node(SERVER).seal_status()).is_err());
    drop(stale);

    // The printed lines are a patch.
    let lines = again
        .out
        .lines()
        .filter_map(|it| it.split_once(" change: "));
    let patch: String = lines.map(|it| it.1.to_owned() + "\n").collect();
    fs::write(own.path(), patch).unwrap();
    let mut apply = Command::new("patch");
    let applied = apply.arg(volume.config()).arg(own.path()).output().unwrap();
    assert!(applied.status.success(), "{applied:?}\n{}", again.out);
    volume.inline = Some(volume.read_config());
    let output = volume.run(&MIGRATE);
    assert!(
        !output.expect_code(0).out.contains("change"),
        "{}",
        output.out
    );
    drop(volume.serve(NEW, "raft"));

    let output = volume.run(&["rollback", "--yes", "--lose-writes"]);
    let words = ["+storage \"file\"", WRITE_FILE];
    output.expect_code(11).expect_words(&words);
    fs::write(volume.config(), old).unwrap();
    volume.serve(OLD, "file");
}

#[test]
fn rollback_needs_a_stopped_server_and_a_flag_once_that_was_unsealed() {
    let volume = Volume::stopped(&[]);
    let before = volume.read_own();
    volume.run(&MIGRATE).expect_code(0);
    let server = volume.serve(NEW, "raft");
    let (target, token) = (&volume.target, volume.target.token());
    assert_eq!(
        target.send(
            "PUT",
            SERVER,
            "legacy/later",
            &token,
            &json!({"a": "written later"})
        ),
        204
    );
    let refused = volume.run(&["rollback", "--yes", "--lose-writes"]);
    refused.expect_code(5).expect_words(&["a server runs on"]);
    drop(server);
    let refused = volume.run(&["rollback", "--yes"]);
    refused
        .expect_code(5)
        .expect_words(&["was unsealed on its Raft store"]);

    let export = target.path("export.snap").display().to_string();
    volume
        .run(&["rollback", "--yes", "--export", &export])
        .expect_code(0);
    let mut after = volume.read_own();
    after.remove(&volume.data().join("node-id"));
    assert!(after == before);
    let read = [
        "snapshot",
        "get",
        &export,
        "legacy/later",
        "--keys-file",
        &volume.keys_file(),
    ];
    crate::target::baoctl(&read)
        .expect_code(0)
        .expect_words(&["written later"]);
    volume.serve(OLD, "file");
}

/// As an init container finds it. The server has started once without the data.
#[test]
fn configuration_that_is_on_raft_already_gets_the_data() {
    let volume = Volume::stopped(&[]);
    let (old, elsewhere) = (volume.read_config(), volume.data().with_file_name("raft"));
    fs::create_dir(&elsewhere).unwrap();
    volume.switch_by_hand(&elsewhere);
    let refused = volume.run(&MIGRATE);
    refused
        .expect_code(5)
        .expect_words(&["Write that path into the stanza"]);
    assert_eq!(fs::read_dir(&elsewhere).unwrap().count(), 0);

    fs::write(volume.config(), old).unwrap();
    volume.switch_by_hand(&volume.data());
    let (config, empty) = (volume.read_config(), volume.start(NEW));
    soon("an answer", || {
        wait(volume.target.node(SERVER).seal_status()).is_ok()
    });
    volume
        .run(&MIGRATE)
        .expect_code(5)
        .expect_words(&["a server runs on"]);
    drop(empty);
    volume.run(&MIGRATE).expect_code(0);
    assert_eq!(volume.read_config(), config);
    drop(volume.serve(NEW, "raft"));
    let output = volume.run(&["rollback", "--yes", "--lose-writes"]);
    output.expect_code(11).expect_words(&[WRITE_FILE]);
    volume.assert_no_start(NEW);
}

#[test]
fn volume_without_data_is_refused_unless_the_server_is_on_raft() {
    let directory = tempfile::tempdir().unwrap();
    let (config, data) = (
        directory.path().join("bao.hcl"),
        directory.path().join("volume"),
    );
    fs::create_dir(&data).unwrap();
    for (storage, code, words) in [
        ("file", 5, "has no data of file storage"),
        ("raft", 0, "has no data yet"),
        ("pebbledb", 2, "Keep that stanza"),
    ] {
        fs::write(
            &config,
            format!("storage \"{storage}\" {{ path = {data:?} }}"),
        )
        .unwrap();
        let command = [&MIGRATE[..], &["--config", config.to_str().unwrap()]].concat();
        crate::target::baoctl(&command)
            .expect_code(code)
            .expect_words(&[words]);
        assert_eq!(fs::read_dir(&data).unwrap().count(), 0);
    }
    let missing = crate::target::baoctl(&["migrate-raft", "--config", "/nonexistent.hcl"]);
    missing.expect_code(2).expect_words(&["/nonexistent.hcl"]);
}

#[test]
fn terminal_asks_for_the_keys_and_for_no_name() {
    let volume = Volume::stopped(&[]);
    let mut command = CommandBuilder::new(env!("CARGO_BIN_EXE_baoctl"));
    command.args([
        "migrate-raft",
        "--config",
        volume.config().to_str().unwrap(),
    ]);
    command.env("BAOCTL_BAO", OLD);
    let mut session = Session::spawn(command);
    let keys = volume.target.keys(SecretName::Unseal).unwrap();
    let at = session.answer_offline_migration(keys.shares[0].expose_secret());
    session.expect(at, "start the server");
    assert_eq!(session.end(), 0);
    volume.serve(OLD, "raft");
}
