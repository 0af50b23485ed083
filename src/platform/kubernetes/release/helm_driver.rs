//! Changes the release by `helm`, which also keeps its history.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, DynamicObject, ListParams};
use serde_json::{Value, json};

use super::dry_run::dry_run_objects;
use super::helm::{Chart, ChartSource, History, Rendered, Upgrade, Values};
use super::layout::ConfigKey;
use super::post_render::find_patches;
use super::record;
use super::spec::ReleaseSpec;
use crate::journal::Armed;
use crate::platform::config::ServerConfig;
use crate::platform::kubernetes::KubernetesPlatform;
use crate::platform::kubernetes::api::client::{call, ignore_missing};
use crate::platform::kubernetes::pods::members::spec_replicas;
use crate::platform::kubernetes::pods::probe::{accept_every_state, liveness_path};
use crate::platform::{
    AutomationControl, Error, PreviousRelease, RaftSwitch, ReleaseChange, ReleaseControl, Result,
    Servers,
};

/// An upgrade that succeeded as a dry run. It is not tried again while clients wait.
#[derive(Debug)]
pub(crate) struct TriedUpgrade {
    switch: RaftSwitch,
    /// The revision in force at that time.
    revision: u64,
    upgrade: Upgrade,
    /// What the switch does, for people.
    pub(super) calls: Vec<String>,
}

impl KubernetesPlatform {
    /// Returns the number of the revision in force.
    pub(super) async fn deployed_revision(&self) -> Result<u64> {
        let release = &self.options.release;
        // The labels of the Secrets that `helm` keeps by default. Reading them is faster than the
        // program, and needed often.
        let labels = format!("owner=helm,name={release},status=deployed");
        let params = ListParams::default().labels(&labels);
        let secrets = self.helm_secrets();
        let listed = secrets.list_metadata(&params);
        let found = call("listing the release's revisions", listed).await?;
        let revisions = found.items.iter();
        let revisions =
            revisions.filter_map(|it| it.metadata.labels.as_ref()?.get("version")?.parse().ok());
        match revisions.max() {
            Some(number) => Ok(number),
            None => self.deployed_in(&self.helm.history().await?),
        }
    }

    fn helm_secrets(&self) -> Api<Secret> {
        Api::namespaced(self.cluster.client(), self.helm.namespace())
    }

    fn deployed_in(&self, history: &History) -> Result<u64> {
        history.deployed().ok_or_else(|| {
            let release = &self.options.release;
            Error::Refused(format!(
                "release {release} has no deployed revision; see `{}`",
                self.helm.history_command()
            ))
        })
    }

    /// True if the switch to Raft uses generated values.
    pub(crate) fn generates_values(&self) -> bool {
        self.driver.uses_helm() && self.options.values.is_none()
    }

    /// Returns the values for Raft: the user's own file, or generated from those in force.
    async fn raft_values(&self, switch: &RaftSwitch, register: bool) -> Result<Values> {
        if let Some(path) = &self.options.values {
            return Ok(Values::Own(path.clone()));
        }
        let values = self.helm.values().await?;
        let text = config_in_values(&values)?;
        let config = self.raft_config(&text, switch, register)?;
        let mut overlay = raft_overlay(&config, switch.replicas);
        if let Some(enabled) = switch_budget(self.options.members, &values["server"]["ha"]) {
            overlay["server"]["ha"]["disruptionBudget"] = json!({"enabled": enabled});
        }
        if let Some(version) = &switch.version {
            overlay["server"]["image"] = json!({"tag": version});
        }
        let set = self.stateful_set().await?;
        if let Some(path) = liveness_path(&set).and_then(accept_every_state) {
            overlay["server"]["livenessProbe"] = json!({"path": path});
        }
        Ok(Values::Generated(overlay))
    }

    /// Returns the named chart, or the installed one from helm's record.
    async fn find_chart(&self, installed: &Chart) -> Result<ChartSource> {
        if let Some(chart) = &self.options.chart {
            return Ok(ChartSource::Named(chart.clone()));
        }
        let revision = self.deployed_revision().await?;
        let name = record::secret_name(&self.options.release, revision);
        let secrets = self.helm_secrets();
        let found = call(format!("reading Secret {name}"), secrets.get(&name)).await;
        let record = ignore_missing(found)?.and_then(|it| it.data?.remove(record::FIELD));
        let chart = record.map_or(
            Err("helm keeps its record of the release elsewhere than in a Secret"),
            |it| record::pack_chart(&it.0),
        );
        chart.map(ChartSource::Installed).map_err(|why| {
            Error::Refused(format!(
                "{why}. Name the chart with --chart: a directory, REPO/NAME or oci://…, in the installed version, {} {}",
                installed.name, installed.version
            ))
        })
    }

