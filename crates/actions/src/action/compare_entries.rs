//! Compares every entry of the leader with the source, and each follower with the leader.
//!
//! The new store was the same as the source before its first unseal. So what differs now has
//! changed since. A standby gives a snapshot, or its store is copied: no leader has to step down.

use std::collections::BTreeMap;

use itertools::Itertools;

use super::prelude::*;
use super::support::auto_unseal::{skip_between_seals, skip_without_token};
use super::support::cluster::start_and_unseal;
use super::support::parity::exact::check_placed_store;
use super::support::parity::replication::{LeaderStore, StoreDigests, check_replication};
use super::support::parity::{
    classify_entries, count_changes, parity_counts, source_configuration,
};
use super::support::restart::{
    cure_services, restart_for_reads, restart_member, restart_twice_unsealed,
};
use super::support::run_files::{SealedCopyFiles, without_meter};
use super::support::sealed_copy::ensure_sealed_copy;
use super::support::served_store::has_led_on_store;
use super::support::source::is_data_as_copied;
use super::support::voters::advance_index;
use baoctl_bao::Node;
use baoctl_core::model::{ParityCounts, name_wait};

/// See [`super::ActionSpec::CompareEntries`].
pub struct CompareEntries;

const SOURCE_IS_SAFE: &str = "The source's data is unchanged";
/// Entries that a message names.
const NAMED: usize = 5;

/// True for a cluster that had its data before the run: its leader is the reference.
fn has_own_data(ctx: &Context) -> bool {
    ctx.origin() == DataOrigin::Cluster
}

#[async_trait]
impl Action for CompareEntries {
    fn title(&self, ctx: &Context) -> String {
        if ctx.is_offline() {
            return "read the store on the volume, and compare every entry with the source"
                .to_owned();
        }
        let is_own = has_own_data(ctx);
        let reference = if is_own { "leader" } else { "source" };
        format!("compare every entry of each voter with the {reference}")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let values = ctx.file("final.snap.values");
        let values = values.display();
        if ctx.is_offline() {
            return Ok(calls!["compare the entries of vault.db with {values}"]);
        }
        let mut calls = calls!["leader: PUT sys/wrapping/wrap, valid for one second"];
        if ctx.origin() == DataOrigin::Snapshot {
            calls.extend(calls!["leader: GET sys/mounts, sys/auth, sys/audit"]);
        }
        calls.extend(calls![
            "each member: GET sys/leader, sys/storage/raft/snapshot",
            "each member that redirects reads or was unsealed twice: restart and unseal",
            "compare their entries with {values}, and with each other",
        ]);
        Ok(calls)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if ctx.is_offline() {
            return observe_offline_store(ctx);
        }
        if let Some(skipped) = skip_without_token(ctx).await?.or(skip_between_seals(ctx)) {
            return Ok(skipped);
        }
        if ctx.is_repair() && ctx.followers().is_empty() {
            return Ok(Observation::NotApplicable(
                "the target has one member".to_owned(),
            ));
        }
        Ok(Observation::of_fact(ctx, evidence))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        if ctx.is_offline() {
            return Ok(evidence(&compare_offline_store(ctx).await?).into());
        } else if ctx.origin().is_other_release() {
            let source = ctx.of_source();
            // A copy of an external storage would lift its lock while the new cluster serves.
            let is_unchanged = ctx.has_external_storage() || is_data_as_copied(ctx).await?;
            // A helper pod would keep the volume on its node.
            source.platform.remove_leftovers(&armed).await?;
            ensure!(
                is_unchanged,
                "{} was unsealed and changed after its data was copied. The new cluster lacks these \
                 changes: `baoctl rollback` returns to the old server, which has them",
                source.first()?
            );
        }
        let sealed = if has_own_data(ctx) {
            None
        } else {
            Some(ensure_sealed_copy(ctx).await?.entries)
        };
        let old = ctx.find_source_keys().await?;
        let members = ctx.platform.members();
        start_and_unseal(ctx, &members, &old, &armed).await?;
        restart_twice_unsealed(ctx, &old, &armed).await?;
        let leader = ctx.await_active_member().await?;
        let node = ctx.node(&leader)?;
        let (node, token) = (node.as_ref(), &old.token);
        advance_index(node, token, &armed).await?;
        let configuration = source_configuration(ctx, &leader, token).await?;
        let followers = members.into_iter().filter(|it| *it != leader).collect();
        let (of_leader, of_followers) = tokio::join!(
            StoreDigests::read(ctx, node, token),
            read_followers(ctx, node, followers, &old, &armed)
        );
        let (of_leader, of_followers) = (of_leader?, of_followers?);
        let entries = match sealed {
            Some(entries) => entries,
            None => of_leader.save(SealedCopyFiles::of(ctx).values).await?,
        };
        let counts = compare_voter(ctx, &leader, &of_leader, &configuration).await?;
        let mut by_voter = BTreeMap::from([(leader.clone(), counts)]);
        let by_mount = count_changes(ctx, &of_leader, &configuration)
            .await?
            .by_mount;
        let reference = LeaderStore::new(node, &of_leader);
        for (member, store) in of_followers {
            let follower = ctx.node(&member)?;
            let next = format!(
                "{SOURCE_IS_SAFE}. Compare again (`baoctl resume`), or roll back: see \
                 `baoctl docs roll-back`"
            );
            let follower = (follower.as_ref(), &store);
            check_replication(ctx, &reference, follower, token, &next, &armed).await?;
            let counts = compare_voter(ctx, &member, &store, &configuration).await?;
            by_voter.insert(member, counts);
        }
        restart_for_reads(ctx, &old, &armed).await?;
        Box::pin(cure_services(ctx, &old, &armed)).await?;
        let compared = evidence(&EntryComparison { by_voter, entries });
        let changes = LaterChanges {
            by_mount,
            ..LaterChanges::default()
        };
        Ok(compared.with(&changes).into())
    }
}

