//! Servers on a copy of a source, which `by_hand.sh` moves and operates.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use itertools::Itertools;
use tempfile::TempDir;

use super::source::Source;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/benches/by_hand.sh");

pub struct ByHand {
    directory: TempDir,
    bao: PathBuf,
    /// Further options of the Raft stanza.
    options: &'static str,
}

impl ByHand {
    /// Starts a server on a copy of an idle source.
    pub fn start(source: &Source, bao: &Path, options: &'static str) -> Self {
        let directory = super::directory();
        let path = |name: &str| directory.path().join(name);
        let mut copy = Command::new("cp");
        copy.arg("-a")
            .args([source.node(0).join("data"), path("file")]);
        assert!(copy.status().expect("cp runs").success());
        let secret = source.read("secrets/openbao-unseal.json");
        let shares = secret.as_ref().and_then(|it| it["unseal-key"].as_str());
        let keys = format!("{}\n{}", source.token(), shares.expect("the shares").trim());
        fs::write(path("keys"), keys).expect("the keys");
        let listeners = [(); 6].map(|()| TcpListener::bind("127.0.0.1:0").expect("a port"));
        let ports = listeners.map(|it| it.local_addr().expect("its number").port());
        fs::write(path("ports"), ports.iter().join("\n")).expect("the ports");
        let servers = Self {
            directory,
            bao: bao.to_owned(),
            options,
        };
        servers.run(&["serve-files"]);
        servers
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(SCRIPT);
        command
            .args(words)
            .current_dir(&self.directory)
            .env("BAO", &self.bao)
            .env("RAFT_OPTIONS", self.options);
        command
    }

    /// Runs a command of the script, and returns its seconds.
    pub fn run(&self, words: &[&str]) -> f64 {
        let began = Instant::now();
        let status = self.command(words).status().expect("the script runs");
        assert!(status.success(), "by hand: {words:?}");
        began.elapsed().as_secs_f64()
    }
}

impl Drop for ByHand {
    fn drop(&mut self) {
        let _ = self.command(&["lose-all"]).status();
    }
}
