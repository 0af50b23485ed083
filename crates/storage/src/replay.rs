//! Saves the store of a stopped Raft server with the writes that only its log has.
//!
//! A write is acknowledged once a majority has it in its log. A follower applies it to its store
//! later. Sources: `ApplyBatch` in `physical/raft/fsm.go` and `transaction.go` of OpenBao, and
//! go-raftchunking.
//!
//! The log also has the transactions that the leader has refused, and does not mark them. So the
//! replay decides each as the leader did. A server that recovers by `peers.json` cannot: it has
//! forgotten the writes before its store's index, and commits what conflicts with those.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use itertools::Itertools;
use jiff::Timestamp;
use prost::Message;
use serde_json::Value;
use sha2::{Digest, Sha384};

use super::barrier::offline::EntryEdits;
use super::bolt::Store;
use super::error::Result;
use super::raft_log::{LogEntry, read_log, visit_log};
use super::raft_store::{DATA, EditedEntries, SavedStore, read_position, save_edited};

const DELETE: u32 = 1;
const PUT: u32 = 2;
const VERIFY_READ: u32 = 16;
const VERIFY_LIST: u32 = 32;
const BEGIN: u32 = 64;
/// The first byte of a verification by SHA-384.
const SHA_384: u8 = 1;
/// The most entries between the first part of a large command and its last.
const CHUNK_SPAN: u64 = 1024;

/// A store with its log, saved as a snapshot.
#[derive(Debug)]
pub struct ReplayedStore {
    /// Its index is that of the last entry of the log.
    pub saved: SavedStore,
    /// Its members that do not vote at the end of the log.
    pub without_vote: Vec<String>,
    pub term: u64,
    /// The number of entries that only a log had.
    pub replayed: u64,
    /// The time of the last entry, by its leader's clock.
    pub written_at: Option<Timestamp>,
    /// Why its own log was not replayed to its end.
    pub log_problem: Option<String>,
    /// The last index of another log that is ahead, and does not continue this store.
    pub unreplayed_index: Option<u64>,
}

/// Saves a store as a snapshot, with the most advanced log that continues it.
///
/// `others` are the logs of members whose own store is lost. `None` if its server was never initialised.
pub fn save_replayed_store(
    store: &Path,
    log: &Path,
    others: &[PathBuf],
    out: &Path,
) -> Result<Option<ReplayedStore>> {
    let store = Store::open(store)?;
    let (applied, mut peers) = read_position(&store)?;
    let mut replay = Replay::new(&store, log, applied.term, applied.index);
    let (mut entries, mut log_problem) = (Vec::new(), None);
    match read_log(log, applied.index) {
        Ok(own) => entries = own,
        // A store that baoctl has written has no log until its server starts.
        Err(_) if !log.exists() => log_problem = Some("its log is missing".to_owned()),
        Err(_) => log_problem = Some("its log is damaged".to_owned()),
    }
    let end = |it: &[LogEntry]| it.last().map(|it| (it.term, it.index));
    let mut ahead = None;
    for path in others {
        let Ok(other) = read_log(path, applied.index) else {
            continue;
        };
        // Logs with one equal entry are equal up to it. Its time tells two clusters apart.
        if other.first() != entries.first() {
            ahead = ahead.max(end(&other));
        } else if end(&other) > end(&entries) {
            (entries, replay.log) = (other, path);
        }
    }
    for entry in &entries {
        if entry.index == applied.index {
            replay.written_at = entry.appended_at;
        } else if entry.term < replay.term {
            // It is of a leader whose entries a snapshot has replaced.
            break;
        } else if entry.index != replay.index + 1 || !replay.apply(entry)? {
            log_problem = Some(format!("its log lacks entry {}", replay.index + 1));
            break;
        } else if let Some(new) = &entry.peers {
            peers.clone_from(new);
        }
    }
    let Some(mut saved) = save_edited(&store, &replay.edits, replay.index, &peers, out)? else {
        return Ok(None);
    };
    // One that only the log removes may still run.
    let all = saved.members.iter().chain(peers.iter().map(|it| &it.id));
    saved.members = all.unique().cloned().collect();
    let mut without_vote = saved.members.clone();
    without_vote.retain(|id| !peers.iter().any(|it| it.id == *id && it.suffrage == 0));
    let ahead = ahead.filter(|it| *it > (replay.term, replay.index));
    Ok(Some(ReplayedStore {
        saved,
        without_vote,
        term: replay.term,
        replayed: replay.index - applied.index,
        written_at: replay.written_at,
        log_problem,
        unreplayed_index: ahead.map(|it| it.1),
    }))
}

