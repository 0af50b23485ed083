//! Finds the reconcilers that restore an object from its source: Flux and Argo CD.

use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::ResourceExt;
use kube::api::{DynamicObject, ListParams};
use serde_json::{Value, json};

use crate::api::client::{Cluster, call, ignore_missing, unless_forbidden};
use crate::{KubernetesPlatform, Options};
use baoctl_core::model::{kubectl, quote};
use baoctl_platform::Result;
use baoctl_platform::chart::fields::{list, text};
use baoctl_platform::chart::owners::{is_in_cluster, makes_release};

/// Argo CD's kind and API group.
pub(super) const APPLICATION: &str = "Application";
const ARGO_CD: &str = "argoproj.io";
const APPLICATION_SET: &str = "ApplicationSet";
const SOURCES: &str = "source.toolkit.fluxcd.io";
pub(super) const KUSTOMIZATION: &str = "Kustomization";
pub(super) const HELM_RELEASE: &str = "HelmRelease";
/// Kind and API group of each reconciler. Flux puts labels with its groups on what it manages.
pub(super) const RECONCILERS: [(&str, &str); 3] = [
    (HELM_RELEASE, "helm.toolkit.fluxcd.io"),
    (KUSTOMIZATION, "kustomize.toolkit.fluxcd.io"),
    (APPLICATION, ARGO_CD),
];
/// The beginning of Argo CD's field managers, `argocd-controller` and `argocd-application-controller`.
///
/// The label `app.kubernetes.io/instance` proves nothing: every chart sets it.
const ARGO_CD_MANAGER: &str = "argocd-";
/// The field manager of a Kustomization.
const FLUX_MANAGER: &str = "kustomize-controller";
/// The annotation of its default tracking since version 3, and a label of others.
const TRACKING_ID: &str = "argocd.argoproj.io/tracking-id";
const TRACKING_LABEL: &str = "argocd.argoproj.io/instance";
/// The label of its default tracking before version 3. With other tracking, it is the chart's.
const INSTANCE_LABEL: &str = "app.kubernetes.io/instance";
/// The annotation by which the operator confirms that Argo CD on another cluster syncs nothing.
const SYNC_IS_OFF: &str = "baoctl/argo-cd-sync";

/// The identity of an object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ObjectId {
    pub group: String,
    pub kind: String,
    pub namespace: String,
    pub name: String,
}

impl ObjectId {
    pub fn new(group: &str, kind: &str, metadata: &ObjectMeta) -> Self {
        let namespace = metadata.namespace.as_deref().unwrap_or_default();
        let name = metadata.name.as_deref().unwrap_or_default();
        Self::named(group, kind, namespace, name)
    }

    pub fn named(group: &str, kind: &str, namespace: &str, name: &str) -> Self {
        Self {
            group: group.to_owned(),
            kind: kind.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        }
    }

    /// Returns the source of a Kustomization, which by default is in its `namespace`.
    pub fn source_of(kustomization: &DynamicObject, namespace: &str) -> Self {
        let source = &kustomization.data["spec"]["sourceRef"];
        let (kind, name) = (text(&source["kind"]), text(&source["name"]));
        let namespace = source["namespace"].as_str().unwrap_or(namespace);
        Self::named(SOURCES, kind, namespace, name)
    }
}

/// A reconciler, or the trace of one that this cluster does not know.
pub(super) struct Owner {
    pub id: ObjectId,
    pub object: DynamicObject,
    /// Why its suspension would not last, with the way out.
    pub obstacle: Option<String>,
}

impl Owner {
    fn new(id: ObjectId, object: DynamicObject, obstacle: Option<String>) -> Self {
        Self {
            id,
            object,
            obstacle,
        }
    }
}

fn find_label<'a>(metadata: &'a ObjectMeta, name: &str) -> Option<&'a str> {
    metadata.labels.as_ref()?.get(name).map(String::as_str)
}

