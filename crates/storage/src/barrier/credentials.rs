//! The leases in a copy, and the passwords that its engines have for other systems.
//!
//! Sources: `leaseEntry` in `vault/expiration.go` of OpenBao, and its engines `database` and
//! `openldap`.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use super::offline::{OpenCopy, Result, StoredCopy, decode, split_namespace, text, unknown_format};
use crate::Digest;
use crate::shamir::Secret;

/// Entries of an engine with a password: its own account, static roles, and accounts that it lends.
const ACCOUNTS: [&str; 4] = ["config", "static-role", "static-creds", "password"];
/// Fields of those entries that a rotation changes.
const SECRET_FIELDS: [&str; 6] = [
    "bindpass",
    "client_secret",
    "password",
    "private_key",
    "secret_access_key",
    "secret_key",
];

/// The lease of a secret or of a token.
pub struct StoredLease {
    pub mount: String,
    pub ends: Timestamp,
}

/// The credentials in a copy.
#[derive(Default)]
pub struct Credentials {
    /// The leases that end, by key.
    pub leases: BTreeMap<String, StoredLease>,
    /// Digests of the passwords by mount and entry, for example `database/` and `static-role/app`.
    pub passwords: BTreeMap<(String, String), Vec<Digest>>,
    /// The tokens without an end and the secret ids of `approle`, by key. No lease ends them.
    pub grants: BTreeMap<String, StoredLease>,
    /// The mounts and serial numbers of revoked certificates.
    pub revoked: BTreeSet<(String, String)>,
    /// The newest version of each transit key, by mount and name.
    pub versions: BTreeMap<(String, String), u64>,
}

#[derive(Deserialize)]
struct LeaseEntry {
    expire_time: Timestamp,
}

/// True for the key of a lease in any namespace.
pub fn is_lease(key: &str) -> bool {
    split_namespace(key).1.starts_with("sys/expire/id/")
}

impl Credentials {
    /// Decrypts them with the unseal shares.
    pub fn read(copy: &StoredCopy, shares: &[Secret]) -> Result<Self> {
        let open = copy.open(shares)?;
        let engines = open.mounts.iter().filter(|it| it.reaches_outside);
        let engines: Vec<_> = engines.collect();
        let mut found = Self::default();
        copy.for_each(|key, value| {
            let decrypt = || open.barrier.decrypt_entry(key, value);
            if is_lease(key) {
                let entry = serde_json::from_slice::<LeaseEntry>(&decrypt()?);
                let ends = entry.map_err(|_| unknown_format(key))?.expire_time;
                let mount = open.mounts.iter().find(|it| key.starts_with(&it.leases));
                let mount = mount.map_or("other mounts", |it| &it.path).to_owned();
                // A lease without an end has the year 1.
                if ends > Timestamp::UNIX_EPOCH {
                    let lease = StoredLease { mount, ends };
                    found.leases.insert(key.to_owned(), lease);
                }
            } else if let Some(engine) = engines.iter().find(|it| key.starts_with(&it.entries)) {
                let name = &key[engine.entries.len()..];
                if ACCOUNTS.contains(&name.split('/').next().unwrap_or_default()) {
                    // Engines also keep other formats there, such as a list of revoked
                    // certificates.
                    let entry = serde_json::from_slice(&decrypt()?).unwrap_or_default();
                    let digests = hash_secrets(&entry, name.starts_with("password/"));
                    if !digests.is_empty() {
                        let account = (engine.path.clone(), name.to_owned());
                        found.passwords.insert(account, digests);
                    }
                }
            }
            found.add_revocable(&open, key, value)
        })?;
        Ok(found)
    }

    /// Adds an entry that a revocation or the rotation of a key changes.
    fn add_revocable(&mut self, open: &OpenCopy, key: &str, value: &[u8]) -> Result<()> {
        let read = || decode(key, &open.barrier.decrypt_entry(key, value)?);
        let mut grant = |mount: &str, ends: Option<Timestamp>| {
            let ends = ends.filter(|it| *it > Timestamp::UNIX_EPOCH);
            let (mount, ends) = (mount.to_owned(), ends.unwrap_or(Timestamp::MAX));
            self.grants
                .insert(key.to_owned(), StoredLease { mount, ends });
        };
        // Only a root token has no end.
        if key.starts_with("sys/token/id/") && read()?["ttl"] == 0 {
            grant("auth/token/", None);
        }
        let Some(mount) = open.mounts.iter().find(|it| key.starts_with(&it.entries)) else {
            return Ok(());
        };
        let within = &key[mount.entries.len()..];
        let (table, name) = within.split_once('/').unwrap_or_default();
        let id = (mount.path.clone(), name.to_owned());
        match (mount.kind.as_str(), table) {
            ("approle", "secret_id" | "secret_id_local") => {
                grant(&mount.path, text(&read()?, "expiration_time").parse().ok());
            }
            ("pki", "revoked") => drop(self.revoked.insert(id)),
            ("transit", "policy") => {
                let version = read()?["latest_version"].as_u64();
                self.versions.insert(id, version.unwrap_or(1));
            }
            _ => {}
        }
        Ok(())
    }
}

fn hash_secrets(value: &Value, is_secret: bool) -> Vec<Digest> {
    match value {
        Value::String(text) if is_secret && !text.is_empty() => vec![Digest::of(text.as_bytes())],
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(name, value)| hash_secrets(value, SECRET_FIELDS.contains(&name.as_str())))
            .collect(),
        _ => Vec::new(),
    }
}
