//! Finds the values that configure the release.

use std::path::{Path, PathBuf};

use serde_json::Value;

use super::checkout::Checkout;
use super::document::Document;
use super::location::{Location, References, is_of};
use super::variables::with_defaults;
use crate::gitops::text::dollar;
use crate::gitops::text::shell::matches;
use crate::gitops::text::yaml::Key;
use crate::gitops::{Error, Release, Result};
use crate::model::StorageKind;
use crate::platform::config::ServerConfig;
use crate::platform::kubernetes::change::{find_config, is_on};

/// Part of the name of a variable that is about the server.
const OWN_NAME: &str = "(?i)bao|vault";

/// The configuration of a release whose values have none.
pub const CHART_CONFIG: &str = r#"ui = true

listener "tcp" {
  tls_disable = 1
  address = "[::]:8200"
  cluster_address = "[::]:8201"
}
storage "file" {
  path = "/openbao/data"
}
"#;

/// The values that configure the release.
pub struct Values<'a> {
    /// Where the repository has them.
    pub location: Location<'a>,
    /// The name of the release's objects.
    pub fullname: String,
    /// The server's configuration.
    pub config: ServerConfig,
    /// The name by which the members joined in the run. Only their certificate tells it.
    pub server_name: Option<String>,
    /// Where the release takes values from.
    references: References,
    /// The variable with the number of replicas, with its default.
    replicas: Option<String>,
    /// The directory of what installs the release, if the repository has that.
    installed_from: Option<PathBuf>,
}

/// Finds the values that configure the release. It refuses none, and several.
pub fn find<'a>(checkout: &'a Checkout, release: &Release) -> Result<Values<'a>> {
    let mut found = Vec::new();
    for document in &checkout.documents {
        found.extend(find_in(checkout, document, release)?);
    }
    if found.is_empty() {
        found.extend(find_default(checkout, release)?);
    }
    let references = References::find(checkout, release);
    let is_own = |it: &Values<'_>| checkout.clusters.is_own(&it.location.document.file);
    let is_taken = |it: &Values<'_>| references.contain(it.location.document);
    for prefer in [&is_own as &dyn Fn(&Values<'_>) -> bool, &is_taken] {
        if found.iter().any(prefer) {
            found.retain(prefer);
        }
    }
    let places: Vec<String> = found.iter().map(|it| it.location.place()).collect();
    match (found.pop(), found.is_empty()) {
        (Some(mut values), true) => {
            values.references = references;
            values.replicas = find_variable(checkout, &values);
            let mut all = checkout.documents.iter();
            let installs = all.find(|it| it.installs(release));
            values.installed_from = installs.and_then(|it| it.file.parent().map(Path::to_owned));
            values.check_patches(checkout)?;
            Ok(values)
        }
        (None, _) => Err(Error::Refused(format!(
            "{} has no configuration of release {} in namespace {}: baoctl looks for \
             server.standalone.config in each HelmRelease, Application, ConfigMap and values file. Check \
             --release, --namespace and --repo",
            checkout.root().display(),
            release.name,
            release.namespace
        ))),
        (Some(_), false) => Err(Error::Refused(format!(
            "the configuration of release {} is in several places: {}. Name the directory of its \
             cluster with --cluster-dir. If one of these files is a patch, move the configuration into the file that it patches",
            release.name,
            places.join(", ")
        ))),
    }
}

/// Returns the values in a document that have a server's configuration.
pub fn find_in<'a>(
    checkout: &Checkout,
    document: &'a Document,
    release: &Release,
) -> Result<Vec<Values<'a>>> {
    let mut found = Vec::new();
    for location in Location::all(document).filter(|_| is_of(document, release)) {
        let Some(config) = find_config(&location.content["server"]) else {
            continue;
        };
        found.push(Values::new(checkout, release, location, &config)?);
    }
    Ok(found)
}

