//! Changes that others make to a run: the next process detects them.

use std::sync::Arc;
use std::time::Duration;

use crate::next_morning::has_unseal_key;
use crate::rollback::is_rolled_back;
use crate::scenario::{ONE, RESTORING, ROUTES, Scenario, run_to_end};
use crate::scripted::{Fault, Faults, KeySet, Lab, Mishap, ProcessEnd, data_dir, in_virtual_time};
use baoctl_core::journal::Record;
use baoctl_core::model::StorageKind;
use baoctl_engine::RollbackOptions;

/// Crashes at a point, applies a change, and returns the message of the next process.
fn change_while_stopped(scenario: Scenario, point: &str, act: impl FnOnce(&Lab)) -> (Lab, String) {
    let points = scenario.undisturbed().points();
    let number = points.iter().position(|it| it.ends_with(point)).unwrap();
    let lab = scenario.lab();
    let output = in_virtual_time(async {
        let ended = lab
            .process(&Arc::new(Faults::at(number, Fault::Crash)))
            .await;
        assert!(matches!(ended, ProcessEnd::Killed));
        act(&lab);
        let ended = lab.process(&Arc::new(Faults::none())).await;
        if ended.is_finished() {
            lab.check();
        }
        ended.message()
    });
    (lab, output)
}

#[test]
fn resume_refuses_cluster_that_run_did_not_initialise() {
    let (lab, output) = change_while_stopped(
        Scenario::of("migrate-by-restore", ONE),
        "started: init",
        |lab| {
            lab.world().init("openbao-0", 1, 1).unwrap();
        },
    );
    assert!(output.contains("find out whose it is"), "{output}");
    assert_eq!(lab.world().inits, 1);
    assert!(
        lab.world()
            .restores
            .keys()
            .all(|over| !over.contains("openbao"))
    );
    lab.check_source();
}

#[test]
fn resume_after_rewind_refuses_cluster_that_run_did_not_initialise() {
    let scenario = Scenario::of("migrate-by-restore", ONE).with(Mishap::LeaderDies);
    let (lab, output) = change_while_stopped(scenario, "rewound to init", |lab| {
        lab.world().init("openbao-0", 1, 1).unwrap();
    });
    assert!(output.contains("find out whose it is"), "{output}");
    assert_eq!(lab.world().inits, 2);
    lab.check_source();
}

#[test]
fn source_restarted_after_seal_is_not_copied() {
    for runbook in ROUTES {
        let scenario = Scenario::of(runbook, ONE);
        let (lab, output) =
            change_while_stopped(scenario, "started: write-migration-lock", |lab| {
                lab.world().stop("openbao-0");
                lab.world().start("openbao-0").unwrap();
            });
        assert!(
            output.contains("was restarted after it was sealed"),
            "{output}"
        );
        assert!(!lab.path("run/final.manifest").exists());
    }
}

