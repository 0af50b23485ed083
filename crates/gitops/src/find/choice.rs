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
use super::tool::is_included;
use super::values::Values;
use super::{ansible, app_of_apps, declared, foreign, prefer, programs, scripted, terraform};
use crate::text::shell::matches;
use crate::text::value::{fields_of, str_of};
use crate::{Error, Release, Result};
use baoctl_platform::chart::change::{find_config, is_on};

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
    let (all, serverless): (Vec<_>, Vec<_>) = list_installers(checkout, release)
        .into_iter()
        .partition(|it| makes_server(&it.merge(it.overlays.iter())));
    let mut own = find_own(checkout, release, &all)?;
    if own.is_empty()
        && let Some(it) = serverless.first()
    {
        return Err(foreign::refuse_serverless(&it.place));
    }
    if own.is_empty() {
        own.push(
            programs::find_mention(checkout)
                .ok_or_else(|| foreign::refuse_empty(checkout, release))?,
        );
    }
    let applied = checkout.clusters.own.as_ref();
    let applied = applied.map(|it| find_applied(checkout, it));
    let applied = applied.filter(|files| own.iter().any(|it| files.contains(&it.file)));
    let mut found = Vec::new();
    for installer in &mut own {
        // A patch or a `ConfigMap` counts only where it is applied.
        let counts = |it: &Location<'_>| {
            it.document.kind().is_empty()
                || applied
                    .as_ref()
                    .is_none_or(|files| files.contains(&it.document.file))
        };
        prefer(&mut installer.overlays, counts);
        installer
            .overlays
            .retain(|it| counts(it) || it.document.kind() != "HelmRelease");
        let mut places = list_places(checkout, installer);
        if places.is_empty() {
            places.extend(installer.locate_included(checkout, release));
        }
        found.extend(places.into_iter().map(|it| (installer.clone(), it)));
    }
    let chosen = choose(checkout, release, found, applied.as_ref())?;
    if let Some(place) = &chosen.0.invalid {
        return Err(foreign::refuse_invalid(place));
    }
    let mut values = Values::new(checkout, release, chosen, applied)?;
    let is_rival = |it: &&Installer<'_>| {
        (it.tool.is_some() || is_twin(it, &values))
            && it.rank.is_sure()
            && it.installs(release)
            && it.place != values.installer.place
            && !it.locations().any(|it| it.is(&values.location))
    };
    let calls = if values.installer.rank == Rank::Declared {
        list_plain_calls(checkout)
    } else {
        Vec::new()
    };
    let rivals = all
        .iter()
        .chain(&calls)
        .filter(is_rival)
        .map(|it| it.place.clone())
        .collect();
    values.rivals = rivals;
    Ok(values)
}

/// True for an object beside the file that `--cluster-dir` names, with the same destination.
///
/// A directory shows what its cluster applies. A file does not show that the others are unused.
fn is_twin(other: &Installer<'_>, chosen: &Values<'_>) -> bool {
    let own = &chosen.installer;
    let named = chosen.checkout.clusters.own.as_ref();
    named.is_some_and(|it| *it == own.file || *it == chosen.location.document.file)
        && other.file.parent() == own.file.parent()
        && other.context == own.context
}

/// Lists the calls of `helm` that surely make a server with storage, such as those that set a cluster up.
fn list_plain_calls(checkout: &Checkout) -> Vec<Installer<'_>> {
    let mut all = scripted::find_all(checkout);
    all.retain(|it| {
        it.name.is_some()
            && it.unread.is_empty()
            && !it.is_of_other
            && !is_of_tests(&it.file)
            && makes_server(&it.merge([].iter()))
            && !is_for_development(it)
    });
    all
}

