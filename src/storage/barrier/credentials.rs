//! The leases in a copy, and the passwords that its engines have for other systems.
//!
//! Sources: `leaseEntry` in `vault/expiration.go` of OpenBao, and its engines `database` and
//! `openldap`.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use super::offline::{Result, StoredCopy, split_namespace, unknown_format};
use crate::storage::Digest;
use crate::storage::shamir::Secret;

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
pub(crate) struct StoredLease {
    pub mount: String,
    pub ends: Timestamp,
}

/// The credentials in a copy.
#[derive(Default)]
pub(crate) struct Credentials {
    /// The leases that end, by key.
    pub leases: BTreeMap<String, StoredLease>,
    /// Digests of the passwords by mount and entry, for example `database/` and `static-role/app`.
    pub passwords: BTreeMap<(String, String), Vec<Digest>>,
}

#[derive(Deserialize)]
struct LeaseEntry {
    expire_time: Timestamp,
}

/// True for the key of a lease in any namespace.
pub(crate) fn is_lease(key: &str) -> bool {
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
            Ok(())
        })?;
        Ok(found)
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
