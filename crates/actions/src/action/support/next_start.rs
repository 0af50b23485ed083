//! Tries for `check` what the members would load at their next start, as `restart` does.

use super::change_trial::open_on_scratch;
use super::opening::save_member;
use super::rolling::await_spokesman;
use super::trial::remove_scratch;
use crate::action::prelude::*;
use baoctl_checks::check::HealthCheck;
use baoctl_core::files::remove_file;
use baoctl_core::model::Finding;
use baoctl_platform::ServerChange;
use baoctl_platform::config::trial::is_left_out;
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
    let Some(armed) = armed else {
        let why = "a run is unfinished, and may be using the scratch server";
        return Ok(Finding::unchecked(NEXT_START, why).with_hint("check again after its end"));
    };
    let doing = "opening a harmless copy on a scratch server with the changed configuration";
    ctx.note(Level::Info, doing);
    let save = async {
        let (member, keys) = (await_spokesman(ctx).await?, ctx.find_source_keys().await?);
        save_member(ctx, &member, &keys).await
    };
    let finding = match save.await {
        Ok(file) => {
            let (copy, change) = (
                (file.to_snapshot(), EntryFilter::Inert),
                ServerChange::default(),
            );
            let opened = open_on_scratch(ctx, copy, &change, file.has_auto_seal(), armed).await;
            let untried = changed.iter().filter(|it| is_left_out(it));
            let untried =
                untried.map(|it| format!("{it} was not tried: it acts outside the scratch server"));
            judge(opened.map(|it| it.warnings.into_iter().chain(untried).collect()))
        }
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
            "a server with the changed configuration opens a copy of the data",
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
            format!("a server with the changed configuration does not serve: {error}"),
            "restart no member until you have corrected that change, or undone it",
        ),
        Err(error) => Finding::unchecked(NEXT_START, error),
    }
}
