//! Opens a harmless copy of a snapshot on a scratch node that starts as a member would after a change.

use super::rolling::open_server;
use super::run_files::STORE_SNAPSHOT;
use super::scratch_node::await_scratch_leader;
use super::trial::{TrialData, check_cluster_id, convert_copy, make_raft_tls, remove_scratch};
use crate::action::prelude::*;
use baoctl_platform::scratch::ScratchStore;
use baoctl_platform::{ScratchOptions, ServerChange, StartedScratch};
use baoctl_storage::EntryFilter;

/// Starts the scratch node on the copy in [`STORE_SNAPSHOT`].
pub async fn start_on_copy(
    ctx: &Context,
    change: &ServerChange,
    needs_seal: bool,
    armed: &Armed,
) -> Result<StartedScratch> {
    let (copy, change) = (ctx.file(STORE_SNAPSHOT), &ctx.name_image(change));
    let raft_tls = make_raft_tls(ctx, &copy).await?;
    let store = ScratchStore {
        snapshot: &copy,
        raft_tls: raft_tls.as_deref(),
    };
    let mut options = ScratchOptions::after(change, store);
    options.needs_seal = needs_seal;
    Ok(ctx.platform.start_scratch(options, armed).await?)
}

/// Starts the scratch node, unseals it, and returns it once it leads. The node keeps running.
///
/// Without the shares of an offline server, it stays sealed.
pub async fn open_on_scratch(
    ctx: &Context,
    (snapshot, filter): (Snapshot, EntryFilter),
    change: &ServerChange,
    needs_seal: bool,
    armed: &Armed,
) -> Result<StartedScratch> {
    let copy = ctx.file(STORE_SNAPSHOT);
    convert_copy(ctx, TrialData::Snapshot(snapshot), None, filter, &copy).await?;
    ctx.meter
        .waiting("the scratch node to get its image and start");
    let started = start_on_copy(ctx, change, needs_seal, armed).await?;
    if ctx.lacks_keys() {
        return Ok(started);
    }
    let (node, keys) = (&started.node, ctx.find_source_keys().await?);
    open_server(ctx, node.as_ref(), &keys, change.is_migrating(), armed).await?;
    await_scratch_leader(ctx, node.as_ref()).await?;
    check_cluster_id(node.as_ref(), &ctx.find().unwrap_or_default()).await?;
    Ok(started)
}

/// Lets such a node open the keyring of a snapshot, and removes the node.
pub async fn test_start(
    ctx: &Context,
    snapshot: Snapshot,
    change: &ServerChange,
    armed: &Armed,
) -> Result<()> {
    let copy = (snapshot, EntryFilter::for_seal());
    let opened = open_on_scratch(ctx, copy, change, true, armed).await;
    remove_scratch(ctx, armed).await?;
    opened.map(drop)
}
