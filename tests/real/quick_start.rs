//! The commands of `docs/guide/quick-start.md`, typed at a terminal as they are printed.

use std::path::Path;

use baoctl_machine::local::LocalPlatform;
use baoctl_platform::prelude::*;
use baoctl_testkit::guide::list_shell_lines;
use portable_pty::CommandBuilder;

use crate::pty::Session;
use crate::target::wait;

const PAGE: &str = include_str!("../../docs/guide/quick-start.md");

/// The questions that the page announces: a word of the command, the question and the answer.
const QUESTIONS: [(&str, &str, &str); 3] = [
    ("--until", "Continue? [y/N]", "y"),
    ("resume", "Type local to confirm", "local"),
    ("rollback", "Type local to confirm", "local"),
];

/// The output by which the page tells the reader that a command has worked.
const RESULTS: [&str; 6] = [
    "release: 6 checks passed",
    "stopped after step `record-keys`",
    "0 missing, 0 unexplained",
    "3 of 3 voters healthy, and 1 may fail",
    "the cluster is healthy: 26 checks passed, 3 warnings",
    "clients are served by openbao-0, from file storage",
];

/// The reader's directory, whose servers are killed when it is dropped.
struct Directory(tempfile::TempDir);

impl Drop for Directory {
    fn drop(&mut self) {
        if let Ok(platform) = LocalPlatform::open(&self.0.path().join("baoctl-local")) {
            let _ = wait(platform.kill_all());
        }
    }
}

#[test]
fn quick_start_works_as_it_is_printed() {
    let directory = Directory(tempfile::tempdir().unwrap());
    let programs = Path::new(env!("CARGO_BIN_EXE_baoctl")).parent().unwrap();
    let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());
    let mut shown = String::new();
    for line in list_shell_lines(PAGE) {
        let mut command = CommandBuilder::new("sh");
        command.args(["-c", &line]);
        command.cwd(directory.0.path());
        command.env("PATH", &path);
        command.env("XDG_STATE_HOME", directory.0.path().join("state"));
        let mut session = Session::spawn(command);
        for (_, question, answer) in QUESTIONS.iter().filter(|it| line.contains(it.0)) {
            session.reply(0, question, answer);
        }
        assert_eq!(session.end(), 0, "{line}\n{}", session.transcript());
        shown.push_str(&session.transcript_at_end());
    }
    let platform = LocalPlatform::open(&directory.0.path().join("baoctl-local")).unwrap();
    assert!(wait(platform.instance("openbao-0")).unwrap().is_none());
    for result in RESULTS {
        assert!(PAGE.contains(result), "the page lacks `{result}`");
        assert!(shown.contains(result), "no `{result}` in:\n{shown}");
    }
}
