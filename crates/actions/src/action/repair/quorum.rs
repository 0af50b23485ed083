//! Makes a cluster of one voter from the most advanced store, and returns the old stores.
//!
//! The first member always gets it: a StatefulSet may start no other pod before that one.

use super::given_up::keep_given_up;
use super::leader::connect_leader;
use super::stores::{describe_stores, read_stores};
use super::{broken_label, is_recovery};
use crate::action::list_kinds_with;
use crate::action::prelude::*;
use crate::action::support::cluster::rollback_label;
use crate::action::support::opening::read_file;
use crate::action::support::run_files::{BACKUP_SNAPSHOT, WRITTEN_STORE};
use baoctl_checks::check::open_keyring_of;
use baoctl_checks::contract::Property;
use baoctl_core::files::remove_file;
use baoctl_storage::write_recovered_store;

pub(super) const OTHER_LEADER: &str =
    "the cluster has lost or elected a leader since its diagnosis";

/// Saves a snapshot of the leader. Without one, stops all members and saves their stores.
pub(super) async fn save_stores(ctx: &Context, armed: &Armed) -> Result<Outcome> {
    let mut found = ctx.fact::<Diagnosis>()?;
    let leader = connect_leader(ctx)
        .await?
        .filter(|_| !found.rewrites_leader);
    ensure!(
        found.has_leader == leader.is_some(),
        Remedy::RepairAgain,
        "{OTHER_LEADER}"
    );
    if let Some(leader) = leader {
        let (keys, file) = (ctx.find_source_keys().await?, ctx.file(BACKUP_SNAPSHOT));
        ctx.save_cluster(leader.as_ref(), &keys.token, &file)
            .await?;
        let summary = format!("the leader's snapshot is {}", file.display());
        if let Some(flaw) = read_file(ctx, file).await?.find_flaw(&keys)? {
            bail!("{summary}, but {flaw}");
        }
        let given_up = keep_given_up(ctx, &found, None).await?;
        return Ok(Evidence::new(summary)
            .with(&ChosenStore(None))
            .with(&given_up)
            .into());
    }
    stop_and_read_stores(ctx, &mut found, armed).await?;
    let chosen = is_recovery(ctx, &found).then(|| found.choose_store(&ctx.inputs).cloned());
    record_choice(ctx, &found, chosen.transpose()?).await
}

/// Stops all members, and saves their stores again. Refuses if that finds less than the diagnosis.
pub(super) async fn stop_and_read_stores(
    ctx: &Context,
    found: &mut Diagnosis,
    armed: &Armed,
) -> Result<()> {
    let agreed = found.find_newest().map(|it| it.index);
    ctx.stop_members(armed).await?;
    read_stores(ctx, found).await?;
    ensure!(
        found.find_newest().map(|it| it.index) >= agreed,
        Remedy::RepairAgain,
        "the most advanced store is gone"
    );
    Ok(())
}

/// Keeps what the chosen store lacks, and records the choice.
pub(super) async fn record_choice(
    ctx: &Context,
    found: &Diagnosis,
    chosen: Option<MemberStore>,
) -> Result<Outcome> {
    let given_up = keep_given_up(ctx, found, chosen.as_ref()).await?;
    let evidence = Evidence::new(describe_stores(&found.stores)).with(found);
    Ok(evidence.with(&ChosenStore(chosen)).with(&given_up).into())
}

fn find_chosen(ctx: &Context) -> Result<MemberStore> {
    let chosen = ctx.fact::<ChosenStore>()?.0;
    chosen.ok_or_else(|| Error::refused("the run has chosen no store"))
}

/// Returns the Raft index of a stopped member: 0 if it is empty, `None` if its store cannot be read.
async fn read_index(ctx: &Context, member: &str) -> Result<Option<u64>> {
    let (platform, file) = (&ctx.platform, ctx.file(CLUSTER_SNAPSHOT));
    if !platform.volume(member).await?.raft_files {
        return Ok(Some(0));
    }
    let saved = platform
        .save_moved_store(member, ".", &file, ctx.meter.as_ref())
        .await;
    remove_file(&file)?;
    match saved {
        // The files of a member that was given up, or half of a move. The new store can be read.
        Err(error) if !error.is_transient() => Ok(None),
        saved => Ok(Some(saved?.map_or(0, |it| it.index))),
    }
}

/// Returns a member whose store has gone beyond the one that this run has written.
pub(super) async fn find_advanced_member(ctx: &Context) -> Result<Option<String>> {
    let Some(chosen) = ctx.find::<ChosenStore>().and_then(|it| it.0) else {
        return Ok(None);
    };
    for member in ctx.platform.members() {
        if read_index(ctx, &member).await? > Some(chosen.index + INDEX_GAP) {
            return Ok(Some(member));
        }
    }
    Ok(None)
}

