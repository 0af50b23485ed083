//! The values that configure the release.

mod origin;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::checkout::Checkout;
use super::document::Document;
use super::installer::{Installer, Rank};
use super::location::{Location, MODES};
use super::tool::is_included;
use crate::text::dollar;
use crate::text::shell::matches;
use crate::text::value::{filled_text, items_of};
use crate::text::yaml::{Key, get, keys};
use crate::{Error, Release, Result, ensure};
use baoctl_core::model::StorageKind;
use baoctl_platform::chart::change::is_on;
use baoctl_platform::config::ServerConfig;

/// The value with the configuration of a single server.
const OLD_CONFIG: &str = "server.standalone.config";
/// The value with the configuration of a release on Raft.
pub const RAFT_CONFIG: &str = "server.ha.raft.config";
/// Part of the name of a variable that is about the server.
const OWN_NAME: &str = "(?i)bao|vault";

/// The source of the server's configuration.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ConfigOrigin {
    /// The repository has it, or leaves it to the chart.
    Repository,
    /// The repository computes it, so it is that of the running release.
    Live,
    /// Neither tells it. The chart's default stands in for it, and must not be shown.
    Unknown,
}

/// The values that configure the release.
pub struct Values<'a> {
    /// The checkout that has them.
    pub checkout: &'a Checkout,
    /// The release that they configure.
    pub release: &'a Release,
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
    pub origin: ConfigOrigin,
    /// True if the location is a file of its own, which the installer does not read last yet.
    pub needs_include: bool,
    /// The files of which each environment has its own, if there are several.
    pub alternatives: Vec<String>,
    /// The places of other tools and objects that install a release of this name, without these values.
    pub rivals: Vec<String>,
    /// The name by which the members joined in the run. Only their certificate tells it.
    pub server_name: Option<String>,
    /// The files that the release's cluster applies, if the repository shows that.
    pub applied: Option<BTreeSet<PathBuf>>,
    /// The variable with the number of replicas, with its default.
    replicas: Option<String>,
}

impl<'a> Values<'a> {
    /// Refuses values that cannot be changed to Raft.
    pub fn check(mut self) -> Result<Self> {
        self.replicas = find_variable(&self);
        self.check_mode()?;
        self.check_patches()?;
        Ok(self)
    }

    /// Iterates over the other files beside a chart that nothing is known to install, with their server's values.
    pub fn list_siblings(&self) -> impl Iterator<Item = (&String, Value)> {
        let is_open = self.installer.rank == Rank::Chart;
        self.alternatives
            .iter()
            .filter(move |_| is_open)
            .filter_map(|file| {
                let document = self
                    .checkout
                    .document(Path::new(file))
                    .filter(|it| !self.is_in(it))?;
                let mut values = self.installer.locate(document, Vec::new())?.content;
                Some((file, values.get_mut("server").map_or_default(Value::take)))
            })
    }

    /// True if no tool can include a file, so that the operator sets the values at the installer.
    pub const fn is_set_by_hand(&self) -> bool {
        self.needs_include && self.installer.tool.is_none()
    }

    /// Returns the server's values.
    pub fn server(&self) -> &Value {
        &self.merged["server"]
    }

    /// Returns the value of the members' label `app.kubernetes.io/name`.
    pub fn label(&self) -> &str {
        filled_text(&self.merged["nameOverride"]).unwrap_or(self.installer.chart.label())
    }

