//! The cases of `upgrade`, `migrate-seal` and `rotate-keys`, their crashes, and their ends.
//!
//! The scripted platform reports what must not happen at any point: a second voter that is down, a
//! leader that stops or steps down early, a lost write, keys in force that are stored nowhere.

use std::sync::Arc;
use std::time::Duration;

use baoctl_checks::context::{KeyRequest, Request};
use baoctl_engine::{Error, RollbackOptions};
use baoctl_platform::NewSeal;

use crate::rollback::is_rolled_back;
use crate::scenario::ONE;
use crate::scripted::{
    Fault, Faults, Lab, Loss, NEW_VERSION, OLD_VERSION, ProcessEnd, SHAMIR, Settings, Shares,
    World, in_virtual_time, run_schedules,
};

/// The first point after the trial, which all cases of a command share.
pub const AFTER_TRIAL: &str = "finished: try-change";
/// The last point of a run.
pub const END: &str = "at the end";

/// What the operator asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    Version,
    Seal(&'static str),
    Keys(Shares),
    Restart,
}

/// What happens while no process runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Meanwhile {
    Nothing,
    LeaderChanges,
    /// All members stop at once, and start with the release's settings.
    AllRestart,
}

/// A cluster with its change.
#[derive(Debug, Clone, Copy)]
pub struct Case {
    pub change: Change,
    pub voters: u32,
    pub shares: Shares,
    pub seal: &'static str,
    /// The release has probes, and with unseal shares a hook.
    pub is_chart: bool,
    /// The operator gives the keys in a file. They are in the unseal Secret either way.
    pub has_keys_file: bool,
    pub meanwhile: Meanwhile,
}

pub async fn run_process(lab: &Lab) -> ProcessEnd {
    lab.process(&Arc::new(Faults::none())).await
}

