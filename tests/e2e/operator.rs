//! Commands on a release: their output, and kills.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::release::Release;
use baoctl::cli::check_command_line;

/// Longest time of a command; a longer one hangs.
const LIMIT: Duration = Duration::from_mins(10);

/// The tests have only patches of OpenBao whose standbys answer `sys/rekey` without a token.
pub const ACCEPT_REKEY: &str = "--accept=raft-open-rekey";
/// The commands that need it for several members.
pub const WITH_STANDBYS: [&str; 6] = [
    "check",
    "migrate-raft",
    "migrate-vault",
    "reseed",
    "restore",
    "scale",
];

/// Returns the program under test: the one of this build, unless `BAOCTL_BINARY` names another.
pub fn program() -> std::ffi::OsString {
    std::env::var_os("BAOCTL_BINARY").unwrap_or(env!("CARGO_BIN_EXE_baoctl").into())
}

/// Output of a command.
pub struct CommandOutput {
    pub code: i32,
    pub events: Vec<Value>,
    pub text: String,
}

impl CommandOutput {
    #[track_caller]
    pub fn expect(self, code: i32) -> Self {
        assert_eq!(self.code, code, "output:\n{}", self.text);
        self
    }

    pub fn summary(&self) -> &Value {
        let is = |event: &&Value| event["event"] == "summary";
        self.events
            .iter()
            .find(is)
            .unwrap_or_else(|| panic!("no summary:\n{}", self.text))
    }

    /// Returns the summary of an action's last end.
    #[track_caller]
    pub fn finished(&self, action: &str) -> &str {
        let is = |event: &&Value| event["event"] == "action-finished" && event["action"] == action;
        let last = self.events.iter().rfind(is);
        last.and_then(|event| event["summary"].as_str())
            .unwrap_or_else(|| panic!("no end of {action}:\n{}", self.text))
    }

    /// Expects every entry on each voter. Returns the outage in seconds.
    #[track_caller]
    pub fn expect_parity(&self) -> f64 {
        let summary = self.summary();
        let parity = &summary["parity"];
        assert_eq!(
            (&parity["missing"], &parity["unexplained"]),
            (&0.into(), &0.into()),
            "{summary}"
        );
        assert_eq!(
            summary["compared"].as_array().unwrap().len(),
            3,
            "{summary}"
        );
        let parts = summary["outage_parts"].as_array().unwrap().iter();
        let parts = parts.map(|it| format!("{} {:.1}", it[0], it[1].as_f64().unwrap()));
        let outage = summary["outage_seconds"].as_f64().unwrap();
        let expected = summary["expected"]["seconds"].as_f64().unwrap();
        println!(
            "    outage {outage:.1} s, expected {expected:.1} s: {}",
            parts.collect::<Vec<_>>().join(", ")
        );
        outage
    }
}

impl Release {
    pub fn work(&self) -> PathBuf {
        self.directory.path().join("work")
    }

    pub fn command(&self, args: &[&str], work: &Path) -> Command {
        let mut command = self.command_as_typed(args, work);
        // An earlier release lacks that check.
        if WITH_STANDBYS.contains(&args[0]) && self.program == program() {
            command.arg(ACCEPT_REKEY);
        }
        command
    }

