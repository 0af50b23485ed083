//! The outage of `restore --overwrite`: the members stop, and the snapshot replaces their stores.

use super::given_up::keep_given_up;
use super::leader::{await_leader, connect_leader};
use super::overwrite::keep_newest;
use super::quorum::{
    OTHER_LEADER, find_advanced_member, place_store, record_choice, stop_and_read_stores,
};
use super::stores::describe_stores;
use super::{REOPEN, STOP_AND_SAVE, broken_label, list_lost_machines, reopen_members};
use crate::action::prelude::*;
use crate::action::support::cluster::{list_unsealed_members, rollback_label};
use crate::action::support::run_files::GIVEN_SNAPSHOT;

/// See [`crate::action::ActionSpec::SaveLastWrites`].
pub struct SaveLastWrites;

/// See [`crate::action::ActionSpec::ReplaceStores`].
pub struct ReplaceStores;

#[async_trait]
impl Action for SaveLastWrites {
    fn title(&self, _: &Context) -> String {
        "save the current data".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls!["{STOP_AND_SAVE}"])
    }

    fn describe_consequences(&self, ctx: &Context) -> Vec<String> {
        calls![if ctx.find::<Diagnosis>().is_some() => "all members stop"]
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        Ok(Observation::done_if(
            ctx.find::<ChosenStore>().is_some(),
            "done",
        ))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let mut found = ctx.fact::<Diagnosis>()?;
        // Its newer data would not have been compared with the snapshot.
        let has_new_leader = !found.rewrites_leader && connect_leader(ctx).await?.is_some();
        ensure!(!has_new_leader, Remedy::RepairAgain, "{OTHER_LEADER}");
        stop_and_read_stores(ctx, &mut found, &armed).await?;
        match ctx.inputs.cluster_address {
            Some(_) => record_choice(ctx, &found, None).await,
            None => choose_snapshot(ctx, &found).await,
        }
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls!["{REOPEN}"])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        let result = reopen_members(ctx, &armed).await?;
        await_old_service(ctx).await?;
        Ok(result)
    }
}

#[async_trait]
impl Action for ReplaceStores {
    fn title(&self, _: &Context) -> String {
        "replace the stores".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.first()?;
        Ok(calls![
            "move all Raft files aside, and write a store for {first} alone"
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        Ok(Observation::done_if(
            ctx.find::<RecoveredIndex>().is_some(),
            "done",
        ))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        match ctx.inputs.cluster_address {
            Some(_) => clear_store(ctx, &armed).await,
            None => place_store(ctx, SAVE_LAST_WRITES, &armed).await,
        }
    }

    async fn check_undo(&self, ctx: &Context) -> Result<Option<String>> {
        find_later_writes(ctx).await
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "each member: stop, move its Raft files aside, return those from before"
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        return_data(ctx, &armed).await
    }
}

/// Keeps the data as the members have stopped with it, and chooses the snapshot in its place.
async fn choose_snapshot(ctx: &Context, found: &Diagnosis) -> Result<Outcome> {
    let newest = found.find_newest();
    if let (Some(flaw), None) = (
        newest.and_then(|it| it.flaw.as_ref()),
        ctx.fact::<OverwritePlan>()?.flaw,
    ) {
        bail!(
            Remedy::RepairAgain,
            "today's data has changed since its test: {flaw}"
        );
    }
    let mut kept = keep_newest(ctx, found)?;
    kept.0.extend(keep_given_up(ctx, found, None).await?.0);
    let mut chosen = MemberStore {
        member: ctx.platform.node_id(&ctx.first()?)?,
        file: GIVEN_SNAPSHOT.to_owned(),
        // No store from before may count as newer.
        index: found
            .stores
            .iter()
            .map(|it| it.index)
            .max()
            .unwrap_or_default(),
        ..MemberStore::default()
    };
    chosen.details.backup = Some(ctx.given_snapshot()?.path.display().to_string());
    let evidence = Evidence::new(describe_stores(&found.stores)).with(found);
    Ok(evidence.with(&ChosenStore(Some(chosen))).with(&kept).into())
}

/// Moves the Raft files aside on a machine that joins the first one.
async fn clear_store(ctx: &Context, armed: &Armed) -> Result<Outcome> {
    let (members, label) = (ctx.platform.members(), broken_label(ctx));
    ctx.platform
        .stop_and_move_raft_aside(&members, &label, armed)
        .await?;
    Ok(Evidence::new("its Raft files are moved aside")
        .with(&RecoveredIndex(0))
        .into())
}

/// Returns why clients may have written to the restored data. Of several machines, the first one asks.
async fn find_later_writes(ctx: &Context) -> Result<Option<String>> {
    if ctx.inputs.cluster_address.is_some() || ctx.state.is_restore_received() {
        return Ok(None);
    }
    let has_served = ctx.state.count_intents("rejoin-members") > 0
        || connect_leader(ctx).await?.is_some()
        || find_advanced_member(ctx).await?.is_some();
    Ok(has_served.then(|| "the restored data has served clients".to_owned()))
}

/// Gives each member the Raft files from before the restore.
async fn return_data(ctx: &Context, armed: &Armed) -> Result<Remark> {
    let (platform, members) = (&ctx.platform, ctx.platform.members());
    ctx.stop_members(armed).await?;
    // Before that fact and after that mark, files in place may be those from before.
    if ctx.find::<RecoveredIndex>().is_some() && !ctx.state.is_restore_received() {
        platform
            .stop_and_move_raft_aside(&members, &rollback_label(ctx), armed)
            .await?;
    }
    ctx.mark(Mark::RestoreReceived).await?;
    platform.discard_migration(&members[0], armed).await?;
    for member in &members {
        platform
            .return_raft_files(member, &broken_label(ctx), armed)
            .await?;
    }
    Ok("each member has its own Raft files again".into())
}

/// Ends the outage of a rollback. One machine of several cannot wait for a leader.
async fn await_old_service(ctx: &Context) -> Result<()> {
    let found: Diagnosis = ctx.fact()?;
    let is_whole =
        ctx.inputs.cluster_address.is_none() && list_lost_machines(ctx, &found).is_empty();
    if is_whole && found.rewrites_leader && await_leader(ctx).await.is_err() {
        ensure!(
            !list_unsealed_members(ctx).await?.is_empty(),
            Remedy::OtherShares,
            "the members have their data again, but stay sealed"
        );
        ctx.note(
            Level::Warn,
            "no member leads on the data from before: run `baoctl check`",
        );
    }
    ctx.end_outage(Mark::OutageEnded).await
}
