//! Changes the release by `helm`, which also keeps its history.

use std::fmt;

use kube::ResourceExt;
use kube::api::DynamicObject;
use serde_json::Value;

use super::ca_bundles::{keep_ca_bundles, list_webhooks};
use super::driver::DriverKind;
use super::helm::{Chart, ChartSource, History, Rendered, Upgrade, Values};
use super::post_render::find_patches;
use super::record;
use super::spec::ReleaseSpec;
use super::target::ReleaseState;
use crate::KubernetesPlatform;
use crate::pods::members::spec_replicas;
use baoctl_core::journal::Armed;
use baoctl_platform::chart::change::{Budget, find_config};
use baoctl_platform::chart::monitoring::MonitoringEdit;
use baoctl_platform::config::ServerConfig;
use baoctl_platform::{
    AutomationControl, RaftSwitch, Result, ServerChange, Servers, bail, refused,
};

/// An upgrade of the installed chart to other values, with the objects that it makes.
pub(crate) struct UpgradePlan {
    installed: Chart,
    upgrade: Upgrade,
    pub(crate) rendered: Rendered,
}

/// Leaves out values and objects, which may hold secrets.
impl fmt::Debug for UpgradePlan {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("UpgradePlan")
    }
}

/// What the servers become.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum WantedServers {
    /// The release in force, with another storage or other members.
    Switched(RaftSwitch),
    /// The release of this revision, with another version or seal.
    Changed(String, ServerChange),
}

/// An upgrade that succeeded as a dry run. It is not tried again while clients wait.
#[derive(Debug)]
pub(crate) struct TriedUpgrade {
    wanted: WantedServers,
    /// The revision in force at that time.
    revision: u64,
    plan: UpgradePlan,
    /// What it does, for people.
    pub(super) calls: Vec<String>,
}

impl KubernetesPlatform {
    /// True if the switch to Raft uses generated values.
    pub(crate) fn generates_values(&self) -> bool {
        self.driver.uses_helm() && self.options.values.is_none()
    }

    /// Returns the values for Raft: the user's own file, or generated from those in force.
    async fn raft_values(&self, switch: &RaftSwitch, register: bool) -> Result<Values> {
        if let Some(path) = &self.options.values {
            return Ok(Values::Own(path.clone()));
        }
        let values = self.helm.values(self.deployed_revision().await?).await?;
        // With its templates: what is rendered already must not be rendered again.
        let text = find_config(&values["server"]).ok_or_else(|| {
            refused!("the release's values have no server configuration (server.standalone.config); provide the values for Raft with --values")
        })?;
        let ha = &values["server"]["ha"];
        let is_off = ha["enabled"] == true
            && ha["replicas"] == 1
            && ha["disruptionBudget"]["enabled"] == false;
        let budget = if is_off {
            Budget::OffForSingle
        } else {
            Budget::OfChart
        };
        let mut edit = self.compute_change(switch, &text, register, budget).await?;
        let mut monitoring = self.compute_monitoring(&values).await?;
        edit.values.extend(monitoring.label.take());
        let mut overlay = edit.overlay();
        monitoring.add_alerts(&values, &mut overlay);
        Ok(Values::Generated(overlay))
    }

    /// Computes the change of the monitoring from the values in force.
    async fn compute_monitoring(&self, values: &Value) -> Result<MonitoringEdit> {
        let access = ServerConfig::parse(&self.config_text().await?)?.metrics;
        let (cluster, set) = (&self.cluster, &self.layout.set);
        let mut edit = MonitoringEdit::new(values, access, cluster.namespace(), set);
        let kind = cluster.resource("monitoring.coreos.com", "PrometheusRule");
        if edit.alerts.is_some() && kind.await?.is_none() {
            edit.omit_alerts("Kubernetes does not know the kind PrometheusRule");
        }
        Ok(edit)
    }

    /// Describes what the move to Raft does to monitoring, as comments in its difference.
    pub(super) async fn describe_monitoring(&self) -> Result<String> {
        let mut values = Value::Null;
        if self.generates_values() {
            values = self.helm.values(self.deployed_revision().await?).await?;
        }
        let mut edit = self.compute_monitoring(&values).await?;
        let added = "new alerts: sealed member, no leader, no failure tolerance";
        edit.notes.extend(edit.alerts.map(|_| added.to_owned()));
        Ok(edit.notes.iter().flat_map(|it| ["# ", it, "\n"]).collect())
    }

