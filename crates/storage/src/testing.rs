//! Data directories and snapshots for the tests of this layer.

use std::fs;
use std::io::{Read, Write};
use std::path::Path;

use flate2::{Compression, write::GzEncoder};
use sha2::{Digest as _, Sha256};

use super::data_dir::encode;
use super::error::StorageError;
use super::key::key_to_path;
use super::snapshot::{Meta, SnapshotReader};

/// Writes a data directory of file storage.
pub(crate) fn write_entries(root: &Path, entries: &[(&str, &[u8])]) {
    for (key, value) in entries {
        write_file(root, &key_to_path(key).unwrap(), &encode(value));
    }
}

pub(crate) fn write_file(root: &Path, path: &str, content: &[u8]) {
    let path = root.join(path);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
}

/// A tar with its end marker.
pub(crate) fn tar(members: &[(&str, &[u8])]) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    for (name, content) in members {
        let mut header = tar::Header::new_ustar();
        header.set_size(content.len() as u64);
        header.set_mode(0o600);
        builder.append_data(&mut header, name, *content).unwrap();
    }
    builder.into_inner().unwrap()
}

pub(crate) fn gzip(content: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(content).unwrap();
    encoder.finish().unwrap()
}

pub(crate) fn meta(size: usize) -> Vec<u8> {
    serde_json::to_vec(&Meta::converted(size as u64)).unwrap()
}

pub(crate) fn sums(members: &[(&str, &[u8])]) -> Vec<u8> {
    let line = |(name, content): &(&str, &[u8])| {
        format!("{}  {name}\n", hex::encode(Sha256::digest(content)))
    };
    members.iter().map(line).collect::<String>().into_bytes()
}

/// A valid uncompressed snapshot around the given `state.bin`.
pub(crate) fn unpacked(state: &[u8]) -> Vec<u8> {
    let meta = meta(state.len());
    let sums = sums(&[("meta.json", &meta), ("state.bin", state)]);
    tar(&[
        ("meta.json", &meta),
        ("state.bin", state),
        ("SHA256SUMS", &sums),
    ])
}

pub(crate) type Pairs = Vec<(String, Vec<u8>)>;

pub(crate) fn read_all(archive: impl Read) -> Result<Pairs, StorageError> {
    let mut pairs = Vec::new();
    SnapshotReader::new(archive).for_each(|key, value| {
        pairs.push((key.to_owned(), value.to_vec()));
        Ok(())
    })?;
    Ok(pairs)
}
