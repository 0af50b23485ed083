//! The cures that replace no store: the release on Raft again, a start, an unseal and a restart.

use std::collections::BTreeMap;

use tokio::time::timeout;

use crate::action::prelude::*;
use crate::action::support::opening::read_file;
use crate::action::support::rolling::open_server;
use baoctl_bao::SealStatus;
use baoctl_core::files::remove_file;
use baoctl_core::model::parse_version;

/// Time for a member to start and be unsealed.
const OPEN_LIMIT: Duration = Duration::from_mins(2);

/// Gives a release that was set back the values that its data needs. Returns the operator's task.
pub(super) async fn return_to_raft(ctx: &Context, armed: &Armed) -> Result<Option<String>> {
    let Some(repairs) = ctx.platform.repairs() else {
        return Ok(None);
    };
    let Some(plan) = Box::pin(find_set_back(ctx)).await? else {
        return Ok(None);
    };
    let first = ctx.first()?;
    let is_down = !ctx.reports(&first, |_| true).await?;
    ctx.note(
        Level::Warn,
        format!("the release was set back by {}: {}", plan.cause, plan.task),
    );
    let mut task = plan.task.clone();
    if let Err(error) = repairs.return_to_raft(&plan, armed).await {
        // helm writes all that it may. Another version of the chart also changes objects outside the namespace.
        let now = ctx.platform.release().await?;
        let is_old = now.storage != StorageKind::Raft || Some(now.replicas) != plan.replicas;
        if is_old || Box::pin(find_set_back(ctx)).await?.is_some() {
            return Err(error.into());
        }
        ctx.note(
            Level::Warn,
            format!("the servers are configured for Raft again, but {error}"),
        );
        task = format!(
            "repeat `{}`, which has failed in part. Then {task}",
            plan.call.unwrap_or_default()
        );
    }
    // A pod that has ended on the old storage would wait for its next try.
    if is_down && ctx.platform.has_controller() {
        ctx.platform.restart_server(&first, armed).await?;
    }
    if plan.old_value.is_some() {
        restart_older(ctx, armed).await?;
    }
    Ok(Some(task))
}

/// Restarts the members that run an older version than the release has. They cannot lead.
async fn restart_older(ctx: &Context, armed: &Armed) -> Result<()> {
    let wanted = parse_version(&ctx.platform.release().await?.version);
    for it in Survey::observe_servers(ctx).await?.members {
        if it
            .status
            .is_some_and(|it| parse_version(&it.version) < wanted)
        {
            ctx.ensure_keeps_store(&it.member).await?;
            ctx.platform.restart_server(&it.member, armed).await?;
        }
    }
    Ok(())
}

/// Gives the old data the lock of its migration again, once its writes are given up and no server has it.
pub(super) async fn lock_old_data(ctx: &Context, armed: &Armed) -> Result<()> {
    let (first, migration) = (ctx.first()?, ctx.inputs.history.migration);
    let Some(run) = migration.filter(|_| ctx.inputs.loses_writes) else {
        return Ok(());
    };
    let is_old = |it: &SealStatus| it.storage_type != StorageKind::Raft.name();
    if ctx.reports(&first, is_old).await? || !own_lock::has_unlocked_data(ctx).await? {
        return Ok(());
    }
    let lock = own_lock::encode_lock_of(run);
    ctx.platform
        .write_entry(&first, own_lock::KEY, &lock, armed)
        .await?;
    let message = format!(
        "what {first} has written to its old storage is not on Raft. It stays in the old data directory, which has its \
         migration lock again"
    );
    ctx.note(Level::Warn, message);
    Ok(())
}

/// Refuses to restart an unsealed member whose next unseal would panic. A store that cannot be read shows nothing.
async fn ensure_survives_unseal(ctx: &Context, member: &str) -> Result<()> {
    let path = ctx.file(CLUSTER_SNAPSHOT);
    let is_unsealed = ctx.reports(member, |it| !it.sealed).await.unwrap_or(false);
    if ctx.is_overwrite() || !is_unsealed || ctx.save_live_entries(member, &path).await.is_err() {
        return Ok(());
    }
    let file = read_file(ctx, path.clone()).await;
    remove_file(&path)?;
    file.map_or(Ok(()), |it| it.require_no_panic())
}

/// Restarts a member, and leaves it sealed. An orderly shutdown may wait for ever.
pub(super) async fn restart(ctx: &Context, member: &str, why: &str, armed: &Armed) -> Result<()> {
    ctx.ensure_keeps_store(member).await?;
    ensure_survives_unseal(ctx, member).await?;
    ctx.note(Level::Info, format!("{why}: restarting it"));
    if !ctx.platform.force_restart(member, armed).await? {
        ctx.platform.restart_server(member, armed).await?;
    }
    Ok(())
}

