//! The context that actions and checks get from their run.

use std::collections::{BTreeMap, HashSet};
use std::future::Future;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use jiff::Timestamp;
use serde_json::Value;
use tokio::time::Instant;
use uuid::Uuid;

use super::facts::decode_fact;
use super::kept_writes::KeptWrites;
use super::keys::Keys;
use super::{
    CheckGroup, DataOrigin, Error, Fact, Interrupt, OtherCluster, Result, RunInputs,
    SnapshotSource, Source,
};
use baoctl_bao::Node;
use baoctl_core::event::{Event, Level, Observer};
use baoctl_core::journal::{ActionState, Mark, State};
use baoctl_core::model::{SharedMeter, SilentMeter};
use baoctl_platform::Platform;

/// Records a [`Mark`] in the journal of the run.
pub type Marker = Arc<dyn Fn(Mark) -> std::result::Result<(), String> + Send + Sync>;

/// Waits until the journal copy in the cluster has every record so far, and this process still owns
/// the run.
pub type CopyWaiter =
    Arc<dyn Fn() -> BoxFuture<'static, std::result::Result<(), String>> + Send + Sync>;

/// The longest time without the platform's API that a run waits for.
pub const API_LIMIT: Duration = Duration::from_mins(2);

/// Treatment of child namespaces by a runbook.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChildNamespaces {
    /// It copies them unchanged. The server would panic, so the run is refused.
    Broken,
    /// It gives their tables the form that Raft has.
    Moved,
    /// It does not migrate the source's data.
    LeftBehind,
}

/// Kinds of action that bring the source's data into the new cluster.
pub const DATA_ACTIONS: [&str; 3] = ["restore", "operator-migrate", "write-store"];

/// The file in the run's directory with the snapshot that was converted from a data directory.
pub const CONVERTED_DIRECTORY: &str = "directory.snap";

/// The start of the name of a snapshot in the run directory that came from a pipe or an archive.
pub const KEPT_INPUT: &str = "unpacked-input-";

/// The file in the run's directory with a snapshot of the cluster, while it is read.
pub const CLUSTER_SNAPSHOT: &str = "cluster.snap";

/// The kind of action that makes an initialised cluster permanent, with new keys.
pub const STORE_KEYS: &str = "store-keys";

/// The kind of action that adds members to a cluster with its data.
pub const ADD_MEMBERS: &str = "add-members";
/// The kind of action that makes a server a member of an existing cluster.
pub const JOIN_CLUSTER: &str = "join-cluster";

/// The context that actions and checks get from their run.
#[derive(Clone)]
pub struct Context {
    /// The platform of the target.
    pub platform: Arc<dyn Platform>,
    /// The platform of the source, if its data moves to another release.
    pub source: Option<Arc<dyn Platform>>,
    /// The run's id. It labels everything that the run creates.
    pub run: Uuid,
    /// Number of voters at the end of the runbook.
    pub replicas: u32,
    /// Keys that the operator gave to this process only.
    pub keys_given: Option<Keys>,
    /// The token of the operator's shell, for keys that have none.
    pub cli_token: Option<baoctl_bao::CliToken>,
    /// The directory of the runbook and its programs.
    pub directory: PathBuf,
    /// The running action's step.
    pub step: String,
    /// The running action's index in the step, from 0.
    pub action_index: usize,
    /// The runbook's treatment of child namespaces.
    pub children: ChildNamespaces,
    /// True if the runbook stops another cluster that has taken the source's place.
    pub stops_other_cluster: bool,
    /// Where the operation takes the data from, before preflight has observed that.
    pub planned_origin: DataOrigin,
    /// The preflight checks of the operation.
    pub checks: &'static [CheckGroup],
    /// The kinds of action in the runbook.
    pub kinds: Vec<&'static str>,
    /// The state of the run when the action began; empty without a journal.
    pub state: Arc<State>,
    /// Facts that are not in `state` yet, or never will be in a dry run.
    pub facts: Arc<Mutex<BTreeMap<String, Value>>>,
    /// Shows the progress of the running action.
    pub meter: SharedMeter,
    /// Receives checks and notes.
    pub observer: Arc<dyn Observer>,
    /// Writes marks.
    pub marker: Marker,
    /// Waits for the journal copy; `None` for a run without one.
    pub wait_for_copy: Option<CopyWaiter>,
    /// The inputs of the run.
    pub inputs: Box<RunInputs>,
    /// Set in a rollback that keeps the writes of clients.
    pub kept_writes: Option<KeptWrites>,
    /// The signals so far. An action that only watches may end at the first one.
    pub interrupt: Interrupt,
}

/// One observation of an awaited condition.
pub enum Readiness<T> {
    /// The condition holds.
    Ready(T),
    /// The condition does not hold yet. The text is the last observation.
    NotYet(String),
}

impl<T> Readiness<T> {
    /// Returns `Ready` with the value if the condition holds, else `NotYet` with what was seen.
    pub fn ready_if(holds: bool, value: T, seen: impl Into<String>) -> Self {
        if holds {
            Self::Ready(value)
        } else {
            Self::NotYet(seen.into())
        }
    }
}

