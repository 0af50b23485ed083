//! What `restore --overwrite` adds to a repair: its plan, its consent, and a rollback after it has served.

use super::leader::{await_leader, find_leader};
use super::replacement::Replacement;
use super::stores::copy_file;
use super::{broken_label, describe_token, list_lost_machines};
use crate::action::prelude::*;
use crate::action::support::cluster::{list_unsealed_members, rollback_label};
use crate::action::support::run_files::GIVEN_SNAPSHOT;
use crate::action::support::snapshot_trial::try_snapshot;
use crate::action::support::trial::undo_trial;
use baoctl_core::files::file_error;

/// Mounts that the consent names. The plan before it names all.
const NAMED: usize = 8;

/// See [`crate::action::ActionSpec::PlanOverwrite`].
pub struct PlanOverwrite;

/// See [`crate::action::ActionSpec::GiveUpData`].
pub struct GiveUpData;

fn evidence(plan: &OverwritePlan) -> Evidence {
    let summary = match &plan.flaw {
        Some(flaw) => format!("the snapshot is verified, but not today's data: {flaw}"),
        None => "the snapshot and today's data are verified".to_owned(),
    };
    Evidence::new(summary).with(plan)
}

fn note_changes(ctx: &Context, plan: &OverwritePlan) {
    for line in plan.list_changes() {
        ctx.note(Level::Info, line);
    }
    if let Some(line) = plan.describe_other_keys() {
        ctx.note(
            Level::Warn,
            format!("{line}. For a snapshot of this cluster, give today's keys to keep them"),
        );
    }
}

/// Lists in a dry run what would go, where that takes no start of a server.
async fn preview(ctx: &Context) -> Result<()> {
    let serving = list_unsealed_members(ctx).await?.into_iter().next();
    let Some(member) = serving.filter(|_| ctx.auto_seal().is_none()) else {
        let why = "a dry run starts no server, so it has not opened the snapshot. A run lists what would go before its question";
        ctx.note(Level::Warn, why);
        return Ok(());
    };
    let parent = std::env::temp_dir();
    let directory = tempfile::tempdir_in(&parent).map_err(file_error("write to", &parent))?;
    let today = directory.path().join(CLUSTER_SNAPSHOT);
    ctx.save_served_data(&member, &today).await?;
    let plan = Box::pin(Replacement::examine(ctx, Some(today), None))
        .await?
        .plan;
    note_changes(ctx, &plan);
    ctx.note(Level::Info, evidence(&plan).summary);
    Ok(())
}

#[async_trait]
impl Action for PlanOverwrite {
    fn applies(&self, ctx: &Context) -> bool {
        ctx.inputs.cluster_address.is_none()
    }

