//! The other cluster as one server on `pebbledb`. Its store stays where it is, with a migration lock.

use std::path::PathBuf;

use crate::action::prelude::*;
use baoctl_bao::SealStatus;
use baoctl_core::model::quote;
use baoctl_platform::Stores;
use baoctl_storage::barrier::KEYRING;

fn require_stores(ctx: &Context) -> Result<&dyn Stores> {
    let stores = ctx.platform.stores();
    stores.ok_or_else(|| Error::refused("this platform cannot keep a pebbledb store"))
}

/// Stops the server, archives its store and locks it. Returns the archive, unless the store is empty.
pub(super) async fn stop_and_save(
    ctx: &Context,
    to: PathBuf,
    armed: &Armed,
) -> Result<Option<PathBuf>> {
    let (stores, first, meter) = (require_stores(ctx)?, ctx.first()?, ctx.meter.as_ref());
    let is_empty = ctx.reports(&first, |it| !it.initialized).await?;
    ctx.stop_members(armed).await?;
    if !is_empty && ctx.platform.volume(&first).await?.pebbledb_data {
        let entries = stores.hash_store(&first, meter).await?;
        if entries.get(KEYRING).is_some()
            && let Some(copy) = ctx.compare_copy(&entries).await?
        {
            ensure!(
                ctx.choose_store(&copy, StorageKind::Pebbledb) == Some(StorageKind::File),
                Remedy::RollBack,
                "the pebbledb store has the old data by now, perhaps with newer writes. Nothing was moved"
            );
        }
        if entries.get(KEYRING).is_some() {
            stores.archive_store(&first, &to, meter).await?;
            let (entries, path) = (entries.len(), quote(&to.to_string_lossy()));
            let message = format!(
                "saved the {entries} entries of the pebbledb store. To read them, with its own keys: \
                 `baoctl snapshot list {path} --keys-file FILE`"
            );
            ctx.note(Level::Info, message);
        }
    }
    stores
        .lock_store(&first, &own_lock::encode_lock(ctx), armed)
        .await?;
    Ok(to.is_file().then_some(to))
}

/// Lets a server start on the store again.
pub(super) async fn unlock(ctx: &Context, armed: &Armed) -> Result<()> {
    let first = ctx.first()?;
    let is_on_store = |it: &SealStatus| it.storage_type == StorageKind::Pebbledb.name();
    // A person may have returned it to the old data.
    let is_configured = ctx.platform.release().await?.storage != StorageKind::File;
    if is_configured && !ctx.reports(&first, is_on_store).await? {
        // It ends at the lock, and would start again only after a while.
        ctx.stop_members(armed).await?;
    }
    Ok(require_stores(ctx)?.unlock_store(&first, armed).await?)
}
