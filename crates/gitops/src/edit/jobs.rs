//! Jobs that the change alters. Kubernetes refuses another pod template in an existing Job.

use itertools::Itertools;
use serde_json::Value;

use crate::find::applied::{find_applied, find_directories};
use crate::find::checkout::Checkout;
use crate::find::document::Document;
use crate::text::yaml::{Key, Node, get};
use crate::{Part, Result};

/// The annotations by which Flux and Argo CD delete such a Job and create it again.
pub const FLUX: (&str, &str) = ("kustomize.toolkit.fluxcd.io/force", "enabled");
const ARGO_CD: (&str, &str) = ("argocd.argoproj.io/sync-options", "Force=true,Replace=true");

/// Seconds that a finished Job may stand in the way until Kubernetes removes it.
const SOON: u64 = 3600;

/// True for a Job whose pod nothing can change.
///
/// Flux does not replace it, and Kubernetes does not remove it soon.
pub fn is_fixed(object: &Value) -> bool {
    let lifetime = object["spec"]["ttlSecondsAfterFinished"].as_u64();
    let force = object["metadata"]["annotations"][FLUX.0].as_str();
    object["kind"] == "Job"
        && !force.is_some_and(|it| it.eq_ignore_ascii_case(FLUX.1))
        && lifetime.is_none_or(|seconds| seconds > SOON)
}

/// Lets Flux or Argo CD replace the Jobs that these parts change. Otherwise neither applies the rest.
pub fn replace_changed(checkout: &Checkout, parts: &[Part]) -> Result<Part> {
    let title = "replace the Jobs that change: Kubernetes refuses another pod in an existing Job";
    let mut part = Part::new(title, Vec::new());
    let edits = || parts.iter().flat_map(|part| &part.edits);
    let is_changed = |it: &&Document| edits().any(|edit| it.has(edit));
    let changed: Vec<&Document> = checkout.objects("Job").filter(is_changed).collect();
    part.notes.extend(changed.iter().map(|it| format!(
        "{}: Job {} gets another address, so it runs again after the merge. If a second run would do harm, such as new secrets in place of the present ones, take its change out of the commit",
        it.place_of(&["kind".into()]), it.name()
    )));
    let has = |wanted: fn(&Document) -> bool| checkout.documents.iter().any(wanted);
    let (key, value) = if has(|it| it.kind() == "HelmRelease") {
        FLUX
    } else if has(|it| it.kind().starts_with("Application")) {
        ARGO_CD
    } else {
        return Ok(part);
    };
    // A Kustomization of Flux may say it for all of its objects.
    let has_force = |it: &&Document| it.value["spec"]["force"] == true;
    let forcing = checkout.objects("Kustomization").filter(has_force);
    let directories = forcing.flat_map(|it| find_directories(checkout, it));
    let forced: Vec<_> = directories
        .flat_map(|it| find_applied(checkout, &it))
        .collect();
    let needs_force = |it: &&Document| is_fixed(&it.value) && !forced.contains(&it.file);
    for job in changed.into_iter().filter(needs_force) {
        let path = ["metadata", "annotations", key].map(Key::from);
        let now = get(&job.value, &path).as_str().filter(|_| key == ARGO_CD.0);
        // Argo CD has other options there too.
        let own = |it: &&str| !it.starts_with("Force=") && !it.starts_with("Replace=");
        let options = now.into_iter().flat_map(|it| it.split(','));
        let value = options.map(str::trim).filter(own).chain([value]).join(",");
        part.edits.extend(job.set(&path, &Node::Plain(value))?);
    }
    Ok(part)
}
