//! Initialises the first member on Raft, exactly once.

use super::prelude::*;
use super::support::closed_services::{describe_opening, open_services};
use super::support::cluster::{await_answer, clear_raft_files, describe_clear, start_members};
use super::support::release::check_automation_is_suspended;
use super::support::sealed_copy::ensure_sealed_copy;
use super::support::served_store::check_store_has_not_served;

/// See [`super::ActionSpec::Init`].
pub struct Init;

/// Time for a started server to listen.
const START_LIMIT: Duration = Duration::from_mins(5);
/// Time for a server to answer after an interrupted init, which may have left it hanging.
const ANSWER_LIMIT: Duration = Duration::from_secs(30);

fn evidence(first: &str) -> Evidence {
    Evidence::new(format!(
        "{first} is initialised; its keys are in a Secret of the run"
    ))
}

/// Returns true if the first member was stopped to be cleared, and never started again.
async fn is_clear_interrupted(ctx: &Context, first: &str) -> Result<bool> {
    Ok(ctx.earlier_intents() > 0
        && ctx.is_temporary_cluster()
        && ctx.platform.instance(first).await?.is_none())
}

/// Returns a follower that has data of a cluster, if one reports it.
async fn find_initialized_follower(ctx: &Context) -> Result<Option<String>> {
    for member in ctx.followers() {
        // One that was started a moment ago may not listen yet; `apply` asks it again.
        if ctx.platform.instance(&member).await?.is_some()
            && ctx.reports(&member, |it| it.initialized).await?
        {
            return Ok(Some(member));
        }
    }
    Ok(None)
}

#[async_trait]
impl Action for Init {
    fn title(&self, ctx: &Context) -> String {
        let first = ctx.first().unwrap_or_default();
        format!("initialise {first}")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.first()?;
        let describe = |it: Source| {
            format!(
                " ({}, threshold {})",
                baoctl_core::model::counted(it.shares, "share"),
                it.threshold
            )
        };
        let shares = ctx.find().map_or_default(describe);
        Ok(calls![
            "{first}: PUT sys/init{shares}, as on the source",
            "write its keys to a Secret of the run",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        const CLEAR: &str = "It has no data yet: baoctl moves its Raft files aside and \
                             initialises it again";
        let first = ctx.first()?;
        if is_clear_interrupted(ctx, &first).await? {
            return Ok(Observation::Redo(format!(
                "{first} is down: this run was interrupted while it cleared an earlier init. \
                 {CLEAR}"
            )));
        }
        if ctx.platform.instance(&first).await?.is_none() {
            return Ok(Observation::Pending);
        }
        let has_keys = ctx.find_temporary_keys().await?.is_some();
        let has_tried = ctx.earlier_intents() > 0;
        let status = if has_tried && !has_keys && ctx.is_temporary_cluster() {
            // Without the Kubernetes API it cannot label its pod, and hangs for minutes.
            match await_answer(ctx, &first, ANSWER_LIMIT).await {
                Err(error @ Error::Stuck { .. }) => {
                    return Ok(Observation::Redo(format!(
                        "{first} has not answered since this run tried to initialise it: {error}. \
                         {CLEAR}"
                    )));
                }
                status => status?,
            }
        } else {
            ctx.node(&first)?.seal_status().await?
        };
        // After an intent of `init` any initialised member counts as this run's, and may be cleared.
        if !status.initialized
            && !has_tried
            && let Some(member) = find_initialized_follower(ctx).await?
        {
            return Ok(Observation::Conflict(format!(
                "{member} is already initialised, and would lose its data by joining the cluster \
                 of {first}. Find out whose data it is"
            )));
        }
        Ok(if !status.initialized {
            Observation::Pending
        } else if has_tried && has_keys {
            Observation::Done(evidence(&first))
        } else if has_tried && ctx.is_temporary_cluster() && status.sealed {
            // An unsealed member belongs to someone who has its keys.
            Observation::Redo(format!(
                "this run initialised {first}, but lost the response with its keys. {CLEAR}"
            ))
        } else {
            Observation::Conflict(format!(
                "{first} is already initialised on {} storage, and not by this run. A new init or \
                 a restore could destroy its data: find out whose it is",
                status.storage_type
            ))
        })
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        estimate.add(estimate.timings.init, 0.0);
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let first = ctx.first()?;
        let source: Source = ctx.fact()?;
        ctx.fact::<TrialResult>()?;
        ensure_sealed_copy(ctx).await?;
        check_automation_is_suspended(ctx).await?;
        ensure!(
            ctx.is_temporary_cluster(),
            "the cluster that this run initialised is in use: baoctl does not initialise it again"
        );
        let node = ctx.node(&first)?;
        // An observation has just found out that it is empty, or this run's.
        let must_clear = ctx.earlier_intents() > 0
            && (is_clear_interrupted(ctx, &first).await?
                || node.seal_status().await.map_or(true, |it| it.initialized));
        if must_clear {
            check_store_has_not_served(ctx).await?;
            // Only `Redo` leads here, and the engine has asked for a confirmation.
            let label = format!("lost-init-{}-{}", ctx.run, armed.sequence());
            ctx.platform.restart_empty(&first, &label, &armed).await?;
        }
        start_members(ctx, std::slice::from_ref(&first), &armed).await?;
        for member in ctx.running().await? {
            let status = await_answer(ctx, &member, START_LIMIT).await?;
            let kind = &status.storage_type;
            ensure!(kind == "raft", "{member} reports {kind} storage, not Raft");
            ensure!(
                !status.initialized,
                "{member} is initialised already: init is only for an empty cluster"
            );
            // Once a newer version has served the data, the older one finds no leader.
            let wanted = source.downgrade.as_ref().unwrap_or(&status.version);
            ensure!(
                status.version == *wanted,
                "{member} runs OpenBao {}, but the data needs {wanted}. The old data is intact: delete the pod {member}, then resume",
                status.version
            );
        }
        let name = SecretName::Temporary;
        ctx.platform.remove_secret(name, &armed).await?;
        ctx.meter.waiting(&format!("{first} to initialise"));
        let keys = node.init(source.shares, source.threshold, &armed).await?;
        let secret = keys.to_secret();
        ctx.platform.write_secret(name, &secret, &armed).await?;
        Ok(evidence(&first).into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let mut calls = describe_clear(ctx);
        calls.extend(describe_opening(ctx));
        if !ctx.has_stored_keys() {
            calls.extend(calls!["delete the Secret with the temporary keys"]);
        }
        Ok(calls)
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        if ctx.platform.release().await?.storage == StorageKind::Raft {
            clear_raft_files(ctx, &armed).await?;
        } else {
            // A rollback that could not stop them has changed the release back all the same.
            for member in ctx.running().await? {
                if ctx.reports(&member, |it| it.storage_type == "raft").await? {
                    ctx.platform.stop_server(&member, &armed).await?;
                }
            }
        }
        open_services(ctx, &armed).await?;
        // Nothing else opens the files that lie aside and what was exported of the cluster.
        if !ctx.has_stored_keys() {
            let name = SecretName::Temporary;
            ctx.platform.remove_secret(name, &armed).await?;
        }
        Ok("no member has Raft files, except those moved aside".into())
    }
}
