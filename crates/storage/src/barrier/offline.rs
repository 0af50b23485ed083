//! Reads the mounts and entries of a copy with the unseal shares, without a server.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::PathBuf;

use flate2::read::GzDecoder;
use itertools::Itertools;
use prost::Message;
use serde_json::{Value, json};

use super::kv::SecretMetadata;
use super::{Barrier, BarrierError, KEYRING, UNSEAL_KEYS};
use crate::shamir::Secret;
use crate::{DataSource, ReadOptions, SnapshotReader, SourceState, StorageError, data_dir};
use baoctl_core::files::file_error;
use baoctl_core::model::SilentMeter;

pub(super) const SEAL: &str = "core/seal-config";
/// The rows of a namespace's children.
pub(super) const CHILDREN: &str = "core/namespaces/";
/// Types of mounts that contact no other system, also with `ns_` in front.
const SELF_CONTAINED: [&str; 12] = [
    "agent_registry",
    "approle",
    "cubbyhole",
    "generic",
    "identity",
    "kv",
    "ssh",
    "system",
    "token",
    "totp",
    "transit",
    "userpass",
];

/// A copy that cannot be read or decrypted.
#[derive(Debug, thiserror::Error)]
pub enum OfflineError {
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    Barrier(#[from] BarrierError),
    #[error("the mount {0:?} belongs to a namespace that does not exist")]
    Orphan(String),
    /// The names of entries that file storage cannot hold, as a list in a sentence.
    #[error(
        "each of these fits into no file, because its name has `..`, or a part that is empty or too long: {0}. Write it \
         under another name, and delete the old one: a versioned secret with `bao kv metadata delete`"
    )]
    Unfit(String),
}

pub type Result<T> = std::result::Result<T, OfflineError>;
/// New values by key; `None` removes the entry.
pub type EntryEdits = BTreeMap<String, Option<Vec<u8>>>;

/// A copy of a server's entries on this machine.
#[derive(Debug, Clone)]
pub enum StoredCopy {
    Directory(PathBuf),
    Archive(PathBuf),
    Snapshot(PathBuf),
}

impl StoredCopy {
    /// Calls `each` with every key and encrypted value, until it fails.
    pub fn for_each(&self, mut each: impl FnMut(&str, &[u8]) -> Result<()>) -> Result<()> {
        let source = match self {
            Self::Snapshot(path) => {
                let mut reader = SnapshotReader::open(path)?;
                while let Some((key, value)) = reader.next_entry()? {
                    each(key, value)?;
                }
                return Ok(());
            }
            Self::Directory(path) => DataSource::Directory(path),
            Self::Archive(path) => {
                let file = File::open(path).map_err(file_error("open", path));
                DataSource::Tar(Box::new(file.map_err(StorageError::from)?))
            }
        };
        let (options, mut outcome) = (ReadOptions::new(SourceState::Live), Ok(()));
        data_dir::read(source, &options, false, &SilentMeter, &mut |entry| {
            if let (Ok(()), Ok((value, _))) = (&outcome, entry.value) {
                outcome = each(entry.key, value);
            }
            Ok(())
        })?;
        outcome
    }

    /// Decrypts the data keys and the mount tables of all namespaces.
    pub fn open(&self, shares: &[Secret]) -> Result<OpenCopy> {
        let mut core = BTreeMap::new();
        self.for_each(|key, value| {
            if split_namespace(key).1.starts_with("core/") {
                core.insert(key.to_owned(), value.to_vec());
            }
            Ok(())
        })?;
        OpenCopy::of(&core, shares)
    }
}

/// A secrets engine or an auth method.
pub struct StoredMount {
    /// Its path with its namespace's, for example `sales/auth/oidc/`.
    pub path: String,
    /// Its type, for example `transit`.
    pub kind: String,
    /// The prefix of its entries.
    pub entries: String,
    /// The prefix of its leases.
    pub leases: String,
    /// True if it may contact other systems.
    pub reaches_outside: bool,
}

