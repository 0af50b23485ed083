//! Reads and verifies a whole file.

use std::path::Path;

use super::error::{Error, Result};
use super::line::{self, Line, LineError};
use super::record::Record;
use super::state::State;

/// The end of a file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Tail {
    /// A whole line.
    #[default]
    Whole,
    /// A whole line without its line end: the write lacked one byte.
    NoLineEnd,
    /// The start of a line. Nothing acted on it, since its `fsync` never returned.
    Torn,
}

/// The content of a file.
#[derive(Debug, Default)]
pub(super) struct Scan {
    pub lines: Vec<Line>,
    pub state: State,
    pub tail: Tail,
    /// The length without a torn line.
    pub good: usize,
    /// The checksum that the next line continues.
    pub crc: u32,
}

/// Reads and verifies the bytes of the journal at `path`, which must have a record.
pub(super) fn scan_run(path: &Path, bytes: &[u8]) -> Result<Scan> {
    let scan = scan(path, bytes)?;
    if scan.lines.is_empty() {
        return Err(Error::Empty(path.to_owned()));
    }
    Ok(scan)
}

/// Reads and verifies the bytes of the journal at `path`.
pub(super) fn scan(path: &Path, bytes: &[u8]) -> Result<Scan> {
    let mut scan = Scan::default();
    let mut last_version = None;
    for (seq, piece) in (1..).zip(bytes.split_inclusive(|byte| *byte == b'\n')) {
        let whole = piece.strip_suffix(b"\n");
        let line = match line::decode(whole.unwrap_or(piece), seq, scan.crc, &scan.state) {
            Ok(line) => line,
            // A cut write never leaves more than a whole line.
            Err(LineError::Damaged(_))
                if whole.is_none()
                    && line::find_line_end(piece, scan.crc)
                        .is_none_or(|end| end == piece.len()) =>
            {
                scan.tail = Tail::Torn;
                break;
            }
            Err(LineError::Damaged(why)) => {
                let (path, line) = (path.to_owned(), seq);
                return Err(Error::Damaged { path, line, why });
            }
            Err(LineError::Newer { what, written_by }) => {
                return Err(Error::Newer {
                    path: path.to_owned(),
                    line: seq,
                    what,
                    written_by: written_by.or(last_version),
                });
            }
        };
        if let Record::Started(super::Header { baoctl, .. }) | Record::Resumed { baoctl, .. } =
            &line.record
        {
            last_version = Some(baoctl.clone());
        }
        let applied = scan.state.apply(seq, line.time, &line.record);
        applied.map_err(|source| Error::Order {
            path: path.to_owned(),
            line: seq,
            source,
        })?;
        scan.state.add_run_facts(&line.run_facts);
        scan.crc = line.crc;
        scan.good += piece.len();
        if whole.is_none() {
            scan.tail = Tail::NoLineEnd;
        }
        scan.lines.push(line);
    }
    Ok(scan)
}
