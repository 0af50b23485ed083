//! Stops a cluster that runs beside the source's data, and keeps what it holds.
//!
//! Someone switched the release to Raft or `pebbledb` without its data, and the empty cluster was
//! perhaps initialised and used since.

mod store;

use std::path::PathBuf;

use super::prelude::*;
use super::support::cluster::{
    list_unsealed_members, outage_end_mark, rollback_label, start_and_unseal, start_members,
};
use super::support::release::{check_automation_is_suspended, start_dependents};
use super::support::source_cluster::save_newest_store;
use super::support::trial::check_trial_age;
use baoctl_checks::context::hash_as_files;
use baoctl_checks::context::sealed_source::{SALT, read_value};
use baoctl_storage::SnapshotReader;
use baoctl_storage::barrier::{Barrier, KEYRING, UNSEAL_KEYS};

/// See [`super::ActionSpec::StopOtherCluster`].
pub struct StopOtherCluster;

const HAS_DATA: &str = "the cluster on Raft has the old data already, perhaps with newer writes";

/// Returns the name of the directory with its Raft files, without the prefix of all such names.
fn label(ctx: &Context) -> String {
    format!("other-cluster-{}", ctx.run)
}

/// Returns the file with its data. No later run replaces it.
fn snapshot_file(ctx: &Context) -> PathBuf {
    let ending = ctx.left_behind().map_or("snap", |_| "tar");
    ctx.file(&format!("{}.{ending}", label(ctx)))
}

/// Returns the members of the other cluster: those with Raft files, now or at an earlier attempt.
async fn list_members(ctx: &Context) -> Result<Vec<String>> {
    let known = ctx.find::<StoppedCluster>();
    add_members_with_files(ctx, known.map_or_else(Vec::new, |it| it.members)).await
}

/// Adds each other member that has Raft files to these.
async fn add_members_with_files(ctx: &Context, mut members: Vec<String>) -> Result<Vec<String>> {
    for member in ctx.platform.members() {
        if !members.contains(&member) && ctx.platform.volume(&member).await?.raft_files {
            members.push(member);
        }
    }
    Ok(members)
}

/// Returns the members whose Raft files this run has moved aside.
async fn find_moved(ctx: &Context) -> Result<Vec<String>> {
    let directory = format!("raft-aside-{}", label(ctx));
    let mut moved = Vec::new();
    for member in ctx.platform.members() {
        let volume = ctx.platform.volume(&member).await?;
        if volume.raft_aside.contains(&directory) {
            moved.push(member);
        }
    }
    Ok(moved)
}

/// Refuses a cluster that has the source's data, unless the data directory counts in place of that
/// copy. Returns the number of its entries.
///
/// Its unseal keys may have changed since. But no two clusters encrypt an entry to the same bytes, and
/// the entry `salt` of the source is written only once.
async fn check_snapshot(ctx: &Context, salt: Option<Vec<u8>>) -> Result<u64> {
    let (path, keys) = (snapshot_file(ctx), ctx.find_source_keys().await?);
    let threshold = ctx.fact::<Source>()?.threshold as usize;
    let read = blocking(move || -> Result<(bool, u64)> {
        let (mut unseal_keys, mut keyring, mut has_salt) = (Vec::new(), Vec::new(), false);
        let mut snapshot = SnapshotReader::open(&path)?;
        while let Some((key, value)) = snapshot.next_entry()? {
            match key {
                UNSEAL_KEYS => unseal_keys = value.to_vec(),
                KEYRING => keyring = value.to_vec(),
                SALT => has_salt = salt.as_deref() == Some(value),
                _ => {}
            }
        }
        let opened = Barrier::open(&keys.decode_shares(), threshold, &unseal_keys, &keyring);
        Ok((opened.is_ok() || has_salt, snapshot.entries()))
    });
    let (has_data, entries) = read.await?;
    let store = hash_as_files(&snapshot_file(ctx)).await?;
    let may_replace = match ctx.compare_copy(&store).await? {
        Some(copy) => ctx.choose_store(&copy, StorageKind::Raft) == Some(StorageKind::File),
        None => !has_data,
    };
    ensure!(
        may_replace,
        "{HAS_DATA}. Nothing was moved: `baoctl rollback` starts it again"
    );
    Ok(entries)
}