    /// Returns file and line of the value that counts.
    pub fn place_of(&self, path: &[Key<'_>]) -> String {
        if let Some(it) = self
            .installer
            .parameters
            .iter()
            .rfind(|it| keys(&it.name) == path)
        {
            return it.place.clone();
        }
        let found = self.installer.find_last(path);
        found.map_or_else(|| self.installer.place.clone(), |it| it.place_of(path))
    }

    /// Returns file and line of a stanza of the server's configuration.
    pub fn place_of_stanza(&self, name: &str) -> String {
        let (document, server) = self.location.server();
        let config = keys(if self.is_on_raft() {
            RAFT_CONFIG
        } else {
            OLD_CONFIG
        });
        // The other mode's configuration may stand before it, with the same stanza.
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
    fn check_mode(&self) -> Result<()> {
        let (server, name) = (self.server(), &self.release.name);
        let is_ha = is_on(&server["ha"]["enabled"]);
        let place = |key| self.place_of(&["server", key].map(Key::from));
        ensure!(
            !self.is_for_development(),
            "{}: {name} runs in the development mode, which stores nothing",
            place("dev")
        );
        let mode = if is_ha { "ha" } else { "standalone" };
        ensure!(
            is_ha || !self.is_on_raft(),
            "{}: the configuration of {name} has the stanza `storage \"raft\"`, so there is no file storage to move. baoctl gives \
             more members only to a release with server.ha.raft",
            place(mode)
        );
        let kind = self.config.kind().map(drop);
        kind.map_err(|why| Error::Refused(format!("{}: {why}", place(mode))))
    }

    /// True if the server surely runs in the development mode.
    pub fn is_for_development(&self) -> bool {
        let mut all = self.installer.locations();
        is_on(&self.server()["dev"]["enabled"]) && !all.any(Location::has_conditional_mode)
    }

    /// True if the repository has the release on Raft already.
    pub fn is_on_raft(&self) -> bool {
        self.origin == ConfigOrigin::Repository && self.config.storage == StorageKind::Raft.name()
    }

    /// True for a document that sets values of the release.
    pub fn is_set_by(&self, document: &Document) -> bool {
        self.is_in(document) || self.others().any(|it| std::ptr::eq(it.document, document))
    }

    /// True for a file with values of the release that stay as they are, beside a file to include.
    pub fn is_overridden(&self, file: &Path) -> bool {
        let stays =
            |it: &&Location<'_>| it.document.is_masked || is_included(&self.location.document.file);
        self.others()
            .filter(stays)
            .any(|it| it.document.file == file)
    }

    /// True for the document with the values.
    pub fn is_in(&self, document: &Document) -> bool {
        std::ptr::eq(self.location.document, document)
    }

    /// True for an object in the release's namespace. If the repository does not say its namespace, it
    /// counts if it is in the directory of the values or of what installs the release, or below.
    pub fn is_near(&self, document: &Document) -> bool {
        let is_under = |file: &Path| {
            file.parent()
                .is_some_and(|it| document.file.starts_with(it))
        };
        let is_below = || {
            is_under(&self.location.document.file)
                || self.installer.rank == Rank::Declared && is_under(&self.installer.file)
        };
        let namespace = document
            .namespace
            .as_ref()
            .map(|it| self.checkout.variables.resolve(it));
        let namespace = namespace.filter(|it| !it.is_empty() && !it.contains(['$', '{']));
        namespace.map_or_else(is_below, |it| it == self.release.namespace)
    }

    /// Returns how the number of replicas is written, if it is a variable of Flux. In place of one that
    /// other objects take too, it is a new one.
    pub fn replicas_variable(&self) -> Option<&str> {
        self.replicas.as_deref()
    }

    /// Returns the number of members on Raft, if the repository says it.
    pub fn count_members(&self) -> Option<u32> {
        let written = &self.server()["ha"]["replicas"];
        let resolved = self.checkout.variables.resolve_text(written);
        let text = resolved.unwrap_or_else(|| written.to_string());
        text.trim().parse().ok()
    }

    /// True if the repository says that the release has fewer members than it should.
    pub fn lacks_members(&self) -> bool {
        self.count_members()
            .is_some_and(|it| it < self.release.replicas)
    }

    /// Returns the place of the operator's rules for the chart's network policy. The chart's own allow both ports.
    pub fn find_own_rules(&self) -> Option<String> {
        let policy = &self.server()["networkPolicy"];
        let is_open = |it: &str| policy[it].is_null() || it == "egress" && policy[it] == json!([]);
        let rules = ["ingress", "egress"].into_iter().find(|it| !is_open(it))?;
        is_on(&policy["enabled"])
            .then(|| self.place_of(&["server", "networkPolicy", rules].map(Key::from)))
    }

    /// Returns other places with values of the release: patches of kustomize, `ConfigMap`s and files.
    pub fn others(&self) -> impl Iterator<Item = &Location<'a>> {
        let all = self.installer.locations();
        all.filter(|it| !it.is(&self.location))
    }

    /// Refuses a second place that sets the values which change.
    fn check_patches(&self) -> Result<()> {
        let way = match self.checkout.clusters.own {
            Some(_) => ", and repeat the command",
            None => {
                ". If each environment has a file of its own, name this one's with --cluster-dir"
            }
        };
        let refuse = |key: &str, place: String| {
            Err(Error::Refused(format!(
                "server.{key} is set in two places: {} and {place}. Move it to one of them{way}",
                self.location.place()
            )))
        };
        for key in MODES {
            let sets_it =
                |it: &&Location<'_>| !it.is(&self.location) && !it.content["server"][key].is_null();
            if let Some(patch) = self.installer.overlays.iter().find(sets_it) {
                return refuse(key, patch.place_of(&["server".into(), key.into()]));
            }
        }
        // A controller would apply the merge at once.
        if let Some(it) = self
            .list_overrides()
            .find(|_| self.installer.tool.is_none())
        {
            return Err(Error::Refused(format!(
                "{} sets {}, which would override the change. Move it to the other values of the release, and repeat the command",
                it.place, it.name
            )));
        }
        // Patches within a kustomization are texts.
        let documents = self.checkout.documents.iter();
        for document in documents.filter(|it| self.may_apply(&it.file)) {
            for (index, patch) in items_of(&document.value["patches"]).enumerate() {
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
                    return refuse(key, document.place_of(&["patches".into(), index.into()]));
                }
            }
        }
        Ok(())
    }
}

/// Finds the variable of Flux with the number of replicas. In place of one for other software too, it
/// returns a new one.
fn find_variable(found: &Values<'_>) -> Option<String> {
    let checkout = found.checkout;
    let paths = ["ha.replicas", "replicas", "standalone.replicas"];
    let written = paths.map(|it| get(found.server(), &keys(it)));
    let mut written = written.into_iter().filter_map(Value::as_str);
    let written = written.find(|it| it.starts_with("${") && !found.is_computed(it))?;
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