/// Returns the Flux reconcilers in an object's labels.
pub(super) fn flux_owners(metadata: &ObjectMeta) -> impl Iterator<Item = ObjectId> + use<'_> {
    RECONCILERS.into_iter().filter_map(move |(kind, group)| {
        let label = |field: &str| find_label(metadata, &format!("{group}/{field}"));
        let (namespace, name) = (label("namespace")?, label("name")?);
        Some(ObjectId::named(group, kind, namespace, name))
    })
}

/// True if Flux or Argo CD applies objects as this field manager.
pub(crate) fn is_reconciler(manager: &str) -> bool {
    manager.starts_with(ARGO_CD_MANAGER) || manager == FLUX_MANAGER
}

fn is_from_argo_cd(metadata: &ObjectMeta) -> bool {
    let managers = metadata.managed_fields.iter().flatten();
    let mut managers = managers.filter_map(|it| it.manager.as_deref());
    managers.any(|it| it.starts_with(ARGO_CD_MANAGER))
        || find_tracking_name(metadata).is_some()
        || find_label(metadata, TRACKING_LABEL).is_some()
}

/// True if Flux or Argo CD applies the object itself, and not as a part of a Helm release.
pub(crate) fn is_applied_by_reconciler(metadata: &ObjectMeta) -> bool {
    is_from_argo_cd(metadata) || flux_owners(metadata).any(|it| it.kind == KUSTOMIZATION)
}

/// Returns an object as an Application lists it among its resources.
pub(super) fn find_resource<'a>(
    application: &'a DynamicObject,
    id: &ObjectId,
) -> Option<&'a Value> {
    let wanted = [&id.group, &id.kind, &id.name, &id.namespace];
    list(&application.data["status"]["resources"])
        .find(|it| ["group", "kind", "name", "namespace"].map(|field| text(&it[field])) == wanted)
}

/// Returns the name of the Application in an object's tracking annotation.
fn find_tracking_name(metadata: &ObjectMeta) -> Option<&str> {
    let id = metadata.annotations.as_ref()?.get(TRACKING_ID)?;
    id.split(':').next()
}

/// True if Argo CD marks the objects of this Application with this name.
fn is_tracked_as(application: &DynamicObject, mark: &str) -> bool {
    let name = application.name_any();
    let namespace = application.namespace().unwrap_or_default();
    // Outside Argo CD's own namespace, the mark has that of the Application.
    let own = application.data["status"]["controllerNamespace"].as_str();
    mark == format!("{namespace}_{name}") || mark == name && own.is_none_or(|it| it == namespace)
}

/// Returns the Applications that apply an object to this cluster.
///
/// Those of other clusters list an object of the same name. A destination alone cannot exclude one:
/// Argo CD may know its own cluster under any name and address.
fn select_applications<'a>(
    all: &'a [DynamicObject],
    id: &ObjectId,
    metadata: &ObjectMeta,
) -> Vec<&'a DynamicObject> {
    let tracked = find_tracking_name(metadata);
    let label = |name| find_label(metadata, name);
    let mark = tracked.or(label(TRACKING_LABEL)).or(label(INSTANCE_LABEL));
    let listing = all.iter().filter(|it| find_resource(it, id).is_some());
    let (own, others): (Vec<_>, Vec<_>) = listing.partition(|it| {
        is_in_cluster(&it.data["spec"]["destination"])
            || mark.is_some_and(|mark| is_tracked_as(it, mark))
    });
    // A label that names none of them excludes none: it may be cut short, or not be Argo CD's.
    if own.is_empty() && tracked.is_none() {
        others
    } else {
        own
    }
}

