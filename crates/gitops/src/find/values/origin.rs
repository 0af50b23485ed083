//! Finds out where the server's configuration comes from, and whether an edit decides what runs.

use std::collections::BTreeSet;
use std::path::PathBuf;

use itertools::Itertools;
use serde_json::Value;

use super::{ConfigOrigin, OLD_CONFIG, RAFT_CONFIG, Values};
use crate::find::chart::CHART_CONFIG;
use crate::find::checkout::Checkout;
use crate::find::installer::{Installer, Parameter, Rank, merge};
use crate::find::live::DATA_DIRECTORY;
use crate::find::location::Location;
use crate::find::terraform::REFERENCE;
use crate::find::tool::{Tool, is_included};
use crate::find::variables::with_defaults;
use crate::text::dollar;
use crate::text::shell::matches;
use crate::text::template::COMPUTED;
use crate::text::yaml::{get, keys};
use crate::{Error, Release, Result, ensure};
use baoctl_core::model::StorageKind;
use baoctl_platform::chart::change::{find_config, is_on};
use baoctl_platform::config::ServerConfig;

/// The values that put a release on Raft.
const SWITCHES: [(&str, &str); 3] = [
    ("server.standalone.enabled", "false"),
    ("server.ha.enabled", "true"),
    ("server.ha.raft.enabled", "true"),
];

/// Returns the configuration that the chart gives the server; `None` if that is its default.
fn written_config(server: &Value) -> Option<String> {
    let ha = &server["ha"];
    if is_on(&ha["enabled"]) && !is_on(&ha["raft"]["enabled"]) {
        let config = ha["config"].as_str().unwrap_or("storage \"consul\" {}");
        return Some(config.to_owned());
    }
    find_config(server)
}

/// True for values that have Raft with its configuration.
fn has_raft(values: &Value) -> bool {
    let ha = &values["server"]["ha"];
    is_on(&ha["enabled"]) && is_on(&ha["raft"]["enabled"]) && !ha["raft"]["config"].is_null()
}

impl<'a> Values<'a> {
    /// Merges the values of an installer that is changed at this place, or else in a file to include.
    pub fn new(
        checkout: &'a Checkout,
        release: &'a Release,
        (mut installer, location): (Installer<'a>, Location<'a>),
        applied: Option<BTreeSet<PathBuf>>,
    ) -> Result<Self> {
        // Of several files for the same place one is given, but a cluster has all its patches.
        let is_patch = |it: &Location<'_>| it.document.kind() == "HelmRelease";
        let files = installer.overlays.iter().filter(|it| !is_patch(it));
        let files = files.map(|it| it.document.file.display().to_string());
        let mut alternatives: Vec<String> = files
            .chain(installer.alternatives.clone())
            .unique()
            .collect();
        if alternatives.len() == 1 {
            alternatives.clear();
        }
        let is_only = alternatives.is_empty() && installer.rank.is_sure();
        let mut overlays = std::mem::take(&mut installer.overlays);
        let is_below = !has_raft(&location.content) && !overlays.iter().any(|it| it.is(&location));
        overlays.retain(|it| {
            it.is(&location)
                || is_patch(it)
                || is_only && !it.sets_mode()
                || is_below && installer.is_overridden_by(it)
        });
        installer.overlays = overlays;
        let mut found = Self {
            checkout,
            release,
            location,
            installer,
            merged: Value::Null,
            fullname: String::new(),
            config_text: String::new(),
            config: ServerConfig::parse(CHART_CONFIG)
                .map_err(|it| Error::Refused(it.to_string()))?,
            origin: ConfigOrigin::Repository,
            needs_include: false,
            alternatives,
            rivals: Vec::new(),
            server_name: None,
            applied,
            replicas: None,
        };
        found.read()?;
        if !found.is_decided_by_location()
            && let Some(own) = found.installer.locate_included(checkout, release)
        {
            let installer = &mut found.installer;
            found.needs_include = !installer.layers.last().is_some_and(|it| it.is(&own));
            installer.layers.append(&mut installer.overlays);
            installer.layers.push(own.clone());
            found.location = own;
            found.read()?;
        }
        if found.origin == ConfigOrigin::Unknown {
            found.take_live();
        }
        Ok(found)
    }

