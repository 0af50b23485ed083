//! Reads the entries of a Raft server from its store, the file `vault.db`. The server must not
//! write meanwhile.
//!
//! Source: `physical/raft/fsm.go` of OpenBao, which keeps the entries in the bucket `data`.

use std::collections::BTreeMap;
use std::collections::btree_map::Range;
use std::iter::Peekable;
use std::path::Path;
use std::time::{Duration, Instant};

use prost::Message;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::barrier::offline::EntryEdits;
use super::bolt::{Elements, Store};
use super::digests::{DigestList, DigestSource};
use super::error::{Result, StorageError};
use super::snapshot::{Meta, entry_length, pack};
use baoctl_core::files::{PrivateFile, file_error};
use baoctl_core::model::parse_version;

pub(super) const DATA: &[u8] = b"data";
pub(super) const CONFIG: &[u8] = b"config";
/// The entries of `config` with the last Raft index that is in the store, and with the members.
pub(super) const LAST_INDEX: &[u8] = b"latest_indexes";
pub(super) const MEMBERS: &[u8] = b"latest_config";

/// The entry with the cluster's id. A server writes it once.
pub const CLUSTER: &str = "core/cluster/local/info";
/// Each version that leads adds an entry with its name here.
const VERSIONS: &[u8] = b"core/versions/";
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

pub(super) fn save_entries(store: &Store, out: &Path) -> Result<Option<SavedStore>> {
    let (applied, peers) = read_position(store)?;
    save_edited(store, &EntryEdits::new(), applied.index, &peers, out)
}

/// Saves a store in which entries are added, replaced or removed, as a snapshot with this index and these peers.
pub(super) fn save_edited(
    store: &Store,
    edits: &EntryEdits,
    index: u64,
    peers: &[Server],
    out: &Path,
) -> Result<Option<SavedStore>> {
    let (mut entries, mut size) = (0, 0);
    let mut all = EditedEntries::new(store, edits, "")?;
    while all.pass_next(&mut |key, value| size += entry_length(key.len(), value.len()) as u64)? {
        entries += 1;
    }
    if entries == 0 {
        return Ok(None);
    }
    let members = read_position(store)?
        .1
        .into_iter()
        .map(|it| it.id)
        .collect();
    let mut all = EditedEntries::new(store, edits, "")?;
    let (mut file, mut meta) = (PrivateFile::create(out)?, Meta::of_store(index, size));
    if !peers.is_empty() {
        let convert = |it: &Server| super::snapshot::Server {
            suffrage: it.suffrage,
            id: it.id.clone(),
            address: it.address.clone(),
        };
        meta.configuration.servers = Some(peers.iter().map(convert).collect());
    }
    pack(&mut file, out, &meta, |put| all.pass_next(put))?;
    file.publish()?;
    Ok(Some(SavedStore {
        index,
        entries,
        members,
    }))
}

/// Returns the last Raft index in a store, and the members that it knows.
pub(super) fn read_position(store: &Store) -> Result<(IndexValue, Vec<Server>)> {
    let read = |key| store.get(CONFIG, key).map(Option::unwrap_or_default);
    let index = IndexValue::decode(&*read(LAST_INDEX)?);
    let members = ConfigurationValue::decode(&*read(MEMBERS)?);
    Ok((
        index.map_err(|_| store.damaged("its index"))?,
        members.map_err(|_| store.damaged("its members"))?.servers,
    ))
}

/// The entries of a store with edits, in the order of their keys.
pub(super) struct EditedEntries<'a> {
    store: &'a Store,
    stored: Elements<'a>,
    /// The stored entry that is read, and comes after an edit.
    held: Option<(String, Vec<u8>)>,
    edits: Peekable<Range<'a, String, Option<Vec<u8>>>>,
}

impl<'a> EditedEntries<'a> {
    /// Begins at this key, or at the next one.
    pub(super) fn new(store: &'a Store, edits: &'a EntryEdits, from: &str) -> Result<Self> {
        Ok(Self {
            store,
            stored: store.seek(DATA, from.as_bytes())?,
            held: None,
            edits: edits.range(from.to_owned()..).peekable(),
        })
    }

    /// Passes the next entry to `put`. Returns false at the end.
    pub(super) fn pass_next(&mut self, put: &mut dyn FnMut(&str, &[u8])) -> Result<bool> {
        loop {
            if self.held.is_none()
                && let Some(entry) = self.stored.next()?
            {
                let key = str::from_utf8(entry.key).map_err(|_| self.store.damaged("a key"))?;
                if self.edits.peek().is_none_or(|it| it.0.as_str() > key) {
                    put(key, entry.value);
                    return Ok(true);
                }
                self.held = Some((key.to_owned(), entry.value.to_vec()));
            }
            let held = self.held.as_ref();
            let edit = self
                .edits
                .next_if(|it| held.is_none_or(|held| *it.0 <= held.0));
            let Some((key, value)) = edit else {
                return Ok(self.held.take().map(|it| put(&it.0, &it.1)).is_some());
            };
            self.held.take_if(|it| it.0 == *key);
            if let Some(value) = value {
                put(key, value);
                return Ok(true);
            }
        }
    }
}

