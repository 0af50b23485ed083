//! Changes the release by `helm`, which also keeps its history.

use k8s_openapi::api::apps::v1::StatefulSet;
use kube::ResourceExt;
use kube::api::DynamicObject;
use serde_json::Value;

use super::ca_bundles::{keep_ca_bundles, list_webhooks};
use super::change::{Budget, find_config};
use super::driver::DriverKind;
use super::helm::{Chart, ChartSource, Rendered, Upgrade, Values};
use super::layout::ConfigKey;
use super::post_render::find_patches;
use super::record;
use super::server_change::PodSettings;
use super::spec::ReleaseSpec;
use crate::journal::Armed;
use crate::platform::kubernetes::KubernetesPlatform;
use crate::platform::kubernetes::pods::members::spec_replicas;
use crate::platform::kubernetes::pods::probe::server_of;
use crate::platform::{
    AutomationControl, Error, PreviousRelease, RaftSwitch, ReleaseControl, Result, Servers,
};

/// An upgrade that succeeded as a dry run. It is not tried again while clients wait.
#[derive(Debug)]
pub(crate) struct TriedUpgrade {
    switch: RaftSwitch,
    /// The revision in force at that time.
    revision: u64,
    upgrade: Upgrade,
    /// The webhook configurations of the chart.
    webhooks: Vec<Value>,
    /// What the switch does, for people.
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
        let values = self.helm.values().await?;
        // With its templates: what is rendered already must not be rendered again.
        let text = find_config(&values["server"]).ok_or_else(|| {
            Error::Refused(
                "the release's values have no server configuration (server.standalone.config); provide the values for Raft with --values"
                    .to_owned(),
            )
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
        let edit = self.compute_change(switch, &text, register, budget).await?;
        Ok(Values::Generated(edit.overlay()))
    }

    /// Returns the named chart, or the installed one from helm's record.
    pub(super) async fn find_chart(&self, installed: &Chart) -> Result<ChartSource> {
        if let Some(chart) = &self.options.chart {
            return Ok(ChartSource::Named(chart.clone()));
        }
        let record = self.read_record(self.deployed_revision().await?).await?;
        let chart = record.map_or(
            Err("helm keeps its record of the release elsewhere than in a Secret"),
            |it| record::pack_chart(&it),
        );
        chart.map(ChartSource::Installed).map_err(|why| {
            Error::Refused(format!(
                "{why}. Name the chart with --chart: a directory, REPO/NAME or oci://…, in the installed version, {} {}",
                installed.name, installed.version
            ))
        })
    }

    /// Returns a chart with the version that it has in its repository.
    pub(super) fn published(&self, chart: &Chart) -> Chart {
        match self.driver {
            DriverKind::Flux => chart.without_digest(),
            _ => chart.clone(),
        }
    }

    /// Renders the upgrade of the installed chart to Raft.
    pub(super) async fn render_upgrade(
        &self,
        switch: &RaftSwitch,
        installed: &Chart,
    ) -> Result<(Upgrade, Rendered)> {
        let maker = self.find_maker().await?;
        let set = self.stateful_set().await?;
        let mut upgrade = Upgrade {
            chart: self.find_chart(installed).await?,
            version: self.published(installed).version,
            values: self.raft_values(switch, true).await?,
            patches: maker.map_or_else(Vec::new, |it| find_patches(&it.spec, set.labels())),
        };
        let mut rendered = self.helm.dry_run(&upgrade).await?;
        // Members register for the leader's Service. Some charts have none, or only with several replicas.
        let services = rendered.objects.iter().filter(|it| it["kind"] == "Service");
        let mut services = services.filter_map(|it| serde_json::from_value(it.clone()).ok());
        let selected = services.any(|it| self.is_leader_service(&it));
        if self.options.values.is_none() && !selected {
            upgrade.values = self.raft_values(switch, false).await?;
            rendered = self.helm.dry_run(&upgrade).await?;
        }
        Ok((upgrade, rendered))
    }

    /// Renders the upgrade and tries its objects. Returns the release afterwards.
    pub(super) async fn preview_upgrade(
        &self,
        switch: &RaftSwitch,
    ) -> Result<(ReleaseSpec, TriedUpgrade)> {
        let history = self.list_revisions().await?;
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
        if self.published(&rendered.chart) != self.published(&installed) {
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
        let revision = self.deployed_in(&history)?;
        self.try_upgrade(&self.read_objects(revision).await?, &rendered)
            .await?;
        let spec = self.rendered_spec(&rendered)?;
        let calls = vec![self.helm.upgrade_command(&upgrade)];
        let tried = TriedUpgrade {
            switch: switch.clone(),
            revision,
            webhooks: list_webhooks(&rendered.objects),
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
            version: self.published(&installed).version,
            values: Values::Whole(self.values_of(release).await?),
            patches: find_patches(&release.data["spec"], self.stateful_set().await?.labels()),
        };
        self.helm.dry_run(&upgrade).await
    }

    /// Lists what a `HelmRelease` would change in the release on Raft.
    pub(crate) async fn changes_by_flux(
        &self,
        release: &DynamicObject,
        now: &ReleaseSpec,
    ) -> Result<Vec<String>> {
        let rendered = self.render_helm_release(release).await?;
        let found = now.list_changes(&self.rendered_spec(&rendered)?)?;
        if !found.is_empty() {
            return Ok(found);
        }
        let set = self.rendered_set(&rendered)?;
        if has_unseal_hook(&set) && !has_unseal_hook(&self.stateful_set().await?) {
            return Ok(vec!["the pods would get an unseal hook".to_owned()]);
        }
        let fields = self.changes_of_pods(&set).await?;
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
        let mut history = self.await_revisions().await?;
        if history.is_settled() && self.is_switched(switch, previous).await? {
            return Ok(());
        }
        if history.pending().is_some() {
            // Its `helm` was killed. Now `helm` allows only a rollback, after which the upgrade
            // starts again.
            let last = self.deployed_in(&history)?;
            let is_stopped = spec_replicas(&self.stateful_set().await?) == 0;
            self.roll_back_revision(last, armed).await?;
            if is_stopped {
                // The rollback has started members, which would keep their old image and environment.
                self.scale_away(&self.members(), armed).await?;
            }
            history = self.list_revisions().await?;
        }
        let revision = self.deployed_in(&history)?;
        let mut tried = self.tried_upgrade.lock().await.take();
        tried = tried.filter(|it| it.switch == *switch && it.revision == revision);
        if tried.is_none() {
            self.try_switch(switch).await?;
            tried = self.tried_upgrade.lock().await.take();
        }
        let tried = tried.ok_or_else(|| {
            Error::Refused("the upgrade was not tried; run the command again".to_owned())
        })?;
        let upgrade = self.helm.upgrade(&tried.upgrade, armed);
        keep_ca_bundles(&self.cluster, &tried.webhooks, upgrade, armed).await?;
        self.forget_replicas(armed).await
    }

    /// Returns the servers' StatefulSet among the objects of a chart.
    pub(super) fn set_in<'a>(&self, objects: &'a [Value]) -> Result<&'a Value> {
        find_object(objects, "StatefulSet", &self.layout.set)
    }