    /// Returns the named chart, or the installed one from helm's record.
    async fn find_chart(&self, installed: &Chart, defaults: Option<Value>) -> Result<ChartSource> {
        if let Some(chart) = &self.options.chart {
            return Ok(ChartSource::Named(chart.clone()));
        }
        let record = self.read_record(self.deployed_revision().await?).await?;
        let chart = record.map_or(
            Err("helm keeps its record of the release elsewhere than in a Secret"),
            |it| record::pack_chart(&it, defaults),
        );
        chart.map(ChartSource::Installed).map_err(|why| {
            refused!("{why}. Name the chart with --chart: a directory, REPO/NAME or oci://…, in the installed version, {} {}",
                installed.name, installed.version)
        })
    }

    /// Returns a chart with the version that it has in its repository.
    fn published(&self, chart: &Chart) -> Chart {
        match self.driver {
            DriverKind::Flux => chart.without_digest(),
            _ => chart.clone(),
        }
    }

    /// Renders the installed chart with these values.
    ///
    /// The patches are those in the `spec` of a `HelmRelease`, by default of the one in force.
    pub(crate) async fn plan_upgrade(
        &self,
        values: Values,
        spec: Option<&Value>,
    ) -> Result<UpgradePlan> {
        self.plan_with_defaults(values, None, spec).await
    }

    /// Like [`Self::plan_upgrade`]. `defaults` replace those of the chart in helm's record.
    pub(super) async fn plan_with_defaults(
        &self,
        values: Values,
        defaults: Option<Value>,
        spec: Option<&Value>,
    ) -> Result<UpgradePlan> {
        let installed = self.helm.chart(self.deployed_revision().await?).await?;
        let spec = match spec {
            Some(spec) => Some(spec.clone()),
            None => self.find_maker().await?.map(|it| it.spec),
        };
        let labels = self.stateful_set().await?.labels().clone();
        let upgrade = Upgrade {
            chart: self.find_chart(&installed, defaults).await?,
            version: self.published(&installed).version,
            values,
            patches: spec.map_or_else(Vec::new, |it| find_patches(&it, &labels)),
        };
        Ok(UpgradePlan {
            rendered: self.helm.dry_run(&upgrade).await?,
            installed,
            upgrade,
        })
    }

    /// Tries the writes of an upgrade.
    pub(super) async fn try_plan(
        &self,
        wanted: WantedServers,
        plan: UpgradePlan,
    ) -> Result<TriedUpgrade> {
        let revision = self.deployed_revision().await?;
        let installed = self.read_objects(revision).await?;
        self.try_upgrade(&installed, &plan.rendered).await?;
        Ok(TriedUpgrade {
            calls: vec![self.helm.upgrade_command(&plan.upgrade)],
            wanted,
            revision,
            plan,
        })
    }

    /// Renders the upgrade of the installed chart to Raft.
    pub(super) async fn plan_switch(&self, switch: &RaftSwitch) -> Result<UpgradePlan> {
        let values = self.raft_values(switch, true).await?;
        let mut plan = self.plan_upgrade(values, None).await?;
        // Members register for the leader's Service. Some charts have none, or only with several replicas.
        if self.options.values.is_none() && !self.has_leader_service_in(&plan.rendered.objects) {
            plan.upgrade.values = self.raft_values(switch, false).await?;
            plan.rendered = self.helm.dry_run(&plan.upgrade).await?;
        }
        Ok(plan)
    }

    /// True if a Service among the objects of a chart selects the leader.
    pub(crate) fn has_leader_service_in(&self, objects: &[Value]) -> bool {
        let services = objects.iter().filter(|it| it["kind"] == "Service");
        let mut services = services.filter_map(|it| serde_json::from_value(it.clone()).ok());
        services.any(|it| self.is_leader_service(&it))
    }

    /// Renders the upgrade and tries its objects. Returns the release afterwards.
    pub(super) async fn preview_upgrade(
        &self,
        switch: &RaftSwitch,
    ) -> Result<(ReleaseSpec, TriedUpgrade)> {
        let history = self.list_revisions().await?;
        if let Some(pending) = history.pending() {
            let (number, status) = (pending.number, &pending.status);
            let history = self.helm.history_command();
            bail!(
                "revision {number} of the release is {status}: another `helm` is running or was interrupted; see `{history}`"
            );
        }
        let plan = self.plan_switch(switch).await?;
        let (chart, installed) = (&plan.rendered.chart, &plan.installed);
        if self.published(chart) != self.published(installed) {
            let [chart, installed] =
                [chart, installed].map(|it| format!("{} {}", it.name, it.version));
            bail!(
                "the chart {} is {chart}, but {installed} is installed. The migration must not change the version: name the \
                 installed chart with --chart",
                plan.upgrade.chart
            );
        }
        let spec = self.release_in(&plan.rendered.objects)?.spec();
        let wanted = WantedServers::Switched(switch.clone());
        Ok((spec, self.try_plan(wanted, plan).await?))
    }

