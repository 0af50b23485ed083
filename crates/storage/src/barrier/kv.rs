//! Reads the secrets of KV mounts from a snapshot or a copy of a data directory.
//!
//! One pass reads the keys and the mount tables, and another the entries of one mount. The names of
//! versioned secrets are encrypted in their storage keys, but their metadata has them in plain.

mod mounts;
mod records;
mod source;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use prost::Message;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

pub use self::mounts::KvMount;
pub(crate) use self::mounts::KvMounts;
use self::records::VersionData;
pub use self::records::{SecretMetadata, VersionMetadata};
use super::offline::{Result, SEAL, decode, split_namespace, text, unknown_format};
use super::{Barrier, KEYRING, UNSEAL_KEYS};
use crate::input::Input;
use crate::key::TEMP_SUFFIX;
use crate::shamir::Secret;
use crate::{Digest, DigestList, StorageError};

/// A copy before its data keys are decrypted.
pub struct SealedKvStore {
    source: Input,
    /// The entries below `core/` of all namespaces.
    core: BTreeMap<String, Vec<u8>>,
    /// The type of its seal, for example `shamir` or `transit`.
    pub seal: String,
    /// Number of keys that open it.
    pub threshold: u32,
}

impl SealedKvStore {
    /// Reads the entries of the server itself. A snapshot is verified.
    pub fn open(source: Input) -> Result<Self> {
        let mut core = BTreeMap::new();
        let wants = |key: &str| match split_namespace(key).1 {
            "" | "namespaces/" => true,
            "core/lock" | "core/migration" => false,
            rest => rest.starts_with("core/") && !rest.ends_with(TEMP_SUFFIX),
        };
        source.select(&wants, &mut |key, value| {
            core.insert(key.to_owned(), value.to_vec());
            Ok(())
        })?;
        if !core.contains_key(KEYRING) {
            return Err(StorageError::NoKeyring.into());
        }
        let config = decode(SEAL, core.get(SEAL).map_or(&[], Vec::as_slice))?;
        let threshold = serde_json::from_value(config["secret_threshold"].clone());
        let seal = Some(text(&config, "type")).filter(|it| !it.is_empty());
        Ok(Self {
            source,
            core,
            seal: seal.unwrap_or("shamir").to_owned(),
            threshold: threshold.unwrap_or(1).max(1),
        })
    }

    /// Decrypts the data keys with unseal shares, or with the key of a `static` seal.
    pub fn unseal(self, keys: &[Secret]) -> Result<KvStore> {
        let barrier = self.open_barrier(keys)?;
        self.read_mounts(barrier, keys)
    }

    /// Uses the keys of another copy, or else its data keys: those outlast new shares and seals.
    pub fn unseal_beside(self, other: &KvStore) -> Result<KvStore> {
        match self.open_barrier(&other.keys) {
            Ok(barrier) => self.read_mounts(barrier, &[]),
            Err(error) => self.read_mounts(other.barrier.clone(), &[]).or(Err(error)),
        }
    }

    fn open_barrier(&self, keys: &[Secret]) -> Result<Barrier> {
        let entry = |key: &str| self.core.get(key).map_or(&[][..], Vec::as_slice);
        let (threshold, stored) = (self.threshold as usize, entry(UNSEAL_KEYS));
        Ok(Barrier::open(keys, threshold, stored, entry(KEYRING))?)
    }

    fn read_mounts(self, barrier: Barrier, keys: &[Secret]) -> Result<KvStore> {
        Ok(KvStore {
            mounts: KvMounts::read(&self.core, &barrier)?,
            source: self.source,
            barrier,
            keys: keys.to_vec(),
        })
    }
}

/// A copy whose secrets can be read.
pub struct KvStore {
    source: Input,
    barrier: Barrier,
    keys: Vec<Secret>,
    pub mounts: KvMounts,
}

impl KvStore {
    /// True if it is of file storage.
    pub const fn is_data_directory(&self) -> bool {
        matches!(self.source, Input::Data(_))
    }

    /// Returns the names in a directory of a mount. Those of directories end with a slash.
    ///
    /// `directory` is empty or ends with a slash.
    pub fn list(&self, mount: &KvMount, directory: &str) -> Result<BTreeSet<String>> {
        let prefix = mount.prefix_of(directory);
        let mut names = BTreeSet::new();
        self.decrypt(&|key| is_near(key, &prefix), &mut |key, plain| {
            let path = mount.path_of(key, plain)?;
            let rest = path.strip_prefix(directory);
            let name = rest.and_then(|it| it.split_inclusive('/').next());
            names.extend(name.map(str::to_owned));
            Ok(())
        })?;
        Ok(names)
    }