    /// Returns the `ConfigMap` with the servers' configuration among the objects of a chart.
    pub(super) fn config_map_in<'a>(&self, objects: &'a [Value]) -> Result<&'a Value> {
        find_object(objects, "ConfigMap", &self.config_source.object)
    }

    pub(super) fn rendered_set(&self, rendered: &Rendered) -> Result<StatefulSet> {
        parse_set(self.set_in(&rendered.objects)?)
    }

    /// Returns the release as an upgrade makes it.
    pub(super) fn rendered_spec(&self, rendered: &Rendered) -> Result<ReleaseSpec> {
        self.spec_in(&rendered.objects)
    }

    /// Returns the release as the objects of a chart make it.
    pub(super) fn spec_in(&self, objects: &[Value]) -> Result<ReleaseSpec> {
        let set = parse_set(self.set_in(objects)?)?;
        let ConfigKey { object, key, .. } = &self.config_source;
        let config = self.config_map_in(objects)?["data"][key].as_str();
        let config = config.ok_or_else(|| {
            Error::Refused(format!(
                "the chart renders no ConfigMap {object} with {key}"
            ))
        })?;
        Ok(ReleaseSpec::new(&set, config.to_owned()))
    }
}

fn has_unseal_hook(set: &StatefulSet) -> bool {
    let settings = PodSettings {
        config: String::new(),
        server: server_of(set).cloned().unwrap_or_default(),
    };
    settings.has_hook()
}

fn find_object<'a>(objects: &'a [Value], kind: &str, name: &str) -> Result<&'a Value> {
    let found = objects
        .iter()
        .find(|it| it["kind"] == kind && it["metadata"]["name"] == name);
    found.ok_or_else(|| Error::Refused(format!("the chart renders no {kind} {name}")))
}

pub(super) fn parse_set(set: &Value) -> Result<StatefulSet> {
    serde_json::from_value(set.clone())
        .map_err(|error| Error::Refused(format!("cannot parse the rendered StatefulSet: {error}")))
}
