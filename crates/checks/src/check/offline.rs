//! Finds out whether an offline server has data to move. It writes nothing, and needs no journal.

use std::path::Path;

use crate::context::sealed_source::CLUSTER;
use crate::context::{Context, Result, bail};
use baoctl_core::files::read_if_exists;
use baoctl_core::model::StorageKind;
use baoctl_platform::FoundStore;
use baoctl_storage::key::key_to_path;
use baoctl_storage::{Digest, data_dir};

/// Returns why there is nothing to move, if that is so. Refuses a volume whose data is out of reach.
///
/// `is_on_raft` says what the configuration has.
pub async fn find_nothing_to_move(ctx: &Context, is_on_raft: bool) -> Result<Option<String>> {
    let (first, Some(stores)) = (ctx.first()?, ctx.platform.stores()) else {
        return Ok(None);
    };
    let (own, all) = (
        stores.locate_storage(&first).await?,
        stores.list_stores(&first).await?,
    );
    let is_own = |it: &FoundStore, storage| it.storage == storage && it.directory == own;
    let has = |storage| all.iter().any(|it| is_own(it, storage));
    let shown = own.display();
    if has(StorageKind::File) {
        let has_moved = is_on_raft && is_served_from_raft(ctx, &own).await?;
        return Ok(has_moved.then(|| format!("the data in {shown} is on Raft already")));
    }
    for other in all.iter().filter(|it| it.storage == StorageKind::File) {
        // Without a store of its own, a server on file storage may be another one's neighbour.
        let is_left_behind = is_on_raft || !has(StorageKind::Raft);
        if is_left_behind && !is_served_from_raft(ctx, &other.directory).await? {
            bail!(
                "the storage stanza names {shown}, but the data of file storage is in {}. Write that path into the \
                 stanza, and repeat the command: Raft gets the same directory",
                other.directory.display()
            );
        }
    }
    if has(StorageKind::Raft) {
        Ok(Some(format!("the data in {shown} is on Raft already")))
    } else if ctx.platform.volume(&first).await?.file_data {
        // The checks of a run say what keeps it from moving.
        Ok(None)
    } else if is_on_raft {
        Ok(Some(format!("{shown} has no data yet")))
    } else {
        bail!(
            "{shown} has no data of file storage. Mount the server's own volume there: a new container gets a new, \
             empty one in place of an anonymous volume. For a relative path, start in the server's directory"
        )
    }
}

/// True if a server has led on a Raft store with the cluster of this data directory.
async fn is_served_from_raft(ctx: &Context, directory: &Path) -> Result<bool> {
    let Some(store) = ctx.read_offline_store().await? else {
        return Ok(false);
    };
    let file = read_if_exists(&directory.join(key_to_path(CLUSTER)?))?;
    let mut value = Vec::new();
    let is_read = file.is_some_and(|it| data_dir::decode(&it, &mut value).is_ok());
    Ok(is_read && store.entries.get(CLUSTER) == Some(Digest::of(&value)) && store.has_led())
}
