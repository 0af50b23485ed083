//! The migration lock: the entry `core/migration`, which keeps a server on file storage from
//! starting.

use serde_json::json;
use uuid::Uuid;

use super::{Context, Error, Result};
use baoctl_core::journal::Armed;
use baoctl_storage::data_dir;

/// The key of the entry.
pub const KEY: &str = "core/migration";

/// Returns the migration lock if this run wrote it; `None` if there is none.
pub async fn find_own_lock(ctx: &Context) -> Result<Option<Vec<u8>>> {
    let ctx = &ctx.of_source();
    let Some(found) = ctx.platform.read_entry(&ctx.first()?, KEY).await? else {
        return Ok(None);
    };
    if found == encode_lock(ctx) {
        return Ok(Some(found));
    } else if !data_dir::is_foreign_lock(&found) && ctx.can_take_over_files()? {
        return Ok(None);
    }
    Err(Error::refused(format!(
        "the data directory has the migration lock of another migration (`{KEY}`), which is running or was interrupted: finish \
         that one first"
    )))
}

/// Removes this run's migration lock.
///
/// It also removes a partly written one, which would keep a store from being opened.
pub async fn remove_own_lock(ctx: &Context, armed: &Armed) -> Result<()> {
    let ctx = &ctx.of_source();
    let lock = find_own_lock(ctx).await?;
    let first = ctx.first()?;
    match ctx.platform.remove_entry(&first, KEY, armed).await {
        // A directory that did not take the lock refuses its removal, too.
        Err(error) if lock.is_none() && !error.is_transient() && !ctx.is_offline() => Ok(()),
        removed => Ok(removed?),
    }
}

/// True if the source has a migration lock of a run that shows that its data has moved.
pub(crate) async fn has_lock_of_run(ctx: &Context) -> Result<bool> {
    let lock = ctx.platform.read_entry(&ctx.first()?, KEY).await?;
    Ok(lock.is_some_and(|it| !data_dir::is_foreign_lock(&it)) && !ctx.can_take_over_files()?)
}

/// True if the source is known to have the lock of `bao operator migrate`, which has not finished.
pub(crate) async fn has_foreign_lock(ctx: &Context) -> bool {
    let Ok(first) = ctx.first() else { return false };
    let lock = ctx.platform.read_entry(&first, KEY).await;
    lock.is_ok_and(|it| it.is_some_and(|it| data_dir::is_foreign_lock(&it)))
}

/// True if the first member has a data directory on which a server would start.
pub async fn has_unlocked_data(ctx: &Context) -> Result<bool> {
    let (platform, first) = (&ctx.platform, ctx.first()?);
    Ok(platform.volume(&first).await?.file_data
        && platform.read_entry(&first, KEY).await?.is_none())
}

/// Returns the file of the migration lock, equal in every process of the run.
pub fn encode_lock(ctx: &Context) -> Vec<u8> {
    encode_lock_of(ctx.run)
}

/// Returns the file of the migration lock of any run.
pub fn encode_lock_of(run: Uuid) -> Vec<u8> {
    let start = run.get_timestamp().map_or(0, |time| time.to_unix().0);
    let start = jiff::Timestamp::from_second(start.cast_signed()).unwrap_or_default();
    let lock = json!({ "start": start.to_string(), "run": run });
    data_dir::encode(lock.to_string().as_bytes())
}
