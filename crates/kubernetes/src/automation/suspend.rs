//! Finds and suspends the automation that acts on the release: CronJobs, Jobs, Flux, Argo CD.
//!
//! What a run suspended has two annotations: the release, and the patch that makes the object what it
//! was. So exactly that is resumed, even by another process on another machine.

use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind, ListParams};
use serde_json::{Value, json};

use super::owners::{APPLICATION, ObjectId, RECONCILERS, find_resource_set, patch_command};
use crate::KubernetesPlatform;
use crate::api::apply::merge_patch;
use crate::api::client::{call, ignore_missing};
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;
use baoctl_platform::chart::fields::list;
use baoctl_platform::{
    Automation, AutomationControl, ReleaseMaker, Result, SuspendedBy, bail, refused,
};

/// The annotation on what a run suspended; its value is the release.
pub(super) const SUSPENDED: &str = "baoctl/suspended";
/// The annotation with the merge patch that resumes it.
pub(super) const RESUME: &str = "baoctl/resume";
/// The annotation that keeps a Kustomization from changing the object.
pub(super) const EXEMPT: &str = "kustomize.toolkit.fluxcd.io/reconcile";
const BATCH: &str = "batch";

fn batch_resource(kind: &str) -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk(BATCH, "v1", kind))
}

/// True for a Job that has completed or failed.
fn has_ended(object: &Value) -> bool {
    list(&object["status"]["conditions"]).any(|it| {
        matches!(it["type"].as_str(), Some("Complete" | "Failed")) && it["status"] == "True"
    })
}

/// Returns the merge patch that reverses `patch` on `object`.
fn reverse(patch: &Value, object: &Value) -> Value {
    let Value::Object(fields) = patch else {
        // Null, which removes the field, if the object does not have it.
        return object.clone();
    };
    let reversed = |(name, patch)| (name, reverse(patch, &object[name]));
    fields.iter().map(reversed).collect()
}

/// Returns true if an object with this specification is suspended, and the patch that does it.
fn suspension(kind: &str, spec: &Value) -> (bool, Value) {
    if kind == APPLICATION {
        let sync = &spec["syncPolicy"]["automated"];
        let is_off = sync.is_null() || sync["enabled"] == false;
        (is_off, json!({"syncPolicy": {"automated": null}}))
    } else {
        (spec["suspend"] == true, json!({"suspend": true}))
    }
}

/// Describes an object that acts on the release.
fn describe_automation(
    (context, release): (&str, &str),
    id: &ObjectId,
    object: &DynamicObject,
    obstacle: Option<String>,
) -> Automation {
    let (is_suspended, spec) = suspension(&id.kind, &object.data["spec"]);
    let annotation = |name: &str| object.metadata.annotations.as_ref()?.get(name).cloned();
    let recorded = annotation(RESUME).and_then(|it| serde_json::from_str::<Value>(&it).ok());
    let (by, patch) = if is_suspended {
        let unsuspend = json!({"spec": {"suspend": false}});
        match recorded.filter(|_| annotation(SUSPENDED).as_deref() == Some(release)) {
            Some(before) => (Some(SuspendedBy::Run), before),
            None => (Some(SuspendedBy::Others), unsuspend),
        }
    } else {
        let mut patch = json!({"metadata": {"annotations": {
            SUSPENDED: release, RESUME: null, EXEMPT: "disabled"}}, "spec": spec});
        let mut before = reverse(&patch, &serde_json::to_value(object).unwrap_or_default());
        // The marks of a suspension that something else has ended mean nothing.
        let annotations = &mut before["metadata"]["annotations"];
        annotations[SUSPENDED] = Value::Null;
        annotations[RESUME] = Value::Null;
        if let Some(recorded) = recorded {
            annotations[EXEMPT] = recorded["metadata"]["annotations"][EXEMPT].clone();
        }
        patch["metadata"]["annotations"][RESUME] = before.to_string().into();
        (None, patch)
    };
    let command = if by == Some(SuspendedBy::Others) && id.kind == APPLICATION {
        format!("argocd app sync {}", id.name)
    } else {
        patch_command(context, id, &patch)
    };
    Automation {
        kind: id.kind.clone(),
        namespace: id.namespace.clone(),
        name: id.name.clone(),
        suspended: by,
        // A terminating pod acts until its grace period is over, and a sync of Argo CD until it ends.
        busy: ["active", "terminating"].iter().any(|it| {
            id.kind == "Job" && object.data["status"][it].as_u64().unwrap_or_default() > 0
        }) || object.data["status"]["operationState"]["phase"] == "Running",
        reconciles: id.group != BATCH,
        obstacle: obstacle.or_else(|| find_resource_set(&object.metadata)),
        patch,
        command,
    }
}