    /// Merges the values, and reads the names and the configuration from them.
    fn read(&mut self) -> Result<()> {
        let (mut installer, variables) = (self.installer.clone(), &self.checkout.variables);
        // The operator has yet to remove these.
        if has_raft(&self.location.content) {
            installer
                .parameters
                .retain(|it| SWITCHES.iter().all(|switch| switch.0 != it.name));
        }
        let overlays = installer.overlays.iter();
        self.merged =
            installer.merge(overlays.filter(|it| it.is(&self.location) || !it.sets_mode()));
        let name = variables.resolve(
            &installer
                .chart
                .name_objects(&self.release.name, &self.merged),
        );
        self.fullname = match &self.checkout.live {
            _ if !self.is_computed(&name) => name,
            Some(live) => live.set.clone(),
            None => installer
                .chart
                .name_objects(&self.release.name, &Value::Null),
        };
        let text = written_config(self.server()).unwrap_or_else(|| self.get_default_config());
        let is_known = has_raft(&self.location.content) || self.is_config_known(&text);
        self.origin = ConfigOrigin::Unknown;
        match ServerConfig::parse(&with_defaults(&variables.resolve(&text))) {
            Ok(config) if is_known => {
                (self.origin, self.config) = (ConfigOrigin::Repository, config);
            }
            Err(why) if is_known && !text.contains("{{") && !self.is_computed(&text) => {
                let place = self.place_of(&keys(OLD_CONFIG));
                let why = [why.to_string()]
                    .into_iter()
                    .chain(self.describe_extra_config())
                    .join(". ");
                return Err(Error::Refused(format!(
                    "{place}: the server's configuration: {why}"
                )));
            }
            // It still shows the hazards.
            Ok(config) if config.storage == StorageKind::File.name() => self.config = config,
            _ => {
                CHART_CONFIG.clone_into(&mut self.config_text);
                return Ok(());
            }
        }
        self.config_text = text;
        Ok(())
    }

    /// Returns the chart's own configuration. The running release tells more than a pinned version.
    fn get_default_config(&self) -> String {
        let live = self
            .checkout
            .live
            .as_ref()
            .and_then(|it| ServerConfig::parse(&it.config).ok());
        let chart = &self.installer.chart;
        // A copy of the chart may have its own versions.
        let is_old = chart.has_names_of_vault()
            && live
                .as_ref()
                .is_none_or(|it| it.path.starts_with("/vault/"));
        let text = CHART_CONFIG.replace("openbao", if is_old { "vault" } else { &chart.name });
        if is_on(&self.server()["ha"]["enabled"]) {
            text.replace("\"file\"", "\"raft\"")
        } else if live.map_or_else(
            || chart.has_pebbledb(),
            |it| it.path.ends_with("/data/pebbledb"),
        ) {
            text.replace("\"file\"", "\"pebbledb\"")
                .replace("/data", "/data/pebbledb")
        } else {
            text
        }
    }

    /// True for a text with a part that only the installer's tool knows.
    pub fn is_computed(&self, text: &str) -> bool {
        text.contains(COMPUTED)
            || self.installer.tool.is_some() && matches(r"\$\{|\{[{%]|%\{", text)
    }

