//! Seals the source: the outage begins.

use indicatif::HumanBytes;

use super::prelude::*;
use super::support::abandoned_data::check_source_is_still_empty;
use super::support::cluster::{
    await_active_member, await_status, clear_followers, clear_raft_files, outage_end_mark,
    unseal_node,
};
use super::support::configuration::read_configuration;
use super::support::entry_paths::VersionedSecrets;
use super::support::release::{check_automation_is_suspended, start_dependents};
use super::support::sealed_copy::copy_before_seal;
use super::support::source::{find_source_obstacle, is_data_as_copied};
use super::support::source_cluster::{
    check_source_can_stop, find_readable_member, is_source_on_raft, source_members,
    start_source_cluster, stop_source_cluster,
};
use super::support::trial::check_trial_age;
use crate::bao::Node;
use crate::context::sealed_data::SealedData;
use crate::model::SilentMeter;
use crate::storage::SourceState;

/// See [`super::ActionSpec::SealSource`].
pub struct SealSource;

/// Copies of the data that the run's directory must have room for.
///
/// They are a tar, a temporary file and a snapshot; the fourth is for servers on that volume.
const COPIES: u64 = 4;
/// Seconds of a seal, as measured: the server lets running requests end.
const DRAIN: f64 = 0.2;
/// Two equal manifests at this distance show that nothing writes any more.
const QUIET: Duration = Duration::from_secs(5);

async fn evidence(ctx: &Context, first: &str) -> Result<Evidence> {
    let instance = ctx.platform.instance(first).await?;
    let summary = if ctx.was_source_down() {
        format!("{first} does not serve, as before the run")
    } else if is_source_on_raft(ctx) {
        format!("stopped: {}", source_members(ctx)?.join(", "))
    } else {
        format!("{first} is sealed")
    };
    Ok(Evidence::new(summary).with(&SealedSource { instance }))
}

/// Refuses to seal a source whose data has no place to go: the members of the other release have data.
async fn check_target_is_new(ctx: &Context) -> Result<()> {
    if ctx.source.is_none() {
        return Ok(());
    }
    for member in ctx.running().await? {
        ensure!(
            !ctx.node(&member)?.seal_status().await?.initialized,
            "{member} was initialised since the checks. Nothing was sealed: find out what did that, and \
             install the release again"
        );
    }
    Ok(())
}

#[async_trait]
impl Action for SealSource {
    fn title(&self, ctx: &Context) -> String {
        let first = ctx.of_source().first().unwrap_or_default();
        if ctx.was_source_down() {
            return format!("check that {first} still serves no client");
        }
        if is_source_on_raft(ctx) {
            let members = source_members(ctx).unwrap_or_default().join(", ");
            return format!("stop {members}: the outage starts");
        }
        format!("seal {first}: the outage starts")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let ctx = &ctx.of_source();
        let first = ctx.first()?;
        let mut calls = Vec::new();
        if ctx.was_source_down() {
            calls.extend(calls![
                "{first}: GET sys/seal-status, if it runs",
                "{first}: read mounts, auth methods, policies and audit devices from the data \
                 directory",
            ]);
        } else {
            calls.extend(calls![
                "{first}: GET auth/token/lookup-self; PUT sys/capabilities-self",
                "{first}: GET sys/mounts, sys/auth, sys/audit; LIST sys/policies/acl",
            ]);
            if ctx.find::<AbandonedData>().is_some() {
                calls.extend(calls![
                    "{first}: LIST the secrets of each versioned key-value mount, into a file of the run"
                ]);
            }
            if is_source_on_raft(ctx) {
                let members = source_members(ctx)?.into_iter();
                calls.extend(members.map(|member| format!("{member}: stop")));
                return Ok(calls);
            }
            calls.extend(calls!["{first}: PUT sys/seal"]);
        }
        if ctx.platform.stops_sealed_source() {
            calls.extend(calls!["{first}: stop, so that nothing unseals it"]);
        }
        Ok(calls)
    }

