//! Refuses a move whose values baoctl cannot write, with all else that an edit would have said.

use itertools::Itertools;

use super::edit::include::describe_include;
use super::find::foreign::BY_HAND;
use super::find::values::{ConfigOrigin, Values};
use super::find::variables::with_defaults;
use super::text::shell::matches;
use super::text::template::find_condition;
use super::text::yaml::indent;
use super::{Change, Error, Part, credentials};
use baoctl_core::model::quote;

/// Words of programs that only render a chart: cdk8s, Tanka, Tilt's `helm`, and Pulumi's `Chart`.
const RENDERS: &str =
    r"\bcdk8s\b|\bhelm\.template\(|k8s_yaml\(\s*helm\(|\bhelm\.?v[34]\.(?:New)?Chart\(";

/// The danger of a change in a template.
const SHARED: &str = "Each release of this chart gets a change of the template, and each but the migrated one would start an empty server";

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
    let obstacle = found.describe_obstacle();
    let mut lines = match find_chart_of_template(found) {
        Some(chart) if let Some(condition) = find_switch(found) => vec![format!(
            "{} installs the chart in a template of the chart {chart}. {SHARED}. The condition at {condition} chooses the storage. \
             {BY_HAND}. Then, before the template is applied again, switch that condition in the values of this release alone, \
             and see that its branch gives the values that `baoctl docs gitops` lists under \"Without a record of helm\"",
            found.installer.place
        )],
        Some(chart) => vec![
            format!("{obstacle}. {way}"),
            format!(
                "That template is of the chart {chart}. {SHARED}: if there are several, put the new values under a condition that only this one meets"
            ),
        ],
        None => vec![format!("{obstacle}. {way}")],
    };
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

/// Returns the name of the chart that has the release's installer among its templates.
fn find_chart_of_template<'a>(found: &'a Values<'_>) -> Option<&'a str> {
    let templates = found
        .installer
        .file
        .ancestors()
        .find(|it| it.ends_with("templates"))?;
    let chart = found
        .checkout
        .document(&templates.with_file_name("Chart.yaml"))?;
    chart.value["name"].as_str()
}

/// Returns file and line of the condition by which that template chooses between Raft and one server.
fn find_switch(found: &Values<'_>) -> Option<String> {
    const MODE: &str = r#"\b(?:ha|raft|standalone):|storage ""#;
    let mut all = found.installer.locations();
    let document = all.find(|it| it.has_conditional_mode())?.document;
    let text = found.checkout.read(&document.file)?;
    // A condition around the whole object decides whether there is a server.
    let lines = text.lines().zip(1..).skip(document.first_line - 1);
    let mut lines = lines.skip_while(|it| !it.0.starts_with("spec:")).peekable();
    let first = lines.peek()?.1;
    let rest = lines.map(|it| it.0).join("\n");
    let before = rest[..find_condition(&rest, MODE)?].matches('\n').count();
    Some(format!("{}:{}", document.file.display(), first + before))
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
