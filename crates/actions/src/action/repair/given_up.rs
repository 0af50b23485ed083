//! Keeps the data that a repair gives up, in files that no command removes.

use std::path::PathBuf;

use super::stores::{copy_file, fetch_files, save_store};
use crate::action::prelude::*;
use baoctl_storage::has_log_entries;

/// Copies the log of a member whose store is lost, unless it has no entry.
async fn keep_log(ctx: &Context, member: &str) -> Result<Option<PathBuf>> {
    let files = fetch_files(ctx, member, &ctx.file(CLUSTER_SNAPSHOT)).await?;
    let Some(files) = files.filter(|it| has_log_entries(&it.log)) else {
        return Ok(None);
    };
    let copy = ctx.name_given_up(member).with_extension("raft-log");
    copy_file(&files.log, &copy)?;
    Ok(Some(copy))
}

/// Copies the logs of the members whose store is lost. One of them has writes that fit no store.
async fn keep_logs(ctx: &Context, found: &Diagnosis) -> Result<Vec<PathBuf>> {
    let mut kept = Vec::new();
    for (member, name) in ctx.platform.members().iter().zip(&found.members) {
        let is_own = |it: &MemberStore| it.member == *name && it.details.backup.is_none();
        if found.stores.iter().any(is_own) || found.given_up.contains(name) {
            continue;
        }
        kept.extend(keep_log(ctx, member).await?);
    }
    Ok(kept)
}

/// Saves the stores of `--gone`, and whatever has data that the `chosen` store lacks.
pub(super) async fn keep_given_up(
    ctx: &Context,
    found: &Diagnosis,
    chosen: Option<&MemberStore>,
) -> Result<GivenUpFiles> {
    let mut files = Vec::new();
    for (member, name) in ctx.platform.members().iter().zip(&found.members) {
        if !found.given_up.contains(name) {
            continue;
        }
        let file = ctx.name_given_up(member);
        if ctx.platform.instance(member).await?.is_some()
            && ctx.reports(member, |it| !it.sealed).await?
        {
            ctx.save_running_store(member, &file).await?;
        } else {
            match save_store(ctx, member, &file).await {
                Ok(true) => {}
                Ok(false) => {
                    files.extend(keep_log(ctx, member).await?);
                    continue;
                }
                // That may be why the operator has given it up.
                Err(error) if !error.is_transient() => {
                    ctx.note(
                        Level::Warn,
                        format!("no snapshot of {name} is kept: {error}"),
                    );
                    continue;
                }
                Err(error) => return Err(error),
            }
        }
        files.push(file);
    }
    let newer = chosen.and_then(|it| found.find_newer_backup(it));
    let damaged = chosen.filter(|it| !it.details.damaged.is_empty());
    // A restore begins the index again, so a backup with a higher one may be the older data.
    let stores = found.stores.iter().filter(|it| it.details.backup.is_none());
    let replaced = stores.max_by(|one, other| one.compare(other));
    let replaced = replaced.filter(|_| chosen.is_some_and(|it| it.details.backup.is_some()));
    let copies = [
        (replaced.map(|it| ctx.file(&it.file)), "replaced-store"),
        (newer.map(|it| it.path.clone()), "newer-backup"),
        (damaged.map(|it| ctx.file(&it.file)), "damaged-entries"),
    ];
    for (from, what) in copies {
        // A backup may have been moved to a safer place.
        if let Some(from) = from.filter(|it| it.is_file()) {
            copy_file(&from, &ctx.name_given_up(what))?;
            files.push(ctx.name_given_up(what));
        }
    }
    if chosen.is_some_and(|it| it.details.unreplayed_index.is_some()) {
        files.extend(keep_logs(ctx, found).await?);
    }
    Ok(GivenUpFiles(
        files.iter().map(|it| it.display().to_string()).collect(),
    ))
}