    /// Reads the configuration, which may have changed since preflight: a sealed server gives none.
    async fn read_before(&self, ctx: &Context) -> Result<Evidence> {
        let ctx = &ctx.of_source();
        if ctx.was_source_down() {
            let (keys, source) = (Keys::find_old(ctx).await?, ctx.fact::<Source>()?);
            let data = SealedData::open(ctx, &keys, source.threshold).await?;
            return Ok(Evidence::default().with(&data.read_configuration().await?));
        }
        let Some(member) = find_readable_member(ctx).await? else {
            return Ok(Evidence::default());
        };
        let node = ctx.node(&member)?;
        let token = Keys::find_old(ctx).await?.token;
        check_token(node.as_ref(), &token).await?;
        let has_children = ctx.fact::<Source>()?.namespaces > 0;
        let mut found = read_configuration(node.as_ref(), &token, has_children).await?;
        if ctx.fact::<Source>()?.without_audit {
            found.audit.clear();
        }
        if ctx.find::<AbandonedData>().is_some() {
            let secrets = VersionedSecrets::list(ctx, node.as_ref(), &token, &found).await?;
            secrets.save(ctx).await?;
        }
        Ok(Evidence::default().with(&found))
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let ctx = &ctx.of_source();
        let first = ctx.first()?;
        if ctx.was_source_down() || !ctx.state.is_in_outage() {
            // The start of the outage is recorded right before the seal is sent, and cancelled if
            // the server refuses it: an intent alone has sealed nothing.
            if let Some(why) = find_source_obstacle(ctx, &first).await? {
                return Ok(Observation::Conflict(why));
            }
            // A source that was down is not sealed.
            let is_done = ctx.was_source_down() && ctx.find::<SealedSource>().is_some();
            return Ok(if is_done {
                Observation::Done(evidence(ctx, &first).await?)
            } else {
                Observation::Pending
            });
        }
        if is_source_on_raft(ctx) {
            // Members that are down for another reason come back.
            let has_stopped = ctx.find::<SealedSource>().is_some();
            let is_done = has_stopped && ctx.running().await?.is_empty();
            let found = evidence(ctx, &first).await?;
            return Ok(Observation::from_evidence(is_done.then_some(found)));
        }
        // A stopped server writes nothing either. After a seal without an answer the server may
        // still write while it drains: `apply` waits for that.
        let is_done = ctx.platform.instance(&first).await?.is_none()
            || ctx.node(&first)?.seal_status().await?.sealed
                && ctx.find::<SealedSource>().is_some();
        if !is_done {
            return Ok(Observation::Pending);
        }
        Ok(Observation::Done(evidence(ctx, &first).await?))
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        estimate.begin();
        estimate.add(DRAIN, 0.0);
    }

    async fn apply(&self, target: &Context, armed: Armed) -> Result<Outcome> {
        let ctx = &target.of_source();
        let first = ctx.first()?;
        let node = ctx.node(&first)?;
        let (was_down, on_raft) = (ctx.was_source_down(), is_source_on_raft(ctx));
        let all = ctx.platform.members().len();
        if on_raft && ctx.state.is_in_outage() && ctx.running().await?.len() < all {
            stop_source_cluster(ctx, &armed).await?;
            return Ok(evidence(ctx, &first).await?.into());
        }
        if !was_down && !on_raft && ctx.state.is_in_outage() && node.seal_status().await?.sealed {
            end_writes(ctx, &first, false, &armed).await?;
            return Ok(evidence(ctx, &first).await?.into());
        }
        check_automation_is_suspended(target).await?;
        check_trial_age(&ctx.fact()?)?;
        let storage = ctx.fact::<Source>()?.storage;
        ensure!(
            ctx.find::<StoppedCluster>().is_some_and(|it| it.is_saved)
                || ctx.platform.release().await?.storage == storage,
            "the release is not configured for {} storage; nothing was sealed",
            storage.name()
        );
        check_free_space(ctx)?;
        check_target_is_new(target).await?;
        if on_raft {
            check_source_can_stop(target).await?;
            ctx.mark(Mark::OutageStarted).await?;
            stop_source_cluster(ctx, &armed).await?;
            return Ok(evidence(ctx, &first).await?.into());
        }
        if was_down {
            // It may crash and restart all the time, or a script may unseal it.
            end_writes(ctx, &first, true, &armed).await?;
            return Ok(evidence(ctx, &first).await?.into());
        }
        if ctx.find::<AbandonedData>().is_none() {
            copy_before_seal(ctx).await?;
        }
        check_source_is_still_empty(ctx).await?;
        let token = Keys::find_old(ctx).await?.token;
        ctx.mark(Mark::OutageStarted).await?;
        let sealed = node.seal(&token, &armed).await;
        let has_answered = sealed.is_ok();
        if let Err(error) = sealed {
            if !error.is_outcome_unknown() {
                ctx.mark(Mark::OutageCancelled).await?;
                return Err(error.into());
            }
            let (what, limit) = ("the source to be sealed", Duration::from_mins(2));
            await_status(ctx, node.as_ref(), what, limit, |it| it.sealed).await?;
        }
        end_writes(ctx, &first, has_answered, &armed).await?;
        Ok(evidence(ctx, &first).await?.into())
    }

