//! Keeps the `caBundle` of a chart's webhooks across a call of `helm`.
//!
//! The chart renders it empty and the injector fills it, so each upgrade and rollback empties it.
//! Until the injector writes it again, new pods start without their secrets, or not at all.

use kube::ResourceExt;
use serde_json::{Value, json};

use super::chart_object::ChartObject;
use crate::api::client::Cluster;
use baoctl_core::journal::Armed;
use baoctl_platform::Result;

/// Lists the webhook configurations among the objects of a chart.
pub(super) fn list_webhooks(objects: &[Value]) -> Vec<Value> {
    let found = objects.iter().filter(|it| it["webhooks"].is_array());
    found.cloned().collect()
}

/// Awaits `helm`, then returns the bundles that it has emptied, also if it failed.
pub(super) async fn keep_ca_bundles(
    cluster: &Cluster,
    webhooks: &[Value],
    helm: impl Future<Output = Result<()>>,
    armed: &Armed,
) -> Result<()> {
    let mut saved = Vec::new();
    for manifest in webhooks {
        let object = ChartObject::locate(cluster, manifest).await?;
        saved.extend(object.read().await?.map(|live| (object, live.data)));
    }
    let result = Box::pin(helm).await;
    for (object, before) in &saved {
        // A failure must not keep clients waiting: a running injector repairs its bundle.
        let _ = return_bundles(object, &before["webhooks"], armed).await;
    }
    result
}

async fn return_bundles(object: &ChartObject<'_>, before: &Value, armed: &Armed) -> Result<()> {
    let Some(live) = object.read().await? else {
        return Ok(());
    };
    let mut webhooks = live.data["webhooks"].clone();
    for webhook in webhooks.as_array_mut().into_iter().flatten() {
        let mut earlier = before.as_array().into_iter().flatten();
        let earlier = earlier.find(|it| it["name"] == webhook["name"]);
        if let Some(bundle) = earlier.and_then(|it| it["clientConfig"].get("caBundle"))
            && webhook["clientConfig"].get("caBundle").is_none()
        {
            webhook["clientConfig"]["caBundle"] = bundle.clone();
        }
    }
    if webhooks == live.data["webhooks"] {
        return Ok(());
    }
    // The version lets the injector win if it writes meanwhile.
    let patch =
        json!({"metadata": {"resourceVersion": live.resource_version()}, "webhooks": webhooks});
    object.patch(&patch, Some(armed)).await
}
