//! Decrypts every entry of a snapshot, and finds its damage, its mounts and its plugins.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::Value;

use super::offline::{
    CHILDREN, SEAL, decode, is_of_mount_table, list_rows, split_namespace, table_name, text,
};
use super::{Barrier, KEYRING, UNSEAL_KEYS};
use crate::key::{TEMP_SUFFIX, reveal};
use crate::{PLUGIN_CATALOG, Result, SnapshotReader};

/// The entries that the seal or the root key encrypts, and no data key.
const OF_THE_SEAL: [&str; 3] = [KEYRING, UNSEAL_KEYS, "core/recovery-key"];
/// The entries of the server itself that a new leader writes again.
const REWRITTEN: [&str; 3] = ["core/leader/", "core/lock", "core/raft/tls"];

/// A secrets engine or an auth method, by the plugin that it needs.
pub struct PluginUse {
    /// The path of its namespace; empty for the root.
    pub namespace: String,
    pub path: String,
    /// The start of the keys of its entries.
    pub prefix: String,
    pub is_auth: bool,
    pub kind: String,
    /// True if the catalog has a plugin of its type, name and version.
    pub is_registered: bool,
}

/// The result of decrypting a whole snapshot.
#[derive(Default)]
pub struct SnapshotContents {
    pub decrypted: u64,
    /// The entries that do not decrypt under their own name.
    pub damaged: Vec<String>,
    /// The paths of the namespaces with a seal of their own. Nothing in or below them is judged.
    pub sealed: Vec<String>,
    pub mounts: Vec<PluginUse>,
}

impl SnapshotContents {
    /// Reads a snapshot or its inert copy once, and keeps no secret.
    pub fn read(snapshot: &Path, barrier: &Barrier) -> Result<Self> {
        let (mut found, mut tables) = (Self::default(), CoreTables::default());
        SnapshotReader::open(snapshot)?.for_each(|key, value| {
            let key = &*reveal(key);
            let plain = barrier.decrypt_entry(key, value).ok();
            tables.add(key, plain.as_ref().map(|it| it.as_slice()));
            if plain.is_some() {
                found.decrypted += 1;
            } else if !is_intact_otherwise(barrier, key, value) {
                found.damaged.push(key.to_owned());
            }
            Ok(())
        })?;
        found
            .damaged
            .retain(|it| !tables.has_other_keys(split_namespace(it).0));
        let sealed = tables
            .own_seals
            .iter()
            .filter_map(|it| tables.paths.get(it));
        found.sealed = sealed.cloned().collect();
        found.mounts = tables.list_mounts();
        Ok(found)
    }

    /// True if a server cannot do without one of the damaged entries.
    pub fn has_vital_damage(&self) -> bool {
        let mut keys = self.damaged.iter().map(|it| split_namespace(it).1);
        keys.any(|key| key.starts_with("core/") && !REWRITTEN.iter().any(|it| key.starts_with(it)))
    }
}

/// True for an entry that is not meant to decrypt under its name.
///
/// Locks, the seal's settings and backups of PGP shares are plain text, which damage does not make
/// of a ciphertext. An unfinished write of file storage is bound to the name that it was to get.
fn is_intact_otherwise(barrier: &Barrier, key: &str, value: &[u8]) -> bool {
    let name = key.strip_suffix(TEMP_SUFFIX).unwrap_or(key);
    let is_text = str::from_utf8(value).is_ok_and(|it| !it.is_empty() && !it.contains('\0'));
    is_text
        || OF_THE_SEAL.contains(&name)
        || name != key && barrier.decrypt_entry(name, value).is_ok()
}

/// The namespaces, mounts and plugins of a snapshot. A namespace is known by its prefix.
#[derive(Default)]
struct CoreTables {
    parents: BTreeMap<String, String>,
    paths: BTreeMap<String, String>,
    own_seals: BTreeSet<String>,
    mounts: Vec<(String, Value)>,
    plugins: BTreeSet<String>,
}

