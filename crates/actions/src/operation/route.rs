//! Chooses the built-in runbook that can move a source, where the usual one is not the best.

use super::migrate;
use baoctl_checks::check::{NAMESPACE_RUNBOOK, TESTED_VERSION};
use baoctl_checks::context::Context;
use baoctl_core::model::{StorageKind, parse_version};
use baoctl_platform::{Platform, find_auto_seal};

const DIRECT: &str = "migrate-raft-direct";
/// The routes of a migration, from the shortest outage to the longest.
const ROUTES: [(&str, &str); 3] = [
    (
        DIRECT,
        "shortest outage: writes the Raft store of one member",
    ),
    (
        NAMESPACE_RUNBOOK,
        "short outage: restores a snapshot into one member",
    ),
    (
        migrate::COMMAND.runbook,
        "longest outage: the nine steps restore into all members",
    ),
];

/// Lists the routes that can move a running server, each with what it does.
///
/// What cannot be read rules out none: the checks of the run decide.
pub async fn list_routes(ctx: &Context) -> Vec<(&'static str, &'static str)> {
    let Ok(release) = ctx.platform.release().await else {
        return ROUTES.into();
    };
    if release.storage == StorageKind::Raft {
        return Vec::new();
    }
    if !has_child_namespaces(ctx).await.unwrap_or(false) {
        return ROUTES.into();
    }
    let can_isolate = matches!(ctx.platform.isolation_obstacle().await, Ok(None));
    let fits = |(name, _): &(&str, &str)| match *name {
        DIRECT => parse_version(&release.version) >= vec![2, 6],
        NAMESPACE_RUNBOOK => can_isolate && release.version == TESTED_VERSION,
        _ => false,
    };
    ROUTES.into_iter().filter(fits).collect()
}

async fn has_child_namespaces(ctx: &Context) -> Option<bool> {
    let token = ctx.find_source_keys().await.ok()?.token;
    let node = ctx.node(&ctx.first().ok()?).ok()?;
    Some(!node.list(&token, "sys/namespaces").await.ok()?.is_empty())
}

/// Returns the runbook to follow in place of the default one of this name, and the reason.
pub async fn choose_route(
    default: &str,
    platform: &dyn Platform,
) -> Option<(&'static str, String)> {
    let is_migration = default == migrate::COMMAND.runbook;
    let direct = migrate::faster_runbook(default)?;
    if let Some(seal) = find_auto_seal(platform).await {
        let why = format!("the server unseals itself by its `{seal}` seal");
        return Some((direct, why));
    }
    (is_migration && is_down(platform).await?).then(|| (direct, "the server is down".to_owned()))
}

/// True if the first member is not configured for Raft, and is stopped or sealed.
async fn is_down(platform: &dyn Platform) -> Option<bool> {
    let first = platform.members().into_iter().next()?;
    let status = match platform.instance(&first).await.ok()? {
        Some(_) => platform.node(&first).ok()?.seal_status().await.ok(),
        None => None,
    };
    let is_closed = status.is_none_or(|it| it.sealed);
    Some(is_closed && platform.release().await.ok()?.storage != StorageKind::Raft)
}