    /// Returns a digest of each secret by its whole path.
    ///
    /// That of a versioned one is of its metadata, which each write and deletion changes.
    pub fn hash_secrets(&self) -> Result<DigestList> {
        let (mut list, mut mounts) = (DigestList::default(), Vec::new());
        for (at, mount) in &self.mounts.by_path {
            mounts.push((mount.prefix_of(""), at, mount));
        }
        let find = |key: &str| mounts.iter().find(|it| is_near(key, &it.0));
        self.decrypt(&|key| find(key).is_some(), &mut |key, plain| {
            if let Some((_, at, mount)) = find(key) {
                let path = format!("{at}{}", mount.path_of(key, plain)?);
                list.push(&path, Digest::of(plain))?;
            }
            Ok(())
        })?;
        list.sort()?;
        Ok(list)
    }

    /// Returns the fields of a secret in a mount of version 1.
    pub fn read_unversioned(&self, mount: &KvMount, path: &str) -> Result<Option<Value>> {
        let (name, found) = (format!("{}{path}", mount.entries), OnceCell::new());
        let wants = |key: &str| found.get().is_none() && leads_to(key, &name);
        self.decrypt(&wants, &mut |key, plain| {
            drop(found.set(decode(key, plain)?));
            Ok(())
        })?;
        Ok(found.into_inner())
    }

    /// Returns the metadata of a versioned secret, and the fields of the version that `choose` names.
    pub fn read_versioned(
        &self,
        mount: &KvMount,
        path: &str,
        choose: impl Fn(&SecretMetadata) -> Option<u64>,
    ) -> Result<Option<(SecretMetadata, Option<Value>)>> {
        let [records, salt_key] = ["metadata/", "salt"].map(|it| format!("{}{it}", mount.entries));
        let (metadata, salt) = (OnceCell::new(), OnceCell::new());
        // The key of the chosen version is known once both of those are.
        let (chosen, fields) = (OnceCell::<Option<String>>::new(), OnceCell::new());
        let wants = |key: &str| match chosen.get() {
            Some(name) => fields.get().is_none() && name.iter().any(|it| leads_to(key, it)),
            None => metadata.get().is_none() && is_near(key, &records) || leads_to(key, &salt_key),
        };
        let mut each = |key: &str, plain: &[u8]| {
            if key == salt_key {
                drop(salt.set(plain.to_vec()));
            } else if key.starts_with(&records) {
                let record: SecretMetadata = parse(key, plain)?;
                if record.path == path {
                    drop(metadata.set(record));
                }
            } else {
                drop(fields.set(decode(key, &parse::<VersionData>(key, plain)?.json)?));
            }
            if let (Some(metadata), Some(salt)) = (metadata.get(), salt.get()) {
                chosen.get_or_init(|| Some(name_version(mount, salt, path, choose(metadata)?)));
            }
            Ok(())
        };
        self.decrypt(&wants, &mut each)?;
        // Only in a snapshot is the version sure to follow the metadata and the salt.
        if chosen.get().is_some() && wants("") {
            self.decrypt(&wants, &mut each)?;
        }
        Ok(metadata.into_inner().map(|it| (it, fields.into_inner())))
    }

    /// Calls `each` with the key and the decrypted value of the wanted entries.
    fn decrypt(
        &self,
        wants: &dyn Fn(&str) -> bool,
        each: &mut dyn FnMut(&str, &[u8]) -> Result<()>,
    ) -> Result<()> {
        self.source.select(wants, &mut |key, value| {
            match self.barrier.decrypt_entry(key, value) {
                Ok(plain) => each(key, &plain),
                // An unfinished write is encrypted for the name without the suffix.
                Err(_) if key.ends_with(TEMP_SUFFIX) => Ok(()),
                Err(_) => Err(unknown_format(key)),
            }
        })
    }
}

impl KvMount {
    /// Returns the prefix of the entries that name the secrets of a directory.
    fn prefix_of(&self, path: &str) -> String {
        let rest = if self.is_versioned { "metadata/" } else { path };
        format!("{}{rest}", self.entries)
    }

    /// Returns the path that such an entry names.
    fn path_of(&self, key: &str, plain: &[u8]) -> Result<String> {
        if self.is_versioned {
            return Ok(parse::<SecretMetadata>(key, plain)?.path);
        }
        Ok(key.strip_prefix(&self.entries).unwrap_or(key).to_owned())
    }
}

/// True for `key` itself and for the directories above it.
fn leads_to(path: &str, key: &str) -> bool {
    path == key || (path.is_empty() || path.ends_with('/')) && key.starts_with(path)
}

/// True for everything below `directory` and for the directories above it.
fn is_near(path: &str, directory: &str) -> bool {
    path.starts_with(directory) || leads_to(path, directory)
}

/// Returns the storage key of a version.
fn name_version(mount: &KvMount, salt: &[u8], path: &str, version: u64) -> String {
    let hash = Sha256::new_with_prefix(salt).chain_update(format!("{path}|{version}"));
    let hash = hex::encode(hash.finalize());
    format!("{}versions/{}/{}", mount.entries, &hash[..3], &hash[3..])
}

fn parse<T: Message + Default>(key: &str, plain: &[u8]) -> Result<T> {
    T::decode(plain).map_err(|_| unknown_format(key))
}
