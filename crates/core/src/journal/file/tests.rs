//! An open journal on a disk that fails.

use std::collections::BTreeMap;

use super::*;
use crate::journal::state::tests::header;
use crate::model::ActionStatus;

/// A journal whose next write goes to `device` instead of its file.
fn failing(device: &str, options: &OpenOptions) -> (tempfile::TempDir, Journal) {
    let directory = tempfile::tempdir().unwrap();
    let mut journal = Journal::create(&directory.path().join("j"), header()).unwrap();
    journal.file = options.open(device).unwrap();
    (directory, journal)
}

#[test]
fn failed_write_or_sync_ends_all_appends() {
    let writing = OpenOptions::new().write(true).clone();
    let reading = OpenOptions::new().read(true).clone();
    // No room left; no such operation (`fsync` of a device that takes every byte); a file that
    // takes none.
    for (device, options) in [
        ("/dev/full", &writing),
        ("/dev/null", &writing),
        ("/dev/null", &reading),
    ] {
        let (_directory, mut journal) = failing(device, options);
        let before = journal.state().clone();
        let error = journal
            .intend("s", 0, "init", Vec::new(), BTreeMap::new(), false)
            .unwrap_err();
        assert!(matches!(error, Error::File(_)), "{device}: {error}");
        assert_eq!(journal.state(), &before);
        let file = OpenOptions::new().append(true).open(&journal.path).unwrap();
        journal.file = file;
        let error = journal
            .intend("s", 0, "init", Vec::new(), BTreeMap::new(), false)
            .unwrap_err();
        assert!(matches!(error, Error::Poisoned { .. }), "{device}: {error}");
        let path = journal.path.clone();
        drop(journal);
        assert_eq!(Journal::open(&path).unwrap().state(), &before);
    }
}

#[test]
fn unreadable_record_is_not_written() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("j");
    let mut journal = Journal::create(&path, header()).unwrap();
    let before = std::fs::read(&path).unwrap();
    let result = |seconds, status| Record::Result {
        action: ActionId::new("s", 0, "preflight"),
        status,
        seconds,
        summary: String::new().into(),
        facts: BTreeMap::new(),
        serves_clients: false,
    };
    let error = journal.append(result(f64::NAN, ActionStatus::AlreadyDone));
    assert!(matches!(error, Err(Error::Unwritable { .. })), "{error:?}");
    let error = journal.append(result(1.0, ActionStatus::WouldRun));
    assert!(matches!(error, Err(Error::Order { .. })), "{error:?}");
    assert_eq!(std::fs::read(&path).unwrap(), before);
    journal
        .append(result(1.0, ActionStatus::AlreadyDone))
        .unwrap();
}

#[test]
fn journal_that_is_removed_with_its_directory_is_written_again() {
    let directory = tempfile::tempdir().unwrap();
    let (run, path) = ["run", "run/j"].map(|it| directory.path().join(it)).into();
    std::fs::create_dir(&run).unwrap();
    let mut journal = Journal::create(&path, header()).unwrap();
    std::fs::remove_dir_all(&run).unwrap();
    journal.append(Record::Finished).unwrap();
    assert_eq!(&read(&path).unwrap(), journal.state());
    let Err(Error::Locked { holder, .. }) = Journal::open(&path) else {
        panic!("it is not locked");
    };
    assert!(holder.is_some());
}

#[test]
fn file_that_has_replaced_a_journal_stays() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("j");
    let mut journal = Journal::create(&path, header()).unwrap();
    files::write_private(&path, b"other").unwrap();
    assert!(matches!(
        journal.append(Record::Finished),
        Err(Error::Replaced(_))
    ));
    assert_eq!(std::fs::read(&path).unwrap(), b"other");
}
