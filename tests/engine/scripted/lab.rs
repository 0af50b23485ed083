//! Runs the program against the simulated cluster, one process after another.

use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use baoctl::session::{OpenTarget, RunCommand, RunIo, RunOptions, RunSession, TargetFlags};
use baoctl_actions::runbook::Loaded;
use baoctl_checks::context::{
    EntryComparison, Fact, LostData, Request, SnapshotSource, StoppedCluster,
};
use baoctl_core::event::{Answer, ApprovedBy, Confirmation, Event, Observer, Operator, Question};
use baoctl_core::journal::{self, Journal, JournalCopy, Record, State};
use baoctl_core::model::{Mode, StorageKind};
use baoctl_engine::{JournalReplicator, RollbackOptions, RunOutcome, StepRange};
use baoctl_platform::{Platform, SecretName};
use futures_util::FutureExt;
use jiff::SignedDuration;
use secrecy::ExposeSecret;

use super::faults::{Faults, Killed};
use super::node::WorldHandle;
use super::platform::ScriptedPlatform;
use super::world::{ALL_MEMBERS, BACKUP_JOB, KeySet, MEMBERS, NEW_SECRET, SCRATCH, World};
use super::{data_dir, native};
use baoctl_checks::context::RunInputs;

/// The end of one process.
pub enum ProcessEnd {
    Killed,
    Returned(baoctl_engine::Result<RunOutcome>),
}

impl ProcessEnd {
    pub fn is_finished(&self) -> bool {
        matches!(self, Self::Returned(Ok(RunOutcome::Finished)))
    }

    pub fn message(&self) -> String {
        match self {
            Self::Killed => "killed".to_owned(),
            Self::Returned(Ok(end)) => format!("{end:?}"),
            Self::Returned(Err(error)) => error.to_string(),
        }
    }
}

