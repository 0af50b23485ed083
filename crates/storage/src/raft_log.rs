//! Reads the log of a Raft server, the file `raft/raft.db`.
//!
//! Sources: `bolt_store.go` of raft-boltdb, which keeps each entry as `MessagePack` under its index,
//! and `log.go` of hashicorp/raft.

use std::path::Path;

use jiff::Timestamp;
use rmpv::ValueRef;
use rmpv::decode::read_value_ref;

use super::bolt::Store;
use super::error::{Result, StorageError};
use super::raft_store::Server;

const LOGS: &[u8] = b"logs";
/// The type of an entry that changes the data.
const COMMAND: u64 = 0;
/// The type of one that changes the peers.
const CONFIGURATION: u64 = 5;

/// An entry of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct LogEntry {
    pub(super) term: u64,
    pub(super) index: u64,
    pub(super) is_command: bool,
    /// The new peers, if it changes them. Raft uses them at once, before any store has them.
    pub(super) peers: Option<Vec<Server>>,
    pub(super) data: Vec<u8>,
    /// Not empty for a part of a command that was too large for one entry.
    pub(super) extensions: Vec<u8>,
    /// The leader's time when it wrote the entry.
    pub(super) appended_at: Option<Timestamp>,
}

/// Reads the entries from this index on.
pub(super) fn read_log(path: &Path, from: u64) -> Result<Vec<LogEntry>> {
    let mut entries = Vec::new();
    visit_log(path, from, |it| entries.push(it))?;
    Ok(entries)
}

/// Passes the entries from this index on, one at a time.
pub(super) fn visit_log(path: &Path, from: u64, mut visit: impl FnMut(LogEntry)) -> Result<()> {
    let log = Store::open(path)?;
    let mut elements = log.seek(LOGS, &from.to_be_bytes())?;
    while let Some(element) = elements.next()? {
        let entry = decode_entry(element.value).filter(|it| it.index.to_be_bytes() == element.key);
        visit(entry.ok_or_else(|| log.damaged("an entry"))?);
    }
    Ok(())
}

/// True if the file can be read, and is no whole log.
pub fn is_damaged_log(path: &Path) -> bool {
    // A server takes an empty file for a new log.
    let has_bytes = path.metadata().is_ok_and(|it| it.len() > 0);
    has_bytes
        && matches!(
            visit_log(path, 0, drop),
            Err(StorageError::RaftStore { .. })
        )
}

/// Returns the last index of a log that goes beyond this one.
pub fn find_index_beyond(path: &Path, index: u64) -> Option<u64> {
    read_log(path, index.saturating_add(1))
        .ok()?
        .pop()
        .map(|it| it.index)
}

/// True if the file is a log with at least one entry.
pub fn has_log_entries(path: &Path) -> bool {
    let found = Store::open(path).and_then(|it| Ok(it.bucket(LOGS)?.next()?.is_some()));
    found.unwrap_or(false)
}

fn decode_entry(mut bytes: &[u8]) -> Option<LogEntry> {
    let ValueRef::Map(fields) = read_value_ref(&mut bytes).ok()? else {
        return None;
    };
    let field = |name: &str| {
        let found = fields.iter().find(|it| as_bytes(&it.0) == name.as_bytes());
        found.map_or(&ValueRef::Nil, |it| &it.1)
    };
    Some(LogEntry {
        term: field("Term").as_u64()?,
        index: field("Index").as_u64()?,
        is_command: field("Type").as_u64()? == COMMAND,
        peers: (field("Type").as_u64()? == CONFIGURATION)
            .then(|| decode_peers(as_bytes(field("Data"))))
            .flatten(),
        data: as_bytes(field("Data")).to_vec(),
        extensions: as_bytes(field("Extensions")).to_vec(),
        appended_at: decode_time(as_bytes(field("AppendedAt"))),
    })
}

fn decode_peers(mut bytes: &[u8]) -> Option<Vec<Server>> {
    let configuration = read_value_ref(&mut bytes).ok()?.to_owned();
    let decode = |it: &rmpv::Value| {
        Some(Server {
            suffrage: it["Suffrage"].as_u64()?,
            id: it["ID"].as_str()?.to_owned(),
            address: it["Address"].as_str()?.to_owned(),
        })
    };
    configuration["Servers"]
        .as_array()?
        .iter()
        .map(decode)
        .collect()
}

/// The server's encoder writes bytes and times as strings.
fn as_bytes<'a>(value: &'a ValueRef<'a>) -> &'a [u8] {
    match value {
        ValueRef::String(text) => text.as_bytes(),
        ValueRef::Binary(bytes) | ValueRef::Ext(_, bytes) => bytes,
        _ => &[],
    }
}

/// Decodes a timestamp of `MessagePack` to the second.
fn decode_time(bytes: &[u8]) -> Option<Timestamp> {
    let seconds = match bytes.len() {
        4 => u32::from_be_bytes(bytes.try_into().ok()?).into(),
        8 => i64::from_be_bytes(bytes.try_into().ok()?) & ((1 << 34) - 1),
        _ => return None,
    };
    Timestamp::from_second(seconds).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_is_decoded_as_the_server_writes_it() {
        let bytes = b"\x86\xaaAppendedAt\xa8\x00\x00\x00\x04\x60\x00\x00\x00\xa4Data\xa2\xff\x00\
            \xaaExtensions\xc0\xa5Index\xcd\x01\x00\xa4Term\x03\xa4Type\x00";
        let expected = LogEntry {
            term: 3,
            index: 256,
            is_command: true,
            peers: None,
            data: vec![0xff, 0],
            extensions: Vec::new(),
            appended_at: Timestamp::from_second(0x6000_0000).ok(),
        };
        assert_eq!(decode_entry(bytes), Some(expected));
        assert_eq!(decode_entry(&bytes[..bytes.len() - 1]), None);
    }

    proptest::proptest! {
        #[test]
        fn any_bytes_that_are_no_entry_are_refused(bytes: Vec<u8>) {
            assert_eq!(decode_entry(&bytes), None);
        }
    }
}
