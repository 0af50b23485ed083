//! Failures of the journal copy and of the machine that runs the migration.
//!
//! An effect needs its intent in the copy, and a process stops after a takeover. A run that resumes
//! from the copy ends like an undisturbed one.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::scripted::{
    Dice, Fault, Faults, Lab, ProcessEnd, Shares, in_virtual_time, run_schedules,
};
use async_trait::async_trait;
use baoctl_actions::runbook::Loaded;
use baoctl_core::journal::{self, JournalCopy, JournalCopyError, Record};
use baoctl_core::model::Impact;
use baoctl_engine::{Error, RollbackOptions, RunOutcome};

const RUNBOOKS: [&str; 3] = ["migrate-by-restore", "migrate-raft", "operator-migrate"];
const ONE: Shares = (1, 1);

/// The state of the copy in the cluster, which all processes share.
#[derive(Default)]
struct StoredCopy {
    bytes: Vec<u8>,
    epoch: u64,
    /// Number of records in the journal when another process took the run over.
    taken_at: Option<usize>,
}

/// A fault of one call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CopyFault {
    /// The call never arrives.
    Fails,
    /// The call arrives, but its answer does not.
    AnswerLost,
    /// The call never returns.
    Stalls,
    /// The copy takes no records, and the lock works.
    Full,
    /// Another process takes the run over just before the call.
    TakenOver,
}

type Plan = Box<dyn Fn(usize) -> Option<CopyFault> + Send + Sync>;

/// The copy as one process sees it.
struct ScriptedCopy {
    stored: Arc<Mutex<StoredCopy>>,
    epoch: u64,
    journal: PathBuf,
    faults: Arc<Faults>,
    plan: Plan,
    calls: AtomicUsize,
}

fn locked(stored: &Mutex<StoredCopy>) -> MutexGuard<'_, StoredCopy> {
    stored.lock().unwrap_or_else(PoisonError::into_inner)
}

fn records(path: &Path) -> Vec<Record> {
    let records = journal::records(path).unwrap_or_default();
    records.into_iter().map(|(_, record)| record).collect()
}

impl ScriptedCopy {
    async fn answer(
        &self,
        what: &str,
        arrives: impl FnOnce() -> Result<(), JournalCopyError>,
    ) -> Result<(), JournalCopyError> {
        let fault = (self.plan)(self.calls.fetch_add(1, Ordering::Relaxed));
        let unavailable = || JournalCopyError::Unavailable {
            why: "the API server is away".to_owned(),
        };
        self.faults.point(format!("before copy: {what}"));
        // As over a network: the run continues meanwhile.
        tokio::time::sleep(std::time::Duration::from_millis(3)).await;
        match fault {
            Some(CopyFault::Fails) => return Err(unavailable()),
            Some(CopyFault::Stalls) => std::future::pending().await,
            Some(CopyFault::TakenOver) => {
                let mut stored = locked(&self.stored);
                stored.epoch += 1;
                stored.taken_at = Some(records(&self.journal).len());
            }
            Some(CopyFault::Full) if what == "push" => return Err(unavailable()),
            Some(CopyFault::AnswerLost | CopyFault::Full) | None => {}
        }
        if locked(&self.stored).epoch != self.epoch {
            return Err(JournalCopyError::TakenOver {
                holder: "a colleague".to_owned(),
            });
        }
        arrives()?;
        self.faults.point(format!("after copy: {what}"));
        if fault == Some(CopyFault::AnswerLost) {
            return Err(unavailable());
        }
        Ok(())
    }
}

#[async_trait]
impl JournalCopy for ScriptedCopy {
    async fn push(&self, at: u64, lines: &[u8]) -> Result<(), JournalCopyError> {
        self.answer("push", || {
            let mut stored = locked(&self.stored);
            let at = usize::try_from(at).unwrap();
            if stored.bytes.len() < at {
                let held = stored.bytes.len() as u64;
                return Err(JournalCopyError::Truncated { held });
            }
            let Some(more) = lines.strip_prefix(&stored.bytes[at..]) else {
                return Err(JournalCopyError::Diverged {
                    why: "not the same run".to_owned(),
                });
            };
            stored.bytes.extend_from_slice(more);
            // The copy has whole lines, and never more than the file.
            assert_eq!(stored.bytes.last(), Some(&b'\n'));
            assert!(
                std::fs::read(&self.journal)
                    .unwrap()
                    .starts_with(&stored.bytes)
            );
            Ok(())
        })
        .await
    }

