//! A rollback after any point of a run restores file storage, also when it is interrupted itself.

use std::sync::Arc;

use crate::scenario::{ROUTES, Scenario};
use crate::scripted::{
    Fault, Faults, Lab, ProcessEnd, Server, Shares, in_virtual_time, run_schedules,
};
use baoctl_core::journal::{Mark, Record};
use baoctl_engine::{Error, RollbackOptions, RunOutcome};

const RUNBOOKS: [&str; 3] = ["migrate-by-restore", "migrate-raft", "operator-migrate"];
const ONE: Shares = (1, 1);

/// Options that accept the loss of what clients wrote.
pub const LOSE: RollbackOptions = RollbackOptions {
    dry_run: false,
    lose_writes: true,
    export: None,
    overrun: None,
};

async fn run_process(lab: &Lab) -> ProcessEnd {
    lab.process(&Arc::new(Faults::none())).await
}

/// Ends a run after `step`, and prepares its rollback.
pub async fn after(runbook: &'static str, step: &str) -> Lab {
    after_in(Scenario::of(runbook, ONE), step).await
}

async fn after_in(scenario: Scenario, step: &str) -> Lab {
    let mut lab = scenario.lab().ranged(None, Some(step));
    let ended = run_process(&lab).await;
    assert!(
        matches!(ended, ProcessEnd::Returned(Ok(_))),
        "{}",
        ended.message()
    );
    lab.rollback = Some(RollbackOptions::default());
    lab
}

pub fn is_rolled_back(ended: &ProcessEnd) -> bool {
    matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::RolledBack)))
}

#[test]
fn rollback_completes_after_crash_at_any_point() {
    let scenarios = [
        ("migrate-by-restore", "record-keys"),
        ("migrate-by-restore", "apply"),
        ("migrate-by-restore", "unseal"),
        ("migrate-raft", "apply"),
        ("migrate-raft", "init"),
        ("migrate-by-restore", "init"),
        ("migrate-by-restore", "restore"),
        ("migrate-by-restore", "land"),
        ("migrate-raft", "restore"),
        ("migrate-raft", "join"),
        ("migrate-raft", "land"),
        ("operator-migrate", "apply"),
        ("reseed", "init"),
        ("reseed", "land"),
    ];
    let scenarios = scenarios.map(|(runbook, step)| (Scenario::of(runbook, ONE), step));
    let replaced = Scenario::of("migrate-by-restore", ONE).replaced();
    let replaced = ["apply", "land"].map(|step| (replaced, step));
    for (scenario, step) in scenarios.into_iter().chain(replaced) {
        let faults = Arc::new(Faults::none());
        in_virtual_time(async {
            let mut lab = after_in(scenario, step).await;
            let served = matches!(step, "restore" | "join" | "land");
            if served || step == "init" && scenario.runbook != "migrate-by-restore" {
                let output = run_process(&lab).await.message();
                assert!(output.contains("would lose what clients wrote"), "{output}");
                assert!(!lab.state().is_rolling_back());
            }
            lab.rollback = Some(LOSE);
            let ended = lab.process(&faults).await;
            assert!(is_rolled_back(&ended), "{step}: {}", ended.message());
            lab.check_rolled_back();
        });
        let points = faults.points();
        assert!(points.len() >= 8, "{points:?}");
        run_schedules(0..points.len(), &points, |point| {
            in_virtual_time(async {
                let mut lab = after_in(scenario, step).await;
                lab.rollback = Some(LOSE);
                let crash = Arc::new(Faults::at(point, Fault::Crash));
                if !matches!(lab.process(&crash).await, ProcessEnd::Killed) {
                    return Err("it did not die".to_owned());
                }
                lab.check_source();
                let ended = run_process(&lab).await;
                if !is_rolled_back(&ended) {
                    return Err(ended.message());
                }
                lab.check_rolled_back();
                Ok(())
            })
        });
    }
}

