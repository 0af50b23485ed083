//! Starts a scratch node on a copy of the data, and waits until it leads.

use std::path::Path;
use std::sync::Arc;

use super::cluster::{await_status, unseal_node};
use super::lead_failure::{LOG_LINES, LeadWatch, find_failure_to_lead};
use super::stopwatch::Stopwatch;
use crate::action::prelude::*;
use baoctl_bao::{Health, Node};
use baoctl_platform::ScratchOptions;
use baoctl_platform::scratch::ScratchStore;

/// Calls without an answer, one a second, after which a scratch node without a panic counts as dead.
const MISSED_ANSWERS: u32 = 15;

/// Restores a snapshot on a new scratch node, and unseals it with the old shares.
pub async fn restore_with_shares(
    ctx: &Context,
    snapshot: &Path,
    timings: &mut Timings,
    armed: &Armed,
) -> Result<Arc<dyn Node>> {
    let (version, mut watch) = (ctx.fact::<Source>()?.downgrade, Stopwatch::start());
    let options = ScratchOptions {
        version: version.as_deref(),
        ..ScratchOptions::default()
    };
    ctx.meter.waiting("the scratch node to start");
    let started = ctx.platform.start_scratch(options, armed).await?.node;
    let node = started.as_ref();
    timings.start = watch.lap();
    ctx.meter.waiting("the scratch node to initialise");
    let temporary = node.init(1, 1, armed).await?;
    timings.init = watch.lap();
    open_scratch(ctx, node, &temporary, armed).await?;
    timings.lead = watch.lap();
    let meter = ctx.meter.as_ref();
    node.restore_snapshot(&temporary.token, snapshot, meter, armed)
        .await?;
    let what = "the scratch node to seal itself after the restore";
    meter.waiting(what);
    let was_restarted = ctx.platform.wake_scratch(armed).await?;
    await_status(ctx, node, what, Duration::from_mins(2), |it| it.sealed).await?;
    timings.restore = watch.lap();
    if was_restarted {
        timings.restore += SLEEP - timings.start;
    }
    let opened = open_scratch(ctx, node, &ctx.find_source_keys().await?, armed).await;
    opened.map_err(|it| explain_wrong_key(ctx, it))?;
    timings.reopen = watch.lap();
    Ok(started)
}

/// Replaces the server's words on its cipher by what they mean for the operator.
fn explain_wrong_key(ctx: &Context, error: Error) -> Error {
    let Error::WrongKey { member, why } = error else {
        return error;
    };
    ctx.note(Level::Detail, why);
    let why = "these shares do not open a copy of your data. One is mistyped, of another server, or from before a rotation";
    Error::WrongKey {
        member,
        why: why.to_owned(),
    }
}

/// Starts a scratch node on the store of a snapshot, and waits until it leads.
pub async fn start_on_store(
    ctx: &Context,
    snapshot: &Path,
    timings: &mut Timings,
    armed: &Armed,
) -> Result<Arc<dyn Node>> {
    let options = ScratchOptions {
        is_plain: true,
        ..ScratchOptions::on(ScratchStore::of(snapshot))
    };
    lead_on_store(ctx, options, timings, armed).await
}

/// Starts a scratch node on a store, with the run's version and seal, and waits until it leads.
pub async fn lead_on_store(
    ctx: &Context,
    options: ScratchOptions<'_>,
    timings: &mut Timings,
    armed: &Armed,
) -> Result<Arc<dyn Node>> {
    let (version, seal) = (
        ctx.find::<Source>().and_then(|it| it.downgrade),
        ctx.auto_seal(),
    );
    let options = ScratchOptions {
        version: version.as_deref(),
        needs_seal: seal.is_some(),
        is_remote: seal.as_ref().is_some_and(AutoSeal::is_remote),
        ..options
    };
    let mut watch = Stopwatch::start();
    let start = async {
        ctx.meter.waiting("the scratch node to start on its store");
        let started = ctx.platform.start_scratch(options, armed).await?;
        let (node, writing) = (started.node, started.store_seconds);
        timings.store = Some(writing);
        let start = (watch.lap() - writing - started.delay_seconds).max(0.0);
        if timings.start == 0.0 {
            timings.start = start;
        }
        let status = node.seal_status().await?;
        ensure!(status.initialized, "the server finds no data in it");
        if ctx.lacks_keys() {
            return Ok(node);
        }
        open_scratch(ctx, node.as_ref(), &ctx.find_source_keys().await?, armed).await?;
        timings.lead = watch.lap();
        Ok::<_, Error>(node)
    };
    start.await.map_err(|error| match &seal {
        // A cluster that refuses the pod says nothing of the seal.
        _ if matches!(error, Error::Platform(baoctl_platform::Error::Cluster { .. })) => error,
        Some(AutoSeal { kind, .. }) if !error.is_transient() => Error::refused(format!(
            "a server with the `{kind}` seal does not open a copy of the data, so no server would start. Do not \
             restart one that runs: repair the seal, then try again. Cause: {error}"
        )),
        _ => error,
    })
}

/// Unseals the scratch node, and waits until it leads or has died.
async fn open_scratch(ctx: &Context, node: &dyn Node, keys: &Keys, armed: &Armed) -> Result<()> {
    let open = async {
        unseal_node(ctx, node, keys, armed).await?;
        await_scratch_leader(ctx, node).await
    };
    let words = tokio::select! {
        biased;
        opened = open => match opened {
            Err(error) if error.is_transient() => match ctx.read_scratch_words().await {
                (words, true) => words,
                _ => return Err(error),
            },
            opened => return opened,
        },
        words = await_death(ctx, node) => words,
    };
    bail!("the scratch node has died. Its log ends with {words:?}")
}

/// Returns the last words of the scratch node, once it has panicked or stays away.
async fn await_death(ctx: &Context, node: &dyn Node) -> String {
    let mut missed = 0;
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let status = node.seal_status().await;
        let is_away = matches!(
            status,
            Err(baoctl_bao::Error::Unreachable { .. } | baoctl_bao::Error::Broken { .. })
        );
        if !is_away || !ctx.platform.answers().await {
            missed = 0;
            continue;
        }
        missed += 1;
        let (words, has_panicked) = ctx.read_scratch_words().await;
        if has_panicked || missed >= MISSED_ANSWERS {
            return words;
        }
    }
}

/// Waits until the scratch node is active.
pub async fn await_scratch_leader(ctx: &Context, node: &dyn Node) -> Result<()> {
    let (what, watch) = ("the scratch node to lead", LeadWatch::start());
    let observe = async || {
        let seen = match node.health().await {
            Ok(Health::Active) => return Ok(Readiness::Ready(())),
            // A node with a new seal answers so until it leads and has migrated the data.
            Err(error) if error.status() == Some(500) => error.to_string(),
            other => format!("{:?}", other?).to_lowercase(),
        };
        watch.judge(what, seen, read_failure_to_lead(ctx)).await
    };
    let (limit, pause) = (Duration::from_mins(1), Duration::from_millis(25));
    ctx.wait_for(what, limit, pause, observe).await
}

/// Returns the line in which the scratch node says why it cannot lead.
pub async fn read_failure_to_lead(ctx: &Context) -> Option<String> {
    let log = ctx.platform.scratch_log(LOG_LINES).await.ok()?;
    if let Some(line) = find_failure_to_lead(&log) {
        return Some(line.to_owned());
    }
    let (words, has_panicked) = ctx.read_scratch_words().await;
    has_panicked.then_some(words)
}
