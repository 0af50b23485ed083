//! Tests that a changed checkout gives the release Raft, and names each reason for doubt.

use itertools::Itertools;

use super::find::chart::is_values_of_chart;
use super::find::checkout::Checkout;
use super::find::installer::Rank;
use super::find::values::{ConfigOrigin, Values};
use super::find::{app_of_apps, choice, foreign, programs};
use super::render::helm;
use super::text::shell::{find_match, matches};
use super::text::value::filled_text;
use super::{Part, Result, ensure};
use baoctl_platform::chart::change::find_config;

/// Refuses a changed checkout that is not on Raft. Returns the hazards of the move, and advice.
pub(super) fn verify(
    changed: &Checkout,
    before: &Values<'_>,
    chart: Option<&str>,
    is_rendered: bool,
) -> Result<[Part; 2]> {
    let (installer, place) = (&before.installer, &before.installer.place);
    let after = choice::find(changed, before.release)?;
    ensure!(
        after.is_on_raft(),
        "after the change of {}, {place} would still give the release its old storage: set its values by hand",
        before.location.place()
    );
    let describe = |doubt: String| {
        format!(
            "not verified: before you merge, render the release of {place} and check that it has Raft storage. baoctl could not, because {doubt}"
        )
    };
    let (mut doubts, mut advice) = (Part::default(), Part::default().into_advice());
    let listed = app_of_apps::list_unread(before.checkout, before.release, installer);
    let unread = installer.unread.iter().chain(&listed).unique().join(", ");
    if !unread.is_empty() {
        doubts.notes.push(describe(format!(
            "it also has values that baoctl cannot read: {unread}"
        )));
    } else if !is_rendered || chart.is_some() {
        let why = helm::check_chart(before, &after, chart)?;
        if is_rendered || installer.rank.is_sure() {
            let way = chart.map_or(". `baoctl land --render-chart CHART` renders it", |_| "");
            advice
                .notes
                .extend(why.map(|it| describe(format!("{it}{way}"))));
        } else {
            doubts.notes.push(describe(format!(
                "it cannot tell what installs these values{}",
                name_mention(before)
            )));
        }
    }
    doubts.is_advice = before.is_on_raft();
    if !before.is_on_raft() {
        let invalid = foreign::find_invalid(changed, before.release).into_iter();
        doubts.notes.extend(invalid.map(|it| {
            format!("{it} is no valid YAML, and may have values of the release: correct it")
        }));
        doubts.notes.extend(name_rivals(before));
        doubts.notes.extend(name_lost_settings(before, &after));
        doubts.notes.extend(name_defaults(before));
        advice.notes.extend(name_assumed_release(before));
    }
    Ok([doubts, advice])
}

/// Says why a release that was not asked may not have the chart's configuration: hazards, and advice.
pub(super) fn doubt_default_config(found: &Values<'_>) -> [Part; 2] {
    const WAY: &str = "Repeat the command with the --context of the release";
    let (mut doubts, mut advice) = (Part::default(), Part::default().into_advice());
    if found.checkout.live.is_some()
        || found.origin != ConfigOrigin::Repository
        || found.is_on_raft()
        || find_config(found.server()).is_some()
    {
        return [doubts, advice];
    }
    let siblings = found
        .list_siblings()
        .filter(|it| find_config(&it.1).is_some());
    let files = siblings.map(|it| it.0).join(" or ");
    doubts.notes.extend((!files.is_empty()).then(|| format!(
        "the change starts from the chart's configuration. If the release gets {files} too, it would lose the configuration there. {WAY}"
    )));
    let (chart, path) = (&found.installer.chart, &found.config.path);
    if chart.has_pebbledb() {
        doubts.notes.push(format!(
            "the change keeps the data in {path}, the default from chart 0.30. A release that still runs an earlier chart would start empty. {WAY}"
        ));
    } else if !chart.has_names_of_vault() && !matches(r"^[v=~^]*0\.\d", &chart.version) {
        advice.notes.push(format!(
            "baoctl sees no version of the chart, and assumes that the data is in {path}. From chart 0.30 it is in {path}/pebbledb. {WAY}"
        ));
    }
    [doubts, advice]
}

/// Names the other tools and objects that install a release of this name.
pub(super) fn name_rivals(found: &Values<'_>) -> impl Iterator<Item = String> {
    found.rivals.iter().map(|it| {
        format!("{it} installs the chart too, without the changed values. If it does so in this cluster, it sets the release back: give it those values")
    })
}

/// Says that the members' addresses have a name which neither the repository nor the cluster confirms.
fn name_assumed_release(found: &Values<'_>) -> Option<String> {
    let is_assumed = found.installer.name.is_none()
        && found.checkout.live.is_none()
        && filled_text(&found.merged["fullnameOverride"]).is_none();
    is_assumed.then(|| format!(
        "baoctl sees no name of the release, and assumes {} in the members' addresses. If it has another, repeat the command with --release",
        found.release.name
    ))
}

/// Names guessed values that are the defaults in a copy of the chart.
fn name_defaults(found: &Values<'_>) -> Option<String> {
    let file = &found.location.document.file;
    let is_it = found.installer.rank == Rank::Guessed
        && file.ends_with("values.yaml")
        && is_values_of_chart(found.checkout, file);
    is_it.then(|| format!(
        "{} has the defaults of a chart. Each other release of it would start an empty server, and one that pins a published \
         version stays on the old storage. Unless this release alone installs that directory, move the change to its own values",
        file.display()
    ))
}

/// Names the settings of the running servers that the repository's configuration lacks.
fn name_lost_settings(before: &Values<'_>, after: &Values<'_>) -> Option<String> {
    let live = before
        .checkout
        .live
        .as_ref()
        .filter(|_| before.origin == ConfigOrigin::Repository)?;
    let names = live
        .config
        .lines()
        .filter_map(|it| find_match(r#"^\s*[a-z_]+ +[="{]"#, it));
    let names = names.filter_map(|it| it.split_whitespace().next());
    // Some charts add it.
    let known = ["disable_mlock", &before.config_text, &after.config_text];
    let lost = names
        .filter(|name| !known.iter().any(|it| it.contains(name)))
        .unique()
        .join(", ");
    (!lost.is_empty()).then(|| format!(
        "the running servers have settings that the values of {} lack, and would lose them: {lost}. Add them to server.ha.raft.config",
        before.installer.place
    ))
}

/// Names another file that may install guessed values, as a further sentence.
fn name_mention(found: &Values<'_>) -> String {
    let other = programs::find_mention(found.checkout)
        .filter(|it| ![&found.installer.file, &found.location.document.file].contains(&&it.file));
    other.map_or_else(String::new, |it| format!(". {} names the chart", it.place))
}