    /// Returns the command without [`ACCEPT_REKEY`].
    pub fn command_as_typed(&self, args: &[&str], work: &Path) -> Command {
        let secret = format!("{}:{}", self.kind.unseal_secret, self.kind.unseal_field);
        let mut command = Command::new(&self.program);
        command
            .args(args)
            .args(["--context", &self.context(), "--namespace", &self.namespace])
            .args(["--release", self.kind.name, "--unseal-secret", &secret])
            .arg("--kubeconfig")
            .arg(self.kubeconfig())
            .arg("--work-dir")
            .arg(work)
            .env("BAOCTL_HELM", self.kind.helm())
            .env("NO_COLOR", "1")
            .envs(self.variables.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        if self.kind.driver != "helm" {
            command.env("BAOCTL_HELM", "/nonexistent/helm");
        }
        // Later commands read the driver from the journal.
        if self.kind.driver == "manual" && args[0] == "migrate-raft" {
            command.args(["--driver", "manual"]);
        }
        if self.kind.overlays.contains(&"minimal") {
            command.args(["--helper-image", "quay.io/openbao/openbao:2.6.2"]);
        }
        command
    }

    /// Adds the flags that answer every question.
    pub fn with_consent<'a>(&'a self, args: &[&'a str]) -> Vec<&'a str> {
        let mut all = args.to_vec();
        all.extend(["--json", "--yes", "--confirm-outage", &self.namespace]);
        all
    }

    pub fn run(&self, args: &[&str]) -> CommandOutput {
        self.run_in(args, &self.work())
    }

    /// Runs a command that must end with this code, and say each of these words. Returns its output.
    #[track_caller]
    pub fn expect_words(&self, args: &[&str], code: i32, words: &[&str]) -> String {
        let text = self.run(args).expect(code).text;
        for it in words {
            assert!(text.contains(it), "no {it:?} in {text}");
        }
        text
    }

    /// Expects that a check could not be made and none fails, and that the offered flag passes. Returns that flag.
    #[track_caller]
    pub fn check_in_part(&self, args: &[&str]) -> String {
        let offer = "to pass without the checks that were not made, add --accept ";
        let said = self.expect_words(args, 5, &[offer]);
        let checks = said.split(offer).nth(1).unwrap().lines().next().unwrap();
        let flag = format!("--accept={}", checks.trim_matches('\''));
        self.run(&[args, &[&flag]].concat()).expect(0);
        flag
    }

    /// Runs a command with consent that stops after a failure in the outage, as it would at a terminal.
    pub fn run_without_rollback(&self, command: &[&str]) -> CommandOutput {
        self.run(&self.with_consent(&[command, &["--no-rollback"]].concat()))
    }

    pub fn run_in(&self, args: &[&str], work: &Path) -> CommandOutput {
        self.run_process(args, work, |_| None)
    }

    /// Runs a command and passes each event to `hear`.
    pub fn run_with_listener(&self, args: &[&str], hear: impl Fn(&Value)) -> CommandOutput {
        self.run_process(args, &self.work(), |event| {
            hear(event);
            None
        })
    }

    /// Runs a command and kills it. `at` returns the delay after an event.
    pub fn run_and_kill(
        &self,
        args: &[&str],
        at: impl Fn(&Value) -> Option<Duration>,
    ) -> CommandOutput {
        self.run_process(args, &self.work(), at)
    }

    /// Sends one SIGTERM to a command that waits with these words. Expects its end, with a known outcome.
    pub fn terminate_at(&self, args: &[&str], words: &str) -> String {
        let mut child = self
            .command(&self.with_consent(args), &self.work())
            .stderr(Stdio::inherit())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut said = String::new();
        while !said.contains(words) {
            said += &lines.next().expect(words).unwrap();
        }
        let pid = rustix::process::Pid::from_child(&child);
        rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
        crate::cluster::wait_for("end at the signal", || child.try_wait().unwrap().is_some());
        assert_eq!(child.wait().unwrap().code(), Some(143));
        let status = self.run(&["status"]).expect(0).text;
        assert!(
            !status.contains("next:") && !status.contains("unknown"),
            "{status}"
        );
        said
    }

    fn run_process(
        &self,
        args: &[&str],
        work: &Path,
        at: impl Fn(&Value) -> Option<Duration>,
    ) -> CommandOutput {
        let began = Instant::now();
        let mut child = self.command(args, work).spawn().unwrap();
        let errors = child.stderr.take().unwrap();
        let errors =
            std::thread::spawn(move || std::io::read_to_string(errors).unwrap_or_default());
        let (sender, lines) = std::sync::mpsc::channel();
        let output = BufReader::new(child.stdout.take().unwrap());
        std::thread::spawn(move || {
            output
                .lines()
                .map_while(Result::ok)
                .try_for_each(|line| sender.send(line))
        });
        let (mut events, mut text, mut kill_at) = (Vec::new(), String::new(), None::<Instant>);
        loop {
            let end = kill_at.unwrap_or(began + LIMIT);
            match lines.recv_timeout(end.saturating_duration_since(Instant::now())) {
                Ok(line) => {
                    let event: Value = serde_json::from_str(&line).unwrap_or_default();
                    kill_at = kill_at.or_else(|| at(&event).map(|after| Instant::now() + after));
                    // Progress and plans are long and say nothing about a failure.
                    if !matches!(event["event"].as_str(), Some("progress" | "plan")) {
                        text = text + &line + "\n";
                    }
                    events.push(event);
                }
                Err(std::sync::mpsc::RecvTimeoutError::Timeout) => {
                    child.kill().unwrap();
                    assert!(kill_at.is_some(), "{args:?} hangs; it output:\n{text}");
                    break;
                }
                Err(std::sync::mpsc::RecvTimeoutError::Disconnected) => break,
            }
        }
        let status = child.wait().unwrap();
        text += &errors.join().unwrap();
        let code = status.code().unwrap_or(-1);
        crate::printed::assert_commands_parse(&text, check_command_line);
        crate::commands::record(args, code);
        println!(
            "    {:.0?}: baoctl {}, exit {code}",
            began.elapsed(),
            args[0]
        );
        CommandOutput { code, events, text }
    }
}

/// Returns the delay after the start of a step.
pub fn in_step(step: &str, after: Duration) -> impl Fn(&Value) -> Option<Duration> {
    move |event| (event["event"] == "step-started" && event["step"] == step).then_some(after)
}

/// Returns the delay after the start of an action.
pub fn in_action(action: &str, after: Duration) -> impl Fn(&Value) -> Option<Duration> {
    move |event| (event["event"] == "action-started" && event["action"] == action).then_some(after)
}
