//! Finds the copies of earlier runs that have writes which a snapshot lacks.

use std::path::{Path, PathBuf};

use jiff::Timestamp;

use super::{
    CopyContents, Descent, Remaining, find_run_in, find_run_of, list_lasting_files,
    list_run_directories, name_run_snapshots,
};
use crate::context::{Context, GivenUpFiles, KnownBackup, Result, blocking, ensure};
use baoctl_core::files::{JOURNAL, rename};
use baoctl_core::journal::{self, State};
use baoctl_storage::SnapshotReader;
use baoctl_storage::key::is_of_clients;

/// How the directories begin whose stores a rollback has left behind, with the operator's consent.
const ROLLED_BACK: &str = "raft-aside-rolled-back-";

/// A copy that a cleanup would remove.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NewerCopy {
    File(PathBuf),
    /// A member, and a directory of Raft files that were moved aside on its volume.
    Store(String, String),
}

impl std::fmt::Display for NewerCopy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::File(path) => write!(f, "{}", path.display()),
            Self::Store(member, directory) => write!(f, "{directory} on the volume of {member}"),
        }
    }
}

/// A copy, and the time at which it was saved.
struct DatedCopy {
    contents: CopyContents,
    saved_at: Option<Timestamp>,
    /// True if its data may be much older than that time.
    is_of_store: bool,
}

impl DatedCopy {
    fn read(path: &Path) -> Result<Self> {
        let mut snapshot = SnapshotReader::open(path)?;
        while snapshot.meta().is_none() && snapshot.next_entry()?.is_some() {}
        Ok(Self {
            contents: CopyContents::read_now(path)?,
            saved_at: KnownBackup::read(path).map(|it| it.saved_at),
            is_of_store: matches!(snapshot.meta(), Some(it) if it.is_of_store()),
        })
    }

    /// True if it is of the same cluster, is later, and has an entry that the other lacks.
    ///
    /// A restore begins the index again, so the index alone does not say which is later.
    fn is_newer_than(&self, other: &Self) -> Result<bool> {
        let (own, theirs) = (&self.contents, &other.contents);
        let is_later = if !theirs.has_led() {
            own.has_led()
        } else if own.index > theirs.index {
            other.is_of_store || self.saved_at >= other.saved_at
        } else {
            !self.is_of_store && own.has_led() && self.saved_at > other.saved_at
        };
        Ok(is_later
            && own.is_of_same_cluster(theirs)
            && own.count_beyond(theirs, is_of_clients)? > 0)
    }
}

/// Reads the snapshots that the runs of a target have saved.
fn read_run_snapshots(run_dir: &Path) -> Vec<(NewerCopy, DatedCopy)> {
    let directories = list_run_directories(run_dir);
    let files = directories
        .iter()
        .flat_map(|it| name_run_snapshots().map(|name| it.join(name)));
    let read = |path: PathBuf| {
        let copy = DatedCopy::read(&path).ok()?;
        Some((NewerCopy::File(path), copy))
    };
    files.filter_map(read).collect()
}

/// Returns the newest snapshot of a run that is newer than this backup. Without one, a saved store.
pub(crate) fn find_newer_file(run_dir: &Path, backup: Option<&Path>) -> Option<PathBuf> {
    let mut best = backup.and_then(|it| DatedCopy::read(it).ok());
    let mut found = None;
    for (place, copy) in read_run_snapshots(run_dir) {
        let is_newer = best.as_ref().map_or(copy.is_of_store, |best| {
            copy.is_newer_than(best).unwrap_or(false)
        });
        if let (true, NewerCopy::File(path)) = (is_newer, place) {
            (best, found) = (Some(copy), Some(path));
        }
    }
    found
}

/// Reads the stores that runs have moved aside. One that cannot be read is left to the cleanup.
async fn read_moved_stores(ctx: &Context) -> Vec<(NewerCopy, DatedCopy)> {
    let mut found = Vec::new();
    for member in ctx.platform.members() {
        let volume = ctx.platform.volume(&member).await.unwrap_or_default();
        for directory in volume.raft_aside {
            let began = find_run_in(&directory).and_then(|it| it.get_timestamp());
            let Some(began) = began.filter(|_| !directory.starts_with(ROLLED_BACK)) else {
                continue;
            };
            if let Ok(Some(contents)) = CopyContents::read_store(ctx, &member, &directory).await {
                let seconds = i64::try_from(began.to_unix().0).unwrap_or_default();
                let copy = DatedCopy {
                    contents,
                    saved_at: Timestamp::from_second(seconds).ok(),
                    is_of_store: true,
                };
                found.push((NewerCopy::Store(member.clone(), directory), copy));
            }
        }
    }
    found
}

/// Lists the files that no command removes, but for those that a rollback has made today's data again.
fn list_given_up_files(run_dir: &Path) -> Vec<PathBuf> {
    let journals = list_run_directories(run_dir).into_iter();
    let states = journals.filter_map(|it| journal::read(&it.join(JOURNAL)).ok());
    let mut files = list_lasting_files(run_dir);
    for state in states.filter(State::is_rolling_back) {
        let given_up = state.header().map(|it| format!("given-up-{}", it.run));
        let is_returned = |file: &PathBuf| {
            let name = file.file_name().unwrap_or_default().to_string_lossy();
            given_up.as_ref().is_some_and(|it| name.starts_with(it))
        };
        files.retain(|it| !is_returned(it));
    }
    files
}

/// Lists the copies that are newer than a snapshot, the most advanced one first.
///
/// It leaves out each whose writes are in one before it, or in a file that was given up.
pub(crate) async fn list_newer_copies(ctx: &Context, snapshot: &Path) -> Result<Vec<NewerCopy>> {
    let (run_dir, snapshot) = (ctx.platform.run_dir().to_owned(), snapshot.to_owned());
    let moved = read_moved_stores(ctx).await;
    blocking(move || -> Result<_> {
        let mut copies = read_run_snapshots(&run_dir);
        copies.extend(moved);
        if copies.is_empty() {
            return Ok(Vec::new());
        }
        copies.sort_by_key(|it| std::cmp::Reverse(it.1.contents.index));
        let given = DatedCopy::read(&snapshot)?;
        let mut remaining = Remaining::read(&list_given_up_files(&run_dir));
        let mut newer = Vec::new();
        for (place, copy) in copies {
            if copy.is_newer_than(&given)? && !remaining.covers(&copy.contents, Descent::Earlier)? {
                remaining.add(copy.contents, None);
                newer.push(place);
            }
        }
        Ok(newer)
    })
    .await
}

/// Saves each of those copies under a name that no command removes.
pub async fn keep_newer_copies(ctx: &Context, snapshot: &Path) -> Result<GivenUpFiles> {
    let newer = list_newer_copies(ctx, snapshot).await?;
    for copy in newer {
        ensure!(
            ctx.inputs.loses_writes,
            "{copy} has writes that the snapshot lacks"
        );
        let names = (1..).map(|it| ctx.name_given_up(&format!("newer-{it}")));
        let to = names
            .take(usize::from(u16::MAX))
            .find(|it| !it.exists())
            .unwrap_or_default();
        match &copy {
            NewerCopy::File(path) => rename(path, &to)?,
            NewerCopy::Store(member, directory) => {
                CopyContents::save_store(ctx, (member, directory), &to).await?;
            }
        }
    }
    // An earlier process may have kept some.
    let mut files = list_lasting_files(ctx.platform.run_dir());
    files.retain(|it| find_run_of(it) == Some(ctx.run));
    Ok(GivenUpFiles(
        files.iter().map(|it| it.display().to_string()).collect(),
    ))
}
