//! `baoctl repair`: broken members join again, if need be after a recovery of the quorum.

use std::sync::Arc;
use std::time::Duration;

use baoctl_core::event::Confirmation;
use baoctl_engine::{RollbackOptions, RunOutcome};

use crate::scripted::{Fault, Faults, Lab, MEMBERS, ProcessEnd, in_virtual_time, run_schedules};

/// The last entry that the most advanced member has applied.
pub const LAST: &str = "logical/last-write";
const EXAMINING: &str = "finished: examine-members";

#[derive(Clone, Copy, PartialEq)]
enum Damage {
    /// All members have restarted.
    Sealed,
    /// The store of one follower does not open.
    Member,
    /// Only the last member has a store that opens.
    Quorum,
}

fn damaged(damage: Damage) -> Lab {
    let lab = Lab::new("repair", (1, 1));
    let mut world = lab.world();
    world.serve_from_all();
    world.ports_opened_by = Some(uuid::Uuid::nil());
    world.write_to_cluster(LAST);
    match damage {
        Damage::Sealed => world.restart_all(true),
        Damage::Member => world.damage(MEMBERS[1]),
        Damage::Quorum => {
            world.damage(MEMBERS[0]);
            world.stop(MEMBERS[1]);
            world.member_mut(MEMBERS[1]).raft = None;
        }
    }
    drop(world);
    lab
}

pub async fn finish(lab: &Lab) -> Result<(), String> {
    match lab.process(&Arc::new(Faults::none())).await {
        ProcessEnd::Returned(Ok(RunOutcome::Finished | RunOutcome::RolledBack)) => Ok(()),
        ended => Err(ended.message()),
    }
}

/// Asserts that three voters of one cluster have these entries.
pub fn check_repaired(lab: &Lab, keys: &[&str]) {
    let world = lab.world();
    assert_eq!(world.violations, [""; 0]);
    assert!(world.is_served() && world.job.suspended.is_none());
    for name in MEMBERS {
        assert!(world.group_of(name).unwrap().votes(name), "{name}");
        assert_eq!(world.group_id(name), world.group_id(MEMBERS[0]));
        let entries = &world.member(name).raft.as_ref().unwrap().entries;
        assert!(keys.iter().all(|it| entries.contains_key(*it)), "{name}");
    }
}

/// Lets time pass, in which a client writes if it is served. Returns the entries that must survive.
async fn serve_client(lab: &Lab) -> Vec<&'static str> {
    for _ in 0..3 {
        tokio::time::sleep(Duration::from_secs(1)).await;
        lab.world().tick();
    }
    let mut world = lab.world();
    let Some(leader) = MEMBERS.into_iter().find(|it| world.is_active(it)) else {
        return vec![LAST];
    };
    world.write_to_member(leader, "logical/meanwhile");
    world.tick();
    vec![LAST, "logical/meanwhile"]
}

/// Kills a repair at each point from that with this text on, and continues with `then`.
fn crash_everywhere(
    damage: Damage,
    from: &str,
    then: impl AsyncFn(&mut Lab) -> Result<(), String> + Sync,
) {
    let faults = Arc::new(Faults::none());
    in_virtual_time(async {
        let lab = damaged(damage);
        let ended = lab.process(&faults).await;
        assert!(ended.is_finished(), "{}", ended.message());
        check_repaired(&lab, &[LAST]);
    });
    let points = faults.points();
    let first = points.iter().position(|it| it.contains(from)).unwrap();
    run_schedules(first..points.len(), &points, |point| {
        in_virtual_time(async {
            let mut lab = damaged(damage);
            let ended = lab
                .process(&Arc::new(Faults::at(point, Fault::Crash)))
                .await;
            assert!(matches!(ended, ProcessEnd::Killed), "{}", ended.message());
            let written = serve_client(&lab).await;
            then(&mut lab).await?;
            check_repaired(&lab, &written);
            Ok(())
        })
    });
}

async fn roll_back_and_repair_again(lab: &mut Lab) -> Result<(), String> {
    lab.rollback = Some(RollbackOptions::default());
    finish(lab).await?;
    assert_eq!(lab.world().job.suspended, None);
    lab.rollback = None;
    std::fs::remove_file(lab.journal_path()).unwrap();
    finish(lab).await
}

#[test]
fn repair_resumes_after_crash_at_any_point() {
    for damage in [Damage::Member, Damage::Quorum] {
        crash_everywhere(damage, "", async |lab| finish(lab).await);
    }
}

#[test]
fn repair_resumes_after_all_members_restarted_while_run_was_dead() {
    for damage in [Damage::Member, Damage::Quorum] {
        crash_everywhere(damage, EXAMINING, async |lab| {
            if lab.state().fact("verified-keys").is_none() {
                lab.world().restart_all(true);
            }
            match finish(lab).await {
                Err(why) if why.ends_with("repair again") => roll_back_and_repair_again(lab).await,
                ended => ended,
            }
        });
    }
}

#[test]
fn rollback_after_crash_of_repair_at_any_point_loses_no_write() {
    for damage in [Damage::Member, Damage::Quorum] {
        crash_everywhere(damage, EXAMINING, roll_back_and_repair_again);
    }
}

#[test]
fn rollback_of_recovery_returns_each_store_after_crash_at_any_point() {
    let recovered = async || {
        let mut lab = damaged(Damage::Quorum).ranged(None, Some("recover"));
        lab.process(&Arc::new(Faults::none())).await;
        assert!(!lab.world().is_damaged(MEMBERS[0]));
        lab.rollback = Some(RollbackOptions::default());
        lab
    };
    let faults = Arc::new(Faults::none());
    in_virtual_time(async { recovered().await.process(&faults).await });
    let points = faults.points();
    run_schedules(0..points.len(), &points, |point| {
        in_virtual_time(async {
            let lab = recovered().await;
            lab.process(&Arc::new(Faults::at(point, Fault::Crash)))
                .await;
            finish(&lab).await?;
            let world = lab.world();
            assert!(world.is_damaged(MEMBERS[0]) && world.violations.is_empty());
            assert_eq!(world.group_of(MEMBERS[2]).unwrap().peers.len(), 3);
            assert!(world.server(MEMBERS[2]).unwrap().open.is_some());
            Ok(())
        })
    });
}

#[test]
fn repair_asks_for_one_consent_and_for_none_if_members_were_only_sealed() {
    for (damage, said) in [
        (Damage::Sealed, None),
        (Damage::Member, Some("files of openbao-1 move aside")),
        (
            Damage::Quorum,
            Some("continues from the store of openbao-2"),
        ),
    ] {
        in_virtual_time(async {
            let lab = damaged(damage);
            finish(&lab).await.unwrap();
            check_repaired(&lab, &[LAST]);
            let mut asked = lab.questions();
            asked.retain(|it| matches!(it.confirmation, Confirmation::TypeName(_)));
            assert_eq!(asked.len(), usize::from(said.is_some()), "{asked:?}");
            assert!(said.is_none_or(|it| format!("{asked:?}").contains(it)));
            let warns = format!("{asked:?}").contains("Later writes may be missing");
            assert_eq!(warns, damage == Damage::Quorum);
            let has_moved = !lab.world().member(MEMBERS[2]).aside.is_empty();
            assert_eq!(has_moved, damage == Damage::Quorum);
        });
    }
}