/// A process that has not watched the store first asks whether a server has written to it.
fn observe_offline_store(ctx: &Context) -> Result<Observation> {
    let is_unwatched =
        ctx.state.was_done_earlier("preflight") && ctx.find::<EntryComparison>().is_none();
    if is_unwatched && has_led_on_store(ctx)? {
        let why = "left out: the store was compared before the server was unsealed";
        return Ok(Observation::NotApplicable(why.to_owned()));
    }
    Ok(Observation::of_fact(ctx, evidence))
}

async fn compare_offline_store(ctx: &Context) -> Result<EntryComparison> {
    ensure!(
        !ctx.state.was_done_earlier("write-store") || is_data_as_copied(ctx).await?,
        Remedy::RollBack,
        "the old files have changed since they were copied, so the Raft store lacks writes"
    );
    let entries = ensure_sealed_copy(ctx).await?.entries;
    let Some(store) = ctx.read_offline_store().await? else {
        bail!(
            Remedy::RollBack,
            "the Raft store that this run has written is gone"
        );
    };
    let counts = ParityCounts {
        identical: check_placed_store(ctx, store.entries).await?.entries,
        ..ParityCounts::default()
    };
    let by_voter = BTreeMap::from([(ctx.first()?, counts)]);
    Ok(EntryComparison { by_voter, entries })
}

/// Times that a restarted follower is asked for its snapshot, once a second.
const STANDBY_TRIES: usize = 15;

/// Reads the followers one after the other: each takes room on the disk, and may have to restart.
async fn read_followers(
    ctx: &Context,
    leader: &dyn Node,
    followers: Vec<String>,
    keys: &Keys,
    armed: &Armed,
) -> Result<Vec<(String, StoreDigests)>> {
    let (ctx, mut stores) = (without_meter(ctx), Vec::new());
    for member in followers {
        let store = read_follower(&ctx, leader, &member, keys, armed);
        let store = name_wait(format!("the entries of {member}"), store).await?;
        stores.push((member, store));
    }
    Ok(stores)
}

