//! Lists that count every item and keep only the first ones.

use serde::Serialize;

use super::key::MAX_ENTRY_BYTES;

/// The number of items that a [`TruncatedList`] keeps.
pub const KEPT: usize = 50;

/// Counts all items and keeps the first [`KEPT`], for reports of any length.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct TruncatedList<T> {
    /// Number of items.
    pub total: u64,
    /// The first items, in their original order.
    pub first: Vec<T>,
}

impl<T> Default for TruncatedList<T> {
    fn default() -> Self {
        Self {
            total: 0,
            first: Vec::new(),
        }
    }
}

impl<T> TruncatedList<T> {
    /// Counts an item and keeps it if there is room.
    pub fn push(&mut self, item: T) {
        self.total += 1;
        if self.first.len() < KEPT {
            self.first.push(item);
        }
    }

    /// True if no item was counted.
    pub fn is_empty(&self) -> bool {
        self.total == 0
    }
}

/// A key and the length of its value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct KeySize {
    /// The storage key.
    pub key: String,
    /// Length of the value in bytes.
    pub bytes: u64,
}

impl TruncatedList<KeySize> {
    /// Adds an entry that is larger than [`MAX_ENTRY_BYTES`].
    pub(crate) fn add_oversized(&mut self, key: &str, bytes: u64) {
        if bytes > MAX_ENTRY_BYTES {
            let key = key.to_owned();
            self.push(KeySize { key, bytes });
        }
    }
}
