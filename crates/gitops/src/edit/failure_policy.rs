//! The `failurePolicy` of k3s and RKE2. By default they uninstall a release whose upgrade has failed.

use crate::find::document::Document;
use crate::find::values::Values;
use crate::text::yaml::{Node, keys};
use crate::{Part, Result};

/// Lets the release's `HelmChart` leave a failed upgrade as it is. A `HelmChartConfig` overrides it.
pub fn keep_failed_release(found: &Values<'_>) -> Result<Part> {
    let title = "keep the release after a failed upgrade: k3s would uninstall it";
    let mut part = Part::new(title, Vec::new());
    let name = &found.release.name;
    let is_installer =
        |it: &&Document| it.file == found.installer.file && it.value["spec"]["sourceRef"].is_null();
    let Some(chart) = found.checkout.named("HelmChart", name).find(is_installer) else {
        return Ok(part);
    };
    let mut configs = found.checkout.named("HelmChartConfig", name);
    let config = configs.find(|it| it.value["spec"]["failurePolicy"].is_string());
    let document = config.unwrap_or(chart);
    let policy = document.value["spec"]["failurePolicy"].as_str();
    if policy.is_none_or(|it| ["", "reinstall"].contains(&it)) {
        let abort = Node::Plain("abort".to_owned());
        part.edits = document.set(&keys("spec.failurePolicy"), &abort)?;
    }
    Ok(part)
}
