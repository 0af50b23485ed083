//! The run of `migrate-raft --config` that 54513589 began or finished.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use super::*;

const NAME: &str = "54513589/config";

/// A server that is killed when it is dropped.
struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

impl ReleasedRun {
    fn locate_config(&self) -> PathBuf {
        self.target.log(FIRST).with_file_name("config.hcl")
    }

    /// Runs a command beside the data, and expects that it succeeds.
    #[track_caller]
    fn run_beside(&self, args: &[&str]) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_baoctl"));
        command.args(args).arg("--config").arg(self.locate_config());
        command.args(["--yes", "--keys-file", &self.file("keys.json")]);
        command.env("PATH", Path::new(&work::bao()).parent().unwrap());
        command.env_remove("BAOCTL_BAO").stdin(Stdio::null());
        CommandOutput::from(command.output().unwrap()).expect_code(0);
    }

    /// Starts the server as it is configured, and reads each namespace.
    #[track_caller]
    fn assert_next_start_serves(&self, storage: &str, value: &str) {
        let (config, node) = (self.locate_config(), self.target.node(FIRST));
        let mut command = Command::new(work::bao());
        command.arg("server").arg("-config").arg(&config);
        // The path of its audit log is relative.
        command.current_dir(config.parent().unwrap());
        command.stdout(Stdio::null()).stderr(Stdio::null());
        let _server = Server(command.spawn().unwrap());
        soon("an answer", || wait(node.seal_status()).is_ok());
        let key = json!({"key": self.keys().shares[0].expose_secret()});
        assert_eq!(self.target.send("PUT", FIRST, "sys/unseal", "", &key), 200);
        self.assert_serves(storage, value);
        self.assert_children_serve();
    }
}

fn continue_offline(state: &str, value: &str) {
    let run = ReleasedRun::unpack(NAME, state);
    run.run_beside(&["migrate-raft"]);
    run.assert_next_start_serves("raft", value);
    run.run_beside(&["cleanup", "--grace=0s"]);
    let old_files = run
        .locate_config()
        .with_file_name("data/file-aside/logical");
    assert!(!old_files.exists());
    run.assert_next_start_serves("raft", value);
    drop(run);
    let run = ReleasedRun::unpack(NAME, state);
    run.run_beside(&["rollback", "--lose-writes"]);
    run.assert_next_start_serves("file", "secret 1");
}

#[test]
fn run_without_its_store_resumes_rolls_back_and_cleans_up() {
    continue_offline("midway", "secret 1");
}

#[test]
fn run_with_its_store_resumes_rolls_back_and_cleans_up() {
    continue_offline("stored", "secret 1");
}

#[test]
fn finished_run_rolls_back_and_cleans_up() {
    continue_offline("finished", "on raft");
}
