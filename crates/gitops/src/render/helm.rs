//! Renders the chart with the changed values, where it is at hand.

use std::path::Path;

use serde_json::Value;

use crate::find::document::{Document, split};
use crate::find::values::Values;
use crate::program::run;
use crate::text::shell::matches;
use crate::text::value::{fields_of, items_of};
use crate::{Error, Result, ensure};
use baoctl_core::files;
use baoctl_platform::chart::change::find_config;

/// A configuration with Raft storage, in HCL or JSON.
const RAFT: &str = r#"storage"?\s*:?\s*\{?\s*"raft""#;

/// Refuses values with which the chart makes no servers on Raft. Returns why it cannot tell.
///
/// `given` is the server's chart as the operator names it. Nothing is downloaded unasked.
pub fn check_chart(
    before: &Values<'_>,
    changed: &Values<'_>,
    given: Option<&str>,
) -> Result<Option<String>> {
    let (checkout, release) = (changed.checkout, changed.release);
    let (own, mut values) = (&changed.installer.chart, changed.merged.clone());
    // Flux substitutes in the text of the YAML, and the chart's schema demands numbers.
    let read = |text: String| match text.parse() {
        Ok(plain @ (Value::Number(_) | Value::Bool(_))) => plain,
        _ => text.into(),
    };
    checkout.variables.resolve_all(&mut values, read);
    let directory = own.directory.as_ref().map(|it| checkout.root().join(it));
    let directory = directory.filter(|it| own.key.is_none() || it.join("charts").is_dir());
    let chart = match (given, directory) {
        (Some(chart), _) => chart.to_owned(),
        (None, Some(directory)) => {
            if let Some(key) = &own.key {
                values = Value::from_iter([(key.as_str(), values)]);
            }
            Path::new(".").join(directory).display().to_string()
        }
        (None, None) => return Ok(Some("the repository does not have the chart".to_owned())),
    };
    let directory = files::create_scratch()?;
    let file = directory.path().join("values.json");
    files::write_private(&file, values.to_string().as_bytes())?;
    let helm = std::env::var("BAOCTL_HELM").unwrap_or_else(|_| "helm".to_owned());
    // A chart may refuse the old version of Kubernetes that helm assumes.
    let arguments = [
        "template",
        "--kube-version=1.99.0",
        &format!("--values={}", file.display()),
        &format!("--namespace={}", release.namespace),
        "--",
        &release.name,
        &chart,
    ];
    let rendered = match run(&helm, Path::new("."), &arguments, &[]) {
        Ok(rendered) => split(Path::new(""), &rendered),
        Err(Error::File(_)) => return Ok(Some("`helm` is not installed".to_owned())),
        // Its message may quote values.
        Err(_) => return Ok(Some(format!("`helm template {chart}` fails"))),
    };
    let is_on_raft = |it: &Document| {
        let mut data = fields_of(&it.value["data"]);
        it.kind() == "ConfigMap" && data.any(|it| it.1.as_str().is_some_and(|it| matches(RAFT, it)))
    };
    let has_members = |it: &Document| {
        let members = it.value["spec"]["replicas"].as_u64();
        it.kind() == "StatefulSet" && members >= Some(release.replicas.into())
    };
    ensure!(
        rendered.iter().any(is_on_raft) && rendered.iter().any(has_members),
        "with the changed values of {}, the chart {chart} still makes no {} members on Raft: check that it is the chart of the \
         release, and set its values by hand",
        changed.location.place(),
        release.replicas
    );
    // The operator's own path stays as it is, and a patch may mount it.
    let is_assumed = !before.is_on_raft() && find_config(before.server()).is_none();
    let path = &changed.config.path;
    ensure!(
        !is_assumed
            || rendered
                .iter()
                .any(|it| has_members(it) && has_mount(it, path)),
        "with the changed values of {}, the chart {chart} mounts no volume at {path}, so the servers would start empty. Check \
         that it is the chart of the release, and commit the configuration that runs, with its data directory",
        changed.location.place()
    );
    Ok(None)
}

/// True if a StatefulSet has a directory on a volume.
fn has_mount(set: &Document, directory: &str) -> bool {
    let containers = items_of(&set.value["spec"]["template"]["spec"]["containers"]);
    containers
        .flat_map(|it| items_of(&it["volumeMounts"]))
        .filter_map(|it| it["mountPath"].as_str())
        .any(|it| Path::new(directory).starts_with(it))
}
