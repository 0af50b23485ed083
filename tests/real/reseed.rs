//! `reseed`: a new cluster with new keys in place of the source, and its rollback.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use crate::target::{MIGRATE, ROLLBACK, TestTarget, WORD, files, wait};
use baoctl_bao::{Health, Node};
use baoctl_checks::context::Keys;
use baoctl_core::model::SilentMeter;
use baoctl_machine::local::Sample;
use baoctl_platform::SecretName;
use baoctl_platform::prelude::*;
use baoctl_storage::{SnapshotReader, verify};
use secrecy::ExposeSecret;
use serde_json::{Value, json};

/// Reseeds and answers every question.
const RESEED: [&str; 6] = [
    "reseed",
    "--platform",
    "local",
    "--yes",
    "--confirm-outage",
    WORD,
];

/// A replacement for `sops` that accepts the same arguments and scrambles its input.
const SOPS: &str = r#"#!/bin/sh
[ "$1 $2 $3 $4" = "encrypt --input-type json --filename-override" ] || exit 9
[ "$6" = /dev/stdin ] || exit 9
printf '{"sops": {"mac": "x"}, "data": "'
base64 -w0 < /dev/stdin | tr 'A-Za-z' 'N-ZA-Mn-za-m'
printf '"}'
"#;

#[test]
fn reseed_needs_lose_data_and_can_be_rolled_back() {
    let target =
        TestTarget::with_source(&["--entries", "200", "--shares", "3", "--threshold", "2"]);
    let old = target.keys(SecretName::Unseal).unwrap();
    assert_refused_without_lose_data(&target);
    let sealed = target.path("keys.sops.json");
    let summary = reseed(&target, &sealed);
    let left = summary["leftovers"].to_string();
    assert!(
        left.contains("lost.txt") && left.contains("write the new keys"),
        "{left}"
    );

    let new = target.keys(SecretName::Unseal).unwrap();
    assert_three_voters(&target, &old, &new);
    let told = target.run(&["status"]);
    assert!(!told.out.contains("but it has no leader"), "{}", told.out);
    assert_keys_are_kept(&target, &old, &new, &sealed);
    assert_lost_data_is_listed(&target);
    roll_back_with_export(&target, &new);
}

/// The new cluster gets no tables of child namespaces, so they cannot break it.
#[test]
fn reseed_lists_lost_child_namespaces_and_rollback_restores_them() {
    let target = TestTarget::with_source(&["--entries", "100", "--namespaces"]);
    let named = [
        "namespace sales/emea/north/",
        "policy sample-reader in research/",
    ];
    target.run(&RESEED).expect_code(5).expect_words(&named);
    target
        .run(&[&RESEED[..], &["--lose-data"]].concat())
        .expect_code(0);
    assert_lost_data_is_listed(&target);
    target
        .run(&[&ROLLBACK[..], &["--lose-writes"]].concat())
        .expect_code(0);
    target.assert_data("openbao-0");
}

/// Expects a refusal that names what would be lost and changes nothing.
fn assert_refused_without_lose_data(target: &TestTarget) {
    let before = files(&target.work().join("secrets"));
    let named = [
        "secret/ (kv)",
        "policy",
        "--lose-data",
        "nothing on the server",
    ];
    target.run(&RESEED).expect_code(5).expect_words(&named);
    assert_eq!(files(&target.work().join("secrets")), before);
    assert!(
        !target
            .work()
            .join("nodes/openbao-0/data/core/_migration")
            .exists()
    );
    target.assert_data("openbao-0");
    // The flags belong to this runbook only.
    let wrong = [&MIGRATE[..], &["--lose-data"]].concat();
    target
        .run(&wrong)
        .expect_code(2)
        .expect_words(&["--lose-data"]);
    // Nor is the runbook for another command.
    let wrong = [&MIGRATE[..], &["--runbook", "reseed"]].concat();
    target
        .run(&wrong)
        .expect_code(2)
        .expect_words(&["next: baoctl reseed"]);
}