/// Moves the Raft files back. Returns the members that have some.
async fn return_raft_files(ctx: &Context, armed: &Armed) -> Result<Vec<String>> {
    let (platform, moved) = (&ctx.platform, find_moved(ctx).await?);
    if !moved.is_empty() {
        ctx.stop_members(armed).await?;
        // Other members have files only from this run, which started them after this action.
        if let Some(stopped) = ctx.find::<StoppedCluster>().filter(|it| it.is_saved) {
            let mut others = platform.members();
            others.retain(|member| !stopped.members.contains(member));
            let label = rollback_label(ctx);
            platform
                .stop_and_move_raft_aside(&others, &label, armed)
                .await?;
        }
        for member in &moved {
            platform
                .return_raft_files(member, &label(ctx), armed)
                .await?;
        }
    }
    add_members_with_files(ctx, Vec::new()).await
}

/// Starts the other cluster, and tries the operator's keys and the stashed ones. True if it is unsealed.
async fn start_with_any_keys(ctx: &Context, members: &[String], armed: &Armed) -> Result<bool> {
    let mut candidates = ctx.list_keys_of_new_cluster();
    if ctx.auto_seal().is_some() {
        candidates = vec![Ok(ctx.find_source_keys().await?)];
    } else if let Some(stashed) = ctx.platform.secret(SecretName::Stash).await? {
        candidates.extend(Keys::from_secret(&stashed).map(Ok));
    }
    for keys in candidates {
        let why = match keys {
            Ok(keys) => match start_and_unseal(ctx, members, &keys, armed).await {
                Err(why @ Error::WrongKey { .. }) => why,
                started => return started.map(|()| true),
            },
            Err(why) => why,
        };
        ctx.note(
            Level::Warn,
            format!("could not unseal the other cluster: {why}"),
        );
    }
    start_members(ctx, members, armed).await?;
    Ok(!list_unsealed_members(ctx).await?.is_empty())
}

fn evidence(stopped: &StoppedCluster) -> Evidence {
    let summary = match stopped.snapshot.as_ref().map(|it| it.display()) {
        Some(path) => format!("the other cluster is stopped, its data is in {path}"),
        None => "the other cluster was never initialised, and is stopped".to_owned(),
    };
    Evidence::new(summary).with(stopped)
}

