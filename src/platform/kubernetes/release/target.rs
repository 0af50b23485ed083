//! The members as the switch to Raft will make them, whatever the driver.

use k8s_openapi::api::apps::v1::StatefulSet;
use serde_json::Value;

use super::objects::ReleaseObjects;
use crate::platform::kubernetes::KubernetesPlatform;
use crate::platform::{RaftSwitch, Result};

/// A release after its switch to Raft.
#[derive(Debug)]
pub(crate) struct SwitchedRelease {
    pub(crate) set: StatefulSet,
    /// The text of the server's configuration.
    pub(crate) config: String,
    /// All that the chart renders; nothing without a chart.
    pub(crate) objects: Vec<Value>,
}

impl KubernetesPlatform {
    /// Renders the release as the switch will make it. Changes nothing.
    pub(crate) async fn render_switched(&self, switch: &RaftSwitch) -> Result<SwitchedRelease> {
        if self.driver.uses_helm() {
            let installed = self.helm.chart().await?;
            let (_, rendered) = self.render_upgrade(switch, &installed).await?;
            return Ok(SwitchedRelease {
                set: self.rendered_set(&rendered)?,
                config: self.rendered_spec(&rendered)?.config,
                objects: rendered.objects,
            });
        }
        let changed = ReleaseObjects::on_raft(self, switch).await?;
        let mut set = self.stateful_set().await?;
        let pod = set.spec.iter_mut().flat_map(|it| &mut it.template.spec);
        let mut containers = pod.flat_map(|it| &mut it.containers);
        if let Some(server) = containers.find(|it| it.name == self.layout.container) {
            let variables = server.env.get_or_insert_default();
            variables.retain(|old| changed.environment.iter().all(|new| new.name != old.name));
            variables.extend(changed.environment);
        }
        Ok(SwitchedRelease {
            set,
            config: changed.config,
            objects: Vec::new(),
        })
    }
}
