//! Opens what a rollback returns to, before a cluster that serves is stopped for it.

use super::change_trial::test_start;
use super::lost_writes::{needs_seal_test, test_seal_of_source};
use super::opening::save_member;
use super::return_point::find_snapshot;
use super::settings::read_seal_of_data;
use crate::action::prelude::*;
use baoctl_core::files::remove_file;
use baoctl_platform::config::SHAMIR;
use baoctl_platform::{SealStage, ServerChange};

/// True if only a scratch node can show that the rollback opens the data. Shares are tested without one.
///
/// `loses_writes` is true for a rollback that returns to older data.
pub async fn is_needed(ctx: &Context, loses_writes: bool) -> bool {
    let is_first = match &ctx.inputs.request {
        None => return needs_seal_test(ctx).await,
        Some(Request::Keys(_) | Request::Restart) => false,
        Some(Request::Version(_)) => {
            loses_writes && ctx.auto_seal().is_some() && ctx.state.lost_writes().is_none()
        }
        Some(Request::Seal(..)) => {
            ctx.state.count_intents("add-seal") > 0 && !ctx.state.is_rolling_back()
        }
    };
    is_first && ctx.find_leader().await.is_some()
}

/// Starts a scratch node as the rollback would start a member.
pub async fn run(ctx: &Context, armed: &Armed) -> Result<()> {
    let tried = match &ctx.inputs.request {
        None => return test_seal_of_source(ctx, armed).await,
        Some(Request::Seal(..)) => try_old_seal(ctx, armed).await,
        Some(_) => {
            let (version, seal) = (Some(ctx.fact::<Source>()?.version), None);
            let change = ServerChange::new(version, seal);
            test_start(ctx, find_snapshot(ctx).await?, &change, armed).await
        }
    };
    tried.map_err(|error| {
        let next = match error {
            Error::WrongKey { .. } => "give today's shares with --keys-file",
            _ => "repair that, then roll back",
        };
        error.explain(format!(
            "a server does not open the data as the rollback would start it ({error}). No member was stopped: {next}"
        ))
    })
}

/// Migrates a copy of today's data back, or opens it if it still has the old seal.
async fn try_old_seal(ctx: &Context, armed: &Armed) -> Result<()> {
    let CheckedCluster { settings, seal, .. } = ctx.fact()?;
    let stage = match read_seal_of_data(ctx).await? {
        now if now != seal => SealStage::Forward,
        // The pass tests the shares before it stops a member.
        now if now == SHAMIR => return Ok(()),
        _ => SealStage::Done,
    };
    let seal = Some((ctx.platform.settings().recall_seal(&settings).await?, stage));
    let change = ServerChange {
        version: None,
        image: None,
        seal,
    };
    let leader = ctx.find_leader_or_first().await?;
    let saved = save_member(ctx, &leader, &ctx.find_source_keys().await?).await?;
    let tried = test_start(ctx, saved.to_snapshot(), &change, armed).await;
    remove_file(&ctx.file(CLUSTER_SNAPSHOT))?;
    tried
}