    async fn check(&self) -> Result<(), JournalCopyError> {
        self.answer("check", || Ok(())).await
    }
}

/// True when the run stopped before an effect whose intent could not be copied.
fn is_stopped_in_time(ended: &ProcessEnd) -> bool {
    let refused = "clients are served as before";
    matches!(
        ended,
        ProcessEnd::Returned(Err(Error::CopyUnavailable { .. }))
    ) || matches!(ended, ProcessEnd::Returned(Err(Error::Action { .. })))
        && ended.message().contains(refused)
}

/// A run on a cluster that has the journal copy.
struct CopyScenario {
    lab: Lab,
    runbook: &'static str,
    stored: Arc<Mutex<StoredCopy>>,
}

impl CopyScenario {
    fn new(runbook: &'static str) -> Self {
        Self {
            lab: Lab::new(runbook, ONE),
            runbook,
            stored: Arc::default(),
        }
    }

    /// Runs one process that owns the run. Returns its copy too, for the number of calls.
    async fn process(
        &mut self,
        faults: Faults,
        plan: impl Fn(usize) -> Option<CopyFault> + Send + Sync + 'static,
    ) -> (ProcessEnd, Arc<Faults>, Arc<ScriptedCopy>) {
        let faults = Arc::new(faults.watched_by(self.witness()));
        let epoch = locked(&self.stored).epoch;
        let copy = Arc::new(ScriptedCopy {
            stored: self.stored.clone(),
            epoch,
            journal: self.lab.journal_path(),
            faults: faults.clone(),
            plan: Box::new(plan),
            calls: AtomicUsize::new(0),
        });
        self.lab.copy = Some(copy.clone());
        let ended = self.lab.process(&faults).await;
        self.lab.check_source();
        (ended, faults, copy)
    }

    /// Panics at a call without an intent in the copy, and at one after a takeover.
    fn witness(&self) -> crate::scripted::Witness {
        let (stored, journal) = (self.stored.clone(), self.lab.journal_path());
        let steps = Loaded::named(self.runbook).unwrap().runbook.steps;
        let effects: BTreeMap<(String, usize), Impact> = steps
            .iter()
            .flat_map(|step| {
                let actions = step.actions.iter().enumerate();
                actions.map(|(index, action)| ((step.id.clone(), index), action.impact()))
            })
            .collect();
        Box::new(move |call| {
            let records = records(&journal);
            let acting = records.iter().rposition(|record| {
                matches!(record, Record::Intent { .. } | Record::Undoing { .. })
            });
            let Some(acting) = acting else {
                return;
            };
            let (Record::Intent { action, .. } | Record::Undoing { action, .. }) = &records[acting]
            else {
                return;
            };
            let stored = locked(&stored);
            if let Some(taken_at) = stored.taken_at {
                assert!(acting < taken_at, "{call} after a takeover");
            }
            let is_undo = matches!(records[acting], Record::Undoing { .. });
            let has_effect = action.kind == "verify-keys"
                || effects[&(action.step.clone(), action.index)] > Impact::Read;
            if !is_undo && has_effect {
                let copied = stored.bytes.split_inclusive(|byte| *byte == b'\n').count();
                assert!(copied > acting, "{call} without a record elsewhere");
            }
        })
    }

    /// Loses the machine: another one takes the run over from the journal copy.
    fn move_to_another_machine(&self) {
        let path = self.lab.journal_path();
        let mut stored = locked(&self.stored);
        stored.epoch += 1;
        stored.taken_at = None;
        let _ = std::fs::remove_file(&path);
        if !stored.bytes.is_empty() {
            journal::restore_from_copy(&path, &stored.bytes).unwrap();
        }
    }

    async fn run_to_end(&mut self) -> Result<(), String> {
        let over = records(&self.lab.journal_path()).contains(&Record::Finished);
        let (ended, ..) = self.process(Faults::none(), |_| None).await;
        if !ended.is_finished() {
            return Err(ended.message());
        }
        self.lab.check();
        // A finished run is not resumed, so that its last records may be missing.
        if !over {
            self.check_copy();
        }
        Ok(())
    }

    fn check_copy(&self) {
        let journal = std::fs::read(self.lab.journal_path()).unwrap();
        assert!(
            locked(&self.stored).bytes == journal,
            "the copy differs from the journal"
        );
    }

