//! Writes the store of a Raft server, the file `vault.db`: from a snapshot, or from a draft.
//!
//! The server takes the file for its latest snapshot, and needs nothing beside it. The writer
//! holds one key for each page in memory.

mod pages;

use std::collections::btree_map;
use std::fs::File;
use std::io;
use std::iter::Peekable;
use std::ops::Range;
use std::path::Path;

use prost::Message;

use self::pages::{Element, META_PAGES, PAGE, Pages, Tree};
use super::barrier::Barrier;
use super::barrier::offline::EntryEdits;
use super::bolt::{self, BUCKET, LEAF, Store, count_pages, parse_leaf};
use super::error::Result;
use super::raft_store::{
    CONFIG, ConfigurationValue, DATA, EditedEntries, IndexValue, LAST_INDEX, MEMBERS, Server,
};
use super::raft_tls::make_raft_tls;
use super::snapshot::{RAFT_TLS, SnapshotReader};
use baoctl_core::files::{PrivateFile, file_error};
use baoctl_core::model::strip_scheme;

/// The bytes at the start of a draft that differ in its store. All others stay.
pub const STORE_HEAD: u64 = META_PAGES * PAGE as u64;
/// The Raft index of the data. A follower that has less gets the whole store.
const INDEX: u64 = 100;

/// A voter of a written store. With another id than its own, a server never leads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreVoter {
    /// Its `node_id`.
    pub id: String,
    /// Its `cluster_addr`.
    pub address: String,
}

/// Writes the entries of a snapshot as a store, which appears whole or not at all.
///
/// `edits` add, replace or remove entries. Each voter needs the same store.
pub fn write_edited_store(
    snapshot: &Path,
    edits: &EntryEdits,
    voters: &[StoreVoter],
    out: &Path,
) -> Result<()> {
    write_store_at(SnapshotReader::open(snapshot)?, edits, (voters, INDEX), out)
}

/// Writes the store that a lost cluster continues from, and compares it with the snapshot.
///
/// It gets a new Raft TLS keyring: by `barrier`, or else from its server. That keeps out members of the
/// lost cluster, which could elect a leader and overwrite it.
pub fn write_recovered_store(
    snapshot: &Path,
    mut edits: EntryEdits,
    barrier: Option<&Barrier>,
    (voter, index): (StoreVoter, u64),
    out: &Path,
) -> Result<()> {
    edits.insert(RAFT_TLS.to_owned(), barrier.and_then(make_raft_tls));
    write_store_at(
        SnapshotReader::open_again(snapshot)?,
        &edits,
        (&[voter], index),
        out,
    )?;
    let store = Store::open(out)?;
    let mut is_same = true;
    for (key, value) in &edits {
        is_same &= store.get(DATA, key.as_bytes())? == *value;
    }
    let unedited: EntryEdits = edits.keys().map(|key| (key.clone(), None)).collect();
    let mut written = EditedEntries::new(&store, &unedited, "")?;
    SnapshotReader::open_again(snapshot)?.for_each(|key, value| {
        if !edits.contains_key(key) {
            let mut is_equal = false;
            written.pass_next(&mut |name, found| is_equal = (name, found) == (key, value))?;
            is_same &= is_equal;
        }
        Ok(())
    })?;
    let is_whole = is_same && !written.pass_next(&mut |_, _| {})?;
    is_whole
        .then_some(())
        .ok_or_else(|| store.damaged("an entry"))
}

fn write_store_at(
    snapshot: SnapshotReader<File>,
    edits: &EntryEdits,
    (voters, index): (&[StoreVoter], u64),
    out: &Path,
) -> Result<()> {
    let mut writer = StoreWriter::create(out, edits)?;
    snapshot.for_each(|key, value| writer.add(key.as_bytes(), value))?;
    writer.finish(voters, index)
}

/// Writes sorted entries as a draft: the leaves of a store, which no server opens.
pub(crate) fn write_draft(
    out: &Path,
    entries: impl FnOnce(&mut dyn FnMut(&str, &[u8]) -> Result<()>) -> Result<()>,
) -> Result<()> {
    let none = EntryEdits::new();
    let mut writer = StoreWriter::create(out, &none)?;
    entries(&mut |key, value| writer.add(key.as_bytes(), value))?;
    let ended = writer.data.end_leaf(&mut writer.pages);
    ended.map_err(file_error("write", out))?;
    Ok(writer.pages.file.publish()?)
}

