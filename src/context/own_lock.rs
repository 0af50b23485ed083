//! The migration lock: the entry `core/migration`, which keeps a server on file storage from
//! starting.

use serde_json::json;

use super::internal::{Context, Error, Result};
use crate::journal::Armed;
use crate::storage::data_dir;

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
        Err(error) if lock.is_none() && !error.is_transient() => Ok(()),
        removed => Ok(removed?),
    }
}

/// Returns the file of the migration lock, equal in every process of the run.
pub fn encode_lock(ctx: &Context) -> Vec<u8> {
    let start = ctx.run.get_timestamp().map_or(0, |time| time.to_unix().0);
    let start = jiff::Timestamp::from_second(start.cast_signed()).unwrap_or_default();
    let lock = json!({ "start": start.to_string(), "run": ctx.run });
    data_dir::encode(lock.to_string().as_bytes())
}
