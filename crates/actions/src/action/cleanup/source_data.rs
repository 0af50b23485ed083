//! Removes the source's data from its volume.
//!
//! Files that are not known to be the source's stay.

use indicatif::HumanBytes;
use itertools::Itertools;

use super::find_service_obstacle;
use crate::action::prelude::*;
use crate::action::support::run_files::{SealedCopyFiles, count_source};
use crate::action::support::source::read_manifest;
use baoctl_core::model::Unit;
use baoctl_platform::{PEBBLEDB_LOCK, is_pebbledb_file};
use baoctl_storage::key::{TEMP_SUFFIX, is_of_clients, key_to_path, path_to_key, split};
use baoctl_storage::{Digest, DigestList, SourceState};

/// Removes the files as they were sealed.
///
/// The migration lock stays for good. Without it the old configuration would start an empty server,
/// which a Job could initialise.
pub struct RemoveSourceData;

/// The directories in which a server writes for clients. Others may hold an operator's copy of the data.
const AREAS: [&str; 4] = ["auth/", "logical/", "namespaces/", "sys/"];
/// Files that a message names.
const NAMED: usize = 20;
/// Files that one call removes. The bar moves after each.
const BATCH: usize = 10_000;

/// The files on the volume, sorted by whether they are known to be the source's.
#[derive(Debug)]
struct SourceFiles {
    /// The kind of storage, for messages.
    kind: &'static str,
    /// Files as they were sealed.
    ///
    /// Files of a Pebble store are known by their names, while the migration lock is beside them:
    /// no server has opened the store since.
    known: DigestList,
    /// Size of the known files.
    bytes: u64,
    /// This run's migration lock, if it is there.
    lock: Option<String>,
    /// Other files, which are kept.
    others: DigestList,
    /// Migration locks of the source's store and of its copies, if they cannot be told apart.
    ambiguous: Vec<String>,
    /// True if a server has written to the data directory since the seal. All of it stays then.
    has_later_writes: bool,
}

impl SourceFiles {
    async fn find(ctx: &Context) -> Result<Self> {
        let first = ctx.first()?;
        let own = own_lock::encode_lock(ctx);
        // Without the source's own lock, any other is that of a copy.
        let lock = ctx.platform.read_entry(&first, own_lock::KEY).await?;
        let lock = lock.filter(|it| *it == own).map(|it| Digest::of(&it));
        let found = ctx
            .platform
            .volume_files(&first, &*count_source(ctx))
            .await?;
        if has_store(ctx)? {
            return Self::in_store(&found, lock);
        }
        let sealed = sealed_manifest(ctx).await?;
        let path = key_to_path(own_lock::KEY)?;
        let has_lock = lock.is_some_and(|lock| found.get(&path) == Some(lock));
        let lock = has_lock.then_some(path);
        let is_known = |path: &str, digest: &Digest| {
            let key = path_to_key(path).ok().flatten();
            key.is_some_and(|key| sealed.get(&key) == Some(*digest))
        };
        let is_later_write = |(path, digest): (String, Digest)| {
            let key = path_to_key(&path).ok().flatten();
            let is_entry = |it: String| {
                AREAS.iter().any(|area| it.starts_with(area))
                    && is_of_clients(&it)
                    && !it.ends_with(TEMP_SUFFIX)
            };
            !is_known(&path, &digest) && digest.bytes > 0 && key.is_some_and(is_entry)
        };
        // Without the keyring and the mounts, nothing could read such entries.
        let has_later_writes =
            found.get("core/_keyring").is_some() && found.entries().any(is_later_write);
        let is_known = |path: &str, digest: &Digest| !has_later_writes && is_known(path, digest);
        Ok(Self {
            has_later_writes,
            ..Self::sort("data directory", &found, lock, is_known)?
        })
    }

    /// Sorts the files of a Pebble store.
    ///
    /// Those of the source are in the directory of its lock.
    fn in_store(found: &DigestList, lock: Option<Digest>) -> Result<Self> {
        let depth = |path: &str| path.matches('/').count();
        let is_lock = |path: &str, digest| split(path).1 == PEBBLEDB_LOCK && Some(digest) == lock;
        let locks = found
            .entries()
            .filter(|(path, digest)| is_lock(path, *digest));
        let mut ambiguous: Vec<String> = locks.map(|(path, _)| path).collect();
        let least = ambiguous.iter().map(|it| depth(it)).min();
        ambiguous.retain(|it| Some(depth(it)) == least);
        let lock = (ambiguous.len() == 1).then(|| ambiguous.remove(0));
        let store = lock.as_deref().map(|it| split(it).0.to_owned());
        let is_known = |path: &str, _: &Digest| {
            let (directory, name) = split(path);
            store.as_deref() == Some(directory) && is_pebbledb_file(name)
        };
        Ok(Self {
            ambiguous,
            ..Self::sort("store", found, lock, is_known)?
        })
    }

