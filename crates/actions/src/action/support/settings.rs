//! Changes the version or the seal of the release, and finds out which the cluster has.

use super::release::keep_reconcilers_suspended;
use super::rolling::{Pass, await_spokesman};
use super::run_files::open_and_remove;
use crate::action::prelude::*;
use baoctl_platform::{ServerChange, SwitchPlan};

/// Lists the calls of a change, and its difference.
pub async fn describe_change(ctx: &Context, change: &ServerChange) -> Result<Vec<String>> {
    let before = ctx.fact::<CheckedCluster>()?.settings;
    let change = &ctx.name_image(change);
    let plan = ctx
        .platform
        .settings()
        .preview_change(&before, change)
        .await?;
    Ok(list_calls(&plan))
}

fn list_calls(plan: &SwitchPlan) -> Vec<String> {
    let by = if plan.is_manual { "manual step: " } else { "" };
    let calls = plan.calls.iter().map(|it| format!("{by}{it}"));
    calls.chain(plan.diff.lines().map(str::to_owned)).collect()
}

/// True if the release has this change.
pub async fn has_change(ctx: &Context, change: &ServerChange) -> Result<bool> {
    let before = ctx.fact::<CheckedCluster>()?.settings;
    let change = &ctx.name_image(change);
    Ok(ctx.platform.settings().has_change(&before, change).await?)
}

/// Changes the release, unless that is done. Its servers are outdated afterwards.
pub async fn apply_change(ctx: &Context, change: &ServerChange, armed: &Armed) -> Result<()> {
    keep_reconcilers_suspended(ctx, armed).await?;
    if has_change(ctx, change).await? {
        return Ok(());
    }
    let (before, settings) = (
        ctx.fact::<CheckedCluster>()?.settings,
        ctx.platform.settings(),
    );
    let change = &ctx.name_image(change);
    Pass::forget(ctx)?;
    // A refused preview must not stop a rollback: the change reports what stops it.
    if let Ok(plan) = settings.preview_change(&before, change).await
        && plan.is_manual
    {
        let steps = list_calls(&plan).join("\n");
        ctx.note(Level::Warn, format!("make these changes now, and delete no pod; the run continues when it sees them\n{steps}"));
    }
    let meter = ctx.meter.as_ref();
    Ok(settings.apply_change(&before, change, meter, armed).await?)
}

/// Returns the name of the settings that a restart would load; `None` in a run that changes them.
pub async fn name_given_settings(ctx: &Context) -> Result<Option<TriedSettings>> {
    if *ctx.request()? != Request::Restart {
        return Ok(None);
    }
    let name = ctx.platform.settings().name_settings().await?;
    Ok(Some(TriedSettings(name)))
}

/// Returns the type of the seal that the data has.
///
/// Only a leader knows it: a standby shows the seal that it started with. A leader that still has
/// the seal from before a migration answers 500, so its snapshot must tell.
pub async fn read_seal_of_data(ctx: &Context) -> Result<String> {
    let member = await_spokesman(ctx).await?;
    let node = ctx.node(&member)?;
    if ctx.find_leader().await.as_ref() == Some(&member)
        && let Ok(status) = node.seal_status().await
    {
        return Ok(status.kind);
    }
    let (file, token) = (
        ctx.file(CLUSTER_SNAPSHOT),
        ctx.find_source_keys().await?.token,
    );
    ctx.save_cluster(node.as_ref(), &token, &file).await?;
    blocking(move || -> Result<String> {
        let mut snapshot = open_and_remove(&file)?;
        while let Some((key, value)) = snapshot.next_entry()? {
            if key == "core/seal-config" {
                let config: serde_json::Value = serde_json::from_slice(value).unwrap_or_default();
                return Ok(config["type"].as_str().unwrap_or_default().to_owned());
            }
        }
        bail!("the snapshot of {member} has no `core/seal-config`")
    })
    .await
}

/// Says what clients notice of restarts, and what the trial has found.
pub fn describe_restarts(ctx: &Context) -> Vec<String> {
    let restarts = match ctx.find::<CheckedCluster>().map_or(1, |it| it.voters) {
        1 => "clients are not served whenever the only voter restarts",
        _ => "the members restart one at a time; clients wait while the leader steps down",
    };
    let mut lines = vec![restarts.to_owned()];
    lines.extend(ctx.find::<TriedChange>().into_iter().flat_map(|it| it.0));
    lines
}
