//! A chain of runs, a repair and a rollback that keeps writes, which a released version began.

use super::*;

const CHAIN: &str = "a1a95bef/chain";
const REPAIR: &str = "a1a95bef/repair";
const KEPT: &str = "a1a95bef/keep-writes";
/// The value of `shop/1` that only the new cluster has got.
const LATER: &str = "on raft";

impl ReleasedRun {
    /// Cleans up each run, and expects the last write from this storage.
    #[track_caller]
    fn clean_up_all(&self, storage: &str) {
        self.run(&["cleanup", "--all", "--grace=0s"]).expect_code(0);
        let platform = self.target.platform();
        for member in platform.members() {
            let volume = wait(platform.volume(&member)).unwrap();
            assert_eq!(volume.raft_aside, [""; 0]);
            assert_eq!(volume.file_data, member == FIRST && storage == "file");
        }
        self.assert_serves(storage, LATER);
    }
}

#[test]
fn full_released_chain_resumes_rolls_back_and_cleans_up() {
    let run = ReleasedRun::start(CHAIN, "midway");
    for name in ["rotate-keys", "scale"] {
        run.run(&["rollback", name]).expect_code(0);
    }
    run.assert_serves("raft", LATER);
    run.run(&["rollback", "migrate-raft", "--lose-writes"])
        .expect_code(0);
    run.assert_serves("file", "secret 1");
    drop(run);

    let run = ReleasedRun::start(CHAIN, "midway");
    run.run(&["resume"]).expect_code(0);
    assert_eq!(run.keys().shares.len(), 2);
    run.clean_up_all("raft");
    drop(run);

    let run = ReleasedRun::start(CHAIN, "finished");
    let history = run.target.run(&["history"]);
    history.expect_words(&["migrate-raft", "scale", "rotate-keys"]);
    run.run(&["rollback", "--keep-writes"]).expect_code(0);
    run.clean_up_all("file");
}

#[test]
fn full_released_repair_resumes_rolls_back_and_cleans_up() {
    let run = ReleasedRun::unpack(REPAIR, "midway");
    let has_store = || fs::exists(run.file("nodes/openbao-2/data/vault.db")).unwrap();
    assert!(!has_store());
    run.run(&["rollback"]).expect_code(0);
    assert!(has_store());
    drop(run);

    let run = ReleasedRun::unpack(REPAIR, "midway");
    run.run(&["resume"]).expect_code(0);
    run.clean_up_all("raft");
    drop(run);

    ReleasedRun::start(REPAIR, "finished").clean_up_all("raft");
}

#[test]
fn released_rollback_that_keeps_writes_continues_and_cleans_up() {
    for state in ["midway", "exchanged", "finished"] {
        let run = ReleasedRun::unpack(KEPT, state);
        if state == "finished" {
            assert!(run.restart(FIRST));
        } else {
            let output = run.run(&["rollback"]);
            output.expect_code(0).expect_words(&["with every write"]);
        }
        run.target
            .run(&["report"])
            .expect_words(&["**Rolled back:**"]);
        run.clean_up_all("file");
    }
}

#[test]
fn full_rollback_that_has_lost_a_store_since_its_kill_lets_the_others_elect_a_leader_first() {
    let run = ReleasedRun::unpack(KEPT, "midway");
    fs::write(run.file("nodes/openbao-1/data/vault.db"), [7; 16384]).unwrap();
    // The volume then says which cluster is the source's.
    fs::remove_file(run.file("run/final.manifest")).unwrap();
    let refused = run.run(&["rollback"]);
    refused
        .expect_code(1)
        .expect_words(&["may have been on openbao-1,"]);
    run.assert_serves("raft", LATER);
    run.run(&["rollback"]).expect_code(0);
    run.assert_serves("file", LATER);
}
