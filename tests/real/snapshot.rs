//! Restore of a native Raft snapshot: as a rehearsal, and for a lost cluster.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use baoctl_bao::Node;
use baoctl_core::model::SilentMeter;
use baoctl_platform::SecretName;
use baoctl_platform::prelude::*;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::json;

use crate::target::{CommandOutput, MIGRATE, RESUME, SIGKILL, TestTarget, wait};

type Members = Vec<(String, Vec<u8>)>;

const SEALED: &str = "SHA256SUMS.sealed";

fn members(archive: &Path) -> Members {
    let mut bytes = Vec::new();
    let file = File::open(archive).unwrap();
    GzDecoder::new(file).read_to_end(&mut bytes).unwrap();
    let mut tar = tar::Archive::new(bytes.as_slice());
    let read = tar.entries().unwrap().map(|member| {
        let mut member = member.unwrap();
        let mut content = Vec::new();
        member.read_to_end(&mut content).unwrap();
        (member.path().unwrap().display().to_string(), content)
    });
    read.collect()
}

fn pack(members: Members, to: &Path) {
    let mut tar = tar::Builder::new(Vec::new());
    for (name, content) in members {
        let mut header = tar::Header::new_ustar();
        header.set_size(content.len() as u64);
        header.set_mode(0o600);
        tar.append_data(&mut header, name, content.as_slice())
            .unwrap();
    }
    let mut gzip = GzEncoder::new(File::create(to).unwrap(), Compression::none());
    gzip.write_all(&tar.into_inner().unwrap()).unwrap();
    gzip.finish().unwrap();
}

/// Writes a valid snapshot that lacks one entry.
fn write_without(from: &Path, to: &Path, key: &str) {
    write_edited(from, to, key, |_| None);
}

/// Writes a valid snapshot in which one entry has another last byte, with the sealed checksums of the first.
pub fn write_altered(from: &Path, to: &Path, key: &str) {
    write_edited(from, to, key, |mut value| {
        *value.last_mut()? ^= 1;
        Some(value)
    });
    let sealed = members(from).into_iter().filter(|it| it.0 == SEALED);
    pack(members(to).into_iter().chain(sealed).collect(), to);
}

fn write_edited(from: &Path, to: &Path, key: &str, edit: fn(Vec<u8>) -> Option<Vec<u8>>) {
    use baoctl_storage::data_dir::encode;
    use baoctl_storage::key::key_to_path;
    use baoctl_storage::{
        ConvertOptions, DataSource, ReadOptions, SnapshotReader, SourceState, convert_data,
    };
    let data = tempfile::tempdir().unwrap();
    let write = |entry: &str, value: &[u8]| {
        let edit = if entry == key { edit } else { Some };
        if let Some(value) = edit(value.to_vec()) {
            let path = data.path().join(key_to_path(entry).unwrap());
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, encode(&value)).unwrap();
        }
        Ok(())
    };
    SnapshotReader::open(from).unwrap().for_each(write).unwrap();
    let options = ConvertOptions::new(ReadOptions::new(SourceState::Sealed), data.path());
    convert_data(
        DataSource::Directory(data.path()),
        to,
        &options,
        &SilentMeter,
    )
    .unwrap();
}

/// A cluster of three voters with its snapshot and its keys.
struct Cluster {
    target: TestTarget,
    snapshot: PathBuf,
    keys: PathBuf,
}

impl Cluster {
    fn new() -> Self {
        let target = TestTarget::new();
        let args = ["rehearse", "--keep", "--entries", "200", "--namespaces"];
        let shares = ["--shares", "5", "--threshold", "3"];
        let fast = ["--runbook", "migrate-raft"];
        target
            .run(&[&args[..], &shares, &fast].concat())
            .expect_code(0);
        let keys = target.keys(SecretName::Unseal).unwrap();
        let snapshot = target.path("nightly.snap");
        let leader = target.node(&target.leader());
        wait(leader.save_snapshot(&keys.token, &snapshot, &SilentMeter)).unwrap();
        let file = target.keys_file(&target.token()).into();
        Self {
            target,
            snapshot,
            keys: file,
        }
    }

    /// Reads all data back through each member.
    fn assert_data(&self, target: &TestTarget) {
        for member in target.platform().members() {
            target.assert_sample(&self.target.sample(), &member);
        }
    }
}

fn rehearse(target: &TestTarget, snapshot: &Path, keys: &Path, more: &[&str]) -> CommandOutput {
    let (snapshot, keys) = (snapshot.to_str().unwrap(), keys.to_str().unwrap());
    let args = ["rehearse", "--json", "--discard", "--from-snapshot"];
    target.run(&[&args[..], &[snapshot, "--keys-file", keys], more].concat())
}

#[track_caller]
fn assert_whole(output: &CommandOutput) {
    output.expect_code(0);
    let summary = output.summary();
    assert_eq!(summary["parity"]["missing"], 0, "{summary:#}");
    assert_eq!(summary["parity"]["unexplained"], 0, "{summary:#}");
    assert_eq!(summary["compared"].as_array().unwrap().len(), 3);
    assert!(summary["entries"].as_u64() > Some(200));
}