    fn sort(
        kind: &'static str,
        found: &DigestList,
        lock: Option<String>,
        is_known: impl Fn(&str, &Digest) -> bool,
    ) -> Result<Self> {
        let (mut known, mut others, mut bytes) = (DigestList::default(), DigestList::default(), 0);
        for (path, digest) in found.entries().filter(|it| Some(&it.0) != lock.as_ref()) {
            if is_known(&path, &digest) {
                bytes += digest.bytes;
                known.push(&path, digest)?;
            } else {
                others.push(&path, digest)?;
            }
        }
        Ok(Self {
            kind,
            bytes,
            known,
            lock,
            others,
            ambiguous: Vec::new(),
            has_later_writes: false,
        })
    }

    fn is_gone(&self) -> bool {
        self.known.is_empty()
    }

    /// Describes the files to remove, and why they are known to be the source's.
    fn describe_known(&self) -> String {
        let why = if self.kind == "store" {
            "named by Pebble, and no server has opened the store since the seal"
        } else {
            "unchanged since the seal"
        };
        let (count, kind, bytes) = (self.known.len(), self.kind, HumanBytes(self.bytes));
        let names = name_some(&self.known);
        format!("{count} files of the {kind}, {bytes} ({why}): {names}")
    }

    /// Describes the files that stay; empty if there are none.
    fn describe_kept(&self) -> String {
        let count = self.others.len();
        if !self.ambiguous.is_empty() {
            let locks = self.ambiguous.join(", ");
            return format!(
                "the volume has copies of the source's store, each with a migration lock: \
                 {locks}. baoctl cannot tell which one is the original, and keeps all {count} \
                 files. Move the copies off the volume and run `baoctl cleanup` again"
            );
        }
        if self.has_later_writes {
            return format!(
                "the old data directory has writes from after the seal, which the new cluster lacks, so all its \
                 {count} files stay. Read a copy of it with `baoctl snapshot list`, and remove it yourself"
            );
        }
        if count == 0 {
            return String::new();
        }
        let names = name_some(&self.others);
        format!("{count} other files stay: {names}")
    }
}

