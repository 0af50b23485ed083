//! Raft snapshots: a gzip of a USTAR tar with `meta.json`, `state.bin`, `SHA256SUMS` and, if a
//! server saved it, `SHA256SUMS.sealed`.
//!
//! Sources: `helper/snapshot` of OpenBao's fork of the Raft library for the archive,
//! `physical/raft/fsm.go` for `state.bin`. Its messages `{1: key, 2: value}` (`StorageEntry`) each
//! follow their length as a varint, in ascending order of the keys.

mod compare;
mod inspect;
mod members;
mod meta;
mod reader;
mod state;
#[cfg(test)]
mod tests;
mod writer;

pub use compare::{Diff, SnapshotDigests, diff_entries, differing_keys, merge_digests};
pub(crate) use inspect::prefix_of;
pub use inspect::{Inspection, PrefixCount, RAFT_TLS, Verified, inspect, read_raft_tls, verify};
pub use meta::{Meta, Server};
pub use reader::SnapshotReader;
pub(crate) use state::entry_length;
pub use writer::Written;
pub(crate) use writer::{Put, pack, write};
