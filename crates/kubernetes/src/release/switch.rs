//! Switches the release to Raft and back, with the driver that the options name.

use async_trait::async_trait;
use k8s_openapi::api::core::v1::Service;
use serde_json::Value;

use super::driver::DriverKind;
use super::helm_driver::WantedServers;
use super::kept_services::find_kept_role;
use super::return_plan::LaterEdits;
use super::spec::{ReleaseSpec, fingerprint, is_rolling};
use crate::KubernetesPlatform;
use crate::api::fields::selector_of;
use crate::automation::owners::list_helm_releases;
use crate::inspect::inspect_release;
use crate::pods::members::spec_replicas;
use crate::pods::probe;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Finding, Meter, StorageKind};
use baoctl_platform::chart::change::{
    Budget, CurrentRelease, ReleaseEdit, WHY_ON_DELETE, WantedRelease, change_release,
};
use baoctl_platform::chart::isolation::is_isolated;
use baoctl_platform::config::{ServerConfig, seal};
use baoctl_platform::standbys::Standbys;
use baoctl_platform::{
    Automation, ClientService, ClusterRelease, Error, PreviousRelease, RaftSwitch, Release,
    ReleaseChange, ReleaseControl, Result, RollbackKeeper, ServerSettings, SwitchPlan,
};

/// The label by which a Service selects the leader, and the one with its release.
pub(super) const ACTIVE: &str = "openbao-active";
pub(super) const INSTANCE: &str = "app.kubernetes.io/instance";

#[async_trait]
impl ReleaseControl for KubernetesPlatform {
    async fn release(&self) -> Result<Release> {
        let set = self.stateful_set().await?;
        let spec = ReleaseSpec::new(&set, self.config_text().await?);
        let config = ServerConfig::parse(&spec.config)?;
        Ok(Release {
            // Only a source can be on an external storage.
            storage: config.kind().unwrap_or(StorageKind::File),
            replicas: spec.replicas,
            version: self.version(&set).await,
            revision: self.record_release(&spec).await?.revision,
            audit: config.audit,
            foreign_stanzas: config.foreign,
            config: fingerprint(&spec.config),
        })
    }

    async fn previous_release(&self) -> Result<PreviousRelease> {
        self.record_release(&self.release_spec().await?).await
    }

    /// Tries the writes of the switch and of its rollback.
    async fn preview_switch(&self, switch: &RaftSwitch) -> Result<SwitchPlan> {
        let mut plan = self.try_switch(switch).await?;
        let now = self.release_spec().await?;
        let is_on_raft = ServerConfig::parse(&now.config)?.kind()? == StorageKind::Raft;
        match self.driver {
            DriverKind::Helm | DriverKind::Flux => self.try_restoring_objects(&now).await?,
            DriverKind::Manifests => self.try_previous_manifests(&now).await?,
            DriverKind::Manual => {}
        }
        if !is_on_raft {
            plan.diff += &self.describe_monitoring().await?;
        }
        // A cluster that only gets more members keeps those that it has.
        let grows = is_on_raft && switch.replicas > now.replicas;
        self.try_stopping(if grows { now.replicas } else { 0 })
            .await?;
        Ok(plan)
    }

    async fn preview_helm_release(
        &self,
        spec: &Value,
        switch: &RaftSwitch,
    ) -> Result<Option<Vec<String>>> {
        let live = list_helm_releases(&self.cluster, &self.options)
            .await?
            .pop();
        let Some(mut release) = live.filter(|_| self.driver.uses_helm()) else {
            return Ok(None);
        };
        // `valuesFrom` stays: Git may name objects that do not exist yet.
        for field in ["values", "postRenderers"] {
            release.data["spec"][field] = spec[field].clone();
        }
        let after = self.render_helm_release(&release).await?.spec();
        let change = ReleaseChange::SwitchToRaft(switch);
        Ok(Some(self.list_problems(
            &self.release_spec().await?,
            change,
            &after,
        )))
    }

