//! The released context. Its methods work on a copy, which shares its facts.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::TryFutureExt;
use serde_json::Value;
use uuid::Uuid;

use super::Result;
use crate::bao::Node;
use crate::context::cluster_address::require_cluster;
use crate::context::internal::Context as Internal;
use crate::context::{
    CheckGroup, ChildNamespaces, ClusterAddress, CopyWaiter, DataOrigin, Fact, Interrupt, Keys,
    Marker, OtherCluster, Readiness, RepositorySource, Request, RunArguments, SnapshotSource,
};
use crate::event::{Level, Observer};
use crate::journal::{Mark, State};
use crate::model::SharedMeter;
use crate::platform::Platform;

/// The context that actions and checks get from their run.
#[derive(Clone)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of its own")]
pub struct Context {
    /// The platform of the target.
    pub platform: Arc<dyn Platform>,
    /// The platform of the source, if its data moves to another release.
    pub source: Option<Arc<dyn Platform>>,
    /// The run's id. It labels everything that the run creates.
    pub run: Uuid,
    /// Number of voters at the end of the runbook.
    pub replicas: u32,
    /// The operator's file with the keys, used instead of the release's Secret.
    pub keys_file: Option<PathBuf>,
    /// Keys that the operator gave to this process only.
    pub keys_given: Option<Keys>,
    /// The token of the operator's shell, for keys that have none.
    #[doc(hidden)]
    pub cli_token: Option<crate::bao::CliToken>,
    /// The operator's snapshot, which is restored instead of a server's data.
    pub snapshot: Option<SnapshotSource>,
    /// The cluster that the server joins.
    pub cluster_address: Option<ClusterAddress>,
    /// True if the operator agreed to lose the source's data.
    pub lose_data: bool,
    /// True if the operator accepts the backup of this run as the only one.
    pub single_backup: bool,
    /// True if the Services of a source in another release lead to the new cluster afterwards.
    pub take_services: bool,
    /// The `sops` file for the keys of a new, permanent cluster.
    pub sops_file: Option<PathBuf>,
    /// The Git repository with the release, which gets its change.
    pub repository: Option<RepositorySource>,
    /// What the operator wants of a cluster on Raft.
    #[doc(hidden)]
    pub request: Option<Request>,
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
    /// True if the run adds members to a cluster that has its data.
    pub adds_members: bool,
    /// Where the operation takes the data from, before preflight has observed that.
    #[doc(hidden)]
    pub planned_origin: DataOrigin,
    /// The preflight checks of the operation.
    #[doc(hidden)]
    pub checks: &'static [CheckGroup],
    /// The kinds of action in the runbook.
    #[doc(hidden)]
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
}

/// Converts both ways, by the fields that both have.
macro_rules! convert {
    ($($field:ident),* $(,)?) => {
        impl From<&Context> for Internal {
            fn from(ctx: &Context) -> Self {
                let ctx = ctx.clone();
                Self {
                    arguments: RunArguments::of_run(&ctx.state),
                    kept_writes: None,
                    interrupt: Interrupt::default(),
                    $($field: ctx.$field),*
                }
            }
        }

        impl From<&Internal> for Context {
            fn from(ctx: &Internal) -> Self {
                let ctx = ctx.clone();
                Self { $($field: ctx.$field),* }
            }
        }
    };
}

convert! {
    platform, source, run, replicas, keys_file, keys_given, cli_token, snapshot,
    cluster_address, lose_data, single_backup, take_services, sops_file, repository, request,
    directory, step, action_index, children, stops_other_cluster, adds_members, planned_origin,
    checks, kinds, state, facts, meter, observer, marker, wait_for_copy
}

impl Context {
    /// Creates the context of a run without a journal: a check or a dry run.
    pub fn new(
        platform: Arc<dyn Platform>,
        observer: Arc<dyn Observer>,
        run: Uuid,
        replicas: u32,
    ) -> Self {
        Self::from(&Internal::new(platform, observer, run, replicas))
    }

    /// Counts earlier intents of the running action whose effect is unknown.
    pub fn earlier_intents(&self) -> u32 {
        Internal::from(self).earlier_intents()
    }

    /// True if the source's data was sent to the new cluster, or may have been, or was there before.
    pub fn has_sent_data(&self) -> bool {
        Internal::from(self).has_sent_data()
    }

    /// True if the new cluster is permanent: its own keys are stored, or may be.
    pub fn has_stored_keys(&self) -> bool {
        Internal::from(self).has_stored_keys()
    }

    /// True if the members on Raft hold no data that must be kept.
    pub fn is_temporary_cluster(&self) -> bool {
        Internal::from(self).is_temporary_cluster()
    }

    /// Returns the cluster that had taken the place of the source's server, if there was one.
    pub fn other_cluster(&self) -> Option<OtherCluster> {
        Internal::from(self).other_cluster()
    }

    /// Returns the first member: the source, later the one that is initialised.
    pub fn first(&self) -> Result<String> {
        Ok(Internal::from(self).first()?)
    }

    /// Returns the other members.
    pub fn followers(&self) -> Vec<String> {
        Internal::from(self).followers()
    }

    /// Returns the client of a member.
    pub fn node(&self, member: &str) -> Result<Arc<dyn Node>> {
        Ok(Internal::from(self).node(member)?)
    }

    /// Returns the members whose server runs.
    pub async fn running(&self) -> Result<Vec<String>> {
        Ok(Internal::from(self).running().await?)
    }

    /// Returns the path of a file in the run's directory.
    pub fn file(&self, name: &str) -> PathBuf {
        Internal::from(self).file(name)
    }

    /// Returns a fact, or an error that names the action that records it.
    pub fn fact<F: Fact>(&self) -> Result<F> {
        Ok(Internal::from(self).fact()?)
    }

    /// Returns a fact if it is recorded. A session opens no journal whose facts it cannot decode.
    pub fn find<F: Fact>(&self) -> Option<F> {
        Internal::from(self).find()
    }

    /// Adds facts that are not in the journal yet.
    pub fn add_facts(&self, facts: BTreeMap<String, Value>) {
        Internal::from(self).add_facts(facts);
    }

    /// Shows a line to the operator.
    pub fn note(&self, level: Level, message: impl Into<String>) {
        Internal::from(self).note(level, message);
    }

    /// Records a mark. The start of an outage is also in the journal copy when this returns.
    pub async fn mark(&self, mark: Mark) -> Result<()> {
        Ok(Internal::from(self).mark(mark).await?)
    }

    /// Waits while the platform's API does not answer, up to [`API_LIMIT`].
    pub async fn outlast_api_failure(&self) -> bool {
        Internal::from(self).outlast_api_failure().await
    }

    /// Returns this context on the platform of the source, which may be another release.
    #[must_use]
    pub fn of_source(&self) -> Self {
        Self::from(&Internal::from(self).of_source())
    }

    /// Returns this context with a mark that was recorded since the action began.
    #[must_use]
    pub fn with_mark(&self, mark: Mark) -> Self {
        Self::from(&Internal::from(self).with_mark(mark))
    }

    /// Observes every `pause` until the condition holds, or nothing new is seen for `limit`.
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
        let observe = move || observe().err_into();
        Ok(Internal::from(self)
            .wait_for(what, limit, pause, observe)
            .await?)
    }

    /// Returns the cluster that the server joins.
    pub fn cluster(&self) -> Result<&ClusterAddress> {
        Ok(require_cluster(self.cluster_address.as_ref())?)
    }
}
