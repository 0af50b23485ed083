//! The encoding of one line, with its checksum.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::record::{FORMAT, Record};
use super::state::State;
use crate::earlier;

/// The text around the checksum's eight digits.
const CRC_OPEN: &[u8] = b",\"crc\":\"";
const CRC_CLOSE: &[u8] = b"\"}";
/// The length of the checksum with this text.
const CRC_LENGTH: usize = CRC_OPEN.len() + 8 + CRC_CLOSE.len();

/// A decoded line.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Line {
    pub time: Timestamp,
    pub record: Record,
    /// The facts that belong to no action.
    pub run_facts: BTreeMap<String, Value>,
    /// The checksum over this line and all before it.
    pub crc: u32,
}

/// Why bytes cannot be decoded.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum LineError {
    /// They were changed after they were written.
    Damaged(String),
    /// A later version wrote them.
    Newer {
        what: String,
        written_by: Option<String>,
    },
}

#[derive(Serialize)]
struct EncodedLine<'a> {
    seq: u64,
    time: String,
    entry: EncodedEntry<'a>,
}

#[derive(Serialize)]
struct EncodedEntry<'a> {
    #[serde(flatten)]
    record: &'a Record,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    run_facts: &'a BTreeMap<String, Value>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct DecodedLine {
    seq: u64,
    time: Timestamp,
    entry: Value,
    #[serde(rename = "crc")]
    _crc: String,
}

/// Encodes a record as a line with its line end. `before` is the checksum of the previous line, or
/// 0.
pub(super) fn encode(
    seq: u64,
    time: Timestamp,
    record: &Record,
    run_facts: &BTreeMap<String, Value>,
    before: u32,
) -> serde_json::Result<Vec<u8>> {
    let mut line = serde_json::to_vec(&EncodedLine {
        seq,
        time: format!("{time:.3}"),
        entry: EncodedEntry { record, run_facts },
    })?;
    line.pop();
    let crc = crc32c::crc32c_append(before, &line);
    let digits = format!("{crc:08x}");
    Ok([&line, CRC_OPEN, digits.as_bytes(), CRC_CLOSE, b"\n"].concat())
}

/// Decodes the line `seq`, given without its line end. `state` is that of the lines before it.
pub(super) fn decode(line: &[u8], seq: u64, before: u32, state: &State) -> Result<Line, LineError> {
    let (covered, crc) = split(line)
        .ok_or_else(|| LineError::Damaged("it does not end in a checksum".to_owned()))?;
    if crc32c::crc32c_append(before, covered) != crc {
        return Err(LineError::Damaged(
            "its checksum does not match, so it or a line before it was changed, removed or moved"
                .to_owned(),
        ));
    }
    let mut read: DecodedLine = serde_json::from_slice(line)
        .map_err(|error| LineError::Damaged(format!("it is not a record ({error})")))?;
    if read.seq != seq {
        let why = format!("it has the number {} instead of {seq}", read.seq);
        return Err(LineError::Damaged(why));
    }
    earlier::translate_record(&mut read.entry, |kind| {
        let mut all = state.actions().values();
        all.any(|it| it.kind == kind && it.has_started())
    });
    let run_facts = read.entry["run_facts"].as_object().cloned();
    Ok(Line {
        run_facts: run_facts.into_iter().flatten().collect(),
        time: read.time,
        record: decode_record(&read.entry)?,
        crc,
    })
}

/// Finds the end of the whole line that `bytes` starts with.
pub(super) fn find_line_end(bytes: &[u8], before: u32) -> Option<usize> {
    (CRC_LENGTH..=bytes.len()).find(|&end| {
        bytes[..end].ends_with(CRC_CLOSE)
            && split(&bytes[..end])
                .is_some_and(|(covered, crc)| crc32c::crc32c_append(before, covered) == crc)
    })
}

/// Splits a line into the covered bytes and the checksum.
///
/// The digits must be written as [`encode`] writes them, so that no changed byte passes.
fn split(line: &[u8]) -> Option<(&[u8], u32)> {
    let (covered, crc) = line.split_at_checked(line.len().checked_sub(CRC_LENGTH)?)?;
    let digits = crc.strip_prefix(CRC_OPEN)?.strip_suffix(CRC_CLOSE)?;
    let crc = u32::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()?;
    (digits == format!("{crc:08x}").as_bytes()).then_some((covered, crc))
}

/// Decodes a record. Its checksum is right, so that a later version wrote what is unknown.
fn decode_record(entry: &Value) -> Result<Record, LineError> {
    let text = |key: &str| entry.get(key).and_then(Value::as_str).map(str::to_owned);
    let format = entry.get("format").and_then(Value::as_u64);
    if let Some(format) = format.filter(|format| *format > u64::from(FORMAT)) {
        return Err(LineError::Newer {
            what: format!("format {format}"),
            written_by: text("baoctl"),
        });
    }
    Record::deserialize(entry).map_err(|_| LineError::Newer {
        what: format!("a record `{}`", text("record").unwrap_or_default()),
        written_by: None,
    })
}
