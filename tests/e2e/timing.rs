//! The time of each command from its start to its exit, for `make bench-cluster`.
//!
//! `by_hand.sh` stands beside the commands that `kubectl` and `helm` can replace in a few lines.

use std::time::Instant;

use crate::cluster::{cluster, expect_success};
use crate::figures::Figures;
use crate::migration::BY_RESTORE;
use crate::release::{Kind, PLAIN, Release};
use crate::repair::lose_followers;
use crate::restore_snapshot::{empty, lose};
use crate::rolling::{UPGRADE, await_serving};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/by_hand.sh");

/// Returns the seconds of the script's commands, on a release of their own.
fn time_by_hand<const N: usize>(kind: Kind, commands: [&str; N]) -> [Option<f64>; N] {
    let release = Release::install("timed-by-hand", kind);
    commands.map(|command| {
        let mut script = cluster().shell(&format!("'{SCRIPT}' {command}"));
        script.current_dir(release.directory.path());
        script
            .env("NAMESPACE", &release.namespace)
            .env("TOKEN", &release.token);
        script
            .env("CHART", &cluster().chart)
            .env("VALUES", cluster().values("ha-raft"));
        let began = Instant::now();
        expect_success(&script.output().unwrap(), command);
        Some(began.elapsed().as_secs_f64())
    })
}

/// `ENTRIES` names the size.
pub fn full_each_command_is_timed() -> Figures {
    let entries = std::env::var("ENTRIES").map_or(5000, |it| it.parse().unwrap());
    let kind = Kind { entries, ..PLAIN };
    let by_hand = ["status", "migrate-raft", "list-peers", "backup", "restart"];
    let [status, moved, peers, saved, restarted] = time_by_hand(kind, by_hand);
    let release = Release::install("timed", kind);
    let path = |name: &str| release.directory.path().join(name).display().to_string();
    let observe = |name: &str, words: &[&str], peer: Option<f64>| {
        let began = Instant::now();
        let output = release.run(words).expect(0);
        let own = began.elapsed().as_secs_f64();
        let peer = peer.map_or_default(|it| format!(" {it:>6.1} s {:>6.2} x", own / it));
        println!("      {name:<28} {own:>6.1} s{peer}");
        output
    };
    let time = |name: &str, words: &[&str], peer| observe(name, &release.with_consent(words), peer);
    println!("    {entries} entries: baoctl, the script, and their ratio");

    observe("check, on file storage", &["check"], status);
    time("migrate-raft", &["migrate-raft"], moved);
    time("rollback", &["rollback", "--lose-writes"], None);
    time("migrate-by-restore", &BY_RESTORE, moved);
    time("rollback", &["rollback", "--lose-writes"], None);
    let single = ["migrate-raft", "--voters=1"];
    time("migrate-raft, one voter", &single, None);
    time("scale", &["scale", "--voters=3"], None);
    time("cleanup", &["cleanup", "--all", "--grace=0s"], None);
    observe("check, on Raft", &["check"], peers);
    lose_followers(&release);
    time("repair of a lost quorum", &["repair"], None);
    await_serving(&release);
    let backup = observe("backup", &["backup", &path("backups"), "--json"], saved);
    let mut files = backup.events.iter().map(|it| &it["backup"]["file"]);
    let file = files.find_map(|it| it.as_str()).unwrap();

    lose(&release);
    release.kubectl(&["scale", "statefulset", "openbao", "--replicas=3"]);
    empty(&release, "raft", &release.members());
    time("restore", &["restore", file, "--lose-writes"], None);
    time("restart", &["restart"], restarted);
    let keys = ["--shares=5", "--threshold=3", "--accept=keys-out"];
    let out = ["rotate-keys", "--out", &path("keys.json")];
    time("rotate-keys", &[&out[..], &keys].concat(), None);
    time("upgrade", &UPGRADE, restarted);
    release.verify();
    Figures::default()
}