    /// Returns the number of calls to the copy and the points of an undisturbed run.
    fn undisturbed(runbook: &'static str) -> (usize, Vec<String>) {
        let mut scenario = Self::new(runbook);
        in_virtual_time(async {
            let (ended, faults, copy) = scenario.process(Faults::none(), |_| None).await;
            assert!(ended.is_finished(), "{}", ended.message());
            scenario.lab.check();
            scenario.check_copy();
            (copy.calls.load(Ordering::Relaxed), faults.points())
        })
    }
}

#[test]
fn run_finishes_after_any_failed_copy_call() {
    for runbook in RUNBOOKS {
        let (calls, _) = CopyScenario::undisturbed(runbook);
        assert!(calls > 30, "{calls}");
        for fault in [CopyFault::Fails, CopyFault::AnswerLost, CopyFault::Stalls] {
            run_schedules((0..calls).step_by(5), &[], |call| {
                let mut scenario = CopyScenario::new(runbook);
                in_virtual_time(async {
                    let plan = move |number| (number == call).then_some(fault);
                    let (ended, ..) = scenario.process(Faults::none(), plan).await;
                    if !ended.is_finished() {
                        return Err(format!("{fault:?}: {}", ended.message()));
                    }
                    scenario.lab.check();
                    scenario.check_copy();
                    Ok(())
                })
            });
        }
    }
}

#[test]
fn action_with_effect_needs_reachable_journal_copy() {
    for runbook in RUNBOOKS {
        let (calls, _) = CopyScenario::undisturbed(runbook);
        let (stopped, mut runs) = (AtomicUsize::new(0), 0);
        for fault in [CopyFault::Fails, CopyFault::Stalls] {
            runs += run_schedules((0..calls).step_by(2), &[], |call| {
                let mut scenario = CopyScenario::new(runbook);
                in_virtual_time(async {
                    let plan = move |number| (number >= call).then_some(fault);
                    let (ended, ..) = scenario.process(Faults::none(), plan).await;
                    if let ProcessEnd::Returned(Err(Error::CopyUnavailable {
                        step, kind, ..
                    })) = &ended
                    {
                        let state = scenario.lab.state();
                        let mut open = state.open_intents();
                        if open.any(|((of, _), it)| of == step && it.kind == *kind) {
                            return Err(format!("{step}: {kind} seems to have started"));
                        }
                    }
                    if ended.is_finished() {
                        scenario.lab.check();
                    } else if is_stopped_in_time(&ended) {
                        stopped.fetch_add(1, Ordering::Relaxed);
                    } else {
                        return Err(ended.message());
                    }
                    scenario.run_to_end().await
                })
            });
        }
        assert!(stopped.into_inner() > runs / 4);
    }
}

#[test]
fn process_stops_after_takeover() {
    for runbook in RUNBOOKS {
        let (calls, _) = CopyScenario::undisturbed(runbook);
        run_schedules((0..calls).step_by(2), &[], |call| {
            let mut scenario = CopyScenario::new(runbook);
            in_virtual_time(async {
                let plan = move |number| (number == call).then_some(CopyFault::TakenOver);
                let (ended, ..) = scenario.process(Faults::none(), plan).await;
                if !matches!(&ended, ProcessEnd::Returned(Err(Error::TakenOver { holder })) if holder == "a colleague")
                {
                    return Err(ended.message());
                }
                scenario.move_to_another_machine();
                scenario.run_to_end().await
            })
        });
    }
}

#[test]
fn run_resumes_from_journal_copy_after_machine_loss_at_any_point() {
    for runbook in RUNBOOKS {
        let (_, points) = CopyScenario::undisturbed(runbook);
        run_schedules((0..points.len()).step_by(3), &points, |point| {
            let mut scenario = CopyScenario::new(runbook);
            in_virtual_time(async {
                let (ended, ..) = scenario
                    .process(Faults::at(point, Fault::Crash), |_| None)
                    .await;
                if !matches!(ended, ProcessEnd::Killed) {
                    return Err(format!("it did not die: {}", ended.message()));
                }
                scenario.move_to_another_machine();
                scenario.run_to_end().await
            })
        });
    }
}

