//! Opens a harmless copy of a snapshot on a scratch node that starts as a member would after a change.

use std::sync::Arc;

use super::rolling::open_server;
use super::run_files::STORE_SNAPSHOT;
use super::trial::{TrialData, await_scratch_leader, check_cluster_id, convert_copy};
use crate::action::prelude::*;
use crate::bao::Node;
use crate::files::remove_file;
use crate::platform::ServerChange;
use crate::storage::EntryFilter;

/// Starts the scratch node, unseals it, and returns it once it leads. The node keeps running.
pub async fn open_on_scratch(
    ctx: &Context,
    (snapshot, filter): (Snapshot, EntryFilter),
    change: &ServerChange,
    armed: &Armed,
) -> Result<Arc<dyn Node>> {
    let (copy, raft_tls) = (ctx.file(STORE_SNAPSHOT), None);
    let data = TrialData::Snapshot { snapshot, raft_tls };
    convert_copy(ctx, data, filter, copy.clone()).await?;
    ctx.meter
        .waiting("the scratch node to get its image and start");
    let started = ctx.settings()?.start_scratch_with(&copy, change, armed);
    let (node, keys) = (started.await?, Keys::find_old(ctx).await?);
    open_server(ctx, node.as_ref(), &keys, change.is_migrating(), armed).await?;
    await_scratch_leader(ctx, node.as_ref()).await?;
    check_cluster_id(node.as_ref(), &ctx.fact()?).await?;
    Ok(node)
}

/// Removes the scratch node and its copy.
pub async fn remove_scratch(ctx: &Context, armed: &Armed) -> Result<()> {
    ctx.platform.discard_scratch(armed).await?;
    Ok(remove_file(&ctx.file(STORE_SNAPSHOT))?)
}

/// Lets such a node open the keyring of a snapshot, and removes the node.
pub async fn test_start(
    ctx: &Context,
    snapshot: Snapshot,
    change: &ServerChange,
    armed: &Armed,
) -> Result<()> {
    let opened = open_on_scratch(ctx, (snapshot, EntryFilter::for_seal()), change, armed).await;
    remove_scratch(ctx, armed).await?;
    opened.map(drop)
}
