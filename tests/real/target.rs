//! A work directory with real servers, and the commands that run on it.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use baoctl::cli::check_command_line;
use baoctl_bao::{Health, HttpNode, Node};
use baoctl_checks::context::Keys;
use baoctl_core::model::StorageKind;
use baoctl_machine::local::{LocalPlatform, SampleData, find_bao, verify};
use baoctl_platform::SecretName;
use baoctl_platform::prelude::*;
use secrecy::ExposeSecret;
use serde_json::{Value, json};

/// Name that confirms an outage of local servers.
pub const WORD: &str = "local";
/// Migrates and answers every question.
pub const MIGRATE: [&str; 6] = [
    "migrate-raft",
    "--platform",
    "local",
    "--yes",
    "--confirm-outage",
    WORD,
];
/// Chooses the route with a temporary cluster.
pub const BY_RESTORE: &str = "--runbook=migrate-by-restore";
/// Resumes and answers every question.
pub const RESUME: [&str; 4] = ["resume", "--yes", "--confirm-outage", WORD];
/// Rolls back and answers every question.
pub const ROLLBACK: [&str; 4] = ["rollback", "--yes", "--confirm-outage", WORD];
/// Number of the signal that a process cannot handle.
pub const SIGKILL: i32 = 9;
/// Longest time of a command on a busy machine.
const LIMIT: Duration = Duration::from_secs(400);

/// A directory with the work directory in it. Its servers are killed when it is dropped.
pub struct TestTarget {
    directory: tempfile::TempDir,
}

impl TestTarget {
    pub fn new() -> Self {
        find_bao(None, StorageKind::File)
            .expect("these tests run a real server: `make bao` gets it");
        Self {
            directory: tempfile::tempdir().unwrap(),
        }
    }

    /// Creates a serving source on file storage.
    pub fn with_source(args: &[&str]) -> Self {
        let target = Self::new();
        let mut all = vec!["rehearse", "--source-only"];
        all.extend(args);
        target.run(&all).expect_code(0);
        target
    }

    /// Runs a rehearsal that stops after `step`.
    pub fn until(step: &str, args: &[&str]) -> Self {
        let target = Self::new();
        let mut all = vec!["rehearse", "--entries", "200", "--until", step];
        all.extend(args);
        target.run(&all).expect_code(0);
        target
    }

    /// Creates a source and migrates it up to the end of `step`.
    pub fn migrated(step: &str) -> Self {
        let target = Self::with_source(&["--entries", "200"]);
        target.migrate("migrate-raft", step);
        target
    }

    /// Migrates with this runbook up to the end of the step.
    pub fn migrate(&self, runbook: &str, step: &str) -> CommandOutput {
        let mut args = MIGRATE.to_vec();
        args.extend(["--json", "--runbook", runbook, "--until", step]);
        let output = self.run(&args);
        let is_down = baoctl_core::journal::read(&self.journal())
            .unwrap()
            .is_in_outage();
        output.expect_code(if is_down { 9 } else { 0 });
        output
    }

    /// Reads the sample data back through a serving member, with the old token.
    #[track_caller]
    pub fn assert_data(&self, member: &str) {
        self.assert_sample(&self.sample(), member);
    }

    /// Returns the sample data of the source.
    pub fn sample(&self) -> SampleData {
        SampleData::load(&self.platform().sample_data_file()).unwrap()
    }

    /// Reads the sample data of any source back through a serving member.
    #[track_caller]
    pub fn assert_sample(&self, sample: &SampleData, member: &str) {
        let token = self.keys(SecretName::Unseal).expect("the old key").token;
        let active = wait(self.node(member).health()).unwrap() == Health::Active;
        let checked = wait(verify(sample, &self.node(member), &token, active)).unwrap();
        assert!(checked > 20, "{checked}");
    }

