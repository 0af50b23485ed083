//! `baoctl check --config` of a server whose data is on Raft.

use super::health::lock_for_next_start;
use super::{describe_error, judge, offer_accept};
use crate::cli::accept::list_accepted;
use crate::session::{Chain, Exit, OpenTarget, Result};
use baoctl_actions::action::check_first_start;
use baoctl_checks::check::{HealthCheck, check_stopped_files};
use baoctl_checks::context::Context;
use baoctl_core::event::Findings;
use baoctl_core::files::create_private_directory;
use baoctl_core::model::{Finding, Verdict};

/// Tests the files of the next start, and tries that start on a harmless copy.
pub(super) async fn check_stopped(
    (target, chain): (&OpenTarget, &Chain),
    ctx: Context,
    skips_entries: bool,
) -> Result<Exit> {
    let failed = |error| describe_error(target, error);
    let mut found = Findings::new(ctx.observer.clone());
    check_stopped_files(&ctx, &mut found)
        .await
        .map_err(failed)?;
    let id = HealthCheck::NEXT_START;
    if let Err(error) = create_private_directory(target.platform.run_dir()) {
        let hint = "a scratch server needs room for a copy: name a directory with --work-dir";
        found.add(Finding::unchecked(id, error).with_hint(hint));
    } else {
        let lock = lock_for_next_start(target, chain);
        let armed = lock.as_ref().map(|it| &it.1);
        let tried = Box::pin(check_first_start(&ctx, &mut found, armed)).await;
        tried.map_err(failed)?;
    }
    let verdict = Verdict::of(
        &found.list,
        &list_accepted(&ctx.inputs.accepted, skips_entries),
    );
    let start = if verdict.has_failure() {
        "the next start would not serve the data"
    } else if verdict.is_complete() {
        "the next start would serve the data"
    } else {
        "could not try all of the next start"
    };
    let (level, exit) = judge(&verdict);
    ctx.note(level, format!("{start}: {verdict}"));
    offer_accept(&ctx, &verdict);
    Ok(exit)
}
