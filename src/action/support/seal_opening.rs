//! Gets the data keys of a snapshot with auto-unseal from a scratch node.
//!
//! The node reads the root key, which stays in memory. So the same code judges the entries with
//! every seal, and no entry needs a request of its own.

use super::run_files::STORE_SNAPSHOT;
use super::trial::{TrialData, convert_copy, make_root_token, remove_scratch, start_on_store};
use crate::action::prelude::*;
use crate::bao::Node;
use crate::check::SnapshotFile;
use crate::storage::EntryFilter;
use crate::storage::barrier::{Barrier, ROOT_KEY};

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
    let keys = Keys::find_any(ctx).await?;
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

/// Starts a scratch node for that, and removes it. `None` if it opens the data, but shows no key.
pub(crate) async fn open_with_seal(
    ctx: &Context,
    file: &SnapshotFile,
    armed: &Armed,
) -> Result<Option<Barrier>> {
    let open = async {
        let (data, copy) = (
            TrialData::Snapshot(file.to_snapshot()),
            ctx.file(STORE_SNAPSHOT),
        );
        convert_copy(ctx, data, None, EntryFilter::for_tokens(), &copy).await?;
        let node = start_on_store(ctx, &copy, &mut Timings::default(), armed).await?;
        let mut token = find_own_root_token(node.as_ref(), &Keys::of_source(ctx).await?).await;
        if token.is_none() {
            token = make_token_by_recovery(ctx, node.as_ref(), armed).await?;
        }
        match token {
            Some(token) => read_data_keys(node.as_ref(), &token, file).await,
            None => Ok(None),
        }
    };
    let opened = open.await;
    let removed = remove_scratch(ctx, armed).await;
    opened.and_then(|it| removed.map(|()| it))
}
