//! Makes the manifest of a directory, and its archive, with one read of each file.

use std::fs::File;
use std::path::Path;
use std::sync::mpsc::sync_channel;
use std::{io, thread};

use tar::Builder;

use super::chunk::Detail;
use super::types::ReadOptions;
use super::walk::{DirectoryReader, FileReader};
use crate::digests::DigestList;
use crate::error::{Result, StorageError};
use crate::key::key_to_path;
use baoctl_core::files::{PrivateFile, file_error};
use baoctl_core::model::Meter;

/// Appends a file of mode 0600.
pub fn append_file(tar: &mut Builder<PrivateFile>, path: &Path, content: &[u8]) -> io::Result<()> {
    let mut header = tar::Header::new_gnu();
    header.set_size(content.len() as u64);
    header.set_mode(0o600);
    tar.append_data(&mut header, path, content)
}

/// Makes the manifest of a directory, without a test that its files are entries.
pub fn hash_directory(root: &Path, options: &ReadOptions, meter: &dyn Meter) -> Result<DigestList> {
    let mut manifest = DigestList::default();
    DirectoryReader::new(root, options, Detail::OnlyDigest).read(&mut |chunk| {
        for entry in chunk.entries() {
            entry
                .file
                .map_or(Ok(()), |it| manifest.push(entry.key, it))?;
        }
        chunk.count(meter);
        Ok(())
    })?;
    manifest.sort()?;
    Ok(manifest)
}

/// Writes some files of a directory as a tar file, which appears whole or not at all.
pub fn archive_files(root: &Path, paths: &[String], to: &Path) -> Result<()> {
    let (mut tar, mut reader) = (
        Builder::new(PrivateFile::create(to)?),
        FileReader::default(),
    );
    for path in paths {
        let read = reader.read(root, path);
        let content = read.map_err(file_error("read", &root.join(path)))?;
        let content = content.map_err(|problem| StorageError::data_file(path, problem))?;
        append_file(&mut tar, path.as_ref(), content).map_err(file_error("write", to))?;
    }
    let file = tar.into_inner().map_err(file_error("write", to))?;
    Ok(file.publish()?)
}

/// Writes the files of the manifest as a tar file, which appears whole or not at all.
///
/// They are in the order of their keys, which spares a conversion the sorting.
pub fn archive_directory(
    root: &Path,
    options: &ReadOptions,
    to: &Path,
    meter: &dyn Meter,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<DigestList> {
    let failed = |error: io::Error| StorageError::from(file_error("write", to)(error));
    let mut tar = Builder::new(PrivateFile::create(to)?);
    let file = File::open(tar.get_ref().path()).map_err(failed)?;
    let mut manifest = DigestList::default();
    thread::scope(|scope| {
        let (written, requests) = sync_channel(0);
        // Lets the disk work while files are read, and not afterwards.
        let thread = scope.spawn(move || requests.iter().try_for_each(|()| file.sync_data()));
        DirectoryReader::new(root, options, Detail::Content).read(&mut |chunk| {
            for (key, digest, content) in chunk.contents() {
                manifest.push(key, digest)?;
                append_file(&mut tar, key_to_path(key)?.as_ref(), content).map_err(failed)?;
            }
            // Fails while the disk is busy.
            let _ = written.try_send(());
            chunk.count(meter);
            if is_cancelled() {
                return Err(StorageError::cancelled());
            }
            Ok(())
        })?;
        drop(written);
        crate::join(thread).map_err(failed)
    })?;
    manifest.sort()?;
    tar.into_inner().map_err(failed)?.publish()?;
    Ok(manifest)
}