/// Loses machines one after another while some calls to the copy fail.
fn lose_machines_at_random(seed: usize) -> Result<(), String> {
    let mut dice = Dice(0x9e37_79b9_7f4a_7c15 ^ ((seed as u64 + 1) << 32));
    let mut scenario = CopyScenario::new(RUNBOOKS[dice.below(RUNBOOKS.len())]);
    in_virtual_time(async {
        for reach in [300, 60, 30] {
            let salt = dice.below(1 << 20);
            let plan =
                move |number: usize| match Dice(((number * 2 + 1) * (salt + 7)) as u64 | 1 << 40)
                    .below(8)
                {
                    0 => Some(CopyFault::Fails),
                    1 => Some(CopyFault::AnswerLost),
                    2 => Some(CopyFault::Stalls),
                    _ => None,
                };
            let crash = Faults::at(dice.below(reach), Fault::Crash);
            let ended = scenario.process(crash, plan).await.0;
            let fair = matches!(ended, ProcessEnd::Killed | ProcessEnd::Returned(Ok(_)));
            if !fair && !is_stopped_in_time(&ended) {
                return Err(ended.message());
            }
            if dice.below(3) > 0 {
                scenario.move_to_another_machine();
            }
        }
        scenario.run_to_end().await
    })
}

#[test]
fn run_survives_repeated_machine_loss_with_incomplete_copy() {
    run_schedules(0..60, &[], lose_machines_at_random);
}

#[test]
#[ignore = "takes some minutes"]
fn run_survives_a_thousand_machine_losses() {
    run_schedules(60..1060, &[], lose_machines_at_random);
}

#[test]
fn outdated_journal_is_refused_after_takeover() {
    let mut scenario = CopyScenario::new("migrate-by-restore");
    in_virtual_time(async {
        let (ended, ..) = scenario
            .process(Faults::at(60, Fault::Crash), |_| None)
            .await;
        assert!(matches!(ended, ProcessEnd::Killed));
        let path = scenario.lab.journal_path();
        let stale = path.with_extension("stale");
        std::fs::copy(&path, &stale).unwrap();
        scenario.move_to_another_machine();
        scenario
            .process(Faults::at(60, Fault::Crash), |_| None)
            .await;
        // The first machine resumes with its old file.
        std::fs::remove_file(&path).unwrap();
        std::fs::copy(&stale, &path).unwrap();
        let (ended, faults, _) = scenario.process(Faults::none(), |_| None).await;
        assert!(
            matches!(ended, ProcessEnd::Returned(Err(Error::Diverged { .. }))),
            "{}",
            ended.message()
        );
        assert!(faults.calls().is_empty());
    });
}

#[test]
fn rollback_is_replicated_to_journal_copy() {
    in_virtual_time(async {
        for down_from in [None, Some(1), Some(4), Some(8)] {
            let mut scenario = CopyScenario::new("migrate-by-restore");
            scenario.lab = scenario.lab.ranged(None, Some("init"));
            let (ended, ..) = scenario.process(Faults::none(), |_| None).await;
            assert!(matches!(
                ended,
                ProcessEnd::Returned(Ok(RunOutcome::Reached(_)))
            ));
            scenario.lab.rollback = Some(RollbackOptions::default());
            let plan = move |call| {
                down_from
                    .is_some_and(|from| call >= from)
                    .then_some(CopyFault::Fails)
            };
            let (mut ended, ..) = scenario.process(Faults::none(), plan).await;
            if matches!(
                ended,
                ProcessEnd::Returned(Err(Error::CopyUnavailable { .. }))
            ) {
                assert!(down_from.is_some());
                ended = scenario.process(Faults::none(), |_| None).await.0;
            }
            assert!(
                matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::RolledBack))),
                "{}",
                ended.message()
            );
            scenario.lab.check_rolled_back();
            let journal = std::fs::read(scenario.lab.journal_path()).unwrap();
            assert!(locked(&scenario.stored).bytes == journal);
        }
    });
}

#[test]
fn rollback_does_not_wait_for_a_journal_copy_that_takes_no_records() {
    in_virtual_time(async {
        let mut scenario = CopyScenario::new("migrate-by-restore");
        scenario.lab = scenario.lab.ranged(None, Some("init"));
        scenario.process(Faults::none(), |_| None).await;
        scenario.lab.rollback = Some(RollbackOptions::default());
        let rollback = scenario.process(Faults::none(), |_| Some(CopyFault::Full));
        // At its very end it still waits for the copy.
        let _ = tokio::time::timeout(std::time::Duration::from_secs(10), rollback).await;
        scenario.lab.check_rolled_back();
    });
}