    async fn switch_calls(&self, switch: &RaftSwitch) -> Result<Vec<String>> {
        if self.driver.uses_helm() {
            let wanted = WantedServers::Switched(switch.clone());
            return self.prepare_upgrade(&wanted).await;
        }
        Ok(self.try_switch(switch).await?.calls)
    }

    async fn is_switched(&self, switch: &RaftSwitch, previous: &PreviousRelease) -> Result<bool> {
        let now = self.release_spec().await?;
        if let Some(was) = ReleaseSpec::from_record(previous)? {
            let change = ReleaseChange::SwitchToRaft(switch);
            return Ok(self.list_problems(&was, change, &now).is_empty());
        }
        let config = ServerConfig::parse(&now.config)?;
        Ok(config.kind()? == StorageKind::Raft
            && config.has_retry_join
            && !self.lacks_reads(&now)
            && now.replicas == switch.replicas
            && now.has_version_of(switch)
            && !is_isolated(&now.config))
    }

    async fn manual_instructions(
        &self,
        change: ReleaseChange<'_>,
        previous: &PreviousRelease,
    ) -> Result<Option<String>> {
        if self.driver != DriverKind::Manual {
            return Ok(None);
        }
        let previous = match change {
            ReleaseChange::SwitchToRaft(_) => self.previous_spec(previous).await?,
            ReleaseChange::SwitchBack => {
                self.plan_previous_spec(previous, LaterEdits::Kept).await?
            }
        };
        self.write_instructions(change, &previous).await
    }

    /// Switches the release, unless that is done.
    ///
    /// Replicas that were noted when members were scaled away are forgotten with the change, not
    /// without one.
    async fn switch_to_raft(
        &self,
        switch: &RaftSwitch,
        previous: &PreviousRelease,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        self.restore_roles(armed).await?;
        self.lift_guard(Some(switch.replicas), armed).await?;
        match self.driver {
            DriverKind::Helm | DriverKind::Flux => {
                let history = self.await_revisions().await?;
                if history.is_settled() && self.is_switched(switch, previous).await? {
                    return Ok(());
                }
                let wanted = WantedServers::Switched(switch.clone());
                self.upgrade_to(&wanted, &history, armed).await?;
                self.forget_replicas(armed).await
            }
            _ if self.is_switched(switch, previous).await? => Ok(()),
            DriverKind::Manifests => self.apply_manifests(switch, armed).await,
            DriverKind::Manual => {
                let previous = self.previous_spec(previous).await?;
                let change = ReleaseChange::SwitchToRaft(switch);
                self.await_manual_change(change, &previous, meter).await?;
                self.forget_replicas(armed).await
            }
        }
    }

    async fn check_previous(&self, previous: &PreviousRelease) -> Result<()> {
        self.check_return(previous).await
    }

    async fn switch_back(
        &self,
        previous: &PreviousRelease,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        self.return_to(previous, LaterEdits::Kept, meter, armed)
            .await
    }

    async fn client_services(&self) -> Result<Vec<ClientService>> {
        self.find_client_services().await
    }

    async fn route_clients(&self, service: &str, to: Option<&str>, armed: &Armed) -> Result<()> {
        self.select_member(service, to, Some(armed)).await
    }

    fn in_cluster(&self) -> Option<&dyn ClusterRelease> {
        Some(self)
    }

    fn rollback_keeper(&self) -> Option<&dyn RollbackKeeper> {
        Some(self)
    }

    fn standbys(&self) -> Option<&dyn Standbys> {
        Some(self)
    }

    fn settings(&self) -> &dyn ServerSettings {
        self
    }

    fn can_set_version(&self) -> bool {
        self.generates_values()
    }

    async fn is_isolated(&self) -> Result<bool> {
        Ok(is_isolated(&self.config_text().await?))
    }
}

#[async_trait]
impl ClusterRelease for KubernetesPlatform {
    async fn inspect_with_key(&self) -> Result<Vec<Finding>> {
        Box::pin(inspect_release(self, false)).await
    }

