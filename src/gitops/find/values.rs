//! Finds the values that configure the release.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::applied::find_applied;
use super::chart::{CHART_CONFIG, Chart};
use super::checkout::Checkout;
use super::document::Document;
use super::installer::{Installer, Rank};
use super::location::{Location, MODES, is_of};
use super::variables::with_defaults;
use super::{declared, foreign, scripted};
use crate::gitops::text::dollar;
use crate::gitops::text::shell::matches;
use crate::gitops::text::yaml::{Key, get};
use crate::gitops::{Error, Release, Result};
use crate::model::StorageKind;
use crate::platform::config::ServerConfig;
use crate::platform::kubernetes::change::{find_config, is_on};

/// Part of the name of a variable that is about the server.
const OWN_NAME: &str = "(?i)bao|vault";

/// The values that configure the release.
pub struct Values<'a> {
    /// The place that the change is written to.
    pub location: Location<'a>,
    /// What installs the release, with all places that it takes values from.
    pub installer: Installer<'a>,
    /// The values of those places, as the chart gets them.
    pub merged: Value,
    /// The name of the release's objects.
    pub fullname: String,
    /// The server's configuration as it is written, or as the chart has it.
    pub config_text: String,
    /// That configuration, parsed.
    pub config: ServerConfig,
    /// The name by which the members joined in the run. Only their certificate tells it.
    pub server_name: Option<String>,
    /// The files that the release's cluster applies, if the repository shows that.
    applied: Option<BTreeSet<PathBuf>>,
    /// The variable with the number of replicas, with its default.
    replicas: Option<String>,
}

/// An installer with the place in which it would be changed.
type Candidate<'a> = (Installer<'a>, Location<'a>);

/// Finds the values that configure the release. It refuses none, and several.
pub fn find<'a>(checkout: &'a Checkout, release: &Release) -> Result<Values<'a>> {
    let mut all = declared::find_all(checkout);
    if !all
        .iter()
        .any(|it| it.rank == Rank::Declared && it.installs(release))
    {
        all.extend(scripted::find_all(checkout));
    }
    all.retain(|it| !is_of_tests(&it.file));
    all.retain(|it| !it.is_of_other && makes_server(&it.merge(it.overlays.iter())));
    // What installs a chart or a file under another name says that it is not this release's.
    let is_other = |it: &&Installer<'_>| it.rank == Rank::Declared && !it.installs(release);
    let others: Vec<&Installer<'_>> = all.iter().filter(is_other).collect();
    let is_taken = |location: &Location<'_>| {
        others
            .iter()
            .any(|it| it.layers.iter().any(|it| it.is(location)))
    };
    let is_own = |it: &&Installer<'_>| {
        it.installs(release) && !(it.rank == Rank::Chart && it.layers.iter().any(is_taken))
    };
    let mut own: Vec<&Installer<'a>> = all.iter().filter(is_own).collect();
    // A script may name its files in a way that baoctl cannot follow.
    own.retain(|it| it.rank == Rank::Declared || !list_candidates(it).is_empty());
    let rank = own.iter().map(|it| it.rank).min();
    own.retain(|it| Some(it.rank) == rank);
    let mut found: Vec<Candidate<'a>> = own.iter().flat_map(|it| list_candidates(it)).collect();
    if own.is_empty() {
        let guess = |is_it: fn(&Location<'_>) -> bool| -> Vec<Candidate<'a>> {
            let found = checkout
                .documents
                .iter()
                .flat_map(|it| search(checkout, it, release, is_it));
            found
                .filter(|it| !is_taken(&it.1) && !is_of_tests(&it.0.file))
                .collect()
        };
        found = guess(has_config);
        // Whatever else is known about the release counts more than the name of a file.
        if found.is_empty()
            && all.is_empty()
            && foreign::find_reason(checkout, release, &all).is_none()
        {
            found = guess(is_named_after_chart);
        }
    }
    if found.is_empty() {
        let first = own.first().copied().or(all.iter().find(is_own));
        return Err(match first {
            Some(it) => ask_for_values(it, release),
            None => foreign::explain(checkout, release, &all),
        });
    }
    let applied = checkout
        .clusters
        .own
        .as_ref()
        .map(|it| find_applied(checkout, it));
    let applied = applied.filter(|files| found.iter().any(|it| files.contains(&it.0.file)));
    let (installer, location) = choose(checkout, release, found, applied.as_ref())?;
    let mut values = Values::new(checkout, release, (installer, location), applied)?;
    values.replicas = find_variable(checkout, &values);
    values.check_mode(release)?;
    values.check_patches(checkout)?;
    Ok(values)
}