/// The questions that the operator agrees to.
#[derive(Clone)]
pub enum Consent {
    Always,
    /// All, by flags in a pipeline: a failure in the outage rolls back.
    InPipeline,
    /// All, and the run may wait for an answer.
    AtTerminal,
    /// All up to the outage, and none after it: the operator has left the terminal.
    UntilOutage,
    /// All but those of this step.
    NotTo(&'static str),
    /// All but those of this step that need a typed name.
    NotToTyped(&'static str),
    /// All but the one about clearing the leftovers of a failed try.
    NotToRedo,
}

/// Threshold and number of the source's shares.
pub type Shares = (u32, u32);

/// A simulated cluster with a run.
#[allow(clippy::struct_excessive_bools)] // Each is a flag of its own.
pub struct Lab {
    directory: tempfile::TempDir,
    loaded: Loaded,
    pub world: Arc<Mutex<World>>,
    /// Another release, whose data moves to this one.
    pub source: Option<Arc<Mutex<World>>>,
    pub range: StepRange,
    pub consent: Consent,
    /// The journal copy in the cluster.
    pub copy: Option<Arc<dyn JournalCopy>>,
    /// Roll back with these options instead of running.
    pub rollback: Option<RollbackOptions>,
    /// That rollback has `--keep-writes`.
    pub keeps_writes: bool,
    /// Remove the leftovers of the run.
    pub cleanup: bool,
    /// Allow the run to leave the source's data behind.
    pub lose_data: bool,
    /// The operator's file with the keys.
    pub keys_file: Option<PathBuf>,
    /// The snapshot that is restored in place of a source's data.
    pub snapshot: Option<SnapshotSource>,
    /// The change of a cluster on Raft.
    pub request: Option<Request>,
    /// The arguments that only one command has.
    pub inputs: RunInputs,
    /// Every question of every process.
    pub questions: Arc<Mutex<Vec<Question>>>,
    /// Every event of every process, as kind and action.
    pub events: Arc<Mutex<Vec<String>>>,
}

impl Lab {
    pub fn new(runbook: &str, (threshold, shares): Shares) -> Self {
        // Each record of a journal is synced, which costs nothing in memory.
        let directory = tempfile::tempdir_in("/dev/shm")
            .or_else(|_| tempfile::tempdir())
            .unwrap();
        std::fs::create_dir(directory.path().join("run")).unwrap();
        let world = World::new(directory.path(), shares, threshold);
        Self {
            directory,
            loaded: Loaded::resolve(runbook).unwrap(),
            world: Arc::new(Mutex::new(world)),
            source: None,
            range: StepRange::default(),
            consent: Consent::Always,
            copy: None,
            rollback: None,
            keeps_writes: false,
            cleanup: false,
            lose_data: true,
            keys_file: None,
            snapshot: None,
            request: None,
            inputs: RunInputs::default(),
            questions: Arc::default(),
            events: Arc::default(),
        }
    }

    /// Creates a lab whose Raft cluster was lost, with its snapshot.
    pub fn lost() -> Self {
        Self::lost_for("restore-direct")
    }

    /// Creates such a lab in which a temporary cluster restores the snapshot.
    pub fn lost_with_temporary_cluster() -> Self {
        Self::lost_for("restore-snapshot")
    }

    fn lost_for(runbook: &str) -> Self {
        let mut lab = Self::new(runbook, (1, 1));
        *lab.world() = World::lost(lab.directory.path());
        let path = lab.path("nightly.snap");
        native::pack(&lab.lost_entries(), &path);
        lab.snapshot = Some(SnapshotSource {
            path,
            cluster_id: None,
        });
        lab
    }

    /// Creates a lab with one voter on Raft, which gets more members.
    pub fn on_raft() -> Self {
        let lab = Self::new("scale", (1, 1));
        lab.world().serve_from_raft();
        lab
    }

    /// Creates a lab with an empty release beside a source.
    pub fn beside_source() -> Self {
        let mut lab = Self::new("migrate-vault", (1, 1));
        *lab.world() = World::empty(lab.directory.path());
        let source = World::new(&lab.path("source"), 1, 1);
        lab.source = Some(Arc::new(Mutex::new(source)));
        lab
    }

    /// Creates a lab with an empty release beside a cluster on Raft.
    pub fn beside_cluster() -> Self {
        let lab = Self::beside_source();
        *lab.world() = World::lost(lab.directory.path());
        lab.source().serve_from_all();
        lab
    }

    /// Returns the other release, whose data moves to this one.
    pub fn source(&self) -> std::sync::MutexGuard<'_, World> {
        self.source.as_ref().unwrap().lock().unwrap()
    }

    /// True if the source is not a member of the target.
    fn is_source_apart(&self) -> bool {
        self.snapshot.is_some() || self.source.is_some()
    }

    pub fn lost_entries(&self) -> data_dir::Entries {
        native::entries(&self.world().key_set("old"))
    }

    pub fn world(&self) -> std::sync::MutexGuard<'_, World> {
        self.world.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn journal_path(&self) -> PathBuf {
        self.directory.path().join("run/journal.jsonl")
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Returns the file with the data of the cluster that the run stopped.
    pub fn saved_cluster(&self) -> PathBuf {
        let stopped = self.state().fact(StoppedCluster::NAME).unwrap().clone();
        let stopped: StoppedCluster = serde_json::from_value(stopped).unwrap();
        stopped.snapshot.unwrap()
    }

    /// Writes a file for `--keys-file`.
    pub fn write_keys(&self, keys: &KeySet) -> PathBuf {
        let file = self.path(&format!("{}.json", keys.name));
        let text = serde_json::json!({"unseal_keys_b64": keys.shares, "root_token": keys.token});
        std::fs::write(&file, text.to_string()).unwrap();
        file
    }

    pub fn state(&self) -> State {
        journal::read(&self.journal_path()).unwrap()
    }

    pub fn records(&self) -> Vec<Record> {
        let records = journal::records(&self.journal_path()).unwrap();
        records.into_iter().map(|(_, record)| record).collect()
    }

    /// Rewrites the journal as if an action had found something else.
    pub fn rewrite_journal(&self, from: &str, to: &str) {
        let mut changed = 0;
        let mut records = self.records().into_iter().map(|record| {
            let text = serde_json::to_string(&record).unwrap();
            changed += text.matches(from).count();
            serde_json::from_str(&text.replace(from, to)).unwrap()
        });
        let Some(Record::Started(header)) = records.next() else {
            panic!("a journal begins with a start");
        };
        std::fs::remove_file(self.journal_path()).unwrap();
        let mut journal = Journal::create(&self.journal_path(), header).unwrap();
        for record in records {
            journal.append(record).unwrap();
        }
        assert!(changed > 0, "no `{from}` in the journal");
    }

    pub fn questions(&self) -> Vec<Question> {
        self.questions.lock().unwrap().clone()
    }

    pub fn events(&self) -> Vec<String> {
        self.events.lock().unwrap().clone()
    }

    /// Follows the runbook that a journal has recorded.
    pub fn following(mut self, journal: &std::path::Path) -> Self {
        let state = journal::read(journal).unwrap();
        self.loaded = Loaded::recorded(state.runbook().unwrap()).unwrap();
        self
    }

    /// Follows the runbook with another number of voters.
    pub fn with_voters(mut self, voters: u32) -> Self {
        self.loaded = self.loaded.with_voters(voters).unwrap();
        self
    }

    /// Returns the members that exist after the run.
    pub fn members(&self) -> &'static [&'static str] {
        &ALL_MEMBERS[..self.loaded.runbook.replicas as usize]
    }

    /// Runs only the steps from `from` to `until`.
    pub fn ranged(mut self, from: Option<&str>, until: Option<&str>) -> Self {
        self.range = StepRange {
            from: from.map(str::to_owned),
            until: until.map(str::to_owned),
        };
        self
    }

    /// Runs one process, which starts or resumes the run.
    pub async fn process(&self, faults: &Arc<Faults>) -> ProcessEnd {
        match AssertUnwindSafe(self.run(faults)).catch_unwind().await {
            Ok(ended) => ProcessEnd::Returned(ended),
            Err(thrown) if thrown.is::<Killed>() => ProcessEnd::Killed,
            Err(thrown) => std::panic::resume_unwind(thrown),
        }
    }

    async fn run(&self, faults: &Arc<Faults>) -> baoctl_engine::Result<RunOutcome> {
        let target = self.target(faults);
        faults.watch(&target.journal);
        faults.point("before the journal is opened");
        let mut session = match Journal::open(&target.journal) {
            Ok(journal) => {
                if let Some(outcome) = self.earlier_outcome(journal.state()) {
                    return Ok(outcome);
                }
                let (runbook, options) = (self.loaded.clone(), self.options());
                RunSession::reopen(target, journal, runbook, self.command(), options)?
            }
            Err(journal::Error::Missing { .. }) => {
                let mut session = self.session(target, Mode::Live);
                session.create_journal()?;
                session.command = self.command();
                session
            }
            Err(error) => return Err(error.into()),
        };
        faults.point("after the journal is opened");
        if self.keeps_writes {
            session.keep_writes();
        }
        session.replicator = self.copy.clone().map(JournalReplicator::new);
        let plan = session.create_plan();
        let mut engine = session.create_engine(&plan, &self.io(faults));
        let (record, points) = (engine.ctx.marker.clone(), faults.clone());
        engine.ctx.marker = Arc::new(move |mark| {
            points.point(format!("before the mark {mark:?}"));
            record(mark)?;
            points.point(format!("after the mark {mark:?}"));
            Ok(())
        });
        let outcome = session.carry_out(&mut engine).await?;
        faults.point("at the end");
        Ok(outcome)
    }

    /// Runs without a journal.
    pub async fn dry_run(&self, faults: &Arc<Faults>) -> baoctl_engine::Result<RunOutcome> {
        let session = self.session(self.target(faults), Mode::DryRun);
        let plan = session.create_plan();
        let mut engine = session.create_engine(&plan, &self.io(faults));
        session.carry_out(&mut engine).await
    }

    /// Returns the outcome of an ended run: its command has nothing left to do.
    fn earlier_outcome(&self, state: &State) -> Option<RunOutcome> {
        state.ended_at()?;
        match self.command() {
            RunCommand::Resume => Some(RunOutcome::Finished),
            RunCommand::RollBack(_) if state.is_rolling_back() => Some(RunOutcome::RolledBack),
            RunCommand::RollBack(_) | RunCommand::CleanUp { .. } | RunCommand::Land(_) => None,
        }
    }

    fn command(&self) -> RunCommand {
        match &self.rollback {
            _ if self.cleanup => RunCommand::CleanUp {
                dry_run: false,
                grace: SignedDuration::ZERO,
            },
            Some(options) => RunCommand::RollBack(options.clone()),
            None => RunCommand::Resume,
        }
    }

    fn options(&self) -> RunOptions {
        let mut inputs = RunInputs {
            keys_file: self.keys_file.clone(),
            snapshot: self.snapshot.clone(),
            request: self.request.clone(),
            lose_data: self.lose_data,
            take_services: true,
            ..self.inputs.clone()
        };
        // New shares go to a temporary directory, and the scripted mounts have no real types.
        if self.source.is_some() || self.loaded.runbook.name == "rotate-keys" {
            inputs.accepted = vec!["keys-out".to_owned(), "server-plugins".to_owned()];
        }
        RunOptions {
            range: self.range.clone(),
            ..inputs.into()
        }
    }

    fn session(&self, target: OpenTarget, mode: Mode) -> RunSession {
        RunSession::new(target, self.loaded.clone(), mode, self.options())
    }

    fn target(&self, faults: &Arc<Faults>) -> OpenTarget {
        let mut target = OpenTarget::new(self.platform(faults), TargetFlags::default());
        target.source = self.source.as_ref().map(|world| {
            Arc::new(ScriptedPlatform {
                run_dir: self.path("run"),
                members: world.lock().unwrap().release.replicas as usize,
                handle: handle_of(world, faults),
                secrets: Some(handle_of(&self.world, faults)),
            }) as Arc<dyn Platform>
        });
        target
    }

    pub fn platform(&self, faults: &Arc<Faults>) -> Arc<dyn Platform> {
        Arc::new(ScriptedPlatform {
            run_dir: self.directory.path().join("run"),
            members: self.members().len(),
            handle: handle_of(&self.world, faults),
            secrets: None,
        })
    }

    fn io(&self, faults: &Arc<Faults>) -> RunIo {
        RunIo {
            observer: Arc::new(EventRecorder {
                faults: faults.clone(),
                events: self.events.clone(),
            }),
            operator: Arc::new(ScriptedOperator {
                consent: self.consent.clone(),
                questions: self.questions.clone(),
            }),
            interrupt: faults.interrupt.clone(),
        }
    }

    /// Panics unless the cluster and the journal are as after an undisturbed run.
    pub fn check(&self) {
        self.check_source();
        let entries = match (&self.snapshot, &self.source) {
            (Some(_), _) => self.lost_entries(),
            (None, Some(source)) => {
                let source = source.lock().unwrap();
                let is_stopped = |name: &&str| source.server(name).is_none();
                assert!(MEMBERS.iter().all(is_stopped), "the source runs");
                assert_eq!(source.route.as_deref(), Some("openbao"));
                let lock = data_dir::file_of(&source.data, data_dir::MIGRATION);
                assert_eq!(lock.exists(), source.source != StorageKind::Raft);
                source.newest_entries()
            }
            (None, None) => self.world().data_entries(),
        };
        let mut world = self.world();
        world.tick();
        let reseeded = self.loaded.runbook.name == "reseed";
        let scaled = world.source == StorageKind::Raft;
        assert_eq!(world.release.storage, StorageKind::Raft);
        let members = self.members();
        assert_eq!(world.release.replicas as usize, members.len());
        let (keys, expected) = if reseeded {
            let keys = world.key_sets.last().unwrap().clone();
            (keys.clone(), data_dir::fresh(&keys.name))
        } else {
            (world.key_set("old"), entries)
        };
        let expected = data_dir::essence(&expected);
        for name in members {
            let server = world.server(name).unwrap();
            assert_eq!(server.storage, StorageKind::Raft, "{name}");
            assert_eq!(server.open.as_ref(), Some(&keys.name), "{name}");
            let group = world.group_of(name).unwrap();
            assert!(group.votes(name), "{name} does not vote");
            let watch = group.watches_for().as_secs();
            assert_eq!((group.peers.len(), watch), (members.len(), 10));
            assert_eq!(world.group_id(name), world.group_id(MEMBERS[0]));
            let files = world.member(name).raft.as_ref().unwrap();
            assert_eq!(data_dir::essence(&files.entries), expected, "{name}");
        }
        assert!(MEMBERS.iter().any(|name| world.is_active(name)));
        let unseal = &world.secrets[&SecretName::Unseal];
        assert_eq!(unseal["unseal-key"].expose_secret(), keys.shares.join("\n"));
        let token = unseal.get("root-token").map(ExposeSecret::expose_secret);
        assert!(token.map_or(world.auto_seal, |it| it == keys.token));
        if reseeded {
            // The old key allows a rollback, and the new one has a second copy.
            assert_eq!(world.secrets.len(), 3);
            assert!(world.knows("old"));
            assert_eq!(world.jobs.len(), 2);
        } else {
            // The stashed copy has the only key of the other cluster.
            let kept = 1 + usize::from(world.replaced);
            assert_eq!(world.secrets.len(), kept, "a Secret of the run is left");
            // The log of a failed one is still needed.
            assert_eq!(world.jobs.is_empty(), !world.job_fails, "a Job is left");
            let backups = usize::from(!self.is_source_apart() && !scaled);
            assert_eq!(world.created_jobs, vec![BACKUP_JOB; backups]);
        }
        assert_eq!(world.job.suspended, None, "a job is left suspended");
        assert_eq!(world.route, None, "clients do not reach every member");
        assert!(reseeded || !world.has_refused_tokens, "clients got 403");
        assert!(!world.is_closed, "the Service is left closed");
        assert!(!world.tests_network, "a network test is left");
        assert!(!world.members.contains_key(SCRATCH), "scratch is left");
        let migrating = world.members.values().any(|member| member.migrating);
        assert!(!migrating, "half of a migration is left");
        let lock = data_dir::file_of(&world.data, data_dir::MIGRATION).exists();
        assert_ne!(lock, self.is_source_apart() || scaled);

        if world.replaced {
            let saved = data_dir::unpack(&self.saved_cluster()).unwrap();
            assert!(saved.contains_key(NEW_SECRET), "{:?}", saved.keys());
            assert!(world.knows(&world.key_sets[1].name));
        }
        let state = self.state();
        assert!(state.ended_at().is_some());
        let outage = (state.outage_started_at(), state.outage_ended_at());
        if self.snapshot.is_none() && !world.upgraded && !scaled {
            assert!(outage.0.is_some() && outage.1.is_some());
        } else {
            assert_eq!(outage, (None, None), "no outage was needed");
        }
        assert_eq!(state.open_intents().count(), 0);
        if reseeded {
            let lost: LostData =
                serde_json::from_value(state.fact(LostData::NAME).unwrap().clone()).unwrap();
            let listed = std::fs::read_to_string(lost.file).unwrap();
            assert!(listed.contains("mount kv/\n"), "{listed}");
            assert!(listed.contains("kv/metadata/one\n"), "{listed}");
            return;
        }
        assert!(state.fact("exact-copy").is_some() || token.is_some());
        if token.is_none() {
            return;
        }
        let compared: EntryComparison =
            serde_json::from_value(state.fact(EntryComparison::NAME).unwrap().clone()).unwrap();
        let answering = if world.standbys_redirect {
            1
        } else {
            members.len()
        };
        assert_eq!(compared.by_voter.len(), answering);
    }

    /// Panics unless only the source serves, from its old storage.
    pub fn check_rolled_back(&self) {
        self.check_source();
        let mut world = self.world();
        world.tick();
        if let Some(source) = &self.source {
            let source = source.lock().unwrap();
            assert!(source.is_served(), "the source does not serve");
            assert_eq!(source.route, None, "clients do not reach the source");
            assert!(!data_dir::file_of(&source.data, data_dir::MIGRATION).exists());
        }
        let before = if world.replaced {
            StorageKind::Raft
        } else {
            world.source
        };
        assert_eq!(world.release.storage, before);
        if world.replaced {
            let first = world.server(MEMBERS[0]).unwrap();
            assert_ne!(first.open.as_deref(), Some("old"));
            let files = world.member_mut(MEMBERS[0]).raft.take().unwrap();
            assert!(files.entries.contains_key(NEW_SECRET));
        } else if self.is_source_apart() || world.upgraded {
            assert!(world.server(MEMBERS[0]).is_none());
        } else {
            let source = world.server(MEMBERS[0]).unwrap();
            assert_eq!(source.storage, world.source);
            assert_eq!(source.open.as_deref(), Some("old"));
        }
        assert!(MEMBERS[1..].iter().all(|name| world.server(name).is_none()));
        for name in MEMBERS {
            let holds_raft = world.members.get(name).is_some_and(|it| it.raft.is_some());
            let served_from_raft = world.source == StorageKind::Raft && name == MEMBERS[0];
            assert_eq!(holds_raft, served_from_raft, "raft files of {name}");
        }
        assert_eq!(world.job.suspended, None, "a job is left suspended");
        assert_eq!(world.route, None, "clients do not reach every member");
        assert!(!world.is_closed, "the Service is left closed");
        assert!(!world.tests_network, "a network test is left");
        assert_eq!(world.ports_opened_by, None, "the policy of the run is left");
        assert!(!world.members.contains_key(SCRATCH), "scratch is left");
        let migrating = world.members.values().any(|member| member.migrating);
        assert!(!migrating, "half of a migration is left");
        assert!(!data_dir::file_of(&world.data, data_dir::MIGRATION).exists());
        let unseal = &world.secrets[&SecretName::Unseal]["unseal-key"];
        let keys = if world.replaced {
            &world.key_sets[1]
        } else {
            &world.key_sets[0]
        };
        assert_eq!(unseal.expose_secret(), keys.shares.join("\n"));
        let state = self.state();
        // Only these keys open the Raft files that were moved aside.
        let kept = usize::from(state.count_intents("store-keys") > 0);
        assert_eq!(world.secrets.len(), 1 + kept, "a Secret of the run is left");
        assert_eq!(world.jobs.len(), 0, "a Job is left that acts on the source");
        assert!(state.is_rolling_back() && state.ended_at().is_some());
        let is_requested = state.rollback_reason().starts_with("requested by ");
        assert_eq!(is_requested, !matches!(self.consent, Consent::UntilOutage));
        assert_eq!(
            state.outage_started_at().is_some(),
            state.outage_ended_at().is_some()
        );
    }

    /// Panics unless all leftovers of the run are removed, and nothing else.
    pub fn check_cleaned_up(&self) {
        let mut world = self.world();
        world.tick();
        assert_eq!(world.violations, [""; 0]);
        let left: Vec<_> = data_dir::digests(&world.data).into_keys().collect();
        // A source in another release has the lock on its own volume.
        let lock = self.source.is_none().then_some("core/_migration");
        assert_eq!(left, lock.as_slice());
        for name in MEMBERS {
            assert!(world.server(name).unwrap().open.is_some());
            assert_eq!(world.member(name).aside.len(), 0, "{name}");
        }
        assert_eq!(world.secrets.len(), 1, "a Secret of the run is left");
        let state = self.state();
        assert!(state.is_cleaning_up() && state.ended_at().is_some());
        for name in ["backup.tar", "final.tar", "final.snap", "final.manifest"] {
            assert!(!self.path("run").join(name).exists(), "{name}");
        }
    }

    /// Panics unless the source is intact and no dangerous call was made.
    pub fn check_source(&self) {
        let world = self.world();
        assert_eq!(world.violations, [""; 0]);
        assert!(
            world.data_is_unchanged(),
            "the source's data directory has changed"
        );
        if let Some(source) = &self.source {
            let source = source.lock().unwrap();
            assert_eq!(source.violations, [""; 0]);
            assert!(source.data_is_unchanged(), "the source's data has changed");
            let open = |name: &&str| {
                world
                    .server(name)
                    .is_some_and(|it| it.open == Some("old".to_owned()))
            };
            let both = source.is_served() && MEMBERS.iter().any(open);
            assert!(!both, "two releases serve the same data");
        }
    }
}

fn handle_of(world: &Arc<Mutex<World>>, faults: &Arc<Faults>) -> WorldHandle {
    WorldHandle {
        world: world.clone(),
        faults: faults.clone(),
    }
}

/// Runs a test in virtual time.
pub fn in_virtual_time<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap()
        .block_on(work)
}

