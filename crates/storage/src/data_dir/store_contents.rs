//! Reads from a Raft store what compares it with a data directory. It needs no key.

use std::path::Path;

use super::encode;
use crate::barrier::offline::EntryEdits;
use crate::bolt::Store;
use crate::digests::{Digest, DigestList};
use crate::error::Result;
use crate::raft_store::{DATA, EditedEntries};

/// The entry that each leader writes, and that none removes.
const LEADER_LOCK: &[u8] = b"core/lock";

/// True if a server has led on this store, and so may have taken writes.
pub fn has_led(store: &Path) -> Result<bool> {
    Ok(Store::open(store)?.get(DATA, LEADER_LOCK)?.is_some())
}

/// Lists the entries of a store with the digests that their files would have.
pub fn hash_as_files(store: &Path) -> Result<DigestList> {
    let (store, edits) = (Store::open(store)?, EntryEdits::new());
    let mut entries = EditedEntries::new(&store, &edits, "")?;
    let (mut list, mut pushed) = (DigestList::default(), Ok(()));
    while pushed.is_ok()
        && entries
            .pass_next(&mut |key, value| pushed = list.push(key, Digest::of(&encode(value))))?
    {}
    pushed.map(|()| list)
}
