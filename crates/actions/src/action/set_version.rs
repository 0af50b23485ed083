//! Gives the release another version, and returns from it: by restarts, or by the snapshot.

use super::RollTo;
use super::prelude::*;
use super::support::cluster_copy::save_verified_snapshot;
use super::support::return_point::{
    RETURN_POINT, find_snapshot, is_passed, place_stores, read_leading_version,
};
use super::support::rolling::{Pass, await_spokesman, has_remote_voters, start_and_open};
use super::support::run_files::hash_run_file;
use super::support::settings::{apply_change, describe_change, describe_restarts, has_change};
use baoctl_platform::{Release, SealStage, ServerChange};

/// See [`super::ActionSpec::SetVersion`].
pub struct SetVersion;

/// See [`super::ActionSpec::SaveReturnPoint`].
pub struct SaveReturnPoint;

const CHANGED: &str = "running members keep their version";

fn wanted(ctx: &Context) -> Result<ServerChange> {
    let change = ctx.request()?.change_at(SealStage::Done);
    ensure!(
        change.version.is_some(),
        "this runbook changes the version: use `baoctl upgrade`"
    );
    Ok(change)
}

/// Refuses a rollback while a machine has the new package.
async fn check_package(ctx: &Context, old: &str) -> Result<()> {
    // A package is installed before the run. An image comes with the run, and goes with it.
    if ctx.fact::<Release>()?.version == old {
        return Ok(());
    }
    let installed = ctx.platform.release().await?.version;
    ensure!(
        ctx.platform.has_controller() || installed == old,
        "OpenBao {installed} is installed. Nothing was stopped. Install OpenBao {old} again, do not restart the server, \
         then roll back"
    );
    Ok(())
}

#[async_trait]
impl Action for SetVersion {
    fn title(&self, ctx: &Context) -> String {
        let version = wanted(ctx).ok().and_then(|it| it.version);
        let version = version.unwrap_or_default();
        format!("let the members start OpenBao {version} from now on")
    }

    fn describe_consequences(&self, ctx: &Context) -> Vec<String> {
        let mut lines = describe_restarts(ctx);
        let why = "the point of no return is when the new version first leads: from then on a rollback restores a snapshot \
             from right before it, and loses what clients wrote since";
        lines.push(why.to_owned());
        lines
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        describe_change(ctx, &wanted(ctx)?).await
    }

    /// A package that is installed already still needs the intent: the rollback starts from it.
    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let is_done =
            ctx.state.count_intents("set-version") > 0 && has_change(ctx, &wanted(ctx)?).await?;
        Ok(Observation::done_if(is_done, CHANGED))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        apply_change(ctx, &wanted(ctx)?, &armed).await?;
        Ok(Evidence::new(CHANGED).into())
    }

    async fn check_undo(&self, ctx: &Context) -> Result<Option<String>> {
        let old = ctx.fact::<Source>()?.version;
        let is_passed = is_passed(ctx).await?;
        ensure!(
            !is_passed || !has_remote_voters(ctx),
            "the new version has led, and baoctl does not restore a snapshot on several machines at once. Nothing was \
             stopped: `baoctl docs upgrade` has the steps"
        );
        check_package(ctx, &old).await?;
        if !is_passed {
            return Ok(None);
        }
        let snapshot = find_snapshot(ctx).await?.path;
        let why = if ctx.find_leader().await.is_some() {
            "the new version has led"
        } else {
            "no member leads, and the new version may have changed the data"
        };
        let snapshot = snapshot.display();
        let why = format!("{why}, so OpenBao {old} needs the snapshot {snapshot}");
        Ok(Some(why))
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let old = ctx.fact::<Source>()?.version;
        Ok(calls![
            "let the members start OpenBao {old} again",
            "if the new version has led: stop all members, move their Raft files aside, give each the store of the snapshot",
            "each member on the new version: restart, unseal",
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        let old = ctx.fact::<Source>()?.version;
        check_package(ctx, &old).await?;
        let running = ServerChange {
            version: Some(old.clone()),
            image: None,
            seal: None,
        };
        // The release may have had the new version before the run, and only its servers the old one.
        let is_as_before = ctx.platform.has_controller() && ctx.fact::<Release>()?.version == old;
        let mut change = running.clone();
        change.version.take_if(|_| is_as_before);
        apply_change(ctx, &change, &armed).await?;
        let restores = ctx.state.lost_writes().is_some();
        if restores && !ctx.state.is_restore_received() {
            place_stores(ctx, &armed).await?;
        }
        let pass = Pass::open(ctx, "back", &running).await?;
        match pass.run(RollTo::All, &armed).await {
            Err(error @ Error::Stuck { .. }) if !restores => bail!(
                "{error}. If the new version had led, repeat `baoctl rollback`: it then offers the snapshot"
            ),
            rolled => rolled?,
        };
        ctx.end_outage(Mark::OutageEnded).await?;
        let to_do = super::mounts::name_sealed_namespaces(ctx).await;
        Ok(to_do.unwrap_or_else(|| format!("each member runs OpenBao {old}").into()))
    }
}

#[async_trait]
impl Action for SaveReturnPoint {
    fn title(&self, _: &Context) -> String {
        "save the last snapshot of the old version".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "leader: GET sys/storage/raft/snapshot, and read it back"
        ])
    }

    async fn observe(&self, _: &Context) -> Result<Observation> {
        Ok(Observation::Pending)
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let (path, keys) = (ctx.file(RETURN_POINT), ctx.find_source_keys().await?);
        if ctx.find_leader().await.is_none() {
            for member in ctx.platform.members() {
                start_and_open(ctx, &member, &keys, &armed).await?;
            }
        }
        let member = await_spokesman(ctx).await?;
        let (entries, _) = save_verified_snapshot(ctx, &member, &keys.token, &path).await?;
        // Asked afterwards: the leader may change at any time.
        if read_leading_version(ctx).await? != ctx.fact::<Source>()?.version {
            let why = "the point of no return is passed: the new version leads already. A rollback restores the first snapshot";
            ctx.note(Level::Warn, why);
            let summary = "the first snapshot stays the last of the old version";
            return Ok(Evidence::new(summary).into());
        }
        let summary = format!("{entries} entries in {}", path.display());
        let sha256 = hash_run_file(&path).await?;
        if ctx.find_leader().await.is_some() {
            let message = "next is the point of no return: the new version leads";
            ctx.note(Level::Info, message);
        }
        let point = ReturnPoint(Snapshot { path, sha256 });
        Ok(Evidence::new(summary).with(&point).into())
    }
}
