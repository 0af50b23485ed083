//! Undoes a run's change of a Helm release: first in its objects, later in helm's history.
//!
//! `helm` may be what stopped the run, so it is not called while clients wait.

use k8s_openapi::api::core::v1::Secret;
use kube::api::DeleteParams;
use serde_json::Value;

use super::ca_bundles::{keep_ca_bundles, list_webhooks};
use super::chart_object::{ChartObject, is_same_object};
use super::dry_run::check_answers;
use super::helm::Values;
use super::record::secret_name;
use super::return_plan::{LaterEdits, ReturnedValues};
use super::spec::ReleaseSpec;
use crate::KubernetesPlatform;
use baoctl_core::journal::Armed;
use baoctl_core::model::StorageKind;
use baoctl_platform::config::ServerConfig;
use baoctl_platform::{Result, RollbackKeeper, bail, ensure, refused};

impl KubernetesPlatform {
    /// Writes the objects of the return to this revision, as far as servers and clients need them.
    pub(super) async fn restore_objects(
        &self,
        revision: &str,
        later: LaterEdits,
        armed: &Armed,
    ) -> Result<()> {
        let number = parse_revision(revision)?;
        let history = self.await_revisions().await?;
        self.check_revision(revision).await?;
        // A failed revision may have changed some objects, too.
        let mut applied = Vec::new();
        for newer in history.after(number) {
            applied.extend(self.read_objects(newer).await?);
        }
        if applied.is_empty() {
            return Ok(());
        }
        let objects = self.plan_return(number, later).await?.objects;
        let wanted = self.release_in(&objects)?.spec();
        let (map, set) = (self.config_map_in(&objects)?, self.set_in(&objects)?);
        let write = async |manifest| {
            let object = ChartObject::locate(&self.cluster, manifest).await?;
            object.write(&applied, Some(armed)).await
        };
        // A fault that refuses a write has often refused that of the upgrade as well.
        if let Err(error) = write(map).await
            && self.config_text().await? != wanted.config
        {
            return Err(error);
        }
        // For example an Ingress, which the chart has moved to the leader's Service.
        for other in &objects {
            if other != map && other != set && has_changed(other, &applied) {
                // `helm rollback` repeats this write, and its failure is reported.
                let _ = write(other).await;
            }
        }
        match write(set).await {
            Ok(()) => Ok(()),
            Err(error) => self.scale_if_switched_back(&wanted, error, armed).await,
        }
    }

    /// Tries to write the configuration and the StatefulSet of the revision in force again.
    pub(super) async fn try_restoring_objects(&self, now: &ReleaseSpec) -> Result<()> {
        let revision = self.deployed_revision().await?;
        let objects = self.read_objects(revision).await?;
        let recorded = ServerConfig::parse(&self.release_in(&objects)?.config)?;
        let live = ServerConfig::parse(&now.config)?;
        if live.kind()? != StorageKind::Raft
            && (&recorded.storage, &recorded.path) != (&live.storage, &live.path)
        {
            bail!(
                "a rollback would fail: the server has {} storage in {}, but helm's revision {revision} has {} storage \
                 in {}. Find the revision that runs with `{}`, then run `{}`",
                live.storage,
                live.path,
                recorded.storage,
                recorded.path,
                self.helm.history_command(),
                self.helm.rollback_command("REVISION")
            );
        }
        let mut answers = Vec::new();
        for manifest in [self.config_map_in(&objects)?, self.set_in(&objects)?] {
            let object = ChartObject::locate(&self.cluster, manifest).await?;
            answers.push(object.try_rewrite().await);
        }
        check_answers("a rollback would fail", answers)
    }

    /// Gives `helm` a revision with what [`Self::restore_objects`] wrote, unless that is done.
    pub(super) async fn restore_history(
        &self,
        revision: &str,
        later: LaterEdits,
        armed: &Armed,
    ) -> Result<()> {
        let (number, history) = (parse_revision(revision)?, self.list_revisions().await?);
        if history.after(number).is_empty() {
            return Ok(());
        }
        let values = self.plan_return(number, later).await?.values;
        let upgraded = match values {
            Some(values) => {
                let later = values.later.clone();
                let result = Box::pin(self.upgrade_back(values, armed)).await;
                Some(result.map_err(|it| {
                    refused!(
                        "{it}. That command also undoes later values, so apply these again: {later}"
                    )
                }))
            }
            None => None,
        };
        // The manual step after a failure needs it too.
        if !matches!(upgraded, Some(Ok(()))) && history.check_has(revision).is_err() {
            self.put_back_revision(number, armed).await?;
        }
        match upgraded {
            Some(result) => result,
            None if self.helm.history().await?.has_content_of(number) => Ok(()),
            None => self.roll_back_revision(number, armed).await,
        }
    }

    /// Upgrades to today's values without the run's change.
    async fn upgrade_back(&self, values: ReturnedValues, armed: &Armed) -> Result<()> {
        let history = self.await_revisions().await?;
        if let Some(killed) = history.pending() {
            // `helm` allows only a rollback now, which would bring the run's change back.
            let name = secret_name(&self.options.release, killed.number);
            self.records()
                .delete::<Secret>(&name, &DeleteParams::default(), armed)
                .await?;
        } else if history.is_settled()
            && self.read_values(self.deployed_in(&history)?).await?.own == values.own
        {
            return Ok(());
        }
        let plan = self
            .plan_with_defaults(Values::Whole(values.own), values.defaults, None)
            .await?;
        let rendered = self.release_in(&plan.rendered.objects)?.spec();
        let changes = self.release_spec().await?.list_changes(&rendered)?;
        ensure!(
            changes.is_empty(),
            "the chart does not render what runs: {}",
            changes.join("; ")
        );
        self.apply_plan(&plan, armed).await
    }

    /// Calls `helm rollback`.
    pub(crate) async fn roll_back_revision(&self, revision: u64, armed: &Armed) -> Result<()> {
        let webhooks = list_webhooks(&self.read_objects(revision).await?);
        let rollback = self.helm.rollback(revision, armed);
        keep_ca_bundles(&self.cluster, &webhooks, rollback, armed).await
    }
}

pub(super) fn parse_revision(revision: &str) -> Result<u64> {
    let number = revision.trim().parse();
    number.map_err(|_| refused!("{revision:?} is not a revision of a helm release"))
}

/// True if later revisions removed the object, or changed what it does.
fn has_changed(object: &Value, applied: &[Value]) -> bool {
    let fields = ["spec", "data", "stringData"];
    let differs = |it: &Value| fields.iter().any(|field| it[field] != object[field]);
    let later = || applied.iter().filter(|it| is_same_object(it, object));
    later().next().is_none() || later().any(differs)
}
