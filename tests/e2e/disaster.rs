//! A cluster is lost, but for its newest scheduled snapshot and the shares.

use std::fs;

use serde_json::json;

use crate::auto_unseal::{CANARY, start_seal};
use crate::backup;
use crate::figures::Figures;
use crate::release::{Kind, PLAIN, Release};
use crate::restore_snapshot::{empty, lose, restored};
use crate::rolling::{await_serving, run};

const SMALL: Kind = Kind {
    entries: 20,
    ..PLAIN
};

fn name_file(release: &Release, name: &str) -> String {
    release.directory.path().join(name).display().to_string()
}

fn has(release: &Release, name: &str) -> bool {
    release
        .api(&release.member(0))
        .get(&format!("secret/{name}"))
        .0
        == 200
}

/// Schedules, writes, rotates the keys, revokes the root token, loses the cluster, and restores it.
fn lose_and_restore(release: &mut Release) -> String {
    let [keys, token] = ["new.json", "root-token"].map(|it| name_file(release, it));
    backup::schedule(release);
    let api = release.api(&release.member(0));
    api.put("secret/written", &json!({"v": 1}));
    let rotate = release.with_consent(&[
        "rotate-keys",
        "--accept=keys-out",
        "--shares=1",
        "--threshold=1",
        "--out",
        &keys,
    ]);
    let rotated = release.run(&rotate).expect(0);
    assert_eq!(
        rotated.finished("follow-schedule"),
        "openbao-raft-backup has saved a snapshot"
    );
    release
        .api(&release.member(0))
        .put("auth/token/revoke-orphan", &json!({"token": release.token}));
    backup::await_next(release);
    let file = backup::fetch(release);

    release.kubectl(&["delete", "cronjob,sa", "-lbaoctl/backup"]);
    release.kubectl(&[
        "delete",
        "configmap,secret,lease",
        "-lapp.kubernetes.io/managed-by=baoctl",
    ]);
    let no_keys = json!({"data": {"unseal-key": "", "root-token": null}}).to_string();
    release.kubectl(&["patch", "secret", "openbao-unseal", "-p", &no_keys]);
    fs::remove_dir_all(release.work()).unwrap();
    lose(release);
    release.kubectl(&["scale", "statefulset", "openbao", "--replicas=3"]);
    empty(release, "raft", &release.members());

    let said = release.run(&["check", "--keys-file", &keys]).expect(5).text;
    assert!(said.contains("baoctl restore FILE"), "{said}");
    let restore = release.with_consent(&[
        "restore",
        &file,
        "--keys-file",
        &keys,
        "--token-out",
        &token,
    ]);
    let output = release.run(&restore).expect(0);
    release.token = fs::read_to_string(token).unwrap();
    restored(release, &output);
    assert!(has(release, "written"));
    file
}

/// Restores the file over the cluster that serves, and returns from that.
fn overwrite_and_roll_back(release: &mut Release, file: &str) {
    let [keys, token] = ["new.json", "second-token"].map(|it| name_file(release, it));
    release
        .api(&release.member(0))
        .put("secret/later", &json!({"v": 1}));
    run(
        release,
        &[
            "restore",
            file,
            "--overwrite",
            "--keys-file",
            &keys,
            "--token-out",
            &token,
        ],
    );
    let before = std::mem::replace(&mut release.token, fs::read_to_string(token).unwrap());
    release.verify();
    assert!(!has(release, "later"));
    run(release, &["rollback", "--lose-writes"]);
    release.token = before;
    await_serving(release);
    release.verify();
    assert!(has(release, "later"));
}

pub fn full_new_shares_and_the_scheduled_file_bring_all_voters_back() -> Figures {
    let mut release = Release::install("disaster", SMALL);
    run(&release, &["migrate-raft"]);
    let file = lose_and_restore(&mut release);
    overwrite_and_roll_back(&mut release, &file);
    Figures::default()
}

pub fn full_transit_and_the_scheduled_file_bring_all_voters_back() -> Figures {
    let mut release = Release::install("disaster-transit", SMALL);
    run(&release, &["migrate-raft"]);
    start_seal(
        &release.namespace,
        Kind {
            overlays: &["seal-transit"],
            ..PLAIN
        },
    );
    let (seal, token) = (
        name_file(&release, "seal.hcl"),
        format!("--from-literal=BAO_TOKEN={CANARY}"),
    );
    release.kubectl(&["create", "secret", "generic", "transit", &token]);
    fs::write(&seal, crate::flux_operations::SEAL).unwrap();
    run(
        &release,
        &["migrate-seal", "--seal", &seal, "--seal-secret=transit"],
    );
    let file = lose_and_restore(&mut release);
    overwrite_and_roll_back(&mut release, &file);
    Figures::default()
}
