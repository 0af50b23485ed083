//! Takes a root token from the scratch node into a restore or a repair.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use secrecy::ExposeSecret;

use crate::action::prelude::*;
use baoctl_core::files::{remove_file, write_keys};
use baoctl_storage::SnapshotReader;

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
    write_keys(&ctx.file(MADE_TOKEN), token.expose_secret().as_bytes())?;
    Ok(Some(MadeToken(entries)))
}

/// Revokes the token of a run that is rolled back. Returns the task if the cluster may still take it.
pub async fn discard_made_token(ctx: &Context, armed: &Armed) -> Result<Option<Remark>> {
    let (file, may_be_valid) = (
        ctx.file(MADE_TOKEN),
        !ctx.is_overwrite() && ctx.find::<RecoveredIndex>().is_some(),
    );
    if let Some(token) = ctx.read_made_token()?.filter(|_| may_be_valid) {
        let is_revoked = match ctx.find_active_member().await? {
            Some(leader) => {
                let revoked = ctx.node(&leader)?.revoke_self(&token, armed).await;
                revoked.err().is_none_or(|it| it.status() == Some(403))
            }
            None => false,
        };
        if !is_revoked {
            return Ok(Some(Remark::task(format!(
                "if the cluster takes the root token in {}, revoke it",
                file.display()
            ))));
        }
    }
    remove_file(&file)?;
    Ok(None)
}
