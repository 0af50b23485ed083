//! The target of a run: a release and its storage.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The target of a run. A journal belongs to one target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// `kubernetes`, `host` or `local`.
    pub platform: String,
    /// The kubeconfig context; for `host` the machine, for `local` the work directory.
    pub context: String,
    /// The namespace; for `host` the service. The operator types it to confirm the outage.
    pub namespace: String,
    /// The release.
    pub release: String,
    /// A unique identity of the target.
    ///
    /// On Kubernetes the UID of the first member's PVC; for `host` the data directory, for `local` a
    /// UUID of the work directory.
    pub uid: String,
}

impl Target {
    /// True for the servers of a rehearsal.
    pub fn is_local(&self) -> bool {
        self.platform == "local"
    }

    /// True if both are the same target. Another machine may name the same context differently.
    pub fn is_same(&self, other: &Self) -> bool {
        let cluster = self.platform == "kubernetes";
        (cluster || self.context == other.context)
            && (&self.platform, &self.namespace) == (&other.platform, &other.namespace)
            && (&self.release, &self.uid) == (&other.release, &other.uid)
    }
}

/// A storage backend of OpenBao.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum StorageKind {
    /// One file per entry.
    #[default]
    File,
    /// A key-value store of a single server, from OpenBao 2.7 on.
    Pebbledb,
    /// Integrated storage (Raft).
    Raft,
}

impl StorageKind {
    /// Returns its name in a configuration and in `storage_type`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::File => "file",
            Self::Pebbledb => "pebbledb",
            Self::Raft => "raft",
        }
    }

    /// True if a server of this version starts on it: 2.7 replaced `file` by `pebbledb`.
    pub fn is_served_by(self, version: &str) -> bool {
        let has_pebbledb = parse_version(version) >= vec![2, 7];
        match self {
            Self::File => !has_pebbledb,
            Self::Pebbledb => has_pebbledb,
            Self::Raft => true,
        }
    }
}

/// Returns a version as images and the autopilot name it. The HSM build calls itself `2.6.2+hsm`.
///
/// Vault's `+ent` stays: that is another product.
pub fn without_build(version: &str) -> String {
    let plain = version
        .split_once('+')
        .filter(|it| !it.1.starts_with("ent"));
    plain.map_or(version, |it| it.0).to_owned()
}

/// Reads a version of a server or a journal, without its build.
pub fn read_version<'de, D: serde::Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    Ok(without_build(&String::deserialize(from)?))
}

/// Returns the numbers of a version, by which 2.10.0 is newer than 2.9.1.
pub fn parse_version(version: &str) -> Vec<u64> {
    version
        .split(|character: char| !character.is_ascii_digit())
        .filter_map(|number| number.parse().ok())
        .collect()
}

/// True if a tag may stand for this version. It may have fewer numbers, or none.
pub fn fits_tag(version: &str, tag: &str) -> bool {
    let numbers = parse_version(tag.split('-').next().unwrap_or_default());
    parse_version(version).starts_with(&numbers)
}

/// True if two versions differ at most in their patch, so that each reads the data of the other.
pub fn is_same_series(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|it| parse_version(it).into_iter().take(2));
    one.eq(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_storage_ends_with_2_7() {
        let [file, raft] = [StorageKind::File, StorageKind::Raft];
        assert!(file.is_served_by("2.6.2") && raft.is_served_by("2.7.0"));
        assert!(!file.is_served_by("2.7.0") && !file.is_served_by("2.10.1"));
    }
}
