//! Migration by a written store, on real servers.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use baoctl_bao::Node;
use baoctl_core::files::PrivateFile;
use baoctl_core::model::SilentMeter;
use baoctl_storage::data_dir::{append_file, encode};
use baoctl_storage::key::key_to_path;
use baoctl_storage::staged::StagedCopy;
use baoctl_storage::{
    ConvertOptions, DataSource, ReadOptions, SnapshotReader, SourceState, StoreVoter,
};
use serde_json::{Value, json};

use crate::exact::{call, wrapped_source};
use crate::target::{
    MIGRATE, ROLLBACK, TestTarget, assert_back, assert_compared, assert_compared_on, assert_whole,
};
use crate::work;

const DIRECT: &str = "migrate-raft";
const SINGLE: [&str; 5] = ["--json", "--runbook", DIRECT, "--voters", "1"];
const ETCDCTL: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/.cache/etcd/3.4.16/bin/etcdctl"
);

type Entries = BTreeMap<String, Vec<u8>>;

/// True if the check of bbolt, which this command runs, finds no fault.
fn passes_check_of_bbolt(store: &Path) -> bool {
    let status = Command::new(ETCDCTL)
        .args(["snapshot", "status"])
        .arg(store)
        .output();
    status.expect("`make etcd` gets it").status.success()
}

fn write_archive(entries: &Entries, to: &Path) {
    let mut tar = tar::Builder::new(PrivateFile::create(to).unwrap());
    for (key, value) in entries {
        append_file(&mut tar, key_to_path(key).unwrap().as_ref(), &encode(value)).unwrap();
    }
    tar.into_inner().unwrap().publish().unwrap();
}

/// Writes a store of the entries: at once, or from a draft of the earlier ones.
fn write_store(entries: &Entries, earlier: Option<&Entries>, directory: &Path) -> PathBuf {
    let [tar, snapshot, values, store] =
        ["tar", "snap", "values", "vault.db"].map(|it| directory.join(it));
    write_archive(entries, &tar);
    let source = || DataSource::Tar(Box::new(fs::File::open(&tar).unwrap()));
    let options = ConvertOptions::new(ReadOptions::new(SourceState::Sealed), directory);
    let voter = StoreVoter {
        id: "one".to_owned(),
        address: "https://one:8201".to_owned(),
    };
    let Some(earlier) = earlier else {
        baoctl_storage::convert_data(source(), &snapshot, &options, &SilentMeter).unwrap();
        baoctl_storage::write_edited_store(&snapshot, &[].into(), &[voter], &store).unwrap();
        return store;
    };
    let staged = StagedCopy::at(|name| directory.join(name));
    write_archive(earlier, &staged.archive);
    staged.write_draft(&options, &SilentMeter).unwrap();
    let (manifest, _) =
        baoctl_storage::create_manifest(source(), &options.data, &SilentMeter).unwrap();
    let changes = staged.find_changes(&manifest).unwrap().unwrap();
    let (paths, mut needed) = (changes.list_paths().unwrap(), entries.clone());
    needed.retain(|key, _| paths.contains(&key_to_path(key).unwrap()));
    write_archive(&needed, &staged.changes);
    staged
        .convert_changes(&changes, options, &values, &SilentMeter)
        .unwrap();
    staged
        .finish_store(&values, &[].into(), voter, &store)
        .unwrap();
    store
}

/// Expects a store that bbolt accepts, and that has these entries.
fn check_store(store: &Path, entries: &Entries, shape: &str) {
    assert!(passes_check_of_bbolt(store), "{shape}");
    let (back, mut found) = (store.with_file_name("out.snap"), Entries::new());
    let saved = baoctl_storage::save_store(store, &back).unwrap().unwrap();
    assert_eq!(saved.members, ["one"]);
    let mut reader = SnapshotReader::open(&back).unwrap();
    while let Some((key, value)) = reader.next_entry().unwrap() {
        found.insert(key.to_owned(), value.to_owned());
    }
    assert!(found == *entries, "{shape}");
}

#[test]
fn written_store_of_any_shape_passes_the_check_of_bbolt_and_has_its_entries() {
    let long = format!("{}/", "d".repeat(200)).repeat(12);
    // One leaf; values around the size of a page; keys of which one or two fill a branch; four levels.
    let mut shapes = vec![
        (0, "", 1),
        (300, "", 4000),
        (40, "", 70_000),
        (9000, &long[..201], 1500),
    ];
    shapes.extend((1..8).flat_map(|count| [(count, &*long, 10), (count, &long[..1608], 3000)]));
    for (count, prefix, size) in shapes {
        let entry = |it: usize| {
            (
                format!("logical/{prefix}{it}"),
                it.to_le_bytes().repeat(size / 8 + it % 17 + 1),
            )
        };
        let mut entries: Entries = (0..count).map(entry).collect();
        entries.extend(["core/keyring", "core/seal-config"].map(|it| (it.to_owned(), vec![1])));
        let directory = tempfile::tempdir().unwrap();
        let shape = format!("{count} of {size}");
        check_store(
            &write_store(&entries, None, directory.path()),
            &entries,
            &shape,
        );

        // Since the draft, entries were added, changed and removed.
        let mut earlier: Entries = (0..count + 9)
            .filter(|it| it % 13 != 1)
            .map(entry)
            .collect();
        earlier.values_mut().step_by(29).for_each(|it| it.push(0));
        let store = write_store(&entries, Some(&earlier), directory.path());
        check_store(&store, &entries, &shape);

        // The check can fail: the list of free pages now leaves them out.
        let mut bytes = fs::read(&store).unwrap();
        let free_list = usize::from(u16::from_le_bytes([bytes[48], bytes[49]]));
        bytes[free_list * 4096 + 10..][..2].fill(0);
        fs::write(&store, bytes).unwrap();
        assert!(!passes_check_of_bbolt(&store), "{shape}");
    }
}

