use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::symlink;
use std::path::Path;

use super::*;
use crate::error::StorageError;
use crate::testing::{tar, write_entries, write_file};
use baoctl_core::model::SilentMeter;

fn options(phase: SourceState) -> ReadOptions {
    ReadOptions::new(phase)
}

fn keys(
    source: DataSource<'_>,
    options: &ReadOptions,
) -> Result<(Vec<String>, DataSummary), StorageError> {
    let mut keys = Vec::new();
    let summary = read(source, options, false, &SilentMeter, &mut |entry| {
        if entry.value.is_ok() {
            keys.push(entry.key.to_owned());
        }
        Ok(())
    })?;
    Ok((keys, summary))
}

fn of(root: &Path, phase: SourceState) -> (Vec<String>, DataSummary) {
    keys(DataSource::Directory(root), &options(phase)).unwrap()
}

fn refusal(root: &Path) -> String {
    keys(DataSource::Directory(root), &options(SourceState::Sealed))
        .unwrap_err()
        .to_string()
}

fn stream(bytes: &[u8]) -> Result<(Vec<String>, DataSummary), StorageError> {
    keys(
        DataSource::Tar(Box::new(bytes)),
        &options(SourceState::Sealed),
    )
}

#[test]
fn data_directory_is_read_in_key_order() {
    let root = tempfile::tempdir().unwrap();
    let entries: [(&str, &[u8]); 6] = [
        ("b", b"1"),
        ("a", b"2"),
        ("a/x", b"3"),
        ("a!", b"4"),
        ("a/b/c", b"5"),
        ("_d/_e", b"6"),
    ];
    write_entries(root.path(), &entries);
    let (keys, summary) = of(root.path(), SourceState::Sealed);
    let mut expected: Vec<&str> = entries.iter().map(|(key, _)| *key).collect();
    expected.sort_unstable();
    assert_eq!(keys, expected);
    assert_eq!(summary.entries, 6);
}

#[test]
fn many_and_large_files_are_read_in_key_order() {
    let root = tempfile::tempdir().unwrap();
    for number in 0..1500 {
        let value = vec![7; if number % 500 == 0 { 3 << 20 } else { 10 }];
        write_entries(root.path(), &[(&format!("k/{number:04}"), &value)]);
    }
    let (keys, summary) = of(root.path(), SourceState::Live);
    assert!(keys.is_sorted() && keys.len() == 1500);
    assert_eq!(summary.oversized.total, 3);
    assert_eq!(summary.oversized.first[0].bytes, 3 << 20);
}

#[test]
fn files_of_other_programs_are_ignored() {
    let root = tempfile::tempdir().unwrap();
    write_entries(root.path(), &[("core/keyring", b"k"), ("core/lock", b"l")]);
    for path in [
        "vault.db",
        "raft/raft.db",
        "lost+found/x",
        "raft-aside-1/vault.db",
        ".baoctl-run",
    ] {
        write_file(root.path(), path, b"x");
    }
    let (keys, summary) = of(root.path(), SourceState::Sealed);
    assert_eq!(
        (keys, summary.skipped.total),
        (vec!["core/keyring".to_owned()], 0)
    );
}

/// `bao operator migrate` ignores them too.
#[test]
fn files_that_no_server_wrote_are_skipped_and_listed() {
    let root = tempfile::tempdir().unwrap();
    write_entries(root.path(), &[("a/b", b"1")]);
    let others = ["a/configured", "audit.log", "init.json"];
    for name in others {
        write_file(root.path(), name, b"x");
    }
    let members = [("a/_b", encode(b"1")), ("audit.log", b"x".to_vec())];
    let members = members
        .each_ref()
        .map(|(name, content)| (*name, &content[..]));
    for (read, count) in [
        (of(root.path(), SourceState::Sealed), 3),
        (stream(&tar(&members)).unwrap(), 1),
    ] {
        let (keys, summary) = read;
        assert_eq!((&keys[..], summary.entries), (&["a/b".to_owned()][..], 1));
        assert_eq!(summary.skipped.total, count);
        for skipped in summary.skipped.first {
            assert!(others.contains(&skipped.key.as_str()), "{skipped:?}");
            assert_eq!(skipped.reason, SkipReason::Unknown);
        }
    }
}

