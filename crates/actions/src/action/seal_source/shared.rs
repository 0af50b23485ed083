//! What every source needs before it stops serving, and after it serves again.

use indicatif::HumanBytes;

use crate::action::prelude::*;
use crate::action::support::configuration::read_configuration;
use crate::action::support::entry_paths::VersionedSecrets;
use crate::action::support::release::{check_automation_is_suspended, start_dependents};
use crate::action::support::sealed_copy::copy_before_seal;
use crate::action::support::source::find_source_obstacle;
use crate::action::support::staged_copy::{ends_source_first, stage_store, stages_store};
use crate::action::support::trial::{TrialData, check_trial_age, raft_tls_of, test_seal};
use baoctl_bao::Node;

/// Copies of the data that the run's directory must have room for.
///
/// They are a tar, a temporary file and a snapshot; the fourth is for servers on that volume.
const COPIES: u64 = 4;
/// Bytes that an entry takes in a tar beside its value.
const ARCHIVED_ENTRY: u64 = 1024;
/// Room for the first entries of a Raft log: its file grows in steps of 16 MiB.
const RAFT_LOG: u64 = 32 << 20;

/// The calls of [`copy_and_test_seal`].
const TEST_SEAL: &str =
    "scratch: start with the seal on the keyring of the source, wait until it leads, remove";

pub(super) async fn evidence(ctx: &Context, summary: String) -> Result<Evidence> {
    let instance = ctx.platform.instance(&ctx.first()?).await?;
    // Where the seal ends with a stop, a server that runs was started by others.
    let instance = instance.filter(|_| !ends_source_first(ctx));
    Ok(Evidence::new(summary).with(&SealedSource { instance }))
}

/// Adds the call that stops the source, on a platform that does so.
pub(super) fn with_stop(ctx: &Context, mut calls: Vec<String>) -> Result<Vec<String>> {
    if ends_source_first(ctx) {
        let first = ctx.first()?;
        calls.push(format!("{first}: stop, so that nothing unseals it"));
    }
    Ok(calls)
}

/// Lists the calls of [`read_member`].
pub(super) fn describe_reads(ctx: &Context) -> Result<Vec<String>> {
    let first = ctx.first()?;
    let mut calls = calls![
        "{first}: GET auth/token/lookup-self; PUT sys/capabilities-self",
        "{first}: GET sys/mounts, sys/auth, sys/audit; LIST sys/policies/acl",
    ];
    if let Some(seal) = ctx.auto_seal() {
        calls.retain(|_| !seal.lacks_token);
        calls.push(TEST_SEAL.to_owned());
    }
    if ctx.find::<AbandonedData>().is_some() {
        calls.extend(calls![
            "{first}: LIST the secrets of each versioned key-value mount, into a file of the run"
        ]);
    }
    Ok(calls)
}

/// Reads the configuration from a member. Without one, an earlier attempt has read it.
pub(super) async fn read_member(ctx: &Context, member: Option<String>) -> Result<Evidence> {
    let has_token = !ctx.lacks_token().await?;
    let Some(member) = member.filter(|_| has_token) else {
        return Ok(Evidence::default());
    };
    let (node, source) = (ctx.node(&member)?, ctx.fact::<Source>()?);
    let token = ctx.find_source_keys().await?.token;
    check_token(node.as_ref(), &token).await?;
    let mut found = read_configuration(node.as_ref(), &token, source.namespaces > 0).await?;
    if source.without_audit {
        found.audit.clear();
    }
    if ctx.find::<AbandonedData>().is_some() {
        let secrets = VersionedSecrets::list(ctx, node.as_ref(), &token, &found).await?;
        secrets.save(ctx).await?;
    }
    Ok(Evidence::default().with(&found))
}

/// Observes a source that the run has not sealed.
///
/// The start of the outage is recorded right before the seal is sent, and cancelled if the server
/// refuses it: an intent alone has sealed nothing.
pub(super) async fn observe_unsealed(ctx: &Context) -> Result<Observation> {
    let obstacle = find_source_obstacle(ctx, &ctx.first()?).await?;
    Ok(obstacle.map_or(Observation::Pending, Observation::Conflict))
}

