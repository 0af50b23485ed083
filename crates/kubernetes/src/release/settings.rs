//! Gives a release on Raft another version or seal, with the driver that the options name.

use std::path::Path;

use async_trait::async_trait;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt;
use serde_json::{Value, json};

use super::driver::DriverKind;
use super::helm::Values;
use super::helm_driver::{UpgradePlan, WantedServers};
use super::helm_rollback::parse_revision;
use super::manual::await_change;
use super::server_change::{PodSettings, change_todays_values};
use super::target::ReleaseState;
use crate::KubernetesPlatform;
use crate::api::apply::merge_or_try;
use crate::api::client::retry_on_conflict;
use crate::api::exec::Shell;
use crate::inspect::inspect_rolling;
use crate::pods::members::wanted_replicas;
use crate::pods::scratch;
use baoctl_bao::{Keys, Node};
use baoctl_core::journal::Armed;
use baoctl_core::model::{Finding, Meter};
use baoctl_platform::config::ServerConfig;
use baoctl_platform::config::hcl::Object;
use baoctl_platform::next_start::{FIND_UNWRITABLE, check_audit, list_written, read_audit};
use baoctl_platform::settings::{keep, name_of, recall};
use baoctl_platform::start_inputs::StartInputs;
use baoctl_platform::{
    NewSeal, Platform, Result, RollbackKeeper, ServerChange, ServerSettings, SwitchPlan,
    TransitAccess, bail, refused,
};

const READ_AT_TRANSIT: &str = include_str!("read_at_transit.sh");

/// The settings of a release before the run, now, and after a change.
struct PlannedChange {
    before: PodSettings,
    now: ReleaseState,
    then: PodSettings,
}

impl PlannedChange {
    /// Lists what a release lacks of the change.
    fn list_missing(&self, release: &ReleaseState) -> Result<Vec<String>> {
        release.settings().list_changes(&self.then)
    }
}

#[async_trait]
impl ServerSettings for KubernetesPlatform {
    async fn name_settings(&self) -> Result<String> {
        if self.options.values.is_some() {
            bail!("--values is only for the switch to Raft: leave it out");
        }
        if self.driver.uses_helm() {
            return Ok(self.deployed_revision().await?.to_string());
        }
        let now = self.read_release().await?.settings();
        Ok(name_of(&json!(now).to_string()))
    }

    async fn inspect_for(&self, change: &ServerChange, writes_key: bool) -> Result<Vec<Finding>> {
        let now = self.read_release().await?;
        let has_hook = now.settings().has_hook();
        let findings = inspect_rolling(self, &now.set, change, writes_key, has_hook);
        Ok(Box::pin(findings).await)
    }

    async fn inspect_next_start(
        &self,
        _: &ServerChange,
        node: &dyn Node,
        keys: &Keys,
        out: Option<&Path>,
    ) -> Result<Vec<Finding>> {
        if out.is_some() {
            return Ok(Vec::new());
        }
        let (body, loaded) = (
            Object::parse(&self.config_text().await?)?,
            read_audit(node, keys).await?,
        );
        let files = list_written(&body, &loaded);
        let unwritable = self
            .run_as_server(node.name(), FIND_UNWRITABLE, &files)
            .await;
        let load = "take the stanza out of the release until the run is over";
        Ok(vec![check_audit(&body, &loaded, &unwritable, load)])
    }

    async fn list_unloaded(&self, member: &str) -> Result<Vec<String>> {
        Box::pin(self.compare_with_next_pod(member)).await
    }

    fn is_manual(&self) -> bool {
        self.driver == DriverKind::Manual
    }

    async fn preview_change(&self, before: &str, change: &ServerChange) -> Result<SwitchPlan> {
        let plan = self.plan_change(before, change).await?;
        let mut calls = plan.list_missing(&plan.now)?;
        match self.driver {
            _ if calls.is_empty() => {}
            DriverKind::Helm | DriverKind::Flux => {
                let wanted = WantedServers::Changed(before.to_owned(), change.clone());
                calls = [self.prepare_upgrade(&wanted).await?, calls].concat();
            }
            DriverKind::Manifests => self.patch_objects(before, change, None).await?,
            DriverKind::Manual => {}
        }
        Ok(self.describe_plan(calls, [&plan.now.config, &plan.then.config], "then"))
    }

    async fn has_change(&self, before: &str, change: &ServerChange) -> Result<bool> {
        let plan = self.plan_change(before, change).await?;
        let is_settled = !self.driver.uses_helm() || self.list_revisions().await?.is_settled();
        Ok(is_settled && plan.list_missing(&plan.now)?.is_empty())
    }