impl Context {
    /// Creates the context of a run without a journal: a check or a dry run.
    pub fn new(
        platform: Arc<dyn Platform>,
        observer: Arc<dyn Observer>,
        run: Uuid,
        replicas: u32,
    ) -> Self {
        Self {
            platform,
            source: None,
            run,
            replicas,
            keys_given: None,
            cli_token: None,
            directory: PathBuf::new(),
            step: String::new(),
            action_index: 0,
            children: ChildNamespaces::Broken,
            stops_other_cluster: false,
            planned_origin: DataOrigin::Server,
            checks: &[
                CheckGroup::Platform,
                CheckGroup::Repository,
                CheckGroup::Source,
            ],
            kinds: Vec::new(),
            state: Arc::default(),
            facts: Arc::default(),
            meter: Arc::new(SilentMeter),
            observer,
            marker: Arc::new(|_| Ok(())),
            wait_for_copy: None,
            inputs: Box::default(),
            kept_writes: None,
            interrupt: Interrupt::default(),
        }
    }

    /// True if the runbook has this kind of action.
    pub fn has_action(&self, kind: &str) -> bool {
        self.kinds.contains(&kind)
    }

    /// Returns an action of this kind that the journal has, with its step.
    pub fn find_action(&self, kind: &str) -> Option<(&String, &ActionState)> {
        let found = self.state.actions().iter().find(|it| it.1.kind == kind);
        found.map(|((step, _), action)| (step, action))
    }

    /// False if a stashed key can only be that of an earlier run, and of its old data.
    pub(crate) fn uses_stash(&self) -> bool {
        self.planned_origin != DataOrigin::Cluster || self.has_action("stash-unseal-key")
    }

    /// Counts earlier intents of the running action whose effect is unknown.
    ///
    /// A rewind resets it to 0.
    pub fn earlier_intents(&self) -> u32 {
        let action = self.state.action(&self.step, self.action_index);
        action.map_or(0, |action| action.open_intents)
    }

    /// True if the source's data was sent to the new cluster, or may have been, or was there before.
    ///
    /// From then on only the old key opens the cluster. A rewind resets it.
    pub fn has_sent_data(&self) -> bool {
        let mut actions = self.state.actions().values();
        let is_sent = |kind: &str| DATA_ACTIONS.contains(&kind);
        self.origin() == DataOrigin::Cluster
            || actions.any(|it| is_sent(&it.kind) && it.has_started())
    }

    /// True if the new cluster is permanent: its own keys are stored, or may be.
    pub fn has_stored_keys(&self) -> bool {
        self.state.count_intents(STORE_KEYS) > 0
    }

    /// True if the members on Raft hold no data that must be kept.
    pub fn is_temporary_cluster(&self) -> bool {
        !self.has_sent_data() && !self.has_stored_keys()
    }

    /// Returns the cluster that had taken the place of the source's server, if there was one.
    pub fn other_cluster(&self) -> Option<OtherCluster> {
        self.find::<Source>()?.other_cluster
    }

    /// Returns this context on the platform of the source, which may be another release.
    #[must_use]
    pub fn of_source(&self) -> Self {
        let mut ctx = self.clone();
        ctx.platform = self.source.clone().unwrap_or(ctx.platform);
        ctx
    }

    /// Returns the snapshot that the operator named.
    pub fn given_snapshot(&self) -> Result<&SnapshotSource> {
        let named = self.inputs.snapshot.as_ref();
        named.ok_or_else(|| Error::refused("no snapshot is named: use `baoctl restore FILE`"))
    }

    /// Returns the first member: the source, later the one that is initialised.
    pub fn first(&self) -> Result<String> {
        let first = self.platform.members().into_iter().next();
        first.ok_or_else(|| Error::refused("the release has no members"))
    }

    /// Returns the other members.
    pub fn followers(&self) -> Vec<String> {
        self.platform.members().into_iter().skip(1).collect()
    }

    /// Returns the client of a member.
    pub fn node(&self, member: &str) -> Result<Arc<dyn Node>> {
        Ok(self.platform.node(member)?)
    }

    /// Returns the members whose server runs.
    pub async fn running(&self) -> Result<Vec<String>> {
        let (members, mut running) = (self.platform.members(), Vec::new());
        let instances = join_all(members.iter().map(|it| self.platform.instance(it))).await;
        for (member, instance) in members.into_iter().zip(instances) {
            if instance?.is_some() {
                running.push(member);
            }
        }
        Ok(running)
    }

    /// Returns the path of a file in the run's directory.
    pub fn file(&self, name: &str) -> PathBuf {
        self.run_dir().join(name)
    }

    /// Returns the run's directory: that of the target, until a later run starts.
    pub fn run_dir(&self) -> PathBuf {
        let shared = self.platform.run_dir();
        let own = shared
            .join(baoctl_core::files::EARLIER_RUNS)
            .join(self.run.to_string());
        if own.is_dir() { own } else { shared.to_owned() }
    }

