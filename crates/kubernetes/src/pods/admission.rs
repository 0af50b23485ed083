//! Creates temporary pods so that the rules of the namespace admit them.

use std::time::Duration;

use k8s_openapi::api::core::v1::{Pod, Service};
use kube::ResourceExt;
use kube::api::PostParams;

use super::builder::containers_of;
use crate::api::client::{Cluster, call, missing_permission};
use crate::api::fields::pod_labels;
use crate::api::labels::OURS;
use crate::network::ports::may_select;
use crate::release::layout::server_in;
use baoctl_platform::{Error, Result};

/// Seconds in which a quota no longer counts a pod that was deleted.
const QUOTA_SECONDS: u32 = 10;

/// True if a quota has no room for a pod.
pub(crate) fn is_over_quota(error: &Error) -> bool {
    error.to_string().contains("exceeded quota")
}

/// True if a rule of the namespace has refused an object, and no missing right.
fn is_refusal(error: &Error) -> bool {
    matches!(error.status(), Some(400 | 403 | 422))
        && missing_permission(&error.to_string()).is_none()
}

impl Cluster {
    /// Creates a temporary pod. One that is refused becomes more like the members of `set`.
    pub(crate) async fn create_pod(&self, pod: &Pod, set: &str, dry_run: bool) -> Result<()> {
        self.admit_pod(pod, set, dry_run).await.map(drop)
    }

    /// Creates it in the same way, and returns it as it was sent.
    pub(crate) async fn admit_pod(&self, pod: &Pod, set: &str, dry_run: bool) -> Result<Box<Pod>> {
        let params = PostParams {
            dry_run,
            field_manager: None,
        };
        let (pods, mut waited) = (self.api::<Pod>(), 0);
        let doing = format!("creating the temporary pod {}", pod.name_any());
        loop {
            let mut created = call(&doing, pods.create(&params, pod))
                .await
                .map(|_| Box::new(pod.clone()));
            if created.as_ref().is_err_and(is_refusal) {
                let similar = Box::new(Box::pin(self.make_like_member(pod, set)).await?);
                created = call(&doing, pods.create(&params, &similar))
                    .await
                    .map(|_| similar);
            }
            match created {
                Err(error) if is_over_quota(&error) && waited < QUOTA_SECONDS => waited += 1,
                Err(ref error @ Error::Cluster { ref why, .. }) if is_refusal(error) => {
                    let why = format!(
                        "{why}. The pod is baoctl's own: let that quota, limit or policy admit it during the run"
                    );
                    // A 403 would ask for other credentials.
                    let status = Some(422);
                    return Err(Error::Cluster { doing, why, status });
                }
                created => return created,
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    /// Gives a pod what rules ask of the members: their resources, account, classes and labels.
    async fn make_like_member(&self, pod: &Pod, set: &str) -> Result<Pod> {
        let services: Vec<Service> = self.list().await?;
        let set = self.workload(set).await?;
        let (of_members, set) = (pod_labels(&set), set.spec.unwrap_or_default());
        let (mut pod, server) = (pod.clone(), server_in(&set.template).cloned());
        let spec = pod.spec.get_or_insert_default();
        let mut real = set.template.spec.unwrap_or_default();
        for container in containers_of(spec) {
            let model = containers_of(&mut real).find(|it| it.name == container.name);
            let model = model.as_deref().or(server.as_ref());
            container.resources = model.and_then(|it| it.resources.clone());
        }
        spec.service_account_name = real.service_account_name;
        spec.priority_class_name = real.priority_class_name;
        spec.runtime_class_name = real.runtime_class_name;
        let selector = set.selector.match_labels.unwrap_or_default();
        for (name, mut value) in of_members {
            // Nothing may take the pod for a member.
            if selector.contains_key(&name) {
                OURS.clone_into(&mut value);
            }
            let mut labels = pod.labels().clone();
            labels.entry(name).or_insert(value);
            if !services.iter().any(|it| may_select(it, &labels)) {
                *pod.labels_mut() = labels;
            }
        }
        Ok(pod)
    }
}
