//! The journal copy is restored whole or not at all, and never replaces other records.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::common::{all_kinds, directory, header};
use baoctl_core::journal::{self, Error, Journal, Record, parse_copy, restore_from_copy};

/// Returns the bytes of a journal with a record of every kind.
fn whole() -> Vec<u8> {
    let (_directory, path) = directory();
    let mut journal = Journal::create(&path, header()).unwrap();
    for record in all_kinds().into_iter().skip(1) {
        journal.append(record).unwrap();
    }
    let bytes = fs::read(&path).unwrap();
    assert_eq!(journal.lines(0).unwrap(), bytes);
    let first = bytes.iter().position(|byte| *byte == b'\n').unwrap() + 1;
    assert_eq!(journal.lines(first as u64).unwrap(), bytes[first..]);
    assert_eq!(journal.lines(bytes.len() as u64).unwrap(), b"");
    drop(journal);
    let journal = Journal::open(&path).unwrap();
    assert_eq!(journal.lines(0).unwrap(), bytes);
    bytes
}

#[test]
fn copy_of_any_length_extends_file_of_any_length() {
    let bytes = whole();
    let first = bytes.iter().position(|byte| *byte == b'\n').unwrap() + 1;
    for copied in (first..=bytes.len()).step_by(97).chain([bytes.len()]) {
        for there in (0..=bytes.len()).step_by(89) {
            let (_directory, path) = directory();
            if there > 0 {
                fs::write(&path, &bytes[..there]).unwrap();
            }
            let copy = &bytes[..copied];
            let longer = parse_copy(copy).unwrap().records();
            let before = journal::read(&path).map_or(0, |state| state.records());
            restore_from_copy(&path, copy).unwrap();
            let state = journal::read(&path).unwrap();
            assert_eq!(state.records(), longer.max(before));
            let is_unchanged = fs::read(&path).unwrap() == bytes[..there];
            assert_eq!(is_unchanged, before >= longer);
            // A run can be resumed from it.
            let journal = Journal::open(&path).unwrap();
            let lines = journal.lines(0).unwrap();
            assert_eq!(lines, bytes[..lines.len()]);
        }
    }
}

#[test]
fn file_with_other_records_is_not_changed() {
    let bytes = whole();
    let (_directory, path) = directory();
    let mut other = Journal::create(&path, header()).unwrap();
    other.append(Record::Finished).unwrap();
    // Its process still writes to it.
    assert!(matches!(
        restore_from_copy(&path, &bytes),
        Err(Error::Locked { .. })
    ));
    drop(other);
    let before = fs::read(&path).unwrap();
    let error = restore_from_copy(&path, &bytes).unwrap_err();
    assert!(matches!(error, Error::Diverged { .. }), "{error}");
    assert_eq!(fs::read(&path).unwrap(), before);
    fs::write(&path, "a letter").unwrap();
    assert!(restore_from_copy(&path, &bytes).is_err());
    assert_eq!(fs::read_to_string(&path).unwrap(), "a letter");
}

#[test]
fn damaged_copy_creates_no_file() {
    let mut bytes = whole();
    bytes[40] ^= 1;
    let (_directory, path) = directory();
    assert!(matches!(
        restore_from_copy(&path, &bytes),
        Err(Error::Damaged { line: 1, .. })
    ));
    assert!(matches!(
        restore_from_copy(&path, b""),
        Err(Error::Empty { .. })
    ));
    assert!(!path.exists());
}

#[test]
fn restored_journal_has_mode_0600() {
    let (_directory, path) = directory();
    restore_from_copy(&path, &whole()).unwrap();
    let mode = fs::metadata(&path).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}
