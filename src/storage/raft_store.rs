//! Reads the entries of a Raft server from its store, the file `vault.db`. The server must not
//! write meanwhile.
//!
//! The file is a B+ tree of pages. Sources: `page.go`, `db.go` and `bucket.go` of bbolt, and
//! `physical/raft/fsm.go` of OpenBao, which keeps the entries in the bucket `data`.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use prost::Message;

use super::digests::{Digest, DigestList, DigestSource};
use super::error::{Result, StorageError};
use super::snapshot::{Meta, Written, entry_length, write};
use crate::files::file_error;

pub(super) const DATA: &[u8] = b"data";
pub(super) const CONFIG: &[u8] = b"config";
/// The entries of `config` with the last Raft index that is in the store, and with the members.
pub(super) const LAST_INDEX: &[u8] = b"latest_indexes";
pub(super) const MEMBERS: &[u8] = b"latest_config";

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
/// Time to find a pause between the writes of a running server.
const COPY_LIMIT: Duration = Duration::from_secs(20);

/// A server's store, saved as a snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedStore {
    /// The last Raft index in it. Of the members of a cluster, the highest has every write.
    pub index: u64,
    /// Number of entries.
    pub entries: u64,
    /// Raft ids of the members that its server knew.
    pub members: Vec<String>,
}

/// Saves the entries of a store as a snapshot. `None` if its server was never initialised.
///
/// No server has sealed its checksums, and only [`Meta::is_of_store`] says so.
pub fn save_store(store: &Path, out: &Path) -> Result<Option<SavedStore>> {
    save_entries(&Store::open(store)?, out)
}

fn save_entries(store: &Store, out: &Path) -> Result<Option<SavedStore>> {
    let mut saved = SavedStore {
        index: 0,
        entries: 0,
        members: Vec::new(),
    };
    let mut size = 0;
    let mut entries = store.bucket(DATA)?;
    while let Some(entry) = entries.next()? {
        saved.entries += 1;
        size += entry_length(entry.key.len(), entry.value.len()) as u64;
    }
    if saved.entries == 0 {
        return Ok(None);
    }
    let mut config = store.bucket(CONFIG)?;
    while let Some(entry) = config.next()? {
        match entry.key {
            LAST_INDEX => {
                let index = IndexValue::decode(entry.value);
                saved.index = index.map_err(|_| store.damaged("its index"))?.index;
            }
            MEMBERS => {
                let members = ConfigurationValue::decode(entry.value);
                let members = members.map_err(|_| store.damaged("its members"))?.servers;
                saved.members = members.into_iter().map(|it| it.id).collect();
            }
            _ => {}
        }
    }
    let mut entries = store.bucket(DATA)?;
    let _: Written = write(out, &Meta::of_store(saved.index, size), |put| {
        let Some(entry) = entries.next()? else {
            return Ok(false);
        };
        let key = std::str::from_utf8(entry.key).map_err(|_| store.damaged("a key"))?;
        put(key, entry.value);
        Ok(true)
    })?;
    Ok(Some(saved))
}

