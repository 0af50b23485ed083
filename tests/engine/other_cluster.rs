//! A release that was switched to Raft without its data: another cluster is in the source's place.

use std::sync::Arc;

use baoctl_engine::RollbackOptions;
use baoctl_platform::SecretName;

use crate::scenario::{ONE, Scenario};
use crate::scripted::{Faults, Lab, NEW_SECRET, data_dir, in_virtual_time, native};

fn lab() -> Lab {
    Scenario::of("migrate-raft", ONE).replaced().lab()
}

async fn run_process(lab: &Lab) -> String {
    lab.process(&Arc::new(Faults::none())).await.message()
}

fn seal(lab: &Lab) {
    lab.world().server_mut("openbao-0").unwrap().open = None;
}

#[test]
fn sealed_cluster_is_saved_without_an_outage() {
    in_virtual_time(async {
        let lab = lab();
        seal(&lab);
        assert_eq!(run_process(&lab).await, "Finished");
        let saved = data_dir::unpack(&lab.saved_cluster()).unwrap();
        assert!(saved.contains_key(NEW_SECRET));
        assert_eq!(lab.state().outage_started_at(), None);
        assert!(lab.world().is_active("openbao-0"));
    });
}

#[test]
fn cluster_that_serves_since_the_checks_is_not_stopped() {
    in_virtual_time(async {
        let mut lab = lab().ranged(None, Some("record-keys"));
        let open = lab.world().server("openbao-0").unwrap().open.clone();
        seal(&lab);
        run_process(&lab).await;
        lab.world().server_mut("openbao-0").unwrap().open = open;
        lab = lab.ranged(None, None);
        let output = run_process(&lab).await;
        assert!(
            output.contains("you have not agreed to an outage"),
            "{output}"
        );
        assert!(lab.world().server("openbao-0").unwrap().open.is_some());
    });
}

#[test]
fn cluster_that_has_the_data_already_is_not_replaced() {
    for sealed in [false, true] {
        in_virtual_time(async {
            let mut lab = lab();
            let old = lab.world().key_set("old");
            let mut entries = native::source(&old);
            entries.insert(NEW_SECRET.to_owned(), Vec::new());
            {
                let mut world = lab.world();
                let first = world.member_mut("openbao-0");
                first.raft.as_mut().unwrap().entries = Arc::new(entries);
                first.server.as_mut().unwrap().open = Some(old.name);
            }
            if sealed {
                seal(&lab);
            }
            let output = run_process(&lab).await;
            let why = if sealed {
                "has the old data already"
            } else {
                "data-left-behind"
            };
            assert!(output.contains(why), "{output}");
            if sealed {
                lab.rollback = Some(RollbackOptions::default());
                assert_eq!(run_process(&lab).await, "RolledBack");
            }
            let world = lab.world();
            assert!(world.server("openbao-0").is_some());
            let files = world.member("openbao-0").raft.as_ref().unwrap();
            assert!(files.entries.contains_key(NEW_SECRET));
        });
    }
}

/// A person has initialised it, and unseals it after the first rollback has returned its files.
#[test]
fn second_rollback_leaves_the_cluster_that_the_first_has_returned() {
    in_virtual_time(async {
        let mut lab = lab();
        let open = lab.world().server("openbao-0").unwrap().open.clone();
        let keys = lab.world().key_set(&open.unwrap());
        assert_eq!(run_process(&lab).await, "Finished");
        lab.world().secrets.remove(&SecretName::Stash);
        lab.rollback = Some(RollbackOptions {
            lose_writes: true,
            ..RollbackOptions::default()
        });
        let output = run_process(&lab).await;
        assert!(output.contains("unseal its members"), "{output}");

        lab.world().unseal("openbao-0", &keys.shares[0]).unwrap();
        assert_eq!(run_process(&lab).await, "RolledBack");
        let world = lab.world();
        assert!(world.is_active("openbao-0"));
        let files = world.member("openbao-0").raft.as_ref().unwrap();
        assert!(files.entries.contains_key(NEW_SECRET));
    });
}
