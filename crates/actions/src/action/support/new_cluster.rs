//! Observes whether the new cluster serves clients, could do so, or never has.

use super::cluster::{await_answer, voter_processes};
use super::served_store::find_served_store;
use crate::action::prelude::*;

/// True if a member leads on Raft, with data that clients use.
pub async fn is_serving(ctx: &Context) -> Result<bool> {
    if ctx.is_temporary_cluster() {
        return Ok(false);
    }
    let Some(leader) = ctx.find_active_member().await? else {
        return Ok(false);
    };
    let status = ctx.node(&leader)?.seal_status().await?;
    let source = ctx.find::<Source>().map(|it| it.cluster_id);
    let is_own = ctx.has_stored_keys() || status.cluster_id == source;
    Ok(is_own && status.storage_type == StorageKind::Raft.name())
}

/// True if no member runs on Raft with data that clients could use, sealed or not.
pub async fn is_stopped(ctx: &Context) -> Result<bool> {
    if ctx.is_temporary_cluster() {
        return Ok(true);
    }
    for member in ctx.running().await? {
        // A source that has just started does not answer yet.
        let status = await_answer(ctx, &member, Duration::from_secs(15)).await?;
        if status.initialized && status.storage_type == StorageKind::Raft.name() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// True if each process that got the source's data still runs, and is sealed.
///
/// With a seal of its own the member is stopped instead, and its store is as it was written.
/// Right after an unseal has failed, that shows that no client was served.
pub async fn has_stayed_sealed(ctx: &Context) -> Result<bool> {
    let now = voter_processes(ctx).await?;
    if ctx.auto_seal().is_some() {
        return Ok(now.instances.is_empty() && find_served_store(ctx).await?.is_none());
    }
    if !ctx.has_sent_data() || ctx.find::<VoterProcesses>().as_ref() != Some(&now) {
        return Ok(false);
    }
    for member in now.instances.keys() {
        if !ctx.node(member)?.seal_status().await?.sealed {
            return Ok(false);
        }
    }
    Ok(true)
}
