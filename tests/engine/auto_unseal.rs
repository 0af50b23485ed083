//! A source that unseals itself: whatever starts serves clients, also while no run watches.

use std::sync::Arc;
use std::time::Duration;

use baoctl_core::model::StorageKind;
use baoctl_engine::{Error, RollbackOptions, RunOutcome};

use crate::scripted::{
    Fault, Faults, Lab, ProcessEnd, crash_everywhere, in_virtual_time, run_schedules, undisturbed,
};

const FIRST: &str = "openbao-0";
const WRITTEN: &str = "logical/written-meanwhile";

fn with_token() -> Lab {
    let lab = Lab::new("migrate-raft", (1, 1));
    lab.world().auto_seal = true;
    lab
}

fn without_token() -> Lab {
    let lab = with_token();
    lab.world().remove_token();
    lab
}

#[test]
fn source_with_auto_unseal_resumes_after_crash_at_any_point() {
    crash_everywhere(with_token, None, "");
    crash_everywhere(without_token, None, "started: seal-source");
}

/// Kills the run at each point of the outage. Then the first member restarts, and a client writes if it serves.
///
/// `then` gets the storage that has the write.
fn crash_and_restart(then: impl AsyncFn(Lab, Option<StorageKind>) -> Result<(), String> + Sync) {
    for create in [with_token, without_token] {
        let points = undisturbed(create, None);
        let at = |text: &str| points.iter().position(|it| it.contains(text)).unwrap();
        run_schedules(
            at("started: seal-source")..at("step finished: init"),
            &points,
            |point| {
                in_virtual_time(async {
                    let lab = create();
                    lab.process(&Arc::new(Faults::at(point, Fault::Crash)))
                        .await;
                    lab.world().stop(FIRST);
                    // The migration lock may keep it from starting.
                    let _ = lab.world().start(FIRST);
                    for _ in 0..3 {
                        tokio::time::sleep(Duration::from_secs(1)).await;
                        lab.world().tick();
                    }
                    let is_served = lab.world().is_served();
                    let storage = lab
                        .world()
                        .server(FIRST)
                        .map(|it| it.storage)
                        .filter(|_| is_served);
                    match storage {
                        Some(StorageKind::Raft) => lab.world().write_to_cluster(WRITTEN),
                        Some(_) => lab.world().write_to_source(WRITTEN),
                        None => {}
                    }
                    then(lab, storage).await
                })
            },
        );
    }
}

#[test]
fn resume_keeps_what_clients_wrote_after_a_restart_while_the_run_was_dead() {
    crash_and_restart(async |mut lab, written| {
        let ended = lab.process(&Arc::new(Faults::none())).await;
        lab.check_source();
        if ended.is_finished() {
            let world = lab.world();
            assert_eq!(
                world
                    .member(FIRST)
                    .raft
                    .as_ref()
                    .unwrap()
                    .entries
                    .contains_key(WRITTEN),
                written.is_some()
            );
            return Ok(());
        }
        // The copy of a source that has served again is of no use.
        if written != Some(StorageKind::File) || !ended.message().contains("rollback") {
            return Err(ended.message());
        }
        lab.rollback = Some(RollbackOptions::default());
        lab.process(&Arc::new(Faults::none())).await;
        lab.check_rolled_back();
        Ok(())
    });
}

#[test]
fn rollback_asks_before_it_loses_what_clients_wrote_after_a_restart() {
    crash_and_restart(async |mut lab, written| {
        lab.rollback = Some(RollbackOptions::default());
        match lab.process(&Arc::new(Faults::none())).await {
            ProcessEnd::Returned(Err(Error::WouldLoseWrites { .. }))
                if written == Some(StorageKind::Raft) => {}
            ProcessEnd::Returned(Ok(RunOutcome::RolledBack))
                if written != Some(StorageKind::Raft) =>
            {
                lab.check_rolled_back();
            }
            ended => return Err(format!("written to {written:?}: {}", ended.message())),
        }
        Ok(())
    });
}
