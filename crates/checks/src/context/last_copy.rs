//! The guard before a store, a key or a copy is replaced or removed.
//!
//! It judges what is on the disks, whatever a journal says: that may be older, or lost. Entries are
//! compared as ciphertext, so it needs no key. A journal adds only what no disk shows: the flag by
//! which the operator gave writes up.

mod newer;
mod verdict;

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

pub use self::newer::keep_newer_copies;
pub(crate) use self::newer::{NewerCopy, find_newer_file, list_newer_copies};
pub use self::verdict::{Descent, Remaining};
use super::sealed_source::CLUSTER;
use super::{CLUSTER_SNAPSHOT, Context, MEMBER_STORES, Result, blocking};
use baoctl_core::files::{EARLIER_RUNS, remove_file};
use baoctl_storage::key::is_of_clients;
use baoctl_storage::snapshot::merge_digests;
use baoctl_storage::{Digest, DigestList, SnapshotReader, StorageError};

/// The starts of the names of files that no command removes.
const LASTING: [&str; 3] = ["given-up-", "kept-", "other-cluster-"];
/// The ends of the keys that a server writes outside `core/` and `sys/token/` when it is initialised.
const INITIAL: [&str; 5] = [
    "sys/policy/default",
    "/casesensitivity",
    "/oidc_provider/assignment/allow_all",
    "/oidc_provider/provider/default",
    "/oidc_tokens/named_keys/default",
];

/// The entries of a store or a snapshot, as digests.
#[derive(Debug, Default)]
pub struct CopyContents {
    pub entries: DigestList,
    pub index: u64,
}

impl CopyContents {
    /// Reads a snapshot to its end, which verifies its checksums.
    pub fn read_now(snapshot: &Path) -> Result<Self> {
        let mut entries = DigestList::default();
        let each = |key: &str, value: &[u8]| entries.push(key, Digest::of(value));
        let index = SnapshotReader::open(snapshot)?.for_each(each)?.index;
        Ok(Self { entries, index })
    }

    pub async fn read(snapshot: &Path) -> Result<Self> {
        let snapshot = snapshot.to_owned();
        blocking(move || Self::read_now(&snapshot)).await
    }

    /// Saves the store in a directory of a member's volume to a file, and reads that.
    ///
    /// `None` if it has no store, or one that is empty or damaged. Any other failure is an error.
    pub async fn save_store(
        ctx: &Context,
        (member, directory): (&str, &str),
        to: &Path,
    ) -> Result<Option<Self>> {
        let meter = ctx.meter.as_ref();
        let saved = ctx.platform.save_moved_store(member, directory, to, meter);
        match saved.await {
            Ok(Some(saved)) => Ok(Some(Self {
                index: saved.index,
                ..Self::read(to).await?
            })),
            Ok(None) | Err(baoctl_platform::Error::Storage(StorageError::RaftStore { .. })) => {
                Ok(None)
            }
            Err(baoctl_platform::Error::Storage(StorageError::File(error)))
                if error.source.kind() == ErrorKind::NotFound
                    && error.path.ends_with("vault.db") =>
            {
                Ok(None)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Reads such a store, and keeps no file. Several members can be read at once.
    pub async fn read_store(ctx: &Context, member: &str, directory: &str) -> Result<Option<Self>> {
        let file = ctx.file(CLUSTER_SNAPSHOT).with_extension(member);
        let read = Self::save_store(ctx, (member, directory), &file).await;
        remove_file(&file)?;
        read
    }

    /// True if both have the data of one cluster. A server writes that entry once.
    pub fn is_of_same_cluster(&self, other: &Self) -> bool {
        self.entries.get(CLUSTER) == other.entries.get(CLUSTER)
    }

    /// True if a server on Raft has led on this data, and so may have taken writes.
    pub fn has_led(&self) -> bool {
        let mut keys = self.entries.keys();
        keys.any(|it| it == "core/lock" || it.starts_with("core/leader/"))
    }

    /// True if it has more than a cluster that was only initialised.
    pub fn has_data(&self) -> bool {
        let is_initial = |key: &str| {
            key.starts_with("sys/token/") || INITIAL.iter().any(|end| key.ends_with(end))
        };
        let mut keys = self.entries.keys();
        keys.any(|it| is_of_clients(&it) && !is_initial(&it))
    }

    /// Counts its `compared` entries that the other copy lacks, or has with another value.
    pub fn count_beyond(&self, other: &Self, compared: impl Fn(&str) -> bool) -> Result<u64> {
        let (mut count, mut own) = (0, self.entries.digests());
        let mut count_one = |key: &str, theirs: Option<Digest>, own: Option<Digest>| {
            count += u64::from(own.is_some() && own != theirs && compared(key));
        };
        merge_digests(&mut other.entries.digests(), &mut own, &mut count_one)?;
        Ok(count)
    }
}

/// Lists the target's run directory, and those of its earlier runs.
pub(crate) fn list_run_directories(run_dir: &Path) -> Vec<PathBuf> {
    let earlier = std::fs::read_dir(run_dir.join(EARLIER_RUNS));
    let earlier = earlier.into_iter().flatten().flatten().map(|it| it.path());
    earlier.chain([run_dir.to_owned()]).collect()
}

/// Lists the files of a target that no command removes.
pub fn list_lasting_files(run_dir: &Path) -> Vec<PathBuf> {
    let directories = list_run_directories(run_dir);
    let files = directories.iter().flat_map(std::fs::read_dir).flatten();
    let is_lasting = |name: &str| LASTING.iter().any(|it| name.starts_with(it));
    let lasting = files
        .flatten()
        .filter(|it| is_lasting(&it.file_name().to_string_lossy()));
    lasting.map(|it| it.path()).collect()
}

/// Returns the run whose id is in the name of a directory or a file.
pub fn find_run_in(name: &str) -> Option<uuid::Uuid> {
    const LENGTH: usize = uuid::fmt::Hyphenated::LENGTH;
    (0..name.len()).find_map(|from| name.get(from..from + LENGTH)?.parse().ok())
}

fn find_run_of(file: &Path) -> Option<uuid::Uuid> {
    find_run_in(file.file_name()?.to_str()?)
}

/// Lists the names of the snapshots that a run saves of a cluster, and that its cleanup removes.
pub fn name_run_snapshots() -> impl Iterator<Item = &'static str> {
    MEMBER_STORES
        .into_iter()
        .chain([super::RETURN_POINT, super::BACKUP_SNAPSHOT])
}
