//! Runs of `migrate-vault` that a released version recorded on the scripted platform.

use std::sync::Arc;

use baoctl_engine::RollbackOptions;
use baoctl_testkit::released as fixtures;

use crate::scenario::run_to_end;
use crate::scripted::{Faults, Lab, in_virtual_time};

async fn run_process(lab: &Lab) -> String {
    lab.process(&Arc::new(Faults::none())).await.message()
}

/// Brings the simulated servers to the same step, and replaces all files by the recorded ones.
async fn released(state: &str) -> Lab {
    let recorded = tempfile::tempdir().unwrap();
    fixtures::unpack("migrate-vault", state, recorded.path());
    let lab = Lab::beside_source().following(&recorded.path().join("run/journal.jsonl"));
    let lab = lab.ranged(None, (state == "midway").then_some("switch"));
    run_process(&lab).await;
    std::fs::remove_dir_all(lab.path("run")).unwrap();
    fixtures::unpack("migrate-vault", state, &lab.path(""));
    lab.world().ports_opened_by = Some(lab.state().header().unwrap().run);
    lab.ranged(None, None)
}

#[test]
fn released_move_from_vault_resumes_rolls_back_and_cleans_up() {
    for state in ["midway", "finished"] {
        in_virtual_time(async {
            let mut lab = released(state).await;
            run_to_end(&lab, 1).await.unwrap();
            lab.cleanup = true;
            run_process(&lab).await;
            lab.check_cleaned_up();

            let mut lab = released(state).await;
            lab.rollback = Some(RollbackOptions {
                lose_writes: true,
                ..RollbackOptions::default()
            });
            assert_eq!(run_process(&lab).await, "RolledBack");
            lab.check_rolled_back();
        });
    }
}