    pub fn work(&self) -> PathBuf {
        self.directory.path().join("work")
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Copies the example runbook and its program to a directory, where the program writes its
    /// files.
    pub fn example(&self) -> PathBuf {
        let directory = self.path("books");
        std::fs::create_dir(&directory).unwrap();
        for name in ["with-change-record.yaml", "change-record.sh"] {
            let from = format!("{}/docs/examples/{name}", env!("CARGO_MANIFEST_DIR"));
            std::fs::copy(from, directory.join(name)).unwrap();
        }
        directory.join("with-change-record.yaml")
    }

    pub fn journal(&self) -> PathBuf {
        self.work().join("run/journal.jsonl")
    }

    pub fn log(&self, member: &str) -> PathBuf {
        self.work().join("nodes").join(member).join("server.log")
    }

    pub fn platform(&self) -> LocalPlatform {
        LocalPlatform::open(&self.work()).unwrap()
    }

    pub fn node(&self, member: &str) -> HttpNode {
        self.platform().http_node(member).unwrap()
    }

    /// Returns the recorded process id of a server.
    pub fn pid(&self, member: &str) -> i32 {
        let file = self.work().join("nodes").join(member).join("process.json");
        let record: Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
        i32::try_from(record["pid"].as_i64().unwrap()).unwrap()
    }

    /// Returns the keys in a Secret. A rehearsal on a copy has those of its keys file.
    pub fn keys(&self, name: SecretName) -> Option<Keys> {
        let Some(mut secret) = wait(self.platform().secret(name)).unwrap() else {
            let file = self.platform().keys_file();
            let file = file.filter(|_| name == SecretName::Unseal)?;
            return Keys::read(std::fs::File::open(file).unwrap()).ok();
        };
        Keys::from_secret(&secret).or_else(|| {
            let (shares, token) = (Vec::new(), secret.remove("root-token")?);
            let stanzas = wait(self.platform().release()).ok()?.foreign_stanzas;
            (!stanzas.is_empty()).then_some(Keys { shares, token })
        })
    }

    /// Returns the token in the unseal Secret.
    pub fn token(&self) -> String {
        let secret = wait(self.platform().secret(SecretName::Unseal)).unwrap();
        let token = secret.map(|it| it["root-token"].clone());
        let token = token.unwrap_or_else(|| self.keys(SecretName::Unseal).unwrap().token);
        token.expose_secret().to_owned()
    }

    /// Writes a keys file with the unseal shares and this token, and returns its path.
    pub fn keys_file(&self, token: &str) -> String {
        let keys = self.keys(SecretName::Unseal).unwrap();
        let shares = keys.shares.iter().map(ExposeSecret::expose_secret);
        let shares: Vec<&str> = shares.collect();
        let file = self.path("keys.json");
        let text = json!({"unseal_keys_b64": shares, "token": token}).to_string();
        std::fs::write(&file, text).unwrap();
        file.display().to_string()
    }

    /// Sends a request and returns the status code.
    pub fn send(&self, method: &str, member: &str, path: &str, token: &str, body: &Value) -> u16 {
        self.ask(method, member, path, token, body).0
    }

    /// Sends a request and returns the status code with the answer, or null.
    pub fn ask(
        &self,
        method: &str,
        member: &str,
        path: &str,
        token: &str,
        body: &Value,
    ) -> (u16, Value) {
        let status = self.platform().status().unwrap();
        let server = status.iter().find(|server| server.name == member).unwrap();
        let request = plain_client()
            .request(
                method.parse().unwrap(),
                format!("{}/v1/{path}", server.address),
            )
            .header("X-Vault-Token", token)
            .json(body);
        wait(async {
            let answer = request.send().await.unwrap();
            let status = answer.status().as_u16();
            let body = answer.bytes().await.unwrap();
            (status, serde_json::from_slice(&body).unwrap_or_default())
        })
    }

    /// Returns the name of the active member, after an election if there is one.
    #[track_caller]
    pub fn leader(&self) -> String {
        let leads =
            |member: &String| matches!(wait(self.node(member).health()), Ok(Health::Active));
        let mut leader = None;
        soon("leader", || {
            leader = self.platform().members().into_iter().find(leads);
            leader.is_some()
        });
        leader.unwrap()
    }

    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_baoctl"));
        command
            .args(args)
            .arg("--work-dir")
            .arg(self.work())
            .stdin(Stdio::null())
            .env("NO_COLOR", "1")
            .env("BAOCTL_BAO", find_bao(None, StorageKind::File).unwrap());
        command
    }

