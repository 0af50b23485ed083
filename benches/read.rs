//! Measures `baoctl snapshot get` and `list` beside a restore into a server and `bao kv get`.
//!
//! `ENTRIES` sets the size of the sample data, 100,000 by default. All files are in the page cache.
#![allow(clippy::expect_used, missing_docs)]

mod common;

use std::ffi::OsStr;
use std::fs;
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use baoctl_bao::Keys;
use baoctl_machine::local::LocalPlatform;
use baoctl_platform::SecretName;
use baoctl_platform::prelude::*;
use common::usage::{Used, best, measure_if_asked, run};
use common::{Table, Target};
use secrecy::ExposeSecret;
use serde_json::json;

/// In the versioned mount, which has half of the entries.
const SECRET: &str = "secret/bench/db";
const RUNS: usize = 3;

static BAO: LazyLock<PathBuf> = LazyLock::new(|| common::bao().canonicalize().expect("`bao`"));

fn main() {
    measure_if_asked();
    let entries = std::env::var("ENTRIES").unwrap_or("100000".to_owned());
    let directory = common::directory();
    // It is searched below the current directory.
    LazyLock::force(&BAO);
    std::env::set_current_dir(&directory).expect("the directory of the bench");
    let keys = create_source(&entries);
    let data = "work/nodes/openbao-0/data";
    execute(Command::new(common::baoctl()).args([
        "snapshot",
        "convert",
        data,
        "--out",
        "data.snap",
    ]));
    execute(Command::new("tar").args(["-czf", "data.tar.gz", data]));
    let theirs = best((0..RUNS).map(|_| restore_and_get(&keys)));

    let title = format!("{entries} entries, best of {RUNS}");
    let mut table = Table::new(&title, "restore, bao kv get", "baoctl");
    for (what, verb, file, path) in [
        ("get, snapshot", "get", "native.snap", SECRET),
        ("list, snapshot", "list", "native.snap", "secret/"),
        ("get, data directory", "get", data, SECRET),
        ("get, tar.gz", "get", "data.tar.gz", SECRET),
    ] {
        let words = ["snapshot", verb, file, path, "--keys-file", "keys.json"].map(OsStr::new);
        let ours =
            best((0..RUNS).map(|_| run(common::baoctl().as_os_str(), &words, directory.path())));
        let fast = Target::below(ours.seconds, 2.0, "s");
        let small = Target::below(ours.peak_mib, 64.0, "MiB");
        table.row(
            &format!("{what}: seconds"),
            theirs.seconds,
            ours.seconds,
            Some(fast),
        );
        table.row(
            &format!("{what}: peak MiB"),
            theirs.peak_mib,
            ours.peak_mib,
            Some(small),
        );
    }
    table.print();
}

/// Leaves the data directory of a stopped server with sample data, and `keys.json`.
fn create_source(entries: &str) -> Keys {
    let words = [
        "rehearse",
        "--source-only",
        "--work-dir=work",
        "--entries",
        entries,
    ];
    execute(
        Command::new(common::baoctl())
            .args(words)
            .env("BAOCTL_BAO", &*BAO),
    );
    let platform = LocalPlatform::open(Path::new("work")).expect("the source");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let secret = runtime.block_on(platform.secret(SecretName::Unseal));
    let keys = secret.ok().flatten().and_then(|it| Keys::from_secret(&it));
    let keys = keys.expect("the keys of the source");
    let address = &platform.status().expect("the source")[0].address;
    let written = bao(address, &keys, &["kv", "put", SECRET, "password=sample"]).output();
    runtime
        .block_on(platform.kill_all())
        .expect("the source ends");
    assert!(
        written.is_ok_and(|it| it.status.success()),
        "the secret is written"
    );
    fs::write("keys.json", keys.to_json()).expect("the keys are written");
    keys
}

/// A server that is killed when it is dropped.
struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Starts a single voter, restores `data.snap` and reads the secret. Then saves `native.snap`.
fn restore_and_get(keys: &Keys) -> Used {
    let store = tempfile::tempdir_in(".").expect("a directory for Raft");
    let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").expect("a port"));
    let [api, cluster] = listeners.map(|it| it.local_addr().expect("a port"));
    let address = format!("http://{api}");
    let config = json!({
        "storage": {"raft": {"path": store.path(), "node_id": "bench", "performance_multiplier": "1"}},
        "listener": {"tcp": {"address": api, "cluster_address": cluster, "tls_disable": true}},
        "api_addr": address,
        "cluster_addr": format!("https://{cluster}"),
    });
    fs::write("server.json", config.to_string()).expect("the configuration is written");

    let begin = Instant::now();
    let mut server = Command::new(&*BAO);
    server
        .args(["server", "-config=server.json"])
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    let server = Server(server.spawn().expect("the server starts"));
    repeat("the start", || TcpStream::connect(api).is_ok());
    let init = [
        "operator",
        "init",
        "-key-shares=1",
        "-key-threshold=1",
        "-format=json",
    ];
    let temporary = Keys::parse(&execute(&mut bao(&address, keys, &init))).expect("new keys");
    let succeeds = |keys: &Keys, words: &[&str]| {
        bao(&address, keys, words)
            .output()
            .is_ok_and(|it| it.status.success())
    };
    // These keys open only sample data.
    let unseal = |keys: &Keys| {
        succeeds(
            keys,
            &["operator", "unseal", keys.shares[0].expose_secret()],
        )
    };
    repeat("the first unseal", || unseal(&temporary));
    let restore = [
        "operator",
        "raft",
        "snapshot",
        "restore",
        "-force",
        "data.snap",
    ];
    repeat("the restore", || succeeds(&temporary, &restore));
    repeat("the read", || {
        unseal(keys) && succeeds(keys, &["kv", "get", SECRET])
    });
    let seconds = begin.elapsed().as_secs_f64();

    let status = fs::read_to_string(format!("/proc/{}/status", server.0.id())).unwrap_or_default();
    let peak = status.lines().find_map(|it| it.strip_prefix("VmHWM:"));
    let peak = peak.and_then(|it| it.trim_end_matches("kB").trim().parse::<f64>().ok());
    execute(&mut bao(
        &address,
        keys,
        &["operator", "raft", "snapshot", "save", "native.snap"],
    ));
    Used {
        own_peak_mib: None,
        seconds,
        peak_mib: peak.unwrap_or(f64::NAN) / 1024.0,
    }
}

fn bao(address: &str, keys: &Keys, words: &[&str]) -> Command {
    let mut command = Command::new(&*BAO);
    command
        .env_clear()
        .env("HOME", ".")
        .env("BAO_ADDR", address);
    command
        .env("BAO_TOKEN", keys.token.expose_secret())
        .args(words);
    command
}

fn execute(command: &mut Command) -> String {
    let output = command.output().expect("the program runs");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn repeat(what: &str, mut is_done: impl FnMut() -> bool) {
    let begin = Instant::now();
    while !is_done() {
        assert!(begin.elapsed() < Duration::from_mins(5), "{what} fails");
        std::thread::sleep(Duration::from_millis(50));
    }
}