/// Joins the first names of a list, and says how many more there are.
fn name_some(names: &DigestList) -> String {
    let first = names.keys().take(NAMED).join(", ");
    match names.len().saturating_sub(NAMED) {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

/// Returns the manifest of the sealed data directory: the run's file, or made again.
///
/// Empty if an earlier cleanup removed both.
async fn sealed_manifest(ctx: &Context) -> Result<DigestList> {
    let copied: SealedCopy = ctx.fact()?;
    let path = SealedCopyFiles::of(ctx).manifest;
    let is_sealed = |list: &DigestList| Some(list.sha256()) == copied.manifest_digest;
    let file = path.clone();
    let loaded = blocking(move || DigestList::load(&file)).await.ok();
    if let Some(list) = loaded.filter(is_sealed) {
        return Ok(list);
    }
    if !ctx.platform.volume(&ctx.first()?).await?.file_data {
        return Ok(DigestList::default());
    }
    let list = read_manifest(ctx, SourceState::Sealed).await?;
    ensure!(
        is_sealed(&list),
        "cannot tell which files are the source's: the data directory changed after the seal, and \
         its manifest {} is missing or damaged. Nothing was removed",
        path.display()
    );
    Ok(list)
}

/// Returns true if the source kept its data in a store of `pebbledb`.
fn has_store(ctx: &Context) -> Result<bool> {
    Ok(ctx.fact::<Source>()?.storage == StorageKind::Pebbledb)
}

#[async_trait]
impl Action for RemoveSourceData {
    fn title(&self, ctx: &Context) -> String {
        let first = ctx.first().unwrap_or_default();
        format!("remove the source's data from the volume of {first}")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let (first, files) = (ctx.first()?, SourceFiles::find(ctx).await?);
        let mut calls = Vec::new();
        if !files.known.is_empty() {
            calls.push(format!("{first}: remove {}", files.describe_known()));
        }
        if let Some(lock) = &files.lock {
            calls.push(format!(
                "{first}: keep the migration lock {lock}, so that the old configuration starts no empty server"
            ));
        }
        calls.extend(Some(files.describe_kept()).filter(|kept| !kept.is_empty()));
        Ok(calls)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if let Some(storage) = ctx.find::<ExternalStorage>() {
            let kept = storage.describe_leftover(&ctx.state);
            // A cleanup shows only the actions that apply.
            ctx.note(Level::Info, format!("keep {kept}"));
            return Ok(Observation::NotApplicable(kept));
        }
        if ctx.origin().is_other_release() {
            let why = "the source is another release: remove that yourself";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        if ctx.fact::<SealedCopy>()?.manifest_digest.is_none() {
            let why = "a snapshot was restored: there is no source with data";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        let files = SourceFiles::find(ctx).await?;
        let mut summary = files.describe_kept();
        if files.has_later_writes {
            // A cleanup shows only the actions that apply.
            ctx.note(Level::Warn, &summary);
        } else if files.ambiguous.is_empty() {
            summary = format!("the sealed {} is removed. {summary}", files.kind);
        }
        Ok(Observation::done_if(files.is_gone(), summary))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        if let Some(why) = find_service_obstacle(ctx).await? {
            bail!("{why}: the source's data was not removed");
        }
        let (first, files) = (ctx.first()?, SourceFiles::find(ctx).await?);
        if !files.known.is_empty() && !has_store(ctx)? {
            // A part of the data directory does not tell which files are of it.
            let list = sealed_manifest(ctx).await?;
            let manifest = SealedCopyFiles::of(ctx).manifest;
            blocking(move || list.save(&manifest)).await?;
        }
        ctx.meter.total(Unit::Entries, files.known.len() as u64);
        let mut paths = files.known.keys();
        for _ in 0..files.known.len().div_ceil(BATCH) {
            let batch: Vec<String> = paths.by_ref().take(BATCH).collect();
            let removed = ctx.platform.remove_volume_files(&first, &batch, &armed);
            removed.await?;
            ctx.meter.advance(Unit::Entries, batch.len() as u64);
        }
        let (count, kind, bytes) = (files.known.len(), files.kind, HumanBytes(files.bytes));
        let kept = files.describe_kept();
        let summary = format!("removed {count} files of the {kind}, {bytes}. {kept}");
        Ok(Evidence::new(summary).into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn volume(paths: &[&str], lock: Digest) -> DigestList {
        let digest = |path: &str| match split(path).1 {
            PEBBLEDB_LOCK => lock,
            name => Digest::of(name.as_bytes()),
        };
        let mut list = DigestList::default();
        for path in paths.iter().sorted() {
            list.push(path, digest(path)).unwrap();
        }
        list
    }

    #[test]
    fn cleanup_removes_the_source_store_and_keeps_its_copies() {
        let lock = Digest::of(b"moved");
        let own = format!("pebbledb/{PEBBLEDB_LOCK}");
        let copied = format!("backup/pebbledb/{PEBBLEDB_LOCK}");
        let beside = [
            "backup/pebbledb/000002.log",
            "backup/pebbledb/CURRENT",
            "pebbledb/2026-11-28.log",
            "pebbledb/000002.log",
            "pebbledb/CURRENT",
        ];
        let found = volume(&[&beside[..], &[&*own, &*copied]].concat(), lock);
        let files = SourceFiles::in_store(&found, Some(lock)).unwrap();
        assert_eq!(files.lock.as_deref(), Some(&*own));
        assert_eq!(
            files.known.keys().collect_vec(),
            ["pebbledb/000002.log", "pebbledb/CURRENT"]
        );
        assert_eq!(files.others.len(), 4, "{files:?}");
        let text = files.describe_known();
        assert!(
            text.ends_with(": pebbledb/000002.log, pebbledb/CURRENT"),
            "{text}"
        );

        // Without the source's own lock, the copy's does not count.
        let left = volume(&["backup/pebbledb/CURRENT", &copied], lock);
        let files = SourceFiles::in_store(&left, None).unwrap();
        assert!(files.is_gone() && files.others.len() == 2, "{files:?}");

        // Two stores that cannot be told apart are both kept.
        let twin = format!("a-copy/{PEBBLEDB_LOCK}");
        let found = volume(&[&beside[..], &[&*own, &*twin]].concat(), lock);
        let files = SourceFiles::in_store(&found, Some(lock)).unwrap();
        assert!(files.is_gone() && files.others.len() == 7, "{files:?}");
        let text = files.describe_kept();
        assert!(text.contains(&own) && text.contains(&twin), "{text}");
    }
}