/// Moves all Raft files aside, and gives the first member the chosen store. None starts yet.
///
/// `saved_by` is the kind of action that has saved the stores.
pub(super) async fn place_store(ctx: &Context, saved_by: &str, armed: &Armed) -> Result<Outcome> {
    let (platform, first, chosen) = (&ctx.platform, ctx.first()?, find_chosen(ctx)?);
    let index = chosen.index + INDEX_GAP;
    let sound = if chosen.details.damaged.is_empty() {
        ""
    } else {
        "sound "
    };
    let summary = format!("{first} has each {sound}entry of {}", chosen.name());
    let done = Evidence::new(summary).with(&RecoveredIndex(index));
    if ctx.state.was_done_earlier(saved_by) || ctx.earlier_intents() > 0 {
        ensure!(
            connect_leader(ctx).await?.is_none(),
            Remedy::RepairAgain,
            "a member was started meanwhile, and leads"
        );
        ctx.stop_members(armed).await?;
        for member in platform.members() {
            let found = read_index(ctx, &member).await?.unwrap_or_default();
            let name = platform.node_id(&member)?;
            if found == index {
                return Ok(done.into());
            }
            ensure!(
                found <= chosen.index || found < index && ctx.list_gone().contains(&name),
                Remedy::RepairAgain,
                "{name} has applied more writes since its store was saved"
            );
        }
    }
    write_first_store(ctx, chosen, &broken_label(ctx), armed).await?;
    Ok(done.into())
}

/// Gives the first member the chosen store again, if it has lost that since an earlier process.
pub(super) async fn replace_lost_store(ctx: &Context, armed: &Armed) -> Result<()> {
    let first = ctx.first()?;
    let runs = ctx.platform.instance(&first).await?.is_some();
    let was_placed_earlier =
        list_kinds_with(Property::PlacesStore).any(|it| ctx.state.was_done_earlier(it));
    if !was_placed_earlier || runs && ctx.reports(&first, |it| it.initialized).await? {
        return Ok(());
    }
    let found = read_index(ctx, &first).await?;
    if found > Some(0) {
        return Ok(());
    }
    // Its log, or a member that has joined it, may have writes that the saved store lacks.
    let may_have_served = found.is_none() && ctx.earlier_intents() > 0;
    ensure!(
        !may_have_served
            && connect_leader(ctx).await?.is_none()
            && find_advanced_member(ctx).await?.is_none(),
        Remedy::RepairAgain,
        "{first} has lost its store after the cluster has served"
    );
    let note = format!("{first} has lost its new store, and gets the saved one again");
    ctx.note(Level::Warn, note);
    let label = format!("lost-store-{}", ctx.run);
    write_first_store(ctx, find_chosen(ctx)?, &label, armed).await
}

/// Writes the store for the first member alone, and moves all Raft files aside under `label`.
async fn write_first_store(
    ctx: &Context,
    chosen: MemberStore,
    label: &str,
    armed: &Armed,
) -> Result<()> {
    let (platform, first, index) = (&ctx.platform, ctx.first()?, chosen.index + INDEX_GAP);
    let (snapshot, store) = (ctx.file(&chosen.file), ctx.file(WRITTEN_STORE));
    let (exists, path) = (snapshot.is_file(), snapshot.display());
    ensure!(exists, Remedy::RepairAgain, "this machine lacks {path}");
    let (voter, out) = (platform.identify_voter(&first).await?, store.clone());
    let (keys, mut edits) = (ctx.find_source_keys().await?, ctx.add_made_token()?);
    edits.extend(chosen.details.damaged.into_iter().map(|key| (key, None)));
    blocking(move || -> Result<()> {
        // With auto-unseal, only a server opens it.
        let barrier = open_keyring_of(&snapshot, &keys)?.ok();
        write_recovered_store(&snapshot, edits, barrier.as_ref(), (voter, index), &out)?;
        Ok(())
    })
    .await?;
    platform
        .stop_and_move_raft_aside(&platform.members(), label, armed)
        .await?;
    platform
        .place_raft_store(&first, &store, label, ctx.meter.as_ref(), armed)
        .await?;
    Ok(remove_file(&store)?)
}

/// Returns the old Raft files, unless the new cluster may have writes that they lack.
pub(super) async fn return_stores(ctx: &Context, armed: &Armed) -> Result<Remark> {
    let (platform, first) = (&ctx.platform, ctx.first()?);
    let kept = || Ok("the cluster has served since, and keeps its stores".into());
    if ctx.find::<Achievement>().is_some() || connect_leader(ctx).await?.is_some() {
        return kept();
    }
    ctx.stop_members(armed).await?;
    let written = find_chosen(ctx)?.index + INDEX_GAP;
    let found = read_index(ctx, &first).await?;
    // A store that a server has got and that is unreadable now may have writes too.
    let was_started = ctx.state.count_intents("rejoin-members") > 0;
    let label = rollback_label(ctx);
    let aside = platform.volume(&first).await?.raft_aside;
    let is_returning = aside.iter().any(|it| it.contains(&label));
    if find_advanced_member(ctx).await?.is_some() || found.is_none() && was_started && !is_returning
    {
        return kept();
    }
    if found == Some(written) {
        platform
            .stop_and_move_raft_aside(&platform.members(), &label, armed)
            .await?;
    }
    platform.discard_migration(&first, armed).await?;
    let broken = broken_label(ctx);
    for member in platform.members() {
        platform.return_raft_files(&member, &broken, armed).await?;
    }
    Ok("each member has its own Raft files again".into())
}
