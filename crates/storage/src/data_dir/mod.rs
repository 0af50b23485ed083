//! The data directory of file storage: one JSON file per entry, read from a directory or an
//! archive.

pub(super) mod archive;
mod chunk;
pub(super) mod copy;
mod entry;
mod from_raft;
mod layout;
mod members;
mod pack;
mod read;
mod select;
pub mod store_contents;
mod tarball;
#[cfg(test)]
mod tests;
mod types;
mod update;
mod walk;

pub use archive::has_checksum;
pub use copy::DataCopy;
pub use entry::{decode, encode, is_foreign_lock};
pub use from_raft::archive_changes;
pub use layout::{STORES, find_stray_directory, find_stray_file, is_raft_directory};
pub use pack::{append_file, archive_directory, archive_files, hash_directory};
pub(crate) use read::add_child_namespace;
pub use read::{create_manifest, entries, read};
pub use types::{DataSource, DataSummary, Entry, ReadOptions, SkipReason, Skipped, SourceState};
pub use update::{find_stale_files, join_archives, merge_archives};