/// True if an `ApplicationSet` leaves the sync policy of this Application as it is.
///
/// Its `applicationsSync` proves nothing: the controller's `--policy` overrules it.
fn keeps_sync_policy(set: &Value, application: &str) -> bool {
    list(&set["spec"]["ignoreApplicationDifferences"])
        .filter(|it| ["", application].contains(&text(&it["name"])))
        .flat_map(|it| list(&it["jsonPointers"]).chain(list(&it["jqPathExpressions"])))
        .map(|it| text(it).replace('.', "/"))
        .any(|path| matches!(&*path, "/spec/syncPolicy" | "/spec/syncPolicy/automated"))
}

/// True if an `ApplicationSet` starts the syncs of its Applications, whatever their sync policy.
fn has_rolling_sync(set: &Value) -> bool {
    set["spec"]["strategy"]["type"] == "RollingSync"
}

/// Describes how an `ApplicationSet` would undo the suspension of its Application, with the way out.
fn find_set_obstacle(context: &str, set: &DynamicObject, application: &str) -> Option<String> {
    let mut spec = json!({});
    if !keeps_sync_policy(&set.data, application) {
        let ignored = set.data["spec"]["ignoreApplicationDifferences"].as_array();
        let mut ignored = ignored.cloned().unwrap_or_default();
        ignored.push(json!({"jsonPointers": ["/spec/syncPolicy"]}));
        spec["ignoreApplicationDifferences"] = ignored.into();
    }
    let why = if has_rolling_sync(&set.data) {
        // With the sync policy ignored, the automated sync of all its Applications stays off. A deny
        // window would leave a sync waiting, which blocks each sync by hand.
        spec["strategy"] = json!({"type": "AllAtOnce"});
        "syncs it by RollingSync, even without automated sync. Pause the syncs of all its \
         Applications until Git has the release as it runs, then restore its strategy"
    } else if spec["ignoreApplicationDifferences"].is_array() {
        "turns its automated sync on again"
    } else {
        return None;
    };
    let id = ObjectId::new(ARGO_CD, APPLICATION_SET, &set.metadata);
    Some(format!(
        "{APPLICATION_SET} {}/{} {why}. Change it, in Git if it comes from there: {}",
        id.namespace,
        id.name,
        patch_command(context, &id, &json!({"spec": spec}))
    ))
}

/// Describes a `ResourceSet` of the Flux Operator that would end the object's suspension.
///
/// No annotation exempts an object from it, but it restores only the fields that it applies.
pub(super) fn find_resource_set(metadata: &ObjectMeta) -> Option<String> {
    let labels = metadata.labels.as_ref()?;
    let label = |field: &str| labels.get(&format!("resourceset.fluxcd.controlplane.io/{field}"));
    let (namespace, name) = (label("namespace")?, label("name")?);
    let managers = metadata.managed_fields.iter().flatten();
    let applied = managers.filter(|it| it.operation.as_deref() == Some("Apply"));
    let mut fields = applied.filter_map(|it| it.fields_v1.as_ref());
    fields.find(|it| it.0["f:spec"]["f:suspend"].is_object())?;
    Some(format!(
        "ResourceSet {namespace}/{name} would resume it. Remove `suspend: false` from its template, in \
         Git if it comes from there, and wait until that is applied"
    ))
}

impl KubernetesPlatform {
    pub(super) async fn find_object(&self, id: &ObjectId) -> Result<Option<DynamicObject>> {
        let Some(resource) = self.cluster.resource(&id.group, &id.kind).await? else {
            return Ok(None);
        };
        let api = self.cluster.dynamic(&id.namespace, &resource);
        let doing = format!("reading {} {}/{}", id.kind, id.namespace, id.name);
        ignore_missing(call(doing, api.get(&id.name)).await)
    }

