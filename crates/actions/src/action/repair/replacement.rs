//! Tests a snapshot against the data that it replaces, and fits it to the cluster.
//!
//! A keyring keeps all its earlier keys. So a snapshot of the same cluster gets the keyring and the
//! seal of today: it needs no retired shares, and makes none valid again.

use std::path::{Path, PathBuf};

use crate::action::prelude::*;
use crate::action::support::opening::read_file;
use crate::action::support::run_files::convert_options;
use crate::action::support::seal_opening::open_with_seal;
use baoctl_checks::check::{SnapshotFile, check_replacement};
use baoctl_storage::barrier::contents::SnapshotContents;
use baoctl_storage::barrier::offline::EntryEdits;
use baoctl_storage::barrier::{Barrier, KEYRING, ROOT_KEY, SHAMIR_KEY, UNSEAL_KEYS};
use baoctl_storage::changes::{Changes, MountPaths};
use baoctl_storage::convert::edit_snapshot;
use baoctl_storage::input::FoundSnapshot;
use baoctl_storage::key::is_of_clients;
use baoctl_storage::{AUDIT_TABLES, SnapshotDigests, SnapshotReader, SourceState};

/// The entries that bind the data to its shares and its seal.
const OF_KEYS: [&str; 10] = [
    KEYRING,
    ROOT_KEY,
    SHAMIR_KEY,
    UNSEAL_KEYS,
    sealed_source::SEAL,
    "core/master",
    "core/recovery-config",
    "core/recovery-key",
    "core/recovery-keys-backup",
    "core/unseal-keys-backup",
];

/// A snapshot that has passed its checks.
pub(super) struct Replacement {
    input: FoundSnapshot,
    edits: EntryEdits,
    pub(super) plan: OverwritePlan,
    pub(super) contents: CheckedContents,
}

/// A snapshot, decrypted with these data keys.
struct DecryptedData {
    barrier: Barrier,
    contents: SnapshotContents,
}

async fn decrypt(path: &Path, barrier: Barrier) -> Result<DecryptedData> {
    let path = path.to_owned();
    blocking(move || {
        SnapshotContents::read(&path, &barrier).map(|contents| DecryptedData { barrier, contents })
    })
    .await
}

/// Decrypts a snapshot with its own keyring; `None` if the operator's keys do not open that.
async fn open(
    ctx: &Context,
    file: &SnapshotFile,
    armed: Option<&Armed>,
) -> Result<Option<DecryptedData>> {
    let barrier = match armed.filter(|_| file.has_auto_seal() && ctx.auto_seal().is_some()) {
        Some(armed) => Box::pin(open_with_seal(ctx, file, armed)).await?,
        None => file
            .open(&ctx.find_source_keys().await?)
            .ok()
            .map(|it| it.barrier),
    };
    match barrier {
        Some(barrier) => decrypt(&file.path, barrier).await.map(Some),
        None => Ok(None),
    }
}

/// Decrypts the snapshot. Returns true if today's keyring has done that.
async fn open_given(
    ctx: &Context,
    given: &SnapshotFile,
    today: Option<&DecryptedData>,
    armed: Option<&Armed>,
) -> Result<(DecryptedData, bool)> {
    let mut by_today = None;
    if let Some(today) = today.filter(|it| !it.contents.has_vital_damage()) {
        by_today = Some(decrypt(&given.path, today.barrier.clone()).await?)
            .filter(|it| it.contents.decrypted > 0);
    }
    let count_damage = |it: &DecryptedData| it.contents.damaged.len();
    let own = match by_today.as_ref().map(count_damage) {
        Some(0) => None,
        // After a restore of older data, today's keyring may lack the newest keys of the snapshot.
        Some(count) => open(ctx, given, armed)
            .await
            .ok()
            .flatten()
            .filter(|it| count_damage(it) < count),
        None => open(ctx, given, armed).await?,
    };
    let why = "your keys open neither the snapshot, nor a keyring of today that decrypts it. Give today's shares or recovery \
               keys, or for a snapshot of another cluster those of that one";
    let opened = own.map(|it| (it, false)).or(by_today.map(|it| (it, true)));
    opened.ok_or_else(|| Error::with_remedy(Remedy::OtherKeys, why))
}

