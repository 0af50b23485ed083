//! Gets the data keys of a snapshot with auto-unseal from a scratch node.
//!
//! The node reads the root key, which stays in memory. So the same code judges the entries with
//! every seal, and no entry needs a request of its own.

use super::run_files::STORE_SNAPSHOT;
use super::scratch_keys::{find_own_root_token, make_token_by_recovery, read_data_keys};
use super::trial::{TrialData, convert_copy, remove_scratch, start_on_store};
use crate::action::prelude::*;
use crate::check::SnapshotFile;
use crate::storage::EntryFilter;
use crate::storage::barrier::Barrier;

/// Returns the data keys, and removes the node. `None` if it opens the data, but shows no key.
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