    async fn list_key_writers(&self) -> Result<Vec<(Automation, Option<String>)>> {
        self.find_key_writers().await
    }

    fn describe_tidy_up(&self, previous: &PreviousRelease) -> Option<String> {
        match self.driver {
            DriverKind::Helm | DriverKind::Flux => Some(format!(
                "helm rollback to revision {}, for helm's history; with later values, helm upgrade",
                previous.revision
            )),
            DriverKind::Manifests => Some(
                "remove the PodDisruptionBudget and the leader's Service, if the run added them"
                    .to_owned(),
            ),
            DriverKind::Manual => None,
        }
    }

    async fn tidy_up(&self, previous: &PreviousRelease, armed: &Armed) -> Option<String> {
        self.complete_return(previous, LaterEdits::Kept, armed)
            .await
    }

    async fn has_same_seal(&self, previous: &PreviousRelease) -> Result<bool> {
        let before = if self.driver.uses_helm() {
            let revision = super::helm_rollback::parse_revision(&previous.revision)?;
            self.release_in(&self.read_objects(revision).await?)?.config
        } else {
            self.previous_spec(previous).await?.config
        };
        Ok(seal::have_same_seals(&before, &self.config_text().await?))
    }

    async fn read_storage_path(&self) -> Result<Option<String>> {
        baoctl_platform::Platform::read_storage_option(self, "path").await
    }

    async fn read_installed(&self) -> Result<Option<(String, String, serde_json::Value)>> {
        let mut values = serde_json::Value::Null;
        if self.driver == DriverKind::Helm {
            values = self.helm.values(self.deployed_revision().await?).await?;
        }
        Ok(Some((
            self.layout.set.clone(),
            self.config_text().await?,
            values,
        )))
    }

    fn get_image(&self) -> Option<&str> {
        Some(&self.layout.image)
    }

    async fn try_route(&self, service: &str, to: &str) -> Result<()> {
        self.select_member(service, Some(to), None).await
    }
}

impl KubernetesPlatform {
    /// Tries the switch. Refuses one that changes more than the storage or cannot work.
    pub(super) async fn try_switch(&self, switch: &RaftSwitch) -> Result<SwitchPlan> {
        let set = self.stateful_set().await?;
        let now = ReleaseSpec::new(&set, self.config_text().await?);
        // An upgrade is kept only if it passes every check.
        self.tried_upgrade.lock().await.take();
        let mut tried = None;
        let (after, mut calls) = match self.driver {
            DriverKind::Helm | DriverKind::Flux => {
                let (after, upgrade) = self.preview_upgrade(switch).await?;
                (after, tried.insert(upgrade).calls.clone())
            }
            DriverKind::Manifests => self.preview_manifests(switch).await?,
            DriverKind::Manual => self.preview_manual_steps(switch).await?,
        };
        let found = self.list_problems(&now, ReleaseChange::SwitchToRaft(switch), &after);
        if !found.is_empty() {
            return Err(Error::Refused(format!(
                "the switch to Raft would not work, or would change more than the storage: {}",
                found.join("; ")
            )));
        }
        let layout = &self.layout;
        if ServerConfig::parse(&now.config)?.kind()? != StorageKind::Raft {
            let first = layout.member(0);
            calls.push(format!("keep {first} running until the run replaces it"));
        }
        let started = (spec_replicas(&set)..switch.replicas).map(|it| layout.member(it));
        calls.extend(started.map(|it| format!("StatefulSet {} starts {it}", layout.set)));
        if let Some(mut tried) = tried {
            tried.calls.clone_from(&calls);
            *self.tried_upgrade.lock().await = Some(tried);
        }
        let mut plan = self.describe_plan(calls, [&now.config, &after.config], "raft");
        if !now.on_delete {
            plan.diff.extend([
                "-updateStrategy: RollingUpdate\n+updateStrategy: OnDelete # ",
                WHY_ON_DELETE,
                "\n",
            ]);
        }
        Ok(plan)
    }