/// True for a file of a chart's tests. A directory `test` alone may be that of a cluster.
fn is_of_tests(file: &Path) -> bool {
    matches(
        r"(^|/)tests?/(unit|acceptance|fixtures)/",
        &file.to_string_lossy(),
    )
}

/// False for values that install the injector alone.
fn makes_server(values: &Value) -> bool {
    let is_off = |value: &Value| value == false || value == "false";
    let server = &values["server"];
    let addresses = ["global", "injector"].into_iter().flat_map(|part| {
        ["externalBaoAddr", "externalVaultAddr"]
            .map(|it| values[part][it].as_str().unwrap_or_default())
    });
    let has_mode = ["ha", "dev"].iter().any(|it| is_on(&server[it]["enabled"]));
    !is_off(&server["enabled"])
        && (has_mode || !is_off(&server["standalone"]["enabled"]))
        && addresses.into_iter().all(str::is_empty)
}

/// Returns the places of an installer that the change may belong to.
fn list_candidates<'a>(installer: &Installer<'a>) -> Vec<Candidate<'a>> {
    let mut found: Vec<&Location<'a>> = installer
        .overlays
        .iter()
        .filter(|it| has_config(it))
        .collect();
    // A copy of the chart has its defaults first.
    let is_copy = installer.chart.directory.is_some() && installer.chart.key.is_none();
    let layers = &installer.layers[usize::from(is_copy && installer.layers.len() > 1)..];
    // No later place may override the change.
    let last = layers.iter().rfind(|it| it.sets_mode());
    let last = last.or_else(|| layers.iter().rfind(|it| it.content["server"].is_object()));
    if found.is_empty() || layers.iter().any(has_config) {
        found.extend(last.or(layers.last()).or(installer.empty.as_ref()));
    }
    found
        .into_iter()
        .map(|it| (installer.clone(), it.clone()))
        .collect()
}

fn has_config(location: &Location<'_>) -> bool {
    find_config(&location.content["server"]).is_some()
}

/// True for values of a server in a file that has the chart's name in its path.
fn is_named_after_chart(location: &Location<'_>) -> bool {
    let (document, server) = (location.document, &location.content["server"]);
    matches("(?i)openbao", &document.file.to_string_lossy())
        && document.kind().is_empty()
        && ["standalone", "dataStorage"]
            .iter()
            .any(|it| server[it].is_object())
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
        let mut installer = Installer::new(
            checkout,
            Chart::upstream(),
            &document.file,
            location.place(),
        );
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
    let is_applied = |file: &Path| applied.is_some_and(|it| it.contains(file));
    let preferences: [&dyn Fn(&Candidate<'_>) -> bool; 5] = [
        &|it| checkout.clusters.is_own(&it.1.document.file),
        &|it| checkout.clusters.is_own(&it.0.file),
        &|it| is_applied(&it.1.document.file),
        &|it| is_applied(&it.0.file),
        // Vault's chart is the release's only by its name.
        &|it| it.0.name.is_some() || it.0.chart.name == Chart::upstream().name,
    ];
    for is_preferred in preferences {
        if found.iter().any(is_preferred) {
            found.retain(is_preferred);
        }
    }
    let places: BTreeSet<String> = found
        .iter()
        .map(|it| it.1.place_of(&["server".into()]))
        .collect();
    match found.pop() {
        Some(last) if found.iter().all(|it| it.1.is(&last.1)) => Ok(last),
        _ => Err(Error::Refused(format!(
            "the configuration of release {} is in several places: {}. Name the directory of its \
             cluster with --cluster-dir, or there the one file that counts. If one of these files is a patch, move the configuration into the file that it patches",
            release.name,
            Vec::from_iter(places).join(", ")
        ))),
    }
}

/// Refuses an installer whose values baoctl cannot read or write.
fn ask_for_values(installer: &Installer<'_>, release: &Release) -> Error {
    let what = match installer.unread.join(", ") {
        none if none.is_empty() => "without a file of values".to_owned(),
        unread => format!(
            "with values that baoctl cannot read, because they are missing, encrypted or a template: {unread}"
        ),
    };
    let why = format!("{} installs the release {what}", installer.place);
    Error::Refused(foreign::ask_for_values(&why, release))
}

/// Returns the values in a rendered object that have a server's configuration.
pub fn find_in<'a>(
    checkout: &'a Checkout,
    document: &'a Document,
    release: &Release,
) -> Result<Vec<Values<'a>>> {
    let found = search(checkout, document, release, has_config).into_iter();
    found
        .map(|it| Values::new(checkout, release, it, None))
        .collect()
}