impl StoredMount {
    fn new(table: &str, row: &Value, namespaces: &BTreeMap<String, String>) -> Self {
        let prefix = split_namespace(table).0;
        let namespace = namespaces.get(prefix).map_or(prefix, String::as_str);
        let (directory, path) = match table_name(table) {
            "auth" => ("auth", format!("auth/{}", text(row, "path"))),
            _ => ("logical", text(row, "path").to_owned()),
        };
        Self {
            entries: format!("{prefix}{directory}/{}/", text(row, "uuid")),
            leases: format!("{prefix}sys/expire/id/{path}"),
            path: format!("{namespace}{path}"),
            kind: text(row, "type").to_owned(),
            reaches_outside: !is_self_contained(row),
        }
    }
}

/// The data keys and mounts of a copy.
pub struct OpenCopy {
    pub barrier: Barrier,
    pub mounts: Vec<StoredMount>,
    /// By key: whole tables as file storage has them, or single rows as Raft does.
    tables: BTreeMap<String, Value>,
    /// The prefix of each namespace by its id.
    prefixes: BTreeMap<String, String>,
    core_keys: Vec<String>,
}

impl OpenCopy {
    /// Decrypts the data keys and the mount tables among these entries.
    pub fn of(core: &BTreeMap<String, Vec<u8>>, shares: &[Secret]) -> Result<Self> {
        let keyring = core.get(KEYRING).ok_or(StorageError::NoKeyring)?;
        let entry = |key: &str| core.get(key).map_or_default(Vec::as_slice);
        let threshold = decode(SEAL, entry(SEAL))?["secret_threshold"].take();
        let threshold = serde_json::from_value(threshold).map_err(|_| unknown_format(SEAL))?;
        let barrier = Barrier::open(shares, threshold, entry(UNSEAL_KEYS), keyring)?;
        let (mut tables, mut namespaces) = (BTreeMap::new(), BTreeMap::new());
        let mut prefixes = BTreeMap::from([("root".to_owned(), String::new())]);
        for (key, value) in core {
            let read = || decode(key, &barrier.decrypt_entry(key, value)?);
            if let Some(uuid) = split_namespace(key).1.strip_prefix(CHILDREN) {
                let (row, prefix) = (read()?, format!("namespaces/{uuid}/"));
                prefixes.insert(text(&row, "id").to_owned(), prefix.clone());
                namespaces.insert(prefix, text(&row, "path").to_owned());
            } else if is_of_mount_table(key) {
                tables.insert(key.clone(), read()?);
            }
        }
        let mut mounts = Vec::new();
        for (key, table) in &tables {
            let rows = list_rows(table).iter();
            mounts.extend(rows.map(|it| StoredMount::new(key, it, &namespaces)));
        }
        Ok(Self {
            barrier,
            mounts,
            tables,
            prefixes,
            core_keys: core.keys().cloned().collect(),
        })
    }

    /// Returns the path by which clients know an entry; `None` for one of no mount.
    pub(crate) fn name_entry(&self, key: &str, value: &[u8]) -> Option<String> {
        let mount = self.mounts.iter().find(|it| key.starts_with(&it.entries))?;
        let rest = &key[mount.entries.len()..];
        // The key of a versioned secret has its name encrypted, and its metadata in plain.
        let read_metadata = || {
            (mount.kind == "kv" && rest.split('/').nth(1) == Some("metadata")).then_some(())?;
            let plain = self.barrier.decrypt_entry(key, value).ok()?;
            Some(SecretMetadata::decode(plain.as_slice()).ok()?.path)
        };
        Some(format!(
            "{}{}",
            mount.path,
            read_metadata().as_deref().unwrap_or(rest)
        ))
    }

    /// Returns the sorted paths of the mounts that may contact other systems.
    pub fn list_outside_mounts(&self) -> Vec<String> {
        let found = self.mounts.iter().filter(|it| it.reaches_outside);
        found.map(|it| it.path.clone()).sorted().collect()
    }

    /// Returns the edits after which a server on this copy contacts no other system.
    ///
    /// They remove such mounts from the tables, the audit devices, and the address of the old
    /// leader. The mounts' entries and leases stay: without its engine a lease cannot be revoked.
    pub fn unmount_outside(&self) -> Result<EntryEdits> {
        let keys = self.core_keys.iter();
        let removed = keys.filter(|key| matches!(table_name(key), "audit" | "lock" | "leader"));
        let mut edits: EntryEdits = removed.map(|key| (key.clone(), None)).collect();
        for (key, before) in &self.tables {
            let mut table = before.clone();
            match table.get_mut("entries") {
                Some(Value::Array(rows)) => rows.retain(is_self_contained),
                None if !is_self_contained(before) => drop(edits.insert(key.clone(), None)),
                _ => {}
            }
            if table != *before {
                let plain = table.to_string().into_bytes();
                edits.insert(key.clone(), Some(self.barrier.encrypt_entry(key, plain)?));
            }
        }
        Ok(edits)
    }

