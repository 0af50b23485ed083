//! Machines and commands of the tests.

use baoctl::cli::check_command_line;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::Value;

/// The program under test.
pub const BAOCTL: &str = env!("CARGO_BIN_EXE_baoctl");

/// A server without file storage.
pub const NEWER_BAO: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.cache/bao/2.7.2/bao");

/// Limits that also an outer container allows.
pub const LIMITS: [&str; 2] = ["--ulimit=nofile=1024:4096", "--ulimit=nproc=1024:4096"];

/// Returns the image of a machine with OpenBao, and makes it if it is missing.
pub fn image() -> String {
    let script = format!("{}/tests/host/image", env!("CARGO_MANIFEST_DIR"));
    run(&[&script]).trim().to_owned()
}

/// Runs a command that must succeed, and returns its standard output.
#[track_caller]
pub fn run(words: &[&str]) -> String {
    run_with_input(words, "")
}

#[track_caller]
fn run_with_input(words: &[&str], input: &str) -> String {
    let (code, output, errors) = attempt(words, input);
    assert_eq!(code, 0, "{}\n{input}\n{output}{errors}", words.join(" "));
    output
}

/// Runs a command, and returns its exit code, its standard output and its errors.
pub fn attempt(words: &[&str], input: &str) -> (i32, String, String) {
    let mut child = Command::new(words[0])
        .args(&words[1..])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap_or_else(|error| panic!("{}: {error}", words[0]));
    // A program that reads nothing closes its input.
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    let output = child.wait_with_output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let code = output.status.code().unwrap_or(-1);
    let (output, errors) = (text(&output.stdout), text(&output.stderr));
    crate::printed::assert_commands_parse(&format!("{output}\n{errors}"), check_command_line);
    (code, output, errors)
}

/// Runs a command that must end with this code and say these texts. Returns all that it said.
#[track_caller]
pub fn assert_ends(words: &[impl AsRef<str>], code: i32, texts: &[&str]) -> String {
    let words: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
    let (found, output, errors) = attempt(&words, "");
    let said = output + &errors;
    assert_eq!(found, code, "{}\n{said}", words.join(" "));
    let unwrapped = said.split_whitespace().collect::<Vec<_>>().join(" ");
    for text in texts {
        assert!(unwrapped.contains(text), "no {text:?} in\n{said}");
    }
    said
}

/// Returns a name that no other test uses.
pub fn unique(name: &str) -> String {
    static COUNT: AtomicUsize = AtomicUsize::new(0);
    let number = COUNT.fetch_add(1, Ordering::Relaxed);
    format!("baoctl-test-{name}-{}-{number}", std::process::id())
}

/// A process that is killed when it is dropped.
pub struct Process(pub Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Kills a run at the beginning of each step of `migrate-host`.
///
/// `run` runs `migrate-raft` or `resume` up to this step, and returns its events.
pub fn kill_in_each_step(run: impl Fn(&str, &str) -> Vec<Value>) {
    run("migrate-raft", "snapshot");
    for step in ["record-keys", "apply", "init", "verify", "land"] {
        let events = run("resume", step);
        let last = events.last().unwrap();
        assert_eq!(last["step"], step, "{events:#?}");
    }
}

/// Runs `baoctl … --json`, and kills it as soon as this step begins: by this command, if there is one.
///
/// `kill` starts at the same time, and acts when its input ends: on a busy machine its start takes
/// longer than a step. Returns the events up to then, or up to the end of the run.
pub fn run_until(words: &[&str], step: Option<&str>, kill: &[&str]) -> Vec<Value> {
    let mut child = Command::new(words[0])
        .args(&words[1..])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut killer = step.filter(|_| !kill.is_empty()).map(|_| {
        let mut killer = Command::new(kill[0]);
        killer.args(&kill[1..]).stdin(Stdio::piped());
        killer.spawn().unwrap()
    });
    let mut events = Vec::new();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    for line in lines.by_ref() {
        let Ok(event) = serde_json::from_str::<Value>(&line.unwrap()) else {
            continue;
        };
        let begins = event["event"] == "step-started" && event["step"].as_str() == step;
        events.push(event);
        if begins && step.is_some() {
            if kill.is_empty() {
                child.kill().unwrap();
            }
            break;
        }
    }
    if let Some(killer) = &mut killer {
        // This ends its input.
        killer.wait().unwrap();
    }
    child.wait().unwrap();
    events
}

/// Returns the seconds of the outage, as the run's summary has them.
#[track_caller]
pub fn outage(events: &[Value]) -> f64 {
    let ended = events.iter().find(|it| it["event"] == "outage-ended");
    let ended = ended.unwrap_or_else(|| panic!("no outage ended: {events:#?}"));
    ended["seconds"].as_f64().unwrap()
}

/// A container that is removed when it is dropped.
pub struct Container(pub String);

impl Container {
    /// Starts a Debian machine with `baoctl`, systemd and an unsealed server.
    pub fn host(name: &str) -> Self {
        Self::start(name, "bao-host", false)
    }

    /// Starts a machine with a server, as the Linux packages install it. An empty one is not initialised.
    pub fn start(name: &str, hostname: &str, empty: bool) -> Self {
        let host = Self::boot(name, &[&format!("--hostname={hostname}")]);
        let empty = if empty { "EMPTY=1\n" } else { "" };
        host.shell(&format!("{empty}{}", include_str!("install.sh")));
        host
    }

    /// Starts a machine without a server, with these options of `podman run`.
    pub fn boot(name: &str, options: &[&str]) -> Self {
        let name = unique(name);
        // `--host` can put another program into /usr/local/bin.
        let program = std::env::var("BAOCTL_BINARY").unwrap_or(BAOCTL.to_owned());
        let baoctl = format!("--volume={program}:/usr/local/sbin/baoctl:ro");
        let own = ["podman", "run", "--detach", "--systemd=always"];
        let more = [
            "--entrypoint=/lib/systemd/systemd",
            &baoctl,
            "--name",
            &name,
            &image(),
        ];
        run(&[&own[..], &LIMITS, options, &more].concat());
        let host = Self(name);
        host.shell("until systemctl is-system-running --wait | grep -E 'running|degraded'; do sleep 0.2; done");
        host
    }

    /// Runs a script, which must succeed, and returns its standard output.
    #[track_caller]
    pub fn shell(&self, script: &str) -> String {
        let address = "--env=BAO_ADDR=https://127.0.0.1:8200";
        let shell = ["podman", "exec", "--interactive", address, &self.0];
        // A script may wait for something that never comes.
        run_with_input(
            &[&shell[..], &["timeout", "600", "sh", "-s"]].concat(),
            script,
        )
    }

    /// Returns the words that run a command in it.
    pub fn command<'words>(&'words self, words: &[&'words str]) -> Vec<&'words str> {
        [&["podman", "exec", &self.0], words].concat()
    }
}

impl Drop for Container {
    fn drop(&mut self) {
        let _ = attempt(
            &["podman", "rm", "--force", "--time=0", "--volumes", &self.0],
            "",
        );
    }
}
