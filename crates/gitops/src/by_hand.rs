//! Refuses a move whose values baoctl cannot write, with all else that an edit would have said.

use itertools::Itertools;

use super::edit::include::describe_include;
use super::find::foreign::BY_HAND;
use super::find::values::{ConfigOrigin, Values};
use super::find::variables::with_defaults;
use super::text::shell::matches;
use super::text::yaml::indent;
use super::{Change, Error, Part, credentials};
use baoctl_core::model::quote;

/// Words of programs that only render a chart: cdk8s, Tanka, Tilt's `helm`, and Pulumi's `Chart`.
const RENDERS: &str =
    r"\bcdk8s\b|\bhelm\.template\(|k8s_yaml\(\s*helm\(|\bhelm\.?v[34]\.(?:New)?Chart\(";

/// Returns the refusal of a change. It has a configuration only if that is the release's own.
pub(super) fn refuse(found: &Values<'_>, change: &Change, parts: &[Part]) -> Error {
    let file = &found.location.document.file;
    let way = match change.files.get(file).filter(|_| {
        found.origin != ConfigOrigin::Unknown
            && !credentials::has_any(&with_defaults(&found.config_text))
    }) {
        Some(text) => format!(
            "{BY_HAND}, and then set these values there, before they are applied again:\n{}",
            indent(&text.lines().skip(1).join("\n"), 2).trim_end()
        ),
        None => describe_export(found),
    };
    let mut lines = vec![format!("{}. {way}", found.describe_obstacle())];
    for part in parts {
        let edits = part.edits.iter().filter(|it| it.file != *file);
        let places = edits
            .map(|it| found.checkout.place_of(it))
            .unique()
            .join(", ");
        lines.extend(
            (!places.is_empty()).then(|| format!("to do by hand: {}: {places}", part.title)),
        );
    }
    lines.extend(change.list_tasks());
    Error::Refused(lines.join("\n"))
}

/// Names the commands that get the values from the release itself.
fn describe_export(found: &Values<'_>) -> String {
    let release = found.release;
    let context = release.name_context();
    let [name, namespace, context] = [&release.name, &release.namespace, context].map(quote);
    let export = format!("helm get values {name} -n {namespace} --kube-context {context} -o yaml");
    let Some(tool) = found.installer.tool else {
        return format!(
            "{BY_HAND}. Then, before they are applied again, set there the values that `{export}` prints. Under Argo CD, \
             helm has no record: `baoctl docs gitops` lists the values"
        );
    };
    let file = quote(&found.location.document.file.to_string_lossy());
    let include = describe_include(found, tool);
    let write = format!(
        "write the values that `baoctl docs gitops` lists under \"Without a record of helm\" to {file}"
    );
    let end = format!("Take secrets out of that file, or encrypt it. Then {include}");
    if lacks_record(found) {
        return format!(
            "A chart that is only rendered leaves no record of helm to take them from. {BY_HAND}, and before the next apply {write}. {end}"
        );
    }
    let by_hand = format!(
        "{BY_HAND}, and before the next apply type `{export} > {file}`. If helm does not know the release, {write}. {end}"
    );
    if found.checkout.live.is_some() || found.installer.has_secrets {
        return format!(
            "baoctl does not commit the configuration that runs instead: it may hold secrets. {by_hand}"
        );
    }
    format!(
        "Repeat the command with the --context of the release: baoctl then takes the configuration that runs, and writes a file of values to include. There is a second way. {by_hand}"
    )
}

/// True if the release's values cannot be had from helm. Without a cluster, its program tells that.
fn lacks_record(found: &Values<'_>) -> bool {
    let checkout = found.checkout;
    let renders = || {
        checkout
            .read(&found.installer.file)
            .is_some_and(|it| matches(RENDERS, &it))
    };
    checkout
        .live
        .as_ref()
        .map_or_else(renders, |it| it.values.is_null())
}
