//! Reads and writes OpenBao's storage formats as streams, independent of their location.
//!
//! - [`data_dir`]: the data directory of file storage, or an archive of it
//! - [`digests`]: lists of key, length and SHA-256, in memory or streamed
//! - [`snapshot`]: Raft snapshots, read with full verification, written, inspected and compared
//! - `input`: finds one of those, or a Raft store, in what an operator names
//! - [`barrier`]: decrypts data keys and entries with the unseal shares
//! - [`shamir`]: combines and splits these shares
//! - [`convert`]: data directory to snapshot, and snapshot to snapshot
//! - [`raft_store`]: the store of a stopped Raft server to snapshot
//! - [`live_store`]: the entries of a running one
//! - `replay`: the same with the writes that only its log has
//! - `store_writer`: snapshot to such a store
//! - [`staged`]: such a store from live data, finished with what has changed since
//! - [`parity`]: compares the converted source with a snapshot of the new cluster
//!
//! All functions block; call them on a thread of their own. To cancel one, let its
//! [`std::io::Read`] return an error.
//!
//! It may use `core`. It knows no server and no platform.

pub mod barrier;
mod bolt;
pub mod bounded;
pub mod changes;
pub mod convert;
pub mod data_dir;
pub mod digests;
mod error;
mod external_sort;
pub mod input;
pub mod key;
mod key_index;
pub mod live_store;
pub mod parity;
mod raft_log;
pub mod raft_store;
mod raft_tls;
mod replay;
pub mod shamir;
pub mod snapshot;
pub mod staged;
mod store_writer;
#[cfg(test)]
mod testing;

pub use bounded::TruncatedList;
pub use convert::{
    AUDIT_TABLES, Conversion, ConvertOptions, EntryFilter, PLUGIN_CATALOG, convert_data,
    rewrite_snapshot,
};
pub use data_dir::{
    DataCopy, DataSource, DataSummary, ReadOptions, SkipReason, Skipped, SourceState,
    create_manifest,
};
pub use digests::{Digest, DigestList, DigestReader, DigestSource};
pub use error::{DataFileProblem, Result, StorageError, StorageError as Error};
pub use parity::{Parity, ParityOptions, parity};
pub use raft_log::{find_index_beyond, has_log_entries, is_damaged_log};
pub use raft_store::{SavedStore, StoreLabel, save_store};
pub use raft_tls::make_raft_tls;
pub use replay::save_replayed_store;
pub use snapshot::{
    Diff, Inspection, SnapshotDigests, SnapshotReader, Verified, diff_entries, inspect,
    read_raft_tls, verify,
};
pub use store_writer::{STORE_HEAD, StoreVoter, write_edited_store, write_recovered_store};

/// Waits for a thread, and passes its panic on.
fn join<T>(thread: std::thread::ScopedJoinHandle<'_, T>) -> T {
    let ended = thread.join();
    ended.unwrap_or_else(|it| std::panic::resume_unwind(it))
}
