//! Writes the pages of a bbolt file, one after the other.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;

use crate::bolt::{BRANCH, HEADER, LEAF, MAGIC, VERSION, checksum};
use baoctl_core::files::PrivateFile;

/// A server with larger pages takes the size from the file.
pub(super) const PAGE: usize = 4096;
/// The pages at the start of the file, which lead to all others.
pub(super) const META_PAGES: u64 = 2;
const META: u64 = 4;
const FREE_LIST: u64 = 0x10;
/// In a list of free pages, this count says that the real one comes first in the list.
const LONG_LIST: usize = 0xffff;

/// An element of a page: its flags in a leaf, or its child in a branch, and its key and value.
pub(super) struct Element {
    number: u64,
    key_length: usize,
    bytes: Vec<u8>,
}

impl Element {
    pub(super) fn leaf(flags: u64, key: &[u8], value: &[u8]) -> Self {
        Self {
            number: flags,
            key_length: key.len(),
            bytes: [key, value].concat(),
        }
    }

    fn child(page: u64, key: &[u8]) -> Self {
        Self::leaf(page, key, &[])
    }

    fn key(&self) -> &[u8] {
        &self.bytes[..self.key_length]
    }

    const fn size(&self) -> usize {
        HEADER + self.bytes.len()
    }
}

/// The file, written page after page.
pub(super) struct Pages {
    pub(super) file: PrivateFile,
    /// The number of the next page.
    next: u64,
    /// The pages that the tree no longer has, in ascending order.
    pub(super) free: Vec<u64>,
}

fn to_word(number: usize) -> io::Result<u64> {
    u32::try_from(number)
        .map(u64::from)
        .map_err(io::Error::other)
}

impl Pages {
    /// Continues a file that has this many pages.
    pub(super) const fn after(file: PrivateFile, next: u64) -> Self {
        let free = Vec::new();
        Self { file, next, free }
    }

    /// Starts a file. No server opens it until [`Self::finish`] has filled its first pages.
    pub(super) fn start(file: PrivateFile) -> io::Result<Self> {
        let mut pages = Self::after(file, 0);
        (0..META_PAGES).try_for_each(|_| pages.write(META, &[]).map(drop))?;
        Ok(pages)
    }

    /// Writes the list of free pages, and fills the meta pages.
    pub(super) fn finish(&mut self, root: u64) -> io::Result<()> {
        let mut words = std::mem::take(&mut self.free);
        let count = words.len();
        if count >= LONG_LIST {
            words.insert(0, count as u64);
        }
        let free_list = self.write_words(FREE_LIST, count.min(LONG_LIST), &words, &[])?;
        self.file.flush()?;
        let file = File::options().write(true).open(self.file.path())?;
        for transaction in 0..META_PAGES {
            let (format, size) = (MAGIC | VERSION << 32, PAGE as u64);
            let fields = [format, size, root, 0, free_list, self.next, transaction];
            let mut meta = fields.map(u64::to_le_bytes).concat();
            meta.extend(checksum(&meta).to_le_bytes());
            file.write_all_at(&meta, transaction * size + HEADER as u64)?;
        }
        Ok(())
    }

    /// Writes a leaf or a branch, and returns its number.
    pub(super) fn write(&mut self, kind: u64, elements: &[Element]) -> io::Result<u64> {
        let mut words = Vec::with_capacity(2 * elements.len());
        // The distance from the description of an element to its key.
        let mut distance = HEADER * elements.len();
        for element in elements {
            let (at, key) = (to_word(distance)?, to_word(element.key_length)?);
            words.extend(if kind == BRANCH {
                [at | key << 32, element.number]
            } else {
                [
                    element.number | at << 32,
                    key | to_word(element.bytes.len() - element.key_length)? << 32,
                ]
            });
            distance = distance + element.bytes.len() - HEADER;
        }
        self.write_words(kind, elements.len(), &words, elements)
    }

    /// Writes a page, with as many after it as its contents need, and returns its number.
    fn write_words(
        &mut self,
        kind: u64,
        length: usize,
        words: &[u64],
        elements: &[Element],
    ) -> io::Result<u64> {
        let bytes: usize = elements.iter().map(|it| it.bytes.len()).sum();
        let size = HEADER + size_of_val(words) + bytes;
        let (number, count) = (self.next, size.div_ceil(PAGE));
        let header = [
            number,
            kind | to_word(length)? << 16 | to_word(count - 1)? << 32,
        ];
        (header.iter().chain(words)).try_for_each(|it| self.file.write_all(&it.to_le_bytes()))?;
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
        Ok(Element::child(self.write(kind, elements)?, key))
    }
}

/// A bucket whose entries come in the order of their keys.
#[derive(Default)]
pub(super) struct Tree {
    /// The leaf that is being filled, and the size of its elements.
    leaf: Vec<Element>,
    size: usize,
    /// The leaves that are written.
    children: Vec<Element>,
}

impl Tree {
    pub(super) fn push(&mut self, pages: &mut Pages, element: Element) -> io::Result<()> {
        // The server would not find an entry that is out of order.
        if self.leaf.last().map_or_default(Element::key) >= element.key() {
            return Err(io::Error::other(
                "the keys of the snapshot are not in order",
            ));
        }
        if HEADER + self.size + element.size() > PAGE {
            self.end_leaf(pages)?;
        }
        self.size += element.size();
        self.leaf.push(element);
        Ok(())
    }

    /// Adds a leaf that is in the file already, and begins with this key.
    pub(super) fn keep(&mut self, pages: &mut Pages, leaf: u64, key: &[u8]) -> io::Result<()> {
        self.end_leaf(pages)?;
        self.children.push(Element::child(leaf, key));
        Ok(())
    }

    /// Writes the leaf that is being filled, unless it is empty.
    pub(super) fn end_leaf(&mut self, pages: &mut Pages) -> io::Result<()> {
        if !self.leaf.is_empty() {
            self.children.push(pages.write_child(LEAF, &self.leaf)?);
            (self.leaf, self.size) = (Vec::new(), 0);
        }
        Ok(())
    }

    /// Writes the last leaf and the branches, and returns the root.
    pub(super) fn finish(mut self, pages: &mut Pages) -> io::Result<u64> {
        self.end_leaf(pages)?;
        if self.children.is_empty() {
            return pages.write(LEAF, &[]);
        }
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