    async fn apply_change(
        &self,
        before: &str,
        change: &ServerChange,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        if self.driver.uses_helm() {
            let wanted = WantedServers::Changed(before.to_owned(), change.clone());
            let history = self.await_revisions().await?;
            return self.upgrade_to(&wanted, &history, armed).await;
        }
        let plan = self.plan_change(before, change).await?;
        keep(self.run_dir(), &json!(plan.before).to_string())?;
        if self.driver == DriverKind::Manifests {
            return self.patch_objects(before, change, Some(armed)).await;
        }
        let missing = || async { plan.list_missing(&self.read_release().await?) };
        await_change(meter, "the change of the release", "resume", missing).await
    }

    async fn recall_seal(&self, before: &str) -> Result<NewSeal> {
        let plan = self.plan_change(before, &ServerChange::default()).await?;
        NewSeal::in_force(&plan.before.config)
    }

    async fn read_at_transit(&self, access: &TransitAccess, path: &str) -> Result<Value> {
        let shell = Shell::new(&self.cluster, scratch::NAME, &self.layout.container);
        let arguments = [
            &*access.token,
            &access.address,
            &access.ca_file,
            &access.namespace,
            path,
        ];
        let answer = zeroize::Zeroizing::new(shell.run(READ_AT_TRANSIT, &arguments).await?);
        serde_json::from_slice(&answer).map_err(|_| refused!("its answer is no JSON"))
    }
}

impl KubernetesPlatform {
    async fn plan_change(&self, before: &str, change: &ServerChange) -> Result<PlannedChange> {
        let now = self.read_release().await?;
        let before = if self.driver.uses_helm() {
            self.check_revision(before).await?;
            let objects = self.read_objects(parse_revision(before)?).await?;
            self.release_in(&objects)?.settings()
        } else {
            let kept = recall(self.run_dir(), before, &json!(now.settings()).to_string())?;
            serde_json::from_str(&kept)
                .map_err(|_| refused!("cannot read the kept settings of the servers"))?
        };
        let then = before.change(&now.settings(), change)?;
        Ok(PlannedChange { before, now, then })
    }

    /// Renders today's values with a change. Refuses a chart that makes something else of them.
    pub(super) async fn render_change(
        &self,
        before: &str,
        change: &ServerChange,
    ) -> Result<UpgradePlan> {
        let plan = self.plan_change(before, change).await?;
        let old = self.read_values(parse_revision(before)?).await?;
        let today = self.read_values(self.deployed_revision().await?).await?;
        let image = plan.before.server.image.as_deref().unwrap_or_default();
        let values = change_todays_values(old, today, image, change)?;
        let upgrade = self.plan_upgrade(Values::Whole(values), None).await?;
        let after = self.release_in(&upgrade.rendered.objects)?;
        let mut problems = plan.list_missing(&after)?;
        let [now, then] = [&plan.then.config, &after.config].map(|it| ServerConfig::parse(it));
        problems.extend(now?.unexpected_changes(&then?));
        let [now, then] = [&plan.now.set, &after.set].map(wanted_replicas);
        problems.extend((now != then).then(|| format!("replicas: {now}, in place of {then}")));
        if !problems.is_empty() {
            bail!(
                "the chart does not make this of its values: {}. Bring the values in line with what runs, or use \
                 --driver manifests or manual",
                problems.join("; ")
            );
        }
        Ok(upgrade)
    }

    /// Writes the container and the configuration; as a dry run without `armed`.
    async fn patch_objects(
        &self,
        before: &str,
        change: &ServerChange,
        armed: Option<&Armed>,
    ) -> Result<()> {
        let write = || async {
            self.write_plan(&self.plan_change(before, change).await?, armed)
                .await
        };
        Box::pin(retry_on_conflict(write)).await
    }

    /// Fails with a conflict if the StatefulSet has changed since the plan read it.
    ///
    /// A server needs its credentials with the new configuration, so the container comes first.
    async fn write_plan(&self, plan: &PlannedChange, armed: Option<&Armed>) -> Result<()> {
        let set = json!(plan.now.clone().with_settings(plan.then.clone()).set);
        let containers = &set["spec"]["template"]["spec"]["containers"];
        let patch = json!({
            "metadata": {"resourceVersion": plan.now.set.resource_version()},
            "spec": {"template": {"spec": {"containers": containers}}},
        });
        let (sets, name) = (self.cluster.api::<StatefulSet>(), &self.layout.set);
        let doing = format!("changing StatefulSet {name}");
        merge_or_try(&sets, name, &patch, doing, armed).await?;
        let (maps, source) = (self.cluster.api::<ConfigMap>(), &self.config_source);
        let patch = json!({"data": {&source.key: plan.then.config}});
        let doing = format!("changing ConfigMap {}", source.object);
        merge_or_try(&maps, &source.object, &patch, doing, armed).await
    }
}
