//! Gets a root token of the scratch node, and with it the data keys.

use crate::action::prelude::*;
use baoctl_bao::Node;
use baoctl_checks::check::SnapshotFile;
use baoctl_storage::barrier::{Barrier, ROOT_KEY};

/// Makes a root token of the scratch node with these shares.
pub(crate) async fn make_root_token(
    node: &dyn Node,
    keys: &Keys,
    armed: &Armed,
) -> Result<SecretString> {
    let shares = keys.split_into(node.seal_status().await?.t);
    let shares = shares.unwrap_or_default();
    Ok(node.generate_root(&shares, armed).await?)
}

/// Returns the operator's token if it is a root token of the scratch node.
///
/// Any other token has a lease, and the copy has no leases: the node would act on them.
pub async fn find_own_root_token(node: &dyn Node, keys: &Keys) -> Option<SecretString> {
    let is_root = keys.has_token()
        && matches!(node.lookup_self(&keys.token).await, Ok(it) if it.policies == ["root"]);
    is_root.then(|| keys.token.clone())
}

/// Makes a root token of the scratch node with the operator's recovery keys, if they fit.
pub async fn make_token_by_recovery(
    ctx: &Context,
    node: &dyn Node,
    armed: &Armed,
) -> Result<Option<SecretString>> {
    let keys = ctx.find_any_keys().await?;
    if keys.shares.is_empty() {
        return Ok(None);
    }
    match make_root_token(node, &keys, armed).await {
        Err(error) if !error.is_transient() => {
            let why = "the recovery keys are too few, or not those of the snapshot";
            ctx.note(Level::Warn, format!("{why}: {error}"));
            Ok(None)
        }
        made => made.map(Some),
    }
}

/// Opens the keyring of a snapshot with the root key of a node that runs on a copy of it.
pub async fn read_data_keys(
    node: &dyn Node,
    token: &SecretString,
    file: &SnapshotFile,
) -> Result<Option<Barrier>> {
    let root = node.read_raw(token, ROOT_KEY).await?;
    Ok(root.and_then(|it| file.open_with_root_key(&it)))
}
