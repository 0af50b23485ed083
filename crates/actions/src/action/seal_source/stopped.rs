//! A server that was down before the run: nothing is sealed, and it must not serve again.

use super::shared::{check_can_seal, evidence, observe_unsealed, with_stop};
use crate::action::prelude::*;
use crate::action::support::cluster::clear_followers;
use baoctl_checks::context::sealed_source::SealedData;

const AS_BEFORE: &str = "does not serve the old data, as before the run";

pub(super) struct KeepStopped;

async fn describe_stopped(ctx: &Context) -> Result<Evidence> {
    let summary = if ctx.is_offline() {
        "it has, and no server has opened a store there".to_owned()
    } else {
        format!("{} {AS_BEFORE}", ctx.first()?)
    };
    evidence(ctx, summary).await
}

#[async_trait]
impl Action for KeepStopped {
    fn title(&self, ctx: &Context) -> String {
        if ctx.is_offline() {
            return "check that the volume has room for the store".to_owned();
        }
        let first = ctx.first().unwrap_or_default();
        format!("check that {first} still serves no client")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.first()?;
        let mut calls = calls!["{first}: GET sys/seal-status, if it runs"];
        if ctx.is_offline() {
            return Ok(calls![
                "{first}: check that no server has opened a Raft store"
            ]);
        } else if ctx.auto_seal().is_none() {
            calls.extend(calls!["{first}: read mounts, auth methods, policies and audit devices from the data directory"]);
        }
        with_stop(ctx, calls)
    }

    async fn read_before(&self, ctx: &Context) -> Result<Evidence> {
        // Only the comparison with a server needs it.
        if ctx.auto_seal().is_some() || ctx.is_offline() {
            return Ok(Evidence::default());
        }
        let (keys, source) = (ctx.find_source_keys().await?, ctx.fact::<Source>()?);
        let data = SealedData::open(ctx, &keys, source.threshold).await?;
        Ok(Evidence::default().with(&data.read_configuration().await?))
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let found = observe_unsealed(ctx).await?;
        if found != Observation::Pending || ctx.find::<SealedSource>().is_none() {
            return Ok(found);
        }
        Ok(Observation::Done(describe_stopped(ctx).await?))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let first = ctx.first()?;
        check_can_seal(ctx, 1).await?;
        if ctx.platform.stops_sealed_source() {
            // It may crash and restart all the time, or a script may unseal it.
            ctx.platform.stop_server(&first, &armed).await?;
        }
        Ok(describe_stopped(ctx).await?.into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(calls![if !ctx.is_offline() =>
            "each follower: move its Raft files aside, if it has some"
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        if ctx.state.count_intents("switch-to-raft") > 0 {
            clear_followers(ctx, &ctx.followers(), &armed).await;
        }
        let state = if ctx.platform.stops_sealed_source() {
            "is stopped, and did not serve the old data before the run either"
        } else {
            AS_BEFORE
        };
        Ok(format!("{} {state}", ctx.first()?).into())
    }
}
