use std::collections::BTreeMap;
use std::fs;

use super::*;
use baoctl_actions::runbook::Loaded;
use baoctl_checks::context::RunInputs;
use baoctl_core::files::JOURNAL;
use baoctl_core::journal::{FORMAT, Header, Journal, Record, RunbookText};
use baoctl_core::model::{Failure, Mode};

/// A run directory.
struct Runs(tempfile::TempDir);

fn rolling_back() -> Vec<Record> {
    let (lost_writes, why) = (None, String::new());
    vec![
        Record::resumed("0.2.0", None, None, false),
        Record::RollingBack { lost_writes, why },
    ]
}

fn stopped(exit_code: u8) -> Record {
    Record::Stopped(Failure {
        needs_rollback: false,
        outcome: None,
        step: None,
        message: String::new(),
        checks: Vec::new(),
        changed: String::new(),
        next: Vec::new(),
        exit_code,
    })
}

impl Runs {
    fn of(runbooks: &[&str]) -> (Self, Vec<Uuid>) {
        let runs = Self(tempfile::tempdir().unwrap());
        let ids = runbooks.iter().map(|it| runs.finish(it)).collect();
        (runs, ids)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn read(&self) -> Chain {
        Chain::read(self.0.path(), &self.path(JOURNAL), Vec::new())
    }

    fn start(&self, runbook: &str) -> Uuid {
        let mut chain = self.read();
        chain.repair().unwrap();
        let (run, parent) = (chain.next_id(), chain.list_in_force().next_back());
        let known = parent.and_then(|it| Some(it.state.header()?.target.clone()));
        let header = Header {
            format: FORMAT,
            baoctl: String::new(),
            run,
            mode: Mode::Live,
            runbook: RunbookText::from(&Loaded::named(runbook).unwrap()),
            target: known.unwrap_or_else(|| Target {
                platform: "local".to_owned(),
                context: String::new(),
                namespace: String::new(),
                release: String::new(),
                uid: "one".to_owned(),
            }),
            server: String::new(),
            inputs: RunInputs {
                parent: parent.map(|it| it.id),
                ..RunInputs::default()
            }
            .write(),
            max_outage_ms: None,
        };
        chain
            .push(|it| Journal::create(it, header).map(drop))
            .unwrap();
        run
    }

    /// Adds a run that has a backup, and has started the action that marks it.
    fn finish(&self, runbook: &str) -> Uuid {
        let run = self.start(runbook);
        let plan = crate::plan::of_runbook(&Loaded::named(runbook).unwrap().runbook);
        let marker = plan.operation().profile().marker;
        let action = plan.actions().find(|it| Some(it.kind) == marker).unwrap();
        let mut journal = Journal::open(&self.path(JOURNAL)).unwrap();
        let intent = journal.intend(
            &action.step,
            action.index,
            action.kind,
            Vec::new(),
            BTreeMap::new(),
            false,
        );
        assert!(intent.is_ok());
        journal.append(Record::Finished).unwrap();
        fs::write(self.path("backup.snap"), runbook).unwrap();
        run
    }

    fn append(&self, run: Uuid, records: Vec<Record>) {
        let mut journal = Journal::open(&self.read().find(run).unwrap().journal).unwrap();
        for record in records {
            journal.append(record).unwrap();
        }
    }

    fn roll_back(&self, run: Uuid) {
        self.append(run, [rolling_back(), vec![Record::RolledBack]].concat());
    }

    fn choose(&self, purpose: Purpose, name: Option<&str>) -> Result<Uuid, String> {
        let (mut chain, name) = (self.read(), name.map(str::to_owned));
        chain.select(&Choice {
            keep: None,
            name,
            purpose,
        })?;
        chain.selected.ok_or_else(String::new)
    }

    fn list_rollbacks(&self) -> Vec<String> {
        let chain = self.read();
        let describe = |run| match chain.find_obstacle(run) {
            None => "yes".to_owned(),
            Some(RollbackObstacle::LaterRun(it)) => format!("after {}", it.name()),
            Some(RollbackObstacle::Final(_)) => "no".to_owned(),
        };
        chain.runs.iter().map(describe).collect()
    }
}

#[test]
fn repeated_rollback_never_goes_further_back() {
    let (runs, ids) = Runs::of(&["migrate-raft", "migrate-seal", "migrate-seal"]);
    runs.roll_back(ids[2]);
    assert_eq!(runs.list_rollbacks(), ["after migrate-seal", "yes", "no"]);
    for name in [None, Some("migrate-seal")] {
        assert_eq!(runs.choose(Purpose::RollBack, name), Ok(ids[2]));
    }
    runs.append(ids[1], rolling_back());
    assert_eq!(runs.read().find_unfinished().unwrap().id, ids[1]);
    assert_eq!(runs.choose(Purpose::RollBack, None), Ok(ids[1]));
    runs.append(ids[1], vec![Record::RolledBack]);
    assert_eq!(runs.choose(Purpose::RollBack, None), Ok(ids[1]));
    assert_eq!(runs.list_rollbacks(), ["yes", "no", "no"]);
}

#[test]
fn only_a_refused_run_is_passed_over_and_never_by_a_rollback() {
    for (code, is_passed) in [(5, true), (4, true), (1, false), (130, false)] {
        let (runs, ids) = Runs::of(&["migrate-raft"]);
        let attempt = runs.start("upgrade");
        assert_eq!(runs.choose(Purpose::RollBack, None), Ok(attempt));
        runs.append(attempt, vec![stopped(code)]);
        assert_eq!(runs.choose(Purpose::RollBack, None), Ok(attempt));
        for purpose in [Purpose::CleanUp, Purpose::Land] {
            assert_eq!(
                runs.choose(purpose, None) == Ok(ids[0]),
                is_passed,
                "{code}"
            );
        }
        assert_eq!(runs.choose(Purpose::Continue, None), Ok(attempt));
        assert_eq!(runs.list_rollbacks()[0] == "yes", is_passed);
    }
}

#[test]
fn run_without_a_rollback_ends_those_before_it() {
    for last in ["rotate-keys", "restore-snapshot"] {
        let (runs, _) = Runs::of(&["migrate-raft", "scale", last, "upgrade"]);
        assert_eq!(runs.list_rollbacks(), ["no", "no", "no", "yes"]);
    }
    let (runs, ids) = Runs::of(&["migrate-raft", "scale", "upgrade"]);
    let journal = runs.path(&format!("runs/{}/{JOURNAL}", ids[1]));
    runs.append(ids[1], vec![Record::resumed("0.2.0", None, None, true)]);
    assert_eq!(runs.list_rollbacks(), ["no", "no", "yes"]);
    assert_eq!(runs.choose(Purpose::CleanUp, None), Ok(ids[1]));
    assert_eq!(runs.choose(Purpose::RollBack, None), Ok(ids[2]));
    fs::write(journal, "damaged\n").unwrap();
    assert_eq!(runs.list_rollbacks(), ["no", "no", "yes"]);

    let (runs, _) = Runs::of(&["migrate-raft", "scale"]);
    fs::remove_file(runs.path(JOURNAL)).unwrap();
    assert_eq!(runs.list_rollbacks(), ["no"]);
}

#[test]
fn name_must_fit_one_run() {
    let (runs, ids) = Runs::of(&["migrate-raft-direct", "scale"]);
    let id = ids[0].to_string();
    for name in [
        &id,
        &id.to_uppercase(),
        &id[28..],
        "migrate-raft",
        "migrate-raft-direct",
    ] {
        assert_eq!(runs.choose(Purpose::RollBack, Some(name)), Ok(ids[0]));
    }
    for name in ["", &id[..4], &id[34..], "upgrade", "../runs"] {
        assert!(
            runs.choose(Purpose::RollBack, Some(name)).is_err(),
            "{name}"
        );
    }
}

#[test]
fn move_that_was_killed_before_its_last_rename_does_not_count() {
    let (runs, ids) = Runs::of(&["scale"]);
    let (journal, moved) = (
        fs::read(runs.path(JOURNAL)).unwrap(),
        format!("runs/{}", ids[0]),
    );
    fs::write(runs.path("notes.txt"), "mine").unwrap();
    runs.start("upgrade");
    fs::rename(runs.path(JOURNAL), runs.path("journal.jsonl.next")).unwrap();
    fs::write(runs.path(JOURNAL), journal).unwrap();
    assert_eq!(runs.list_rollbacks(), ["yes"]);
    runs.read().repair().unwrap();
    assert_eq!(fs::read(runs.path("backup.snap")).unwrap(), b"scale");
    assert!(!runs.path(&moved).exists());

    runs.finish("upgrade");
    assert_eq!(
        fs::read(runs.path(&moved).join("backup.snap")).unwrap(),
        b"scale"
    );
    assert!(runs.path("notes.txt").exists());
    // As with `--journal`: the files of an earlier run must not replace those of the newest.
    let earlier = runs.path(&moved).join(JOURNAL);
    assert!(
        Chain::read(runs.0.path(), &earlier, Vec::new())
            .repair()
            .is_err()
    );
    assert_eq!(fs::read(runs.path("backup.snap")).unwrap(), b"upgrade");
}

#[test]
fn machine_that_is_behind_or_new_gets_the_chain_from_the_copies() {
    let (first, ids) = Runs::of(&["migrate-raft"]);
    let (behind, new) = (Runs::of(&[]).0, Runs::of(&[]).0);
    fs::copy(first.path(JOURNAL), behind.path(JOURNAL)).unwrap();
    first.finish("scale");
    first.finish("upgrade");
    first.append(
        ids[0],
        vec![Record::resumed("0.2.0", None, None, true), Record::Finished],
    );
    let read = |it: &Runs| -> Vec<_> {
        it.read()
            .runs
            .iter()
            .map(|it| fs::read(&it.journal).unwrap())
            .collect()
    };
    for other in [behind, new] {
        let mut chain = Chain::read(other.0.path(), &other.path(JOURNAL), read(&first));
        chain.import().unwrap();
        assert_eq!(read(&other), read(&first));
        assert_eq!(other.list_rollbacks(), ["no", "after upgrade", "yes"]);
    }
}

#[test]
fn journal_copy_of_each_release_starts_a_chain_on_a_new_machine() {
    for (release, runbook) in [
        ("565e4f8", "migrate-raft"),
        ("c56b4c4", "migrate-raft"),
        ("7e6908ac", "migrate-raft-direct"),
    ] {
        let script = format!(
            "tar -xJOf tests/released/{release}.tar.xz {runbook}.finished.tar | tar -xO --wildcards '*run/journal.jsonl'"
        );
        let read = std::process::Command::new("sh")
            .args(["-c", &script])
            .output();
        let (copy, new) = (read.unwrap().stdout, Runs::of(&[]).0);
        let mut chain = Chain::read(new.0.path(), &new.path(JOURNAL), vec![copy.clone()]);
        chain.import().unwrap();
        new.finish("upgrade");
        assert_eq!(new.list_rollbacks(), ["after upgrade", "yes"], "{release}");
        assert!(fs::read(&new.read().runs[0].journal).unwrap() == copy);
    }
}