    /// Runs a command and returns its output.
    pub fn run(&self, args: &[&str]) -> CommandOutput {
        self.command(args).output().unwrap().into()
    }

    /// Starts a command with `--json`.
    pub fn start(&self, args: &[&str]) -> Running {
        Running::start(self.command(args))
    }

    /// Resumes the run, expects success and returns the summary.
    pub fn finish(&self) -> Value {
        let mut args = RESUME.to_vec();
        args.push("--json");
        let output = self.run(&args);
        output.expect_code(0);
        output.summary()
    }
}

impl Drop for TestTarget {
    fn drop(&mut self) {
        if let Ok(platform) = LocalPlatform::open(&self.work()) {
            let _ = wait(platform.kill_all());
        }
    }
}

/// Output of a command.
pub struct CommandOutput {
    pub code: i32,
    pub out: String,
    pub err: String,
}

impl From<std::process::Output> for CommandOutput {
    fn from(output: std::process::Output) -> Self {
        for text in [&output.stdout, &output.stderr] {
            crate::printed::assert_commands_parse(
                &String::from_utf8_lossy(text),
                check_command_line,
            );
        }
        Self {
            code: output.status.code().unwrap_or(-1),
            out: String::from_utf8_lossy(&output.stdout).into_owned(),
            err: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }
}

/// Runs a command without a work directory and returns its output.
pub fn baoctl(args: &[&str]) -> CommandOutput {
    let mut command = Command::new(env!("CARGO_BIN_EXE_baoctl"));
    command.args(args).output().unwrap().into()
}

impl CommandOutput {
    #[track_caller]
    pub fn expect_code(&self, code: i32) -> &Self {
        if self.code != code {
            // The end comes first and last, because test runners cut the middle of long output.
            let end: Vec<&str> = self.out.lines().rev().take(6).collect();
            panic!(
                "{} and not {code}, with at the end:\n{}\nof:\n{}\n{}",
                self.code,
                end.join("\n"),
                self.out,
                self.err
            );
        }
        self
    }

    #[track_caller]
    pub fn expect_words(&self, words: &[&str]) -> &Self {
        let text = format!("{}\n{}", self.out, self.err);
        // Lines are wrapped, but words are not broken.
        let flat = text.split_whitespace().collect::<Vec<_>>().join(" ");
        for word in words {
            assert!(flat.contains(word), "no `{word}` in:\n{text}");
        }
        self
    }

    pub fn events(&self) -> Vec<Value> {
        self.out
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    }

    #[track_caller]
    pub fn summary(&self) -> Value {
        let last = self.events().pop().expect("an event");
        assert_eq!(last["event"], "summary", "{last:#}");
        last
    }
}

/// A running command.
pub struct Running {
    child: Child,
    lines: BufReader<ChildStdout>,
}

impl Running {
    /// Starts a command with `--json`.
    pub fn start(mut command: Command) -> Self {
        command.arg("--json").stdout(Stdio::piped());
        command.stderr(Stdio::null());
        let mut child = command.spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap());
        Self { child, lines }
    }

    /// Reads events until one matches. Returns `None` when the command ends first.
    pub fn until(&mut self, mut fits: impl FnMut(&Value) -> bool) -> Option<Value> {
        let mut line = String::new();
        loop {
            line.clear();
            if self.lines.read_line(&mut line).unwrap() == 0 {
                return None;
            }
            let event: Value = serde_json::from_str(&line).unwrap();
            if fits(&event) {
                return Some(event);
            }
        }
    }

    #[track_caller]
    pub fn until_step(&mut self, step: &str) {
        self.until(|event| event["event"] == "step-started" && event["step"] == step)
            .unwrap_or_else(|| panic!("it ended before the step {step}"));
    }

    #[track_caller]
    pub fn until_action(&mut self, step: &str, action: &str) {
        self.until(|event| {
            event["event"] == "action-started" && event["step"] == step && event["action"] == action
        })
        .unwrap_or_else(|| panic!("it ended before {action} in {step}"));
    }

