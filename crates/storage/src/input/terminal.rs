//! Recognises a file that went through a terminal, which puts a carriage return before each line feed.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

use super::kind::FileKind;
use crate::data_dir::archive::{Archive, Format};

/// The size of a store is a multiple of its pages, which have at least so many bytes.
const PAGE: u64 = 4096;

/// True for a damaged file whose line ends are all those of a terminal.
pub(super) fn went_through_terminal(path: &Path, kind: FileKind) -> io::Result<bool> {
    let format = match kind {
        FileKind::Snapshot => Some(Format::Gzip),
        FileKind::Packed(format) => Some(format),
        FileKind::Store => None,
        _ => return Ok(false),
    };
    let file = File::open(path)?;
    // An intact archive may hold nothing but texts from Windows.
    Ok(has_only_crlf(&file)?
        && match format {
            Some(format) => Archive::new(file, format).is_damaged(),
            None => !file.metadata()?.len().is_multiple_of(PAGE),
        })
}

/// Names the cause, and the line that reverses it. `file` is the name for a shell.
pub(super) fn describe_refusal(file: &str) -> String {
    format!(
        "it has a carriage return before each line feed, as from a terminal of `kubectl exec -t` or `ssh -t`. Remove them \
         first, as in `perl -pe 's/\\r\\n/\\n/' {file} > {file}.plain`"
    )
}

/// Reads up to the first bare line feed, which compressed data has within a few hundred bytes.
fn has_only_crlf(file: &File) -> io::Result<bool> {
    let (mut last, mut has_any) = (0, false);
    for byte in BufReader::new(file).bytes() {
        match (last, byte?) {
            (b'\r', b'\n') => (last, has_any) = (b'\n', true),
            (_, b'\n') => return Ok(false),
            (_, other) => last = other,
        }
    }
    Ok(has_any)
}