struct EventRecorder {
    faults: Arc<Faults>,
    events: Arc<Mutex<Vec<String>>>,
}

impl Observer for EventRecorder {
    fn observe(&self, event: &Event) {
        let what = match event {
            // These come as often as time allows, and nothing happens between two of them.
            Event::Progress { .. } | Event::Waiting { .. } | Event::Check(_)
            // This comes from another thread, which cannot end the program.
            | Event::Output { .. } => return,
            Event::StepStarted { step, .. } => format!("step started: {step}"),
            Event::StepFinished { step, .. } => format!("step finished: {step}"),
            Event::ActionStarted { action, .. } => format!("started: {action}"),
            Event::Calls { action, .. } => format!("calls: {action}"),
            Event::ActionFinished { action, status, .. } => {
                format!("finished: {action}: {status:?}")
            }
            Event::Retry { action, .. } => format!("retry: {action}"),
            Event::Rewound { to, .. } => format!("rewound to {to}"),
            Event::Note { message, .. } => format!("note: {message}"),
            other => format!("{other:?}"),
        };
        self.events.lock().unwrap().push(what.clone());
        self.faults.point(format!("event {what}"));
    }
}

/// Records the questions and answers them.
struct ScriptedOperator {
    consent: Consent,
    questions: Arc<Mutex<Vec<Question>>>,
}

#[async_trait]
impl Operator for ScriptedOperator {
    async fn ask(&self, question: &Question) -> Answer {
        let is_typed = |it: &Question| matches!(it.confirmation, Confirmation::TypeName(_));
        let has_consent = self.questions.lock().unwrap().iter().any(is_typed);
        self.questions.lock().unwrap().push(question.clone());
        match self.consent {
            Consent::UntilOutage if has_consent => std::future::pending().await,
            Consent::NotTo(step) if step == question.step => Answer::Declined,
            Consent::NotToTyped(step) if step == question.step => match question.confirmation {
                Confirmation::TypeName(_) => Answer::Declined,
                _ => Answer::Approved(ApprovedBy::Person),
            },
            Consent::NotToRedo if question.text.contains("after an earlier try") => {
                assert_eq!(
                    question.confirmation,
                    Confirmation::TypeName("vault".to_owned())
                );
                Answer::Declined
            }
            _ => Answer::Approved(ApprovedBy::Person),
        }
    }

    fn can_wait(&self) -> bool {
        matches!(self.consent, Consent::AtTerminal | Consent::UntilOutage)
    }

    fn wants_rollback_on_failure(&self) -> bool {
        matches!(self.consent, Consent::InPipeline)
    }
}