    /// Finds each reconciler of the objects, and each reconciler of those, the topmost first.
    ///
    /// Nothing above a Kustomization is needed: it manages no object of the release, and what a run
    /// suspends is exempt from it.
    pub(super) async fn find_owners(
        &self,
        mut objects: Vec<(ObjectId, ObjectMeta)>,
    ) -> Result<Vec<Owner>> {
        let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
        for object in list_helm_releases(&self.cluster, &self.options).await? {
            let id = ObjectId::new(RECONCILERS[0].1, HELM_RELEASE, &object.metadata);
            seen.insert(id.clone());
            objects.push((id.clone(), object.metadata.clone()));
            found.push(Owner::new(id, object, None));
        }
        let mut applications: Option<Vec<DynamicObject>> = None;
        while let Some((id, metadata)) = objects.pop() {
            let mut owners = Vec::new();
            if id.kind != KUSTOMIZATION {
                for owner in flux_owners(&metadata) {
                    if let Some(object) = self.find_object(&owner).await? {
                        owners.push(Owner::new(owner, object, None));
                    }
                }
            }
            if is_from_argo_cd(&metadata) {
                if applications.is_none() {
                    // Without the right to list them, Argo CD counts as one of another cluster.
                    applications = Some(self.cluster.list_optional(ARGO_CD, APPLICATION).await?);
                }
                let all = applications.as_deref().unwrap_or_default();
                let selected = select_applications(all, &id, &metadata);
                for it in &selected {
                    owners.push(self.describe_application((*it).clone()).await?);
                }
                if selected.is_empty() && id.kind != APPLICATION {
                    owners.push(trace_of_argo_cd(self.cluster.context(), &id, &metadata));
                }
            }
            for owner in owners {
                if seen.insert(owner.id.clone()) {
                    objects.push((owner.id.clone(), owner.object.metadata.clone()));
                    found.push(owner);
                }
            }
        }
        found.reverse();
        Ok(found)
    }

    /// Describes an Application, with the obstacle that its `ApplicationSet` is.
    async fn describe_application(&self, mut application: DynamicObject) -> Result<Owner> {
        let id = ObjectId::new(ARGO_CD, APPLICATION, &application.metadata);
        let (mut owners, mut obstacle) = (application.owner_references().iter(), None);
        if let Some(owner) = owners.find(|it| it.kind == APPLICATION_SET)
            && let set = ObjectId::named(ARGO_CD, APPLICATION_SET, &id.namespace, &owner.name)
            && let Some(set) = self.find_object(&set).await?
        {
            if has_rolling_sync(&set.data) {
                // The set turns the automated sync off, and does the same itself.
                application.data["spec"]["syncPolicy"]["automated"] = json!({});
            }
            obstacle = find_set_obstacle(self.cluster.context(), &set, &id.name);
        }
        Ok(Owner::new(id, application, obstacle))
    }
}

/// Returns the objects of Flux that make the release.
///
/// `helm upgrade` removes the labels by which Flux marks what it made, so these are no help.
pub(crate) async fn list_helm_releases(
    cluster: &Cluster,
    options: &Options,
) -> Result<Vec<DynamicObject>> {
    let (kind, group) = RECONCILERS[0];
    let everywhere = cluster.list_everywhere(group, kind).await;
    let mut all = if let Some(all) = unless_forbidden(everywhere)? {
        all.unwrap_or_default()
    } else {
        // The labels lead to it until the switch.
        let Some(resource) = cluster.resource(group, kind).await? else {
            return Ok(Vec::new());
        };
        let api = cluster.dynamic(&options.namespace, &resource);
        let listed = call("listing HelmReleases", api.list(&ListParams::default())).await;
        unless_forbidden(listed)?.map_or_else(Vec::new, |it| it.items)
    };
    all.retain(|it| {
        let own = (&*it.name_any(), it.metadata.namespace.as_deref());
        let release = (&*options.release, &*options.namespace);
        makes_release(&it.data["spec"], own, release)
    });
    Ok(all)
}

/// Returns where Flux keeps helm's record of a `HelmRelease`: by default beside it.
pub(crate) fn helm_namespace(release: &DynamicObject) -> Option<String> {
    // That of the installed release counts until Flux moves it.
    let named = [&release.data["status"], &release.data["spec"]];
    let named = named.iter().find_map(|it| it["storageNamespace"].as_str());
    named.map(str::to_owned).or_else(|| release.namespace())
}

