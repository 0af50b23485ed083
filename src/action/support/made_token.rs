//! Takes a root token from the scratch node into a restore or a repair.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use secrecy::ExposeSecret;

use super::cluster::active_member;
use super::key_files::write_checked;
use super::opening::read_file;
use super::run_files::STORE_SNAPSHOT;
use super::scratch_keys::make_token_by_recovery;
use super::trial::{TrialData, convert_copy, remove_scratch, start_on_store};
use crate::action::prelude::*;
use crate::files::remove_file;
use crate::storage::{EntryFilter, SnapshotReader};

/// Returns the entries of tokens that only the second snapshot has, in hex.
fn read_new_tokens(before: &Path, after: &Path) -> Result<BTreeMap<String, String>> {
    let (mut known, mut added) = (BTreeSet::new(), BTreeMap::new());
    let is_of_token = |key: &str| key.starts_with("sys/token/");
    SnapshotReader::open(before)?.for_each(|key, _| {
        known.extend(is_of_token(key).then(|| key.to_owned()));
        Ok(())
    })?;
    SnapshotReader::open(after)?.for_each(|key, value| {
        if is_of_token(key) && !known.contains(key) {
            added.insert(key.to_owned(), hex::encode(value));
        }
        Ok(())
    })?;
    Ok(added)
}

/// Stores a token of the scratch node, and returns the entries that it has added to the copy.
///
/// `None` if it has added none: the token is the operator's own.
pub async fn keep_made_token(
    ctx: &Context,
    token: &SecretString,
    [before, after]: [PathBuf; 2],
) -> Result<Option<MadeToken>> {
    let entries = blocking(move || read_new_tokens(&before, &after)).await?;
    if !entries
        .keys()
        .any(|it| it.starts_with(sealed_source::TOKENS))
    {
        return Ok(None);
    }
    write_checked(&ctx.file(MADE_TOKEN), token.expose_secret().as_bytes())?;
    Ok(Some(MadeToken(entries)))
}

/// Starts a scratch node on a harmless copy of a snapshot, lets it make a token if needed, and removes it.
pub async fn try_snapshot(
    ctx: &Context,
    snapshot: PathBuf,
    needs_token: bool,
    armed: &Armed,
) -> Result<Option<MadeToken>> {
    let (before, after) = (ctx.file(STORE_SNAPSHOT), ctx.file(CLUSTER_SNAPSHOT));
    let trial = async {
        let data = TrialData::Snapshot(read_file(ctx, snapshot).await?.to_snapshot());
        convert_copy(ctx, data, None, EntryFilter::for_tokens(), &before).await?;
        let node = start_on_store(ctx, &before, &mut Timings::default(), armed).await?;
        if !needs_token {
            return Ok(None);
        }
        let Some(token) = make_token_by_recovery(ctx, node.as_ref(), armed).await? else {
            bail!(
                Remedy::OtherKeys,
                "the run needs a token for this data: give the shares or recovery keys that make one"
            );
        };
        node.save_snapshot(&token, &after, ctx.meter.as_ref())
            .await?;
        keep_made_token(ctx, &token, [before, after.clone()]).await
    };
    let made = trial.await;
    remove_file(&after)?;
    let removed = remove_scratch(ctx, armed).await;
    made.and_then(|it| removed.map(|()| it))
}

/// Revokes the token of a run that is rolled back. Returns the task if the cluster may still take it.
pub async fn discard_made_token(ctx: &Context, armed: &Armed) -> Result<Option<String>> {
    let (file, may_be_valid) = (
        ctx.file(MADE_TOKEN),
        !ctx.is_overwrite() && ctx.find::<RecoveredIndex>().is_some(),
    );
    if let Some(token) = ctx.read_made_token()?.filter(|_| may_be_valid) {
        let is_revoked = match active_member(ctx).await? {
            Some(leader) => {
                let revoked = ctx.node(&leader)?.revoke_self(&token, armed).await;
                revoked.err().is_none_or(|it| it.status() == Some(403))
            }
            None => false,
        };
        if !is_revoked {
            return Ok(Some(format!(
                "to do: if the cluster takes the root token in {}, revoke it",
                file.display()
            )));
        }
    }
    remove_file(&file)?;
    Ok(None)
}
