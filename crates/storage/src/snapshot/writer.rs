//! Writes a snapshot from sorted entries.

use std::io::{self, Write};
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;

use flate2::{Compression, GzBuilder};
use sha2::{Digest as _, Sha256};

use super::meta::Meta;
use super::state::put_entry;
use crate::error::Result;
use baoctl_core::files::{HashingWriter, PrivateFile, StreamHasher, file_error};

/// Size of the pieces of `state.bin` that the two threads exchange, in bytes.
const PIECE: usize = 1 << 19;
const QUEUE: usize = 3;

/// A written snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Written {
    /// Length of the file in bytes.
    pub bytes: u64,
    /// SHA-256 of the file in hex.
    pub sha256: String,
}

/// Receives one entry.
pub(crate) type Put<'a> = dyn FnMut(&str, &[u8]) + 'a;

/// Writes a snapshot to the private file `out`, which appears whole or not at all.
///
/// `entries` calls its argument once for each entry in ascending order of the keys, and returns
/// false after the last one. `meta.size` must be the sum of their
/// [`entry_length`](super::entry_length). The gzip has stored blocks, because ciphertext does not
/// compress. `entries` is dropped before the file is synced, so that its temporary file need not
/// reach the disk.
pub(crate) fn write(
    out: &Path,
    meta: &Meta,
    entries: impl FnMut(&mut Put<'_>) -> Result<bool> + Send,
) -> Result<Written> {
    let mut file = PrivateFile::create(out)?;
    let mut hashed = HashingWriter::new(&mut file);
    pack(&mut hashed, out, meta, entries)?;
    let (bytes, sha256) = hashed.finish().map_err(file_error("write", out))?;
    file.publish()?;
    Ok(Written { bytes, sha256 })
}

/// Writes the bytes of such a snapshot. `out` names it in errors.
pub(crate) fn pack(
    to: &mut dyn Write,
    out: &Path,
    meta: &Meta,
    entries: impl FnMut(&mut Put<'_>) -> Result<bool> + Send,
) -> Result<()> {
    thread::scope(|scope| {
        let (full, pieces) = sync_channel::<Vec<u8>>(QUEUE);
        let handle = scope.spawn(move || encode_entries(entries, &full));
        let mut gzip = GzBuilder::new().write(to, Compression::none());
        let packed = write_members(&mut gzip, meta, pieces);
        // The other thread has ended, because its receiver is gone. Its error explains more than "a
        // short stream".
        crate::join(handle)?;
        let finished = packed.and_then(|()| gzip.try_finish());
        Ok(finished.map_err(file_error("write", out))?)
    })
}

fn encode_entries(
    mut entries: impl FnMut(&mut Put<'_>) -> Result<bool>,
    full: &SyncSender<Vec<u8>>,
) -> Result<()> {
    let mut piece = Vec::with_capacity(PIECE + PIECE / 4);
    while entries(&mut |key, value| put_entry(key, value, &mut piece))? {
        if piece.len() >= PIECE {
            let next = Vec::with_capacity(piece.capacity());
            if full.send(std::mem::replace(&mut piece, next)).is_err() {
                return Ok(());
            }
        }
    }
    // If the receiver is gone, it has failed and returns its own error.
    let _ = full.send(piece);
    Ok(())
}

fn write_members(out: &mut impl Write, meta: &Meta, pieces: Receiver<Vec<u8>>) -> io::Result<()> {
    let mut text = serde_json::to_vec(meta)?;
    text.push(b'\n');
    write_member(out, "meta.json", &text)?;
    write_header(out, "state.bin", meta.size)?;
    let mut hasher = StreamHasher::default();
    let mut size = 0;
    for piece in pieces {
        hasher.update(&piece);
        size += piece.len() as u64;
        out.write_all(&piece)?;
    }
    if size != meta.size {
        let problem = format!("state.bin has {size} bytes instead of {}", meta.size);
        return Err(io::Error::other(problem));
    }
    write_padding(out, size)?;
    let [of_meta, of_state] = [hex::encode(Sha256::digest(&text)), hasher.finish()?];
    let sums = format!("{of_meta}  meta.json\n{of_state}  state.bin\n");
    write_member(out, "SHA256SUMS", sums.as_bytes())?;
    out.write_all(&[0; 1024])
}

fn write_member(out: &mut impl Write, name: &str, content: &[u8]) -> io::Result<()> {
    write_header(out, name, content.len() as u64)?;
    out.write_all(content)?;
    write_padding(out, content.len() as u64)
}

fn write_header(out: &mut impl Write, name: &str, size: u64) -> io::Result<()> {
    let mut header = tar::Header::new_ustar();
    header.set_path(name)?;
    header.set_entry_type(tar::EntryType::Regular);
    header.set_mode(0o600);
    header.set_size(size);
    // Equal input gives an equal file.
    header.set_mtime(0);
    header.set_cksum();
    out.write_all(header.as_bytes())
}

fn write_padding(out: &mut impl Write, size: u64) -> io::Result<()> {
    let padding = usize::try_from(size.wrapping_neg() % 512).unwrap_or_default();
    out.write_all(&[0; 512][..padding])
}