    /// Renders the upgrade of the installed chart to Raft.
    pub(super) async fn render_upgrade(
        &self,
        switch: &RaftSwitch,
        installed: &Chart,
    ) -> Result<(Upgrade, Rendered)> {
        let register = self.has_leader_service().await?;
        let maker = self.find_maker().await?;
        let mut upgrade = Upgrade {
            chart: self.find_chart(installed).await?,
            version: installed.version.clone(),
            values: self.raft_values(switch, register).await?,
            patches: maker.map_or_else(Vec::new, |it| find_patches(&it.spec)),
        };
        let mut rendered = self.helm.dry_run(&upgrade).await?;
        // Some charts have the leader's Service with several replicas only: the rendered upgrade
        // shows it.
        let services = rendered.objects.iter().filter(|it| it["kind"] == "Service");
        let mut services = services.filter_map(|it| serde_json::from_value(it.clone()).ok());
        let selected = services.any(|it| self.is_leader_service(&it));
        if self.options.values.is_none() && selected != register {
            upgrade.values = self.raft_values(switch, selected).await?;
            rendered = self.helm.dry_run(&upgrade).await?;
        }
        Ok((upgrade, rendered))
    }

    /// Renders the upgrade and tries its objects. Returns the release afterwards.
    pub(super) async fn preview_upgrade(
        &self,
        switch: &RaftSwitch,
    ) -> Result<(ReleaseSpec, TriedUpgrade)> {
        let history = self.helm.history().await?;
        if let Some(pending) = history.pending() {
            return Err(Error::Refused(format!(
                "revision {} of the release is {}: another `helm` is running or was interrupted; see `{}`",
                pending.number,
                pending.status,
                self.helm.history_command()
            )));
        }
        let installed = self.helm.chart().await?;
        let (upgrade, rendered) = self.render_upgrade(switch, &installed).await?;
        if rendered.chart != installed {
            return Err(Error::Refused(format!(
                "the chart {} is {} {}, but {} {} is installed. The migration must not change the version: name the installed chart \
                 with --chart",
                upgrade.chart,
                rendered.chart.name,
                rendered.chart.version,
                installed.name,
                installed.version
            )));
        }
        dry_run_objects(&self.cluster, &rendered.objects, self.helm.namespace()).await?;
        let spec = self.rendered_spec(&rendered)?;
        let calls = vec![self.helm.upgrade_command(&upgrade)];
        let tried = TriedUpgrade {
            switch: switch.clone(),
            revision: self.deployed_in(&history)?,
            upgrade,
            calls,
        };
        Ok((spec, tried))
    }

    /// Renders the installed chart as Flux would for this `HelmRelease`.
    pub(super) async fn render_helm_release(&self, release: &DynamicObject) -> Result<Rendered> {
        let installed = self.helm.chart().await?;
        let upgrade = Upgrade {
            chart: self.find_chart(&installed).await?,
            version: installed.version,
            values: Values::Whole(self.values_of(release).await?),
            patches: find_patches(&release.data["spec"]),
        };
        self.helm.dry_run(&upgrade).await
    }

    /// Lists what a `HelmRelease` would change in the release, apart from a switch to Raft.
    pub(crate) async fn changes_by_flux(
        &self,
        release: &DynamicObject,
        now: &ReleaseSpec,
    ) -> Result<Vec<String>> {
        let rendered = self.render_helm_release(release).await?;
        let entry_size = ServerConfig::parse(&now.config)?.max_entry_size;
        let switch = RaftSwitch::new(now.replicas, entry_size);
        let after = self.rendered_spec(&rendered)?;
        let found = now.problems_after(ReleaseChange::SwitchToRaft(&switch), &after);
        if !found.is_empty() {
            return Ok(found);
        }
        let fields = self.changes_of_pods(&self.rendered_set(&rendered)?).await?;
        let fields = fields.into_iter();
        Ok(fields
            .map(|it| format!("{it} of the pods would change"))
            .collect())
    }

    /// Returns the calls of an upgrade that was tried and still fits.
    pub(super) async fn tried_calls(&self, switch: &RaftSwitch) -> Result<Option<Vec<String>>> {
        let tried = self.tried_upgrade.lock().await;
        Ok(match tried.as_ref().filter(|it| it.switch == *switch) {
            Some(it) if it.revision == self.deployed_revision().await? => Some(it.calls.clone()),
            _ => None,
        })
    }

    /// Upgrades the release to Raft, unless that is done.
    pub(super) async fn upgrade_to_raft(
        &self,
        switch: &RaftSwitch,
        previous: &PreviousRelease,
        armed: &Armed,
    ) -> Result<()> {
        let mut history = self.helm.settled_history().await?;
        if history.is_settled() && self.is_switched(switch, previous).await? {
            return Ok(());
        }
        if history.pending().is_some() {
            // Its `helm` was killed. Now `helm` allows only a rollback, after which the upgrade
            // starts again.
            let last = self.deployed_in(&history)?;
            let is_stopped = spec_replicas(&self.stateful_set().await?) == 0;
            self.helm.rollback(last, armed).await?;
            if is_stopped {
                // The rollback has started members, which would keep their old image and environment.
                self.scale_away(&self.members(), armed).await?;
            }
            history = self.helm.history().await?;
        }
        let revision = self.deployed_in(&history)?;
        let mut tried = self.tried_upgrade.lock().await.take();
        tried = tried.filter(|it| it.switch == *switch && it.revision == revision);
        if tried.is_none() {
            self.preview_switch(switch).await?;
            tried = self.tried_upgrade.lock().await.take();
        }
        let tried = tried.ok_or_else(|| {
            Error::Refused("the upgrade was not tried; run the command again".to_owned())
        })?;
        self.helm.upgrade(&tried.upgrade, armed).await?;
        self.forget_replicas(armed).await
    }

