//! Switches the release to Raft, or previews the switch.

use super::prelude::*;
use super::support::closed_services::{describe_closing, describe_opening, open_services};
use super::support::cluster::{
    await_status, check_no_raft_files, clear_raft_files, describe_clear,
};
use super::support::keys::check_old_key_is_stashed;
use super::support::new_cluster::is_serving;
use super::support::previous_release::keep_services;
use super::support::release::{
    apply_switch, is_switched, keep_reconcilers_suspended, list_switches, note_manual_steps,
    raft_switch, tidy_up_release,
};
use super::support::source::check_sealed_process;
use baoctl_core::model::counted;
use baoctl_platform::{PreviousRelease, ReleaseChange};

/// Duration of a switch, in reads of one entry of the data directory.
const READS: f64 = 20.0;
/// Time for a started server to listen.
const START_LIMIT: Duration = Duration::from_secs(15);

/// See [`super::ActionSpec::PreviewSwitch`].
pub struct PreviewSwitch {
    /// Members that should exist afterwards.
    pub replicas: u32,
}

/// See [`super::ActionSpec::SwitchToRaft`].
pub struct SwitchToRaft {
    /// Members that should exist afterwards.
    pub replicas: u32,
}

/// Names what the switch changes on this platform.
fn name_switched(ctx: &Context) -> &'static str {
    if ctx.is_on_host() {
        "the configuration"
    } else {
        "the release"
    }
}

/// Returns true if an undo clears the first member as well.
///
/// Otherwise that is the source, and the undo of `replace-source` clears it.
fn clears_first_member(ctx: &Context) -> bool {
    !ctx.is_temporary_cluster() || ctx.origin().is_apart()
}

/// True while the members may hold a store that this run has written.
fn has_written_store(ctx: &Context) -> bool {
    let written = ctx.find_action("write-store");
    written.is_some_and(|(_, it)| it.has_started() && !it.undone)
}

/// Refuses Raft files that no server has opened. The preflight checks may be long ago.
async fn check_volumes_are_empty(ctx: &Context) -> Result<()> {
    for member in ctx.platform.members() {
        let runs = ctx.platform.instance(&member).await?.is_some();
        if !runs || ctx.node(&member)?.seal_status().await?.storage_type != StorageKind::Raft.name()
        {
            check_no_raft_files(ctx, &member).await?;
        }
    }
    Ok(())
}

/// Refuses members with data that this run did not create.
///
/// What its own `init` created was cleared before.
async fn check_members_are_empty(ctx: &Context) -> Result<()> {
    for member in ctx.running().await? {
        let (node, what) = (ctx.node(&member)?, format!("{member} to answer"));
        let status = await_status(ctx, node.as_ref(), &what, START_LIMIT, |_| true).await;
        // For a member that does not answer, the checks before the switch have to do.
        let Ok(status) = status else {
            continue;
        };
        let problem = if status.initialized {
            "is initialised"
        } else if status.storage_type != StorageKind::Raft.name()
            && ctx.platform.volume(&member).await?.raft_files
        {
            "has Raft files that it did not open"
        } else {
            continue;
        };
        bail!(
            "{member} {problem}. This data is not from this run, so baoctl leaves it alone. \
             Unseal {member} with its own key and find out whose data it is. To roll back this \
             run, stop {member}, move its `vault.db` and `raft/` to another directory, and roll \
             back again; move them back afterwards if you need them"
        );
    }
    Ok(())
}

#[async_trait]
impl Action for PreviewSwitch {
    fn title(&self, _: &Context) -> String {
        "preview the switch to Raft".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "render the Raft configuration, try it as a dry run and show the difference"
        ])
    }

    async fn observe(&self, _: &Context) -> Result<Observation> {
        Ok(Observation::Pending)
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        if self.replicas < ctx.replicas && ctx.state.was_done_earlier("preview-switch") {
            // What keeps the followers from starting would show only after the outage.
            let whole = raft_switch(ctx, ctx.replicas);
            ctx.platform.preview_switch(&whole).await?;
        }
        let switch = raft_switch(ctx, self.replicas);
        let plan = ctx.platform.preview_switch(&switch).await?;
        // The first preview comes before the operator's consent.
        let level = match ctx.find::<PreviousRelease>() {
            None => Level::Info,
            Some(_) => Level::Detail,
        };
        if !plan.diff.is_empty() {
            let changes = format!("changes to the server's configuration:\n{}", plan.diff);
            ctx.note(level, changes);
        }
        let calls = plan.calls.len();
        let summary = if plan.is_manual {
            format!("{}, to be made by you", counted(calls, "change"))
        } else {
            format!("{calls} calls, accepted as a dry run")
        };
        let before = ctx.platform.previous_release().await?;
        Ok(Evidence::new(summary).with(&before).into())
    }

    /// The first preview is undone last, when the source serves again: it completes the switch
    /// back.
    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let actions = ctx.state.actions().iter();
        let previews = actions.filter(|(_, it)| it.kind == "preview-switch");
        let first = previews
            .filter_map(|(key, it)| Some((it.result.as_ref()?.at, key)))
            .min();
        let is_first = first.is_some_and(|(_, key)| key.0 == ctx.step && key.1 == ctx.action_index);
        let is_due = is_first && list_switches(ctx).next().is_some();
        let release = ctx.platform.in_cluster().filter(|_| is_due);
        let call = release.and_then(|it| it.describe_tidy_up(&ctx.find()?));
        Ok(Vec::from_iter(call))
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        Ok(match tidy_up_release(ctx, &armed).await {
            Some(step) => Remark::task(step),
            None => "the release has its previous configuration".into(),
        })
    }
}

