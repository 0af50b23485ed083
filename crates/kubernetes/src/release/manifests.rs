//! Changes a release without `helm`: generates its objects from those in the cluster and applies
//! them on the server's side.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;

use super::dry_run::check_answers;
use super::objects::ReleaseObjects;
use super::spec::ReleaseSpec;
use crate::KubernetesPlatform;
use crate::api::apply::{ApplyMode, FieldConflict, MANAGER, apply, check_conflicts, is_applied};
use crate::api::objects::with_uid;
use crate::pods::members::spec_replicas;
use baoctl_core::journal::Armed;
use baoctl_core::model::StorageKind;
use baoctl_platform::config::ServerConfig;
use baoctl_platform::{RaftSwitch, Result};

impl KubernetesPlatform {
    /// Applies the objects on Raft as a dry run. Returns the release afterwards and the calls.
    pub(super) async fn preview_manifests(
        &self,
        switch: &RaftSwitch,
    ) -> Result<(ReleaseSpec, Vec<String>)> {
        let objects = ReleaseObjects::on_raft(self, switch).await?;
        let changes = objects.describe_changes(&self.stateful_set().await?);
        let (tried, conflicts) = self.apply_in_order(&objects, ApplyMode::DryRun).await?;
        if !self.options.force_conflicts {
            check_conflicts(&conflicts)?;
        }
        let applied = changes
            .iter()
            .map(|change| format!("server-side apply as {MANAGER}: {change}"));
        let taken = conflicts
            .iter()
            .map(|it| format!("take {} from {}", it.field, it.manager));
        let calls = applied.chain(taken).collect();
        Ok((ReleaseSpec::new(&tried, objects.config), calls))
    }

    /// Applies the objects on Raft.
    pub(super) async fn apply_manifests(&self, switch: &RaftSwitch, armed: &Armed) -> Result<()> {
        let objects = ReleaseObjects::on_raft(self, switch).await?;
        let mode = if self.options.force_conflicts {
            ApplyMode::Force(armed)
        } else {
            ApplyMode::Apply(armed)
        };
        self.require_readiness(armed).await?;
        self.apply_in_order(&objects, mode).await?;
        self.forget_replicas(armed).await
    }

    /// Applies the objects in an order in which no member starts with the wrong configuration.
    ///
    /// More replicas come last, so that an interrupted change is not taken for a complete one.
    /// Returns the StatefulSet and the conflicts.
    async fn apply_in_order(
        &self,
        objects: &ReleaseObjects,
        mode: ApplyMode<'_>,
    ) -> Result<(StatefulSet, Vec<FieldConflict>)> {
        let cluster = &self.cluster;
        self.apply_leader_service(&objects.leader_service, mode)
            .await?;
        let now = spec_replicas(&self.stateful_set().await?);
        let set = objects.stateful_set(now.min(objects.replicas));
        apply::<StatefulSet>(cluster, &set, mode).await?;
        let (_, mut conflicts) = apply::<ConfigMap>(cluster, &objects.config_map(), mode).await?;
        if let Some(budget) = &objects.budget {
            let (_, of_budget) = apply::<PodDisruptionBudget>(cluster, budget, mode).await?;
            conflicts.extend(of_budget);
        }
        let set = objects.stateful_set(objects.replicas);
        let (set, of_set) = apply(cluster, &set, mode).await?;
        conflicts.extend(of_set);
        Ok((set, conflicts))
    }

    /// Generates the previous objects. Fields that came with Raft vanish, because they are no
    /// longer applied.
    async fn previous_objects(&self, previous: &ReleaseSpec) -> Result<ReleaseObjects> {
        if ServerConfig::parse(&previous.config)?.kind()? == StorageKind::Raft {
            // It had fewer members. What it needs on Raft is applied again, or it would vanish.
            let mut objects =
                ReleaseObjects::on_raft(self, &RaftSwitch::new(previous.replicas, None)).await?;
            if self.lacks_reads(previous) {
                objects.config.clone_from(&previous.config);
            }
            return Ok(objects);
        }
        Ok(ReleaseObjects::of_previous(self, previous))
    }

    /// Applies the objects of a rollback to this release as a dry run.
    pub(super) async fn try_previous_manifests(&self, now: &ReleaseSpec) -> Result<()> {
        let objects = self.previous_objects(now).await?;
        let tried = self.apply_in_order(&objects, ApplyMode::DryRun).await;
        check_answers("a rollback would fail", vec![tried.map(drop)])
    }

    /// Applies the previous objects, also over what others have changed since the switch.
    pub(super) async fn apply_previous_manifests(
        &self,
        previous: &ReleaseSpec,
        armed: &Armed,
    ) -> Result<()> {
        // An object that baoctl never applied belongs to others. A sync may have replaced one that it did.
        let now = self.read_release().await?;
        let [was, is] = [&previous.config, &now.config].map(|it| ServerConfig::parse(it));
        if !is_applied(&now.set.metadata) && was?.storage == is?.storage {
            return Ok(());
        }
        let objects = self.previous_objects(previous).await?;
        match self.apply_in_order(&objects, ApplyMode::Force(armed)).await {
            Ok(_) => self.forget_replicas(armed).await,
            Err(error) => self.scale_if_switched_back(previous, error, armed).await,
        }
    }

    /// Removes what only the members on Raft have needed.
    pub(super) async fn remove_needless_objects(&self, armed: &Armed) -> Result<()> {
        self.restore_publishing(armed).await?;
        self.remove_leader_service(armed).await?;
        self.remove_needless_budget(armed).await
    }

    /// Removes the `PodDisruptionBudget` of a single member; one that baoctl did not apply stays.
    async fn remove_needless_budget(&self, armed: &Armed) -> Result<()> {
        if spec_replicas(&self.stateful_set().await?) > 1 {
            return Ok(());
        }
        let name = &self.layout.set;
        let found = self.cluster.find::<PodDisruptionBudget>(name).await?;
        let Some(found) = found.filter(|it| is_applied(&it.metadata)) else {
            return Ok(());
        };
        self.cluster
            .delete::<PodDisruptionBudget>(name, &with_uid(found.metadata.uid), armed)
            .await
    }
}
