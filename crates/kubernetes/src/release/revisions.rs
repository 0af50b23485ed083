//! Reads the revisions of a release from the Secrets of `helm`, without the program.
//!
//! Only records that it keeps elsewhere (`HELM_DRIVER`) need the program.

use std::time::Duration;

use itertools::Itertools;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::api::{Api, ListParams};
use secrecy::ExposeSecret;
use serde_json::Value;

use super::helm::{History, Revision, parse_manifest};
use super::record::{self, RevisionValues};
use super::target::ReleaseState;
use crate::KubernetesPlatform;
use crate::api::client::{Cluster, call};
use crate::api::wait::wait_for;
use baoctl_core::model::StorageKind;
use baoctl_platform::config::ServerConfig;
use baoctl_platform::{Result, refused};

/// Time for an earlier operation to end: its program may still run.
const PENDING_TIMEOUT: Duration = Duration::from_secs(10);

/// A revision on Raft.
pub(crate) struct RevisionOnRaft {
    pub(crate) number: u64,
    /// The revision that has replaced it.
    pub(crate) next: Option<u64>,
    pub(crate) release: ReleaseState,
}

/// What another tool than baoctl has applied last.
pub(crate) struct AppliedByOther {
    /// True if the release has those values.
    pub(crate) is_current: bool,
    /// The server's configuration, unless helm has removed that revision.
    pub(crate) config: Option<String>,
}

impl KubernetesPlatform {
    /// Finds what another tool has applied last; `None` if no revision has the mark of baoctl.
    pub(crate) async fn find_applied_by_other(&self) -> Result<Option<AppliedByOther>> {
        let history = self.helm.history().await?;
        if !history.has_ours() {
            return Ok(None);
        }
        let (mut is_current, mut config) = (false, None);
        if let Some(last) = history.find_last_of_other() {
            let now = self.read_values(self.deployed_revision().await?).await?;
            is_current = self.read_values(last).await?.own == now.own;
            config = Some(self.release_in(&self.read_objects(last).await?)?.config);
        }
        Ok(Some(AppliedByOther { is_current, config }))
    }

    /// Returns the namespace with the records.
    pub(super) fn records(&self) -> Cluster {
        self.cluster.in_namespace(self.helm.namespace())
    }

    /// Lists the revisions. Their descriptions may be missing.
    pub(super) async fn list_revisions(&self) -> Result<History> {
        let labels = format!("owner=helm,name={}", self.options.release);
        let secrets: Api<Secret> = self.records().api();
        let params = ListParams::default().labels(&labels);
        let listed = secrets.list_metadata(&params);
        let found = call("listing the release's revisions", listed).await?;
        if found.items.is_empty() {
            return self.helm.history().await;
        }
        let revisions = found.iter().filter_map(|it| {
            Some(Revision {
                number: it.labels().get("version")?.parse().ok()?,
                status: it.labels().get("status")?.clone(),
                description: String::new(),
            })
        });
        Ok(History::new(revisions.collect()))
    }

    /// Lists the revisions once none is pending. One that stays so belongs to a program that died.
    pub(super) async fn await_revisions(&self) -> Result<History> {
        let observe = || async {
            let history = self.list_revisions().await?;
            let is_idle = history.pending().is_none();
            Ok(if is_idle { Ok(history) } else { Err(history) })
        };
        let last = wait_for(PENDING_TIMEOUT, Duration::from_secs(1), observe).await?;
        Ok(last.unwrap_or_else(|pending| pending))
    }

    /// Returns the revision in force, or the last one: a failed `helm rollback` leaves none in
    /// force.
    pub(crate) async fn deployed_revision(&self) -> Result<u64> {
        let history = self.list_revisions().await?;
        self.deployed_in(&history)
            .or_else(|error| history.after(0).pop().ok_or(error))
    }

    pub(super) fn deployed_in(&self, history: &History) -> Result<u64> {
        history.deployed().ok_or_else(|| {
            refused!(
                "release {} has no deployed revision; see `{}`",
                self.options.release,
                self.helm.history_command()
            )
        })
    }

    /// Finds the revision with a run's change: the first after `before` that took effect with other values.
    pub(super) async fn find_change(&self, before: u64) -> Result<Option<u64>> {
        let history = self.list_revisions().await?;
        let mut later = history.list_applied();
        let (last, kept) = (later.last().copied(), self.list_kept_revisions().await?);
        // A higher one is of a release that was uninstalled.
        later.extend(
            kept.iter()
                .map(|it| it.number)
                .filter(|it| Some(*it) < last),
        );
        let old = self.read_values(before).await?.own;
        for number in later.into_iter().filter(|it| *it > before).sorted() {
            if self.read_values(number).await?.own != old {
                return Ok(Some(number));
            }
        }
        Ok(None)
    }

    /// Lists the last revision on Raft, and those on Raft right before it. The newest is the first.
    pub(crate) async fn list_revisions_on_raft(&self) -> Result<Vec<RevisionOnRaft>> {
        let (mut found, mut next) = (Vec::new(), None);
        if !self.driver.uses_helm() {
            return Ok(found);
        }
        let applied = self.list_revisions().await?.list_applied();
        for number in applied.into_iter().rev() {
            let release = self.release_in(&self.read_objects(number).await?)?;
            if ServerConfig::parse(&release.config)?.storage == StorageKind::Raft.name() {
                found.push(RevisionOnRaft {
                    number,
                    next,
                    release,
                });
            } else if !found.is_empty() {
                break;
            }
            next = Some(number);
        }
        Ok(found)
    }

    /// Reads the record of a revision, or else a run's copy of it; `None` if no Secret has it.
    pub(super) async fn read_record(&self, revision: u64) -> Result<Option<Vec<u8>>> {
        let name = record::secret_name(&self.options.release, revision);
        let mut found = self.records().find::<Secret>(&name).await?;
        if found.is_none()
            && let Some(kept) = self
                .list_kept_revisions()
                .await?
                .iter()
                .find(|it| it.number == revision)
        {
            found = self.records().find(&kept.secret).await?;
        }
        Ok(found.and_then(|it| Some(it.data?.remove(record::FIELD)?.0)))
    }

    /// Reads the values of a revision.
    pub(super) async fn read_values(&self, revision: u64) -> Result<RevisionValues> {
        let record = self.read_record(revision).await?;
        if let Some(values) = record.and_then(|it| record::read_values(&it)) {
            return Ok(values);
        }
        let (own, all) = self.helm.values_at(&revision.to_string()).await?;
        Ok(RevisionValues {
            own,
            all,
            defaults: Value::Null,
            chart: String::new(),
        })
    }

    /// Reads the objects of a revision. They may hold secrets.
    pub(super) async fn read_objects(&self, revision: u64) -> Result<Vec<Value>> {
        let record = self.read_record(revision).await?;
        match record.and_then(|it| record::read_manifest(&it)) {
            Some(manifest) => parse_manifest(manifest.expose_secret()),
            None => self.helm.objects(revision).await,
        }
    }
}
