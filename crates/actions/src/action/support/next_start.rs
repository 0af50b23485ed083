//! Tries for `check` what the members would load at their next start, as `restart` does.

use super::backup_test::check_file;
use super::change_trial::open_on_scratch;
use super::opening::save_member;
use super::rolling::await_spokesman;
use super::trial::remove_scratch;
use crate::action::prelude::*;
use baoctl_checks::check::{DECRYPTS, HealthCheck, SnapshotFile, check_cluster_of_runs};
use baoctl_core::event::Findings;
use baoctl_core::files::remove_file;
use baoctl_core::model::Finding;
use baoctl_platform::config::trial::is_left_out;
use baoctl_platform::{ServerChange, StartedScratch};
use baoctl_storage::EntryFilter;

const NEXT_START: &str = HealthCheck::NEXT_START;

/// Opens a harmless copy of the data on a scratch server with the members' next configuration.
///
/// `changed` names what they have not loaded. Without `armed`, a run may be using the scratch server.
pub async fn check_next_start(
    ctx: &Context,
    changed: &[String],
    armed: Option<&Armed>,
) -> Result<Finding> {
    let save = async {
        let (member, keys) = (await_spokesman(ctx).await?, ctx.find_source_keys().await?);
        save_member(ctx, &member, &keys).await
    };
    let open = async |file: SnapshotFile, armed: &Armed| {
        let untried = changed.iter().filter(|it| is_left_out(it));
        let untried =
            untried.map(|it| format!("{it} was not tried: it acts outside the scratch server"));
        let opened = open_copy(ctx, &file, armed).await;
        judge(opened.map(|it| it.warnings.into_iter().chain(untried).collect()))
    };
    try_on_scratch(ctx, save, open, armed).await
}

/// Does the same for a server that does not run. Without its shares, the scratch server only starts.
///
/// With them it also checks each entry, and that this version has the plugin of each mount.
pub async fn check_first_start(
    ctx: &Context,
    found: &mut Findings,
    armed: Option<&Armed>,
) -> Result<()> {
    let (keys, version) = (
        ctx.find_any_keys().await?,
        ctx.platform.release().await?.version,
    );
    let member = ctx.first()?;
    let open = async |file: SnapshotFile, armed: &Armed| {
        let auto_seal = file.seal().filter(|it| !it.is_shamir());
        // Shares that are too few or wrong say nothing about the next start.
        ctx.set_offline_run(auto_seal.is_none() && file.open(&keys).is_err());
        if let Some(seal) = auto_seal {
            ctx.set_auto_seal(seal.name()).await;
        }
        match check_file(ctx, &file, (&member, &version), &keys, Some(armed)).await {
            Ok(shown) => found.list.extend(shown),
            Err(error) => found.add(Finding::unchecked(DECRYPTS, error)),
        }
        let tried = async {
            let started = open_copy(ctx, &file, armed).await?;
            let cluster = started.node.seal_status().await?.cluster_id;
            check_cluster_of_runs(ctx, cluster.as_deref(), found);
            Ok(started.warnings)
        };
        match tried.await {
            Ok(warnings) if warnings.is_empty() && ctx.lacks_keys() => Finding::pass(
                NEXT_START,
                "a server with the next configuration starts on a copy of the data; no unseal was tried",
            ),
            tried => judge(tried),
        }
    };
    let tried = try_on_scratch(ctx, save_member(ctx, &member, &keys), open, armed).await?;
    found.add(tried);
    Ok(())
}

/// Returns a scratch server that leads on the copy.
async fn open_copy(ctx: &Context, file: &SnapshotFile, armed: &Armed) -> Result<StartedScratch> {
    let (copy, change) = (
        (file.to_snapshot(), EntryFilter::Inert),
        ServerChange::default(),
    );
    open_on_scratch(ctx, copy, &change, file.has_auto_seal(), armed).await
}

/// Saves the data, lets `open` try it, and removes the copy and the scratch server.
async fn try_on_scratch(
    ctx: &Context,
    save: impl Future<Output = Result<SnapshotFile>>,
    open: impl AsyncFnOnce(SnapshotFile, &Armed) -> Finding,
    armed: Option<&Armed>,
) -> Result<Finding> {
    let Some(armed) = armed else {
        let why = "a run is unfinished, and may be using the scratch server";
        return Ok(Finding::unchecked(NEXT_START, why).with_hint("check again after its end"));
    };
    let doing = "opening a harmless copy on a scratch server with the next configuration";
    ctx.note(Level::Info, doing);
    let finding = match save.await {
        Ok(file) => open(file, armed).await,
        Err(error) => Finding::unchecked(NEXT_START, error),
    };
    remove_file(&ctx.file(CLUSTER_SNAPSHOT))?;
    // Without the right to make the server, there is none to remove it.
    if let Err(error) = remove_scratch(ctx, armed).await
        && error.status() != Some(403)
    {
        return Err(error);
    }
    Ok(finding)
}

/// Judges a trial by its warnings, which say what it has left out, or by its error.
fn judge(opened: Result<Vec<String>>) -> Finding {
    use baoctl_platform::Error::DidNotStart;
    match opened {
        Ok(warnings) if warnings.is_empty() => Finding::pass(
            NEXT_START,
            "a server with the next configuration opens a copy of the data",
        ),
        Ok(warnings) => {
            let why = format!(
                "a server opens a copy of the data, but {}",
                warnings.join("; ")
            );
            let hint = "`baoctl docs restart` says what to do if a member does not start";
            Finding::unchecked(NEXT_START, why).with_hint(hint)
        }
        Err(
            error @ (Error::Platform(DidNotStart { .. })
            | Error::Refused { .. }
            | Error::WrongKey { .. }
            | Error::Stuck { .. }),
        ) => Finding::fail(
            NEXT_START,
            format!("a server with the next configuration does not serve: {error}"),
            "restart no member until you have corrected the configuration or the version, or undone that change",
        ),
        Err(error) => Finding::unchecked(NEXT_START, error),
    }
}