/// More free pages than the header of their list can count.
#[test]
fn full_store_whose_draft_was_almost_all_removed_passes_the_check_of_bbolt() {
    let entries = Entries::from([("core/keyring".to_owned(), vec![1])]);
    let large = |it: usize| (format!("logical/{it}"), vec![1; 1 << 20]);
    let (earlier, directory) = ((0..260).map(large).collect(), tempfile::tempdir().unwrap());
    check_store(
        &write_store(&entries, Some(&earlier), directory.path()),
        &entries,
        "260 MiB",
    );
}

/// Trap 82: the server would replay the log of the abandoned attempt.
#[test]
fn raft_log_of_an_earlier_attempt_does_not_change_the_written_store() {
    let target = TestTarget::with_source(&["--entries=50"]);
    let write = |value: &str| call(&target, "POST", "legacy/kept", &json!({"v": value}));
    write("right");
    target.run(&[&MIGRATE[..], &SINGLE].concat()).expect_code(0);
    write("abandoned");
    target
        .run(&[&ROLLBACK[..], &["--lose-writes"]].concat())
        .expect_code(0);

    target
        .run(&[&MIGRATE[..], &SINGLE, &["--until=apply"]].concat())
        .expect_code(9);
    let data = target.work().join("nodes/openbao-0/data");
    let mut logs = fs::read_dir(&data)
        .unwrap()
        .map(|it| it.unwrap().path().join("raft"));
    fs::rename(
        logs.find(|it| it.join("raft.db").exists()).unwrap(),
        data.join("raft"),
    )
    .unwrap();
    assert_compared_on(&target.finish(), 1);
    assert_eq!(
        call(&target, "GET", "legacy/kept", &Value::Null)["data"]["v"],
        "right"
    );
}

/// The source has ended before the copy, so only the step `verify` reads its data again.
#[test]
fn file_that_reaches_the_old_data_after_its_only_read_in_the_outage_fails_the_run() {
    let target = TestTarget::with_source(&["--entries=50"]);
    target
        .run(&[&MIGRATE[..], &SINGLE, &["--until=init"]].concat())
        .expect_code(0);
    let late = target.work().join("nodes/openbao-0/data/sys/_late");
    fs::write(late, encode(b"late")).unwrap();
    let resumed = target.run(&crate::target::RESUME);
    resumed
        .expect_code(1)
        .expect_words(&["the new cluster lacks"]);
    assert!(target.work().join("run/final.tar").is_file());
}

/// The journal loses the result of the action, as after a kill, and the server serves for a while.
#[test]
fn store_that_served_while_the_run_was_dead_is_not_replaced() {
    for (runbook, action) in [
        (DIRECT, "write-store"),
        ("operator-migrate", "operator-migrate"),
    ] {
        let target = TestTarget::with_source(&["--entries=50"]);
        let keys = target.keys_file(&target.token());
        let run = [
            "--runbook",
            runbook,
            "--voters=1",
            "--until=init",
            "--keys-file",
            &keys,
        ];
        target.run(&[&MIGRATE[..], &run].concat()).expect_code(0);
        call(&target, "POST", "legacy/late", &json!({"v": 1}));
        let pid = target.pid("openbao-0");
        crate::target::signal(pid, crate::target::SIGKILL);
        crate::target::soon("its end", || !crate::processes::lives(pid.unsigned_abs()));
        let journal = fs::read_to_string(target.journal()).unwrap();
        let is_intent =
            |it: &str| it.contains("\"intent\"") && it.contains(&format!("\"kind\":\"{action}\""));
        let lines: Vec<&str> = journal.split_inclusive('\n').collect();
        let kept = lines.iter().position(|it| is_intent(it)).unwrap();
        fs::write(target.journal(), lines[..=kept].concat()).unwrap();

        let store = target.work().join("nodes/openbao-0/data/vault.db");
        let before = fs::read(&store).unwrap();
        target
            .run(&crate::target::RESUME)
            .expect_code(9)
            .expect_words(&["clients may have written"]);
        target
            .run(&ROLLBACK)
            .expect_code(5)
            .expect_words(&["--lose-writes"]);
        assert!(fs::read(&store).unwrap() == before);

        let leftover = target.work().join("run/final.db.temp");
        fs::write(&leftover, "half").unwrap();
        target
            .run(&[&ROLLBACK[..], &["--lose-writes"]].concat())
            .expect_code(0);
        assert_back(&target);
        target
            .run(&["cleanup", "--grace=0s", "--yes", "--confirm-outage=local"])
            .expect_code(0);
        assert!(!leftover.exists());
    }
}

