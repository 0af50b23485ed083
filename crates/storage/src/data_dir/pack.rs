//! Archives a directory and makes its manifest, with one read of each file.

use std::fs::File;
use std::path::Path;
use std::sync::mpsc::sync_channel;
use std::{io, thread};

use tar::Builder;

use super::chunk::Detail;
use super::types::ReadOptions;
use super::walk::DirectoryReader;
use crate::digests::DigestList;
use crate::error::{Result, StorageError};
use crate::key::key_to_path;
use baoctl_core::files::{PrivateFile, file_error};
use baoctl_core::model::{Meter, Unit};

/// Appends a file of mode 0600.
pub fn append_file(tar: &mut Builder<PrivateFile>, path: &Path, content: &[u8]) -> io::Result<()> {
    let mut header = tar::Header::new_gnu();
    header.set_size(content.len() as u64);
    header.set_mode(0o600);
    tar.append_data(&mut header, path, content)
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
            meter.advance(Unit::Entries, chunk.len() as u64);
            meter.advance(Unit::Bytes, chunk.bytes);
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
