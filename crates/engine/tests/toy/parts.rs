//! A run that switches on a lamp in each step.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use tempfile::TempDir;

use baoctl_checks::context::{Context, DataOrigin, Result};
use baoctl_checks::contract::{
    Action, ActionKind, Command, Evidence, Observation, OldData, Operation, Outcome, Profile,
    Progress, RunKind,
};
use baoctl_core::event::{Answer, ApprovedBy, Fanout, Operator, Question};
use baoctl_core::journal::{self, Armed, Journal, State};
use baoctl_core::model::Impact;
use baoctl_core::model::Remark;
use baoctl_engine::{
    Engine, ExecutionPlan, Interrupt, RollbackOptions, RunOutcome, Safeguards, Step, StepAction,
    StepRange,
};
use baoctl_machine::local::{CreateOptions, LocalPlatform};
use baoctl_testkit::journal::{directory, header};

pub const STEPS: [&str; 3] = ["hall", "kitchen", "attic"];
const BAO: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../.cache/bao/2.6.2/bao");

#[derive(Clone, Copy, PartialEq)]
pub enum Fault {
    HangsBefore,
    HangsAfter,
    DoesNothing,
}

/// The world of the actions. A lamp that is switched twice is off again.
#[derive(Default)]
pub struct Lamps {
    switched: Mutex<Vec<String>>,
    fault: Mutex<Option<(&'static str, Fault)>>,
}

impl Lamps {
    pub fn switched(&self) -> Vec<String> {
        self.switched.lock().unwrap().clone()
    }

    pub fn fail_once(&self, step: &'static str, fault: Fault) {
        *self.fault.lock().unwrap() = Some((step, fault));
    }

    fn switch(&self, lamp: &str) {
        self.switched.lock().unwrap().push(lamp.to_owned());
    }
}

struct SwitchOn {
    lamps: Arc<Lamps>,
    journal: PathBuf,
}

#[async_trait]
impl Action for SwitchOn {
    fn title(&self, ctx: &Context) -> String {
        format!("light the {}", ctx.step)
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(vec![format!("{}: on", ctx.step)])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let switched = self.lamps.switched();
        let count = switched.iter().filter(|it| **it == ctx.step).count();
        Ok(Observation::done_if(count % 2 == 1, "it is on"))
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        let on_disk = journal::read(&self.journal).unwrap();
        assert!(on_disk.action(&ctx.step, 0).unwrap().intents > 0);
        let fault = self
            .lamps
            .fault
            .lock()
            .unwrap()
            .take_if(|it| it.0 == ctx.step);
        let fault = fault.map(|it| it.1);
        if matches!(fault, None | Some(Fault::HangsAfter)) {
            self.lamps.switch(&ctx.step);
        }
        if matches!(fault, Some(Fault::HangsBefore | Fault::HangsAfter)) {
            std::future::pending::<()>().await;
        }
        Ok(Evidence::new("it is on").into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(vec![format!("{}: off", ctx.step)])
    }

    async fn undo(&self, ctx: &Context, _: Armed) -> Result<Remark> {
        self.lamps.switch(&ctx.step);
        Ok("it is off".into())
    }
}

/// An operation without clients.
struct Lighting;

impl Operation for Lighting {
    fn profile(&self) -> &'static Profile {
        const COMMAND: Command = Command::of_request(RunKind::Migrate, "light");
        &Profile {
            purpose: "switches on lamps",
            command: &COMMAND,
            marker: None,
            origin: DataOrigin::Server,
            checks: &[],
            consent: None,
            starts_raft: None,
            old_data: OldData::Kept,
        }
    }

    fn describe_changes(&self, _: &Progress<'_>) -> &'static str {
        "some lamps are on"
    }

    fn announce_rollback(&self, _: &State, _: bool) -> &'static str {
        "the lamps go off"
    }

    fn describe_rollback(&self, _: &State) -> &'static str {
        "the lamps are off"
    }
}

#[async_trait(?Send)]
impl Safeguards for Lighting {
    async fn is_serving(&self, _: &Context) -> Result<bool> {
        Ok(false)
    }

    async fn is_stopped(&self, _: &Context) -> Result<bool> {
        Ok(true)
    }

    async fn has_stayed_sealed(&self, _: &Context) -> Result<bool> {
        Ok(true)
    }

    async fn warn_of_outage(&self, _: &Context, _: Option<f64>) -> Option<String> {
        None
    }

    async fn roll_back(
        &self,
        engine: &Engine<'_>,
        _: &RollbackOptions,
    ) -> baoctl_engine::Result<RunOutcome> {
        roll_back(engine).await;
        Ok(RunOutcome::RolledBack)
    }
}

pub async fn roll_back(engine: &Engine<'_>) {
    engine
        .record_empty_rollback(&RollbackOptions::default())
        .unwrap();
    engine
        .undo_actions(&engine.actions_to_undo())
        .await
        .unwrap();
    engine.finish_rollback().await.unwrap();
}

struct FixedAnswer(Answer);

#[async_trait]
impl Operator for FixedAnswer {
    async fn ask(&self, _: &Question) -> Answer {
        self.0
    }
}

pub fn answer(always: Answer) -> Arc<dyn Operator> {
    Arc::new(FixedAnswer(always))
}

/// What outlasts a process: the lamps and the journal.
pub struct Room {
    pub lamps: Arc<Lamps>,
    plan: ExecutionPlan,
    platform: Arc<LocalPlatform>,
    journal: PathBuf,
    _directory: TempDir,
}

impl Room {
    pub fn new() -> Self {
        let ((directory, journal), lamps) = (directory(), Arc::<Lamps>::default());
        drop(Journal::create(&journal, header()).unwrap());
        let step = |id: &str| {
            let action = SwitchOn {
                lamps: lamps.clone(),
                journal: journal.clone(),
            };
            let kind = ActionKind::new("switch-on", Impact::Change);
            Step {
                id: id.to_owned(),
                title: format!("Light the {id}"),
                rollback: "always".to_owned(),
                manual: Vec::new(),
                actions: vec![StepAction::new(id, 0, kind, Box::new(action))],
            }
        };
        let work = directory.path().join("work");
        let platform = LocalPlatform::create(&work, Path::new(BAO), CreateOptions::default());
        Self {
            plan: ExecutionPlan::new("lamps", STEPS.map(step).into(), &Lighting),
            platform: Arc::new(platform.unwrap()),
            lamps,
            journal,
            _directory: directory,
        }
    }

    /// Returns the engine of a new process, which approves each step.
    pub fn start(&self) -> Engine<'_> {
        let observer = Arc::new(Fanout::default());
        Engine {
            plan: &self.plan,
            range: StepRange::default(),
            ctx: Context::new(self.platform.clone(), observer.clone(), header().run, 1),
            journal: Some(Arc::new(Mutex::new(Journal::open(&self.journal).unwrap()))),
            replicator: None,
            safeguards: &Lighting,
            observer,
            operator: answer(Answer::Approved(ApprovedBy::Rehearsal)),
            answers: baoctl_engine::GivenAnswers::default(),
            interrupt: Interrupt::default(),
            confirmation_name: "lamps".to_owned(),
            version: "0.0.0",
        }
    }
}
