//! Tries the data that a repair or an overwrite continues from.

use std::path::PathBuf;

use super::made_token::keep_made_token;
use super::opening::read_file;
use super::run_files::STORE_SNAPSHOT;
use super::scratch_keys::make_token_by_recovery;
use super::scratch_node::start_on_store;
use super::trial::{TrialData, convert_copy, remove_scratch};
use crate::action::prelude::*;
use baoctl_core::files::remove_file;
use baoctl_storage::EntryFilter;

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