    /// Renders the installed chart as Flux would for this `HelmRelease`.
    pub(super) async fn render_helm_release(
        &self,
        release: &DynamicObject,
    ) -> Result<ReleaseState> {
        let values = Values::Whole(self.values_of(release).await?);
        let plan = self.plan_upgrade(values, Some(&release.data["spec"]));
        self.release_in(&plan.await?.rendered.objects)
    }

    /// Lists what a `HelmRelease` would change in the release on Raft.
    pub(crate) async fn changes_by_flux(
        &self,
        release: &DynamicObject,
        now: &ReleaseSpec,
    ) -> Result<Vec<String>> {
        let rendered = self.render_helm_release(release).await?;
        let found = now.list_changes(&rendered.spec())?;
        if !found.is_empty() {
            return Ok(found);
        }
        if rendered.settings().has_hook() && !self.read_release().await?.settings().has_hook() {
            return Ok(vec!["the pods would get an unseal hook".to_owned()]);
        }
        let fields = self.changes_of_pods(&rendered.set).await?;
        let change = format!(
            "{} of the pods would change, by a commit that the cluster lacks. Revert that commit now, and apply it again after `land`",
            fields.join(", ")
        );
        Ok(Vec::from_iter((!fields.is_empty()).then_some(change)))
    }

    /// Returns the calls of an upgrade, and tries it unless an earlier try still fits.
    pub(super) async fn prepare_upgrade(&self, wanted: &WantedServers) -> Result<Vec<String>> {
        let history = self.list_revisions().await?;
        // No preview is possible until the upgrade has ended that operation.
        if history.pending().is_some() {
            self.tried_upgrade.lock().await.take();
            let calls = ["helm rollback of the interrupted upgrade", "helm upgrade"];
            return Ok(calls.map(str::to_owned).into());
        }
        if let Some(it) = self.tried_upgrade.lock().await.as_ref()
            && (&it.wanted, it.revision) == (wanted, self.deployed_in(&history)?)
        {
            return Ok(it.calls.clone());
        }
        match wanted {
            WantedServers::Switched(switch) => Ok(Box::pin(self.try_switch(switch)).await?.calls),
            WantedServers::Changed(before, change) => {
                let plan = Box::pin(self.render_change(before, change)).await?;
                let tried = self.try_plan(wanted.clone(), plan).await?;
                Ok(self.tried_upgrade.lock().await.insert(tried).calls.clone())
            }
        }
    }

    /// Calls `helm upgrade` for any change. `history` is that of [`Self::await_revisions`].
    pub(super) async fn upgrade_to(
        &self,
        wanted: &WantedServers,
        history: &History,
        armed: &Armed,
    ) -> Result<()> {
        if history.pending().is_some() {
            // Its `helm` was killed. Now `helm` allows only a rollback, after which the upgrade
            // starts again.
            let last = self.deployed_in(history)?;
            let is_stopped = spec_replicas(&self.stateful_set().await?) == 0;
            self.roll_back_revision(last, armed).await?;
            if is_stopped {
                // The rollback has started members, which would keep their old image and environment.
                self.scale_away(&self.members(), armed).await?;
            }
        }
        self.prepare_upgrade(wanted).await?;
        let tried = self.tried_upgrade.lock().await.take();
        let tried =
            tried.ok_or_else(|| refused!("the upgrade was not tried; run the command again"))?;
        self.apply_plan(&tried.plan, armed).await
    }

    /// Calls `helm upgrade` with what was rendered.
    pub(super) async fn apply_plan(&self, plan: &UpgradePlan, armed: &Armed) -> Result<()> {
        let webhooks = list_webhooks(&plan.rendered.objects);
        let upgrade = self.helm.upgrade(&plan.upgrade, armed);
        keep_ca_bundles(&self.cluster, &webhooks, upgrade, armed).await
    }

    /// Returns the servers' StatefulSet among the objects of a chart.
    pub(super) fn set_in<'a>(&self, objects: &'a [Value]) -> Result<&'a Value> {
        find_object(objects, "StatefulSet", &self.layout.set)
    }

    /// Returns the `ConfigMap` with the servers' configuration among the objects of a chart.
    pub(super) fn config_map_in<'a>(&self, objects: &'a [Value]) -> Result<&'a Value> {
        find_object(objects, "ConfigMap", &self.config_source.object)
    }
}

fn find_object<'a>(objects: &'a [Value], kind: &str, name: &str) -> Result<&'a Value> {
    let found = objects
        .iter()
        .find(|it| it["kind"] == kind && it["metadata"]["name"] == name);
    found.ok_or_else(|| refused!("the chart renders no {kind} {name}"))
}