    /// Returns the edits that split whole mount tables into rows, each below its own namespace.
    ///
    /// A server on Raft would split them itself, but puts all rows below the root, and panics at
    /// its next unseal (openbao#3921).
    pub fn split_tables(&self) -> Result<EntryEdits> {
        let mut edits = EntryEdits::new();
        for (key, table) in &self.tables {
            let Some(rows) = table.get("entries") else {
                continue;
            };
            let (own, name) = split_namespace(key);
            for row in rows.as_array().into_iter().flatten() {
                let prefix = match text(row, "namespace_id") {
                    "" => Some(own),
                    id => self.prefixes.get(id).map(String::as_str),
                };
                let (Some(prefix), uuid) = (prefix, text(row, "uuid")) else {
                    return Err(OfflineError::Orphan(text(row, "path").to_owned()));
                };
                let key = format!("{prefix}{name}/{uuid}");
                let plain = row.to_string().into_bytes();
                edits.insert(key.clone(), Some(self.barrier.encrypt_entry(&key, plain)?));
            }
            edits.insert(key.clone(), None);
        }
        Ok(edits)
    }

    /// Returns the edits that join the rows of each namespace into whole tables.
    ///
    /// File storage has no transactions, so a server reads no rows there (`loadMounts` of OpenBao).
    pub fn join_tables(&self) -> Result<EntryEdits> {
        let (mut edits, mut tables) = (EntryEdits::new(), BTreeMap::<_, Vec<_>>::new());
        for (key, row) in &self.tables {
            if let (None, Some((table, _))) = (row.get("entries"), key.rsplit_once('/')) {
                tables.entry(table).or_default().push(row);
                edits.insert(key.clone(), None);
            }
        }
        for (key, rows) in tables {
            let table = json!({"type": table_name(key), "entries": rows}).to_string();
            let value = self.barrier.encrypt_entry(key, table.into_bytes())?;
            edits.insert(key.to_owned(), Some(value));
        }
        Ok(edits)
    }
}

/// True for a table of mounts or auth methods, and for a row of one, in any namespace.
pub fn is_of_mount_table(key: &str) -> bool {
    split_namespace(key).1.starts_with("core/") && matches!(table_name(key), "mounts" | "auth")
}

/// Splits a key into the prefix of its namespace, which is empty for the root, and the rest.
pub fn split_namespace(key: &str) -> (&str, &str) {
    let end = key.match_indices('/').nth(1);
    let end = end.filter(|_| key.starts_with("namespaces/"));
    key.split_at(end.map_or(0, |(slash, _)| slash + 1))
}

/// Returns the table of a key below `core/`, for example `auth` for `core/local-auth/UUID`.
pub(super) fn table_name(key: &str) -> &str {
    let name = split_namespace(key).1.split('/').nth(1).unwrap_or_default();
    name.trim_start_matches("local-")
}

/// Returns the rows of a whole table, or the single row that Raft stores in an entry.
pub(super) fn list_rows(table: &Value) -> &[Value] {
    match table.get("entries") {
        Some(rows) => rows.as_array().map_or_default(Vec::as_slice),
        None => std::slice::from_ref(table),
    }
}

fn is_self_contained(row: &Value) -> bool {
    SELF_CONTAINED.contains(&text(row, "type").trim_start_matches("ns_"))
}

pub(super) fn text<'row>(row: &'row Value, field: &str) -> &'row str {
    row[field].as_str().unwrap_or_default()
}

/// Decodes a JSON object, which may be compressed with gzip behind a `G`.
pub(super) fn decode(key: &str, plain: &[u8]) -> Result<Value> {
    let fields = match plain.strip_prefix(b"G") {
        Some(packed) => serde_json::from_reader(GzDecoder::new(packed)),
        None => serde_json::from_slice(plain),
    };
    fields.map(Value::Object).map_err(|_| unknown_format(key))
}

/// Replaces the error of a parser, which could quote a secret.
pub(super) fn unknown_format(key: &str) -> OfflineError {
    BarrierError::UnknownFormat(key.to_owned()).into()
}