/// Describes an Argo CD that runs on another cluster, or did once.
fn trace_of_argo_cd(context: &str, id: &ObjectId, metadata: &ObjectMeta) -> Owner {
    let annotation = |name: &str| metadata.annotations.as_ref()?.get(name).cloned();
    let application = find_tracking_name(metadata).unwrap_or("of another cluster");
    let owner = ObjectId::named(ARGO_CD, APPLICATION, "", application);
    let is_off = annotation(SYNC_IS_OFF).as_deref() == Some("off");
    let automated = if is_off { Value::Null } else { json!({}) };
    let mut object = DynamicObject {
        types: None,
        metadata: ObjectMeta::default(),
        data: json!({"spec": {"syncPolicy": {"automated": automated}}}),
    };
    object.metadata.name = Some(owner.name.clone());
    let obstacle = format!(
        "an Argo CD outside this cluster manages {kind} {name}. Turn off its automated sync there until Git has \
         the release on Raft: argocd app set APPLICATION --sync-policy none. Then confirm it here: {kubectl} annotate \
         {kind} {name} {SYNC_IS_OFF}=off",
        kind = id.kind.to_lowercase(),
        name = id.name,
        kubectl = kubectl(context, &id.namespace),
    );
    Owner::new(owner, object, Some(obstacle))
}

