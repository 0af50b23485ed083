//! Keeps sealed members out of the chart's Services, where no `helm` sets the values for that.

use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt;
use serde_json::json;

use crate::KubernetesPlatform;
use crate::api::apply::merge_patch;
use crate::pods::members::spec_replicas;
use baoctl_core::journal::Armed;
use baoctl_platform::Result;

/// The annotation of a Service that led to each pod before a run, ready or not.
const PUBLISHED: &str = "baoctl/published-not-ready";

impl KubernetesPlatform {
    /// Lets these Services lead only to ready pods, if the run has planned that.
    pub(super) async fn require_readiness(&self, armed: &Armed) -> Result<()> {
        if self
            .new_reads()
            .is_none_or(|it| it.services.is_none() || it.obstacle.is_some())
        {
            return Ok(());
        }
        let publishes = |it: &Service| {
            let spec = it.spec.as_ref();
            spec.is_some_and(|it| it.publish_not_ready_addresses == Some(true))
        };
        self.set_publishing(publishes, false, armed).await
    }

    /// Undoes that for a release that has a single member again.
    pub(super) async fn restore_publishing(&self, armed: &Armed) -> Result<()> {
        if spec_replicas(&self.stateful_set().await?) > 1 {
            return Ok(());
        }
        let was_changed = |it: &Service| it.annotations().contains_key(PUBLISHED);
        self.set_publishing(was_changed, true, armed).await
    }

    async fn set_publishing(
        &self,
        is_chosen: impl Fn(&Service) -> bool,
        publishes: bool,
        armed: &Armed,
    ) -> Result<()> {
        let patch = json!({
            "metadata": {"annotations": {PUBLISHED: (!publishes).then_some("true")}},
            "spec": {"publishNotReadyAddresses": publishes},
        });
        for name in ["", "-ui"].map(|it| format!("{}{it}", self.layout.set)) {
            let found = self.cluster.find::<Service>(&name).await?;
            // Members find each other by a Service without an address, before they are ready.
            if found.is_some_and(|it| is_chosen(&it)) && name != self.layout.service {
                let (services, doing) = (
                    self.cluster.api::<Service>(),
                    format!("changing Service {name}"),
                );
                merge_patch(&services, &name, &patch, doing, armed).await?;
            }
        }
        Ok(())
    }
}