/// Returns the edits that give a snapshot the keys and the audit devices of this one.
fn read_keys(today: &Path) -> Result<EntryEdits> {
    let names = itertools::chain(OF_KEYS, AUDIT_TABLES);
    let mut edits: EntryEdits = names.map(|it| (it.to_owned(), None)).collect();
    SnapshotReader::open(today)?.for_each(|key, value| {
        if let Some(edit) = edits.get_mut(key) {
            *edit = Some(value.to_vec());
        }
        Ok(())
    })?;
    Ok(edits)
}

/// Names the parts of these snapshots by the start of their keys.
fn name_mounts(all: &[&DecryptedData]) -> MountPaths {
    let own = [
        ("sys/policy/", "policies"),
        ("sys/token/", "tokens"),
        ("sys/expire/", "leases"),
    ];
    let mut names =
        MountPaths::from(own.map(|(prefix, name)| (prefix.to_owned(), name.to_owned())));
    for it in all.iter().flat_map(|it| &it.contents.mounts) {
        let auth = if it.is_auth { "auth/" } else { "" };
        names.insert(
            it.prefix.clone(),
            format!("{}{auth}{}", it.namespace, it.path),
        );
    }
    names
}

fn compare(files: &[PathBuf; 2], mounts: &MountPaths) -> Result<Changes> {
    let [older, newer] = files
        .each_ref()
        .map(|it| SnapshotReader::open(it).map(SnapshotDigests));
    Ok(Changes::find(
        &mut older?,
        &mut newer?,
        mounts,
        &is_of_clients,
    )?)
}

impl Replacement {
    /// Tests the operator's snapshot and that of `today`. Without `armed`, no scratch node starts.
    pub(super) async fn examine(
        ctx: &Context,
        today: Option<PathBuf>,
        armed: Option<&Armed>,
    ) -> Result<Self> {
        let (path, meter) = (ctx.given_snapshot()?.path.clone(), ctx.meter.clone());
        let is_directory = path.ends_with(CONVERTED_DIRECTORY);
        let input = blocking(move || FoundSnapshot::open(&path, meter.as_ref())).await?;
        let given = read_file(ctx, input.path.clone()).await?;
        let (mut opened, mut file) = (None, None);
        if let Some(path) = today {
            opened = open(ctx, file.insert(read_file(ctx, path).await?), armed).await?;
        }
        let (data, keeps_keys) = open_given(ctx, &given, opened.as_ref(), armed).await?;
        let is_converted = input.is_converted || is_directory;
        let (contents, keeps_audit) =
            check_replacement(ctx, (&given, is_converted), &data.barrier, keeps_keys).await?;
        let mut edits: EntryEdits = contents
            .damaged
            .iter()
            .map(|it| (it.clone(), None))
            .collect();
        let with_keys = file.as_ref().filter(|_| keeps_keys).unwrap_or(&given);
        if keeps_keys {
            let path = with_keys.path.clone();
            edits.extend(blocking(move || read_keys(&path)).await?);
        } else if !keeps_audit {
            edits.extend(AUDIT_TABLES.map(|it| (it.to_owned(), None)));
        }
        if with_keys
            .open(&ctx.find_source_keys().await?)
            .is_ok_and(|it| it.has_retired_key)
        {
            edits.insert(SHAMIR_KEY.to_owned(), None);
        }
        let flaw = match (&file, &opened) {
            (None, _) => Some("no member has a store that can be read".to_owned()),
            (_, None) => Some("your keys do not open it".to_owned()),
            (_, Some(it)) => {
                (!it.contents.damaged.is_empty()).then(|| describe_damage(&it.contents.damaged))
            }
        };
        let mut plan = OverwritePlan {
            flaw,
            keeps_keys,
            ..OverwritePlan::default()
        };
        if let Some(today) = file {
            let mounts = name_mounts(&[&data, opened.as_ref().unwrap_or(&data)]);
            let files = [given.path, today.path];
            plan.by_mount = blocking(move || compare(&files, &mounts)).await?.by_mount;
        }
        Ok(Self {
            input,
            edits,
            plan,
            contents,
        })
    }

    /// Writes the snapshot that the cluster continues from.
    pub(super) async fn save(&self, ctx: &Context, out: PathBuf) -> Result<()> {
        let (input, edits) = (self.input.read()?, self.edits.clone());
        let (options, meter) = (convert_options(ctx, SourceState::Sealed), ctx.meter.clone());
        blocking(move || edit_snapshot(input, &edits, &out, &options, meter.as_ref()).map(drop))
            .await
    }
}