impl CoreTables {
    fn add(&mut self, key: &str, plain: Option<&[u8]>) {
        let (prefix, name) = split_namespace(key);
        let read = || decode(key, plain?).ok();
        if let Some(uuid) = name.strip_prefix(CHILDREN) {
            let child = format!("namespaces/{uuid}/");
            self.paths
                .extend(read().map(|it| (child.clone(), text(&it, "path").to_owned())));
            self.parents.insert(child, prefix.to_owned());
        } else if name == SEAL && !prefix.is_empty() {
            self.own_seals.insert(prefix.to_owned());
        } else if is_of_mount_table(key) {
            self.mounts.extend(read().map(|it| (key.to_owned(), it)));
        } else if key.starts_with(PLUGIN_CATALOG) {
            self.plugins.insert(key.to_owned());
        }
    }

    /// True if this namespace, or one above it, has a seal of its own.
    fn has_other_keys(&self, prefix: &str) -> bool {
        let upwards =
            std::iter::successors(Some(prefix), |it| Some(self.parents.get(*it)?.as_str()));
        upwards
            .take(self.parents.len() + 1)
            .any(|it| self.own_seals.contains(it))
    }

    fn list_mounts(&self) -> Vec<PluginUse> {
        let mut mounts = Vec::new();
        for (key, table) in &self.mounts {
            let namespace = self.paths.get(split_namespace(key).0);
            let is_auth = table_name(key) == "auth";
            let (class, area) = if is_auth {
                ("auth", "auth")
            } else {
                ("secret", "logical")
            };
            for row in list_rows(table) {
                let [path, kind, version] =
                    ["path", "type", "plugin_version"].map(|it| text(row, it));
                let plugin = format!("{PLUGIN_CATALOG}/{class}/{kind}/{version}");
                mounts.push(PluginUse {
                    namespace: namespace.cloned().unwrap_or_default(),
                    path: path.to_owned(),
                    prefix: format!("{}{area}/{}/", split_namespace(key).0, text(row, "uuid")),
                    is_auth,
                    kind: kind.to_owned(),
                    is_registered: self.plugins.contains(plugin.trim_end_matches('/')),
                });
            }
        }
        mounts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_changed_bit_and_each_cut_of_an_entry_is_damage() {
        let key = base64_simd::STANDARD.encode_to_string([3; 32]);
        let barrier = Barrier([(1, key.into_bytes().into())].into());
        let whole = barrier.encrypt_entry("sys/a", b"text".to_vec()).unwrap();
        let is_intact = |key, value: &[u8]| {
            barrier.decrypt_entry(key, value).is_ok() || is_intact_otherwise(&barrier, key, value)
        };
        assert!(is_intact("sys/a", &whole) && is_intact("sys/a.temp", &whole));
        assert!(!is_intact("sys/b", &whole) && !is_intact("sys/a", &[0; 40]));
        for bit in 0..whole.len() * 8 {
            let mut value = whole.clone();
            value[bit / 8] ^= 1 << (bit % 8);
            assert!(
                !is_intact("sys/a", &value) && !is_intact("sys/a", &whole[..bit / 8]),
                "{bit}"
            );
        }
    }

    #[test]
    fn plugin_is_registered_only_with_the_class_and_version_of_its_mount() {
        let mut tables = CoreTables::default();
        tables.add("core/plugin-catalog/auth/ldap/v1.0.0", None);
        tables.add("core/plugin-catalog/secret/aws", None);
        for (key, kind, version, is_registered) in [
            ("core/auth/1", "ldap", "v1.0.0", true),
            ("core/auth/2", "ldap", "", false),
            ("core/auth/3", "aws", "", false),
            ("namespaces/a/core/local-mounts/4", "aws", "", true),
        ] {
            let row = serde_json::json!({"type": kind, "plugin_version": version});
            tables.add(key, Some(row.to_string().as_bytes()));
            assert_eq!(
                tables.list_mounts().pop().unwrap().is_registered,
                is_registered,
                "{key}"
            );
        }
    }
}