/// Refuses to seal unless all that follows can be done. `members` have the source's data.
pub(super) async fn check_can_seal(target: &Context, members: usize) -> Result<()> {
    let ctx = &target.of_source();
    check_automation_is_suspended(target).await?;
    check_trial_age(ctx)?;
    let storage = ctx.fact::<Source>()?.storage;
    ensure!(
        ctx.find::<StoppedCluster>().is_some_and(|it| it.is_saved)
            || ctx.platform.release().await?.storage == storage,
        "the release is not configured for {} storage; nothing was sealed",
        storage.name()
    );
    check_free_space(ctx, members as u64)?;
    if !target.origin().is_apart() {
        return check_room_for_store(target).await;
    }
    // The data would have no place to go.
    for member in target.running().await? {
        ensure!(
            !target.node(&member)?.seal_status().await?.initialized,
            "{member} was initialised since the checks. Nothing was sealed: find out what did that, and \
             install the release again"
        );
    }
    Ok(())
}

/// Copies what has changed since the backup, tests the seal of a source that has one, and stages the store.
///
/// A server that serves proves nothing: without its seal it cannot start again, not for a rollback either.
pub(super) async fn copy_and_test_seal(ctx: &Context, armed: &Armed) -> Result<()> {
    let archive = copy_before_seal(ctx).await?;
    if ctx.auto_seal().is_some() {
        let data = TrialData::LiveArchive(archive);
        test_seal(ctx, data, raft_tls_of(&ctx.fact()?)?, armed).await?;
    }
    if stages_store(ctx) {
        stage_store(ctx, armed).await?;
    }
    Ok(())
}

/// Ends the outage with this mark, once the member serves the source's data again.
pub(super) async fn end_outage(
    ctx: &Context,
    member: &str,
    end: Mark,
    armed: &Armed,
) -> Result<()> {
    let (source, status) = (
        ctx.fact::<Source>()?,
        ctx.node(member)?.seal_status().await?,
    );
    let (on, found) = (status.storage_type, status.cluster_id.unwrap_or_default());
    ensure!(
        on == ctx.source_storage()? && found == source.cluster_id,
        "{member} serves another cluster than the source's: {found}, on {on} storage"
    );
    ctx.end_outage(end).await?;
    start_dependents(ctx, armed).await
}

/// Refuses a token that may expire during the outage, or lacks a capability.
///
/// Hours may have passed since preflight, or this process got another token. A sealed source renews
/// none.
async fn check_token(node: &dyn Node, token: &SecretString) -> Result<()> {
    let details = node.lookup_self(token).await?;
    let resume = "then resume, with --keys-file FILE for another token (nothing was sealed)";
    if let Some((why, next)) = token::check_lifetime(&details, token::FOR_THE_OUTAGE) {
        bail!(Remedy::OtherKeys, "{why}; {next}; {resume}");
    }
    let denied = token::find_denied_calls(node, token, &[]).await?;
    ensure!(
        denied.is_empty(),
        Remedy::OtherKeys,
        "the token lacks capabilities: {}; give it the policy in {}, {resume}",
        denied.join("; "),
        token::POLICY
    );
    Ok(())
}

/// Refuses to seal without room for the sealed copy, which is made while clients wait.
fn check_free_space(ctx: &Context, members: u64) -> Result<()> {
    let directory = ctx.platform.run_dir();
    let free = free_bytes(directory)?;
    let source = ctx.fact::<Source>()?;
    let needed = (source.bytes * COPIES + source.entries * ARCHIVED_ENTRY) * members;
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

/// Refuses to seal if the source's volume has filled up since the checks.
async fn check_room_for_store(ctx: &Context) -> Result<()> {
    let first = ctx.first()?;
    let free = ctx.platform.volume(&first).await?.free_bytes;
    let needed = ctx.fact::<Source>()?.bytes * COPIES + RAFT_LOG;
    ensure!(
        free >= needed,
        "the volume of {first} has {} free, and Raft needs {}: free some space there and resume (nothing was sealed)",
        HumanBytes(free),
        HumanBytes(needed)
    );
    Ok(())
}
