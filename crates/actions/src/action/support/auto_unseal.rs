//! Servers that unseal themselves: the wait for that, and what a run leaves out for them.

use tokio::time::Instant;

use crate::action::prelude::*;
use baoctl_bao::Node;

/// Time after which a logged failure counts: the server tries again every 5 s.
const PATIENCE: Duration = Duration::from_secs(7);
/// Time for a server without a failure, which may have to join first.
const LIMIT: Duration = Duration::from_mins(2);
const LOG_LINES: usize = 20;
/// The beginnings of the server's words when its seal fails: in an unseal, and at a start, which then ends.
const FAILURES: [&str; 2] = ["failed to unseal core", "Error configuring seal"];
/// A part of those words where the server only has no data yet.
const NO_DATA: &str = "but none were found";

/// Waits until a member or the scratch node has unsealed itself. An error has the seal's own words.
pub async fn await_own_unseal(ctx: &Context, node: &dyn Node) -> Result<()> {
    let (name, began) = (node.name(), Instant::now());
    let observe = async || {
        match node.seal_status().await {
            Ok(status) if status.sealed => {}
            Ok(_) => return Ok(Readiness::Ready(())),
            // Its controller starts it again, and the seal may work by then.
            Err(error) => {
                let failure = find_failure(ctx, name).await;
                return failure.map(Readiness::NotYet).ok_or(error.into());
            }
        }
        if began.elapsed() >= PATIENCE
            && let Some(failure) = find_failure(ctx, name).await
        {
            bail!("{name} stays sealed: {failure}");
        }
        let hint = if began.elapsed() < 2 * PATIENCE {
            ""
        } else {
            "; after `bao operator seal` only a restart unseals it"
        };
        Ok(Readiness::NotYet(format!("sealed{hint}")))
    };
    let what = format!("{name} to unseal itself");
    let pause = Duration::from_millis(50);
    ctx.wait_for(&what, LIMIT, pause, observe).await
}

async fn find_failure(ctx: &Context, name: &str) -> Option<String> {
    let log = if ctx.platform.members().iter().any(|it| it == name) {
        ctx.platform.log_tail(name, LOG_LINES).await
    } else {
        ctx.platform.scratch_log(LOG_LINES).await
    };
    let log = log.ok()?;
    let is_failure = |line: &String| FAILURES.iter().any(|it| line.contains(it));
    let start = log.iter().rposition(is_failure)?;
    // The lines of an error that has several begin with a bar.
    let more = log[start + 1..].iter().take_while(|line| {
        let starts = [" ", "*", "URL: ", "Code: "];
        starts.iter().any(|it| line.starts_with(it)) || line.trim().is_empty()
    });
    let lines = log[start..=start].iter().chain(more).map(|it| it.trim());
    let text = lines.collect::<Vec<_>>().join(" ");
    let text = &text[FAILURES.iter().find_map(|it| text.find(it))?..];
    (!text.contains(NO_DATA)).then(|| text.to_owned())
}

/// Returns the observation of an action that handles unseal shares, if the source or the run has none.
pub fn skip_without_shares(ctx: &Context) -> Option<Observation> {
    if ctx.lacks_keys() {
        return Some(Observation::NotApplicable("no keys were given".to_owned()));
    }
    let kind = ctx.auto_seal()?.kind;
    let why = format!("the server unseals itself by its `{kind}` seal");
    Some(Observation::NotApplicable(why))
}

/// Returns the observation of a comparison that needs a token, if the run has none.
pub async fn skip_without_token(ctx: &Context) -> Result<Option<Observation>> {
    let skipped = || Observation::NotApplicable("left out: there is no token".to_owned());
    Ok(ctx.lacks_token().await?.then(skipped))
}

/// Returns the observation of a test of all members, if they may differ in their seal.
pub fn skip_between_seals(ctx: &Context) -> Option<Observation> {
    let why = "left out: the change of the seal has not ended, and tests each member at its end";
    ctx.find_coming_seal()
        .map(|_| Observation::NotApplicable(why.to_owned()))
}
