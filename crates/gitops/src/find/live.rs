//! The release as it runs. It tests the values of a repository, and fills in what they compute.

use std::path::Path;

use serde_json::Value;

use crate::credentials;
use crate::text::dollar;
use crate::text::shell::replace_matches;
use baoctl_core::model::StorageKind;
use baoctl_platform::chart::change::{find_config, registers_pod};
use baoctl_platform::config::{ServerConfig, have_same_seals};

/// The difference with which a server would start empty.
pub(super) const DATA_DIRECTORY: &str = "the data directory";

/// The release in its cluster. It may hold secrets, so it has no `Debug`.
#[derive(Clone)]
pub struct LiveRelease {
    /// The name of its StatefulSet.
    pub set: String,
    /// The image of its servers.
    pub image: Option<String>,
    /// The configuration that its servers read.
    pub config: String,
    /// Its values with the chart's defaults; null if helm has no record of it.
    pub values: Value,
}

impl LiveRelease {
    /// Returns the values of the server's chart, unless their configuration must not be committed.
    pub(super) fn get_values(&self, key: Option<&str>) -> Option<&Value> {
        let values = key.map_or(&self.values, |it| &self.values[it]);
        let config = find_config(&values["server"])?;
        (!credentials::has_any(&config) && !credentials::has_any(&self.config)).then_some(values)
    }

    /// True if its members run on Raft and do not label their leader, whose Service leads nowhere then.
    pub(crate) fn hides_leader(&self) -> bool {
        let config = ServerConfig::parse(&self.config);
        config.is_ok_and(|it| it.storage == StorageKind::Raft.name())
            && !registers_pod(&self.config)
    }

    /// Names what differs from a configuration in Git, apart from the storage and from its variables.
    pub(super) fn list_differences(&self, written: &str) -> Vec<&'static str> {
        let [one, other] = ["0", "1"].map(|value| {
            let text = replace_matches(r"\{\{.*?\}\}|<[\w-]+(?::[^>\s]*)?>", written, value);
            dollar::replace(&text, "$", |_| value.to_owned())
        });
        let (unknown, mut found) = (compare(&one, &other), compare(&one, &self.config));
        found.retain(|it| !unknown.contains(it));
        found
    }
}

fn compare(one: &str, other: &str) -> Vec<&'static str> {
    let is_same_seal = have_same_seals(one, other);
    let (Ok(one), Ok(other)) = (ServerConfig::parse(one), ServerConfig::parse(other)) else {
        return Vec::new();
    };
    let seal = |it: &ServerConfig| it.find_seal().cloned();
    let all = [
        ("the kind of seal", seal(&one) == seal(&other)),
        ("the options of the seal", is_same_seal),
        (
            DATA_DIRECTORY,
            Path::new(&one.path) == Path::new(&other.path),
        ),
        ("the audit stanzas", one.audit == other.audit),
        ("the port", one.port == other.port),
        ("TLS", one.tls == other.tls),
        ("the certificate", one.certificate == other.certificate),
    ];
    all.into_iter().filter(|it| !it.1).map(|it| it.0).collect()
}