/// Reseeds with `--lose-data` and `--sops-file`, and returns the summary.
fn reseed(target: &TestTarget, sealed: &Path) -> Value {
    let bin = target.path("bin");
    std::fs::create_dir(&bin).unwrap();
    let sops = bin.join("sops");
    std::fs::write(&sops, SOPS).unwrap();
    std::fs::set_permissions(sops, Permissions::from_mode(0o755)).unwrap();
    let path = format!("{}:{}", bin.display(), std::env::var("PATH").unwrap());
    let leave = [
        "--lose-data",
        "--json",
        "--sops-file",
        sealed.to_str().unwrap(),
    ];
    let mut command = target.command(&[&RESEED[..], &leave].concat());
    let ended = command.env("PATH", path).output().unwrap();
    let output = String::from_utf8(ended.stdout).unwrap();
    assert!(ended.status.success(), "{output}");
    // Only the first member ends the outage.
    let ends = output.matches(r#""event":"outage-ended""#).count();
    assert_eq!(ends, 1, "{output}");
    let summary: Value = serde_json::from_str(output.lines().last().unwrap()).unwrap();
    assert_eq!(summary["event"], "summary", "{summary:#}");
    summary
}

/// Expects three voters that accept the new token and refuse the old one.
fn assert_three_voters(target: &TestTarget, old: &Keys, new: &Keys) {
    assert_eq!(new.shares.len(), 3);
    let mut leaders = 0;
    for member in target.platform().members() {
        let node = target.node(&member);
        wait(node.lookup_self(&new.token)).unwrap();
        assert!(wait(node.lookup_self(&old.token)).is_err(), "{member}");
        leaders += u32::from(wait(node.health()).unwrap() == Health::Active);
    }
    assert_eq!(leaders, 1);
    let leader = target.node(&target.leader());
    let servers = wait(leader.raft_configuration(&new.token)).unwrap().servers;
    assert_eq!(servers.iter().filter(|it| it.voter).count(), 3);
}

/// Expects the new keys in the Secret and the file, the old ones in the stash, and none in the
/// files of the run.
fn assert_keys_are_kept(target: &TestTarget, old: &Keys, new: &Keys, sealed: &Path) {
    let stashed = target.keys(SecretName::Stash).unwrap();
    assert_eq!(stashed.token.expose_secret(), old.token.expose_secret());
    let text = std::fs::read_to_string(sealed).unwrap();
    assert!(text.contains("sops") && !text.contains(new.token.expose_secret()));
    assert_eq!(
        sealed.metadata().unwrap().permissions().mode() & 0o777,
        0o600
    );
    for (file, content) in files(&target.work().join("run")) {
        let content = String::from_utf8_lossy(&content).into_owned();
        for secret in [&new.token, &new.shares[0], &old.token, &old.shares[0]] {
            assert!(
                !content.contains(secret.expose_secret()),
                "{}",
                file.display()
            );
        }
    }
}

/// Expects every sample in the list of lost data, and nothing that every server has.
fn assert_lost_data_is_listed(target: &TestTarget) {
    let lost = std::fs::read_to_string(target.work().join("run/lost.txt")).unwrap();
    let lost: Vec<&str> = lost.lines().collect();
    let data = target.sample();
    let mut seen = [0, 0];
    let is_secret = |sample: &&Sample| {
        let engines = ["secret/", "legacy/"];
        let is_read = sample.body.is_none() && sample.value.is_some();
        is_read && engines.iter().any(|it| sample.path.contains(it))
    };
    for sample in data.samples.iter().filter(is_secret) {
        let prefixes = ["/data/", "/metadata/"].iter();
        let path = prefixes.fold(sample.path.clone(), |path, prefix| {
            path.replacen(prefix, "/", 1)
        });
        assert!(lost.contains(&path.as_str()), "{path} is not listed");
        seen[usize::from(path == sample.path)] += 1;
    }
    assert!(
        seen.iter().all(|seen| *seen > 10),
        "of both kinds of mounts: {seen:?}"
    );
    let root = [
        "policy sample-reader",
        "policy sample-writer",
        "mount secret/",
        "auth method approle/",
    ]
    .map(str::to_owned);
    let children = data.namespaces.iter();
    let children = children.map(|path| format!("namespace {path}"));
    for line in root.into_iter().chain(children) {
        assert!(lost.contains(&line.as_str()), "{line}: {lost:?}");
    }
    for own in [
        "policy default",
        "mount sys/",
        "auth method token/",
        "cubbyhole/",
    ] {
        assert!(!lost.iter().any(|line| line.starts_with(own)), "{own}");
        let within = format!("/{own}");
        assert!(!lost.iter().any(|line| line.contains(&within)), "{within}");
    }
}

/// Exports the new cluster, keeps its keys, and rolls back to the source.
fn roll_back_with_export(target: &TestTarget, new: &Keys) {
    let (token, leader) = (new.token.expose_secret(), target.leader());
    let body = json!({"type": "kv"});
    assert_eq!(
        target.send("POST", &leader, "sys/mounts/late", token, &body),
        204
    );
    let words = ["would lose what clients wrote since", "--export FILE"];
    target.run(&ROLLBACK).expect_code(5).expect_words(&words);
    let saved = target.path("saved.snap");
    let export = [&ROLLBACK[..], &["--export", saved.to_str().unwrap()]].concat();
    target.run(&export).expect_code(0);
    verify(SnapshotReader::open(&saved).unwrap(), &SilentMeter).unwrap();
    let kept = target.keys(SecretName::Temporary).unwrap();
    assert_eq!(kept.token.expose_secret(), token);
    assert!(target.keys(SecretName::Stash).is_none());
    let source = wait(target.node("openbao-0").seal_status()).unwrap();
    assert_eq!(
        (source.storage_type.as_str(), source.sealed),
        ("file", false)
    );
    target.assert_data("openbao-0");
    let words = [
        "the Raft files that the rollback moved aside",
        "cleanup --grace 0s",
    ];
    target.run(&["cleanup"]).expect_code(5).expect_words(&words);
    target.run(&["resume"]).expect_code(5).expect_words(&[
        "baoctl reseed --lose-data --sops-file",
        "keys.sops.json --work-dir",
    ]);
    let clean = ["cleanup", "--grace", "0s", "--confirm-outage", "local"];
    target.run(&clean).expect_code(0);
    let report = target.run(&["report"]);
    assert!(
        !report.out.contains("a rollback is no longer possible"),
        "{}",
        report.out
    );
    assert!(target.keys(SecretName::Temporary).is_none());
    target.assert_data("openbao-0");
}

#[test]
fn reseed_rehearsal_ends_with_new_keys() {
    let target = TestTarget::new();
    let output = target.run(&[
        "rehearse",
        "--json",
        "--entries",
        "60",
        "--runbook",
        "reseed",
    ]);
    output.expect_code(0);
    let summary = output.summary();
    assert!(summary["facts"]["new keys"].is_string(), "{summary:#}");
    assert!(summary["outage_seconds"].as_f64() > Some(0.0));
    assert!(summary["entries"].as_u64() >= Some(60));
}
