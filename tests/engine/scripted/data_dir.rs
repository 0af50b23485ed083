//! The source's data directory, which has real files, and snapshot archives.

use std::collections::BTreeMap;
use std::fs;
use std::io::Cursor;
use std::path::{Path, PathBuf};

use baoctl_core::model::SilentMeter;
use baoctl_storage::key::key_to_path;
use baoctl_storage::{
    ConvertOptions, DataSource, Digest, DigestList, ReadOptions, SnapshotReader, SourceState,
    data_dir,
};

/// Storage entries by key.
pub type Entries = BTreeMap<String, Vec<u8>>;

pub const MIGRATION: &str = "core/migration";
/// The uuid of the mount that has entries.
pub const MOUNTED: &str = "11111111-2222-3333-4444-555555555555";
pub const RAFT_TLS: &str = "core/raft/tls";
const TABLES: [&str; 4] = [
    "core/mounts",
    "core/auth",
    "core/local-mounts",
    "core/local-auth",
];

/// The child namespace: the prefix of its keys, and its mounts (an engine, a local one, an auth
/// method).
pub const CHILD: &str = "namespaces/c0c0c0c0-1111-4222-8333-444455556666/";
pub const CHILD_ROWS: [&str; 3] = [
    "core/mounts/c1c1c1c1-1111-4222-8333-444455556666",
    "core/local-mounts/c2c2c2c2-1111-4222-8333-444455556666",
    "core/auth/c3c3c3c3-1111-4222-8333-444455556666",
];
/// The id of the child namespace in the rows of its tables.
pub const CHILD_ID: &str = "chi1d0";

/// Returns the entries of a newly initialised server.
pub fn fresh(keyring: &str) -> Entries {
    [
        "core/hsm/barrier-unseal-keys",
        "core/root-key",
        "core/cluster/local/info",
        "core/keyring",
        "core/seal-config",
        "core/shamir-kek",
    ]
    .into_iter()
    .map(|key| (key.to_owned(), format!("{keyring} {key}").into_bytes()))
    .collect()
}

/// Returns the entries of the source.
pub fn source(keyring: &str) -> Entries {
    let mut entries = fresh(keyring);
    let more = [
        "core/audit",
        "core/auth",
        "core/local-audit",
        "core/local-mounts",
        "core/mounts",
        "core/wal/prefix",
        "logical/11111111-2222-3333-4444-555555555555/metadata/one",
        "logical/11111111-2222-3333-4444-555555555555/versions/0ab/1",
        "logical/11111111-2222-3333-4444-555555555555/versions/0ab/2",
        "sys/expire/id/auth/token/create/x",
        "sys/policy/default",
        "sys/token/salt",
    ];
    entries.extend(more.map(|key| (key.to_owned(), format!("data of {key}").into_bytes())));
    entries
}

/// Returns the entries that a child namespace adds.
pub fn child() -> Entries {
    let known = CHILD.replace("namespaces/", "core/namespaces/");
    let more = [
        "logical/c1c1c1c1-1111-4222-8333-444455556666/secret",
        "sys/policy/default",
    ];
    let keys = TABLES
        .iter()
        .chain(&more)
        .map(|key| format!("{CHILD}{key}"));
    keys.chain([known.trim_end_matches('/').to_owned()])
        .map(|key| (key.clone(), format!("data of {key}").into_bytes()))
        .collect()
}

/// True when a server that is unsealed on these entries panics. The tables of its root are split
/// already, those of a child are not.
pub fn breaks(entries: &Entries) -> bool {
    let whole = |of: &str| {
        TABLES
            .iter()
            .any(|table| entries.contains_key(&format!("{of}{table}")))
    };
    whole(CHILD) && !whole("") && knows_child(entries)
}

fn knows_child(entries: &Entries) -> bool {
    entries
        .keys()
        .any(|key| key.starts_with("core/namespaces/"))
}

/// Applies the changes that a Raft server makes when it first leads. The rows of a child come below
/// the root.
pub fn lead(entries: &mut Entries) {
    for table in TABLES {
        if entries.remove(table).is_none() {
            continue;
        }
        let row = format!("{table}/0e2d1c3b-1111-4222-8333-444455556666");
        entries.insert(row, b"{\"namespace_id\":\"root\"}".to_vec());
        let rows = CHILD_ROWS
            .iter()
            .filter(|row| row.starts_with(&format!("{table}/")));
        for row in rows.filter(|_| knows_child(entries)).collect::<Vec<_>>() {
            let value = format!("{{\"namespace_id\":\"{CHILD_ID}\"}}");
            entries.insert((*row).to_owned(), value.into_bytes());
        }
    }
    entries
        .entry(RAFT_TLS.to_owned())
        .or_insert_with(|| b"a tls keyring".to_vec());
    entries.insert("core/leader/0e2d1c3b".to_owned(), b"advertisement".to_vec());
}

