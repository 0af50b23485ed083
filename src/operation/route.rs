//! Chooses the built-in runbook that can move a source, where the usual one is not the best.

use super::{migrate, restore};
use crate::model::StorageKind;
use crate::platform::{Platform, find_auto_seal};

/// Returns the runbook to follow in place of the default one of this name, and the reason.
pub(crate) async fn choose_route(
    default: &str,
    platform: &dyn Platform,
) -> Option<(&'static str, String)> {
    let is_migration = default == migrate::COMMAND.runbook;
    let direct = match migrate::faster_runbook(default) {
        Some(name) => name,
        None if default == restore::COMMAND.runbook => "restore-direct",
        None => return None,
    };
    if let Some(seal) = find_auto_seal(platform).await {
        let why = format!("the server unseals itself by its `{seal}` seal");
        return Some((direct, why));
    }
    (is_migration && is_down(platform).await?).then(|| (direct, "the server is down".to_owned()))
}

/// True if the first member is configured for file storage, and is stopped or sealed.
async fn is_down(platform: &dyn Platform) -> Option<bool> {
    let first = platform.members().into_iter().next()?;
    let status = match platform.instance(&first).await.ok()? {
        Some(_) => platform.node(&first).ok()?.seal_status().await.ok(),
        None => None,
    };
    let is_closed = status.is_none_or(|it| it.sealed);
    Some(is_closed && platform.release().await.ok()?.storage == StorageKind::File)
}
