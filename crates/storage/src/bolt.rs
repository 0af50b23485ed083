//! Reads a file of bbolt, a B+ tree of pages. The store and the log of a Raft server are such files.
//!
//! Sources: `page.go`, `db.go` and `bucket.go` of bbolt.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::digests::{Digest, DigestSource};
use super::error::{Result, StorageError};
use baoctl_core::files::file_error;

pub(super) const MAGIC: u64 = 0xed0c_daed;
pub(super) const VERSION: u64 = 2;
/// Length of a page's header, of its elements, and of a bucket's header.
pub(super) const HEADER: usize = 16;
/// Length of the fields that the checksum of a meta page covers.
const CHECKED: usize = 56;
/// Sizes of a page, which are those of the server's memory.
const PAGE_SIZES: [u64; 5] = [4 << 10, 8 << 10, 16 << 10, 32 << 10, 64 << 10];
pub(super) const BRANCH: u64 = 1;
pub(super) const LEAF: u64 = 2;
/// The flag of a bucket among the elements of a leaf.
pub(super) const BUCKET: u64 = 1;
/// More levels than any tree has.
const MAX_DEPTH: usize = 64;

/// An open file of pages.
pub(super) struct Store {
    pub(super) file: File,
    pub(super) path: PathBuf,
    /// The length of the file.
    pub(super) size: u64,
    pub(super) page_size: u64,
    /// The page at the root of the tree.
    pub(super) root: u64,
    /// The id of the last complete transaction.
    pub(super) transaction: u64,
}

/// An element of a leaf.
pub(super) struct Element<'page> {
    flags: u64,
    pub(super) key: &'page [u8],
    pub(super) value: &'page [u8],
}

impl Store {
    /// Opens a file for its single pages. It need not have a tree.
    pub(super) fn open_pages(path: &Path, page_size: u64) -> Result<Self> {
        let file = File::open(path).map_err(file_error("open", path))?;
        Ok(Self {
            size: file.metadata().map_err(file_error("examine", path))?.len(),
            file,
            path: path.to_owned(),
            page_size,
            root: 0,
            transaction: 0,
        })
    }

    /// Opens the store as its last complete transaction left it.
    pub(super) fn open(path: &Path) -> Result<Self> {
        let mut store = Self::open_pages(path, 0)?;
        // Transactions write to the first two pages in turn.
        let mut last = None;
        for at in [0].into_iter().chain(PAGE_SIZES) {
            let mut page = [0; HEADER + CHECKED + 8];
            if store.file.read_exact_at(&mut page, at).is_ok()
                && let Some(found) = parse_meta(&page[HEADER..])
            {
                last = last.max(Some(found));
            }
        }
        (store.transaction, store.page_size, store.root) =
            last.ok_or_else(|| store.damaged("its first pages"))?;
        Ok(store)
    }

    pub(super) fn damaged(&self, part: &'static str) -> StorageError {
        let path = self.path.clone();
        StorageError::RaftStore { path, part }
    }

    /// Reads a page with those that continue it.
    pub(super) fn page(&self, id: u64) -> Result<Vec<u8>> {
        let read = |pages: u64| {
            let damaged = || self.damaged("a page");
            let at = id.checked_mul(self.page_size).ok_or_else(damaged)?;
            let length = pages * self.page_size;
            if at.saturating_add(length) > self.size {
                return Err(damaged());
            }
            let mut page = vec![0; usize::try_from(length).map_err(|_| damaged())?];
            let read = self.file.read_exact_at(&mut page, at);
            read.map_err(file_error("read", &self.path))?;
            Ok::<_, StorageError>(page)
        };
        let first = read(1)?;
        // A page that was zeroed would count as one without elements.
        if !has_id(&first, id) {
            return Err(self.damaged("a page"));
        }
        match count_pages(&first) {
            1 => Ok(first),
            all => read(all),
        }
    }