impl KubernetesPlatform {
    /// Returns the API of its kind; `None` if the cluster no longer has it.
    pub(super) async fn api_of(&self, it: &Automation) -> Result<Option<Api<DynamicObject>>> {
        let resource = match RECONCILERS.iter().find(|(kind, _)| *kind == it.kind) {
            None => Some(batch_resource(&it.kind)),
            Some((kind, group)) => self.cluster.resource(group, kind).await?,
        };
        Ok(resource.map(|resource| self.cluster.dynamic(&it.namespace, &resource)))
    }
}

#[async_trait]
impl AutomationControl for KubernetesPlatform {
    fn has_automation(&self) -> bool {
        true
    }

    /// Finds the CronJobs, running Jobs and reconcilers that may act on the release.
    ///
    /// These are all Jobs of the namespace, because the image decides what a Job does, and each
    /// reconciler of the release, of its unseal Secret, or of one of these.
    async fn find_automation(&self) -> Result<Vec<Automation>> {
        let namespace = &self.options.namespace;
        let target = (self.cluster.context(), &*self.options.release);
        let mut objects = vec![self.set_id().await?];
        if let Some(secret) = self.cluster.find::<Secret>(&self.secrets.unseal).await? {
            let id = ObjectId::new("", "Secret", &secret.metadata);
            objects.push((id, secret.metadata));
        }
        let mut found = Vec::new();
        for kind in ["CronJob", "Job"] {
            let api = self.cluster.dynamic(namespace, &batch_resource(kind));
            let all = call(format!("listing {kind}s"), api.list(&ListParams::default())).await?;
            for object in all.items.iter().filter(|it| !has_ended(&it.data)) {
                let id = ObjectId::new(BATCH, kind, &object.metadata);
                found.push(describe_automation(target, &id, object, None));
                objects.push((id, object.metadata.clone()));
            }
        }
        let mut owners = Vec::new();
        for mut owner in self.find_owners(objects).await? {
            let removal = self.load_marks(&mut owner).await?;
            let mut it = describe_automation(target, &owner.id, &owner.object, owner.obstacle);
            if let (Some(removal), Some(SuspendedBy::Run)) = (removal, it.suspended) {
                it.command = format!("{} && {removal}", it.command);
            }
            owners.push(it);
        }
        Ok(owners.into_iter().chain(found).collect())
    }

    async fn find_maker(&self) -> Result<Option<ReleaseMaker>> {
        self.maker().await
    }

    async fn return_to_source(
        &self,
        watch: Duration,
        meter: &dyn Meter,
        must_stop: &(dyn Fn() -> bool + Sync),
        armed: &Armed,
    ) -> Result<String> {
        self.return_release(watch, meter, must_stop, armed).await
    }

