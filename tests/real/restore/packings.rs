//! Backups as jobs keep them: packed, in a pipe, or as a copy of the volume.

use super::*;
use crate::inputs::shell;

const TARGET: &str = "--work-dir work --yes --confirm-outage local";

#[test]
fn full_packed_snapshot_pipe_and_copy_of_a_volume_are_read_and_restored() {
    let target = cluster(None);
    let file = expect_saved(&back_up(&target, &[]), true);
    target.keys_file(&target.token());
    wait(target.platform().kill_all()).unwrap();
    // The whole volume still has the data directory of before the migration, which lacks the secret.
    let pack = format!(
        "cp {file} s; gzip -k s; tar -cf s.tar s; cp -r work/nodes/openbao-0/data volume
         tar -czf whole.tgz volume; tar -C volume -czf raft.tgz raft vault.db; gzip <volume/vault.db >db.gz"
    );
    shell(&target, &pack).expect_code(0);
    let get = |input| {
        shell(
            &target,
            &format!("baoctl snapshot get {input} legacy/kept --field v --keys-file keys.json"),
        )
    };
    for input in ["s.gz", "s.tar", "- <s", "raft.tgz", "volume/vault.db"] {
        assert_eq!(get(input).expect_code(0).out, "stored");
    }
    get("db.gz")
        .expect_code(0)
        .expect_words(&["its log is missing"]);
    assert_eq!(get("whole.tgz").expect_code(0).out, "stored");
    get("whole.tgz --old-files").expect_code(2);
    shell(
        &target,
        "baoctl snapshot convert raft.tgz --out c; baoctl snapshot diff c volume/vault.db",
    )
    .expect_code(0);
    shell(&target, "baoctl check --work-dir work --from-snapshot - <s")
        .expect_code(2)
        .expect_words(&["> saved.snap"]);
    let beside = TestTarget::new();
    let rehearse =
        "baoctl rehearse --from-snapshot - <s.gz --keys-file keys.json --until check --work-dir";
    shell(&target, &format!("{rehearse} {}", beside.work().display())).expect_code(0);

    for input in ["s.tar", "whole.tgz", "- <raft.tgz", "<(cat s.gz)"] {
        lose_data(&target);
        let script = format!(
            "baoctl check --work-dir work --voters 1 --from-snapshot raft.tgz
             baoctl restore {input} --voters 1 --until check {TARGET}; baoctl resume {TARGET}
             baoctl cleanup --grace 0s {TARGET}; test ! -e work/run/unpacked-input-*"
        );
        shell(&target, &script).expect_code(0);
        assert_eq!(read_status(&target, "legacy/kept"), 200, "{input}");
    }
}

#[test]
fn full_repair_continues_from_a_packed_backup() {
    let target = cluster(None);
    expect_saved(&back_up(&target, &[]), true);
    wait(target.platform().kill_all()).unwrap();
    let script = format!(
        "tar -czf saved.tgz saved; rm -r saved work/nodes/openbao-0/data/{{raft,vault.db}}
         baoctl repair --from-backup saved.tgz {TARGET}"
    );
    shell(&target, &script).expect_code(0);
    assert_eq!(read_status(&target, "legacy/kept"), 200);
}