/// Returns the configuration that the chart gives the server; `None` if that is its default.
fn written_config(server: &Value) -> Option<String> {
    let ha = &server["ha"];
    if is_on(&ha["enabled"]) && !is_on(&ha["raft"]["enabled"]) {
        return Some(
            ha["config"]
                .as_str()
                .unwrap_or("storage \"consul\" {}")
                .to_owned(),
        );
    }
    find_config(server)
}

impl<'a> Values<'a> {
    fn new(
        checkout: &Checkout,
        release: &Release,
        (mut installer, location): Candidate<'a>,
        applied: Option<BTreeSet<PathBuf>>,
    ) -> Result<Self> {
        // Of several files for the same place one is given, but a cluster has all its patches.
        installer.overlays.retain(|it| {
            let is_applied = applied
                .as_ref()
                .is_none_or(|files| files.contains(&it.document.file));
            it.is(&location) || it.document.kind() == "HelmRelease" && is_applied
        });
        let overlays = installer.overlays.iter();
        let merged = installer.merge(overlays.filter(|it| it.is(&location) || !it.sets_mode()));
        let (server, chart) = (&merged["server"], &installer.chart);
        let config_text = match written_config(server) {
            Some(text) => text,
            // The configuration may be there.
            None if !installer.unread.is_empty() => {
                return Err(ask_for_values(&installer, release));
            }
            None => {
                let storage = if is_on(&server["ha"]["enabled"]) {
                    "\"raft\""
                } else {
                    "\"file\""
                };
                CHART_CONFIG
                    .replace("openbao", &chart.name)
                    .replace("\"file\"", storage)
            }
        };
        let config = ServerConfig::parse(&with_defaults(&checkout.variables.resolve(&config_text)));
        let config = config.map_err(|why| {
            let place = location.place_of(&["server", "standalone", "config"].map(Key::from));
            if config_text.contains("{{") {
                let why = format!(
                    "{place}: the server's configuration is a template that baoctl cannot read"
                );
                return Error::Refused(foreign::ask_for_values(&why, release));
            }
            Error::Refused(format!("{place}: the server's configuration: {why}"))
        })?;
        let text = |key: &str| merged[key].as_str().filter(|it| !it.is_empty());
        let label = text("nameOverride").unwrap_or(chart.label());
        let fullname = match text("fullnameOverride") {
            Some(given) => checkout.variables.resolve(given),
            None if release.name.contains(label) => release.name.clone(),
            None => format!("{}-{label}", release.name),
        };
        Ok(Self {
            location,
            installer,
            merged,
            fullname,
            config_text,
            config,
            server_name: None,
            applied,
            replicas: None,
        })
    }