#[test]
fn server_that_does_not_read_a_written_store_is_sent_to_another_runbook_before_the_outage() {
    // A store that the server has made has its log beside it.
    let ignores_store = r#"case "$2" in *scratch*)
        data="$(dirname "${2#*=}")/data"; [ -d "$data/raft" ] || rm -f "$data/vault.db";;
    esac"#;
    let target = wrapped_source(&work::bao(), ignores_store, &[]);
    let output = target.run(&[&MIGRATE[..], &SINGLE[1..]].concat());
    output.expect_code(1).expect_words(&[
        "finds no data in it",
        "--runbook migrate-by-restore",
        "--runbook operator-migrate",
    ]);
    target.assert_data("openbao-0");
    target.run(&ROLLBACK).expect_code(0);
    assert_back(&target);
    let offline = ["--json", "--runbook=operator-migrate", "--voters=1"];
    assert_compared_on(&target.run(&[&MIGRATE[..], &offline].concat()).summary(), 1);
}

/// A run with a temporary cluster restarts its scratch node after its restore, in place of waiting for its seal.
#[test]
fn trial_starts_one_server_on_a_written_store_or_restarts_one_after_its_restore() {
    let note_start = r#"case "$2" in *scratch*)
        if [ -e "$(dirname "${2#*=}")/data/vault.db" ]; then echo data; else echo empty; fi >>"$0.starts";;
    esac"#;
    for (runbook, starts) in [(DIRECT, "data\n"), ("migrate-by-restore", "empty\ndata\n")] {
        let target = wrapped_source(&work::bao(), note_start, &[]);
        let events = target.migrate(runbook, "record-keys").events();
        let noted = fs::read_to_string(target.path("bao.starts")).unwrap();
        assert_eq!(noted, starts, "{runbook}");
        let is_decrypted = |it: &Value| {
            let summary = it["summary"].as_str().unwrap_or_default();
            it["action"] == "trial-restore" && summary.contains("entries decrypted")
        };
        assert!(events.iter().any(is_decrypted), "{events:?}");
    }
}

/// Only with a total does a terminal show the time that is left.
#[test]
fn each_pass_over_the_data_has_a_total() {
    let target = TestTarget::with_source(&["--entries=50"]);
    let events = target.migrate(DIRECT, "init").events();
    for action in [
        "back-up",
        "trial-restore",
        "seal-source",
        "copy-sealed-data",
    ] {
        let is_count = |it: &&Value| it["event"] == "progress" && it["action"] == action;
        let first = events.iter().find(is_count).unwrap();
        assert!(first["total"].as_u64() >= Some(50), "{first}");
    }
}

#[test]
fn follower_joins_while_the_one_before_it_hangs() {
    let target = TestTarget::with_source(&["--entries=50"]);
    let run = ["--runbook", DIRECT];
    let mut running = target.start(&[&MIGRATE[..], &run].concat());
    running
        .until(|it| it["event"] == "waiting" && it.to_string().contains("openbao-1 takes share"));
    let hanging = target.pid("openbao-1");
    crate::target::signal(hanging, libc::SIGSTOP);
    let status = || crate::target::wait(target.node("openbao-2").seal_status());
    crate::target::soon("its unseal", || status().is_ok_and(|it| !it.sealed));
    crate::target::signal(hanging, libc::SIGCONT);
    assert_eq!(running.end(), 0);
}

/// Removing entries makes the server merge the pages that baoctl wrote.
#[test]
fn full_cluster_on_a_written_store_serves_after_its_data_was_removed() {
    let target = TestTarget::with_source(&["--entries=1500"]);
    assert_compared(&target.migrate(DIRECT, "land").summary());
    target.assert_data(&target.leader());
    call(&target, "DELETE", "sys/mounts/secret", &Value::Null);
    call(&target, "POST", "legacy/later", &json!({"v": 1}));
    assert_eq!(
        call(&target, "GET", "legacy/later", &Value::Null)["data"]["v"],
        1
    );
    let copy = target.path("copy.db");
    crate::target::signal(target.pid("openbao-0"), crate::target::SIGKILL);
    fs::copy(target.work().join("nodes/openbao-0/data/vault.db"), &copy).unwrap();
    assert!(passes_check_of_bbolt(&copy));
}

#[test]
fn pebbledb_of_2_7_moves_by_a_written_store() {
    let target = TestTarget::new();
    let bao = crate::pebbledb::bao();
    let words = [
        "rehearse",
        "--json",
        "--entries=200",
        "--source=pebbledb",
        "--runbook",
        DIRECT,
        "--bao",
    ];
    let output = target.run(&[&words[..], &[bao.to_str().unwrap()]].concat());
    assert_whole(&output.expect_code(0).summary());
}