/// Saves the store of a running server in the same way. `None` also if it wrote during each copy.
///
/// A transaction overwrites no page of the one before it. So a copy is whole if none ended meanwhile.
pub(crate) fn save_running_store(store: &Path, out: &Path) -> Result<Option<SavedStore>> {
    let directory = out.parent().unwrap_or(out);
    let began = Instant::now();
    while began.elapsed() < COPY_LIMIT {
        let mut file =
            tempfile::tempfile_in(directory).map_err(file_error("write to", directory))?;
        let mut live = Store::open(store)?;
        let size = std::io::copy(&mut live.file, &mut file).map_err(file_error("copy", store))?;
        if Store::open(store)?.transaction == live.transaction {
            return save_entries(&Store { file, size, ..live }, out);
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(None)
}

/// Lists the digests of a store's values.
#[doc(hidden)]
pub fn list_store(store: &Path) -> Result<DigestList> {
    read_store(store, DigestList::collect)
}

/// Passes the digests of a store's values to `read`, and keeps none in memory.
pub(crate) fn read_store<T, E: From<StorageError>>(
    store: &Path,
    read: impl FnOnce(&mut dyn DigestSource) -> Result<T, E>,
) -> Result<T, E> {
    read(&mut Store::open(store)?.bucket(DATA)?)
}

/// The last Raft index in a store.
#[derive(Message)]
pub(super) struct IndexValue {
    #[prost(uint64, tag = "1")]
    pub term: u64,
    #[prost(uint64, tag = "2")]
    pub index: u64,
}

/// The members that a store knows.
#[derive(Message)]
pub(super) struct ConfigurationValue {
    #[prost(uint64, tag = "1")]
    pub index: u64,
    #[prost(message, repeated, tag = "2")]
    pub servers: Vec<Server>,
}

/// A member. Without its first field it is a voter.
#[derive(Message)]
pub(super) struct Server {
    #[prost(string, tag = "2")]
    pub id: String,
    #[prost(string, tag = "3")]
    pub address: String,
}

/// An open file of pages.
struct Store {
    file: File,
    path: PathBuf,
    /// The length of the file.
    size: u64,
    page_size: u64,
    /// The page at the root of the tree.
    root: u64,
    /// The id of the last complete transaction.
    transaction: u64,
}

/// An element of a leaf.
struct Element<'page> {
    flags: u64,
    key: &'page [u8],
    value: &'page [u8],
}

impl Store {
    /// Opens the store as its last complete transaction left it.
    fn open(path: &Path) -> Result<Self> {
        let file = File::open(path).map_err(file_error("open", path))?;
        let mut store = Self {
            size: file.metadata().map_err(file_error("examine", path))?.len(),
            file,
            path: path.to_owned(),
            page_size: 0,
            root: 0,
            transaction: 0,
        };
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

    fn damaged(&self, part: &'static str) -> StorageError {
        let path = self.path.clone();
        StorageError::RaftStore { path, part }
    }

    /// Reads a page with those that continue it.
    fn page(&self, id: u64) -> Result<Vec<u8>> {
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
        match number(&first, 12, 4).unwrap_or_default() {
            0 => Ok(first),
            more => read(more + 1),
        }
    }

    /// Returns the elements of a bucket; none if it does not exist.
    fn bucket(&self, name: &[u8]) -> Result<Elements<'_>> {
        let start = |page| Elements {
            store: self,
            pages: vec![(page, 0)],
        };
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
}

/// The elements of a bucket in the order of their keys.
struct Elements<'store> {
    store: &'store Store,
    /// The pages from the root to the current leaf, each with its next element.
    pages: Vec<(Vec<u8>, usize)>,
}

impl Elements<'_> {
    fn next(&mut self) -> Result<Option<Element<'_>>> {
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
        Ok(Some(element.ok_or_else(|| self.store.damaged("a leaf"))?))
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
fn number(bytes: &[u8], at: usize, length: usize) -> Option<u64> {
    let bytes = bytes.get(at..at.checked_add(length)?)?;
    let mut word = [0; 8];
    word[..length].copy_from_slice(bytes);
    Some(u64::from_le_bytes(word))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::SnapshotReader;

    const PAGE: usize = 4096;

    type Saved = (SavedStore, Vec<(String, usize)>);

    /// Returns a page with these elements: flags (or a child for a branch), key and value.
    fn page(kind: u64, elements: &[(u64, &[u8], &[u8])]) -> Vec<u8> {
        let (mut head, mut body) = (vec![0; 8], Vec::new());
        head.extend(u16::try_from(kind).unwrap().to_le_bytes());
        head.extend(u16::try_from(elements.len()).unwrap().to_le_bytes());
        head.extend([0; 4]);
        for (index, (word, key, value)) in elements.iter().enumerate() {
            let behind = HEADER * (elements.len() - index) + body.len();
            let number = |it: usize| u32::try_from(it).unwrap().to_le_bytes();
            if kind == BRANCH {
                head.extend([number(behind), number(key.len())].concat());
                head.extend(word.to_le_bytes());
            } else {
                head.extend(number(usize::try_from(*word).unwrap()));
                head.extend([number(behind), number(key.len()), number(value.len())].concat());
            }
            body.extend([*key, *value].concat());
        }
        let mut page = [head, body].concat();
        let more = page.len().div_ceil(PAGE) - 1;
        page[12..16].copy_from_slice(&u32::try_from(more).unwrap().to_le_bytes());
        page
    }

    fn meta(transaction: u64, root: u64) -> Vec<u8> {
        let page_size = PAGE as u64;
        let numbers = [MAGIC | VERSION << 32, page_size, root, 0, 0, 9, transaction];
        let mut meta: Vec<u8> = numbers.iter().flat_map(|it| it.to_le_bytes()).collect();
        let sum = checksum(&meta);
        meta.extend(sum.to_le_bytes());
        [vec![0; HEADER], meta].concat()
    }

    /// A store with a value of three pages behind a branch, and its index in an inline bucket.
    fn store() -> Vec<u8> {
        let bucket = |root: u64| [root.to_le_bytes(), [0; 8]].concat();
        let members = b"\x08\x01\x12\x07\x12\x01a\x1a\x02:1\x12\x03\x12\x01b";
        let index = [0x08, 2, 0x10, 0x80, 0x01];
        let index = page(LEAF, &[(0, MEMBERS, members), (0, LAST_INDEX, &index)]);
        let config = [bucket(0), index].concat();
        let pages = [
            (0, meta(6, 8)),
            (1, meta(7, 2)),
            (
                2,
                page(
                    LEAF,
                    &[(BUCKET, CONFIG, &config), (BUCKET, DATA, &bucket(3))],
                ),
            ),
            (3, page(BRANCH, &[(4, b"a", b""), (7, b"c", b"")])),
            (4, page(LEAF, &[(0, b"a", b"1"), (0, b"b", &[7; 2 * PAGE])])),
            (7, page(LEAF, &[(0, b"c", b"")])),
            (8, page(LEAF, &[])),
        ];
        let mut file = vec![0; 9 * PAGE];
        for (id, page) in pages {
            file[id * PAGE..][..page.len()].copy_from_slice(&page);
        }
        file
    }

    /// Saves a store, and returns the keys in the snapshot with the sizes of their values.
    fn save(file: &[u8]) -> Result<Option<Saved>> {
        let directory = tempfile::tempdir().unwrap();
        let [store, out] = ["vault.db", "out.snap"].map(|name| directory.path().join(name));
        std::fs::write(&store, file).unwrap();
        let Some(saved) = save_store(&store, &out)? else {
            return Ok(None);
        };
        let mut found = Vec::new();
        let each = |key: &str, value: &[u8]| {
            found.push((key.to_owned(), value.len()));
            Ok(())
        };
        let meta = SnapshotReader::open(&out)?.for_each(each)?;
        assert!(meta.is_of_store() && meta.index == saved.index);
        Ok(Some((saved, found)))
    }

    #[test]
    fn last_transaction_of_a_store_is_saved() {
        let (saved, found) = save(&store()).unwrap().unwrap();
        let expected = SavedStore {
            index: 128,
            entries: 3,
            members: vec!["a".to_owned(), "b".to_owned()],
        };
        assert_eq!(saved, expected);
        assert_eq!(
            found,
            [("a", 1), ("b", 2 * PAGE), ("c", 0)].map(|(key, it)| (key.to_owned(), it))
        );
        // The transaction before it was the first one, without any bucket.
        let mut first = store();
        first[PAGE + HEADER] ^= 1;
        assert_eq!(save(&first).unwrap(), None);
    }

    proptest::proptest! {
        #[test]
        fn any_damaged_store_is_an_error_or_a_whole_snapshot(id in 0..9_usize, at in 0..120_usize, byte: u8) {
            let mut damaged = store();
            damaged[id * PAGE + at] = byte;
            if let Ok(Some((saved, found))) = save(&damaged) {
                assert_eq!(saved.entries, found.len() as u64);
            }
        }
    }

    #[test]
    fn damaged_store_is_an_error() {
        assert!(save(&store()[..PAGE]).is_err());
        assert!(save(&store()[..5 * PAGE]).is_err());
        for at in [2 * PAGE + 8, 3 * PAGE + HEADER + 8, 4 * PAGE + 12] {
            let mut damaged = store();
            damaged[at] = 0xff;
            assert!(save(&damaged).is_err(), "{at}");
        }
    }
}