#[async_trait]
impl Action for StopOtherCluster {
    fn title(&self, ctx: &Context) -> String {
        let storage = ctx.left_behind().map_or("Raft", |_| "pebbledb");
        let title =
            format!("stop the cluster that runs on {storage} without the old data, and save it");
        match ctx.other_cluster() {
            None => "check that no other cluster runs in the release".to_owned(),
            Some(OtherCluster::Serving) => format!("{title}: the outage starts"),
            Some(OtherCluster::Down) => title,
        }
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let to = snapshot_file(ctx);
        let (to, label) = (to.display(), label(ctx));
        if let Some(left) = ctx.left_behind() {
            let (first, store) = (ctx.first()?, left.store.display());
            return Ok(calls![
                "{first}: stop",
                "save the store in {store} to {to}, unless it is empty",
                "{first}: write the migration lock into that store",
            ]);
        }
        Ok(calls![if ctx.other_cluster().is_some() =>
            "all members: stop",
            "save their newest Raft store to {to}, as a snapshot",
            "each member: move its Raft files to raft-aside-{label}",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if ctx.other_cluster().is_none() {
            let why = "no other cluster runs in the release";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        let stopped = ctx.find::<StoppedCluster>().filter(|it| it.is_saved);
        Ok(Observation::from_evidence(stopped.as_ref().map(evidence)))
    }

    /// Records the members, because servers of the run will have Raft files, too.
    async fn read_before(&self, ctx: &Context) -> Result<Evidence> {
        Ok(Evidence::default().with(&StoppedCluster {
            members: list_members(ctx).await?,
            is_saved: false,
            snapshot: None,
        }))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        check_automation_is_suspended(ctx).await?;
        check_trial_age(ctx)?;
        let (platform, members) = (&ctx.platform, list_members(ctx).await?);
        if ctx.other_cluster() == Some(OtherCluster::Serving) {
            if !ctx.state.is_in_outage() {
                ctx.mark(Mark::OutageStarted).await?;
            }
        } else if let Some(member) = list_unsealed_members(ctx).await?.first() {
            bail!(
                "{member} serves clients, which it did not at the checks, so you have not agreed to \
                 an outage. Nothing was stopped: roll back and start a new run"
            );
        }
        if ctx.left_behind().is_some() {
            let snapshot = store::stop_and_save(ctx, snapshot_file(ctx), &armed).await?;
            return Ok(evidence(&StoppedCluster {
                members,
                is_saved: true,
                snapshot,
            })
            .into());
        }
        let salt = read_value(ctx, SALT).await?;
        // Clients write until the last member is stopped.
        ctx.stop_members(&armed).await?;
        // An earlier process has moved files only after all of them were saved.
        if ctx.earlier_intents() == 0 || find_moved(ctx).await?.is_empty() {
            save_newest_store(ctx, &members, &snapshot_file(ctx)).await?;
        }
        let path = snapshot_file(ctx);
        let snapshot = path.is_file().then_some(path);
        if let Some(path) = &snapshot {
            let (entries, path) = (check_snapshot(ctx, salt).await?, path.display());
            let message = format!(
                "saved what the other cluster holds to {path}: {entries} entries. To read it, with \
                 its own keys: `baoctl rehearse --from-snapshot {path} --keys-file FILE --keep`"
            );
            ctx.note(Level::Info, message);
        }
        platform
            .stop_and_move_raft_aside(&members, &label(ctx), &armed)
            .await?;
        let stopped = StoppedCluster {
            members,
            is_saved: true,
            snapshot,
        };
        Ok(evidence(&stopped).into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let (first, label) = (ctx.first()?, label(ctx));
        let start = match ctx.other_cluster() {
            Some(OtherCluster::Serving) => "start, and unseal if the run has its key",
            _ => "start",
        };
        if ctx.left_behind().is_some() {
            return Ok(calls![
                "{first}: remove the migration lock of the pebbledb store",
                "{first}: {start}",
            ]);
        }
        Ok(calls![
            "all members: stop; move the Raft files in raft-aside-{label} back",
            "each member that had some: {start}",
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        let platform = &ctx.platform;
        let stopped = ctx.find::<StoppedCluster>();
        if ctx.is_offline() && stopped.is_some_and(|it| it.is_saved && it.snapshot.is_none()) {
            return Ok("the empty Raft files stay aside, so that no server starts on them".into());
        }
        let members = if ctx.left_behind().is_some() {
            store::unlock(ctx, &armed).await?;
            vec![ctx.first()?]
        } else {
            return_raft_files(ctx, &armed).await?
        };
        if ctx.is_offline() {
            return Ok("the Raft files are as before the run".into());
        } else if let Some(first) = members.first()
            && platform.has_ordered_start().await?
        {
            // The platform starts the others, but none while they are scaled away.
            platform.start_server(first, &armed).await?;
        }
        if ctx.other_cluster() != Some(OtherCluster::Serving) {
            start_members(ctx, &members, &armed).await?;
            start_dependents(ctx, &armed).await?;
            return Ok("the other cluster is as before the run".into());
        }
        let end = outage_end_mark(ctx, &members, None).await?;
        if !start_with_any_keys(ctx, &members, &armed).await? {
            // Its keys may be lost, and an unfinished rollback bars the way to the old data.
            ensure!(
                ctx.state.has_started_undo_of(super::STOP_OTHER_CLUSTER),
                "the other cluster has its data again, and baoctl does not have its unseal key: unseal its members \
                 ({}), then type `baoctl rollback` again. Or repeat the rollback with that cluster's keys in --keys-file. If they \
                 are lost, repeat it without them: `baoctl migrate-raft` then serves the old data",
                platform.unseal_hint(&ctx.first()?)?
            );
            start_dependents(ctx, &armed).await?;
            return Ok("the other cluster has its data again, and is not unsealed".into());
        }
        ctx.await_active_member().await?;
        ctx.end_outage(end).await?;
        start_dependents(ctx, &armed).await?;
        Ok("the other cluster serves its data again".into())
    }
}
