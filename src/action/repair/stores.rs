//! Saves and judges the stores of members that have no leader, and so do not write.

use crate::action::prelude::*;
use crate::action::support::opening::read_file;
use crate::action::support::run_files::MEMBER_STORES;
use crate::model::counted;
use crate::platform::Error::Storage;
use crate::storage::StorageError;

/// Saves a member's store as this file of the run; `None` if it has none, or a damaged one.
pub(super) async fn read_store(
    ctx: &Context,
    member: &str,
    file: &str,
) -> Result<Option<MemberStore>> {
    let (platform, name) = (&ctx.platform, ctx.platform.node_id(member)?);
    if !platform.volume(member).await?.raft_files {
        return Ok(None);
    }
    let path = ctx.file(file);
    let saved = platform.save_moved_store(member, ".", &path, ctx.meter.as_ref());
    let mut saved = match saved.await {
        Ok(Some(saved)) => saved,
        Ok(None) | Err(Storage(StorageError::RaftStore { .. })) => return Ok(None),
        // It may have the last writes.
        Err(error) if !error.is_transient() => {
            let flag = format_gone(&ctx.list_gone(), &[&name]);
            bail!(
                "cannot read the store of {name}: {error}. To continue without its writes, add {flag}"
            )
        }
        Err(error) => return Err(error.into()),
    };
    // Pods without `setNodeId` have random ids, which are lost with their volumes.
    if platform.has_controller() && saved.members.len() == platform.members().len() {
        saved.members = platform.members();
    }
    let snapshot = read_file(ctx, path).await?;
    Ok(Some(MemberStore {
        member: name,
        file: file.to_owned(),
        index: saved.index,
        peers: saved.members,
        flaw: snapshot.find_flaw(&Keys::of_source(ctx).await?)?,
    }))
}

/// Saves each store that can be read, but those that the operator has given up.
pub(super) async fn read_stores(ctx: &Context) -> Result<Vec<MemberStore>> {
    let mut stores = Vec::new();
    for (member, file) in ctx.platform.members().iter().zip(MEMBER_STORES) {
        if !ctx.list_gone().contains(&ctx.platform.node_id(member)?) {
            stores.extend(read_store(ctx, member, file).await?);
        }
    }
    Ok(stores)
}

/// Names the members with their Raft index.
pub(super) fn describe_stores(stores: &[MemberStore]) -> String {
    let describe = |it: &MemberStore| format!(", {} at Raft index {}", it.member, it.index);
    let each: String = stores.iter().map(describe).collect();
    format!("{} saved{each}", counted(stores.len(), "store"))
}