    /// Returns the elements in and below a page.
    pub(super) fn list_elements(&self, page: Vec<u8>) -> Elements<'_> {
        Elements {
            store: self,
            pages: vec![(page, 0)],
            last_key: Vec::new(),
        }
    }

    /// Returns the elements of a bucket; none if it does not exist.
    pub(super) fn bucket(&self, name: &[u8]) -> Result<Elements<'_>> {
        let start = |page| self.list_elements(page);
        let mut buckets = start(self.page(self.root)?);
        while let Some(element) = buckets.next()? {
            if element.key == name && element.flags & BUCKET != 0 {
                // A small bucket is in its element, behind its header.
                let page = match number(element.value, 0, 8) {
                    Some(0) => element.value.get(HEADER..).map(<[u8]>::to_vec),
                    Some(root) => Some(self.page(root)?),
                    None => None,
                };
                return page.map(start).ok_or_else(|| self.damaged("a bucket"));
            }
        }
        Ok(buckets)
    }

    /// Returns the elements of a bucket from this key on.
    pub(super) fn seek(&self, bucket: &[u8], key: &[u8]) -> Result<Elements<'_>> {
        let mut found = self.bucket(bucket)?;
        while found.pages.len() < MAX_DEPTH
            && let Some((page, next)) = found.pages.last_mut()
        {
            let is_branch = number(page, 8, 2) == Some(BRANCH);
            let key_at = |index: usize| {
                let at = HEADER + index * HEADER;
                if !is_branch {
                    return parse_element(page, at).map(|it| it.key);
                }
                parse_branch_key(page, at)
            };
            let count = usize::try_from(number(page, 10, 2).unwrap_or_default());
            // A branch leads to the last child that begins at the key or before it.
            let is_before = |it: &[u8]| it < key || is_branch && it == key;
            let all = 0..count.unwrap_or_default();
            *next = all
                .take_while(|it| key_at(*it).is_some_and(is_before))
                .count();
            if !is_branch || *next == 0 {
                break;
            }
            let child = number(page, HEADER * *next + 8, 8);
            let child = child.ok_or_else(|| self.damaged("a branch"))?;
            found.pages.push((self.page(child)?, 0));
        }
        Ok(found)
    }

    /// Returns the value of a key in a bucket.
    pub(super) fn get(&self, bucket: &[u8], key: &[u8]) -> Result<Option<Vec<u8>>> {
        let mut elements = self.seek(bucket, key)?;
        let found = elements.next()?.filter(|it| it.key == key);
        Ok(found.map(|it| it.value.to_vec()))
    }
}

/// The elements of a bucket in the order of their keys.
pub(super) struct Elements<'store> {
    store: &'store Store,
    /// The pages from the root to the current leaf, each with its next element.
    pages: Vec<(Vec<u8>, usize)>,
    last_key: Vec<u8>,
}

impl Elements<'_> {
    pub(super) fn next(&mut self) -> Result<Option<Element<'_>>> {
        loop {
            let Some((page, next)) = self.pages.last_mut() else {
                return Ok(None);
            };
            let at = HEADER + *next * HEADER;
            if *next as u64 >= number(page, 10, 2).unwrap_or_default() {
                self.pages.pop();
                continue;
            }
            *next += 1;
            match number(page, 8, 2) {
                Some(LEAF) => break,
                Some(BRANCH) if self.pages.len() < MAX_DEPTH => {
                    let (page, _) = &self.pages[self.pages.len() - 1];
                    let child = number(page, at + 8, 8);
                    let child = child.ok_or_else(|| self.store.damaged("a branch"))?;
                    self.pages.push((self.store.page(child)?, 0));
                }
                _ => return Err(self.store.damaged("a page")),
            }
        }
        let leaf = self.pages.last();
        let element = leaf.and_then(|(page, next)| parse_element(page, HEADER * *next));
        // A page that continues another has no header, so its damage shows only in its keys.
        let element = element.filter(|it| it.key > self.last_key.as_slice());
        let element = element.ok_or_else(|| self.store.damaged("a leaf"))?;
        element.key.clone_into(&mut self.last_key);
        Ok(Some(element))
    }
}

impl DigestSource for Elements<'_> {
    fn next_digest(&mut self, key: &mut String) -> Result<Option<Digest>> {
        let store = self.store;
        let Some(entry) = self.next()? else {
            return Ok(None);
        };
        let text = std::str::from_utf8(entry.key).map_err(|_| store.damaged("a key"))?;
        text.clone_into(key);
        Ok(Some(Digest::of(entry.value)))
    }
}