#[test]
fn unfinished_writes_are_skipped_and_listed() {
    let root = tempfile::tempdir().unwrap();
    write_entries(root.path(), &[("a/done.temp", b"1"), ("a/b", b"2")]);
    write_file(root.path(), "a/_torn.temp", b"{\"Value\":\"aG");
    write_file(root.path(), "a/_empty", b"");
    let skipped = |summary: DataSummary| -> Vec<(String, SkipReason)> {
        summary
            .skipped
            .first
            .into_iter()
            .map(|skipped| (skipped.key, skipped.reason))
            .collect()
    };
    let (keys, summary) = of(root.path(), SourceState::Live);
    assert_eq!(keys, ["a/b"]);
    assert_eq!(
        skipped(summary),
        [
            ("a/done.temp".to_owned(), SkipReason::Temporary),
            ("a/empty".to_owned(), SkipReason::Empty),
            ("a/torn.temp".to_owned(), SkipReason::Temporary),
        ]
    );
    let (keys, summary) = of(root.path(), SourceState::Sealed);
    assert_eq!(keys, ["a/b", "a/done.temp"]);
    assert_eq!(
        skipped(summary),
        [
            ("a/empty".to_owned(), SkipReason::Empty),
            ("a/torn.temp".to_owned(), SkipReason::TemporaryUnreadable),
        ]
    );
}

#[test]
fn only_the_migration_lock_of_the_run_is_accepted() {
    let root = tempfile::tempdir().unwrap();
    write_entries(root.path(), &[("core/migration", b"mine")]);
    let error = refusal(root.path());
    assert!(
        error.starts_with("core/_migration: the migration lock of another"),
        "{error}"
    );
    let mut options = options(SourceState::Sealed);
    options.migration_lock = Some(encode(b"other"));
    assert!(keys(DataSource::Directory(root.path()), &options).is_err());
    options.migration_lock = Some(encode(b"mine"));
    let (keys, summary) = keys(DataSource::Directory(root.path()), &options).unwrap();
    assert!(keys.is_empty() && summary.skipped.first[0].reason == SkipReason::MigrationLock);
}

#[test]
fn child_namespaces_are_listed() {
    let root = tempfile::tempdir().unwrap();
    write_entries(
        root.path(),
        &[
            ("namespaces/n1/core/mounts", b"1"),
            ("namespaces/n1/x", b"1"),
            ("core/namespaces/n2", b"2"),
        ],
    );
    assert_eq!(
        of(root.path(), SourceState::Sealed).1.child_namespaces,
        ["n1", "n2"]
    );
}

