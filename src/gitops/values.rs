//! The release's values: Raft in place of the old storage, and an unseal hook that retries.

use std::path::{Path, PathBuf};

use regex::Regex;
use serde_json::Value;

use super::checkout::{Checkout, Document};
use super::location::{Location, References, is_of};
use super::variables::{with_defaults, without_variables};
use super::yaml::{Change, Key, Node, Obstacle, Yaml, apply};
use super::{Error, Part, Release, Result, budget, outdated, replicas};
use crate::model::StorageKind;
use crate::platform::config::{self, RaftPeers, ServerConfig};
use crate::platform::kubernetes::{accept_every_state, named_host};
use crate::platform::{LEAST_PEERS, RaftSwitch};

/// The path of the chart's liveness probe, unless the values name another.
const LIVENESS: &str = "/v1/sys/health?standbyok=true";

/// The configuration of a release whose values have none.
const CHART_CONFIG: &str = r#"ui = true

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
            values.replicas = replicas::find_variable(checkout, &values);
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
        let Some(config) = config_of(&location.content["server"]) else {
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

fn is_on(value: &Value) -> bool {
    value == true || value == "true"
}

/// Returns the configuration in the values of the server: a text, or a map that the chart writes as
/// JSON.
fn config_of(server: &Value) -> Option<String> {
    let raft = &server["ha"]["raft"];
    let is_raft = is_on(&server["ha"]["enabled"]) && is_on(&raft["enabled"]);
    let config = if is_raft { raft } else { &server["standalone"] };
    match &config["config"] {
        Value::String(text) => Some(text.clone()),
        map @ Value::Object(_) => Some(map.to_string()),
        _ => None,
    }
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
    fn count_members(&self, checkout: &Checkout) -> Option<u32> {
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

/// Switches the release to Raft, and lets the unseal hook beside it retry.
pub fn change(checkout: &Checkout, found: &Values<'_>, release: &Release) -> Result<Part> {
    let (document, server) = found.location.server();
    let is_raft = found.is_on_raft();
    let yaml = document.yaml()?;
    let mut changes = if is_raft {
        let added = add_members(checkout, found, release, &yaml, &server);
        added.map_err(document.obstacle())?
    } else {
        // A single member needs none, and two of them would keep nodes from being drained.
        let has_budget = release.replicas > 1 && budget::find(checkout, release, found).is_none();
        let switched = switch_to_raft(found, release, has_budget, &yaml, &server);
        switched.map_err(document.obstacle())??
    };
    let adds_members = is_raft && !changes.is_empty();
    changes.extend(found.location.retry_unseal()?.0);
    let version = release.version.as_ref();
    let version = version.filter(|it| found.server()["image"]["tag"] != **it);
    if let Some(version) = version {
        let image = Node::Map(vec![("tag", Node::Plain(version.clone()))]);
        let merged = yaml.merge(&server, &Node::Map(vec![("image", image)]));
        changes.extend(merged.map_err(document.obstacle())?);
    }
    let title = if let Some(version) = version {
        format!("run {} on Raft with OpenBao {version}", release.name)
    } else if adds_members {
        format!("give {} {} members", release.name, release.replicas)
    } else if is_raft {
        "let the unseal hook retry".to_owned()
    } else {
        format!("run {} on Raft", release.name)
    };
    let notes = outdated::remove_comments(document, &mut changes);
    if !is_raft {
        outdated::remove_paragraphs(document, &mut changes);
    }
    let mut part = Part::new(title, found.location.edit(changes)?);
    part.notes = notes;
    if !is_raft {
        let effect = "would start an empty server after the merge. Migrate that cluster first, or move these values to \
                      the directory of this one";
        let file = found.location.document.file.clone();
        part.for_others.push((file, effect.to_owned()));
    } else if let Some(version) = version {
        let effect = format!(
            "would also get OpenBao {version}. That breaks a Raft cluster that has run 2.7: set server.image.tag only for the \
             migrated cluster"
        );
        let file = found.location.document.file.clone();
        part.for_others.push((file, effect));
    }
    Ok(part)
}

/// Raises the number of replicas of a release on Raft, unless a variable has it.
fn add_members(
    checkout: &Checkout,
    found: &Values<'_>,
    release: &Release,
    yaml: &Yaml,
    server: &[Key<'_>],
) -> std::result::Result<Vec<Change>, Obstacle> {
    let before = found.count_members(checkout);
    let mut ha = Vec::new();
    if before.is_some_and(|it| it < release.replicas) {
        if found.replicas_variable().is_none() {
            ha.push(("replicas", Node::Plain(release.replicas.to_string())));
        }
        // It was switched off for a single member.
        let was_off = found.server()["ha"]["disruptionBudget"]["enabled"] == false;
        if before == Some(1) && was_off && budget::find(checkout, release, found).is_none() {
            let budget = Node::Map(vec![("enabled", Node::Plain("true".to_owned()))]);
            ha.push(("disruptionBudget", budget));
        }
    }
    if ha.is_empty() {
        return Ok(Vec::new());
    }
    yaml.merge(server, &Node::Map(vec![("ha", Node::Map(ha))]))
}

/// Replaces the standalone server by a cluster, which gets its configuration and comments.
fn switch_to_raft(
    found: &Values<'_>,
    release: &Release,
    has_budget: bool,
    yaml: &Yaml,
    server: &[Key<'_>],
) -> std::result::Result<Result<Vec<Change>>, Obstacle> {
    let config = [server, &["standalone", "config"].map(Key::from)].concat();
    let (comments, first) = yaml.comments_above(&config);
    let wanted = match raft_values(found, release, has_budget, comments) {
        Ok(wanted) => wanted,
        Err(error) => return Ok(Err(error)),
    };
    let mut changes = yaml.merge(server, &wanted)?;
    let standalone = found.server()["standalone"].as_object();
    if standalone.is_none_or(|it| !it.contains_key("config")) {
        return Ok(Ok(changes));
    }
    // Its only member would leave nothing behind.
    let is_only = standalone.is_some_and(|it| it.len() == 1);
    let end = yaml.end_of(&config);
    if is_only {
        changes.retain(|it| !it.text.trim_start().starts_with("enabled: false"));
    }
    let text = if is_only {
        yaml.line(&config, "enabled: false")
    } else {
        String::new()
    };
    changes.push(Change {
        range: first..end,
        text,
    });
    Ok(Ok(changes))
}

/// Returns the server's values for Raft, in the order in which they are written. The configuration
/// keeps its `comments`.
fn raft_values(
    found: &Values<'_>,
    release: &Release,
    has_budget: bool,
    comments: Vec<String>,
) -> Result<Node> {
    let (config, name) = (&found.config, &found.fullname);
    let scheme = if config.tls { "https" } else { "http" };
    let address = |it| format!("{scheme}://{name}-{it}.{name}-internal:{}", config.port);
    let variables = &found.server()["extraEnvironmentVars"];
    let ca_file = ["BAO_CACERT", "VAULT_CACERT"]
        .iter()
        .find_map(|it| variables[it].as_str());
    let mut own_address = ["BAO_ADDR", "VAULT_ADDR"].iter();
    let own_address = own_address.find_map(|it| variables[it].as_str());
    let text = config_of(found.server()).unwrap_or_else(|| CHART_CONFIG.to_owned());
    let ca_file = ca_file.map(str::to_owned).or_else(|| {
        let named = Regex::new(r#"tls_client_ca_file\s*=\s*"([^"]+)""#).ok()?;
        Some(named.captures(&text)?.get(1)?.as_str().to_owned())
    });
    let peers = RaftPeers {
        addresses: (0..release.replicas.max(LEAST_PEERS))
            .map(address)
            .collect(),
        ca_file: ca_file.filter(|_| config.tls),
        register: true,
        // As the run does it: a certificate for one name is not valid for the members' own.
        server_name: found.server_name.clone().or(own_address
            .and_then(named_host)
            .filter(|it| config.tls && it != "localhost")),
        ..RaftPeers::default()
    };
    let switch = RaftSwitch::new(release.replicas, release.max_entry_size);
    let text = without_variables(&text, |it| config::switch_to_raft(it, &switch, &peers));
    let text = text.map_err(|why| Error::Refused(format!("{}: {why}", found.location.place())))?;
    let storage = "storage \"raft\"";
    let storage = text.match_indices(storage).map(|(at, it)| Change {
        range: at..at + it.len(),
        text: it.to_owned(),
    });
    let (outdated, _) = outdated::find(&text, &storage.collect::<Vec<_>>());
    let text = apply(&text, outdated);

    let config = Node::Commented(comments, Box::new(Node::Text(text)));

    let plain = |text: &str| Node::Plain(text.to_owned());
    let replicas = found.replicas_variable();
    let replicas = replicas.map_or_else(|| release.replicas.to_string(), str::to_owned);
    let mut ha = vec![
        ("enabled", plain("true")),
        ("replicas", Node::Plain(replicas)),
        (
            "raft",
            Node::Map(vec![
                ("enabled", plain("true")),
                ("setNodeId", plain("true")),
                ("config", config),
            ]),
        ),
    ];
    if !has_budget {
        let budget = Node::Map(vec![("enabled", plain("false"))]);
        ha.push(("disruptionBudget", budget));
    }
    let mut server = vec![
        ("standalone", Node::Map(vec![("enabled", plain("false"))])),
        ("ha", Node::Map(ha)),
    ];
    // The kubelet would restart sealed members, which unseals none.
    let probe = &found.server()["livenessProbe"];
    let path = probe["path"].as_str().unwrap_or(LIVENESS);
    if let Some(path) = accept_every_state(path).filter(|_| is_on(&probe["enabled"])) {
        let path = Node::Plain(format!("{path:?}"));
        server.push(("livenessProbe", Node::Map(vec![("path", path)])));
    }
    Ok(Node::Map(server))
}