#[async_trait]
impl Action for SwitchToRaft {
    fn title(&self, ctx: &Context) -> String {
        if ctx.is_on_host() {
            return "switch the server's configuration to Raft".to_owned();
        }
        let replicas = self.replicas;
        let version = raft_switch(ctx, replicas).version;
        let version = version.map_or_else(String::new, |it| format!(" of OpenBao {it}"));
        format!(
            "switch the release to Raft with {}{version}",
            counted(replicas, "replica")
        )
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let switch = raft_switch(ctx, self.replicas);
        let calls = ctx.platform.switch_calls(&switch).await?;
        Ok([calls, describe_closing(ctx)].concat())
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let is_restore = ctx.origin().is_apart() && !ctx.has_sent_data();
        let has_tried = ctx.earlier_intents() > 0;
        // An earlier attempt may have started members that were down.
        if is_restore && !has_tried {
            match check_volumes_are_empty(ctx).await {
                Err(Error::Refused { why, .. }) => return Ok(Observation::Conflict(why)),
                checked => checked?,
            }
        }
        let is_switched = is_switched(ctx, self.replicas).await?;
        let first = ctx.first()?;
        // The first member is not counted: `replace-source` restarts it.
        let running = ctx.running().await?;
        let followers = running.iter().filter(|member| **member != first).count();
        let are_started = followers + 1 >= self.replicas as usize || ctx.platform.has_controller();
        // A rollback clears the empty members of a release that was on Raft before, and only for an
        // action that has acted: then they start again.
        if !is_switched || !are_started || is_restore && !has_tried {
            return Ok(Observation::Pending);
        }
        Ok(Observation::Done(evidence(ctx).await?))
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        estimate.members = self.replicas;
        estimate.add(0.0, READS * estimate.timings.read_entry);
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        if !ctx.origin().is_other_release() {
            ctx.fact::<SealedCopy>()?;
        }
        let is_on_raft = ctx.platform.release().await?.storage == StorageKind::Raft;
        if !is_on_raft {
            // `prepare-followers` inspected these volumes, and no server started on them since.
            let prepared = ctx.find::<FollowerNodes>().unwrap_or_default();
            for member in ctx.platform.members() {
                if !prepared.nodes.contains_key(&member) {
                    check_no_raft_files(ctx, &member).await?;
                }
            }
        }
        // The switch would take the clients from a source that others have unsealed.
        let (sealed, stashed) =
            tokio::join!(check_sealed_process(ctx), check_old_key_is_stashed(ctx));
        sealed.and(stashed)?;
        keep_reconcilers_suspended(ctx, &armed).await?;
        let switch = raft_switch(ctx, self.replicas);
        note_manual_steps(ctx, ReleaseChange::SwitchToRaft(&switch)).await?;
        if ctx.origin() == DataOrigin::StoppedServer && !is_on_raft {
            // A pod that crashes again and again would start on Raft by itself, as soon as it gets
            // the new configuration, but with its old environment.
            ctx.platform.stop_server(&ctx.first()?, &armed).await?;
        }
        apply_switch(ctx, &switch, &armed).await?;
        Ok(evidence(ctx).await?.into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let before = ctx.find::<PreviousRelease>();
        let revision = before.map_or_else(String::new, |before| before.revision);
        let revert = format!("change {} back to revision {revision}", name_switched(ctx));
        let mut calls = Vec::new();
        if clears_first_member(ctx) {
            calls = describe_clear(ctx);
        }
        calls.extend(describe_opening(ctx));
        calls.push(revert);
        Ok(calls)
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        let before: PreviousRelease = ctx.fact()?;
        // After `land` they would switch the release to Raft again. Before that Git has the source.
        if let Err(error) = keep_reconcilers_suspended(ctx, &armed).await {
            // Stopping here helps only while clients still have a server.
            if ctx.state.may_have_client_writes() && is_serving(ctx).await.unwrap_or(true) {
                return Err(error);
            }
            let why = format!("cannot keep Flux or Argo CD suspended: {error}");
            ctx.note(Level::Warn, why);
        }
        // Members with data of clients may serve: all of them stop before the release changes.
        if clears_first_member(ctx) && ctx.platform.release().await?.storage == StorageKind::Raft {
            if ctx.origin().is_apart() && !has_written_store(ctx) {
                check_members_are_empty(ctx).await?;
            }
            clear_raft_files(ctx, &armed).await?;
        }
        // The release changes back even if a Service stays closed.
        let opened = open_services(ctx, &armed).await;
        let task = keep_services(ctx, &armed).await;
        note_manual_steps(ctx, ReleaseChange::SwitchBack).await?;
        let meter = ctx.meter.as_ref();
        ctx.platform.switch_back(&before, meter, &armed).await?;
        opened?;
        let revision = before.revision;
        Ok(match task {
            Some(task) => Remark::task(task),
            None => format!("{} is back at revision {revision}", name_switched(ctx)).into(),
        })
    }
}

async fn evidence(ctx: &Context) -> Result<Evidence> {
    let revision = ctx.platform.release().await?.revision;
    Ok(Evidence::new(format!("revision {revision}")))
}
