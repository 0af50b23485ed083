//! Keeps the data that a repair gives up, in files that no command removes.

use std::path::PathBuf;

use super::stores::{copy_snapshot, save_store};
use crate::action::prelude::*;

fn name_file(ctx: &Context, what: &str) -> PathBuf {
    let name = format!("given-up-{}-{what}.snap", ctx.run);
    ctx.platform.run_dir().join(name)
}

/// Saves the stores of `--gone`, a newer backup, and the chosen store if it loses entries.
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
        let file = name_file(ctx, member);
        if ctx.platform.instance(member).await?.is_some()
            && ctx.reports(member, |it| !it.sealed).await?
        {
            ctx.save_running_store(member, &file).await?;
        } else {
            match save_store(ctx, member, &file).await {
                Ok(true) => {}
                Ok(false) => continue,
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
    let copies = [
        (newer.map(|it| it.path.clone()), "newer-backup"),
        (damaged.map(|it| ctx.file(&it.file)), "damaged-entries"),
    ];
    for (from, what) in copies {
        // A backup may have been moved to a safer place.
        if let Some(from) = from.filter(|it| it.is_file()) {
            copy_snapshot(&from, &name_file(ctx, what))?;
            files.push(name_file(ctx, what));
        }
    }
    Ok(GivenUpFiles(
        files.iter().map(|it| it.display().to_string()).collect(),
    ))
}