    /// Returns the server's values.
    pub fn server(&self) -> &Value {
        &self.merged["server"]
    }

    /// Returns the value of the members' label `app.kubernetes.io/name`.
    pub fn label(&self) -> &str {
        let given = self.merged["nameOverride"]
            .as_str()
            .filter(|it| !it.is_empty());
        given.unwrap_or(self.installer.chart.label())
    }

    /// Returns file and line of the value that counts.
    pub fn place_of(&self, path: &[Key<'_>]) -> String {
        let mut all = self.installer.layers.iter().chain(&self.installer.overlays);
        let found = all.rfind(|it| !get(&it.content, path).is_null());
        found.map_or_else(|| self.installer.place.clone(), |it| it.place_of(path))
    }

    /// Returns file and line of a stanza of the server's configuration.
    pub fn place_of_stanza(&self, name: &str) -> String {
        let (document, server) = self.location.server();
        let config = ["server", "standalone", "config"].map(Key::from);
        // The configuration for Raft may stand before it, with the same stanza.
        let path = [&server[..], &config[1..]].concat();
        let start = document.yaml().map_or(0, |it| it.position(&path));
        let pattern = regex::Regex::new(&format!(r#"(?m)^[ \t]*"?{name}\b"#)).ok();
        let found = pattern.and_then(|it| it.find_at(&document.text, start));
        found.map_or_else(|| self.place_of(&config), |it| document.place(it.start()))
    }

    /// False for a file that the release's cluster is known not to apply.
    pub fn may_apply(&self, file: &Path) -> bool {
        self.applied.as_ref().is_none_or(|it| it.contains(file))
    }

    /// Refuses a release that is no standalone server on old storage, and no cluster on Raft.
    fn check_mode(&self, release: &Release) -> Result<()> {
        let (server, name) = (self.server(), &release.name);
        let (key, why) = if is_on(&server["dev"]["enabled"]) {
            (
                "dev",
                format!("{name} runs in the development mode, which stores nothing"),
            )
        } else if self.is_on_raft() && !is_on(&server["ha"]["enabled"]) {
            (
                "standalone",
                format!(
                    "the configuration of {name} has the stanza `storage \"raft\"`, so there is no file storage to move. baoctl gives \
                 more members only to a release with server.ha.raft"
                ),
            )
        } else if let Err(error) = self.config.kind() {
            (
                if is_on(&server["ha"]["enabled"]) {
                    "ha"
                } else {
                    "standalone"
                },
                error.to_string(),
            )
        } else {
            return Ok(());
        };
        Err(Error::Refused(format!(
            "{}: {why}",
            self.place_of(&["server".into(), key.into()])
        )))
    }

    /// True if the repository has the release on Raft already.
    pub fn is_on_raft(&self) -> bool {
        self.config.storage == StorageKind::Raft.name()
    }

    /// True for a document that sets values of the release.
    pub fn is_set_by(&self, document: &Document) -> bool {
        self.is_in(document) || self.others().any(|it| std::ptr::eq(it.document, document))
    }

    /// True for the document with the values.
    pub fn is_in(&self, document: &Document) -> bool {
        std::ptr::eq(self.location.document, document)
    }

    /// True for an object in the release's namespace. If the repository does not say its namespace, it
    /// counts if it is in the directory of the values or of what installs the release, or below.
    pub fn is_near(&self, document: &Document, release: &Release) -> bool {
        let directories = [
            self.location.document.file.parent(),
            self.installer
                .file
                .parent()
                .filter(|_| self.installer.rank == Rank::Declared),
        ];
        let mut directories = directories.into_iter().flatten();
        let is_below = || directories.any(|it| document.file.starts_with(it));
        let namespace = document.namespace.as_ref();
        namespace.map_or_else(is_below, |it| *it == release.namespace)
    }

    /// Returns how the number of replicas is written, if it is a variable of Flux. In place of one that
    /// other objects take too, it is a new one.
    pub fn replicas_variable(&self) -> Option<&str> {
        self.replicas.as_deref()
    }

    /// Returns the number of members on Raft, if the repository says it.
    pub fn count_members(&self, checkout: &Checkout) -> Option<u32> {
        let written = &self.server()["ha"]["replicas"];
        let resolved = written.as_str().map(|it| checkout.variables.resolve(it));
        let text = resolved.unwrap_or_else(|| written.to_string());
        text.trim().parse().ok()
    }

    /// Returns the members that the release has on Raft, and the configuration that it has without.
    pub fn members_and_standalone(&self) -> [&Value; 2] {
        let server = self.server();
        [&server["ha"]["replicas"], &server["standalone"]["config"]]
    }

    /// True if the chart makes a network policy.
    pub fn has_own_policy(&self) -> bool {
        is_on(&self.server()["networkPolicy"]["enabled"])
    }

    /// Returns other places with values of the release: patches of kustomize, `ConfigMap`s and files.
    pub fn others(&self) -> impl Iterator<Item = &Location<'a>> {
        let all = self.installer.layers.iter().chain(&self.installer.overlays);
        all.filter(|it| !it.is(&self.location))
    }

    /// Refuses a second place that sets the values which change.
    fn check_patches(&self, checkout: &Checkout) -> Result<()> {
        let refuse = |key: &str, place: String| {
            Err(Error::Refused(format!(
                "server.{key} is set in two places: {} and {place}. Move it to one of them",
                self.location.place()
            )))
        };
        for key in MODES {
            let mut patches = self
                .installer
                .overlays
                .iter()
                .filter(|it| !it.is(&self.location));
            if let Some(patch) = patches.find(|it| !it.content["server"][key].is_null()) {
                return refuse(key, patch.place_of(&["server".into(), key.into()]));
            }
            let mut parameters = self.installer.parameters.iter();
            if parameters.any(|it| it.0.starts_with(&format!("server.{key}."))) {
                return refuse(key, self.installer.place.clone());
            }
        }
        // Patches within a kustomization are texts.
        for document in checkout
            .documents
            .iter()
            .filter(|it| self.may_apply(&it.file))
        {
            let patches = document.value["patches"].as_array().into_iter().flatten();
            for (index, patch) in patches.enumerate() {
                let text = patch["patch"].as_str().unwrap_or_default();
                let is_near =
                    text.contains("HelmRelease") || patch["target"]["kind"] == "HelmRelease";
                let key = MODES.into_iter().find(|key| {
                    text.contains(&format!("server/{key}")) || text.contains(&format!("    {key}:"))
                });
                let target = patch["target"]["name"].as_str().unwrap_or_default();
                let own = self.location.document;
                let is_other = own.kind() == "HelmRelease"
                    && regex::Regex::new(target).is_ok_and(|it| !it.is_match(own.name()));
                if let Some(key) = key.filter(|_| is_near && !is_other) {
                    let path = [Key::from("patches"), Key::from(index)];
                    return refuse(key, document.place_of(&path));
                }
            }
        }
        Ok(())
    }
}

/// Finds the variable of Flux with the number of replicas. In place of one for other software too, it
/// returns a new one.
fn find_variable(checkout: &Checkout, found: &Values<'_>) -> Option<String> {
    let server = found.server();
    let written = [
        &server["ha"]["replicas"],
        &server["replicas"],
        &server["standalone"]["replicas"],
    ];
    let mut written = written.into_iter().filter_map(Value::as_str);
    let written = written.find(|it| it.starts_with("${"))?;
    let name = dollar::find(written).first()?.name;
    let has_it = |it: &Document| dollar::find(&it.text).iter().any(|it| it.name == name);
    let mut others = checkout.documents.iter().filter(|it| !found.is_set_by(it));
    // What takes a variable with this name means the server.
    if matches(OWN_NAME, name) || !others.any(has_it) {
        return Some(written.to_owned());
    }
    let own = found.fullname.replace('-', "_");
    Some(format!("${{{own}_replicas:=1}}"))
}