    /// Returns a fact, or an error that names the action that records it.
    pub fn fact<F: Fact>(&self) -> Result<F> {
        let facts = self.facts.lock().unwrap_or_else(PoisonError::into_inner);
        let value = facts.get(F::NAME).or_else(|| self.state.fact(F::NAME));
        let (fact, from) = (F::NAME, F::FROM);
        decode_fact(value.ok_or(Error::MissingFact { fact, from })?)
    }

    /// Returns a fact if it is recorded. A session opens no journal whose facts it cannot decode.
    pub fn find<F: Fact>(&self) -> Option<F> {
        self.fact().ok()
    }

    /// Adds facts that are not in the journal yet.
    pub fn add_facts(&self, facts: BTreeMap<String, Value>) {
        let mut known = self.facts.lock().unwrap_or_else(PoisonError::into_inner);
        known.extend(facts);
    }

    /// Returns this context with a mark that was recorded since the action began.
    #[must_use]
    pub fn with_mark(&self, mark: Mark) -> Self {
        let mut ctx = self.clone();
        Arc::make_mut(&mut ctx.state).mark(mark, Timestamp::now());
        ctx
    }

    /// Shows a line to the operator.
    pub fn note(&self, level: Level, message: impl std::fmt::Display) {
        let message = message.to_string();
        self.observer.observe(&Event::Note { level, message });
    }

    /// Records a mark. The start of an outage is also in the journal copy when this returns.
    pub async fn mark(&self, mark: Mark) -> Result<()> {
        (self.marker)(mark).map_err(Error::Journal)?;
        let (Some(wait_for_copy), Mark::OutageStarted) = (&self.wait_for_copy, mark) else {
            return Ok(());
        };
        if let Err(why) = wait_for_copy().await {
            (self.marker)(Mark::OutageCancelled).map_err(Error::Journal)?;
            return Err(Error::refused(format!(
                "cannot record the start of the outage in the cluster ({why}). Nothing was \
                 sealed, and clients are served as before"
            )));
        }
        Ok(())
    }

    /// Waits while the platform's API does not answer, up to [`API_LIMIT`].
    ///
    /// Returns true if it was away and is back, and this process still owns the run: a call that
    /// failed meanwhile says nothing about the servers.
    pub async fn outlast_api_failure(&self) -> bool {
        let started = Instant::now();
        let mut was_away = false;
        while !self.platform.answers().await {
            if started.elapsed() >= API_LIMIT {
                return false;
            }
            was_away = true;
            self.meter.waiting("the Kubernetes API to answer");
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        match &self.wait_for_copy {
            // The lock may have expired meanwhile, and another process may have taken it.
            Some(wait_for_copy) if was_away => wait_for_copy().await.is_ok(),
            _ => was_away,
        }
    }

    /// Observes every `pause` until the condition holds, or nothing new is seen for `limit`.
    ///
    /// Each state that was not seen before prolongs the wait, for example a higher Raft index. So
    /// does the time without an API server. A transient failure counts as [`Readiness::NotYet`].
    pub async fn wait_for<T, F, L>(
        &self,
        what: &str,
        limit: Duration,
        pause: Duration,
        mut observe: L,
    ) -> Result<T>
    where
        F: Future<Output = Result<Readiness<T>>> + Send,
        L: FnMut() -> F + Send,
    {
        let started = Instant::now();
        let (mut seen, mut last_news) = (HashSet::new(), started);
        loop {
            let observed = Instant::now();
            let last = match observe().await {
                Ok(Readiness::Ready(value)) => return Ok(value),
                Ok(Readiness::NotYet(state)) => {
                    if seen.insert(state.clone()) {
                        last_news = Instant::now();
                    }
                    state
                }
                Err(error) if error.is_transient() => {
                    if self.outlast_api_failure().await {
                        last_news += observed.elapsed();
                    }
                    error.to_string()
                }
                Err(error) => return Err(error),
            };
            if last_news.elapsed() >= limit {
                // Many observations take a member that gives no answer for one that is not ready.
                if self.outlast_api_failure().await {
                    last_news = Instant::now();
                    continue;
                }
                let (what, after) = (what.to_owned(), started.elapsed());
                return Err(Error::Stuck { what, last, after });
            }
            self.meter.waiting(&format!("{what}: {last}"));
            tokio::time::sleep(pause).await;
        }
    }
}

/// Returns the free bytes on the volume of a directory.
pub fn free_bytes(directory: &Path) -> Result<u64> {
    // A dry run may not have created it.
    let existing = directory.ancestors().find(|it| it.exists());
    rustix::fs::statvfs(existing.unwrap_or(directory))
        .map(|stat| stat.f_bavail.saturating_mul(stat.f_frsize))
        .map_err(|error| Error::refused(format!("{}: {error}", directory.display())))
}

/// Runs blocking work of the storage layer on a thread of its own.
pub async fn blocking<T, E, F>(work: F) -> Result<T>
where
    T: Send + 'static,
    E: Into<Error> + Send + 'static,
    F: FnOnce() -> std::result::Result<T, E> + Send + 'static,
{
    match baoctl_core::model::spawn_blocking(work).await {
        Ok(result) => result.map_err(Into::into),
        Err(error) => Err(Error::refused(format!("an internal task failed: {error}"))),
    }
}
