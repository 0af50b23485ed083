//! Chooses the place in which the release's values are changed.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use itertools::Itertools;
use serde_json::Value;

use super::applied::find_applied;
use super::chart::Chart;
use super::checkout::Checkout;
use super::document::Document;
use super::installer::{Installer, Rank};
use super::location::{Location, is_of};
use super::values::Values;
use super::{declared, foreign, prefer, scripted};
use crate::gitops::text::shell::matches;
use crate::gitops::text::value::{fields_of, str_of};
use crate::gitops::{Error, Release, Result};
use crate::platform::kubernetes::change::{find_config, is_on};

/// The keys at the top of the chart's values.
const PARTS: [&str; 10] = [
    "global",
    "injector",
    "server",
    "ui",
    "csi",
    "serverTelemetry",
    "snapshotAgent",
    "extraObjects",
    "nameOverride",
    "fullnameOverride",
];

/// An installer with the place in which it would be changed.
type Candidate<'a> = (Installer<'a>, Location<'a>);

/// Finds the values that configure the release. It refuses none, and several.
pub fn find<'a>(checkout: &'a Checkout, release: &'a Release) -> Result<Values<'a>> {
    find_unchecked(checkout, release)?.check()
}

/// Finds those values, also if they could not be changed to Raft.
pub fn find_unchecked<'a>(checkout: &'a Checkout, release: &'a Release) -> Result<Values<'a>> {
    let found = find_candidates(checkout, release)?;
    let applied = checkout.clusters.own.as_ref();
    let applied = applied.map(|it| find_applied(checkout, it));
    let applied = applied.filter(|files| found.iter().any(|it| files.contains(&it.0.file)));
    let (installer, location) = choose(checkout, release, found, applied.as_ref())?;
    if location.document.is_masked {
        let why = format!(
            "{} has the release's values in a template of a chart, which baoctl does not change",
            location.place()
        );
        let why = foreign::ask_for_values(&why, release, Some(&installer));
        return Err(Error::Refused(why));
    }
    Values::new(checkout, release, (installer, location), applied)
}

/// Returns the places of the surest installers of the release, or else guesses. It refuses none.
fn find_candidates<'a>(checkout: &'a Checkout, release: &Release) -> Result<Vec<Candidate<'a>>> {
    let mut all = declared::find_all(checkout);
    let is_declared = |it: &Installer<'_>| it.rank == Rank::Declared && it.installs(release);
    if !all.iter().any(is_declared) {
        all.extend(scripted::find_all(checkout));
    }
    all.retain(|it| !is_of_tests(&it.file));
    all.retain(|it| !it.is_of_other && makes_server(&it.merge(it.overlays.iter())));
    // What installs a chart or a file under another name says that it is not this release's.
    let is_other = |it: &&Installer<'_>| it.rank <= Rank::Templated && !it.installs(release);
    let taken = || all.iter().filter(is_other).flat_map(|it| &it.layers);
    let is_taken = |location: &Location<'_>| taken().any(|it| it.is(location));
    let is_own = |it: &&Installer<'_>| {
        it.installs(release) && !(it.rank == Rank::Chart && it.layers.iter().any(is_taken))
    };
    let mut own: Vec<&Installer<'a>> = all.iter().filter(is_own).collect();
    // A script may name its files in a way that baoctl cannot follow.
    own.retain(|it| it.rank <= Rank::Templated || !list_candidates(it).is_empty());
    let rank = own.iter().map(|it| it.rank).min();
    own.retain(|it| Some(it.rank) == rank);
    // It would override a chart's values, and says more than the documentation.
    if rank.is_none_or(|it| it >= Rank::Chart)
        && let Some(why) = foreign::find_storage_in_template(checkout, release)
    {
        return Err(Error::Refused(why));
    }
    let guess = |is_it: fn(&Location<'_>) -> bool| -> Vec<Candidate<'a>> {
        let found = checkout.documents.iter();
        let found = found.flat_map(|it| search(checkout, it, release, is_it));
        let is_free = |it: &Candidate<'_>| !is_taken(&it.1) && !is_of_tests(&it.0.file);
        found.filter(is_free).collect()
    };
    let found = if own.is_empty() {
        guess(has_config)
    } else {
        own.iter().flat_map(|it| list_candidates(it)).collect()
    };
    if !found.is_empty() {
        return Ok(found);
    }
    if let Some(installer) = own.first() {
        return Err(foreign::refuse_installer(installer, release));
    }
    // Whatever else is known about the release counts more than the name of a file.
    let reason = foreign::find_reason(checkout, release, &all);
    let calls: Vec<&Installer<'a>> = all.iter().filter(is_own).collect();
    let has_no_file = |it: &&Installer<'_>| it.rank != Rank::Documented && it.unread.is_empty();
    if reason.is_none() && !calls.iter().any(has_no_file) {
        let found = guess(is_named_after_chart);
        if !found.is_empty() {
            return Ok(found);
        }
    }
    Err(match (calls.first(), reason) {
        (Some(call), _) => foreign::refuse_installer(call, release),
        (None, Some(reason)) => Error::Refused(reason),
        (None, None) => foreign::refuse_empty(checkout, release),
    })
}