/// Returns the values of a release that has the chart's configuration.
fn find_default<'a>(checkout: &'a Checkout, release: &Release) -> Result<Option<Values<'a>>> {
    let references = References::find(checkout, release);
    let documents = checkout.documents.iter();
    let documents = documents.filter(|it| it.installs(release) || references.contain(it));
    let mut locations = documents.flat_map(Location::all);
    let is_alone = |it: &Location<'_>| {
        let server = &it.content["server"];
        let is_other = is_on(&server["ha"]["enabled"]) || is_on(&server["dev"]["enabled"]);
        server.is_object() && !is_other && server["standalone"]["enabled"] != false
    };
    let location = locations.find(is_alone);
    let found = location.map(|it| Values::new(checkout, release, it, CHART_CONFIG));
    found.transpose()
}

impl<'a> Values<'a> {
    fn new(
        checkout: &Checkout,
        release: &Release,
        location: Location<'a>,
        config: &str,
    ) -> Result<Self> {
        let config = ServerConfig::parse(&with_defaults(&checkout.variables.resolve(config)));
        let config = config.map_err(|why| {
            let place = location.place();
            Error::Refused(format!("{place}: the server's configuration: {why}"))
        })?;
        let own_name = if release.name.contains("openbao") {
            release.name.clone()
        } else {
            format!("{}-openbao", release.name)
        };
        let given = location.content["fullnameOverride"].as_str();
        Ok(Self {
            fullname: given.map_or(own_name, |it| checkout.variables.resolve(it)),
            location,
            config,
            server_name: None,
            references: References::default(),
            replicas: None,
            installed_from: None,
        })
    }

    /// Returns the server's values.
    pub fn server(&self) -> &Value {
        &self.location.content["server"]
    }

    /// True if the repository has the release on Raft already.
    pub fn is_on_raft(&self) -> bool {
        self.config.storage == StorageKind::Raft.name()
    }

    /// True for a document that sets values of the release.
    pub fn is_set_by(&self, document: &Document) -> bool {
        let name = self.location.document.name();
        self.is_in(document)
            || document.kind() == "HelmRelease" && document.name() == name
            || self.references.contain(document)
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
            self.installed_from.as_deref(),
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
    pub fn others<'c>(&self, checkout: &'c Checkout) -> impl Iterator<Item = Location<'c>> {
        let own = self.location.document;
        let is_other = move |it: &&Document| {
            let is_patch = it.kind() == "HelmRelease" && it.name() == own.name();
            !std::ptr::eq(own, *it) && (is_patch || self.references.contain(it))
        };
        let all = checkout.documents.iter().filter(is_other);
        all.flat_map(Location::all)
    }

    /// Refuses a second place that sets the values which change.
    fn check_patches(&self, checkout: &Checkout) -> Result<()> {
        let refuse = |key: &str, place: String| {
            Err(Error::Refused(format!(
                "server.{key} is set in two places: {} and {place}. Move it to one of them",
                self.location.place()
            )))
        };
        for other in self.others(checkout) {
            for key in ["standalone", "ha"] {
                if !other.content["server"][key].is_null() {
                    let (document, server) = other.server();
                    let path = [server, vec![key.into()]].concat();
                    return refuse(key, document.place_of(&path));
                }
            }
        }
        // So do parameters beside the values of an Application.
        for parameter in self.location.parameters() {
            for key in ["standalone", "ha"] {
                if parameter.starts_with(&format!("server.{key}.")) {
                    return refuse(key, self.location.document.place(0));
                }
            }
        }
        // Patches within a kustomization are texts.
        for document in &checkout.documents {
            let patches = document.value["patches"].as_array().into_iter().flatten();
            for (index, patch) in patches.enumerate() {
                let text = patch["patch"].as_str().unwrap_or_default();
                let is_near =
                    text.contains("HelmRelease") || patch["target"]["kind"] == "HelmRelease";
                let key = ["standalone", "ha"].into_iter().find(|key| {
                    text.contains(&format!("server/{key}")) || text.contains(&format!("    {key}:"))
                });
                if let Some(key) = key.filter(|_| is_near) {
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
