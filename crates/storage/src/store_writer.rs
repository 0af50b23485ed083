//! Writes a snapshot as the store of a Raft server, the file `vault.db`, in one pass.
//!
//! The server takes the file for its latest snapshot, and needs nothing beside it. The writer
//! holds one key for each page in memory.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

use prost::Message;

use super::barrier::Barrier;
use super::barrier::offline::EntryEdits;
use super::bolt::{BRANCH, BUCKET, HEADER, LEAF, MAGIC, Store, VERSION, checksum};
use super::error::{Result, StorageError};
use super::raft_store::{
    CONFIG, ConfigurationValue, DATA, EditedEntries, IndexValue, LAST_INDEX, MEMBERS, Server,
};
use super::raft_tls::make_raft_tls;
use super::snapshot::{RAFT_TLS, SnapshotReader};
use baoctl_core::files::{PrivateFile, file_error};
use baoctl_core::model::strip_scheme;

/// A server with larger pages takes the size from the file.
const PAGE: usize = 4096;
const META: u64 = 4;
const FREE_LIST: u64 = 0x10;
/// The page with the empty list of free pages. It follows the two meta pages.
const FREE_LIST_PAGE: u64 = 2;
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
    let failed = |error: io::Error| StorageError::from(file_error("write", out)(error));
    let mut pages = Pages {
        file: PrivateFile::create(out)?,
        next: 0,
    };
    for kind in [META, META, FREE_LIST] {
        pages.write(kind, &[]).map_err(failed)?;
    }
    let mut data = Tree::default();
    let mut push = |key: &str, value: Option<&[u8]>| match value {
        Some(value) => data
            .push(&mut pages, Element::leaf(0, key.as_bytes(), value))
            .map_err(failed),
        None => Ok(()),
    };
    let mut pending = edits.iter().peekable();
    snapshot.for_each(|key, value| {
        while let Some((edited, value)) = pending.next_if(|it| it.0.as_str() <= key) {
            push(edited, value.as_deref())?;
        }
        push(key, (!edits.contains_key(key)).then_some(value))
    })?;
    pending.try_for_each(|(key, value)| push(key, value.as_deref()))?;
    let root = data.finish(&mut pages).map_err(failed)?;
    write_top(&mut pages, root, voters, index).map_err(failed)?;
    Ok(pages.file.publish()?)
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
    pages.file.flush()?;
    let file = File::options().write(true).open(pages.file.path())?;
    for transaction in 0..2 {
        let fields = [
            MAGIC | VERSION << 32,
            PAGE as u64,
            root,
            0,
            FREE_LIST_PAGE,
            pages.next,
            transaction,
        ];
        let mut meta = fields.map(u64::to_le_bytes).concat();
        meta.extend(checksum(&meta).to_le_bytes());
        file.write_all_at(&meta, transaction * PAGE as u64 + HEADER as u64)?;
    }
    Ok(())
}

/// An element of a page: its flags in a leaf, or its child in a branch, and its key and value.
struct Element {
    number: u64,
    key_length: usize,
    bytes: Vec<u8>,
}

impl Element {
    fn leaf(flags: u64, key: &[u8], value: &[u8]) -> Self {
        Self {
            number: flags,
            key_length: key.len(),
            bytes: [key, value].concat(),
        }
    }

    fn key(&self) -> &[u8] {
        &self.bytes[..self.key_length]
    }

    const fn size(&self) -> usize {
        HEADER + self.bytes.len()
    }
}

/// The file, written page after page.
struct Pages {
    file: PrivateFile,
    /// The number of the next page.
    next: u64,
}

impl Pages {
    /// Writes a page, with as many after it as its elements need, and returns its number.
    fn write(&mut self, kind: u64, elements: &[Element]) -> io::Result<u64> {
        let word = |it: usize| u32::try_from(it).map(u64::from).map_err(io::Error::other);
        let size = HEADER + elements.iter().map(Element::size).sum::<usize>();
        let (number, count) = (self.next, size.div_ceil(PAGE));
        let mut words = vec![
            number,
            kind | word(elements.len())? << 16 | word(count - 1)? << 32,
        ];
        // The distance from the description of an element to its key.
        let mut distance = HEADER * elements.len();
        for element in elements {
            let (at, key) = (word(distance)?, word(element.key_length)?);
            words.extend(if kind == BRANCH {
                [at | key << 32, element.number]
            } else {
                [
                    element.number | at << 32,
                    key | word(element.bytes.len() - element.key_length)? << 32,
                ]
            });
            distance = distance + element.bytes.len() - HEADER;
        }
        words
            .iter()
            .try_for_each(|it| self.file.write_all(&it.to_le_bytes()))?;
        elements
            .iter()
            .try_for_each(|it| self.file.write_all(&it.bytes))?;
        self.file.write_all(&[0; PAGE][..count * PAGE - size])?;
        self.next += count as u64;
        Ok(number)
    }

    /// Writes a page, and returns the element of a branch that leads to it.
    fn write_child(&mut self, kind: u64, elements: &[Element]) -> io::Result<Element> {
        let key = elements.first().map_or_default(Element::key);
        Ok(Element {
            number: self.write(kind, elements)?,
            ..Element::leaf(0, key, &[])
        })
    }
}

/// A bucket whose entries come in the order of their keys.
#[derive(Default)]
struct Tree {
    /// The leaf that is being filled, and the size of its elements.
    leaf: Vec<Element>,
    size: usize,
    /// The leaves that are written.
    children: Vec<Element>,
}

impl Tree {
    fn push(&mut self, pages: &mut Pages, element: Element) -> io::Result<()> {
        // The server would not find an entry that is out of order.
        if self.leaf.last().map_or_default(Element::key) >= element.key() {
            return Err(io::Error::other(
                "the keys of the snapshot are not in order",
            ));
        }
        if !self.leaf.is_empty() && HEADER + self.size + element.size() > PAGE {
            self.children.push(pages.write_child(LEAF, &self.leaf)?);
            (self.leaf, self.size) = (Vec::new(), 0);
        }
        self.size += element.size();
        self.leaf.push(element);
        Ok(())
    }

    /// Writes the last leaf and the branches, and returns the root.
    fn finish(mut self, pages: &mut Pages) -> io::Result<u64> {
        self.children.push(pages.write_child(LEAF, &self.leaf)?);
        let mut level = self.children;
        while level.len() > 1 {
            let (mut rest, mut above) = (&level[..], Vec::new());
            while !rest.is_empty() {
                let mut size = HEADER;
                let fitting = rest.iter().take_while(|it| {
                    size += it.size();
                    size <= PAGE
                });
                // A server panics when it removes entries below a branch with one child.
                let count = fitting.count().max(2);
                let (branch, later) = rest.split_at(if count + 1 >= rest.len() {
                    rest.len()
                } else {
                    count
                });
                above.push(pages.write_child(BRANCH, branch)?);
                rest = later;
            }
            level = above;
        }
        Ok(level[0].number)
    }
}