/// A page, as the one above it names it.
pub(super) struct Child {
    /// Its first key; empty for the root of a bucket.
    pub(super) key: Vec<u8>,
    pub(super) id: u64,
    /// The offset of that id in the page above.
    pub(super) offset: u64,
}

impl Child {
    fn read(page: &[u8], key: &[u8], offset: usize) -> Option<Self> {
        Some(Self {
            key: key.to_vec(),
            id: number(page, offset, 8)?,
            offset: offset as u64,
        })
    }
}

pub(super) fn has_id(page: &[u8], id: u64) -> bool {
    number(page, 0, 8) == Some(id)
}

pub(super) fn is_leaf(page: &[u8]) -> bool {
    number(page, 8, 2) == Some(LEAF)
}

/// Returns the length of a page with those that continue it, in pages.
pub(super) fn count_pages(page: &[u8]) -> u64 {
    number(page, 12, 4).unwrap_or_default() + 1
}

/// Returns the offsets at which a page describes its elements.
fn locate_elements(page: &[u8]) -> impl Iterator<Item = usize> + use<> {
    let count = usize::try_from(number(page, 10, 2).unwrap_or_default());
    (1..=count.unwrap_or_default()).map(|it| it * HEADER)
}

/// Lists the children of a branch; none of another page, or of a damaged one.
pub(super) fn list_children(page: &[u8]) -> Vec<Child> {
    let read = |at| Child::read(page, parse_branch_key(page, at)?, at + 8);
    let children: Option<Vec<Child>> = locate_elements(page).map(read).collect();
    let is_branch = number(page, 8, 2) == Some(BRANCH);
    children.filter(|_| is_branch).unwrap_or_default()
}

/// Returns the elements of a leaf; `None` for another page, or a damaged one.
pub(super) fn parse_leaf(page: &[u8]) -> Option<Vec<Element<'_>>> {
    is_leaf(page).then_some(())?;
    locate_elements(page)
        .map(|at| parse_element(page, at))
        .collect()
}

/// Finds the root of a bucket in the leaf that names it.
pub(super) fn locate_root(page: &[u8], bucket: &[u8]) -> Option<Child> {
    let is_named = |at: &usize| parse_element(page, *at).is_some_and(|it| it.key == bucket);
    let at = locate_elements(page).find(is_named)?;
    let key = at + usize::try_from(number(page, at + 4, 4)?).ok()?;
    Child::read(page, &[], key + bucket.len())
}

/// Returns the key of a branch whose description is at this offset.
fn parse_branch_key(page: &[u8], at: usize) -> Option<&[u8]> {
    let field = |from| usize::try_from(number(page, at + from, 4)?).ok();
    page.get(at + field(0)?..at + field(0)? + field(4)?)
}

/// Returns the element of a leaf whose description is at this offset.
fn parse_element(page: &[u8], at: usize) -> Option<Element<'_>> {
    let field = |index: usize| usize::try_from(number(page, at + 4 * index, 4)?).ok();
    let (key, value) = (at + field(1)?, at + field(1)? + field(2)?);
    Some(Element {
        flags: number(page, at, 4)?,
        key: page.get(key..value)?,
        value: page.get(value..value + field(3)?)?,
    })
}

/// Returns transaction, page size and root of a valid meta page.
fn parse_meta(meta: &[u8]) -> Option<(u64, u64, u64)> {
    let is_known = number(meta, 0, 4)? == MAGIC && number(meta, 4, 4)? == VERSION;
    let is_valid = is_known && number(meta, CHECKED, 8)? == checksum(&meta[..CHECKED]);
    let (transaction, root) = (number(meta, 48, 8)?, number(meta, 16, 8)?);
    is_valid.then_some((transaction, number(meta, 8, 4)?, root))
}

/// Returns the FNV-1a hash.
pub(super) fn checksum(bytes: &[u8]) -> u64 {
    let add = |sum: u64, byte: &u8| (sum ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, add)
}

/// Reads a little-endian number of up to 8 bytes.
pub(super) fn number(bytes: &[u8], at: usize, length: usize) -> Option<u64> {
    let bytes = bytes.get(at..at.checked_add(length)?)?;
    let mut word = [0; 8];
    word[..length].copy_from_slice(bytes);
    Some(u64::from_le_bytes(word))
}
