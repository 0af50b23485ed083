//! Writes one object of a chart with the verb and the field manager of `helm`, or tries that.

use kube::api::{Api, DynamicObject, Patch, PostParams};
use kube::core::{GroupVersionKind, TypeMeta};
use kube::discovery::{self, Scope};
use serde_json::{Value, json};

use super::patch::{merge_object, settable_part};
use crate::api::apply::patch_params;
use crate::api::client::{Cluster, call, ignore_missing};
use crate::api::objects::from_json;
use baoctl_core::journal::Armed;
use baoctl_platform::{Error, Result, refused};

/// The field manager of `helm`. With another one, its server-side apply would meet conflicts later.
const MANAGER: &str = "helm";

/// An object of a manifest, and its place in the cluster.
///
/// A write without an [`Armed`] is a dry run: the API server checks permissions and admission.
pub(super) struct ChartObject<'a> {
    manifest: &'a Value,
    pub(super) api: Api<DynamicObject>,
    pub(super) name: &'a str,
    /// Kind and name, for messages.
    pub(super) title: String,
    pub(super) is_namespaced: bool,
}

/// True if two manifests describe the same object.
pub(super) fn is_same_object(one: &Value, other: &Value) -> bool {
    let fields = ["/kind", "/metadata/name", "/metadata/namespace"];
    fields.iter().all(|it| one.pointer(it) == other.pointer(it))
}

impl<'a> ChartObject<'a> {
    /// Finds the API of an object.
    pub(super) async fn locate(cluster: &Cluster, manifest: &'a Value) -> Result<Self> {
        let text = |field: &str| manifest[field].as_str().unwrap_or_default().to_owned();
        let (api_version, kind) = (text("apiVersion"), text("kind"));
        let name = manifest["metadata"]["name"].as_str().unwrap_or_default();
        let title = format!("{kind} {name}");
        let kind = GroupVersionKind::try_from(TypeMeta { api_version, kind })
            .map_err(|error| refused!("{title}: {error}"))?;
        let client = cluster.client();
        let found = discovery::pinned_kind(&client, &kind);
        let (resource, capabilities) = call(format!("looking for {title}"), found).await?;
        let is_namespaced = capabilities.scope == Scope::Namespaced;
        let api = if is_namespaced {
            let namespace = manifest["metadata"]["namespace"].as_str();
            cluster.dynamic(namespace.unwrap_or(cluster.namespace()), &resource)
        } else {
            Api::all_with(client, &resource)
        };
        Ok(Self {
            manifest,
            api,
            name,
            title,
            is_namespaced,
        })
    }

    /// Reads the live object; `None` if it does not exist.
    pub(super) async fn read(&self) -> Result<Option<DynamicObject>> {
        ignore_missing(call(format!("reading {}", self.title), self.api.get(self.name)).await)
    }

    /// Changes the object from what the manifests in `applied` made of it, or creates it.
    pub(super) async fn write(&self, applied: &[Value], armed: Option<&Armed>) -> Result<()> {
        let Some(live) = self.read().await? else {
            return self.create(armed).await;
        };
        let live = settable_part(json!(live));
        let earlier = applied
            .iter()
            .filter(|it| is_same_object(it, self.manifest));
        let patch = earlier
            .chain([self.manifest])
            .fold(live.clone(), |it, from| {
                merge_object(&it, from, self.manifest)
            });
        if patch == live && self.is_built_in() {
            return Ok(());
        }
        self.patch(&patch, armed).await
    }

    /// Tries to write the manifest over the live object, even if that changes nothing now.
    pub(super) async fn try_rewrite(&self) -> Result<()> {
        let live = settable_part(json!(self.read().await?));
        self.patch(&merge_object(&live, self.manifest, self.manifest), None)
            .await
    }

    /// False for a custom resource, which `helm` patches even if it is unchanged.
    fn is_built_in(&self) -> bool {
        let version = self.manifest["apiVersion"].as_str().unwrap_or_default();
        !version.contains('.') || version.contains(".k8s.io/") && !version.starts_with("gateway.")
    }

    /// Sends a JSON merge patch.
    pub(super) async fn patch(&self, patch: &Value, armed: Option<&Armed>) -> Result<()> {
        let params = patch_params(MANAGER, armed);
        let patch = Patch::Merge(patch);
        let changed = self.api.patch(self.name, &params, &patch);
        let changed = call(format!("changing {}", self.title), changed).await;
        changed.map(drop).map_err(hide_quoted_object)
    }

    /// Creates the object.
    pub(super) async fn create(&self, armed: Option<&Armed>) -> Result<()> {
        let params = PostParams {
            dry_run: armed.is_none(),
            field_manager: Some(MANAGER.to_owned()),
        };
        let new = from_json(self.manifest.clone())?;
        let created = self.api.create(&params, &new);
        call(format!("creating {}", self.title), created)
            .await
            .map(drop)
    }
}

/// Removes the object that the API server quotes if a patch has a wrong type: it may hold secrets.
fn hide_quoted_object(mut error: Error) -> Error {
    if let Error::Cluster { why, .. } = &mut error
        && let Some((start, rest)) = why.split_once("Invalid value: \"{")
    {
        let reason = rest.rsplit_once("}\": ").map_or("invalid value", |it| it.1);
        *why = format!("{start}{reason}");
    }
    error
}