/// Returns the entries without the differences that servers make by themselves.
pub fn essence(entries: &Entries) -> Entries {
    let mut entries = entries.clone();
    lead(&mut entries);
    for row in CHILD_ROWS {
        if let Some(value) = entries.remove(row) {
            entries.insert(format!("{CHILD}{row}"), value);
        }
    }
    for table in TABLES {
        entries.remove(&format!("{CHILD}{table}"));
    }
    entries.remove(RAFT_TLS);
    entries
}

pub fn file_of(data: &Path, key: &str) -> PathBuf {
    data.join(key_to_path(key).unwrap())
}

pub fn put(data: &Path, key: &str, file: &[u8]) {
    let path = file_of(data, key);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, file).unwrap();
}

pub fn plant(data: &Path, entries: &Entries) {
    for (key, value) in entries {
        put(data, key, &data_dir::encode(value));
    }
}

/// Reads every file below `data` except the migration lock.
pub fn files(data: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    let mut directories = vec![data.to_owned()];
    while let Some(directory) = directories.pop() {
        for child in fs::read_dir(directory).unwrap() {
            let path = child.unwrap().path();
            if path.is_dir() {
                directories.push(path);
            } else if path != file_of(data, MIGRATION) {
                found.insert(path.clone(), fs::read(path).unwrap());
            }
        }
    }
    found
}

/// Returns the digest of every file below `data`, the migration lock included, by its path.
pub fn digests(data: &Path) -> BTreeMap<String, Digest> {
    let lock = file_of(data, MIGRATION);
    let mut all = files(data);
    if let Ok(file) = fs::read(&lock) {
        all.insert(lock, file);
    }
    let name = |path: PathBuf| path.strip_prefix(data).unwrap().display().to_string();
    all.into_iter()
        .map(|(path, file)| (name(path), Digest::of(&file)))
        .collect()
}

pub fn manifest(data: &Path, phase: SourceState) -> Result<DigestList, baoctl_storage::Error> {
    let options = ReadOptions {
        phase,
        migration_lock: fs::read(file_of(data, MIGRATION)).ok(),
    };
    Ok(baoctl_storage::create_manifest(DataSource::Directory(data), &options, &SilentMeter)?.0)
}

pub fn copy(data: &Path, to: &Path) {
    let mut files: Vec<(PathBuf, Vec<u8>)> = files(data).into_iter().collect();
    if let Ok(lock) = fs::read(file_of(data, MIGRATION)) {
        files.push((file_of(data, MIGRATION), lock));
    }
    let files = files
        .into_iter()
        .map(|(path, file)| (path.strip_prefix(data).unwrap().to_owned(), file));
    fs::write(to, tar(files)).unwrap();
}

fn tar(files: impl Iterator<Item = (PathBuf, Vec<u8>)>) -> Vec<u8> {
    let mut tar = tar::Builder::new(Vec::new());
    for (path, file) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(file.len() as u64);
        header.set_mode(0o600);
        tar.append_data(&mut header, path, file.as_slice()).unwrap();
    }
    tar.into_inner().unwrap()
}

/// Writes a snapshot archive.
pub fn pack(entries: &Entries, to: &Path) {
    let files = entries
        .iter()
        .map(|(key, value)| (key_to_path(key).unwrap().into(), data_dir::encode(value)));
    let source = DataSource::Tar(Box::new(Cursor::new(tar(files))));
    let options = ConvertOptions::new(ReadOptions::new(SourceState::Sealed), to.parent().unwrap());
    baoctl_storage::convert_data(source, to, &options, &SilentMeter).unwrap();
}

/// Reads a snapshot archive.
pub fn unpack(from: &Path) -> Result<Entries, baoctl_storage::Error> {
    let mut entries = Entries::new();
    SnapshotReader::open(from)?.for_each(|key, value| {
        entries.insert(key.to_owned(), value.to_vec());
        Ok(())
    })?;
    Ok(entries)
}
