//! A store that `bao operator migrate` has filled, compared with the data directory that it came from.
//!
//! That program copies the encrypted values as they are, and no two writes encrypt to the same bytes.
//! So the comparison needs no keys. It cannot tell which side has changed an entry: one that the store
//! lacks was written to the files later, or deleted from the store.

use std::fmt;
use std::path::Path;

use super::sealed_source::{CLUSTER, SALT};
use super::{Context, Result, blocking};
use baoctl_core::files::file_error;
use baoctl_core::model::{StorageKind, counted};
use baoctl_platform::stores::offline::OfflineVolume;
use baoctl_platform::{FoundStore, Stores};
use baoctl_storage::barrier::offline::split_namespace;
use baoctl_storage::barrier::{KEYRING, UNSEAL_KEYS};
use baoctl_storage::key::is_of_clients;
use baoctl_storage::snapshot::merge_digests;
use baoctl_storage::{Digest, DigestList, SnapshotReader, SourceState, data_dir};

/// The ends of the keys that a server creates at an unseal, if its storage lacks them.
const DEFAULTS: [&str; 10] = [
    SALT,
    "sys/policy/default",
    "/casesensitivity",
    "/oidc_provider/provider/default",
    "/oidc_provider/assignment/allow_all",
    "/oidc_tokens/named_keys/default",
    "/upgrading",
    "/policy/metadata",
    "/archive/metadata",
    "/config/legacyMigrationBundleLog",
];

/// The differences between the store and the data directory, in what clients write.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct HandCopy {
    /// True if the copy ended early: it goes by the order of the keys, and the salt of tokens is last.
    pub(crate) is_incomplete: bool,
    /// Entries that only the data directory has.
    lacking: u64,
    /// True if one of those is no token and no lease, which also end by themselves.
    pub(crate) lacks_secrets: bool,
    /// Entries that both have, with other values.
    differing: u64,
    /// Entries that only the store has.
    added: u64,
}

impl HandCopy {
    /// Compares the digests of files. Returns `None` if the store is of another cluster.
    pub fn compare(files: &DigestList, store: &DigestList) -> Result<Option<Self>> {
        let salt = files.get(SALT);
        let (mut found, mut is_same_cluster) = (Self::default(), false);
        found.is_incomplete = salt.is_some() && store.get(SALT) != salt;
        let (mut files, mut store) = (files.digests(), store.digests());
        merge_digests(&mut files, &mut store, &mut |key, in_files, in_store| {
            let name = split_namespace(key).1;
            let is_default = || found.is_incomplete && DEFAULTS.iter().any(|it| key.ends_with(it));
            if in_files == in_store {
                // Some entries of `core/` are plain text.
                is_same_cluster |=
                    !name.starts_with("core/") || [KEYRING, UNSEAL_KEYS, CLUSTER].contains(&key);
            } else if !is_of_clients(key) || in_files.is_some_and(|it| it.bytes == 0) {
            } else if in_store.is_none() {
                found.lacking += 1;
                found.lacks_secrets |=
                    !name.starts_with("sys/token/") && !name.starts_with("sys/expire/");
            } else if !is_default() {
                found.differing += u64::from(in_files.is_some());
                found.added += u64::from(in_files.is_none());
            }
        })?;
        Ok(is_same_cluster.then_some(found))
    }

    /// True if the store has each write of the data directory.
    pub(crate) const fn has_all(&self) -> bool {
        !self.is_incomplete && self.lacking + self.differing == 0
    }

    /// Returns the storage whose data counts; `None` if the operator has to say that.
    ///
    /// `store` is the storage of the copy, and `given_up` the value of `--lose-writes-of`.
    pub fn choose(&self, store: StorageKind, given_up: Option<&str>) -> Option<StorageKind> {
        let is_unused = self.is_incomplete && self.added + self.differing == 0;
        if given_up == Some(StorageKind::File.name()) {
            Some(store)
        } else if given_up == Some(store.name()) || is_unused {
            Some(StorageKind::File)
        } else {
            self.has_all().then_some(store)
        }
    }

    /// Chooses likewise where a server may have returned from the store to the data directory.
    ///
    /// An entry that only the store has may then have been deleted.
    pub fn choose_after_return(
        &self,
        store: StorageKind,
        given_up: Option<&str>,
    ) -> Option<StorageKind> {
        let chosen = self.choose(store, given_up)?;
        if chosen == StorageKind::File || given_up == Some(StorageKind::File.name()) {
            return Some(chosen);
        }
        (self.added == 0).then_some(StorageKind::File)
    }
}

/// Continues a sentence whose subject is the store.
impl fmt::Display for HandCopy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [lacking, differing, added] =
            [self.lacking, self.differing, self.added].map(|it| counted(it, "entry"));
        let kind = if self.is_incomplete {
            "an incomplete"
        } else {
            "a"
        };
        write!(
            f,
            "is {kind} copy of that data directory: it lacks {lacking}"
        )?;
        write!(f, ", has other values in {differing}, and has {added} more")
    }
}