/// The consent to lose writes is for those that were counted then.
#[test]
fn stopped_rollback_asks_again_if_clients_wrote_meanwhile() {
    for writes in [false, true] {
        let faults = Arc::new(Faults::none());
        in_virtual_time(async {
            let mut lab = after("migrate-by-restore", "land").await;
            lab.rollback = Some(LOSE);
            assert!(is_rolled_back(&lab.process(&faults).await));
        });
        let points = faults.points();
        let is_first_undo = |point: &String| point == "event started: resume-automation";
        let first_undo = points.iter().position(is_first_undo).unwrap();
        in_virtual_time(async {
            let mut lab = after("migrate-by-restore", "land").await;
            lab.rollback = Some(LOSE);
            let crash = Arc::new(Faults::at(first_undo, Fault::Crash));
            assert!(matches!(lab.process(&crash).await, ProcessEnd::Killed));
            assert!(lab.state().is_rolling_back());
            lab.rollback = Some(RollbackOptions::default());
            if writes {
                lab.world().write_to_cluster("logical/precious");
                let output = run_process(&lab).await.message();
                assert!(output.contains("clients wrote more since"), "{output}");
                lab.rollback = Some(LOSE);
            }
            let ended = run_process(&lab).await;
            assert!(is_rolled_back(&ended), "{}", ended.message());
            lab.check_rolled_back();
        });
    }
}

/// The server of a stopping source may still run beside the migrated store.
#[test]
fn rollback_moves_migrated_store_aside_while_source_still_ends() {
    let scenario = Scenario::of("operator-migrate", ONE);
    let points = scenario.undisturbed().points();
    let put = |it: &String| it.ends_with("after put the migrated store in place");
    let at = points.iter().position(put).unwrap();
    in_virtual_time(async {
        let mut lab = scenario.lab();
        lab.process(&Arc::new(Faults::at(at, Fault::Crash))).await;
        {
            let mut world = lab.world();
            assert!(world.member("openbao-0").raft.is_some());
            let lingers = Server::new(0, world.source, Some((1, 1)));
            world.member_mut("openbao-0").server = Some(lingers);
        }
        lab.rollback = Some(RollbackOptions::default());
        let ended = run_process(&lab).await;
        assert!(is_rolled_back(&ended), "{}", ended.message());
        lab.check_rolled_back();
        assert_eq!(lab.world().member("openbao-0").aside.len(), 1);
    });
}

/// Another person unseals the source, clients write, and the source may be sealed again. The
/// rollback keeps these writes.
#[test]
fn rollback_keeps_writes_to_source_unsealed_by_others() {
    for runbook in ROUTES {
        for point in [
            "started: write-migration-lock",
            "started: copy-sealed-data",
            "started: switch-to-raft",
            "started: replace-source",
        ] {
            for sealed_again in [false, true] {
                in_virtual_time(async {
                    let faults = Arc::new(Faults::none());
                    assert!(Lab::new(runbook, ONE).process(&faults).await.is_finished());
                    let points = faults.points();
                    let at = points.iter().position(|it| it.ends_with(point)).unwrap();
                    let mut lab = Lab::new(runbook, ONE);
                    lab.process(&Arc::new(Faults::at(at, Fault::Crash))).await;
                    {
                        let mut world = lab.world();
                        world.tick();
                        world.unseal("openbao-0", "b2xkeHh4eHh4eHg=").unwrap();
                        world.write_to_source("logical/late");
                        if sealed_again {
                            world.server_mut("openbao-0").unwrap().open = None;
                        }
                    }
                    let output = run_process(&lab).await.message();
                    if point != "started: write-migration-lock"
                        && point != "started: copy-sealed-data"
                        || !sealed_again
                    {
                        assert!(
                            output.contains("Nothing is lost: `baoctl rollback`"),
                            "{point}: {output}"
                        );
                        lab.rollback = Some(RollbackOptions::default());
                        let ended = run_process(&lab).await;
                        assert!(is_rolled_back(&ended), "{point}: {}", ended.message());
                        lab.check_rolled_back();
                    }
                });
            }
        }
    }
}