/// Lists what installs the chart in the checkout, under any name.
pub fn list_installers<'a>(checkout: &'a Checkout, release: &Release) -> Vec<Installer<'a>> {
    let mut all = declared::find_all(checkout);
    let managed = [terraform::find_all(checkout), ansible::find_all(checkout)].concat();
    // Vault's chart is the release's only by its name.
    all.extend(managed.into_iter().filter(|it| {
        it.name.is_some() || [&release.name, &Chart::upstream().name].contains(&&it.chart.name)
    }));
    if !all.iter().any(|it| {
        it.rank.is_sure() && (it.chart.name == Chart::upstream().name || it.installs(release))
    }) {
        all.extend(app_of_apps::find_all(checkout, release));
    }
    if !all
        .iter()
        .any(|it| it.rank == Rank::Declared && it.installs(release))
    {
        all.extend(scripted::find_all(checkout));
        let mut others = programs::find_all(checkout);
        others.retain(|it| {
            all.iter().all(|read| {
                read.file != it.file && (read.rank != Rank::Managed || read.tool != it.tool)
            })
        });
        all.extend(others);
    }
    all.retain(|it| !is_of_tests(&it.file));
    all.retain(|it| !it.is_of_other);
    all
}

/// Returns the surest installers of the release, or else guesses.
fn find_own<'a>(
    checkout: &'a Checkout,
    release: &Release,
    all: &[Installer<'a>],
) -> Result<Vec<Installer<'a>>> {
    // What installs a chart or a file under another name says that it is not this release's.
    let others = || {
        all.iter()
            .filter(|it| it.rank.is_sure() && !it.installs(release))
    };
    let is_taken =
        |location: &Location<'_>| others().flat_map(|it| &it.layers).any(|it| it.is(location));
    // It also counts more than any guess.
    let has_other = others().any(|it| it.chart.name == Chart::upstream().name);
    let is_own = |it: &&Installer<'_>| {
        it.installs(release)
            && (it.rank.is_sure()
                || !it.layers.iter().any(is_taken) && (!has_other || it.rank == Rank::Chart))
    };
    let own = all
        .iter()
        .filter(is_own)
        .cloned()
        .sorted_by_key(|it| it.rank);
    // A script may name its files in a way that baoctl cannot follow.
    let is_followed = |it: &Installer<'_>| {
        !matches!(it.rank, Rank::Scripted | Rank::Documented)
            || it.invalid.is_some()
            || it.locations().any(|it| !is_included(&it.document.file))
    };
    let (mut own, mut calls): (Vec<_>, Vec<_>) = own.partition(is_followed);
    prefer(&mut calls, |it| !is_for_development(it));
    prefer(&mut calls, |it| checkout.clusters.is_own(&it.file));
    own.retain(|it| it.rank != Rank::Programmed || !calls.iter().any(|it| it.rank.is_sure()));
    let rank = own.first().map(|it| it.rank);
    own.retain(|it| Some(it.rank) == rank);
    if rank.is_none_or(|it| it > Rank::Managed)
        && let Some(place) = foreign::find_invalid(checkout, release).first()
    {
        return Err(foreign::refuse_invalid(place));
    }
    // It would override a chart's values, and says more than the documentation.
    if rank.is_none_or(|it| !it.is_sure())
        && let Some(refusal) = foreign::find_storage_in_template(checkout, release)
    {
        return Err(refusal);
    }
    let is_whole =
        |it: &&Installer<'_>| it.rank.is_sure() && (it.unread.is_empty() || !it.layers.is_empty());
    if rank.is_none_or(|it| it > Rank::Chart)
        && let Some(call) = calls.iter().find(is_whole)
    {
        return Ok(vec![call.clone()]);
    }
    let guess = |is_it: fn(&Location<'_>) -> bool| {
        let found = checkout
            .documents
            .iter()
            .filter(|it| !is_included(&it.file) && !is_of_tests(&it.file));
        let found = found.flat_map(move |it| search(checkout, it, release, is_it));
        found.filter(|it| !is_taken(&it.1)).map(|it| it.0)
    };
    if own.is_empty() && !has_other {
        own.extend(guess(has_config));
    }
    // The first call wins if nothing else was found.
    let or_call = |own: Vec<Installer<'a>>| {
        let wins = |call: &&Installer<'_>| own.iter().all(|it| is_likelier(checkout, call, it));
        calls.iter().find(wins).map_or(own, |it| vec![it.clone()])
    };
    if !own.is_empty() {
        return Ok(or_call(own));
    }
    // Whatever else is known about the release counts more than the name of a file.
    match foreign::find_reason(checkout, release, all) {
        Some(reason) if calls.first().is_none_or(|it| !it.rank.is_sure()) => {
            return Err(reason);
        }
        Some(_) => {}
        None => own.extend(guess(is_named_after_chart)),
    }
    Ok(or_call(own))
}