/// Restarts the members that hang, or that run on the old storage, on a wrong store or with an outdated seal.
pub(super) async fn restart_stuck(ctx: &Context, armed: &Armed) -> Result<()> {
    let waiting = ctx.inputs.history.waiting.as_ref();
    for it in Survey::observe_servers(ctx).await?.members {
        // A leader with the old seal takes no member with the new one.
        let leads = it.process == ProcessState::Active;
        let is_in_the_way = waiting.is_some_and(|run| leads || run.new_seal.is_none());
        let seals = ctx.find_coming_seal().zip(it.status.as_ref());
        let stays_sealed =
            seals.is_some_and(|(new, own)| own.sealed && !own.migration && own.kind != new);
        let restarted = match it.find_old_storage() {
            _ if ctx.list_gone().contains(&it.name) => continue,
            // A container that only restarts keeps the old arguments.
            Some(_) => ctx
                .platform
                .restart_server(&it.member, armed)
                .await
                .map_err(Into::into),
            None if ctx.runs_on_wrong_store(&it.member).await => {
                let why = "runs on another store than that of its next start: restarting it";
                ctx.note(Level::Info, format!("{} {why}", it.name));
                let restarted = ctx.platform.restart_server(&it.member, armed).await;
                restarted.map_err(Into::into)
            }
            None if it.is_hung => {
                restart(ctx, &it.member, &format!("{} hangs", it.name), armed).await
            }
            None if stays_sealed || it.is_unsealed() && it.status.is_none() && is_in_the_way => {
                let why = format!("{} has another seal than the data", it.name);
                restart(ctx, &it.member, &why, armed).await
            }
            None => continue,
        };
        if let Err(error) = restarted {
            ctx.note(
                Level::Warn,
                format!("{} does not restart: {error}", it.name),
            );
        }
    }
    Ok(())
}

/// Starts and unseals the members. Returns the fault of each that is `known` to have one, or with which that fails.
pub(super) async fn open_members(
    ctx: &Context,
    known: &BTreeMap<String, Breakage>,
    armed: &Armed,
) -> Result<BTreeMap<String, Breakage>> {
    let (platform, keys) = (&ctx.platform, ctx.find_source_keys().await?);
    let (is_ordered, mut broken) = (platform.has_ordered_start().await?, BTreeMap::new());
    for member in platform.members() {
        let name = platform.node_id(&member)?;
        if let Some(fault) = known.get(&name) {
            broken.insert(name, fault.clone());
            continue;
        }
        let can_start = !is_ordered || broken.is_empty();
        let open = open_member(ctx, &member, can_start, &keys, armed);
        let fault = match timeout(OPEN_LIMIT, open).await {
            Ok(Ok(None)) => continue,
            Ok(Ok(Some(fault))) => fault,
            Ok(Err(error @ Error::Platform(baoctl_platform::Error::Cluster { .. }))) => {
                return Err(error);
            }
            Ok(Err(error)) => Breakage::Other(error.to_string()),
            Err(_) => Breakage::Other("it does not start, or stays sealed".to_owned()),
        };
        broken.insert(name, fault);
    }
    Ok(broken)
}

/// Starts and unseals a member, unless it has a fault that a repair knows.
async fn open_member(
    ctx: &Context,
    member: &str,
    can_start: bool,
    keys: &Keys,
    armed: &Armed,
) -> Result<Option<Breakage>> {
    let platform = &ctx.platform;
    if platform.instance(member).await?.is_none() {
        if !can_start {
            return Ok(Some(Breakage::NotTried));
        }
        if !platform.has_controller() && !platform.volume(member).await?.raft_files {
            return Ok(Some(Breakage::NoStore));
        }
    }
    // One that runs may be starting, or about to end again.
    if !ctx.reports(member, |_| true).await? {
        platform.start_server(member, armed).await?;
    }
    if ctx.reports(member, |it| !it.initialized).await? {
        return Ok(Some(Breakage::Empty));
    }
    let is_migrating = ctx.find_coming_seal().is_some() && !keys.shares.is_empty();
    match open_server(ctx, ctx.node(member)?.as_ref(), keys, is_migrating, armed).await {
        Err(Error::Node(error)) if error.is_awaiting_data() => Ok(Some(Breakage::Joining)),
        opened => opened.map(|()| None),
    }
}

/// Unseals these members, which run.
pub async fn unseal_members(
    ctx: &Context,
    members: &[String],
    keys: &Keys,
    armed: &Armed,
) -> Result<()> {
    for member in members {
        open_server(ctx, ctx.node(member)?.as_ref(), keys, false, armed).await?;
    }
    Ok(())
}
