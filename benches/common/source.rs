//! The servers of a rehearsal, and a write to one of them.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::scope;

use itertools::Itertools;
use serde_json::{Value, json};
use tempfile::TempDir;

pub const CONSENT: [&str; 3] = ["--json", "--yes", "--confirm-outage=local"];

const WRITERS: usize = 8;

/// A server on file storage, and the members that a run makes of it.
pub struct Source {
    pub directory: TempDir,
    bao: PathBuf,
}

impl Source {
    pub fn start(bao: &Path, flags: &[&str]) -> Self {
        let source = Self {
            directory: super::directory(),
            bao: bao.to_owned(),
        };
        source.run(&[&["rehearse", "--source-only"], flags].concat());
        source
    }

    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(super::baoctl());
        command.args(words).env("BAOCTL_BAO", &self.bao);
        command
            .arg("--work-dir")
            .arg(self.directory.path().join("work"));
        command
    }

    pub fn run(&self, words: &[&str]) -> String {
        let said = self.command(words).output().expect("baoctl runs");
        assert!(said.status.success(), "{words:?}: {said:?}");
        String::from_utf8_lossy(&said.stdout).into_owned()
    }

    pub fn read(&self, file: &str) -> Option<Value> {
        let file = self.directory.path().join("work").join(file);
        serde_json::from_slice(&std::fs::read(file).ok()?).ok()
    }

    pub fn address(&self, member: usize) -> String {
        let port = &self.read("local.json").expect("the servers")["members"][member]["api_port"];
        format!("127.0.0.1:{port}")
    }

    pub fn token(&self) -> String {
        let keys = self.read("secrets/openbao-unseal.json").expect("the keys");
        keys["root-token"].as_str().expect("a token").to_owned()
    }

    /// Returns the directory of a member.
    pub fn node(&self, member: usize) -> PathBuf {
        let nodes = self.directory.path().join("work/nodes");
        nodes.join(format!("openbao-{member}"))
    }

    /// Kills all members, and empties the disks of these.
    pub fn lose_disks(&self, members: &[usize]) {
        self.signal_members("-KILL");
        std::thread::sleep(std::time::Duration::from_secs(1));
        for data in members.iter().map(|it| self.node(*it).join("data")) {
            std::fs::remove_dir_all(&data)
                .and_then(|()| std::fs::create_dir(&data))
                .expect("an empty disk");
        }
    }

    pub fn signal_members(&self, signal: &str) {
        for member in 0..3 {
            let process = self.read(&format!("nodes/openbao-{member}/process.json"));
            if let Some(id) = process.and_then(|it| it["pid"].as_u64()) {
                let _ = Command::new("kill")
                    .args([signal, &id.to_string()])
                    .status();
            }
        }
    }
}

impl Drop for Source {
    fn drop(&mut self) {
        self.signal_members("-TERM");
    }
}

/// Starts a source with about this many entries. Half of them are leases, deep paths and large values.
pub fn start_source(bao: &Path, entries: usize, flags: &[&str]) -> Source {
    let samples = format!("--entries={}", entries / 2);
    let shape = [samples.as_str(), "--shares=5", "--threshold=3"];
    let source = Source::start(bao, &[&shape, flags].concat());
    let (address, token) = (source.address(0), source.token());
    // A token with its lease has four entries, so each kind makes up a quarter.
    let request = |number: usize| match number {
        _ if number.is_multiple_of(5) => ("auth/token/create".to_owned(), json!({"ttl": "500h"})),
        _ => {
            let path = (0..2 + number % 11).map(|it| format!("level-{}", (number >> it) % 3));
            let bytes = if number % 499 == 1 { 300_000 } else { 100 };
            let path = format!("legacy/{}/{number}", path.format("/"));
            (path, json!({"value": "x".repeat(bytes)}))
        }
    };
    let write = |first: usize| {
        for (path, body) in (first..entries * 5 / 16).step_by(WRITERS).map(request) {
            let answer = send(&address, &token, &path, &body.to_string());
            assert!(answer.starts_with("HTTP/1.0 20"), "{path}: {answer}");
        }
    };
    scope(|threads| (0..WRITERS).for_each(|first| drop(threads.spawn(move || write(first)))));
    source
}

/// Starts a source with this many values of 1 MB.
pub fn start_with_large_values(bao: &Path, count: usize) -> Source {
    let source = Source::start(bao, &["--entries=50"]);
    let (address, token) = (source.address(0), source.token());
    let body = json!({"value": "x".repeat(1_000_000)}).to_string();
    for number in 0..count {
        let answer = send(&address, &token, &format!("legacy/large/{number}"), &body);
        assert!(answer.starts_with("HTTP/1.0 20"), "{answer}");
    }
    source
}

/// Returns the answer to a PUT with its head; empty if there is none.
pub fn send(address: &str, token: &str, path: &str, body: &str) -> String {
    let (mut answer, length) = (String::new(), body.len());
    let request = format!(
        "PUT /v1/{path} HTTP/1.0\r\nX-Vault-Token: {token}\r\nContent-Length: {length}\r\n\r\n{body}"
    );
    let sent = TcpStream::connect(address).and_then(|mut stream| {
        stream.write_all(request.as_bytes())?;
        stream.read_to_string(&mut answer)
    });
    sent.map_or_default(|_| answer)
}

/// Returns true if the write is acknowledged.
pub fn put(address: &str, token: &str, path: &str) -> bool {
    send(address, token, path, "{\"n\":1}").starts_with("HTTP/1.0 204")
}