/// Returns the command that applies a merge patch by hand.
pub(super) fn patch_command(context: &str, id: &ObjectId, patch: &Value) -> String {
    let (kind, group, name) = (id.kind.to_lowercase(), &id.group, &id.name);
    let (kubectl, patch) = (kubectl(context, &id.namespace), patch.to_string());
    let patch = quote(&patch);
    format!("{kubectl} patch {kind}.{group} {name} --type=merge -p {patch}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn metadata(value: Value) -> ObjectMeta {
        serde_json::from_value(value).unwrap()
    }

    #[test]
    fn flux_reconciler_is_found_by_labels() {
        let metadata = metadata(json!({"labels": {
            "helm.toolkit.fluxcd.io/name": "openbao", "helm.toolkit.fluxcd.io/namespace": "vault",
            "kustomize.toolkit.fluxcd.io/name": "without a namespace it is another label",
        }}));
        let found: Vec<_> = flux_owners(&metadata).collect();
        assert_eq!(found.len(), 1);
        let names = (&*found[0].kind, &*found[0].namespace, &*found[0].name);
        assert_eq!(names, ("HelmRelease", "vault", "openbao"));
    }

    #[test]
    fn helm_release_is_known_by_the_release_that_it_makes() {
        let makes = |spec: Value| {
            let found = [("bao", "flux"), ("vault-bao", "vault"), ("bao", "vault")];
            found.map(|release| makes_release(&spec, ("bao", Some("flux")), release))
        };
        assert_eq!(makes(json!({})), [true, false, false]);
        let target = json!({"targetNamespace": "vault"});
        assert_eq!(makes(target), [false, true, false]);
        let named = json!({"targetNamespace": "vault", "releaseName": "bao"});
        assert_eq!(makes(named), [false, false, true]);
    }

    #[test]
    fn argo_cd_is_known_by_manager_or_annotation_and_never_by_a_label() {
        let label = json!({"labels": {"app.kubernetes.io/instance": "openbao"}});
        assert!(!is_from_argo_cd(&metadata(label)));
        let manager = json!({"managedFields": [{"manager": "argocd-controller"}]});
        assert!(is_from_argo_cd(&metadata(manager)));
        let tracked = json!({"name": "bao", "namespace": "vault", "annotations": {
            TRACKING_ID: "secrets:apps/StatefulSet:vault/bao"}});
        let tracked = metadata(tracked);
        assert!(is_from_argo_cd(&tracked));
        let id = ObjectId::new("apps", "StatefulSet", &tracked);
        let Owner {
            id: owner,
            obstacle,
            ..
        } = trace_of_argo_cd("prod", &id, &tracked);
        assert_eq!(owner.name, "secrets");
        let confirm =
            "kubectl --context prod -n vault annotate statefulset bao baoctl/argo-cd-sync=off";
        assert!(obstacle.unwrap().ends_with(confirm));
    }

    #[test]
    fn applications_of_other_clusters_are_not_selected() {
        let application = |namespace: &str, name: &str, server: &str| {
            let listed = json!([{"kind": "Secret", "namespace": "vault", "name": "bao"}]);
            let object = json!({"metadata": {"name": name, "namespace": namespace},
                "spec": {"destination": {"server": server}},
                "status": {"controllerNamespace": "argocd", "resources": listed}});
            serde_json::from_value::<DynamicObject>(object).unwrap()
        };
        let all = [
            application("argocd", "a", "https://a"),
            application("team", "a", "https://b"),
            application("argocd", "own", "https://kubernetes.default.svc"),
        ];
        let select = |all: &[DynamicObject], tracked: Option<&str>, instance: &str| {
            let tracked = tracked.map(|it| json!({TRACKING_ID: format!("{it}:/Secret:vault/bao")}));
            let secret = metadata(json!({"name": "bao", "namespace": "vault",
                "annotations": tracked, "labels": {INSTANCE_LABEL: instance}}));
            let found = select_applications(all, &ObjectId::new("", "Secret", &secret), &secret);
            let places = found.iter().map(|it| all.iter().position(|own| own == *it));
            places.flatten().collect::<Vec<_>>()
        };
        assert_eq!(select(&all, Some("own"), "a"), [2]);
        assert_eq!(select(&all, None, "bao"), [2]);
        // Two Applications share the object.
        assert_eq!(select(&all, Some("a"), "bao"), [0, 2]);
        let by_address = &all[..2];
        assert_eq!(select(by_address, Some("team_a"), "bao"), [1]);
        assert_eq!(select(by_address, None, "a"), [0]);
        assert_eq!(select(by_address, None, "bao"), [0, 1]);
        assert!(select(by_address, Some("of-another-argo-cd"), "a").is_empty());
    }

    #[test]
    fn rolling_sync_is_an_obstacle_even_if_the_sync_policy_is_ignored() {
        let obstacle = |strategy: &str| {
            let set = json!({"metadata": {"name": "all"}, "spec": {"strategy": {"type": strategy},
                "ignoreApplicationDifferences": [{"jsonPointers": ["/spec/syncPolicy"]}]}});
            find_set_obstacle("prod", &serde_json::from_value(set).unwrap(), "bao")
        };
        let patch = r#"'{"spec":{"strategy":{"type":"AllAtOnce"}}}'"#;
        assert!(obstacle("RollingSync").unwrap().ends_with(patch));
        assert_eq!(obstacle("AllAtOnce"), None);
    }

    #[test]
    fn application_set_that_ignores_the_sync_policy_is_no_obstacle() {
        let set = |spec: Value| json!({"spec": spec});
        let ignoring = |it: Value| set(json!({"ignoreApplicationDifferences": [it]}));
        let named =
            |name: &str| ignoring(json!({"name": name, "jsonPointers": ["/spec/syncPolicy"]}));
        for it in [
            set(json!({})),
            set(json!({"syncPolicy": {"applicationsSync": "create-only"}})),
            ignoring(json!({"jsonPointers": ["/spec/source"]})),
            named("shop"),
        ] {
            assert!(!keeps_sync_policy(&it, "bao"), "{it}");
        }
        for it in [
            ignoring(json!({"jsonPointers": ["/spec/syncPolicy"]})),
            ignoring(json!({"jqPathExpressions": [".spec.syncPolicy.automated"]})),
            named("bao"),
        ] {
            assert!(keeps_sync_policy(&it, "bao"), "{it}");
        }
    }
}