    /// Rolls the release back to this revision, unless that is done.
    pub(super) async fn roll_back_revision(&self, revision: &str, armed: &Armed) -> Result<()> {
        let number: u64 = revision.trim().parse().map_err(|_| {
            Error::Refused(format!("{revision:?} is not a revision of a helm release"))
        })?;
        let history = self.helm.settled_history().await?;
        if history.has_content_of(number) {
            return Ok(());
        }
        self.helm.rollback(number, armed).await
    }

    pub(super) fn rendered_set(&self, rendered: &Rendered) -> Result<StatefulSet> {
        let name = &self.layout.set;
        let set = rendered
            .object("StatefulSet", name)
            .ok_or_else(|| Error::Refused(format!("the upgrade renders no StatefulSet {name}")))?;
        serde_json::from_value(set.clone()).map_err(|error| {
            Error::Refused(format!("cannot parse the rendered StatefulSet: {error}"))
        })
    }

    /// Returns the release as the rendered objects make it.
    pub(super) fn rendered_spec(&self, rendered: &Rendered) -> Result<ReleaseSpec> {
        let set = self.rendered_set(rendered)?;
        let ConfigKey { object, key, .. } = &self.config_source;
        let config = rendered
            .object("ConfigMap", object)
            .and_then(|map| map["data"][key].as_str())
            .ok_or_else(|| {
                Error::Refused(format!(
                    "the upgrade renders no ConfigMap {object} with {key}"
                ))
            })?;
        Ok(ReleaseSpec::new(&set, config.to_owned()))
    }
}

/// Returns the configuration in the values, with its templates: what is rendered already must not
/// be rendered again. The chart renders a map as JSON.
fn config_in_values(values: &Value) -> Result<String> {
    let server = &values["server"];
    let on = |value: &Value| value == true || value == "true";
    let config = if on(&server["ha"]["enabled"]) && on(&server["ha"]["raft"]["enabled"]) {
        &server["ha"]["raft"]["config"]
    } else {
        &server["standalone"]["config"]
    };
    match config {
        Value::String(text) => Ok(text.clone()),
        Value::Object(_) => Ok(config.to_string()),
        _ => Err(Error::Refused(
            "the release's values have no server configuration (server.standalone.config); provide the values for Raft with --values"
                .to_owned(),
        )),
    }
}

/// Returns the value that switches the chart's `PodDisruptionBudget`, if it has to change.
///
/// For a single member it lets none be unavailable: no node with it could be drained.
fn switch_budget(members: u32, ha: &Value) -> Option<bool> {
    let was_single = ha["enabled"] == true && ha["replicas"] == 1;
    match members {
        1 => Some(false),
        _ => (was_single && ha["disruptionBudget"]["enabled"] == false).then_some(true),
    }
}

/// Returns the values for Raft. A configuration that was a map stays one.
fn raft_overlay(config: &str, replicas: u32) -> Value {
    let map = serde_json::from_str(config).ok().filter(Value::is_object);
    json!({"server": {
        "standalone": {"enabled": false},
        "ha": {
            "enabled": true,
            "replicas": replicas,
            "raft": {
                "enabled": true,
                "setNodeId": true,
                "config": map.unwrap_or_else(|| config.into())
            }
        }
    }})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn budget_of_the_chart_is_off_for_a_single_member_only() {
        assert_eq!(switch_budget(1, &json!({})), Some(false));
        assert_eq!(switch_budget(3, &json!({})), None);
        let single =
            json!({"enabled": true, "replicas": 1, "disruptionBudget": {"enabled": false}});
        assert_eq!(switch_budget(3, &single), Some(true));
        let own = json!({"enabled": false, "disruptionBudget": {"enabled": false}});
        assert_eq!(switch_budget(3, &own), None);
    }

    #[test]
    fn replicas_in_generated_values_are_a_number() {
        let values = raft_overlay("x", 3);
        assert!(values["server"]["ha"]["replicas"].is_u64());
        assert_eq!(config_in_values(&values).unwrap(), "x");
        assert!(config_in_values(&json!({})).is_err());
        let values = raft_overlay(r#"{"ui": true}"#, 3);
        assert_eq!(values["server"]["ha"]["raft"]["config"]["ui"], true);
        assert_eq!(config_in_values(&values).unwrap(), r#"{"ui":true}"#);
    }
}