/// Makes a store of a draft, which is used up.
///
/// Only its first [`STORE_HEAD`] bytes change. The leaves that have edits are appended again.
pub(crate) fn finish_draft(
    draft: &Path,
    edits: &EntryEdits,
    voter: StoreVoter,
    out: &Path,
) -> Result<()> {
    let leaves = Store::open_pages(draft, PAGE as u64)?;
    let end = leaves.size / leaves.page_size;
    let pages = Pages::after(PrivateFile::extend(draft, out)?, end);
    let (mut writer, mut id) = (StoreWriter::new(pages, out, edits), META_PAGES);
    while id < end {
        let page = leaves.page(id)?;
        let taken = id..id + count_pages(&page);
        id = taken.end;
        let elements = parse_leaf(&page).ok_or_else(|| leaves.damaged("a leaf"))?;
        writer.add_leaf(taken, &elements)?;
    }
    writer.finish(&[voter], INDEX)
}

/// Writes entries in the order of their keys, with edits among them.
struct StoreWriter<'a> {
    pages: Pages,
    data: Tree,
    /// The edits that are not written yet.
    edits: Peekable<btree_map::Iter<'a, String, Option<Vec<u8>>>>,
    out: &'a Path,
}

impl<'a> StoreWriter<'a> {
    fn new(pages: Pages, out: &'a Path, edits: &'a EntryEdits) -> Self {
        Self {
            pages,
            data: Tree::default(),
            edits: edits.iter().peekable(),
            out,
        }
    }

    fn create(out: &'a Path, edits: &'a EntryEdits) -> Result<Self> {
        let pages = Pages::start(PrivateFile::create(out)?);
        Ok(Self::new(
            pages.map_err(file_error("write", out))?,
            out,
            edits,
        ))
    }

    fn push(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        let pushed = self
            .data
            .push(&mut self.pages, Element::leaf(0, key, value));
        Ok(pushed.map_err(|error| file_error("write", self.out)(error))?)
    }

    /// Writes the next edits, as long as their keys are due.
    fn push_edits(&mut self, is_due: impl Fn(&[u8]) -> bool) -> Result<()> {
        while let Some((key, value)) = self.edits.next_if(|it| is_due(it.0.as_bytes())) {
            if let Some(value) = value {
                self.push(key.as_bytes(), value)?;
            }
        }
        Ok(())
    }

    /// True if the next edit is that of this key, or of an earlier one.
    fn has_edit_up_to(&mut self, key: &[u8]) -> bool {
        self.edits.peek().is_some_and(|it| it.0.as_bytes() <= key)
    }

    /// Adds an entry, unless an edit replaces or removes it.
    fn add(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        self.push_edits(|it| it < key)?;
        if self.has_edit_up_to(key) {
            return Ok(());
        }
        self.push(key, value)
    }

    /// Adds a leaf that takes these pages of the file. With an edit in it, they become free.
    fn add_leaf(&mut self, pages: Range<u64>, elements: &[bolt::Element<'_>]) -> Result<()> {
        if let Some((first, last)) = elements.first().zip(elements.last()) {
            self.push_edits(|it| it < first.key)?;
            if !self.has_edit_up_to(last.key) {
                let kept = self.data.keep(&mut self.pages, pages.start, first.key);
                return Ok(kept.map_err(|error| file_error("write", self.out)(error))?);
            }
        }
        self.pages.free.extend(pages);
        elements
            .iter()
            .try_for_each(|it| self.add(it.key, it.value))
    }

    fn finish(mut self, voters: &[StoreVoter], index: u64) -> Result<()> {
        self.push_edits(|_| true)?;
        let data = self.data.finish(&mut self.pages);
        let written = data.and_then(|data| write_top(&mut self.pages, data, voters, index));
        written.map_err(file_error("write", self.out))?;
        Ok(self.pages.file.publish()?)
    }
}

/// Writes what is above the entries: the configuration, the buckets and the meta pages.
fn write_top(pages: &mut Pages, data: u64, voters: &[StoreVoter], index: u64) -> io::Result<()> {
    let server = |voter: &StoreVoter| Server {
        suffrage: 0,
        id: voter.id.clone(),
        address: strip_scheme(&voter.address).to_owned(),
    };
    let members = ConfigurationValue {
        index: 1,
        servers: voters.iter().map(server).collect(),
    };
    let index = IndexValue { term: 1, index };
    let config = [
        (MEMBERS, members.encode_to_vec()),
        (LAST_INDEX, index.encode_to_vec()),
    ];
    let config = pages.write(
        LEAF,
        &config.map(|(key, value)| Element::leaf(0, key, &value)),
    )?;
    // A bucket is its root page and a sequence number.
    let bucket = |(name, root): (&[u8], u64)| {
        Element::leaf(BUCKET, name, &[root.to_le_bytes(), [0; 8]].concat())
    };
    let root = pages.write(LEAF, &[(CONFIG, config), (DATA, data)].map(bucket))?;
    pages.finish(root)
}