    /// Returns the calls of any change, with the difference of the configuration.
    pub(super) fn describe_plan(
        &self,
        calls: Vec<String>,
        texts: [&str; 2],
        label: &str,
    ) -> SwitchPlan {
        SwitchPlan {
            is_manual: self.driver == DriverKind::Manual,
            ..SwitchPlan::new(calls, "server configuration", texts, label)
        }
    }

    /// Accepts a refused write of a rollback if the old server can run without it.
    pub(super) async fn scale_if_switched_back(
        &self,
        previous: &ReleaseSpec,
        refusal: Error,
        armed: &Armed,
    ) -> Result<()> {
        let mut now = self.release_spec().await?;
        now.replicas = previous.replicas;
        if !previous
            .problems_after(ReleaseChange::SwitchBack, &now)
            .is_empty()
        {
            return Err(refusal);
        }
        if spec_replicas(&self.stateful_set().await?) == previous.replicas {
            return Ok(());
        }
        self.scale(previous.replicas, armed).await
    }

    /// Returns the release of the journal, with the credentials of the seal that it has now.
    pub(super) async fn previous_spec(&self, previous: &PreviousRelease) -> Result<ReleaseSpec> {
        let mut spec = recorded_spec(previous)?;
        spec.config = seal::from_record(&spec.config, &self.config_text().await?)?;
        Ok(spec)
    }

    /// Returns all that is needed to switch back to this release.
    async fn record_release(&self, now: &ReleaseSpec) -> Result<PreviousRelease> {
        if !self.driver.uses_helm() {
            return Ok(now.to_record());
        }
        Ok(PreviousRelease {
            revision: self.deployed_revision().await?.to_string(),
            content: None,
        })
    }

    /// Computes the change of the release from the text of its configuration.
    pub(super) async fn compute_change(
        &self,
        switch: &RaftSwitch,
        config: &str,
        has_leader_service: bool,
        budget: Budget,
    ) -> Result<ReleaseEdit> {
        let set = self.stateful_set().await?;
        let now = CurrentRelease {
            config,
            set: &self.layout.set,
            service: &self.layout.service,
            port: self.port,
            tls: self.tls,
            ca_file: self.layout.ca_file.as_deref(),
            server_name: self.join_server_name(),
            has_leader_service,
            liveness_path: probe::liveness_path(&set),
            budget,
            is_rolling: is_rolling(&set),
        };
        let members = self.options.members;
        change_release(
            &now,
            &WantedRelease {
                switch,
                members,
                reads: self.new_reads(),
            },
        )
    }

    /// True if an existing Service selects the leader by its labels.
    pub(crate) async fn has_leader_service(&self) -> Result<bool> {
        let all: Vec<Service> = self.cluster.list().await?;
        Ok(all.iter().any(|it| self.is_leader_service(it)))
    }

    /// True if a Service selects the leader of this release by its labels.
    pub(crate) fn is_leader_service(&self, service: &Service) -> bool {
        let selector = selector_of(service);
        let has_role = selector.contains_key(ACTIVE) || find_kept_role(service).is_some();
        has_role && selector.get(INSTANCE) == Some(&self.options.release)
    }

    /// Reads the release as it is now.
    pub(crate) async fn release_spec(&self) -> Result<ReleaseSpec> {
        Ok(self.read_release().await?.spec())
    }
}

/// Returns the previous release from the journal, for drivers without a history of their own.
fn recorded_spec(previous: &PreviousRelease) -> Result<ReleaseSpec> {
    ReleaseSpec::from_record(previous)?.ok_or_else(|| {
        Error::Refused(
            "the journal has no copy of the previous release: this run was started with `--driver helm`, so continue with that".to_owned(),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_of_helm_cannot_be_switched_back_by_another_driver() {
        let of_helm = PreviousRelease {
            revision: "3".to_owned(),
            content: None,
        };
        let error = recorded_spec(&of_helm).unwrap_err().to_string();
        assert!(error.contains("--driver helm"), "{error}");
    }
}
