//! Compares two sorted lists of entries.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::io::Read;

use serde::Serialize;

use super::reader::SnapshotReader;
use crate::bounded::TruncatedList;
use crate::digests::{Digest, DigestSource};
use crate::error::Result;

/// The digests of a snapshot's values. The snapshot is verified only when read to its end.
#[derive(Debug)]
pub struct SnapshotDigests<R: Read>(pub SnapshotReader<R>);

impl<R: Read> DigestSource for SnapshotDigests<R> {
    fn next_digest(&mut self, into: &mut String) -> Result<Option<Digest>> {
        Ok(self.0.next_entry()?.map(|(key, value)| {
            into.clear();
            into.push_str(key);
            Digest::of(value)
        }))
    }
}

/// The differences between two lists of entries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Diff {
    /// Keys with equal values.
    pub identical: u64,
    /// Keys with different values.
    pub changed: TruncatedList<String>,
    /// Keys in the left list only.
    pub only_left: TruncatedList<String>,
    /// Keys in the right list only.
    pub only_right: TruncatedList<String>,
}

impl Diff {
    /// Returns the list for a key with these digests, or counts it as identical.
    pub fn choose_list(
        &mut self,
        left: Option<Digest>,
        right: Option<Digest>,
    ) -> Option<&mut TruncatedList<String>> {
        self.identical += u64::from(left == right);
        match (left, right) {
            (Some(_), None) => Some(&mut self.only_left),
            (None, Some(_)) => Some(&mut self.only_right),
            _ => (left != right).then_some(&mut self.changed),
        }
    }

    /// True if there is no difference.
    pub fn is_empty(&self) -> bool {
        self.changed.is_empty() && self.only_left.is_empty() && self.only_right.is_empty()
    }
}

/// Compares two sorted lists of entries and reads each to its end.
///
/// The lists may be snapshots ([`SnapshotDigests`]), the values of a data directory
/// ([`entries`](crate::data_dir::entries)), or a stored list
/// ([`DigestReader`](crate::DigestReader)).
pub fn diff_entries(left: &mut dyn DigestSource, right: &mut dyn DigestSource) -> Result<Diff> {
    let mut found = Diff::default();
    merge_digests(left, right, &mut |key, left, right| {
        if let Some(list) = found.choose_list(left, right) {
            list.push(key.to_owned());
        }
    })?;
    Ok(found)
}

/// Returns the keys whose values differ between two sorted lists, and the number of equal ones.
///
/// Both lists are read to their end.
pub fn differing_keys(
    left: &mut dyn DigestSource,
    right: &mut dyn DigestSource,
) -> Result<(BTreeSet<String>, u64)> {
    let (mut differing, mut equal) = (BTreeSet::new(), 0);
    merge_digests(left, right, &mut |key, left, right| {
        if left == right {
            equal += 1;
        } else {
            differing.insert(key.to_owned());
        }
    })?;
    Ok((differing, equal))
}

/// Receives a key with its digest on the left and on the right.
type EachPair<'a> = dyn FnMut(&str, Option<Digest>, Option<Digest>) + 'a;

/// Calls `each` once for every key of either list, in ascending order.
pub fn merge_digests(
    left: &mut dyn DigestSource,
    right: &mut dyn DigestSource,
    each: &mut EachPair<'_>,
) -> Result<()> {
    let (mut left_key, mut right_key) = (String::new(), String::new());
    let mut left_now = left.next_digest(&mut left_key)?;
    let mut right_now = right.next_digest(&mut right_key)?;
    loop {
        let order = match (left_now, right_now) {
            (None, None) => return Ok(()),
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some(_), Some(_)) => left_key.cmp(&right_key),
        };
        match order {
            Ordering::Less => each(&left_key, left_now, None),
            Ordering::Greater => each(&right_key, None, right_now),
            Ordering::Equal => each(&left_key, left_now, right_now),
        }
        if order != Ordering::Greater {
            left_now = left.next_digest(&mut left_key)?;
        }
        if order != Ordering::Less {
            right_now = right.next_digest(&mut right_key)?;
        }
    }
}
