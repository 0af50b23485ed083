//! The files with new shares: a run replaces and removes only what it wrote.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use baoctl_checks::context::{KeyRequest, Request};
use baoctl_engine::RollbackOptions;

use crate::rollback::is_rolled_back;
use crate::scripted::{Fault, Faults, Lab, ProcessEnd, in_virtual_time};
use crate::serving_case::{Case, Change, find_point, run_process};

const CASE: Case = Case::of(Change::Keys((2, 2)));
/// The shares are in their files, and not in force yet.
const STORED: &str = "started: activate-keys";

fn request(lab: &mut Lab) -> &mut KeyRequest {
    match &mut lab.request {
        Some(Request::Keys(request)) => request,
        _ => unreachable!(),
    }
}

/// Kills the run of such a lab at the point with this text.
fn kill_at(text: &str, lab: impl Fn() -> Lab, then: impl AsyncFn(Lab)) {
    in_virtual_time(async {
        let faults = Arc::new(Faults::none());
        lab().process(&faults).await;
        let (lab, point) = (lab(), find_point(&faults.points(), text));
        let ended = lab
            .process(&Arc::new(Faults::at(point, Fault::Crash)))
            .await;
        assert!(matches!(ended, ProcessEnd::Killed), "{}", ended.message());
        then(lab).await;
    });
}

/// Rolls back, and returns the records as text.
async fn roll_back(lab: &mut Lab) -> String {
    lab.rollback = Some(RollbackOptions::default());
    let ended = run_process(lab).await;
    assert!(is_rolled_back(&ended), "{}", ended.message());
    format!("{:?}", lab.records())
}

/// Creates a lab whose shares are encrypted for two holders, into the directory `shares`.
fn with_holders() -> Lab {
    let mut lab = CASE.lab();
    let holders = ["first", "second"].map(|name| {
        let made = Command::new("age-keygen").output().unwrap();
        let text = String::from_utf8(made.stdout).unwrap();
        let public = text.split_whitespace().find(|it| it.starts_with("age1"));
        let file = lab.path(&format!("{name}.pub"));
        fs::write(&file, public.unwrap()).unwrap();
        fs::write(file.with_extension("key"), &text).unwrap();
        file
    });
    request(&mut lab).out = lab.path("shares");
    request(&mut lab).holders = holders.into();
    lab
}

fn list(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap();
    let mut found: Vec<_> = entries.map(|it| it.unwrap().path()).collect();
    found.sort();
    found
}

#[test]
fn file_that_appears_before_the_shares_are_made_is_not_replaced() {
    kill_at(
        "started: make-keys",
        || CASE.lab(),
        async |lab| {
            let out = lab.path("shares.json");
            fs::write(&out, "other keys").unwrap();
            let output = run_process(&lab).await.message();
            assert!(output.contains("not this run's"), "{output}");
            assert_eq!(fs::read(&out).unwrap(), b"other keys");
            fs::remove_file(out).unwrap();
            CASE.resume(&lab).await.unwrap();
        },
    );
}

#[test]
fn rollback_keeps_a_file_whose_shares_were_replaced() {
    kill_at(
        STORED,
        || CASE.lab(),
        async |mut lab| {
            let other = fs::read(lab.keys_file.as_ref().unwrap()).unwrap();
            fs::write(lab.path("shares.json"), &other).unwrap();
            assert!(roll_back(&mut lab).await.contains("did not write"));
            assert_eq!(fs::read(lab.path("shares.json")).unwrap(), other);
        },
    );
}

/// Runs of 7e6908ac have no list of what they wrote.
#[test]
fn rollback_knows_its_shares_without_the_list() {
    kill_at(
        STORED,
        || CASE.lab(),
        async |mut lab| {
            fs::remove_file(lab.path("run/written-keys")).unwrap();
            assert!(
                roll_back(&mut lab)
                    .await
                    .contains("shares.json are removed")
            );
            CASE.check_rolled_back(&lab).await;
        },
    );
}

#[test]
fn rollback_removes_only_its_own_encrypted_shares() {
    kill_at(STORED, with_holders, async |mut lab| {
        let out = lab.path("shares");
        let own = ["share-1-first.age", "share-2-second.age"].map(|it| out.join(it));
        assert_eq!(list(&out), own);
        fs::write(&own[1], "another share").unwrap();
        assert!(roll_back(&mut lab).await.contains("did not write"));
        assert_eq!(list(&out), own[1..]);
    });
    kill_at(STORED, with_holders, async |mut lab| {
        roll_back(&mut lab).await;
        assert!(!lab.path("shares").exists());
    });
}

#[test]
fn key_that_cannot_encrypt_is_refused_before_any_change() {
    for (key, words) in [
        ("first.key", "has a private key"),
        ("cut.pub", "cannot encrypt"),
    ] {
        in_virtual_time(async {
            let (mut lab, faults) = (with_holders(), Arc::new(Faults::none()));
            fs::write(lab.path("cut.pub"), "age1cut").unwrap();
            request(&mut lab).holders[1] = lab.path(key);
            let output = lab.process(&faults).await.message();
            assert!(output.contains(words), "{output}");
            assert_eq!(faults.calls(), [""; 0]);
        });
    }
}

/// The run's snapshot is the last one that the old shares open.
#[test]
fn cleanup_keeps_the_snapshot_unless_the_cluster_gives_one() {
    for is_down in [false, true] {
        in_virtual_time(async {
            let mut lab = CASE.lab();
            CASE.resume(&lab).await.unwrap();
            let snapshot = fs::read(lab.path("run/backup.snap")).unwrap();
            for member in lab.members().iter().filter(|_| is_down) {
                lab.world().stop(member);
            }
            lab.cleanup = true;
            let output = run_process(&lab).await.message();
            assert_eq!(output.contains("no cluster serves"), is_down, "{output}");
            let kept = fs::read(lab.path("run/backup.snap")).ok();
            assert!(kept == is_down.then_some(snapshot), "{output}");
        });
    }
}

/// Members that run need their seal only at their next start.
#[test]
fn cleanup_keeps_the_snapshot_while_the_new_seal_opens_no_server() {
    in_virtual_time(async {
        let case = Case::of(Change::Seal("transit"));
        let mut lab = case.lab();
        case.resume(&lab).await.unwrap();
        lab.cleanup = true;
        for is_down in [true, false] {
            lab.world().serving_mut().is_transit_down = is_down;
            let output = run_process(&lab).await.message();
            assert_eq!(output.contains("Repair the seal"), is_down, "{output}");
            assert_eq!(lab.path("run/backup.snap").exists(), is_down, "{output}");
        }
    });
}
