//! What a `HelmRelease` of Flux gives to the chart: its values.

use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::ResourceExt;
use kube::api::DynamicObject;
use serde_json::{Value, json};

use super::target_path::set_at_path;
use crate::KubernetesPlatform;
use baoctl_platform::{Result, refused};

impl KubernetesPlatform {
    /// Returns the values of a `HelmRelease`: those of `valuesFrom`, its own, each `targetPath`.
    pub(super) async fn values_of(&self, release: &DynamicObject) -> Result<Value> {
        let spec = &release.data["spec"];
        let namespace = release.namespace().unwrap_or_default();
        let cluster = self.cluster.in_namespace(&namespace);
        let mut values = json!({});
        let mut targeted = Vec::new();
        for from in spec["valuesFrom"].as_array().into_iter().flatten() {
            let text = |name: &str| from[name].as_str().unwrap_or_default();
            let (kind, name) = (text("kind"), text("name"));
            let key = from["valuesKey"].as_str().unwrap_or("values.yaml");
            let found = if kind == "Secret" {
                let secret = cluster.find::<Secret>(name).await?;
                let data = secret.and_then(|it| it.data).unwrap_or_default();
                data.get(key)
                    .map(|it| String::from_utf8_lossy(&it.0).into_owned())
            } else {
                let map = cluster.find::<ConfigMap>(name).await?;
                map.and_then(|it| it.data).unwrap_or_default().remove(key)
            };
            let Some(found) = found else {
                continue;
            };
            if !text("targetPath").is_empty() {
                let source = format!("{key} of {kind} {name}");
                targeted.push((text("targetPath"), found, from["literal"] == true, source));
                continue;
            }
            let unreadable = |_| refused!("{key} of {kind} {name} is no YAML");
            let value: Value = serde_saphyr::from_str(&found).map_err(unreadable)?;
            merge(&mut values, &value);
        }
        merge(&mut values, &spec["values"]);
        for (path, text, is_literal, source) in targeted {
            set_at_path(&mut values, path, &text, is_literal).ok_or_else(|| {
                refused!("{source} cannot be set at the targetPath {path:?}, which has the syntax of `helm --set`: correct \
                     the path, or add `literal: true`")
            })?;
        }
        Ok(values)
    }
}

/// Merges values as Flux does: maps by key, the rest whole. A null stays, and removes a default.
pub(super) fn merge(values: &mut Value, over: &Value) {
    let (Value::Object(values), Value::Object(over)) = (&mut *values, over) else {
        if !over.is_null() {
            *values = over.clone();
        }
        return;
    };
    for (key, over) in over {
        if over.is_null() {
            values.insert(key.clone(), Value::Null);
        } else {
            merge(values.entry(key).or_insert(Value::Null), over);
        }
    }
}