pub(super) fn is_for_development(installer: &Installer<'_>) -> bool {
    is_on(&installer.merge([].iter())["server"]["dev"]["enabled"])
}

/// True if a call of `helm` without files fits the release better than another call, or than a guess.
fn is_likelier(checkout: &Checkout, call: &Installer<'_>, other: &Installer<'_>) -> bool {
    let is_own = |file: &Path| checkout.clusters.is_own(file);
    let is_named = is_own(&other.file) || other.locations().any(|it| is_own(&it.document.file));
    let name = other.file.file_name().unwrap_or_default().to_string_lossy();
    let may_read = || {
        checkout
            .read(&call.file)
            .is_some_and(|it| it.contains(&*name))
    };
    let stores_more = is_for_development(other) && !is_for_development(call);
    call.rank.is_sure()
        && (other.rank == call.rank || other.rank == Rank::Guessed && !may_read())
        && !is_named
        && (is_own(&call.file) || stores_more)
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
pub(super) fn is_of_tests(file: &Path) -> bool {
    const TESTS: &str = r"(^|/)tests?/(unit|acceptance|fixtures)/";
    matches(TESTS, &file.to_string_lossy())
}

/// False for values that install the injector alone.
pub(super) fn makes_server(values: &Value) -> bool {
    let is_off = |value: &Value| value == false || value == "false";
    let server = &values["server"];
    let keys = ["externalBaoAddr", "externalVaultAddr"];
    let is_internal = |part| {
        keys.iter()
            .all(|it| matches(r"^$|\$\{", str_of(&values[part][it])))
    };
    let has_mode = ["ha", "dev"].iter().any(|it| is_on(&server[it]["enabled"]));
    !is_off(&server["enabled"])
        && (has_mode || !is_off(&server["standalone"]["enabled"]))
        && is_internal("global")
        // Chart 0.29 keeps its server beside the injector's address. That of Vault does not.
        && (server.is_object() || str_of(&values["injector"]["externalVaultAddr"]).is_empty())
}

/// Returns the places of an installer that the change may belong to.
fn list_places<'a>(checkout: &Checkout, installer: &Installer<'a>) -> Vec<Location<'a>> {
    if let Some(last) = installer
        .layers
        .last()
        .filter(|it| is_included(&it.document.file))
    {
        return vec![last.clone()];
    }
    if let [only] = &installer.overlays[..]
        && installer.is_overridden_by(only)
    {
        return vec![only.clone()];
    }
    let mut found: Vec<&Location<'a>> = installer.overlays.iter().collect();
    let is_own = |it: &Location<'_>| {
        it.document.kind().is_empty() && checkout.clusters.is_own(&it.document.file)
    };
    found.retain(|it| is_own(it) || has_config(it));
    prefer(&mut found, |it| is_own(it));
    prefer(&mut found, |it| has_config(it));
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
    found.into_iter().cloned().collect()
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
    // A script may give the values of a wrapping chart to the server's own chart, which reads none of them.
    let has_server = |it: &Candidate<'_>| it.1.content["server"].is_object();
    let wrapping = found
        .iter()
        .filter(|it| it.0.chart.key.is_some() && has_server(it));
    let wrapping: Vec<&Document> = wrapping.map(|it| it.1.document).collect();
    found.retain(|it| {
        has_server(it) || !wrapping.iter().any(|own| std::ptr::eq(*own, it.1.document))
    });
    prefer(&mut found, |it| clusters.is_own(&it.1.document.file));
    prefer(&mut found, |it| clusters.is_own(&it.0.file));
    prefer(&mut found, |it| is_applied(&it.1.document.file));
    prefer(&mut found, |it| is_applied(&it.0.file));
    // Vault's chart is the release's only by its name.
    prefer(&mut found, |it| {
        it.0.name.is_some() || it.0.chart.name == Chart::upstream().name
    });
    let places = found.iter().map(|it| {
        if is_included(&it.1.document.file) {
            it.0.place.clone()
        } else {
            it.1.place_of(&["server".into()])
        }
    });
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
