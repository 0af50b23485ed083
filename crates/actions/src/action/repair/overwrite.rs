//! The plan of `restore --overwrite`, and the consent to it.

use super::describe_token;
use super::replacement::Replacement;
use super::stores::copy_file;
use crate::action::prelude::*;
use crate::action::support::cluster::list_unsealed_members;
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
        Some(flaw) => format!("the snapshot is verified, but not the current data: {flaw}"),
        None => "the snapshot and the current data are verified".to_owned(),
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
        let why = "a dry run starts no server, so it has not opened the snapshot. A real run lists what would be lost before it asks";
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
        "test the snapshot, and compare it with the current data".to_owned()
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
pub(super) fn keep_newest(ctx: &Context, found: &Diagnosis) -> Result<GivenUpFiles> {
    let (kept, Some(store)) = (ctx.name_overwritten(), found.find_newest()) else {
        return Ok(GivenUpFiles::default());
    };
    copy_file(&ctx.file(&store.file), &kept)?;
    Ok(GivenUpFiles(vec![kept.display().to_string()]))
}

#[async_trait]
impl Action for GiveUpData {
    fn title(&self, _: &Context) -> String {
        "keep a snapshot of the current data".to_owned()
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
            Some(flaw) => format!("the current data is not verified: {flaw}"),
            None => format!(
                "the current data is saved in {}",
                ctx.name_overwritten().display()
            ),
        });
        let same = "the current shares or recovery keys stay valid";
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
