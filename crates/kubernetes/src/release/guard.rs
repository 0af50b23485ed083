//! Lets the API server refuse the old values of a release, by the policy in `docs/guard.yaml`.
//!
//! All releases share that policy, and a label subjects one to it. So lifting the guard needs no right
//! outside the namespace and works at once, and the guard ends with the release's objects.

use std::time::Duration;

use k8s_openapi::api::admissionregistration::v1::{
    ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding,
};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Patch, PatchParams};
use kube::core::ClusterResourceScope;
use kube::{Resource, ResourceExt};
use serde_json::{Value, json};

use crate::KubernetesPlatform;
use crate::api::apply::{MANAGER, merge_patch, patch_params};
use crate::api::client::{call, change, unless_forbidden};
use crate::api::objects::Payload;
use crate::api::wait::{POLL_INTERVAL, wait_until};
use crate::pods::members::wanted_replicas;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Finding, name_wait};
use baoctl_platform::{Error, Result, bail, refused};

const OBJECTS: &str = include_str!("../../../../docs/guard.yaml");
/// The name of the policy and of its binding.
const POLICY: &str = "baoctl-guard";
/// The label with the number of members.
const LABEL: &str = "baoctl/guard";
/// The annotation with the end of the policy's message.
const HINT: &str = "baoctl/guard-hint";
/// Time for the API server to load a new policy. It looks for one each second.
const LOAD_TIMEOUT: Duration = Duration::from_secs(15);

impl KubernetesPlatform {
    /// See [`baoctl_platform::Deployments::place_guard`].
    pub(super) async fn guard_release(&self, armed: &Armed) -> Result<()> {
        let members = wanted_replicas(&self.stateful_set().await?);
        let mark = (members.to_string(), self.describe_guard(members));
        self.mark_objects(Some(mark), armed).await?;
        let is_applied = unless_forbidden(self.apply_policy(armed).await)?.is_some();
        let limit = if is_applied {
            LOAD_TIMEOUT
        } else {
            Duration::ZERO
        };
        let guarded = wait_until(limit, POLL_INTERVAL, || self.is_guarded());
        if name_wait("the API server to load the guard".to_owned(), guarded).await? {
            return Ok(());
        } else if is_applied {
            bail!("the API server does not enforce the policy {POLICY}");
        }
        bail!(
            "you may not create a ValidatingAdmissionPolicy. An administrator can, once for the cluster: \
             `baoctl docs guard-policy | kubectl apply -f -`"
        )
    }

    /// Lifts the guard, if it would refuse a release on Raft with so many members. `None` lifts it anyway.
    pub(super) async fn lift_guard(&self, members: Option<u32>, armed: &Armed) -> Result<()> {
        let set = self.stateful_set().await?;
        let map: Option<ConfigMap> = self.cluster.find(&self.config_source.object).await?;
        let labels = [Some(set.labels()), map.as_ref().map(ConfigMap::labels)];
        let guarded = labels
            .into_iter()
            .find_map(|it| it?.get(LABEL)?.parse::<u32>().ok());
        if guarded.is_some_and(|all| members.is_none_or(|it| 2 * it <= all)) {
            self.mark_objects(None, armed).await?;
        }
        Ok(())
    }

    /// Says how to deploy the release, and how to lift the guard.
    fn describe_guard(&self, members: u32) -> String {
        format!(
            "Deploy it with server.ha.enabled=true, server.ha.raft.enabled=true, server.ha.replicas={members} and \
             today's server.ha.raft.config. In a Git checkout, `baoctl land` writes these values; without one, use \
             changed-values.yaml of the run. To lift this guard: `{}-`",
            self.name_label()
        )
    }

    /// Returns the command that changes the label, without its value.
    fn name_label(&self) -> String {
        let (map, set) = (&self.config_source.object, &self.layout.set);
        let namespace = self.cluster.namespace();
        format!("kubectl label -n {namespace} configmap/{map} statefulset/{set} {LABEL}")
    }

    /// Warns if the label was taken away. A rollback removes the hint too.
    pub(crate) async fn check_guard(&self) -> Result<Option<Finding>> {
        let set = self.stateful_set().await?;
        let is_lifted = set.annotations().contains_key(HINT) && !set.labels().contains_key(LABEL);
        Ok(is_lifted.then(|| {
            let (command, members) = (self.name_label(), wanted_replicas(&set));
            Finding::warn(
                "raft-guard",
                "the guard is lifted: a deployment of the old values would stop the cluster",
                format!("with all members in the release, place it again: `{command}={members} --overwrite`"),
            )
        }))
    }

    /// Writes the label and the hint of both objects, or removes them.
    async fn mark_objects(&self, mark: Option<(String, String)>, armed: &Armed) -> Result<()> {
        let (label, hint) = mark.unzip();
        let patch = json!({"metadata": {"labels": {LABEL: label}, "annotations": {HINT: hint}}});
        let (map, set) = (&self.config_source.object, &self.layout.set);
        let (maps, sets) = (
            self.cluster.api::<ConfigMap>(),
            self.cluster.api::<StatefulSet>(),
        );
        merge_patch(
            &maps,
            map,
            &patch,
            format!("labelling ConfigMap {map}"),
            armed,
        )
        .await?;
        merge_patch(
            &sets,
            set,
            &patch,
            format!("labelling StatefulSet {set}"),
            armed,
        )
        .await
    }

    async fn apply_policy(&self, armed: &Armed) -> Result<()> {
        let objects: Vec<Value> = serde_saphyr::from_multiple(OBJECTS)
            .map_err(|error| refused!("cannot read the policy {POLICY}: {error}"))?;
        self.apply_global::<ValidatingAdmissionPolicy>(&objects[0], armed)
            .await?;
        self.apply_global::<ValidatingAdmissionPolicyBinding>(&objects[1], armed)
            .await
    }

    async fn apply_global<K>(&self, object: &Value, armed: &Armed) -> Result<()>
    where
        K: Resource<Scope = ClusterResourceScope, DynamicType = ()> + Payload,
    {
        let (api, patch) = (self.cluster.all::<K>(), Patch::Apply(object));
        let params = PatchParams::apply(MANAGER).force();
        let doing = format!("applying {} {POLICY}", K::kind(&()));
        change(armed, doing, api.patch(POLICY, &params, &patch))
            .await
            .map(drop)
    }

    /// True if the policy refuses a dry run of another tool that removes the storage.
    async fn is_guarded(&self) -> Result<bool> {
        let (maps, source) = (self.cluster.api::<ConfigMap>(), &self.config_source);
        let patch = Patch::Merge(json!({"data": {&source.key: ""}}));
        let params = patch_params("baoctl-trial", None);
        match call(
            "trying the guard",
            maps.patch(&source.object, &params, &patch),
        )
        .await
        {
            Err(Error::Cluster { why, .. }) if why.contains(POLICY) => Ok(true),
            tried => tried.map(|_| false),
        }
    }
}
