//! No entry gets lost unnoticed: not in a conversion, and not on a follower.

use std::sync::Arc;

use baoctl_core::files::hash_file;
use baoctl_engine::RollbackOptions;
use baoctl_storage::{Digest, DigestList};

use crate::scenario::{ONE, Scenario, run_to_end};
use crate::scripted::data_dir::{self, Entries, MOUNTED, RAFT_TLS};
use crate::scripted::{Faults, Lab, in_virtual_time};

async fn run_process(lab: &Lab) -> String {
    lab.process(&Arc::new(Faults::none())).await.message()
}

async fn run_until(lab: Lab, step: &str) -> Lab {
    let lab = lab.ranged(None, Some(step));
    let output = run_process(&lab).await;
    assert!(output.starts_with("Reached"), "{output}");
    lab.ranged(None, None)
}

/// Replaces the converted snapshot, as if the conversion had made this one.
fn replace_snapshot(lab: &Lab, entries: &Entries) {
    let (path, state) = (lab.path("run/final.snap"), lab.state());
    data_dir::pack(entries, &path);
    let recorded = state.fact("sealed-copy").unwrap()["sha256"].as_str();
    lab.rewrite_journal(recorded.unwrap(), &hash_file(&path).unwrap());
}

#[test]
fn each_dropped_or_altered_entry_of_a_snapshot_is_named_before_the_restore() {
    let mut on_pebbledb = Scenario::of("migrate-by-restore", ONE);
    on_pebbledb.on_pebbledb = true;
    in_virtual_time(async {
        for (lab, step) in [
            (Lab::new("migrate-by-restore", ONE), "unseal"),
            (on_pebbledb.lab(), "unseal"),
            (Lab::beside_source(), "apply"),
            (Lab::beside_cluster(), "apply"),
            (Lab::lost_with_temporary_cluster(), "unseal"),
        ] {
            let mut lab = run_until(lab, step).await;
            let whole = data_dir::unpack(&lab.path("run/final.snap")).unwrap();
            let restores = lab.world().restores.clone();
            for key in whole.keys().filter(|key| *key != RAFT_TLS) {
                let mut entries = whole.clone();
                entries.get_mut(key).unwrap()[0] ^= 1;
                replace_snapshot(&lab, &entries);
                let output = run_process(&lab).await;
                assert!(
                    output.contains(&format!("{key} has another value")),
                    "{output}"
                );
                // The conversion itself refuses data without it.
                if key != "core/keyring" {
                    entries.remove(key);
                    replace_snapshot(&lab, &entries);
                    let output = run_process(&lab).await;
                    assert!(output.contains(&format!("{key} is missing")), "{output}");
                }
            }
            assert_eq!(lab.world().restores, restores);
            lab.rollback = Some(RollbackOptions::default());
            assert_eq!(run_process(&lab).await, "RolledBack");
            lab.check_rolled_back();
        }
    });
}

#[test]
fn entry_that_snapshot_and_digests_both_lack_is_found_and_copied_again() {
    in_virtual_time(async {
        let lab = run_until(Lab::new("migrate-by-restore", ONE), "unseal").await;
        let mut entries = data_dir::unpack(&lab.path("run/final.snap")).unwrap();
        entries.remove("sys/policy/default");
        replace_snapshot(&lab, &entries);
        let mut values = DigestList::default();
        for (key, value) in &entries {
            values.push(key, Digest::of(value)).unwrap();
        }
        values.save(&lab.path("run/final.snap.values")).unwrap();
        let output = run_process(&lab).await;
        assert!(output.contains("sys/policy/default is missing"), "{output}");
        run_to_end(&lab, 1).await.unwrap();
    });
}

/// Against the source alone, each of these looks like a write of a client.
#[test]
fn follower_that_differs_from_its_leader_in_one_secret_fails_the_run() {
    for (name, value) in [("one", None), ("one", Some("other")), ("more", Some("new"))] {
        in_virtual_time(async {
            let lab = run_until(Lab::new("migrate-by-restore", ONE), "restore").await;
            let key = format!("logical/{MOUNTED}/metadata/{name}");
            {
                let mut world = lab.world();
                let follower = lab
                    .members()
                    .iter()
                    .find(|it| !world.is_active(it))
                    .unwrap();
                let group = world.group_id(follower).unwrap();
                world.groups.get_mut(&group).unwrap().diverged = Some((*follower).to_owned());
                let files = world.member_mut(follower).raft.as_mut().unwrap();
                let entries = Arc::make_mut(&mut files.entries);
                entries.remove(&key);
                entries.extend(value.map(|it| (key.clone(), it.into())));
            }
            let output = run_process(&lab).await;
            let words = format!("1 entries that did not change meanwhile, for example {key}");
            assert!(output.contains(&words), "{output}");
        });
    }
}
