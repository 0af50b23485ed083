//! The release as it is, or as a change will make it, whatever the change and the driver.

use k8s_openapi::api::apps::v1::StatefulSet;
use serde_json::Value;

use super::layout::ConfigKey;
use super::objects::ReleaseObjects;
use super::server_change::PodSettings;
use super::spec::ReleaseSpec;
use crate::KubernetesPlatform;
use crate::pods::probe::server_of;
use baoctl_platform::{RaftSwitch, Result, refused};

/// All that the servers start with: storage, members, version and seal. It may hold credentials.
#[derive(Clone)]
pub(crate) struct ReleaseState {
    pub(crate) set: StatefulSet,
    /// The text of the server's configuration.
    pub(crate) config: String,
    /// All that the chart renders; nothing without a chart.
    pub(crate) objects: Vec<Value>,
}

impl ReleaseState {
    /// Returns the parts that a switch of the storage records and compares.
    pub(crate) fn spec(&self) -> ReleaseSpec {
        ReleaseSpec::new(&self.set, self.config.clone())
    }

    /// Returns the parts that a change of version or seal records and compares.
    pub(crate) fn settings(&self) -> PodSettings {
        PodSettings {
            config: self.config.clone(),
            server: server_of(&self.set).cloned().unwrap_or_default(),
        }
    }

    /// Returns it with another configuration and another container of the server.
    pub(crate) fn with_settings(mut self, settings: PodSettings) -> Self {
        let pod = self
            .set
            .spec
            .iter_mut()
            .flat_map(|it| &mut it.template.spec);
        let mut containers = pod.flat_map(|it| &mut it.containers);
        if let Some(server) = containers.find(|it| it.name == settings.server.name) {
            *server = settings.server;
        }
        self.config = settings.config;
        self
    }
}

impl KubernetesPlatform {
    /// Reads the release as it is now.
    pub(crate) async fn read_release(&self) -> Result<ReleaseState> {
        Ok(ReleaseState {
            set: self.stateful_set().await?,
            config: self.config_text().await?,
            objects: Vec::new(),
        })
    }

    /// Returns the release as the objects of a chart make it.
    pub(super) fn release_in(&self, objects: &[Value]) -> Result<ReleaseState> {
        let set = serde_json::from_value(self.set_in(objects)?.clone())
            .map_err(|error| refused!("cannot parse the rendered StatefulSet: {error}"))?;
        let ConfigKey { object, key, .. } = &self.config_source;
        let config = self.config_map_in(objects)?["data"][key].as_str();
        let config =
            config.ok_or_else(|| refused!("the chart renders no ConfigMap {object} with {key}"))?;
        Ok(ReleaseState {
            set,
            config: config.to_owned(),
            objects: objects.to_vec(),
        })
    }

    /// Renders the release as the switch will make it. Changes nothing.
    pub(crate) async fn render_switched(&self, switch: &RaftSwitch) -> Result<ReleaseState> {
        if self.driver.uses_helm() {
            return self.release_in(&self.plan_switch(switch).await?.rendered.objects);
        }
        let changed = ReleaseObjects::on_raft(self, switch).await?;
        let now = self.read_release().await?;
        let mut then = now.settings();
        let variables = then.server.env.get_or_insert_default();
        variables.retain(|old| changed.environment.iter().all(|new| new.name != old.name));
        variables.extend(changed.environment);
        then.config = changed.config;
        Ok(now.with_settings(then))
    }
}