/// The data of an entry of the log.
#[derive(Message)]
struct LogCommand {
    #[prost(message, repeated, tag = "1")]
    operations: Vec<LogOperation>,
}

#[derive(Message)]
struct LogOperation {
    #[prost(uint32, tag = "1")]
    kind: u32,
    #[prost(string, tag = "3")]
    key: String,
    #[prost(bytes, tag = "4")]
    value: Vec<u8>,
}

/// Says which part of a command an entry has.
#[derive(Message)]
struct ChunkInfo {
    #[prost(uint64, tag = "1")]
    command: u64,
    #[prost(uint32, tag = "2")]
    number: u32,
    #[prost(uint32, tag = "3")]
    count: u32,
}

/// A store, and what the entries so far have changed in it.
struct Replay<'a> {
    store: &'a Store,
    /// The log that also has entries which the store has applied.
    log: &'a Path,
    /// The last index in the store itself.
    applied: u64,
    term: u64,
    index: u64,
    written_at: Option<Timestamp>,
    edits: EntryEdits,
    /// The index of the last entry that has written each key.
    writers: BTreeMap<String, u64>,
    /// The parts of commands that are not complete yet, by the keys that a server gives them.
    chunks: BTreeMap<String, Vec<u8>>,
}

impl<'a> Replay<'a> {
    const fn new(store: &'a Store, log: &'a Path, term: u64, index: u64) -> Self {
        Self {
            store,
            log,
            applied: index,
            term,
            index,
            written_at: None,
            edits: EntryEdits::new(),
            writers: BTreeMap::new(),
            chunks: BTreeMap::new(),
        }
    }

    /// Applies the next entry. Returns false if it is damaged.
    fn apply(&mut self, entry: &LogEntry) -> Result<bool> {
        let data = match ChunkInfo::decode(&*entry.extensions) {
            _ if !entry.is_command => Vec::new(),
            _ if entry.extensions.is_empty() => entry.data.clone(),
            Ok(chunk) => self.join_chunks(&chunk, &entry.data)?.unwrap_or_default(),
            Err(_) => return Ok(false),
        };
        let Ok(LogCommand { operations }) = LogCommand::decode(&*data) else {
            return Ok(false);
        };
        (self.term, self.index, self.written_at) = (entry.term, entry.index, entry.appended_at);
        if !self.has_conflict(&operations)? {
            for it in operations {
                if [PUT, DELETE].contains(&it.kind) {
                    self.writers.insert(it.key.clone(), entry.index);
                    self.edits
                        .insert(it.key, (it.kind == PUT).then_some(it.value));
                }
            }
        }
        Ok(true)
    }

    /// Adds a part of a command, and returns the command once it is whole.
    fn join_chunks(&mut self, chunk: &ChunkInfo, data: &[u8]) -> Result<Option<Vec<u8>>> {
        let name = |number: u32| format!("raftchunking/{}/{number}", chunk.command);
        self.chunks.insert(name(chunk.number), data.to_vec());
        let mut whole = Vec::new();
        for key in (0..chunk.count).map(name) {
            let stored = self.store.get(DATA, key.as_bytes())?;
            let stored = stored.and_then(|it| decode_stored_chunk(&it));
            let Some(part) = self.chunks.get(&key).or(stored.as_ref()) else {
                return Ok(None);
            };
            whole.extend_from_slice(part);
        }
        for key in (0..chunk.count).map(name) {
            self.chunks.remove(&key);
            self.edits.insert(key, None);
        }
        Ok(Some(whole))
    }

    /// True for a transaction that its leader has refused: what it had read has changed since.
    fn has_conflict(&self, operations: &[LogOperation]) -> Result<bool> {
        let Some(begin) = operations.first().filter(|it| it.kind == BEGIN) else {
            return Ok(false);
        };
        let parse = |text: &[u8]| serde_json::from_slice::<Value>(text).unwrap_or_default();
        let start = parse(&begin.value)["i"].as_u64().unwrap_or_default();
        for it in operations {
            // The digest of a value is always right, so it needs no search for its writers.
            let found = if it.kind == VERIFY_READ
                && (start < self.applied || self.writers.get(&it.key) > Some(&start))
            {
                let edited = self.edits.get(&it.key).cloned();
                let value = edited.map_or_else(|| self.store.get(DATA, it.key.as_bytes()), Ok);
                value?.unwrap_or_default()
            } else if it.kind == VERIFY_LIST
                && let list = parse(it.key.as_bytes())
                && let [prefix, after] = ["p", "a"].map(|it| list[it].as_str().unwrap_or_default())
                && self.has_write_below(prefix, start)?
            {
                let limit = list["l"].as_u64().filter(|it| *it > 0);
                self.list(prefix, after, limit)?.join("\n").into_bytes()
            } else {
                continue;
            };
            if it.value != digest_for_verification(&it.key, &found) {
                return Ok(!self.is_in_store(operations)?);
            }
        }
        Ok(false)
    }