    /// True if the repository shows the mode, the names and this configuration as the chart gets them.
    fn is_config_known(&self, text: &str) -> bool {
        let (installer, server) = (&self.installer, self.server());
        let modes = [
            "server",
            "server.standalone",
            "server.ha",
            "server.ha.enabled",
        ];
        let names = ["fullnameOverride", "nameOverride"]
            .into_iter()
            .filter(|_| self.checkout.live.is_none());
        let mut deciding = modes
            .into_iter()
            .chain(names)
            .filter_map(|it| get(&self.merged, &keys(it)).as_str());
        if deciding.any(|it| self.is_computed(it))
            || server["standalone"].to_string().contains(COMPUTED)
                && written_config(server).is_none()
            || installer.locations().any(Location::has_conditional_mode)
        {
            return false;
        }
        if written_config(server).is_none() {
            return installer.unread.is_empty() || is_on(&server["ha"]["raft"]["enabled"]);
        }
        // Terraform can fill these into the file to include too.
        let is_reference = |it: &str| {
            installer.tool == Some(Tool::Terraform) && matches(REFERENCE, &it[2..it.len() - 1])
        };
        let rest = dollar::replace(text, "$$", |it| {
            if is_reference(it.written) {
                String::new()
            } else {
                it.written.to_owned()
            }
        });
        let stays =
            self.find_config_elsewhere().is_none() && !is_included(&self.location.document.file);
        stays || has_raft(&self.merged) || !self.is_computed(&rest)
    }

    /// True if an edit of the location is possible, and decides what runs.
    fn is_decided_by_location(&self) -> bool {
        let (installer, document) = (&self.installer, self.location.document);
        let is_plain = || {
            installer.unread.is_empty()
                && self.list_overrides().next().is_none()
                && (self.find_config_elsewhere().is_none() || !self.is_computed(&self.config_text))
        };
        !document.is_masked
            && self.origin == ConfigOrigin::Repository
            && (!is_included(&document.file)
                || installer.layers.iter().any(|it| it.is(&self.location)))
            && (installer.tool.is_none() || self.is_on_raft() || is_plain())
    }

    /// Takes the configuration of the running release, and the values that the repository does not show.
    fn take_live(&mut self) {
        let installer = &self.installer;
        let live = self
            .checkout
            .live
            .as_ref()
            .filter(|_| installer.tool.is_some() && !installer.has_secrets);
        if let Some(live) = live
            && let Some(values) = live.get_values(installer.chart.key.as_deref())
            && let Some(text) = find_config(&values["server"])
            && let Ok(config) = ServerConfig::parse(&live.config)
        {
            let rules = get(&self.merged, &keys("serverTelemetry.prometheusRules")).clone();
            merge(&mut self.merged, values);
            // The repository is still to get these.
            self.merged["server"]["ha"].take();
            if let Some(own) = self.merged.pointer_mut("/serverTelemetry/prometheusRules") {
                *own = rules;
            }
            (self.config_text, self.config, self.origin) = (text, config, ConfigOrigin::Live);
            self.fullname.clone_from(&live.set);
        }
    }

    /// Returns the place of the old configuration, if the change cannot move it from there.
    pub fn find_config_elsewhere(&self) -> Option<String> {
        let path = keys(OLD_CONFIG);
        let last = self.installer.find_last(&path);
        let stays =
            |it: &Location<'_>| it.document.is_masked || is_included(&self.location.document.file);
        (self.installer.has_parameter(OLD_CONFIG) || last.is_some_and(stays))
            .then(|| self.place_of(&path))
    }

    /// Names a second configuration that the server reads from a mounted file.
    pub fn describe_extra_config(&self) -> Option<String> {
        self.server()["extraArgs"].to_string().contains("-config").then(|| format!(
            "{}: server.extraArgs gives the server another configuration, which baoctl does not read. If that has the stanza \
             `storage` or `initialize`, move it to server.standalone.config, and apply that before the migration",
            self.place_of(&keys("server.extraArgs"))
        ))
    }

    /// Iterates over the parameters that would override the values for Raft.
    pub fn list_overrides(&self) -> impl Iterator<Item = &Parameter> {
        self.installer
            .parameters
            .iter()
            .chain(&self.installer.possible_parameters)
            .filter(|it| match &*it.name {
                name if let Some(switch) = SWITCHES.iter().find(|it| it.0 == name) => {
                    it.value != switch.1
                }
                "server.ha.replicas" => it.value != self.release.replicas.to_string(),
                "server.ha.raft.setNodeId" => it.value != "true",
                "server.updateStrategyType" => it.value != "OnDelete",
                "server.livenessProbe.path" => !self.is_on_raft(),
                "server" | "server.standalone" | "server.ha" | "server.ha.raft" | RAFT_CONFIG => {
                    !self.is_on_raft() || has_raft(&self.location.content)
                }
                _ => false,
            })
    }

