//! Finds the damaged entries of data with auto-unseal, whose keys only a scratch server shows.

use std::path::Path;

use sha2::{Digest, Sha256};

use crate::action::prelude::*;
use crate::action::support::opening::read_file;
use crate::action::support::seal_opening::{NEEDS_ROOT, ScratchSeal, SealTrial};
use baoctl_checks::check::{SnapshotFile, list_damage};
use baoctl_storage::SnapshotReader;

/// Tries the seal on a snapshot with auto-unseal, and warns if that gives no data keys.
///
/// A restore tests its own data, and in a change of the seal the members differ in theirs.
pub(super) async fn try_seal(
    ctx: &Context,
    (name, file): (&str, &SnapshotFile),
    seal: &mut ScratchSeal<'_>,
) -> Option<SealTrial> {
    if !file.has_auto_seal() || ctx.is_overwrite() || ctx.find_coming_seal().is_some() {
        return None;
    }
    let trial = seal.open(ctx, file).await;
    let why = match &trial {
        SealTrial::Opens(Some(_)) => return Some(trial),
        SealTrial::Opens(None) => NEEDS_ROOT,
        SealTrial::Fails(why) | SealTrial::Untried(why) => why,
    };
    let message = format!("the entries of {name} are not tested: {why}");
    ctx.note(Level::Warn, message);
    Some(trial)
}

/// Decrypts the newest saved store. Returns true if the seal has opened it.
pub(super) async fn decrypt_newest(
    ctx: &Context,
    found: &mut Diagnosis,
    armed: &Armed,
) -> Result<bool> {
    let (mut seal, mut tried) = (ScratchSeal::new(Some(armed)), Vec::new());
    // Damage lets an equal store take its place.
    while let Some(newest) = found.find_newest().filter(|_| ctx.auto_seal().is_some()) {
        if tried.contains(&newest.file) {
            return Ok(true);
        }
        let (name, file) = (
            newest.file.clone(),
            read_file(ctx, ctx.file(&newest.file)).await?,
        );
        let Some(SealTrial::Opens(barrier)) =
            try_seal(ctx, (&newest.member, &file), &mut seal).await
        else {
            break;
        };
        let keys = ctx.find_source_keys().await?;
        let (flaw, (damaged, digests)) = blocking(move || {
            let (flaw, damaged) = list_damage(&file.path, &keys, barrier)?;
            let entries = find_entries(&file.path, |key, _| damaged.iter().any(|it| it == key))?;
            Ok::<_, Error>((flaw, entries))
        })
        .await?;
        if let Some(store) = found.stores.iter_mut().find(|it| it.file == name) {
            store.flaw = flaw;
            (store.details.damaged, store.details.damage_digests) = (damaged, digests);
        }
        tried.push(name);
    }
    Ok(false)
}

/// Marks the entries that were damaged at an earlier reading, unless a client has written them since.
pub(super) async fn mark_known_damage(
    ctx: &Context,
    store: &mut MemberStore,
    digests: &[String],
) -> Result<()> {
    if !digests.is_empty() {
        let (file, known) = (ctx.file(&store.file), digests.to_vec());
        let find = move || find_entries(&file, |_, digest| known.iter().any(|it| it == digest));
        (store.details.damaged, store.details.damage_digests) = blocking(find).await?;
    }
    Ok(())
}

/// Returns the keys and the digests of the entries that are wanted by one of these.
fn find_entries(
    snapshot: &Path,
    is_wanted: impl Fn(&str, &str) -> bool,
) -> Result<(Vec<String>, Vec<String>)> {
    let mut found = Vec::new();
    SnapshotReader::open(snapshot)?.for_each(|key, value| {
        let digest = hex::encode(Sha256::new_with_prefix(key).chain_update(value).finalize());
        if is_wanted(key, &digest) {
            found.push((key.to_owned(), digest));
        }
        Ok(())
    })?;
    Ok(found.into_iter().unzip())
}
