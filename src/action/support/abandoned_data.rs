//! Lists data of the source that a run does not migrate.

use std::collections::BTreeMap;

use super::configuration::read_configuration;
use super::entry_paths::{FRESH_MOUNTS, FRESH_POLICIES, MountTable};
use super::source::read_manifest;
use crate::action::prelude::*;
use crate::storage::{DigestSource, SourceState};

/// Lists what the source holds and a freshly initialised server does not.
pub async fn list_data(ctx: &Context) -> Result<Vec<String>> {
    let token = Keys::find_old(ctx).await?.token;
    let node = ctx.node(&ctx.first()?)?;
    let manifest = read_manifest(ctx, SourceState::Live).await?;
    let (mut keys, mut key) = (manifest.digests(), String::new());
    let mut has_children = false;
    while keys.next_digest(&mut key)?.is_some() {
        has_children |= key.starts_with("namespaces/");
    }
    let configuration = read_configuration(node.as_ref(), &token, has_children).await?;
    let (mounts, mut keys) = (MountTable::new(&configuration), manifest.digests());
    let mut entries: BTreeMap<String, u64> = BTreeMap::new();
    while keys.next_digest(&mut key)?.is_some() {
        if let Some(mount) = mounts.mount_of(&key) {
            *entries.entry(mount.to_owned()).or_default() += 1;
        }
    }
    let mut data = Vec::new();
    for scope in configuration.scopes() {
        if !scope.path.is_empty() {
            data.push(format!("namespace {}", scope.path));
        }
        for (_, within, mount) in scope.list_mounts() {
            let path = format!("{}{within}", scope.path);
            let count = entries.get(&path).copied().unwrap_or_default();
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
    if data.is_empty() {
        return Ok(());
    }
    bail!(
        "the source has received data since the checks, and this run would not migrate it: {}. \
         Nothing was sealed. Roll back and start a new run, which asks about that data",
        data.join("; ")
    )
}
