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
use crate::inspect::{fail, pass, warn};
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
const APPLY: &str = "`baoctl docs guard-policy | kubectl apply -f -`";
const FORCED: &str = "`kubectl apply --force` answers a refusal of the cluster's outdated policy by replacing the StatefulSet";

/// The API server's answer to a dry run that removes the storage.
#[derive(Clone, Copy, PartialEq, Eq)]
enum GuardAnswer {
    Allowed,
    Forbidden,
    /// A policy without a `reason` calls it invalid, and a forced apply then deletes the object.
    Invalid,
}

impl KubernetesPlatform {
    /// See [`baoctl_platform::Deployments::place_guard`]. Where a refusal would do harm, it lifts the guard.
    pub(super) async fn guard_release(&self, armed: &Armed) -> Result<()> {
        if let Some([why, cure]) = self.find_reinstaller().await? {
            self.lift_guard(None, armed).await?;
            bail!("{why}. For a guard, {cure}, and then run `baoctl repair`");
        }
        let members = wanted_replicas(&self.stateful_set().await?);
        let mark = (members.to_string(), self.describe_guard(members));
        self.mark_objects(Some(mark), armed).await?;
        let is_applied = unless_forbidden(self.apply_policy(armed).await)?.is_some();
        let limit = if is_applied {
            LOAD_TIMEOUT
        } else {
            Duration::ZERO
        };
        let is_guarded = || async { Ok(self.try_guard().await? == GuardAnswer::Forbidden) };
        let guarded = wait_until(limit, POLL_INTERVAL, is_guarded);
        if name_wait("the API server to load the guard".to_owned(), guarded).await? {
            return Ok(());
        } else if self.try_guard().await? == GuardAnswer::Invalid {
            self.mark_objects(None, armed).await?;
            bail!("{FORCED}. Let an administrator update it: {APPLY}. Then run `baoctl repair`");
        } else if is_applied {
            bail!("the API server does not enforce the policy {POLICY}");
        }
        bail!(
            "you may not create a ValidatingAdmissionPolicy. An administrator can, once for the cluster: {APPLY}"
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

    /// Tries the guard. It fails for one whose refusal would end all members.
    pub(crate) async fn check_guard(&self) -> Result<Finding> {
        let set = self.stateful_set().await?;
        let (has_label, members) = (set.labels().contains_key(LABEL), wanted_replicas(&set));
        // A rollback removes the hint too.
        let is_lifted = set.annotations().contains_key(HINT) && !has_label;
        let (answer, command) = (self.try_guard().await, self.name_label());
        let is_placed = answer
            .as_ref()
            .map_or(has_label, |it| *it != GuardAnswer::Allowed);
        let open = "a deployment of the old values would stop the cluster";
        Ok(match (self.find_reinstaller().await?, answer) {
            (Some([why, cure]), _) if is_placed => {
                fail(why, format!("{cure}. Or lift the guard: `{command}-`"))
            }
            (Some([why, cure]), _) => warn(
                format!("the release has no guard, because {why}"),
                format!("{cure}, and then run `baoctl repair`"),
            ),
            (None, Ok(GuardAnswer::Invalid)) => fail(
                FORCED,
                format!("`baoctl repair` updates it. So can an administrator: {APPLY}"),
            ),
            (None, _) if is_lifted => warn(
                format!("the guard is lifted: {open}"),
                format!(
                    "with all members in the release, place it again: `{command}={members} --overwrite`"
                ),
            ),
            (None, _) if !has_label => warn(
                format!("the release has no guard: {open}"),
                "`baoctl repair` places it",
            ),
            (None, Ok(GuardAnswer::Forbidden)) => pass("Kubernetes refuses the old values"),
            (None, Ok(GuardAnswer::Allowed)) => warn(
                format!("the guard refuses nothing: {open}"),
                format!("`baoctl repair` places it. Its policy may need an administrator: {APPLY}"),
            ),
            // A reader has no right to a dry run.
            (None, Err(error)) => warn(
                format!("the release has the guard's label, and its policy was not tried: {error}"),
                "`baoctl docs rbac` has the rights for that",
            ),
        })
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

    /// Removes the storage in a dry run, as another tool.
    async fn try_guard(&self) -> Result<GuardAnswer> {
        let (maps, source) = (self.cluster.api::<ConfigMap>(), &self.config_source);
        let patch = Patch::Merge(json!({"data": {&source.key: ""}}));
        let params = patch_params("baoctl-trial", None);
        match call(
            "trying the guard",
            maps.patch(&source.object, &params, &patch),
        )
        .await
        {
            Err(Error::Cluster { why, status, .. }) if why.contains(POLICY) => Ok(match status {
                Some(403) => GuardAnswer::Forbidden,
                _ => GuardAnswer::Invalid,
            }),
            tried => tried.map(|_| GuardAnswer::Allowed),
        }
    }
}
