//! The checks and the export before the rollback of a restore over a cluster.

use std::path::Path;

use super::cluster::{broken_label, list_unsealed_members};
use super::opening::{is_closed_to, read_file};
use crate::action::prelude::*;
use baoctl_core::model::Invocation;
use baoctl_storage::SnapshotReader;

/// Saves the restored cluster, whose only token the run may have revoked. Returns its number of entries.
pub async fn save_restored(ctx: &Context, to: &Path) -> Result<u64> {
    ensure!(
        !ctx.state.is_restore_received(),
        "the members have their data from before the restore again"
    );
    let unsealed = list_unsealed_members(ctx).await?.into_iter().next();
    let Some(member) = ctx.find_active_member().await?.or(unsealed) else {
        bail!("no member is unsealed");
    };
    ctx.save_served_data(&member, to).await?;
    let mut saved = SnapshotReader::open(to)?;
    blocking(move || -> Result<u64> {
        while saved.next_entry()?.is_some() {}
        Ok(saved.entries())
    })
    .await
}

/// Refuses a rollback unless the members still have their old files, and the operator's keys open them.
pub async fn check_can_return(ctx: &Context) -> Result<()> {
    if ctx.state.has_started_undo() {
        return Ok(());
    }
    let (kept, found) = (ctx.name_overwritten(), ctx.fact::<Diagnosis>()?);
    let (keys, label) = (ctx.find_source_keys().await?, broken_label(ctx));
    ensure!(
        !read_file(ctx, kept.clone())
            .await
            .is_ok_and(|it| is_closed_to(&it, &keys)),
        Remedy::OtherKeys,
        "these shares do not open the data from before the restore. Nothing was stopped: give its shares with --keys-file"
    );
    for (member, name) in ctx.platform.members().iter().zip(&found.members) {
        let aside = ctx.platform.volume(member).await?.raft_aside;
        let had_store = ctx.find::<RecoveredIndex>().is_some()
            && found.stores.iter().any(|it| it.member == *name);
        ensure!(
            !had_store || aside.iter().any(|it| it.ends_with(&label)),
            "{name} no longer has its Raft files from before the restore. Nothing was stopped. To get that data back, \
             restore {} with --overwrite",
            kept.display()
        );
    }
    Ok(())
}

/// True if the operator's command rolls back the other machines too.
pub fn covers_other_machines(ctx: &Context) -> bool {
    ctx.is_overwrite() && Invocation::current().has_other_machines()
}
