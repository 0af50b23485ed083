//! Returns the release to what it was before a run, with the driver that the options name.

use async_trait::async_trait;
use uuid::Uuid;

use super::driver::DriverKind;
use super::helm_rollback::parse_revision;
use super::return_plan::LaterEdits;
use super::spec::ReleaseSpec;
use crate::KubernetesPlatform;
use crate::api::labels::{MANAGED_BY, OURS};
use crate::pods::members::spec_replicas;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, StorageKind};
use baoctl_platform::chart::isolation::end_isolation;
use baoctl_platform::config::{ServerConfig, have_same_seals, restore_storage};
use baoctl_platform::{PreviousRelease, ReleaseChange, Result, RollbackKeeper, ensure};

#[async_trait]
impl RollbackKeeper for KubernetesPlatform {
    fn prunes_revisions(&self) -> bool {
        self.driver.uses_helm()
    }

    async fn keep_revisions(&self, revision: &str, run: Uuid, armed: &Armed) -> Result<()> {
        self.check_revision(revision).await?;
        self.copy_revisions(parse_revision(revision)?, run, armed)
            .await
    }

    async fn check_revision(&self, revision: &str) -> Result<()> {
        if !self.prunes_revisions() {
            return Ok(());
        }
        match self.list_revisions().await?.check_has(revision) {
            Err(_) if self.read_record(parse_revision(revision)?).await?.is_some() => Ok(()),
            checked => checked,
        }
    }

    async fn describe_later_values(&self, revision: &str) -> Result<Option<String>> {
        if !self.driver.uses_helm() {
            return Ok(None);
        }
        Ok(self
            .plan_return(parse_revision(revision)?, LaterEdits::Kept)
            .await?
            .remark)
    }

    async fn keep_services(
        &self,
        has_served: bool,
        run: Uuid,
        armed: &Armed,
    ) -> Result<Vec<String>> {
        self.remove_roles(has_served, run, armed).await
    }

    async fn remove_kept(&self, run: Uuid, armed: Option<&Armed>) -> Result<Vec<String>> {
        let mut calls = self.remove_kept_services(run, armed).await?;
        if self.prunes_revisions() {
            calls.extend(self.remove_kept_revisions(run, armed).await?);
        }
        Ok(calls)
    }
}

impl KubernetesPlatform {
    /// Refuses a return to a revision that is gone, or with an image that lacks its storage.
    pub(super) async fn check_return(&self, previous: &PreviousRelease) -> Result<()> {
        if self.driver != DriverKind::Manifests {
            return self.check_revision(&previous.revision).await;
        }
        // This driver leaves the image as it is.
        let was = self.previous_spec(previous).await?;
        let (storage, now) = (
            ServerConfig::parse(&was.config)?.kind()?,
            self.read_release().await?,
        );
        let version = self.version(&now.set).await;
        ensure!(
            was.has_series_of(&now.spec()) || storage.is_served_by(&version),
            "the release has OpenBao {version} by now, which has no {} storage. Nothing was stopped. Give the \
             StatefulSet its old image, restart no pod, and roll back again",
            storage.name()
        );
        Ok(())
    }

    /// Returns the release that a driver without `helm` switches back to.
    pub(super) async fn plan_previous_spec(
        &self,
        previous: &PreviousRelease,
        later: LaterEdits,
    ) -> Result<ReleaseSpec> {
        let mut spec = self.previous_spec(previous).await?;
        let now = end_isolation(&self.config_text().await?);
        if later == LaterEdits::Kept
            && ServerConfig::parse(&spec.config)?.kind()? != StorageKind::Raft
            && have_same_seals(&spec.config, &now)
            && let Ok(config) = restore_storage(&spec.config, &now)
        {
            spec.config = config;
        }
        Ok(spec)
    }

    /// See [`baoctl_platform::ReleaseControl::switch_back`].
    pub(crate) async fn return_to(
        &self,
        previous: &PreviousRelease,
        later: LaterEdits,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        self.lift_guard(None, armed).await?;
        match self.driver {
            DriverKind::Helm | DriverKind::Flux => {
                self.restore_objects(&previous.revision, later, armed)
                    .await?;
            }
            DriverKind::Manifests => {
                let previous = self.plan_previous_spec(previous, later).await?;
                self.apply_previous_manifests(&previous, armed).await?;
            }
            DriverKind::Manual => {
                let previous = self.plan_previous_spec(previous, later).await?;
                let change = ReleaseChange::SwitchBack;
                let now = self.release_spec().await?;
                if previous.problems_after(change, &now).is_empty() {
                    // It was switched back before members were scaled away, so they have to be
                    // scaled up again.
                    self.scale(previous.replicas, armed).await?;
                }
                self.await_manual_change(change, &previous, meter).await?;
            }
        }
        self.end_scale_away(armed).await?;
        let set = self.stateful_set().await?;
        self.stop_surplus(spec_replicas(&set), &[], armed).await
    }

    /// See [`baoctl_platform::ClusterRelease::tidy_up`].
    pub(crate) async fn complete_return(
        &self,
        previous: &PreviousRelease,
        later: LaterEdits,
        armed: &Armed,
    ) -> Option<String> {
        let (error, step) = match self.driver {
            DriverKind::Helm | DriverKind::Flux => (
                self.restore_history(&previous.revision, later, armed)
                    .await
                    .err()?,
                self.helm.describe_manual_rollback(&previous.revision).await,
            ),
            DriverKind::Manifests => (
                self.remove_needless_objects(armed).await.err()?,
                format!(
                    "remove what the run has added: `{} get poddisruptionbudgets,services,roles,rolebindings -l {MANAGED_BY}={OURS}`",
                    self.cluster.kubectl()
                ),
            ),
            DriverKind::Manual => return None,
        };
        Some(format!("{step}. baoctl could not: {error}"))
    }
}
