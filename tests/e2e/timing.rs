//! The time of each command from its start to its exit, for `make bench-cluster`.

use std::time::Instant;

use crate::direct::DIRECT;
use crate::figures::Figures;
use crate::release::{Kind, PLAIN, Release};
use crate::repair::lose_followers;
use crate::restore_snapshot::{empty, lose};
use crate::rolling::{UPGRADE, await_serving};

/// `ENTRIES` names the size.
pub fn full_each_command_is_timed() -> Figures {
    let entries = std::env::var("ENTRIES").map_or(5000, |it| it.parse().unwrap());
    let release = Release::install("timed", Kind { entries, ..PLAIN });
    let path = |name: &str| release.directory.path().join(name).display().to_string();
    let observe = |name: &str, words: &[&str]| {
        let began = Instant::now();
        let output = release.run(words).expect(0);
        println!("      {name:<28} {:>6.1} s", began.elapsed().as_secs_f64());
        output
    };
    let time = |name: &str, words: &[&str]| observe(name, &release.with_consent(words));
    println!("    {entries} entries:");

    observe("check, on file storage", &["check"]);
    time("migrate-raft, nine steps", &["migrate-raft"]);
    time("rollback", &["rollback", "--lose-writes"]);
    time(
        "migrate-raft, one voter",
        &[&DIRECT[..], &["--voters=1"]].concat(),
    );
    time("scale", &["scale", "--voters=3"]);
    time("cleanup", &["cleanup", "--all", "--grace=0s"]);
    observe("check, on Raft", &["check"]);
    lose_followers(&release);
    time("repair of a lost quorum", &["repair"]);
    await_serving(&release);
    let saved = observe("backup", &["backup", &path("backups"), "--json"]);
    let file = saved
        .events
        .iter()
        .find_map(|it| it["backup"]["file"].as_str());

    lose(&release);
    release.kubectl(&["scale", "statefulset", "openbao", "--replicas=3"]);
    empty(&release, "raft", &release.members());
    time("restore", &["restore", file.unwrap(), "--lose-writes"]);
    time("restart", &["restart"]);
    let keys = ["--shares=5", "--threshold=3", "--accept=keys-out"];
    let out = ["rotate-keys", "--out", &path("keys.json")];
    time("rotate-keys", &[&out[..], &keys].concat());
    time("upgrade", &UPGRADE);
    release.verify();
    Figures::default()
}