    fn title(&self, _: &Context) -> String {
        "test the snapshot, and compare it with today's data".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        if self.applies(ctx) && ctx.state.header().is_none() {
            preview(ctx).await?;
        }
        Ok(calls![
            "decrypt each entry of the snapshot and of today's data",
            "scratch node: start on a harmless copy of the snapshot, unseal",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if !self.applies(ctx) {
            return Ok(Observation::NotApplicable(
                "another machine has the snapshot".to_owned(),
            ));
        }
        Ok(Observation::of_fact(ctx, evidence))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let found: Diagnosis = ctx.fact()?;
        if let Some(store) = found.find_newest() {
            found.check_all_can_stop(store, &ctx.list_gone())?;
        }
        let today = found.find_newest().map(|it| ctx.file(&it.file));
        let new = Box::pin(Replacement::examine(ctx, today, Some(&armed))).await?;
        new.save(ctx, ctx.file(GIVEN_SNAPSHOT)).await?;
        let token = try_snapshot(
            ctx,
            ctx.file(GIVEN_SNAPSHOT),
            new.contents.needs_token,
            &armed,
        )
        .await?;
        note_changes(ctx, &new.plan);
        Ok(evidence(&new.plan)
            .with(&new.contents)
            .with_optional(token)
            .into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(calls![if ctx.find::<OverwritePlan>().is_none() => "remove the scratch node"])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        undo_trial(ctx, &armed).await
    }
}

/// Copies the most advanced store to the file that stays.
fn keep_newest(ctx: &Context, found: &Diagnosis) -> Result<GivenUpFiles> {
    let (kept, Some(store)) = (ctx.name_overwritten(), found.find_newest()) else {
        return Ok(GivenUpFiles::default());
    };
    copy_file(&ctx.file(&store.file), &kept)?;
    Ok(GivenUpFiles(vec![kept.display().to_string()]))
}

#[async_trait]
impl Action for GiveUpData {
    fn title(&self, _: &Context) -> String {
        "keep a snapshot of today's data".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let file = ctx.name_overwritten().display().to_string();
        Ok(calls![if ctx.inputs.cluster_address.is_none() => "write {file}"])
    }

    fn describe_consequences(&self, ctx: &Context) -> Vec<String> {
        let Some(plan) = ctx.find::<OverwritePlan>() else {
            return calls![
                "this server stops, and then gets the restored data from the first machine"
            ];
        };
        let mut lines = calls![
            "all members stop, and the snapshot replaces their data. Tokens that were revoked since work again"
        ];
        lines.extend(plan.list_changes().into_iter().take(NAMED));
        let more = plan.by_mount.len().saturating_sub(NAMED);
        lines.extend(calls![if more > 0 => "{more} more differ: the step before has listed them"]);
        lines.push(match &plan.flaw {
            Some(flaw) => format!("today's data is not verified: {flaw}"),
            None => format!("today's data stays in {}", ctx.name_overwritten().display()),
        });
        let same = "the shares or recovery keys stay those of today";
        lines.push(plan.describe_other_keys().unwrap_or(same).to_owned());
        lines.extend(describe_token(ctx));
        lines
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        Ok(Observation::done_if(
            ctx.find::<GivenUpFiles>().is_some(),
            "done",
        ))
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        let kept = keep_newest(ctx, &ctx.fact()?)?;
        let summary = kept
            .0
            .first()
            .map_or("this machine has none", String::as_str);
        Ok(Evidence::new(summary).with(&kept).into())
    }
}

/// Keeps the data as the members have stopped with it, and chooses the snapshot in its place.
pub(super) async fn choose_snapshot(ctx: &Context, found: &Diagnosis) -> Result<Outcome> {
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
    kept.0
        .extend(super::given_up::keep_given_up(ctx, found, None).await?.0);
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
    let evidence = Evidence::new(super::stores::describe_stores(&found.stores)).with(found);
    Ok(evidence.with(&ChosenStore(Some(chosen))).with(&kept).into())
}

/// Moves the Raft files aside on a machine that joins the first one.
pub(super) async fn clear_store(ctx: &Context, armed: &Armed) -> Result<Outcome> {
    let (members, label) = (ctx.platform.members(), broken_label(ctx));
    ctx.platform
        .stop_and_move_raft_aside(&members, &label, armed)
        .await?;
    Ok(Evidence::new("its Raft files are moved aside")
        .with(&RecoveredIndex(0))
        .into())
}

/// Returns why clients may have written to the restored data. Of several machines, the first one asks.
pub(super) async fn find_later_writes(ctx: &Context) -> Result<Option<String>> {
    if ctx.inputs.cluster_address.is_some() || ctx.state.is_restore_received() {
        return Ok(None);
    }
    let has_served = ctx.state.count_intents("rejoin-members") > 0
        || find_leader(ctx).await?.is_some()
        || super::quorum::find_advanced_member(ctx).await?.is_some();
    Ok(has_served.then(|| "the restored data has served clients".to_owned()))
}

/// Gives each member the Raft files from before the restore.
pub(super) async fn return_data(ctx: &Context, armed: &Armed) -> Result<Remark> {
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
pub(super) async fn await_old_service(ctx: &Context) -> Result<()> {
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