/// Lists the entries of a snapshot with the digests that their files would have.
pub async fn hash_as_files(snapshot: &Path) -> Result<DigestList> {
    let snapshot = snapshot.to_owned();
    blocking(move || -> Result<_> {
        let mut list = DigestList::default();
        let add = |key: &str, value: &[u8]| list.push(key, Digest::of(&data_dir::encode(value)));
        SnapshotReader::open(&snapshot)?.for_each(add)?;
        Ok(list)
    })
    .await
}

impl Context {
    /// Compares a store with the source's data directory. Returns `None` if it is of another cluster.
    pub async fn compare_copy(&self, store: &DigestList) -> Result<Option<HandCopy>> {
        let (first, meter) = (self.first()?, self.meter.as_ref());
        let files = self
            .platform
            .data_manifest(&first, SourceState::Live, meter);
        HandCopy::compare(&files.await?, store)
    }

    /// Compares a store with any data directory on the volume.
    pub(crate) async fn compare_copy_with(
        &self,
        stores: &dyn Stores,
        files: &Path,
        store: &DigestList,
    ) -> Result<Option<HandCopy>> {
        let source = stores.source_directory();
        let chosen = source.get();
        source.set(Some(files.to_owned()));
        let copy = self.compare_copy(store).await;
        source.set(chosen);
        copy
    }

    /// Returns the storage whose data counts for this run; `None` if the operator has to say that.
    pub fn choose_store(&self, copy: &HandCopy, store: StorageKind) -> Option<StorageKind> {
        let given_up = self.inputs.given_up_storage.as_deref();
        if self
            .offline_volume()
            .is_some_and(OfflineVolume::may_have_left_store)
        {
            return copy.choose_after_return(store, given_up);
        }
        copy.choose(store, given_up)
    }

    /// Hashes the first member's store on `pebbledb` or Raft as a data directory. Its server may run.
    pub async fn hash_store(
        &self,
        stores: &dyn Stores,
        storage: StorageKind,
    ) -> Result<DigestList> {
        let (first, meter) = (self.first()?, self.meter.as_ref());
        if storage != StorageKind::Raft {
            return Ok(stores.hash_store(&first, meter).await?);
        } else if self.is_offline() {
            // Only a run may write to its volume, and the container may have no other place.
            let store = FoundStore {
                storage,
                directory: stores.locate_storage(&first).await?,
                is_locked: false,
            };
            let entries = stores.hash_unused_store(&first, &store, meter).await?;
            return Ok(entries.unwrap_or_default());
        }
        let parent = self.platform.run_dir();
        let directory = tempfile::tempdir_in(parent).map_err(file_error("write to", parent))?;
        let path = directory.path().join("store.snap");
        if self.platform.instance(&first).await?.is_none() {
            self.platform.save_raft_store(&first, &path, meter).await?;
        } else if self.reports(&first, |it| it.initialized).await? {
            self.save_running_store(&first, &path).await?;
        }
        if !path.exists() {
            return Ok(DigestList::default());
        }
        hash_as_files(&path).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use StorageKind::{File, Raft};

    /// Compares lists of `KEY=VALUE`, which get the same keyring.
    fn compare(files: &str, store: &str) -> HandCopy {
        let [files, store] = [files, store].map(|text| {
            let mut list = DigestList::default();
            let entries = text.split_whitespace().filter_map(|it| it.split_once('='));
            for (key, value) in entries.chain([(KEYRING, "k")]) {
                list.push(key, Digest::of(value.as_bytes())).unwrap();
            }
            list.sort().unwrap();
            list
        });
        HandCopy::compare(&files, &store).unwrap().unwrap()
    }

    #[test]
    fn store_counts_without_a_flag_only_if_the_other_has_no_write_of_its_own() {
        let files = "core/mounts=1 logical/m/a=1 sys/policy/default=1 sys/token/salt=1";
        for (store, chosen) in [
            (
                "logical/m/a=1 logical/m/b=1 sys/policy/default=1 sys/token/salt=1",
                Some(Raft),
            ),
            ("logical/m/a=2 sys/policy/default=1 sys/token/salt=1", None),
            ("sys/policy/default=1 sys/token/salt=1", None),
            ("logical/m/a=1 sys/policy/default=2 sys/token/salt=1", None),
            ("sys/policy/default=2 sys/token/salt=2", Some(File)),
            ("logical/m/b=1", None),
        ] {
            let copy = compare(files, store);
            assert_eq!(copy.choose(Raft, None), chosen, "{store}");
            assert_eq!(copy.choose(Raft, Some("pebbledb")), chosen, "{store}");
            assert_eq!(copy.choose(Raft, Some("file")), Some(Raft));
            assert_eq!(copy.choose(Raft, Some("raft")), Some(File));
        }
    }

    #[test]
    fn after_a_return_to_the_files_each_difference_needs_a_flag() {
        let files = "logical/m/a=1 sys/token/salt=1";
        assert_eq!(
            compare(files, files).choose_after_return(Raft, None),
            Some(File)
        );
        let copy = compare(files, "logical/m/a=1 logical/m/b=1 sys/token/salt=1");
        for (given_up, chosen) in [
            (None, None),
            (Some("raft"), Some(File)),
            (Some("file"), Some(Raft)),
        ] {
            assert_eq!(copy.choose_after_return(Raft, given_up), chosen);
        }
    }
}
