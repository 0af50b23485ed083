//! The public interface of the journal.

use std::fs;

use crate::common::{directory, header, result};
use baoctl_core::journal::{self, Error, Journal, Mark, Record};
use baoctl_core::model::ActionStatus;

#[test]
fn journal_reads_back_unchanged() {
    let (_directory, path) = directory();
    let mut journal = Journal::create(&path, header()).unwrap();
    let armed = journal
        .intend(
            "apply",
            0,
            "seal-source",
            vec!["PUT /sys/seal".into()],
            std::collections::BTreeMap::new(),
            false,
        )
        .unwrap();
    assert_eq!(armed.sequence(), 2);
    journal
        .append(Record::Mark {
            mark: Mark::OutageStarted,
        })
        .unwrap();
    journal
        .append(result("apply", 0, "seal-source", ActionStatus::Done))
        .unwrap();
    let live = journal.state().clone();
    assert_eq!(journal::read(&path).unwrap(), live);
    assert_eq!(journal::records(&path).unwrap().len(), 4);
    drop(journal);
    let mut journal = Journal::open(&path).unwrap();
    assert_eq!(journal.state(), &live);
    assert_eq!(
        journal.append(Record::Finished).unwrap(),
        5,
        "{}",
        fs::read_to_string(&path).unwrap()
    );
    assert!(journal::read(&path).unwrap().ended_at().is_some());
}

#[test]
fn second_run_does_not_overwrite_journal() {
    let (_directory, path) = directory();
    drop(Journal::create(&path, header()).unwrap());
    let before = fs::read(&path).unwrap();
    assert!(matches!(
        Journal::create(&path, header()),
        Err(Error::Exists { .. })
    ));
    assert_eq!(fs::read(&path).unwrap(), before);
}

#[test]
fn second_writer_gets_name_of_first() {
    let (_directory, path) = directory();
    let journal = Journal::create(&path, header()).unwrap();
    assert!(journal::is_locked(&path).unwrap());
    let error = Journal::open(&path).unwrap_err();
    assert!(
        error
            .to_string()
            .contains(&format!("process {}", std::process::id())),
        "{error}"
    );
    drop(journal);
    assert!(!journal::is_locked(&path).unwrap());
    assert_eq!(journal::Holder::read(&path), None);
    drop(Journal::open(&path).unwrap());
}