/// Another person unseals the restored cluster, clients may write, and its members restart sealed.
#[test]
fn rollback_refuses_cluster_unsealed_by_others() {
    for runbook in RUNBOOKS {
        in_virtual_time(async {
            let faults = Arc::new(Faults::none());
            assert!(Lab::new(runbook, ONE).process(&faults).await.is_finished());
            let points = faults.points();
            let brings = [
                "started: restore",
                "started: operator-migrate",
                "started: write-store",
            ];
            let sent = points
                .iter()
                .position(|it| brings.iter().any(|what| it.ends_with(what)));
            let rest = points.iter().enumerate().skip(sent.unwrap());
            let at = rest.clone().find(|(_, it)| it.ends_with("started: unseal"));
            let mut lab = Lab::new(runbook, ONE);
            lab.process(&Arc::new(Faults::at(at.unwrap().0, Fault::Crash)))
                .await;
            {
                let mut world = lab.world();
                world.tick();
                world.unseal("openbao-0", "b2xkeHh4eHh4eHg=").unwrap();
                world.restart_all(true);
            }
            lab.rollback = Some(RollbackOptions::default());
            let output = run_process(&lab).await.message();
            assert!(
                output.contains("restarted after it received the data"),
                "{output}"
            );
            // The cluster has no leader, so that it can be neither counted nor saved.
            lab.rollback = Some(RollbackOptions {
                export: Some(lab.path("saved.snap")),
                ..RollbackOptions::default()
            });
            let output = run_process(&lab).await.message();
            assert!(output.contains("the new cluster has no leader"), "{output}");
            lab.rollback = None;
            let ended = run_process(&lab).await;
            assert!(ended.is_finished(), "{}", ended.message());
            lab.check();
        });
    }
}

#[test]
fn run_can_be_rolled_back_after_crash_at_any_point() {
    let running = RUNBOOKS.into_iter().chain(["reseed"]);
    let running = running.map(|runbook| Scenario::of(runbook, ONE));
    let stopped = ["migrate-by-restore", "migrate-raft"];
    let stopped = stopped.map(|runbook| Scenario::of(runbook, ONE).upgraded());
    let replaced = Scenario::of("migrate-by-restore", ONE).replaced();
    for scenario in running.chain(stopped).chain([replaced]) {
        let points = scenario.undisturbed().points();
        run_schedules((0..points.len()).step_by(2), &points, |point| {
            in_virtual_time(async {
                let mut lab = scenario.lab();
                let crash = Arc::new(Faults::at(point, Fault::Crash));
                if !matches!(lab.process(&crash).await, ProcessEnd::Killed) {
                    return Err("it did not die".to_owned());
                }
                lab.rollback = Some(RollbackOptions::default());
                match run_process(&lab).await {
                    ended if is_rolled_back(&ended) => lab.check_rolled_back(),
                    ProcessEnd::Returned(Err(Error::NothingToRollBack)) => lab.check_source(),
                    ProcessEnd::Returned(Err(Error::WouldLoseWrites { .. })) => {
                        // A run that has served clients can be finished, or rolled back with
                        // `--lose-writes`.
                        if point % 4 == 0 && lab.state().ended_at().is_none() {
                            lab.rollback = None;
                            let ended = run_process(&lab).await;
                            if !ended.is_finished() {
                                return Err(ended.message());
                            }
                            lab.check();
                        }
                        lab.rollback = Some(LOSE);
                        let ended = run_process(&lab).await;
                        if !is_rolled_back(&ended) {
                            return Err(ended.message());
                        }
                        lab.check_rolled_back();
                    }
                    ended => return Err(ended.message()),
                }
                Ok(())
            })
        });
    }
}

