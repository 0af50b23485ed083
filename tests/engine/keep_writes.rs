//! `rollback --keep-writes` brings every acknowledged write to the old storage, wherever it dies.

use std::sync::Arc;
use std::time::Duration;

use baoctl_engine::RollbackOptions;

use crate::rollback::is_rolled_back;
use crate::scripted::{
    Fault, Faults, Lab, MEMBERS, ProcessEnd, data_dir, in_virtual_time, run_schedules,
};

const WRITTEN: &str = "logical/written";
const MEANWHILE: &str = "logical/meanwhile";
const DELETED: &str = "sys/policy/default";

/// Moves to Raft, lets clients write and delete, and prepares the rollback.
async fn migrate() -> Lab {
    let mut lab = Lab::new("migrate-raft", (1, 1));
    lab.world().encrypt_data();
    let ended = lab.process(&Arc::new(Faults::none())).await;
    assert!(ended.is_finished(), "{}", ended.message());
    {
        let mut world = lab.world();
        world.encrypt_rows();
        world.write_to_cluster(WRITTEN);
        world.delete_from_cluster(DELETED);
    }
    (lab.rollback, lab.keeps_writes) = (Some(RollbackOptions::default()), true);
    lab
}

/// Lets a client write if a leader on Raft takes that. No follower has got the write yet.
async fn write_if_served(lab: &Lab) -> bool {
    for _ in 0..3 {
        tokio::time::sleep(Duration::from_secs(1)).await;
        lab.world().tick();
    }
    let mut world = lab.world();
    let leads = |it: &&str| world.is_active(it) && world.group_of(it).is_some();
    let leader = MEMBERS.into_iter().find(leads);
    leader
        .inspect(|it| world.write_to_member(it, MEANWHILE))
        .is_some()
}

/// Starts and unseals each member that can, as a supervisor and its hook would.
fn restart_members(lab: &Lab) {
    let mut world = lab.world();
    let share = world.key_set("old").shares[0].clone();
    for name in MEMBERS {
        if world.group_of(name).is_some() && world.server(name).is_none() {
            let _ = world.start(name).map(|()| world.unseal(name, &share));
        }
    }
}

fn check_kept(lab: &Lab, has_written: bool) {
    lab.check_rolled_back();
    let world = lab.world();
    let has = |key| data_dir::file_of(&world.data, key).exists();
    assert_eq!(
        [WRITTEN, MEANWHILE, DELETED, "core/mounts"].map(has),
        [true, has_written, false, true]
    );
    let is_old = |it: &String| it.starts_with("raft-aside-old-data-");
    assert!(
        world.beside_data.iter().all(is_old),
        "a staged copy is left"
    );
    let has_deleted = |it| data_dir::file_of(&world.data.with_file_name(it), DELETED).exists();
    assert!(world.beside_data.iter().any(has_deleted), "no old data");
}

fn crash_everywhere(meanwhile: fn(&Lab)) {
    let faults = Arc::new(Faults::none());
    in_virtual_time(async {
        let lab = migrate().await;
        let ended = lab.process(&faults).await;
        assert!(is_rolled_back(&ended), "{}", ended.message());
        check_kept(&lab, false);
    });
    let points = faults.points();
    assert!(points.iter().any(|it| it.contains("move a directory")));
    run_schedules(0..points.len(), &points, |point| {
        in_virtual_time(async {
            let lab = migrate().await;
            let crash = Arc::new(Faults::at(point, Fault::Crash));
            assert!(matches!(lab.process(&crash).await, ProcessEnd::Killed));
            meanwhile(&lab);
            let has_written = write_if_served(&lab).await;
            let ended = lab.process(&Arc::new(Faults::none())).await;
            if !is_rolled_back(&ended) {
                return Err(ended.message());
            }
            check_kept(&lab, has_written);
            Ok(())
        })
    });
}

#[test]
fn rollback_that_keeps_writes_resumes_after_crash_at_any_point() {
    crash_everywhere(|_| ());
}

#[test]
fn rollback_keeps_writes_of_members_that_restart_while_it_is_dead() {
    crash_everywhere(restart_members);
}