#[test]
fn source_written_after_copy_is_not_replaced() {
    for runbook in ROUTES {
        let scenario = Scenario::of(runbook, ONE);
        let (lab, output) = change_while_stopped(scenario, "started: switch-to-raft", |lab| {
            let data = lab.world().data.clone();
            std::fs::write(data.join("logical/_late"), r#"{"Value":"eA=="}"#).unwrap();
        });
        assert!(output.contains("changed after it was copied"), "{output}");
        assert_eq!(
            lab.world().server("openbao-0").unwrap().storage,
            StorageKind::File
        );
    }
}

/// An incomplete migration is never read: the next process removes it and starts again.
#[test]
fn interrupted_operator_migrate_starts_again() {
    let scenario = Scenario::of("operator-migrate", ONE);
    for (point, times) in [
        ("after start the migration", 2),
        ("after put the migrated store in place", 2),
        ("started: replace-source", 1),
    ] {
        let (lab, output) = change_while_stopped(scenario, point, |lab| {
            let world = lab.world();
            assert_eq!(
                world.member("openbao-0").migrating,
                point == "after start the migration"
            );
            assert!(world.server("openbao-0").is_none());
            assert!(world.data.join("core/_migration").exists());
        });
        assert_eq!(output, "Finished", "{point}");
        let intents = lab.records().into_iter().filter(
            |record| matches!(record, Record::Intent { action, .. } if action.kind == "operator-migrate"),
        );
        assert_eq!(intents.count(), times, "{point}");
        let aside = lab.world().member("openbao-0").aside.len();
        assert_eq!(
            aside,
            usize::from(point.starts_with("after put")),
            "{point}"
        );
    }
}

/// The entries could not be compared after a migration of changed data.
#[test]
fn source_written_after_copy_is_not_migrated() {
    let scenario = Scenario::of("operator-migrate", ONE);
    let (lab, output) = change_while_stopped(scenario, "started: operator-migrate", |lab| {
        let data = lab.world().data.clone();
        std::fs::write(data.join("logical/_late"), r#"{"Value":"eA=="}"#).unwrap();
    });
    assert!(output.contains("changed after it was copied"), "{output}");
    let world = lab.world();
    assert!(world.member("openbao-0").raft.is_none());
    let source = world.server("openbao-0").unwrap();
    assert_eq!(source.storage, StorageKind::File);
}

/// Unseals the source as another program could, and writes to it.
fn write_to_unsealed_source(lab: &Lab) {
    let mut world = lab.world();
    world.tick();
    world.unseal("openbao-0", "b2xkeHh4eHh4eHg=").unwrap();
    world.write_to_source("logical/late");
}

#[test]
fn release_is_not_switched_under_a_source_that_others_unsealed() {
    for runbook in ["migrate-by-restore", "migrate-raft", "operator-migrate"] {
        let scenario = Scenario::of(runbook, ONE);
        let (mut lab, output) = change_while_stopped(
            scenario,
            "started: switch-to-raft",
            write_to_unsealed_source,
        );
        let why = "switch-to-raft: openbao-0 was unsealed during the run";
        assert!(output.contains(why), "{runbook}: {output}");
        assert!(lab.world().server("openbao-0").unwrap().open.is_some());
        lab.rollback = Some(RollbackOptions::default());
        let ended = in_virtual_time(lab.process(&Arc::new(Faults::none())));
        assert!(is_rolled_back(&ended), "{runbook}: {}", ended.message());
        lab.check_rolled_back();
    }
}

/// The source runs sealed while its store is written, so others can still unseal it.
#[test]
fn source_written_after_its_store_is_not_replaced_and_a_rollback_keeps_the_write() {
    for (is_sealed_again, why) in [
        (false, "was unsealed during the run"),
        (true, "changed after it was copied"),
    ] {
        let scenario = Scenario::of("migrate-raft", ONE);
        let refuse = || {
            let (mut lab, output) =
                change_while_stopped(scenario, "started: replace-source", |lab| {
                    write_to_unsealed_source(lab);
                    if is_sealed_again {
                        lab.world().server_mut("openbao-0").unwrap().open = None;
                    }
                });
            assert!(output.contains(why), "{output}");
            let storage = lab.world().server("openbao-0").unwrap().storage;
            assert_eq!(storage, StorageKind::File);
            lab.rollback = Some(RollbackOptions::default());
            lab
        };
        let roll_back = |lab: &Lab, faults: &Arc<Faults>| {
            let ended = in_virtual_time(lab.process(faults));
            assert!(is_rolled_back(&ended), "{}", ended.message());
            lab.check_rolled_back();
        };
        let undisturbed = Arc::new(Faults::none());
        roll_back(&refuse(), &undisturbed);
        let points = undisturbed.points();
        let stop = points.iter().position(|it| it.contains("after stop"));
        let lab = refuse();
        in_virtual_time(lab.process(&Arc::new(Faults::at(stop.unwrap(), Fault::Crash))));
        roll_back(&lab, &Arc::new(Faults::none()));
    }
}

/// After the switch, a source that restarts by itself comes up on Raft.
#[test]
fn source_that_wrote_before_it_restarted_on_raft_is_named() {
    for runbook in ["migrate-by-restore", "migrate-raft"] {
        let scenario = Scenario::of(runbook, ONE);
        let (lab, output) = change_while_stopped(scenario, "started: replace-source", |lab| {
            write_to_unsealed_source(lab);
            lab.world().stop("openbao-0");
            lab.world().start("openbao-0").unwrap();
        });
        assert!(output.contains("changed after it was copied"), "{output}");
        assert_eq!(lab.world().server("openbao-0").unwrap().open, None);
    }
}

#[test]
fn writes_to_the_source_are_a_task_if_the_new_store_serves_already() {
    let scenario = Scenario::of("migrate-raft", ONE);
    let (lab, output) = change_while_stopped(scenario, "started: replace-source", |lab| {
        write_to_unsealed_source(lab);
        let mut world = lab.world();
        world.stop("openbao-0");
        world.start("openbao-0").unwrap();
        world.tick();
        world.unseal("openbao-0", "b2xkeHh4eHh4eHg=").unwrap();
    });
    assert_eq!(output, "Finished");
    let report = baoctl::report::format_report(&lab.journal_path()).unwrap();
    let task = "\n- to do: the new cluster lacks what openbao-0 wrote";
    assert!(report.contains(task), "{report}");
}

/// A store without data is neither opened nor initialised.
#[test]
fn missing_migrated_store_is_detected() {
    let scenario = Scenario::of("operator-migrate", ONE);
    let (lab, output) = change_while_stopped(scenario, "started: replace-source", |lab| {
        lab.world().member_mut("openbao-0").raft = None;
    });
    assert!(
        output.contains("the migrated Raft files of openbao-0 are gone"),
        "{output}"
    );
    assert_eq!(lab.world().inits, 0);
}

/// The trial restore says nothing about keys and data that have changed since.
#[test]
fn keyring_changed_since_trial_restore_stops_run() {
    for runbook in ROUTES {
        let scenario = Scenario::of(runbook, ONE);
        let (lab, output) = change_while_stopped(scenario, "started: copy-sealed-data", |lab| {
            let mut world = lab.world();
            world.key_sets.push(KeySet::new("other", 1, 1));
            data_dir::put(&world.data, "core/keyring", br#"{"Value":"b3RoZXI="}"#);
        });
        assert!(
            output.contains("the trial restore of the sealed copy failed"),
            "{output}"
        );
        let restores = lab.world().restores.len();
        assert_eq!(restores, 2, "those of the trial restores");
    }
}

/// The mounts are read right before the seal. The journal has them whenever the program dies after
/// it.
#[test]
fn mount_added_after_preflight_is_no_difference() {
    for runbook in ROUTES {
        let scenario = Scenario::of(runbook, ONE);
        let at = |faults: &Faults, point: &str| {
            let points = faults.points();
            points.iter().position(|it| it.ends_with(point)).unwrap()
        };
        let checked = at(&scenario.undisturbed(), "started: stash-unseal-key");
        // Crashes after the checks, adds a mount, and runs the next process.
        let next = async |lab: &Lab, faults: Arc<Faults>| {
            lab.process(&Arc::new(Faults::at(checked, Fault::Crash)))
                .await;
            lab.world().more_mounts.push("approle");
            lab.process(&faults).await
        };
        let course = Arc::new(Faults::none());
        assert!(in_virtual_time(next(&scenario.lab(), course.clone())).is_finished());
        for point in ["before openbao-0: seal", "after openbao-0: seal"] {
            let lab = scenario.lab();
            in_virtual_time(async {
                let crash = Faults::at(at(&course, point), Fault::Crash);
                assert!(matches!(
                    next(&lab, Arc::new(crash)).await,
                    ProcessEnd::Killed
                ));
                run_to_end(&lab, 1).await.unwrap();
            });
            let tables = lab.state().fact("configuration").unwrap().clone();
            assert!(tables["mounts"].get("approle/").is_some(), "{tables}");
        }
    }
}

#[test]
fn standby_that_cannot_be_read_fails_the_comparison() {
    for runbook in ROUTES {
        let lab = Scenario::of(runbook, ONE).lab();
        lab.world().standbys_redirect = true;
        in_virtual_time(async {
            let error = run_to_end(&lab, 1).await.unwrap_err();
            assert!(error.contains("gives no snapshot"), "{error}");
        });
    }
}

/// The run keeps a copy of the tested keys. Their file may be gone or changed.
#[test]
fn resume_works_without_original_keys_file() {
    for runbook in ROUTES {
        let scenario = Scenario::of(runbook, ONE);
        let points = scenario.undisturbed().points();
        let at = points
            .iter()
            .position(|it| it.ends_with("started: write-migration-lock"));
        let keys = |share: &str, token: &str| {
            serde_json::json!({ "unseal_keys_b64": [share], "root_token": token }).to_string()
        };
        for change in ["gone", "swapped", "a pipe"] {
            let mut lab = scenario.lab();
            let path = lab.journal_path().with_file_name("keys.json");
            std::fs::write(&path, keys("b2xkeHh4eHh4eHg=", "old-token")).unwrap();
            lab.keys_file = Some(path.clone());
            in_virtual_time(async {
                lab.process(&Arc::new(Faults::at(at.unwrap(), Fault::Crash)))
                    .await;
                std::fs::remove_file(&path).unwrap();
                match change {
                    "swapped" => std::fs::write(&path, keys("other", "other")).unwrap(),
                    "a pipe" => {
                        let made = std::process::Command::new("mkfifo").arg(&path).status();
                        assert!(made.unwrap().success());
                    }
                    _ => {}
                }
                run_to_end(&lab, 1).await.unwrap();
            });
        }
    }
}

#[test]
fn program_that_unseals_the_source_is_named_as_the_cause() {
    for runbook in ROUTES {
        let lab = Scenario::of(runbook, ONE).lab();
        in_virtual_time(async {
            lab.world().has_unsealer = true;
            let faults = Arc::new(Faults::none());
            let output = lab.process(&faults).await.message();
            assert!(output.contains("stop that, then resume"), "{output}");
            lab.world().has_unsealer = false;
            run_to_end(&lab, 1).await.unwrap();
        });
    }
}

/// A refused seal does not count, whatever happens to the source afterwards.
#[test]
fn source_sealed_by_others_after_refused_seal_is_left_alone() {
    for runbook in ROUTES {
        for stopped in [false, true] {
            let lab = Scenario::of(runbook, ONE).lab();
            in_virtual_time(async {
                let faults = Arc::new(Faults::none());
                lab.world().refuses_seals = true;
                let output = lab.process(&faults).await.message();
                assert!(output.contains("permission denied"), "{output}");
                if stopped {
                    lab.world().stop("openbao-0");
                } else {
                    lab.world().server_mut("openbao-0").unwrap().open = None;
                }
                let output = lab.process(&faults).await.message();
                let words = ["is down: start and unseal it", "and not by this run"];
                assert!(output.contains(words[usize::from(!stopped)]), "{output}");
                assert!(lab.state().outage_started_at().is_none());

                lab.world().refuses_seals = false;
                if stopped {
                    lab.world().start("openbao-0").unwrap();
                }
                lab.world().unseal("openbao-0", "b2xkeHh4eHh4eHg=").unwrap();
                run_to_end(&lab, 1).await.unwrap();
            });
        }
    }
}

/// Clients are served before the comparison. Their writes, mounts and deletions are counted; any
/// other missing entry is an error.
#[test]
fn client_writes_before_comparison_are_no_difference() {
    for runbook in ROUTES {
        let mounted = "logical/11111111-2222-3333-4444-555555555555";
        let (written, deleted) = ("1 written and 0 deleted", "0 written and 1 deleted");
        for (key, words) in [
            (format!("{mounted}/metadata/one"), written),
            (format!("{mounted}/metadata/new"), written),
            ("core/seal-config".to_owned(), "differ for no known reason"),
            (format!("-{mounted}/metadata/one"), deleted),
            ("-core/seal-config".to_owned(), "lacks 1 entries"),
        ] {
            let scenario = Scenario::of(runbook, ONE);
            let points = scenario.undisturbed().points();
            let at = points
                .iter()
                .position(|it| it.ends_with("step started: verify"));
            let lab = scenario.lab();
            in_virtual_time(async {
                lab.process(&Arc::new(Faults::at(at.unwrap(), Fault::Crash)))
                    .await;
                lab.world().more_mounts.push("approle");
                for member in lab.world().members.values_mut() {
                    let entries = Arc::make_mut(&mut member.raft.as_mut().unwrap().entries);
                    match key.strip_prefix('-') {
                        Some(key) => drop(entries.remove(key)),
                        None => drop(entries.insert(key.clone(), b"old written since".to_vec())),
                    }
                }
                let output = lab.process(&Arc::new(Faults::none())).await.message();
                let told = lab.records().into_iter().any(|record| {
                matches!(record, Record::Result { summary, .. } if summary.text.contains(words))
            });
                let as_wanted = output.contains(words) || output.contains("Finished") && told;
                assert!(as_wanted, "{key}: {output}");
            });
        }
    }
}

/// A token that expires too soon is detected while the source still serves.
#[test]
fn expiring_token_prevents_seal() {
    for runbook in ROUTES {
        let scenario = Scenario::of(runbook, ONE);
        let (lab, output) = change_while_stopped(scenario, "started: seal-source", |lab| {
            lab.world().token_left = Duration::from_mins(20);
        });
        assert!(output.contains("expires in 20 minutes"), "{output}");
        assert!(output.contains("nothing was sealed"), "{output}");
        assert!(lab.state().outage_started_at().is_none());
        let source = lab.world().server("openbao-0").unwrap().open.clone();
        assert_eq!(source.as_deref(), Some("old"));
        assert!(has_unseal_key(&lab));
        lab.world().token_left = Duration::from_hours(2);
        in_virtual_time(async {
            run_to_end(&lab, 1).await.unwrap();
        });
    }
}

/// Makes the first member serve the cluster of this key set, as another person could.
fn serve(lab: &Lab, name: &str) {
    let mut world = lab.world();
    let set = KeySet::new(name, 1, 1);
    let entries = if name == "old" {
        world.data_entries()
    } else {
        data_dir::source(name)
    };
    world.key_sets.push(set);
    let files = world.member_mut("openbao-0").raft.as_mut().unwrap();
    files.entries = Arc::new(entries);
    world.server_mut("openbao-0").unwrap().open = Some(name.to_owned());
}

#[test]
fn restore_never_overwrites_serving_cluster() {
    let scenario = Scenario::of("migrate-by-restore", ONE).single();
    for (name, point) in [
        ("old", "event started: restore"),
        ("other", "event started: restore"),
        ("other", "before openbao-0: snapshot-force"),
    ] {
        let (lab, output) = change_while_stopped(scenario, point, |lab| serve(lab, name));
        let refused = [
            "not an unsealed member of the temporary",
            "find out whose it is",
        ];
        assert!(
            refused.iter().any(|words| output.contains(words)),
            "{output}"
        );
        assert!(lab.world().violations.is_empty());
        assert!(lab.world().member("openbao-0").aside.is_empty());
        let open = lab.world().server("openbao-0").unwrap().open.clone();
        assert_eq!(open.as_deref(), Some(name));
    }
}

#[test]
fn voter_unsealed_by_others_with_old_key_counts_as_restored() {
    for scenario in RESTORING {
        let (lab, output) =
            change_while_stopped(scenario, "event finished: restore: Done", |lab| {
                lab.world().unseal("openbao-0", "b2xkeHh4eHh4eHg=").unwrap();
            });
        assert_eq!(output, "Finished");
        lab.check_source();
    }
}

#[test]
fn voter_that_terminates_while_the_voters_are_recorded_rewinds_the_run() {
    let scenario = Scenario::of("migrate-by-restore", ONE);
    let points = scenario.undisturbed().points();
    let is_start = |it: &String| it.ends_with("event started: await-voters");
    let crash = Faults::at(points.iter().position(is_start).unwrap(), Fault::Crash);
    let lab = scenario.lab();
    in_virtual_time(async {
        lab.process(&Arc::new(crash)).await;
        tokio::time::sleep(Duration::from_mins(1)).await;
        lab.world().terminating = Some("openbao-2");
        let output = lab.process(&Arc::new(Faults::none())).await.message();
        assert!(output.contains("but 2 members run"), "{output}");
        lab.world().terminating = None;
        lab.world().stop("openbao-2");
        lab.world().start("openbao-2").unwrap();
        run_to_end(&lab, 1).await.unwrap();
        let is_rewound = |it: &Record| matches!(it, Record::Rewound { .. });
        assert!(lab.records().iter().any(is_rewound));
    });
}