    fn explain_missing_effect(&self) -> &'static str {
        "the source serves clients again. Something outside the run unseals or starts it, for example \
         a daemon with the keys: stop that, then resume"
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let ctx = &ctx.of_source();
        let first = ctx.first()?;
        if ctx.was_source_down() {
            return Ok(calls![
                "each follower: move its Raft files aside, if it has some"
            ]);
        }
        if is_source_on_raft(ctx) {
            let members = source_members(ctx)?.into_iter();
            let start = |member| format!("{member}: start, PUT sys/unseal with the old key");
            return Ok(members.map(start).collect());
        }
        Ok(calls![
            "{first}: if it is down, compare the data directory with the sealed copy, and start on \
             the old storage",
            "{first}: PUT sys/unseal with the old key",
            "each follower: move its Raft files aside, if it has some",
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<String> {
        let ctx = &ctx.of_source();
        let first = ctx.first()?;
        let source: Source = ctx.fact()?;
        if source.was_down {
            if ctx.state.count_intents("switch-to-raft") > 0 {
                clear_followers(ctx, &ctx.followers(), &armed).await;
            }
            let state = if ctx.platform.stops_sealed_source() {
                "is stopped, and did not serve before the run either"
            } else {
                "does not serve, as before the run"
            };
            return Ok(format!("{first} {state}"));
        }
        let mut node = ctx.node(&first)?;
        let storage = source.storage.name();
        prepare_source(ctx, &first, source.storage, &armed).await?;
        // A server on its old storage may have been unsealed and have written. Nothing was
        // restored, so its data is the newest there is.
        let mut served = format!("{first} serves from {storage} storage");
        let on_raft = is_source_on_raft(ctx);
        if !on_raft && ctx.platform.instance(&first).await?.is_none() {
            if let Some(entries) = check_data_is_as_sealed(ctx, &first).await? {
                served = format!("{served}; its {entries} entries are unchanged since the seal");
            }
            ctx.platform.start_server(&first, &armed).await?;
        } else if ctx.platform.stops_sealed_source() && node.seal_status().await.is_err() {
            // Something else has started it, perhaps while it could not run.
            ctx.platform.restart_server(&first, &armed).await?;
        }
        // A container gets another address with each start.
        node = ctx.node(&first)?;
        let members = source_members(ctx)?;
        let end = outage_end_mark(ctx, &members, Some(&source.cluster_id)).await?;
        if on_raft {
            let leader = start_source_cluster(ctx, &armed).await?;
            served = format!("{leader} leads the source again, with its stores as they were");
            node = ctx.node(&leader)?;
        } else {
            let old = Keys::find_old(ctx).await?;
            unseal_node(ctx, node.as_ref(), &old, &armed).await?;
            await_active_member(ctx).await?;
        }
        let status = node.seal_status().await?;
        if status.storage_type != storage || status.cluster_id.as_ref() != Some(&source.cluster_id)
        {
            let found = status.cluster_id.unwrap_or_default();
            let on = status.storage_type;
            bail!("{first} serves another cluster than the source's: {found}, on {on} storage");
        }
        if ctx.state.is_in_outage() {
            ctx.mark(end).await?;
        }
        start_dependents(ctx, &armed).await?;
        // Those of a source in another release hold its data.
        if ctx.source.is_none() && ctx.state.count_intents("switch-to-raft") > 0 {
            clear_followers(ctx, &ctx.followers(), &armed).await;
        }
        Ok(served)
    }
}

/// Refuses a token that may expire during the outage, or lacks a capability.
///
/// Hours may have passed since preflight, or this process got another token. A sealed source renews
/// none.
async fn check_token(node: &dyn Node, token: &SecretString) -> Result<()> {
    let details = node.lookup_self(token).await?;
    let resume = "then resume, with --keys-file FILE for another token (nothing was sealed)";
    if let Some((why, next)) = token::check_lifetime(&details, token::FOR_THE_OUTAGE) {
        bail!("{why}; {next}; {resume}");
    }
    let denied = token::find_denied_calls(node, token, &[]).await?;
    ensure!(
        denied.is_empty(),
        "the token lacks capabilities: {}; give it the policy in {}, {resume}",
        denied.join("; "),
        token::POLICY
    );
    Ok(())
}

/// Makes sure that the server which gets the old key runs on the old storage.
///
/// A source that was only sealed needs nothing of the release.
async fn prepare_source(
    ctx: &Context,
    first: &str,
    storage: StorageKind,
    armed: &Armed,
) -> Result<()> {
    let (status, name) = (ctx.node(first)?.seal_status().await.ok(), storage.name());
    if status.as_ref().is_some_and(|it| it.storage_type == name) {
        return Ok(());
    }
    ensure!(
        ctx.platform.release().await?.storage == storage,
        "the release is not configured for {name} storage"
    );
    if let Some(status) = status {
        ensure!(
            !status.initialized && ctx.source.is_none(),
            "{first} still runs on {} storage: stop it, then roll back again",
            status.storage_type
        );
        // It restarted by itself after the switch.
        clear_raft_files(ctx, armed).await?;
    }
    Ok(())
}

/// Refuses to start a source whose data changed; returns its number of entries.
///
/// `None` if the data was not copied yet, cannot be read, or was served since.
async fn check_data_is_as_sealed(ctx: &Context, first: &str) -> Result<Option<u64>> {
    let copied = ctx.find::<SealedCopy>();
    let Some(copied) = copied.filter(|_| !ctx.state.is_source_serving_again()) else {
        return Ok(None);
    };
    let is_unchanged = match is_data_as_copied(ctx).await {
        Ok(is_unchanged) => is_unchanged,
        Err(error) => {
            let why = "cannot compare the data directory with the sealed copy";
            ctx.note(
                Level::Warn,
                format!("{why}: {error}. Starting {first} on it"),
            );
            return Ok(None);
        }
    };
    ensure!(
        is_unchanged,
        "the data directory of {first} changed after the seal, and no server runs on it. The \
         sealed data is in {}. If a server made the changes, start {first} on the data directory \
         and roll back again: baoctl then keeps them",
        ctx.file("final.tar").display()
    );
    Ok(Some(copied.entries))
}

/// Refuses to seal without room for the sealed copy, which is made while clients wait.
fn check_free_space(ctx: &Context) -> Result<()> {
    let directory = ctx.platform.run_dir();
    let free = free_bytes(directory)?;
    let members = source_members(ctx)?.len() as u64;
    let needed = ctx.fact::<Source>()?.bytes * COPIES * members;
    ensure!(
        free >= needed,
        "{} has {} free, and the sealed copy needs {}: free some space there and resume (nothing \
         was sealed)",
        directory.display(),
        HumanBytes(free),
        HumanBytes(needed)
    );
    Ok(())
}

/// Makes sure that the sealed source writes nothing more.
///
/// A server that has answered the seal has ended all requests. One that is stopped writes nothing
/// either, and its data is complete even if something unsealed it until then.
async fn end_writes(ctx: &Context, first: &str, has_answered: bool, armed: &Armed) -> Result<()> {
    if ctx.platform.stops_sealed_source() {
        Ok(ctx.platform.stop_server(first, armed).await?)
    } else if has_answered {
        Ok(())
    } else {
        await_quiet_data(ctx, first).await
    }
}

/// Waits until two manifests are equal.
///
/// After a seal without an answer the server may still write.
async fn await_quiet_data(ctx: &Context, first: &str) -> Result<()> {
    let read = async || {
        let state = SourceState::Live;
        ctx.platform.data_manifest(first, state, &SilentMeter).await
    };
    let mut before = read().await?;
    for _ in 0..24 {
        ctx.meter.waiting("the data directory to stop changing");
        tokio::time::sleep(QUIET).await;
        let now = read().await?;
        if now == before {
            return Ok(());
        }
        before = now;
    }
    bail!("the data of the sealed source keeps changing: find out what writes to it, then resume")
}