/// Lets the cluster run by itself until it has unsealed what it can, and has held its election.
async fn let_settle(lab: &Lab) {
    for _ in 0..3 {
        lab.world().tick();
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    lab.world().tick();
}

/// Returns the number of the first point with this text.
pub fn find_point(points: &[String], text: &str) -> usize {
    let found = points.iter().position(|it| it.contains(text));
    found.unwrap_or_else(|| panic!("no point has `{text}`: {points:#?}"))
}

/// Lists every `every`th point from `first` on. Events with no record between them count as one.
fn choose_points(faults: &Faults, first: usize, every: usize) -> impl Iterator<Item = usize> {
    let (points, records) = (faults.points(), faults.records());
    let all = first..points.len();
    let is_event = move |at: usize| points[at].starts_with("event ");
    let is_repeat =
        move |at: usize| is_event(at) && is_event(at - 1) && records[at] == records[at - 1];
    all.filter(move |at| !is_repeat(*at)).step_by(every)
}

/// Agrees to the return to the snapshot, with one of the two flags.
fn accept_loss(lab: &mut Lab, exports: bool) {
    lab.world().serving_mut().may_restore = true;
    lab.rollback = Some(RollbackOptions {
        lose_writes: !exports,
        export: exports.then(|| lab.path("export.snap")),
        ..RollbackOptions::default()
    });
}

impl Case {
    /// Creates the case of three voters from the chart, with one unseal share.
    pub const fn of(change: Change) -> Self {
        Self {
            change,
            voters: 3,
            shares: ONE,
            seal: SHAMIR,
            is_chart: true,
            has_keys_file: true,
            meanwhile: Meanwhile::Nothing,
        }
    }

    pub const fn with(self, meanwhile: Meanwhile) -> Self {
        Self { meanwhile, ..self }
    }

    pub fn lab(self) -> Lab {
        let runbook = match self.change {
            Change::Version => "upgrade",
            Change::Restart => "restart",
            Change::Seal(_) => "migrate-seal",
            Change::Keys(_) => "rotate-keys",
        };
        let mut lab = Lab::new(runbook, self.shares).with_voters(self.voters);
        lab.world()
            .serve_with(self.voters as usize, self.settings_before());
        let (out, old) = (lab.path("shares.json"), lab.world().key_set("old"));
        lab.world().serving_mut().key_file.clone_from(&out);
        lab.keys_file = self.has_keys_file.then(|| lab.write_keys(&old));
        lab.request = Some(match self.change {
            Change::Restart => Request::Restart,
            Change::Version => Request::Version(NEW_VERSION.to_owned()),
            Change::Seal(kind) => {
                let stanza = (kind != SHAMIR).then(|| format!("seal {kind:?} {{\n}}\n"));
                let seal = NewSeal {
                    kind: kind.to_owned(),
                    stanza: stanza.unwrap_or_default(),
                    secret: None,
                    variables: Vec::new(),
                };
                Request::Seal(seal, kind.to_owned())
            }
            Change::Keys((threshold, shares)) => Request::Keys(KeyRequest {
                shares,
                threshold,
                out,
                holders: Vec::new(),
            }),
        });
        lab
    }

    fn settings_before(self) -> Settings {
        Settings {
            version: OLD_VERSION.to_owned(),
            seal: self.seal.to_owned(),
            disabled: None,
            has_hook: self.is_chart && self.seal == SHAMIR,
            has_probes: self.is_chart,
        }
    }

    /// Runs the case without a fault, and returns what the process did.
    pub fn undisturbed(self) -> Arc<Faults> {
        let faults = Arc::new(Faults::count_records());
        in_virtual_time(async {
            let lab = self.lab();
            let ended = lab.process(&faults).await;
            assert!(ended.is_finished(), "{self:?}: {}", ended.message());
            self.check_finished(&lab).await;
        });
        faults
    }

    /// Returns a lab whose run died at this point.
    pub async fn crash_at(self, point: usize) -> Lab {
        let lab = self.lab();
        crash(&lab, point).await;
        lab
    }

    async fn disturb(self, lab: &Lab) {
        match self.meanwhile {
            Meanwhile::Nothing => {}
            Meanwhile::LeaderChanges => {
                let_settle(lab).await;
                lab.world().change_leader();
                let_settle(lab).await;
            }
            Meanwhile::AllRestart => {
                let mut world = lab.world();
                world.tick();
                let voters = world.voters();
                for name in voters {
                    world.stop(name);
                }
                for name in voters {
                    world.start(name).unwrap();
                }
            }
        }
    }

    /// Resumes the run, and checks its end.
    pub async fn resume(self, lab: &Lab) -> Result<(), String> {
        let ended = run_process(lab).await;
        if !ended.is_finished() {
            return Err(format!("{self:?}: {}", ended.message()));
        }
        self.check_finished(lab).await;
        Ok(())
    }

    /// Rolls back as an operator would, and checks the end. A refusal needs its reason.
    pub async fn roll_back(self, lab: &mut Lab, mut exports: bool) -> Result<(), String> {
        lab.rollback.get_or_insert_default();
        let mut ended = run_process(lab).await;
        // Sealed members do not show which version has led.
        if self.meanwhile == Meanwhile::AllRestart
            && ended.message().contains("repeat `baoctl rollback`")
        {
            // They run the old version by now, so none leads and can save a snapshot.
            exports = false;
            ended = run_process(lab).await;
        }
        match ended {
            ProcessEnd::Returned(Err(Error::WouldLoseWrites { .. })) => {
                assert!(lab.world().serving().has_new_led, "refused too early");
                let_settle(lab).await;
                accept_loss(lab, exports);
                ended = run_process(lab).await;
            }
            ProcessEnd::Returned(Err(Error::CannotRollBack { .. }))
                if self.change == Change::Restart && lab.state().ended_at().is_some() =>
            {
                self.check_finished(lab).await;
                return Ok(());
            }
            ProcessEnd::Returned(Err(Error::CannotRollBack { .. }))
                if matches!(self.change, Change::Keys(_)) =>
            {
                let is_in_force = lab.world().key_sets.len() > 1;
                // Another leader cannot tell what became of the rotation.
                assert!(is_in_force || self.meanwhile != Meanwhile::Nothing);
                lab.rollback = None;
                return self.resume(lab).await;
            }
            _ => {}
        }
        if !is_rolled_back(&ended) {
            return Err(format!("{self:?}: {}", ended.message()));
        }
        self.check_rolled_back(lab).await;
        Ok(())
    }

    /// Kills the run at every `every`th point from the one named `from` on, and resumes it.
    pub fn crash_and_resume(self, from: &str, every: usize) {
        self.crash_everywhere(from, every, async |lab, _| self.resume(&lab).await);
    }

    /// Kills the run at such points, and rolls it back.
    pub fn crash_and_roll_back(self, from: &str, every: usize) {
        self.crash_everywhere(from, every, async |mut lab, point| {
            self.roll_back(&mut lab, point.is_multiple_of(3)).await
        });
    }

    /// Kills the run at the point with this text, and continues with `then`.
    pub fn crash_once(self, at: &str, then: impl AsyncFn(Lab) -> Result<(), String>) {
        let point = find_point(&self.undisturbed().points(), at);
        in_virtual_time(async {
            let lab = self.crash_at(point).await;
            self.disturb(&lab).await;
            then(lab).await.unwrap();
        });
    }

    fn crash_everywhere(
        self,
        from: &str,
        every: usize,
        then: impl AsyncFn(Lab, usize) -> Result<(), String> + Sync,
    ) {
        let faults = self.undisturbed();
        let points = faults.points();
        let chosen = choose_points(&faults, find_point(&points, from), every);
        let count = run_schedules(chosen, &points, |point| {
            in_virtual_time(async {
                let lab = self.crash_at(point).await;
                self.disturb(&lab).await;
                then(lab, point).await
            })
        });
        println!("{count} points: {self:?}");
    }

    /// Kills the run at `at`, then its rollback at every `every`th point, and rolls back again.
    pub fn crash_rollback(self, at: &str, every: usize) {
        self.crash_rollback_with(at, every, false);
    }

    /// Does the same with a rollback that `exports` what it loses.
    pub fn crash_rollback_with(self, at: &str, every: usize, exports: bool) {
        let at = find_point(&self.undisturbed().points(), at);
        let prepare = async || {
            let mut lab = self.crash_at(at).await;
            lab.rollback = Some(RollbackOptions::default());
            if lab.world().serving().has_new_led {
                accept_loss(&mut lab, exports);
            }
            lab
        };
        let faults = Arc::new(Faults::count_records());
        in_virtual_time(async {
            let ended = prepare().await.process(&faults).await;
            assert!(is_rolled_back(&ended), "{self:?}: {}", ended.message());
        });
        let points = faults.points();
        let count = run_schedules(choose_points(&faults, 0, every), &points, |point| {
            in_virtual_time(async {
                let mut lab = prepare().await;
                crash(&lab, point).await;
                if lab.state().lost_writes().is_none() {
                    // A file that the journal does not name is not overwritten.
                    let _ = std::fs::remove_file(lab.path("export.snap"));
                }
                self.disturb(&lab).await;
                self.roll_back(&mut lab, exports).await
            })
        });
        println!("{count} points: {self:?}");
    }

    /// Loses the answer to each call that changes something. The run or its resume must finish.
    pub fn lose_each_answer(self) {
        let calls = self.undisturbed().calls();
        run_schedules(0..calls.len(), &calls, |call| {
            in_virtual_time(async {
                let lab = self.lab();
                lab.process(&Arc::new(Faults::lose_call(call, Loss::Answer)))
                    .await;
                self.resume(&lab).await
            })
        });
    }

    /// Panics unless the cluster has the change, and nothing of the run is left.
    pub async fn check_finished(self, lab: &Lab) {
        let mut settings = self.settings_before();
        let keys = lab.world().key_sets.last().unwrap().clone();
        let mut in_secret = keys.shares.clone();
        match self.change {
            Change::Restart => {}
            Change::Version => NEW_VERSION.clone_into(&mut settings.version),
            Change::Seal(kind) => {
                kind.clone_into(&mut settings.seal);
                settings.has_hook = false;
                in_secret.retain(|_| kind == SHAMIR || !self.has_keys_file);
            }
            Change::Keys((threshold, shares)) => {
                assert_eq!(lab.world().key_sets.len(), 2, "not exactly one rotation");
                let found = (keys.threshold, keys.shares.len());
                assert_eq!(found, (threshold as usize, shares as usize));
                assert_eq!(lab.world().shares_of_file(), keys.shares);
                in_secret.truncate(keys.threshold);
                in_secret.retain(|_| self.seal == SHAMIR);
            }
        }
        assert_eq!(lab.world().shares_of_secret(), in_secret);
        assert!(!lab.state().is_rolling_back());
        self.check_end(lab, &settings).await;
    }

    /// Panics unless the cluster is as before the run. Only a return to the snapshot loses writes.
    pub async fn check_rolled_back(self, lab: &Lab) {
        {
            let (world, state) = (lab.world(), lab.state());
            let serving = world.serving();
            assert_eq!(serving.restored.is_some(), serving.has_new_led);
            assert_eq!(state.lost_writes().is_some(), serving.has_new_led);
            if let Some(export) = state.lost_writes().and_then(|it| it.export.as_ref()) {
                let last = Some(export.with_added_extension("last")).filter(|it| it.exists());
                let newest = World::count_saved_writes(last.as_ref().unwrap_or(export));
                assert_eq!(newest, serving.before_return, "a write is in no export");
                assert!(Some(World::count_saved_writes(export)) > serving.restored);
            }
            assert_eq!(world.key_sets.len(), 1, "other shares are in force");
            assert_eq!(world.shares_of_secret(), world.key_sets[0].shares);
            assert!(!serving.key_file.exists(), "unused shares are left");
            assert!(state.is_rolling_back());
            assert_eq!(
                state.outage_started_at().is_some(),
                state.outage_ended_at().is_some()
            );
        }
        self.check_end(lab, &self.settings_before()).await;
    }

    async fn check_end(self, lab: &Lab, settings: &Settings) {
        assert!(lab.state().ended_at().is_some());
        // A disturbance after the last action leaves members that no run opens.
        let was_disturbed = self.meanwhile == Meanwhile::AllRestart;
        if !was_disturbed {
            lab.world().check_serves_with(settings);
        }
        if settings.has_hook || settings.seal != SHAMIR {
            // Members that restart at once come back without an operator (traps 45, 51 and 52).
            self.with(Meanwhile::AllRestart).disturb(lab).await;
        } else {
            lab.world().unseal_all();
        }
        let_settle(lab).await;
        lab.world().check_serves_with(settings);
    }
}

async fn crash(lab: &Lab, point: usize) {
    let faults = Arc::new(Faults::at(point, Fault::Crash));
    let ended = lab.process(&faults).await;
    assert!(matches!(ended, ProcessEnd::Killed), "{}", ended.message());
    let mut world = lab.world();
    world.tick();
    world.audit();
    assert_eq!(world.violations, [""; 0]);
}
