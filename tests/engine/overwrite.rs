//! `baoctl restore --overwrite`: a snapshot replaces the data of a cluster that serves.

use std::sync::Arc;

use baoctl_checks::context::SnapshotSource;
use baoctl_engine::RollbackOptions;

use crate::repair::{LAST, check_repaired, finish};
use crate::scripted::{Fault, Faults, Lab, MEMBERS, in_virtual_time, native, run_schedules};

/// The entry that only the snapshot has.
const DELETED: &str = "logical/deleted";

fn serving() -> Lab {
    let mut lab = Lab::new("restore-over", (1, 1));
    lab.world().serve_from_all();
    lab.world().ports_opened_by = Some(uuid::Uuid::nil());
    lab.world().write_to_cluster(LAST);
    // Each scripted snapshot has this index.
    let index = baoctl_storage::snapshot::Meta::converted(0).index;
    for group in lab.world().groups.values_mut() {
        group.index_base = index;
    }
    let (path, mut entries) = (lab.path("nightly.snap"), lab.lost_entries());
    entries.insert(DELETED.to_owned(), b"written".to_vec());
    native::pack(&entries, &path);
    lab.snapshot = Some(SnapshotSource {
        path,
        cluster_id: None,
    });
    lab
}

/// Asserts that each voter has the one entry, and lacks the other.
fn check_data(lab: &Lab, [present, absent]: [&str; 2]) {
    check_repaired(lab, &[present]);
    let world = lab.world();
    assert!(MEMBERS.iter().all(|it| {
        !world
            .member(it)
            .raft
            .as_ref()
            .unwrap()
            .entries
            .contains_key(absent)
    }));
}

fn roll_back(mut lab: Lab) -> Lab {
    lab.rollback = Some(RollbackOptions {
        lose_writes: true,
        ..RollbackOptions::default()
    });
    lab
}

/// Kills the process of a lab at each point from that with this text on, and gives the lab to `then`.
pub fn crash_everywhere(
    create: impl AsyncFn() -> Lab + Sync,
    from: &str,
    then: impl AsyncFn(Lab) -> Result<(), String> + Sync,
) {
    let faults = Arc::new(Faults::none());
    let ended = in_virtual_time(async { create().await.process(&faults).await.message() });
    assert!(["Finished", "RolledBack"].contains(&&*ended), "{ended}");
    let points = faults.points();
    let first = points.iter().position(|it| it.contains(from)).unwrap();
    run_schedules(first..points.len(), &points, |point| {
        in_virtual_time(async {
            let lab = create().await;
            lab.process(&Arc::new(Faults::at(point, Fault::Crash)))
                .await;
            then(lab).await
        })
    });
}

#[test]
fn overwrite_resumes_after_crash_at_any_point() {
    crash_everywhere(
        async || serving(),
        "",
        async |lab| {
            finish(&lab).await?;
            check_data(&lab, [DELETED, LAST]);
            let kept = lab.state().fact("given-up-files").unwrap()[0].clone();
            let (kept, mut has_last) = (
                baoctl_storage::SnapshotReader::open(kept.as_str().unwrap().as_ref()),
                false,
            );
            let read = kept.unwrap().for_each(|key, _| {
                has_last |= key == LAST;
                Ok(())
            });
            assert!(read.is_ok() && has_last);
            Ok(())
        },
    );
}

#[test]
fn rollback_after_crash_of_overwrite_at_any_point_returns_the_data() {
    crash_everywhere(
        async || serving(),
        "finished: examine-members",
        async |lab| {
            let lab = roll_back(lab);
            finish(&lab)
                .await
                .map(|()| check_data(&lab, [LAST, DELETED]))
        },
    );
}

#[test]
fn rollback_of_overwrite_completes_after_crash_at_any_point() {
    let restored = async || {
        let lab = serving();
        finish(&lab).await.unwrap();
        roll_back(lab)
    };
    crash_everywhere(restored, "", async |lab| {
        finish(&lab)
            .await
            .map(|()| check_data(&lab, [LAST, DELETED]))
    });
}