#[test]
fn full_snapshot_is_rehearsed_and_restores_a_lost_cluster() {
    let cluster = Cluster::new();
    let own = &cluster.target;
    assert_refused_before_a_server_starts(&cluster);

    let beside = TestTarget::new();
    let output = rehearse(&beside, &cluster.snapshot, &cluster.keys, &["--keep"]);
    assert_whole(&output);
    cluster.assert_data(&beside);

    let snapshot = cluster.snapshot.to_str().unwrap();
    let restore = [&["restore", snapshot][..], &MIGRATE[1..]].concat();
    let serves = "serves the cluster that the snapshot is of";
    own.run(&["resume", "--from-snapshot", snapshot])
        .expect_code(2)
        .expect_words(&["restores no snapshot"]);
    own.run(&restore)
        .expect_code(5)
        .expect_words(&["the cluster of the last run still exists", serves]);
    let rollback = own.run(&["rollback", "migrate-raft", "--dry-run", "--lose-writes"]);
    rollback.expect_code(0);
    cluster.assert_data(own);

    // The cluster is lost, and the restore is killed. Another machine has the snapshot at another
    // path.
    let lose_and_kill = |command: &[&str], action| {
        wait(own.platform().kill_all()).unwrap();
        for member in own.platform().members() {
            let data = own.work().join("nodes").join(member).join("data");
            fs::remove_dir_all(data).unwrap();
        }
        let mut run = own.start(command);
        run.until_action("restore", action);
        run.signal(SIGKILL);
        assert_eq!(run.end(), -SIGKILL);
    };
    lose_and_kill(
        &[&restore[..], &["--runbook=restore-snapshot"]].concat(),
        "restore",
    );
    own.run(&RESUME).expect_code(0);
    cluster.assert_data(own);
    lose_and_kill(&restore, "write-store");
    let moved = own.path("moved.snap");
    fs::rename(&cluster.snapshot, &moved).unwrap();
    fs::remove_file(own.work().join("run/final.snap")).unwrap();
    let named = ["--json", "--from-snapshot", moved.to_str().unwrap()];
    let output = own.run(&[&RESUME[..], &named].concat());
    output.expect_code(0);
    let summary = output.summary();
    assert_eq!(summary["parity"]["missing"], 0, "{summary:#}");
    assert_eq!(summary["parity"]["unexplained"], 0, "{summary:#}");
    cluster.assert_data(own);
    let audited = own.work().join("nodes/openbao-0/audit/audit.log");
    assert!(audited.metadata().unwrap().len() > 0);
}

fn assert_refused_before_a_server_starts(cluster: &Cluster) {
    let target = TestTarget::new();
    let good = &cluster.snapshot;
    let whole = fs::read(good).unwrap();
    let bad = target.path("bad.snap");
    let refused = |keys: &Path, more: &[&str], words: &[&str]| {
        let output = rehearse(&target, &bad, keys, more);
        output.expect_code(5).expect_words(words);
        let servers = target.platform().status().unwrap();
        assert!(servers.iter().all(|server| server.instance.is_none()));
        assert!(!target.work().join("nodes").exists());
    };

    let mut flipped = whole.clone();
    flipped[whole.len() / 2] ^= 1;
    fs::write(&bad, flipped).unwrap();
    refused(&cluster.keys, &[], &["snapshot-intact"]);

    fs::write(&bad, &whole[..whole.len() - 700]).unwrap();
    refused(&cluster.keys, &[], &["snapshot-intact"]);

    write_without(good, &bad, "core/seal-config");
    refused(
        &cluster.keys,
        &[],
        &["snapshot-entries", "lacks core/seal-config"],
    );

    let (sealed, plain): (Members, Members) = members(good)
        .into_iter()
        .partition(|(name, _)| name == SEALED);
    pack(plain, &bad);
    refused(
        &cluster.keys,
        &[],
        &["snapshot-sealed-sums", "has no SHA256SUMS.sealed"],
    );
    let verify = |file: &Path| {
        let [file, keys] = [file, &cluster.keys].map(|it| it.to_str().unwrap());
        crate::target::baoctl(&["snapshot", "verify", file, "--keys-file", keys])
    };
    verify(good).expect_code(0);
    verify(&bad)
        .expect_code(1)
        .expect_words(&["has no SHA256SUMS.sealed"]);

    // Its sums are right, but differ from the sealed ones.
    write_without(good, &bad, "sys/policy/default");
    pack([members(&bad), sealed].concat(), &bad);
    refused(
        &cluster.keys,
        &[],
        &["SHA256SUMS.sealed does not match the checksums"],
    );
    verify(&bad)
        .expect_code(1)
        .expect_words(&["does not match the checksums"]);

    let other = target.path("other-keys.json");
    let share = |number: u8| base64_simd::STANDARD.encode_to_string([number; 33]);
    let shares = [share(1), share(2), share(3)];
    let keys = json!({"unseal_keys_b64": shares, "root_token": "s.none"});
    fs::write(&other, keys.to_string()).unwrap();
    fs::write(&bad, &whole).unwrap();
    refused(
        &other,
        &[],
        &["the shares do not open core/hsm/barrier-unseal-keys"],
    );

    let another = ["--cluster-id", "5f0e4c8e-0000-4000-8000-000000000000"];
    refused(&cluster.keys, &another, &["snapshot-cluster"]);
}
