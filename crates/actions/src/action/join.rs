//! Waits until each follower has found its leader.

use std::sync::OnceLock;

use tokio::time::Instant;

use super::prelude::*;
use super::support::cluster::{start_and_unseal, start_members};
use super::support::keys::{check_old_key_is_stashed, current_keys};

/// See [`super::ActionSpec::Join`].
pub struct Join;

/// Seconds until the followers have found their leader, as measured: they ask every 2 s.
const SECONDS: f64 = 1.5;
/// Time in which a follower repeats its join twice. A log line may be older than a repair.
const TWO_JOINS: Duration = Duration::from_secs(5);
/// Lines at the end of a log that cover one attempt to join.
const LOG_LINES: usize = 40;

/// Observes whether the followers have found their leader.
///
/// A follower that knows an initialised leader, holds its challenge and waits for the key reports
/// `initialized` (source: `Core.InitializedLocally` and `isRaftUnseal` of the server).
async fn observe_followers(ctx: &Context, followers: &[String]) -> Result<Readiness<Evidence>> {
    for member in followers {
        if ctx.platform.instance(member).await?.is_none() {
            return Ok(Readiness::NotYet(format!("{member} is down")));
        }
        if !ctx.node(member)?.seal_status().await?.initialized {
            let seen = format!("{member} has not found its leader");
            return Ok(Readiness::NotYet(seen));
        }
    }
    let summary = format!("{} found their leader", followers.join(", "));
    Ok(Readiness::Ready(Evidence::new(summary)))
}

/// Finds a waiting follower whose log says that TLS with the first member fails.
async fn find_tls_failure(ctx: &Context, followers: &[String]) -> Result<Option<Error>> {
    // `retry_join` also names the other followers, which need not accept it.
    let others: Vec<String> = ctx.followers().iter().map(|it| format!("//{it}")).collect();
    let is_failure = |line: &String| {
        line.contains("failed to get raft challenge")
            && (line.contains("x509: ") || line.contains("tls: "))
            && !others.iter().any(|address| line.contains(address))
    };
    for member in followers {
        let log = ctx.read_log(member, LOG_LINES).await;
        if let Some(line) = log.into_iter().rfind(is_failure)
            && !ctx.node(member)?.seal_status().await?.initialized
        {
            let member = member.clone();
            return Ok(Some(Error::CannotJoin { member, line }));
        }
    }
    Ok(None)
}

/// Waits for the followers. A timeout shows the end of their logs.
async fn await_followers(ctx: &Context, followers: &[String]) -> Result<Evidence> {
    let what = "the followers to find their leader";
    let (limit, pause) = (Duration::from_mins(2), Duration::from_millis(200));
    let first_seen = OnceLock::new();
    let observe = async || {
        let observed = observe_followers(ctx, followers).await?;
        if let Readiness::NotYet(_) = observed
            && let Some(failure) = find_tls_failure(ctx, followers).await?
            && first_seen.get_or_init(Instant::now).elapsed() >= TWO_JOINS
        {
            return Err(failure);
        }
        Ok(observed)
    };
    let (mut last, after) = match ctx.wait_for(what, limit, pause, observe).await {
        Err(Error::Stuck { last, after, .. }) => (last, after),
        awaited => return awaited,
    };
    for member in followers {
        for line in ctx.platform.log_tail(member, 3).await? {
            last = format!("{last}\n  {member}: {line}");
        }
    }
    let what = format!(
        "{what} (open ports 8200 and 8201 between the members: they join on 8200 and replicate on \
         8201)"
    );
    Err(Error::Stuck { what, last, after })
}

#[async_trait]
impl Action for Join {
    fn title(&self, _: &Context) -> String {
        "wait until each follower has found its leader".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.first()?;
        Ok(calls![
            "{first}: start if it is down, unseal if it is sealed",
            "each follower: start if it is down; GET sys/seal-status until it is initialized",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        Observation::from_readiness(observe_followers(ctx, &ctx.followers()).await)
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        estimate.add(SECONDS, 0.0);
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let followers = ctx.followers();
        check_old_key_is_stashed(ctx).await?;
        let keys = current_keys(ctx).await?;
        // The followers find no leader before the first member is unsealed.
        start_and_unseal(ctx, &[ctx.first()?], &keys, &armed).await?;
        start_members(ctx, &followers, &armed).await?;
        if ctx.platform.has_ordered_start().await? {
            // The next member is created only when this one is unsealed.
            for follower in &followers {
                if ctx.platform.instance(follower).await?.is_none() {
                    // This fails as soon as its server keeps exiting.
                    ctx.platform.start_server(follower, &armed).await?;
                }
                let follower = std::slice::from_ref(follower);
                await_followers(ctx, follower).await?;
                start_and_unseal(ctx, follower, &keys, &armed).await?;
            }
        }
        Ok(await_followers(ctx, &followers).await?.into())
    }
}
