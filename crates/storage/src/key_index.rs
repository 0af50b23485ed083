//! A compact, sortable index of keys.

use std::cmp::Ordering;

use super::error::{Result, StorageError};
use super::key::split;

/// Keys from which an index reserves [`MAPPED`] bytes for each large buffer.
const LONG: usize = 1 << 13;
/// glibc returns a buffer of this size to the system, and keeps smaller ones for each thread. What
/// is only reserved takes no memory.
const MAPPED: usize = 32 << 20;

/// Keys with a payload each, in two buffers: directories, which neighbours share, and last
/// segments.
///
/// A key takes 12 bytes of index besides its text. A KV v2 key has about 150 bytes, 90 of them in
/// its directory.
#[derive(Debug, Clone)]
pub struct KeyIndex<T> {
    directories: String,
    /// Start of each directory in `directories`; its end is the next one's start.
    starts: Vec<u32>,
    names: String,
    rows: Vec<Row<T>>,
    sorted: bool,
}

#[derive(Debug, Clone, Copy)]
struct Row<T> {
    directory: u32,
    name: u32,
    /// At most 32,768, see [`super::key::MAX_KEY_BYTES`].
    length: u16,
    payload: T,
}

impl<T> Default for KeyIndex<T> {
    fn default() -> Self {
        Self {
            directories: String::new(),
            starts: Vec::new(),
            names: String::new(),
            rows: Vec::new(),
            sorted: true,
        }
    }
}

impl<T: Copy> KeyIndex<T> {
    /// Number of keys.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// True if there is no key.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// True if the keys were added in ascending order.
    pub(crate) fn is_sorted(&self) -> bool {
        self.sorted
    }

    /// Adds a key. Call [`sort`](Self::sort) after the last one.
    pub fn push(&mut self, key: &str, payload: T) -> Result<()> {
        if self.rows.len() == LONG {
            // Without the address space, the buffers grow as usual.
            let _ = self.rows.try_reserve(MAPPED / size_of::<Row<T>>());
            let _ = self.names.try_reserve(MAPPED);
            let _ = self.directories.try_reserve(MAPPED);
        }
        let (directory, name) = split(key);
        if let Some(last) = self.rows.last() {
            self.sorted = self.sorted && compare(self.parts(last), (directory, name)).is_lt();
        }
        let last = self.starts.len();
        if last == 0 || self.directory(last - 1) != directory {
            self.starts.push(narrow(self.directories.len())?);
            self.directories.push_str(directory);
        }
        let row = Row {
            directory: narrow(self.starts.len() - 1)?,
            name: narrow(self.names.len())?,
            length: u16::try_from(name.len()).map_err(|_| StorageError::TooManyKeys)?,
            payload,
        };
        narrow(self.names.len() + name.len())?;
        self.names.push_str(name);
        self.rows.push(row);
        Ok(())
    }

    /// Sorts by the bytes of the keys; fails if a key occurs twice.
    pub fn sort(&mut self) -> Result<()> {
        if self.sorted {
            return Ok(());
        }
        let mut rows = std::mem::take(&mut self.rows);
        rows.sort_unstable_by(|a, b| compare(self.parts(a), self.parts(b)));
        self.rows = rows;
        for pair in self.rows.windows(2) {
            let (directory, name) = self.parts(&pair[0]);
            if (directory, name) == self.parts(&pair[1]) {
                let key = format!("{directory}{name}");
                return Err(StorageError::Duplicate { key });
            }
        }
        self.sorted = true;
        Ok(())
    }

    /// Stores the key at `index` in `into` and returns its payload.
    pub fn at(&self, index: usize, into: &mut String) -> Option<T> {
        let row = self.rows.get(index)?;
        let (directory, name) = self.parts(row);
        into.clear();
        into.push_str(directory);
        into.push_str(name);
        Some(row.payload)
    }

    /// Iterates over the keys.
    pub fn keys(&self) -> impl Iterator<Item = String> {
        self.rows
            .iter()
            .map(|row| <[&str; 2]>::from(self.parts(row)).concat())
    }

    /// Returns the payload of `key` in a sorted index.
    pub fn get(&self, key: &str) -> Option<T> {
        self.find_from(0, key).map(|(_, payload)| payload)
    }

    /// Returns the position and the payload of `key` in a sorted index. It tries `likely` first.
    pub(crate) fn find_from(&self, likely: usize, key: &str) -> Option<(usize, T)> {
        let key = split(key);
        if let Some(row) = self.rows.get(likely).filter(|it| self.parts(it) == key) {
            return Some((likely, row.payload));
        }
        let order = |row| compare(self.parts(row), key);
        let found = self.rows.binary_search_by(order);
        found.ok().map(|index| (index, self.rows[index].payload))
    }

    fn parts(&self, row: &Row<T>) -> (&str, &str) {
        let start = row.name as usize;
        let name = &self.names[start..start + row.length as usize];
        (self.directory(row.directory as usize), name)
    }

    fn directory(&self, index: usize) -> &str {
        let start = self.starts[index] as usize;
        let end = self.starts.get(index + 1).map(|end| *end as usize);
        &self.directories[start..end.unwrap_or(self.directories.len())]
    }
}

/// Compares two keys, each given as directory and last segment.
fn compare(a: (&str, &str), b: (&str, &str)) -> Ordering {
    if a.0 == b.0 {
        return a.1.as_bytes().cmp(b.1.as_bytes());
    }
    a.0.bytes()
        .chain(a.1.bytes())
        .cmp(b.0.bytes().chain(b.1.bytes()))
}

fn narrow(length: usize) -> Result<u32> {
    u32::try_from(length).map_err(|_| StorageError::TooManyKeys)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_index_sorts_and_finds_whole_keys() {
        let mut keys = KeyIndex::default();
        let words = ["b/c", "a/x", "a!", "a", "a/b/c", "b"];
        for (number, word) in words.iter().enumerate() {
            keys.push(word, number).unwrap();
        }
        keys.sort().unwrap();
        let mut expected = words;
        expected.sort_unstable();
        let mut key = String::new();
        for (index, word) in expected.iter().enumerate() {
            let payload = keys.at(index, &mut key).unwrap();
            assert_eq!((key.as_str(), words[payload]), (*word, *word));
            assert_eq!(keys.get(word), Some(payload));
        }
        assert_eq!(keys.get("a/"), None);
    }

    #[test]
    fn repeated_key_is_refused_by_name() {
        let mut keys = KeyIndex::default();
        for key in ["b", "a/x", "b"] {
            keys.push(key, ()).unwrap();
        }
        let error = keys.sort().unwrap_err();
        assert_eq!(error.to_string(), "the key b occurs twice");
    }
}