/// The lost writes are counted, saved and recorded before the first effect.
#[test]
fn rollback_counts_and_saves_client_writes_first() {
    in_virtual_time(async {
        let mut lab = after("migrate-by-restore", "land").await;
        lab.world().write_to_cluster("logical/late");
        let saved = lab.path("saved.snap");
        lab.rollback = Some(RollbackOptions {
            export: Some(saved.clone()),
            ..RollbackOptions::default()
        });
        let ended = run_process(&lab).await;
        assert!(is_rolled_back(&ended), "{}", ended.message());
        lab.check_rolled_back();
        assert!(saved.is_file());
        let records = lab.records();
        let agreed = records
            .iter()
            .find_map(|record| match record {
                Record::RollingBack { lost_writes, .. } => lost_writes.clone(),
                _ => None,
            })
            .unwrap();
        assert_eq!(agreed.export, Some(saved));
        assert_eq!(agreed.entries.unwrap().written, 1);
        let at = |wanted: fn(&Record) -> bool| records.iter().rposition(wanted).unwrap();
        let decided = at(|it| matches!(it, Record::RollingBack { .. }));
        let mark = records[decided..].iter().position(|it| {
            matches!(
                it,
                Record::Mark {
                    mark: Mark::OutageStarted
                }
            )
        });
        let first = records[decided..]
            .iter()
            .position(|it| matches!(it, Record::Undoing { .. }));
        assert!(mark.unwrap() < first.unwrap());
        assert_eq!(lab.state().lost_writes(), Some(&agreed));
    });
}

/// A follower's node is dead: the source serves again, and the next step is named.
#[test]
fn rollback_needs_no_volume_but_that_of_source() {
    for runbook in ["migrate-by-restore", "migrate-raft"] {
        in_virtual_time(async {
            let mut lab = after(runbook, "unseal").await;
            lab.world().member_mut("openbao-2").is_lost = true;
            lab.rollback = Some(LOSE);
            let ended = run_process(&lab).await;
            assert!(is_rolled_back(&ended), "{}", ended.message());
            let told = lab.events().join("\n");
            let left = "on the volume of openbao-2, move `vault.db` and `raft/` to another";
            assert!(told.contains(left), "{told}");
            let raft = lab.world().member_mut("openbao-2").raft.take();
            assert!(raft.is_some());
            lab.check_rolled_back();
        });
    }
}

/// Without intact old data the new cluster is not removed.
#[test]
fn rollback_refuses_changed_data_directory() {
    for runbook in ROUTES {
        in_virtual_time(async {
            let mut lab = after(runbook, "verify").await;
            let stray = lab.path("data/logical/_late");
            std::fs::write(&stray, r#"{"Value":""}"#).unwrap();
            lab.rollback = Some(LOSE);
            let output = run_process(&lab).await.message();
            assert!(
                output.contains("there is no old data to return to"),
                "{output}"
            );
            assert!(!lab.state().is_rolling_back());
            std::fs::remove_file(stray).unwrap();
            assert!(is_rolled_back(&run_process(&lab).await));
            lab.check_rolled_back();
        });
    }
}

/// A killed process unsealed the source without a record.
#[test]
fn rollback_after_crash_reports_bounds_of_outage() {
    let faults = Arc::new(Faults::none());
    in_virtual_time(async {
        let ended = after("migrate-by-restore", "init")
            .await
            .process(&faults)
            .await;
        assert!(is_rolled_back(&ended), "{}", ended.message());
    });
    let points = faults.points();
    let at = points.iter().position(|it| it.contains("OutageEnded"));
    in_virtual_time(async {
        let lab = after("migrate-by-restore", "init").await;
        let crash = Arc::new(Faults::at(at.unwrap(), Fault::Crash));
        assert!(matches!(lab.process(&crash).await, ProcessEnd::Killed));
        assert!(is_rolled_back(&run_process(&lab).await));
        assert!(lab.state().outage_at_least() < lab.state().outage_seconds());
        assert!(lab.state().outage_at_least().is_some());
    });
}