/// Returns the values in a rendered object that have a server's configuration.
pub fn find_in<'a>(
    checkout: &'a Checkout,
    document: &'a Document,
    release: &'a Release,
) -> Result<Vec<Values<'a>>> {
    let found = search(checkout, document, release, has_config).into_iter();
    let read = |it| Values::new(checkout, release, it, None);
    found.map(read).collect()
}

/// True for a file of a chart's tests. A directory `test` alone may be that of a cluster.
fn is_of_tests(file: &Path) -> bool {
    const TESTS: &str = r"(^|/)tests?/(unit|acceptance|fixtures)/";
    matches(TESTS, &file.to_string_lossy())
}

/// False for values that install the injector alone.
fn makes_server(values: &Value) -> bool {
    let is_off = |value: &Value| value == false || value == "false";
    let server = &values["server"];
    let keys = ["externalBaoAddr", "externalVaultAddr"];
    let is_internal = |part| keys.iter().all(|it| str_of(&values[part][it]).is_empty());
    let has_mode = ["ha", "dev"].iter().any(|it| is_on(&server[it]["enabled"]));
    !is_off(&server["enabled"])
        && (has_mode || !is_off(&server["standalone"]["enabled"]))
        && ["global", "injector"].into_iter().all(is_internal)
}

/// Returns the places of an installer that the change may belong to.
fn list_candidates<'a>(installer: &Installer<'a>) -> Vec<Candidate<'a>> {
    let mut found: Vec<&Location<'a>> = installer.overlays.iter().collect();
    found.retain(|it| has_config(it));
    // A copy of the chart has its defaults first.
    let is_copy = installer.chart.directory.is_some() && installer.chart.key.is_none();
    let layers = &installer.layers[usize::from(is_copy && installer.layers.len() > 1)..];
    // No later place may override the change.
    let last = layers.iter().rfind(|it| it.sets_mode());
    let writable = || layers.iter().filter(|it| !it.document.is_masked);
    let last = last.or_else(|| writable().rfind(|it| it.content["server"].is_object()));
    if found.is_empty() || layers.iter().any(has_config) {
        let last = last.or(writable().next_back()).or(layers.last());
        found.extend(last.or(installer.empty.as_ref()));
    }
    let candidate = |it: &Location<'a>| (installer.clone(), it.clone());
    found.into_iter().map(candidate).collect()
}

fn has_config(location: &Location<'_>) -> bool {
    find_config(&location.content["server"]).is_some()
}

/// True for values of a server in a file that has the chart's name in its path.
fn is_named_after_chart(location: &Location<'_>) -> bool {
    let (document, server) = (location.document, &location.content["server"]);
    let mut keys = fields_of(&location.content);
    let has_storage = server["standalone"].is_object() || server["dataStorage"].is_object();
    matches("(?i)openbao", &document.file.to_string_lossy())
        && document.kind().is_empty()
        && (has_storage || server.is_object() && keys.all(|it| PARTS.contains(&it.0.as_str())))
        && makes_server(&location.content)
}

/// Returns the places of a document that look like a server's values, whatever reads them.
fn search<'a>(
    checkout: &'a Checkout,
    document: &'a Document,
    release: &Release,
    is_it: fn(&Location<'_>) -> bool,
) -> Vec<Candidate<'a>> {
    let found = Location::all(document).filter(|_| is_of(document, release));
    let found = found.filter(is_it);
    let candidate = |location: Location<'a>| {
        let (chart, place) = (Chart::upstream(), location.place());
        let mut installer = Installer::new(checkout, chart, &document.file, place);
        installer.rank = Rank::Guessed;
        installer.layers.push(location.clone());
        (installer, location)
    };
    found.map(candidate).collect()
}

/// Returns the candidate of the release's cluster, and refuses several.
fn choose<'a>(
    checkout: &Checkout,
    release: &Release,
    mut found: Vec<Candidate<'a>>,
    applied: Option<&BTreeSet<PathBuf>>,
) -> Result<Candidate<'a>> {
    let clusters = &checkout.clusters;
    let is_applied = |file: &Path| applied.is_some_and(|it| it.contains(file));
    prefer(&mut found, |it| clusters.is_own(&it.1.document.file));
    prefer(&mut found, |it| clusters.is_own(&it.0.file));
    prefer(&mut found, |it| is_applied(&it.1.document.file));
    prefer(&mut found, |it| is_applied(&it.0.file));
    // Vault's chart is the release's only by its name.
    prefer(&mut found, |it| {
        it.0.name.is_some() || it.0.chart.name == Chart::upstream().name
    });
    let places = found.iter().map(|it| it.1.place_of(&["server".into()]));
    let places = places.sorted().dedup().join(", ");
    match found.pop() {
        Some(last) if found.iter().all(|it| it.1.is(&last.1)) => Ok(last),
        _ => Err(Error::Refused(format!(
            "the configuration of release {} is in several places: {places}. Name the directory of its \
             cluster with --cluster-dir, or there the one file that counts. If one of these files is a patch, move the configuration into the file that it patches",
            release.name,
        ))),
    }
}
