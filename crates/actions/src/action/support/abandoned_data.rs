//! Lists data of the source that a run does not migrate.

use itertools::Itertools;

use super::configuration::read_configuration;
use super::entry_paths::{FRESH_MOUNTS, FRESH_POLICIES, MountTable};
use super::source::read_manifest;
use crate::action::prelude::*;
use baoctl_storage::SourceState;

/// Lists what the source holds and a freshly initialised server does not.
pub async fn list_data(ctx: &Context) -> Result<Vec<String>> {
    let token = ctx.find_source_keys().await?.token;
    let node = ctx.node(&ctx.first()?)?;
    let manifest = read_manifest(ctx, SourceState::Live).await?;
    let has_children = manifest.keys().any(|key| key.starts_with("namespaces/"));
    let configuration = read_configuration(node.as_ref(), &token, has_children).await?;
    let mounts = MountTable::new(&configuration);
    let entries = manifest.keys().counts_by(|key| mounts.mount_of(&key));
    let mut data = Vec::new();
    for scope in configuration.scopes() {
        if !scope.path.is_empty() {
            data.push(format!("namespace {}", scope.path));
        }
        for (_, within, mount) in scope.list_mounts() {
            let path = format!("{}{within}", scope.path);
            let count = entries.get(&Some(&*path)).copied().unwrap_or_default();
            if count > 0 || !FRESH_MOUNTS.contains(&within.as_str()) {
                data.push(format!("{path} ({}), {count} entries", mount.kind));
            }
        }
        let mut policies = scope.policies.to_vec();
        policies.retain(|name| !FRESH_POLICIES.contains(&name.as_str()));
        data.extend(policies.iter().map(|name| scope.describe_policy(name)));
    }
    Ok(data)
}

/// Refuses to seal a source that was empty and now holds data.
///
/// Hours may have passed since the run checked it.
pub async fn check_source_is_still_empty(ctx: &Context) -> Result<()> {
    let abandoned = ctx.find::<AbandonedData>();
    if abandoned.is_none_or(|abandoned| !abandoned.items.is_empty()) {
        return Ok(());
    }
    let data = list_data(ctx).await?;
    ensure!(
        data.is_empty(),
        "the source has received data since the checks, and this run would not migrate it: {}. \
         Nothing was sealed. Roll back and start a new run, which asks about that data",
        data.join("; ")
    );
    Ok(())
}