/// The few entries that say whose data a store has. Reading them needs no key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StoreLabel {
    /// A digest that only the stores and snapshots of one cluster share.
    pub identity: String,
    /// The cluster address of each peer, by its id.
    pub addresses: BTreeMap<String, String>,
    /// The newest version of OpenBao that has led on this data.
    pub version: String,
    /// The term and the index of the last entry that it has applied.
    pub term: u64,
    pub index: u64,
}

impl StoreLabel {
    /// Reads that of a store; `None` if its server was never initialised.
    pub fn read(store: &Path) -> Result<Option<Self>> {
        let store = Store::open(store)?;
        let Some(cluster) = store.get(DATA, CLUSTER.as_bytes())? else {
            return Ok(None);
        };
        let (mut entries, mut version) = (store.seek(DATA, VERSIONS)?, String::new());
        while let Some(name) = entries.next()?.and_then(|it| it.key.strip_prefix(VERSIONS)) {
            let name = String::from_utf8_lossy(name);
            // HashiCorp Vault has its own numbers.
            if !name.starts_with("1.") && parse_version(&name) > parse_version(&version) {
                version = name.into_owned();
            }
        }
        let (IndexValue { term, index }, peers) = read_position(&store)?;
        Ok(Some(Self {
            identity: Self::identify(&cluster),
            addresses: peers.into_iter().map(|it| (it.id, it.address)).collect(),
            version,
            term,
            index,
        }))
    }

    /// Returns the identity of data that has this value as [`CLUSTER`].
    pub fn identify(value: &[u8]) -> String {
        hex::encode(&Sha256::digest(value)[..8])
    }
}

/// Returns the number of the last transaction of a store or a log. Each write raises it.
pub fn read_transaction(file: &Path) -> Option<u64> {
    Store::open(file).ok().map(|it| it.transaction)
}

/// Saves the store of a running server in the same way. `None` also if it wrote during each copy.
///
/// A transaction overwrites no page of the one before it. So a copy is whole if none ended meanwhile.
pub fn save_running_store(store: &Path, out: &Path) -> Result<Option<SavedStore>> {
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
pub fn list_store(store: &Path) -> Result<DigestList> {
    read_store(store, DigestList::collect)
}

/// Passes the digests of a store's values to `read`, and keeps none in memory.
pub fn read_store<T, E: From<StorageError>>(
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

/// A member.
#[derive(Message, Clone, PartialEq, Eq)]
pub(super) struct Server {
    /// 0 for a voter.
    #[prost(uint64, tag = "1")]
    pub suffrage: u64,
    #[prost(string, tag = "2")]
    pub id: String,
    #[prost(string, tag = "3")]
    pub address: String,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bolt::{BRANCH, BUCKET, HEADER, LEAF, MAGIC, VERSION, checksum};
    use crate::{SnapshotReader, StoreVoter, write_recovered_store};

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
            file[id * PAGE..][..8].copy_from_slice(&(id as u64).to_le_bytes());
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
    fn saved_store_that_is_damaged_later_is_not_recovered() {
        let directory = tempfile::tempdir().unwrap();
        let [old, saved, new] = ["old", "saved", "new"].map(|it| directory.path().join(it));
        std::fs::write(&old, store()).unwrap();
        save_store(&old, &saved).unwrap();
        let recover = || {
            let (id, address) = ("a".to_owned(), "a:1".to_owned());
            write_recovered_store(
                &saved,
                EntryEdits::new(),
                None,
                (StoreVoter { id, address }, 9),
                &new,
            )
        };
        recover().unwrap();
        let mut bytes = std::fs::read(&saved).unwrap();
        assert_eq!(std::mem::replace(&mut bytes[PAGE], 6), 7);
        std::fs::write(&saved, bytes).unwrap();
        assert!(recover().is_err());
    }

    #[test]
    fn damaged_store_is_an_error() {
        assert!(save(&store()[..PAGE]).is_err());
        assert!(save(&store()[..5 * PAGE]).is_err());
        let mut zeroed = store();
        zeroed[7 * PAGE..8 * PAGE].fill(0);
        assert!(save(&zeroed).is_err());
        for at in [2 * PAGE + 8, 3 * PAGE + HEADER + 8, 4 * PAGE + 12] {
            let mut damaged = store();
            damaged[at] = 0xff;
            assert!(save(&damaged).is_err(), "{at}");
        }
    }
}