    /// True if the location is for some of the installer's clusters or environments only.
    pub fn is_overlay(&self) -> bool {
        let file = self.location.document.file.display().to_string();
        self.installer
            .overlays
            .iter()
            .any(|it| it.is(&self.location))
            || self.alternatives.contains(&file)
    }

    /// Says why baoctl cannot change the values where they are.
    pub fn describe_obstacle(&self) -> String {
        let installer = &self.installer;
        let tool = installer
            .tool
            .map_or_else(String::new, |it| format!(" with {}", it.name()));
        let masked = installer.locations().rfind(|it| it.document.is_masked);
        let why = match installer.unread.iter().unique().join(", ") {
            unread if !unread.is_empty() && installer.rank == Rank::Programmed => format!(
                "baoctl does not understand that file well enough to read these values: {unread}"
            ),
            unread if !unread.is_empty() => format!(
                "baoctl cannot read these values, which are missing, encrypted or computed: {unread}"
            ),
            _ if self.origin == ConfigOrigin::Unknown => format!(
                "the server's configuration, mode or name is a template, or comes from a place that baoctl cannot read: {}",
                self.find_config_elsewhere()
                    .or(masked.map(Location::place))
                    .unwrap_or_else(|| installer.place.clone())
            ),
            _ if let Some(it) = masked => format!(
                "{} has its values in a template, which baoctl does not change",
                it.place()
            ),
            _ => "it has no file of values".to_owned(),
        };
        match installer.rank {
            Rank::Guessed => why,
            Rank::Programmed => format!(
                "{} seems to install the chart{tool}, and {why}",
                installer.place
            ),
            _ => format!("{} installs the chart{tool}, and {why}", installer.place),
        }
    }

    /// Refuses values that have no file which the installer reads and baoctl can edit.
    pub fn check_editable(self) -> Result<Self> {
        ensure!(
            !self.needs_include && self.origin == ConfigOrigin::Repository,
            "{}",
            self.describe_obstacle()
        );
        Ok(self)
    }

    /// Refuses values that do not give the release as it runs. Of values for Raft it compares only the data directory.
    pub fn check_live(&self) -> Result<()> {
        let is_known = self.origin == ConfigOrigin::Repository;
        let Some(live) = self.checkout.live.as_ref().filter(|_| is_known) else {
            return Ok(());
        };
        let mut found = live.list_differences(&self.config_text);
        if self.is_on_raft() {
            let running = ServerConfig::parse(&live.config).ok();
            if let Some(running) = running.filter(|it| it.storage == self.config.storage) {
                ensure!(
                    !found.contains(&DATA_DIRECTORY),
                    "the values of {} keep the Raft data in {}, but release {} has it in {}, and would start empty. Commit that \
                     path in server.ha.raft.config, and repeat the command. If they are the values of another cluster, name the \
                     directory or the file of this one with --cluster-dir",
                    self.location.place(),
                    self.config.path,
                    self.release.name,
                    running.path
                );
            }
            return Ok(());
        }
        let is_same_name = self.fullname == live.set || self.fullname.contains(['$', '{']);
        found.extend((!is_same_name).then_some("the name of the StatefulSet"));
        ensure!(
            found.is_empty(),
            "the values of {} do not give release {} as it runs. They differ in: {}. If they are those of another cluster, name \
             the directory or the file of this one with --cluster-dir. Otherwise commit the settings that run, still with \
             the old storage, and repeat the command",
            self.place_of(&keys(OLD_CONFIG)),
            self.release.name,
            found.join(", ")
        );
        Ok(())
    }
}