#[test]
fn damaged_files_are_refused_with_their_path() {
    type Write = fn(&Path);
    let cases: [(Write, &str); 5] = [
        (
            |root| write_file(root, "core/_", b"x"),
            "core/_: not a path",
        ),
        (
            |root| write_file(root, "core/_a", b"{\"Value\":\"!\"}\n"),
            "core/_a: not an entry of file storage, at byte 10",
        ),
        (
            |root| symlink("/etc/passwd", root.join("_a")).unwrap(),
            "_a: a symbolic link",
        ),
        (
            |root| symlink("/etc", root.join("a")).unwrap(),
            "a: a symbolic link",
        ),
        (
            |root| fs::write(root.join(std::ffi::OsStr::from_bytes(b"_\xff")), b"x").unwrap(),
            "_\u{fffd}: the name is not UTF-8",
        ),
    ];
    for (write, expected) in cases {
        let root = tempfile::tempdir().unwrap();
        write(root.path());
        let error = refusal(root.path());
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn archive_has_the_entries_of_the_data_directory() {
    let members: Vec<(&str, Vec<u8>)> = vec![
        ("./core/_lock", b"x".to_vec()),
        ("vault.db", b"x".to_vec()),
        ("./b/_c", encode(b"1")),
        ("a/_b", encode(b"2")),
    ];
    let members: Vec<(&str, &[u8])> = members
        .iter()
        .map(|(name, content)| (*name, &content[..]))
        .collect();
    assert_eq!(stream(&tar(&members)).unwrap().0, ["b/c", "a/b"]);
    assert_eq!(
        stream(&[&tar(&members)[..], &[0; 8192]].concat())
            .unwrap()
            .0
            .len(),
        2
    );
}

#[test]
fn archive_truncated_at_any_byte_is_refused() {
    let (one, two) = (encode(b"1"), encode(&[2; 700]));
    let whole = tar(&[("a/_b", &one), ("a/_c", &two)]);
    for cut in 0..whole.len() {
        let error = stream(&whole[..cut]).unwrap_err().to_string();
        assert!(
            error.starts_with("the archive of the data directory is incomplete"),
            "cut at {cut}: {error}"
        );
    }
    let error = stream(&[&whole[..], b"x"].concat())
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("data after the end-of-archive marker"),
        "{error}"
    );
}

#[test]
fn archive_with_parent_paths_or_repeated_keys_is_refused() {
    let content = encode(b"1");
    let mut header = tar::Header::new_ustar();
    header.as_mut_bytes()[..5].copy_from_slice(b"../_a");
    header.set_size(0);
    header.set_cksum();
    let error = stream(&[&header.as_bytes()[..], &[0; 1024]].concat())
        .unwrap_err()
        .to_string();
    assert!(error.starts_with("../_a: not a path"), "{error}");
    let twice = tar(&[("a/_b", &content), ("a/_c", &content), ("a/_b", &content)]);
    let error = entries(
        DataSource::Tar(Box::new(&twice[..])),
        &options(SourceState::Sealed),
        &SilentMeter,
    )
    .unwrap_err();
    assert_eq!(error.to_string(), "the key a/b occurs twice");
}

#[test]
fn archive_made_with_the_manifest_has_exactly_its_files_in_key_order() {
    let (root, work) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let long = format!("logical/{}/x", "d".repeat(200));
    write_entries(root.path(), &[("a/x", b"1"), ("a!", b"2"), (&long, b"3")]);
    for number in 0..1500 {
        let value = vec![7; if number % 500 == 0 { 3 << 20 } else { number }];
        write_entries(root.path(), &[(&format!("k/{number:04}"), &value)]);
    }
    let lock = encode(b"ours");
    write_file(root.path(), "core/_migration", &lock);
    write_file(root.path(), "b/_empty", b"");
    write_file(root.path(), "b/_half.temp", b"{\"Val");
    write_file(root.path(), "b/audit.log", b"no entry");
    let sealed = ReadOptions {
        phase: SourceState::Sealed,
        migration_lock: Some(lock),
    };
    let to = work.path().join("copy.tar");
    let manifest = archive_directory(root.path(), &sealed, &to, &SilentMeter, &|| false).unwrap();
    assert_eq!(manifest.len(), 1505);

    let bytes = fs::read(&to).unwrap();
    let archive = DataSource::Tar(Box::new(bytes.as_slice()));
    for source in [DataSource::Directory(root.path()), archive] {
        assert!(create_manifest(source, &sealed, &SilentMeter).unwrap().0 == manifest);
    }
    let (keys, summary) = stream(&bytes).unwrap();
    assert!(keys.is_sorted());
    assert_eq!((summary.entries, summary.skipped.total), (1503, 2));
}

#[test]
fn archive_that_fails_or_is_cancelled_leaves_the_earlier_one() {
    let (root, work) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    write_entries(root.path(), &[("a", b"1")]);
    let (to, sealed) = (work.path().join("copy.tar"), options(SourceState::Sealed));
    fs::write(&to, "earlier").unwrap();
    let fail = |is_cancelled: bool| {
        let made = archive_directory(root.path(), &sealed, &to, &SilentMeter, &|| is_cancelled);
        assert_eq!(fs::read_to_string(&to).unwrap(), "earlier");
        assert_eq!(fs::read_dir(work.path()).unwrap().count(), 1);
        made.unwrap_err().to_string()
    };
    assert!(fail(true).contains("cancelled"));
    write_file(root.path(), "b/_broken", b"no JSON");
    assert!(fail(false).starts_with("b/_broken: "));
}

#[test]
fn error_of_the_receiver_ends_a_long_read_and_is_returned() {
    let value = encode(&vec![7; 1 << 20]);
    let names: Vec<String> = (0..8).map(|it| format!("_{it}")).collect();
    let bytes = tar(&names
        .iter()
        .map(|it| (it.as_str(), &value[..]))
        .collect::<Vec<_>>());
    let (source, live) = (
        DataSource::Tar(Box::new(&bytes[..])),
        options(SourceState::Live),
    );
    let ended = read(source, &live, false, &SilentMeter, &mut |_| {
        Err(StorageError::TooManyKeys)
    });
    assert!(matches!(ended, Err(StorageError::TooManyKeys)));
}
