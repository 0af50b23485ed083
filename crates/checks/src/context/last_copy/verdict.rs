//! Decides whether what stays has all writes of a copy.

use std::path::PathBuf;

use uuid::Uuid;

use super::{CopyContents, find_run_of};
use crate::context::Result;
use baoctl_storage::key::is_of_clients;

/// How today's data is related to a copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Descent {
    /// The cluster has continued from it, or from a store that was ahead. Raft indexes say which is newer.
    Earlier,
    /// The same, but a later command has accounted for its writes, and has started the index again.
    Settled,
    /// It is of this run, and the target may have continued without its writes.
    Branch(Uuid),
}

/// The data that stays.
#[derive(Debug, Default)]
pub struct Remaining {
    /// Each copy, with the run that has saved it of the stores that it moved aside.
    copies: Vec<(CopyContents, Option<Uuid>)>,
    /// True if the data that the run began with stays where it cannot be read from here.
    pub has_unread_source: bool,
}

impl Remaining {
    /// Reads these files. One that cannot be read does not count.
    pub fn read(files: &[PathBuf]) -> Self {
        let read = |it: &PathBuf| Some((CopyContents::read_now(it).ok()?, find_run_of(it)));
        Self {
            copies: files.iter().filter_map(read).collect(),
            has_unread_source: false,
        }
    }

    pub fn add(&mut self, copy: CopyContents, saved_by: Option<Uuid>) {
        self.copies.push((copy, saved_by));
    }

    /// True if no acknowledged write goes with this copy.
    pub fn covers(&self, copy: &CopyContents, descent: Descent) -> Result<bool> {
        let has_no_own_writes = descent == Descent::Settled || !copy.has_led();
        if !copy.has_data() || has_no_own_writes && self.has_unread_source {
            return Ok(true);
        }
        for (other, saved_by) in &self.copies {
            let has_same_past = other.has_led()
                && match descent {
                    Descent::Branch(run) => *saved_by == Some(run),
                    Descent::Earlier | Descent::Settled => true,
                };
            if copy.is_of_same_cluster(other)
                && (has_no_own_writes
                    || has_same_past && copy.index <= other.index
                    || copy.count_beyond(other, is_of_clients)? == 0)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::sealed_source::CLUSTER;
    use baoctl_storage::Digest;

    const RUN: Uuid = Uuid::from_u128(1);

    /// Returns a copy of a cluster with these secrets. It has led unless its index is 0.
    fn copy(cluster: &str, index: u64, secrets: &[&str]) -> CopyContents {
        let mut copy = CopyContents::default();
        let mut add = |key: &str, value: &str| {
            let digest = Digest::of(value.as_bytes());
            copy.entries.push(key, digest).unwrap();
        };
        add(CLUSTER, cluster);
        if index > 0 {
            add("core/lock", &index.to_string());
        }
        for name in secrets {
            add(&format!("logical/app/{name}"), name);
        }
        add("sys/policy/default", cluster);
        CopyContents { index, ..copy }
    }

    fn covers(stays: CopyContents, goes: &CopyContents, descent: Descent) -> bool {
        let mut remaining = Remaining::default();
        remaining.add(stays, None);
        remaining.covers(goes, descent).unwrap()
    }

    #[test]
    fn earlier_state_goes_only_for_a_cluster_that_is_ahead_or_has_its_entries() {
        let goes = copy("a", 50, &["one", "two"]);
        assert!(covers(copy("a", 60, &["one"]), &goes, Descent::Earlier));
        assert!(!covers(copy("a", 40, &["one"]), &goes, Descent::Earlier));
        assert!(covers(copy("a", 40, &["one"]), &goes, Descent::Settled));
        let restored = copy("a", 40, &["one", "three", "two"]);
        assert!(covers(restored, &goes, Descent::Earlier));
    }

    #[test]
    fn index_says_nothing_of_a_branch_but_against_the_file_of_its_run() {
        let (goes, branch) = (copy("a", 50, &["one", "two"]), Descent::Branch(RUN));
        assert!(!covers(copy("a", 900, &["one"]), &goes, branch));
        assert!(covers(copy("a", 9, &[]), &copy("a", 0, &["one"]), branch));
        let mut remaining = Remaining::default();
        remaining.add(copy("a", 49, &["one"]), Some(RUN));
        assert!(!remaining.covers(&goes, branch).unwrap());
        remaining.add(copy("a", 51, &["one"]), Some(RUN));
        assert!(remaining.covers(&goes, branch).unwrap());
    }

    #[test]
    fn nothing_with_data_goes_for_another_cluster_or_for_none() {
        for descent in [Descent::Earlier, Descent::Settled, Descent::Branch(RUN)] {
            for goes in [copy("a", 0, &["one"]), copy("a", 50, &["one"])] {
                assert!(!covers(copy("b", 900, &["one"]), &goes, descent));
                assert!(!Remaining::default().covers(&goes, descent).unwrap());
            }
            let only_initialised = copy("a", 50, &[]);
            let nothing = Remaining::default();
            assert!(nothing.covers(&only_initialised, descent).unwrap());
        }
    }
}