    /// True if the store has a value of this transaction. OpenBao 2.6 writes its index after its data.
    ///
    /// No two writes have the same ciphertext.
    fn is_in_store(&self, operations: &[LogOperation]) -> Result<bool> {
        for it in operations.iter().filter(|it| it.kind == PUT) {
            if self.has_effect(it)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// True if the store is as this write leaves it.
    fn has_effect(&self, write: &LogOperation) -> Result<bool> {
        let stored = self.store.get(DATA, write.key.as_bytes())?;
        Ok(stored.as_ref() == (write.kind == PUT).then_some(&write.value))
    }

    /// True if an entry after `start` has written below the prefix of a list.
    ///
    /// A server verifies a list only then, and its digest of an unchanged list often does not fit.
    fn has_write_below(&self, prefix: &str, start: u64) -> Result<bool> {
        let directory = match prefix {
            "" | "/" => String::new(),
            _ => format!("{}/", prefix.strip_suffix('/').unwrap_or(prefix)),
        };
        let mut later = self.writers.iter().filter(|it| *it.1 > start);
        if later.any(|it| it.0.starts_with(&directory)) {
            return Ok(true);
        }
        // Of the writes to one key, the store shows the last that was not refused.
        for (write, is_of_transaction) in self.list_applied_writes(&directory, start) {
            if !is_of_transaction || self.has_effect(&write)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Lists the writes below a directory from after `start` up to the store's index, also refused ones.
    fn list_applied_writes(&self, directory: &str, start: u64) -> Vec<(LogOperation, bool)> {
        let (mut writes, mut parts) = (Vec::new(), BTreeMap::<u64, Vec<u8>>::new());
        if start >= self.applied {
            return writes;
        }
        // Entries that the log no longer has count as no writes, as they do for a server.
        let _ = visit_log(self.log, start.saturating_sub(CHUNK_SPAN), |entry| {
            let mut data = entry.data;
            if !entry.is_command || entry.index > self.applied {
                return;
            } else if !entry.extensions.is_empty() {
                let chunk = ChunkInfo::decode(&*entry.extensions).unwrap_or_default();
                parts.entry(chunk.command).or_default().append(&mut data);
                if chunk.number + 1 == chunk.count {
                    data = parts.remove(&chunk.command).unwrap_or_default();
                }
            }
            let LogCommand { operations } = LogCommand::decode(&*data).unwrap_or_default();
            let is_transaction = operations.first().is_some_and(|it| it.kind == BEGIN);
            let own = operations.into_iter().filter(|it| {
                entry.index > start
                    && [PUT, DELETE].contains(&it.kind)
                    && it.key.starts_with(directory)
            });
            writes.extend(own.map(|it| (it, is_transaction)));
        });
        writes
    }

    /// Lists the entries and directories right below a prefix, as the server does.
    fn list(&self, prefix: &str, after: &str, limit: Option<u64>) -> Result<Vec<String>> {
        let mut entries = EditedEntries::new(self.store, &self.edits, prefix)?;
        let (mut names, mut is_below) = (Vec::<String>::new(), true);
        while is_below && limit != Some(names.len() as u64) {
            let has_more = entries.pass_next(&mut |key, _| match key.strip_prefix(prefix) {
                Some(rest) => {
                    let name = rest.split_inclusive('/').next().unwrap_or_default();
                    let is_new = names.last().is_none_or(|it| it != name);
                    if is_new && (after.is_empty() || name > after) {
                        names.push(name.to_owned());
                    }
                }
                None => is_below = false,
            })?;
            is_below &= has_more;
        }
        Ok(names)
    }
}

fn digest_for_verification(key: &str, value: &[u8]) -> Vec<u8> {
    let digest = Sha384::new_with_prefix(format!("{{{key}}}")).chain_update(value);
    [&[SHA_384], &digest.finalize()[..]].concat()
}

fn decode_stored_chunk(json: &[u8]) -> Option<Vec<u8>> {
    let chunk: Value = serde_json::from_slice(json).ok()?;
    let data = chunk["Data"].as_str()?;
    base64_simd::STANDARD.decode_to_vec(data).ok()
}

#[cfg(test)]
mod tests;
