//! Names a version of OpenBao whose leader the chart's Service does not select.
//!
//! Up to 2.0.0 a leader labels its pod `vault-active`. From 0.4 the chart selects `openbao-active`.

use super::clients::{can_find_leader, leader};
use crate::Part;
use crate::find::values::Values;
use crate::text::shell::matches;
use crate::text::value::str_of;
use crate::text::yaml::keys;
use baoctl_platform::image::split_image;

/// A tag of 2.0.0 or of one of its previews. `2.0` stands for a later patch.
const WITH_OLD_LABEL: &str = r"^v?2\.0\.0(?:$|[-@+])";

/// Returns the hazard of such a version.
pub fn check(found: &Values<'_>) -> Part {
    let version = find_version(found).filter(|it| matches(WITH_OLD_LABEL, &it.0));
    let version = version.filter(|_| can_find_leader(found) && !selects_old_label(found));
    let note = version.map(|(_, place)| format!(
        "{place}: up to OpenBao 2.0.0 the leader has the label `vault-active`, so the Service {} would select no pod. \
         Upgrade to 2.0.1 or later first, but at most to 2.6: later versions have no file storage",
        leader(&found.fullname)
    ));
    Part::default().with_notes(Vec::from_iter(note))
}

/// Returns the tag that the members get, and the place that decides it.
fn find_version(found: &Values<'_>) -> Option<(String, String)> {
    let (checkout, installer) = (found.checkout, &found.installer);
    let written = checkout
        .variables
        .resolve_text(&found.server()["image"]["tag"]);
    let written = written.filter(|it| !it.is_empty());
    let is_computed = written.as_ref().is_some_and(|it| it.contains(['$', '{']));
    let running = checkout.live.as_ref().and_then(|it| it.image.as_deref());
    let of_chart = || {
        let copy = installer
            .chart
            .directory
            .as_ref()
            .filter(|_| installer.chart.key.is_none());
        match copy.and_then(|it| checkout.document(&it.join("Chart.yaml"))) {
            Some(chart) => Some(str_of(&chart.value["appVersion"])),
            None => matches(r"^[v=~^]*0\.4(?:\.|$)", &installer.chart.version).then_some("2.0.0"),
        }
    };
    let tag = found.release.version.as_deref();
    let tag = tag.or(written.as_deref().filter(|_| !is_computed));
    let tag = tag.or(running.map(|it| split_image(it).1));
    let tag = tag.or_else(|| of_chart().filter(|_| !is_computed))?;
    Some((tag.to_owned(), found.place_of(&keys("server.image.tag"))))
}

/// True for a chart whose Service selects `vault-active`.
fn selects_old_label(found: &Values<'_>) -> bool {
    let (checkout, chart) = (found.checkout, &found.installer.chart);
    let mut files = chart.directory.iter().flat_map(|it| checkout.files_in(it));
    chart.has_names_of_vault()
        || files.any(|it| {
            checkout
                .read(it)
                .is_some_and(|it| it.contains("vault-active:"))
        })
}