/// Takes the snapshot of a follower, or else reads its store.
async fn read_follower(
    ctx: &Context,
    leader: &dyn Node,
    member: &str,
    keys: &Keys,
    armed: &Armed,
) -> Result<StoreDigests> {
    let node = ctx.node(member)?;
    let read = async || StoreDigests::read_follower(ctx, leader, node.as_ref(), &keys.token).await;
    if let Some(store) = read().await? {
        return Ok(store);
    }
    if !ctx.has_standby_reads(member).await? {
        return StoreDigests::copy(ctx, member).await;
    }
    // A follower that had a part of the entries when it was unsealed reads its store only after a
    // restart: `read-only post-unseal setup failed`.
    restart_member(ctx, member, "redirects reads to the leader", keys, armed).await?;
    advance_index(leader, &keys.token, armed).await?;
    // It follows the log before it has set up its mounts, and redirects until then.
    for _ in 0..STANDBY_TRIES {
        if let Some(store) = read().await? {
            return Ok(store);
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    StoreDigests::copy(ctx, member).await
}

fn evidence(compared: &EntryComparison) -> Evidence {
    let most = |of: fn(&ParityCounts) -> u64| compared.by_voter.values().map(of).max().unwrap_or(0);
    let unexplained = match most(|counts| counts.unexplained) {
        0 => "none".to_owned(),
        some => some.to_string(),
    };
    Evidence::new(format!(
        "{} entries: none missing, {unexplained} unexplained; since then {} changed by the server, {} \
         written and {} deleted by clients; on {}",
        compared.entries,
        most(|counts| counts.volatile),
        most(|counts| counts.written),
        most(|counts| counts.deleted),
        compared.by_voter.keys().join(", ")
    ))
    .with(compared)
}

/// Refuses a voter that differs from the source in what neither clients nor the server change.
async fn compare_voter(
    ctx: &Context,
    voter: &str,
    store: &StoreDigests,
    configuration: &Configuration,
) -> Result<ParityCounts> {
    let served = !ctx.state.is_in_outage();
    let parity = classify_entries(ctx, store, configuration, served).await?;
    for (prefix, count) in &parity.volatile_by_prefix {
        let why = "changed since the seal, by clients or by the server itself";
        let note = format!("{voter}: {count} entries under {prefix} {why}");
        ctx.note(Level::Detail, note);
    }
    if has_own_data(ctx) {
        // The reference is the leader a moment ago, perhaps in the middle of a revocation. Whether
        // a follower has what the leader has is the matter of `check_replication`.
        let mut counts = parity_counts(&parity);
        counts.deleted += std::mem::take(&mut counts.missing);
        counts.written += std::mem::take(&mut counts.unexplained);
        return Ok(counts);
    }
    let names = parity.missing.first.iter().chain(&parity.unexplained.first);
    ensure!(
        parity.passed(),
        Remedy::LeaveCluster,
        "{voter} lacks {} entries, and {} differ for no known reason, for example {}. \
         {SOURCE_IS_SAFE}: see `baoctl docs roll-back`",
        parity.missing.total,
        parity.unexplained.total,
        names.take(NAMED).join(", ")
    );
    let mut counts = parity_counts(&parity);
    if counts.deleted > 0 {
        let is_migrated = ctx.state.count_intents("operator-migrate") > 0;
        let why = if is_migrated && ctx.find::<ExactCopy>().is_none() {
            counts.unexplained = std::mem::take(&mut counts.deleted);
            "an older baoctl made this store and did not compare it, so either clients deleted them \
             or the copy lost them. Find out which before `baoctl cleanup`"
        } else {
            "they were deleted after the unseal"
        };
        let gone = parity.deleted.total;
        let note =
            format!("{gone} entries are gone on {voter}: {why}. The report lists them by mount");
        ctx.note(Level::Warn, note);
    }
    Ok(counts)
}
