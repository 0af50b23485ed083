//! The store that is written before the outage, and finished with what clients wrote meanwhile.

use std::fs;
use std::sync::Arc;

use baoctl_engine::RollbackOptions;
use baoctl_storage::staged::STAGED_FILES;

use crate::rollback::is_rolled_back;
use crate::scenario::{ONE, Scenario};
use crate::scripted::data_dir::{self, MOUNTED};
use crate::scripted::{Fault, Faults, Lab, ProcessEnd, in_virtual_time};

fn scenario() -> Scenario {
    Scenario::of("migrate-raft", ONE)
}

fn find(points: &[String], end: &str) -> usize {
    points.iter().position(|it| it.ends_with(end)).expect(end)
}

/// Kills a run at a point. The result continues with `check`.
fn after_kill(point: &str, check: impl AsyncFnOnce(Lab)) {
    let crash = Faults::at(
        find(&scenario().undisturbed().points(), point),
        Fault::Crash,
    );
    let lab = scenario().lab();
    in_virtual_time(async {
        assert!(matches!(
            lab.process(&Arc::new(crash)).await,
            ProcessEnd::Killed
        ));
        check(lab).await;
    });
}

fn expect_archived(lab: &Lab) {
    for name in ["final.tar", "final.snap"] {
        assert!(lab.path(&format!("run/{name}")).is_file(), "{name}");
    }
    for name in STAGED_FILES {
        assert!(!lab.path(&format!("run/{name}")).exists(), "{name}");
    }
    assert!(!lab.world().member("openbao-0").migrating);
}

/// The second pass is that of a source whose process outlives the copy.
#[test]
fn outage_hashes_the_data_until_its_source_has_ended_and_copies_only_some_files() {
    let points = scenario().undisturbed().points();
    let (start, end) = (
        find(&points, "after openbao-0: seal"),
        find(&points, "step started: join"),
    );
    assert!(find(&points, "after send the draft of the store") < start);
    let count = |point: &str| {
        points[start..end]
            .iter()
            .filter(|it| it.ends_with(point))
            .count()
    };
    assert_eq!(count("after a copy of the data directory"), 0);
    assert_eq!(count("after a copy of some files"), 1);
    assert_eq!(count("after a manifest"), 2);
}

#[test]
fn last_changes_reach_the_store_also_if_a_staged_file_is_lost() {
    let [changed, added] = ["one", "new"].map(|it| format!("logical/{MOUNTED}/metadata/{it}"));
    for lost in STAGED_FILES.into_iter().chain(["none"]) {
        after_kill("started: copy-sealed-data", async |lab| {
            let data = lab.world().data.clone();
            for key in [&changed, &added] {
                data_dir::put(&data, key, &baoctl_storage::data_dir::encode(b"old late"));
            }
            fs::remove_file(data_dir::file_of(&data, "sys/policy/default")).unwrap();
            let _ = fs::remove_file(lab.path(&format!("run/{lost}")));
            let ended = lab.process(&Arc::new(Faults::none())).await;
            assert!(ended.is_finished(), "{lost}: {}", ended.message());
            expect_archived(&lab);
            let archived = data_dir::unpack(&lab.path("run/final.snap")).unwrap();
            let stored = lab
                .world()
                .member("openbao-0")
                .raft
                .clone()
                .unwrap()
                .entries;
            for entries in [&archived, &*stored] {
                assert_eq!(entries[&changed], b"old late", "{lost}");
                assert_eq!(entries[&added], b"old late", "{lost}");
                assert!(!entries.contains_key("sys/policy/default"), "{lost}");
            }
        });
    }
}

#[test]
fn draft_with_another_value_is_named_and_no_server_gets_it() {
    after_kill("started: write-store", async |lab| {
        let (path, key) = (lab.path("run/staged.db"), b"sys/policy/default");
        let mut draft = fs::read(&path).unwrap();
        let at = draft.windows(key.len()).position(|it| it == key).unwrap();
        draft[at + key.len()] ^= 1;
        fs::write(path, draft).unwrap();
        let faults = Arc::new(Faults::none());
        assert!(lab.process(&faults).await.is_finished());
        // The lab compares each value of each member.
        lab.check();
        let events = lab.events().join("\n");
        assert!(
            events.contains("sys/policy/default has another value"),
            "{events}"
        );
        expect_archived(&lab);
    });
}

#[test]
fn rollback_leaves_the_archive_of_the_sealed_data_and_no_draft() {
    after_kill("started: switch-to-raft", async |mut lab| {
        lab.rollback = Some(RollbackOptions::default());
        assert!(is_rolled_back(
            &lab.process(&Arc::new(Faults::none())).await
        ));
        lab.check_rolled_back();
        expect_archived(&lab);
    });
}
