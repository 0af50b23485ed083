//! The server that wrote the data, as its entries tell it: OpenBao or HashiCorp Vault.

use super::Findings;
use baoctl_core::model::counted;
use baoctl_storage::barrier::ROOT_KEY;
use baoctl_storage::{DigestList, DigestSource, PLUGIN_CATALOG, StorageError};

/// Prefix of an entry for each server version that has run on the data.
const VERSIONS: &str = "core/versions/";
/// The part of a version that names the Enterprise edition.
const EDITION: &str = "+ent";

/// A version that is compared by its numbers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version {
    pub(super) numbers: Vec<u64>,
    pub(super) text: String,
}

impl Version {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let core = text.split(['-', '+']).next()?;
        let numbers = core.split('.').map(|number| number.parse().ok());
        Some(Self {
            numbers: numbers.collect::<Option<_>>()?,
            text: text.to_owned(),
        })
    }
}

/// What the names of the entries tell of the server.
#[derive(Debug, Default)]
pub(super) struct Origin {
    /// The newest version that has run on the data.
    pub(super) version: Option<Version>,
    /// An entry that only HashiCorp Vault Enterprise writes.
    enterprise: Option<String>,
    /// Number of registered plugins.
    plugins: u64,
    has_master: bool,
    has_root_key: bool,
}

impl Origin {
    /// Reads the names in a manifest.
    pub(super) fn of(manifest: &DigestList) -> Result<Self, StorageError> {
        let (mut entries, mut key, mut origin) =
            (manifest.digests(), String::new(), Self::default());
        while entries.next_digest(&mut key)?.is_some() {
            origin.add(&key);
        }
        Ok(origin)
    }

    pub(super) fn add(&mut self, key: &str) {
        if let Some(found) = key.strip_prefix(VERSIONS) {
            self.version = self.version.take().max(Version::parse(found));
        }
        self.has_master |= key == "core/master";
        self.has_root_key |= key == ROOT_KEY;
        self.plugins += u64::from(key.starts_with(PLUGIN_CATALOG));
        if self.enterprise.is_none() && is_of_enterprise(key) {
            self.enterprise = Some(key.to_owned());
        }
    }

    /// True if HashiCorp Vault wrote the data, and OpenBao has not opened it yet.
    ///
    /// Both servers have a 2.0.1, but OpenBao renamed `core/master`.
    pub(super) fn is_vault(&self) -> bool {
        let version = self.version.as_ref();
        let is_newer = version.is_some_and(|version| version.numbers >= vec![2, 1]);
        self.has_master && !self.has_root_key && !is_newer
    }

    /// Returns the name of the server that wrote the data.
    pub(super) fn product(&self) -> &'static str {
        if self.is_vault() {
            "HashiCorp Vault"
        } else {
            "OpenBao"
        }
    }

    /// Refuses data of the Enterprise edition, and warns of entries that stay behind.
    pub(super) fn check(&self, findings: &mut Findings) {
        if let Some(key) = &self.enterprise {
            let found = format!("written by HashiCorp Vault Enterprise: it has the entry {key}");
            findings.fail("data-edition", found, ENTERPRISE);
        } else if self.is_vault() {
            let found = "written by the community edition of HashiCorp Vault";
            findings.pass("data-edition", found);
        }
        if self.plugins > 0 && self.is_vault() {
            findings.warn(
                "data-plugins",
                format!("HashiCorp Vault has {}", counted(self.plugins, "registered plugin")),
                "OpenBao cannot read these entries, so baoctl leaves them out: register the plugins again",
            );
        }
    }
}

/// Refuses a server of the Enterprise edition, by its version.
pub(super) fn check_edition(findings: &mut Findings, version: &str) {
    if version.contains(EDITION) {
        let found = format!("the server is HashiCorp Vault Enterprise {version}");
        findings.fail("data-edition", found, ENTERPRISE);
    }
}

/// The finding where data lacks `core/hsm/barrier-unseal-keys`, and the next step.
pub(super) const OLD_SEAL: [&str; 2] = [
    "the data has no core/hsm/barrier-unseal-keys: it is from before Vault 1.3",
    "run `vault operator rekey` on a newer Vault first, which writes that entry",
];

/// Why data of the Enterprise edition cannot move, and what to do.
const ENTERPRISE: &str = "OpenBao cannot read its seal wrap, its replication and its namespaces: copy the secrets through the API \
                                     instead";

/// True for an entry that only HashiCorp Vault Enterprise writes.
fn is_of_enterprise(key: &str) -> bool {
    let version = key.strip_prefix(VERSIONS);
    // OpenBao names its namespaces by UUIDs.
    let below = key.strip_prefix("namespaces/");
    let namespace = below.and_then(|rest| rest.split_once('/'));
    version.is_some_and(|version| version.contains(EDITION))
        || namespace.is_some_and(|(id, _)| uuid::Uuid::try_parse(id).is_err())
        || key == "core/license"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_by_number() {
        let version = |text: &str| Version::parse(text).unwrap().numbers;
        assert!(version("2.10.0") > version("2.9.3"));
        assert_eq!(version("2.6.2+ent"), version("2.6.2"));
        assert!(Version::parse("dev").is_none());
    }

    #[test]
    fn enterprise_data_is_recognised_by_its_entries() {
        for key in [
            "core/versions/1.15.2+ent",
            "core/versions/1.15.2+ent.hsm",
            "namespaces/a1B2c/core/mounts",
            "core/license",
        ] {
            assert!(is_of_enterprise(key), "{key}");
        }
        for key in [
            "core/versions/1.15.2",
            "namespaces/0f9a2e3c-1111-2222-3333-444455556666/core/mounts",
            "core/mounts",
        ] {
            assert!(!is_of_enterprise(key), "{key}");
        }
    }
}