    pub fn signal(&self, number: i32) {
        signal(i32::try_from(self.child.id()).unwrap(), number);
    }

    /// Waits for the exit code, or the negative number of the signal that ended the command.
    pub fn end(mut self) -> i32 {
        use std::os::unix::process::ExitStatusExt;
        // Reads the rest, so that the command is not blocked.
        self.until(|_| false);
        let status = self.child.wait().unwrap();
        status
            .code()
            .unwrap_or_else(|| -status.signal().unwrap_or_default())
    }
}

pub fn signal(pid: i32, number: i32) {
    use rustix::process::{Pid, Signal, kill_process};
    let signal = Signal::from_named_raw(number).unwrap();
    kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
}

/// Runs a future of the library.
pub fn wait<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap()
        .block_on(work)
}

/// Polls until the condition is true.
#[track_caller]
pub fn soon(what: &str, mut is_done: impl FnMut() -> bool) {
    let start = Instant::now();
    while !is_done() {
        assert!(start.elapsed() < LIMIT, "no {what} after {LIMIT:?}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Expects a finished rehearsal: three voters with all entries, and the sample data read back.
#[track_caller]
pub fn assert_whole(summary: &Value) {
    assert_compared(summary);
    assert_read_back(summary);
}

/// Expects that a rehearsal read its sample data back.
#[track_caller]
pub fn assert_read_back(summary: &Value) {
    assert!(
        summary["facts"]["sample data read back with the old token"].is_string(),
        "{summary:#}"
    );
}

/// Expects three voters with all entries.
#[track_caller]
pub fn assert_compared(summary: &Value) {
    assert_compared_on(summary, 3);
}

/// Expects so many voters with all entries.
#[track_caller]
pub fn assert_compared_on(summary: &Value, voters: usize) {
    let parity = &summary["parity"];
    assert_eq!(parity["missing"], 0, "{summary:#}");
    assert_eq!(parity["unexplained"], 0, "{summary:#}");
    assert!(parity["identical"].as_u64() > Some(50), "{summary:#}");
    assert_eq!(summary["compared"].as_array().unwrap().len(), voters);
    for step in summary["steps"].as_array().unwrap() {
        assert_eq!(step["status"], "done", "{summary:#}");
    }
}

/// Reads every file below a directory.
pub fn files(directory: &Path) -> std::collections::BTreeMap<PathBuf, Vec<u8>> {
    let mut found = std::collections::BTreeMap::new();
    let mut directories = vec![directory.to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in std::fs::read_dir(&directory).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                directories.push(path);
            } else {
                found.insert(path.clone(), std::fs::read(&path).unwrap());
            }
        }
    }
    found
}

/// Expects that the source serves with its old key and data, and that no other server runs.
#[track_caller]
pub fn assert_back(target: &TestTarget) {
    let platform = target.platform();
    let node = target.node("openbao-0");
    assert_eq!(wait(node.health()).unwrap(), Health::Active);
    let storage = wait(platform.release()).unwrap().storage;
    assert_ne!(storage, StorageKind::Raft);
    let status = wait(node.seal_status()).unwrap();
    assert_eq!(status.storage_type, storage.name());
    target.assert_data("openbao-0");
    assert!(target.keys(SecretName::Stash).is_none());
    assert!(target.keys(SecretName::Temporary).is_none());
    for member in platform.members() {
        assert!(
            !wait(platform.volume(&member)).unwrap().raft_files,
            "{member}"
        );
        let runs = wait(platform.instance(&member)).unwrap().is_some();
        assert_eq!(runs, member == "openbao-0", "{member}");
    }
    let lock = wait(platform.read_entry("openbao-0", "core/migration"));
    assert_eq!(lock.unwrap(), None);
    target
        .run(&["status"])
        .expect_code(0)
        .expect_words(&["rolled back"]);
}

/// Creates a client without the system's certificates: reading them takes longer than any call.
pub fn plain_client() -> reqwest::Client {
    baoctl_bao::install_crypto();
    reqwest::Client::builder()
        .tls_certs_only([])
        .build()
        .unwrap()
}