    async fn toggle(&self, automation: &Automation, armed: &Armed) -> Result<()> {
        let command = &automation.command;
        if let (Some(obstacle), None) = (&automation.obstacle, automation.suspended) {
            bail!("{obstacle}");
        }
        let Some(api) = self.api_of(automation).await? else {
            return Ok(());
        };
        let resumes = automation.suspended.is_some();
        let doing = if resumes { "resuming" } else { "suspending" };
        let doing = format!("{doing} {automation}");
        let (name, patch) = (&automation.name, &automation.patch);
        let has_marks = automation.kind == APPLICATION;
        if has_marks && !resumes {
            self.save_marks(automation, armed).await?;
        }
        match ignore_missing(merge_patch(&api, name, patch, doing, armed).await) {
            Err(error) if error.status() == Some(403) => Err(refused!(
                "no permission to change {automation}: grant it (see `baoctl docs rbac`), or have an administrator run `{command}`; then resume"
            )),
            Ok(_) if has_marks && resumes => self.remove_marks(automation, armed).await,
            patched => patched.map(drop),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(value: Value) -> DynamicObject {
        serde_json::from_value(value).unwrap()
    }

    fn describe(group: &str, kind: &str, object: &DynamicObject) -> Automation {
        let id = ObjectId::new(group, kind, &object.metadata);
        describe_automation(("prod", "bao"), &id, object, None)
    }

    fn patched(object: &DynamicObject, patch: &Value) -> DynamicObject {
        let mut value = serde_json::to_value(object).unwrap();
        merge(&mut value, patch);
        self::object(value)
    }

    /// A merge patch as the API server applies it (RFC 7386).
    fn merge(value: &mut Value, patch: &Value) {
        let Value::Object(fields) = patch else {
            *value = patch.clone();
            return;
        };
        if !value.is_object() {
            *value = json!({});
        }
        for (name, patch) in fields {
            if patch.is_null() {
                value.as_object_mut().unwrap().remove(name);
            } else {
                merge(&mut value[name], patch);
            }
        }
    }

    #[test]
    fn resumed_automation_is_what_it_was() {
        let sync = json!({"automated": {"prune": true}, "retry": {"limit": 2}});
        for (group, kind, spec) in [
            ("batch", "CronJob", json!({"schedule": "* * * * *"})),
            ("batch", "Job", json!({"suspend": false})),
            (
                "helm.toolkit.fluxcd.io",
                "HelmRelease",
                json!({"interval": "1h"}),
            ),
            ("argoproj.io", APPLICATION, json!({"syncPolicy": sync})),
        ] {
            let before = object(json!({"metadata": {"name": "it", "namespace": "vault",
                "annotations": {EXEMPT: "ssa", SUSPENDED: "of an earlier run"}}, "spec": spec}));
            let active = describe(group, kind, &before);
            assert!(active.acts(), "{kind}");
            let suspended = patched(&before, &active.patch);
            assert_eq!(
                suspended.metadata.annotations.as_ref().unwrap()[EXEMPT],
                "disabled"
            );
            let suspended = describe(group, kind, &suspended);
            assert_eq!(suspended.suspended, Some(SuspendedBy::Run), "{kind}");
            assert_eq!(suspended.to_string(), format!("{kind} vault/it"));
            let after = patched(&patched(&before, &active.patch), &suspended.patch);
            assert_eq!(after.data, before.data);
            let annotations = after.metadata.annotations.unwrap();
            assert_eq!(
                Vec::from_iter(&annotations),
                [(&EXEMPT.to_owned(), &"ssa".to_owned())]
            );
        }
    }

    #[test]
    fn automation_that_was_resumed_during_the_run_is_what_it_was_in_the_end() {
        let (group, kind) = ("helm.toolkit.fluxcd.io", "HelmRelease");
        let before = object(json!({"metadata": {"name": "it"}, "spec": {"suspend": false}}));
        let suspended = patched(&before, &describe(group, kind, &before).patch);
        let resumed = patched(&suspended, &json!({"spec": {"suspend": false}}));
        let again = patched(&resumed, &describe(group, kind, &resumed).patch);
        let after = patched(&again, &describe(group, kind, &again).patch);
        assert_eq!(after.metadata.annotations.unwrap_or_default(), [].into());
        assert_eq!(after.data, before.data);
    }

    #[test]
    fn suspension_of_another_run_or_person_is_not_resumed() {
        let job = |mark: &str, status: Value| {
            object(
                json!({"metadata": {"name": "job", "namespace": "vault", "annotations": {
                SUSPENDED: mark, RESUME: "{}"}}, "spec": {"suspend": true}, "status": status}),
            )
        };
        let of = |object: &DynamicObject| describe("batch", "Job", object);
        assert_eq!(of(&job("bao", json!({}))).suspended, Some(SuspendedBy::Run));
        let mut by_hand = job("other", json!({}));
        assert_eq!(of(&by_hand).suspended, Some(SuspendedBy::Others));
        by_hand.metadata.annotations = None;
        assert_eq!(of(&by_hand).suspended, Some(SuspendedBy::Others));
        let terminating = of(&job("bao", json!({"terminating": 1})));
        assert!(terminating.acts() && !of(&by_hand).busy);
    }

    #[test]
    fn resource_set_is_an_obstacle_only_if_it_applies_suspend() {
        let obstacle = |field: &str| {
            let release = object(json!({"metadata": {
                "labels": {"resourceset.fluxcd.controlplane.io/name": "apps",
                    "resourceset.fluxcd.controlplane.io/namespace": "flux"},
                "managedFields": [{"manager": "flux-operator", "operation": "Apply",
                    "fieldsV1": {"f:spec": {field: {}}}}]}, "spec": {"suspend": false}}));
            describe("helm.toolkit.fluxcd.io", "HelmRelease", &release).obstacle
        };
        assert_eq!(obstacle("f:values"), None);
        assert!(
            obstacle("f:suspend")
                .unwrap()
                .contains("ResourceSet flux/apps")
        );
    }

    #[test]
    fn ended_job_does_not_act() {
        let job = |kind: &str, status: &str| json!({"status": {"conditions": [{"type": kind, "status": status}]}});
        assert!(has_ended(&job("Complete", "True")) && has_ended(&job("Failed", "True")));
        assert!(!has_ended(&job("Complete", "False")) && !has_ended(&job("Suspended", "True")));
        assert!(!has_ended(&json!({})));
    }
}
