//! Finds a store of a move that has served clients, whatever the run's journal says.
//!
//! The journal may be an older copy, and others may have unsealed a member while no process watched.

use futures_util::future::join_all;
use tokio::time::timeout;

use super::parity::exact::choose_compared;
use super::run_files::SealedCopyFiles;
use crate::action::prelude::*;
use baoctl_checks::context::last_copy::CopyContents;
use baoctl_platform::stores::offline::RaftStore;
use baoctl_storage::DigestList;
use baoctl_storage::barrier::offline::is_of_mount_table;
use baoctl_storage::key::is_of_clients;

/// Time to read the store of a follower, whose node may be dead while clients wait.
const FOLLOWER_LIMIT: Duration = Duration::from_secs(15);

/// Reads the store that a member would start on; `None` if it has none that can be read.
async fn read_store(ctx: &Context, member: &str, runs: bool) -> Result<Option<CopyContents>> {
    if !ctx.platform.volume(member).await?.raft_files {
        return Ok(None);
    }
    let read = if runs || member != ctx.first()? {
        CopyContents::read_store(ctx, member, ".").await
    } else {
        // The pod that reads the volume stays for the next calls of the outage.
        let (scratch, meter) = (ctx.file(CLUSTER_SNAPSHOT), ctx.meter.as_ref());
        let listed = ctx.platform.list_raft_store(member, &scratch, meter).await;
        let listed = listed.map(|entries| Some(CopyContents { entries, index: 0 }));
        listed.map_err(Error::from)
    };
    match read {
        Err(error) if error.is_transient() => Err(error),
        // An interrupted move may have left `raft/` alone.
        read => Ok(read.unwrap_or_default()),
    }
}

/// Counts the entries that a server has written to a store since it got the sealed copy.
async fn count_writes(ctx: &Context, store: CopyContents) -> Result<u64> {
    let (values, is_compared) = (SealedCopyFiles::of(ctx).values, choose_compared(ctx)?);
    let is_split = ctx.fact::<Source>()?.namespaces > 0;
    let (is_restored, is_seeded) = (ctx.has_action("restore"), ctx.has_action(STORE_KEYS));
    let is_write = move |key: &str| {
        if is_of_mount_table(key) {
            // Only an unseal splits those tables, unless the run has done that.
            return !is_split;
        }
        // The temporary cluster may write its own entries while it takes the snapshot.
        is_compared(key) && (!is_restored || is_of_clients(key))
    };
    blocking(move || -> Result<u64> {
        let entries = DigestList::load(&values).ok().filter(|_| !is_seeded);
        match entries.map(|entries| CopyContents { entries, index: 0 }) {
            Some(sealed) if sealed.is_of_same_cluster(&store) => {
                store.count_beyond(&sealed, is_write)
            }
            None if store.has_led() && store.has_data() => {
                store.count_beyond(&CopyContents::default(), is_of_clients)
            }
            _ => Ok(0),
        }
    })
    .await
}

/// Returns why the store of a member may have writes of clients, if it may.
async fn examine_member(ctx: &Context, member: &str) -> Result<Option<String>> {
    let runs = ctx.platform.instance(member).await?.is_some();
    if runs && let Ok(status) = ctx.node(member)?.seal_status().await {
        let is_on_raft = status.storage_type == StorageKind::Raft.name();
        let is_source = status.cluster_id == Some(ctx.fact::<Source>()?.cluster_id);
        if is_on_raft && is_source {
            return Ok(Some(format!("{member} serves the source's data from Raft")));
        }
        let is_temporary = !status.sealed && !ctx.has_action(STORE_KEYS);
        if is_on_raft && (!status.initialized || is_temporary) {
            return Ok(None);
        }
    }
    let Some(store) = read_store(ctx, member, runs).await? else {
        return Ok(None);
    };
    let count = count_writes(ctx, store).await?;
    Ok((count > 0).then(|| {
        format!(
            "{member} was unsealed on its new store, and clients may have written: {count} entries \
             are new or changed"
        )
    }))
}

/// Returns why a member's store may have writes of clients, if one may.
///
/// A follower that cannot be read does not count. Its store is only moved aside, and a cleanup reads it.
pub async fn find_served_store(ctx: &Context) -> Result<Option<String>> {
    // The run itself unseals a cluster whose namespaces it moves, where no client reaches that.
    if ctx.find::<SealedCopy>().is_none() || ctx.state.count_intents("move-namespaces") > 0 {
        return Ok(None);
    }
    let (first, mut followers) = (ctx.first()?, ctx.followers());
    let replicas = ctx.platform.release().await?.replicas as usize;
    // A release that is stopped has no replicas.
    if replicas > 0 {
        followers.truncate(replicas - 1);
    }
    let examine = async |member: &String| {
        let examined = timeout(FOLLOWER_LIMIT, examine_member(ctx, member)).await;
        examined.ok()?.ok()?
    };
    let others = join_all(followers.iter().map(examine));
    let (own, others) = tokio::join!(examine_member(ctx, &first), others);
    match others.into_iter().flatten().next() {
        Some(why) => Ok(own.unwrap_or_default().or(Some(why))),
        None => own,
    }
}

/// True if an offline server was unsealed on a store with the source's data.
pub fn has_led_on_store(ctx: &Context) -> Result<bool> {
    let Some(state) = ctx.read_offline_state()? else {
        return Ok(false);
    };
    match &state.raft {
        RaftStore::Unreadable(why) => bail!("cannot read the Raft store: {why}"),
        RaftStore::Found { has_led, .. } => Ok(*has_led && state.may_have_own_store()),
        RaftStore::Missing | RaftStore::Locked | RaftStore::Empty => Ok(false),
    }
}

/// Returns why an offline server is not known to have become active on its store, if it is not.
///
/// A leader that fails to set up its mounts or audit devices tries again each second, and leaves an
/// entry each time. An active one removes those. Source: `waitForLeadership` in `vault/ha.go`.
pub async fn find_offline_obstacle(ctx: &Context) -> Result<Option<String>> {
    /// A server that was killed leaves an entry too.
    const FEW: usize = 2;
    if !has_led_on_store(ctx)? {
        let why = "no server was unsealed on the Raft store yet. Start and unseal the server first";
        return Ok(Some(why.to_owned()));
    }
    let store = ctx.read_offline_store().await?.unwrap_or_default();
    let tries = store
        .entries
        .keys()
        .filter(|it| it.starts_with("core/leader/"))
        .count();
    Ok((tries > FEW).then(|| {
        format!(
            "the server has won {tries} elections on the Raft store without becoming active: its log says why after \
             `post-unseal setup failed`. Repeat the command once it has served for a while"
        )
    }))
}

/// Returns why a store may have writes of clients, before a rollback moves it aside.
///
/// A store that cannot be read must not keep the source from serving.
pub async fn find_unrecorded_writes(ctx: &Context) -> Option<String> {
    let is_move = ctx.origin() != DataOrigin::Cluster && !ctx.state.is_rolling_back();
    if !is_move || ctx.platform.is_isolated().await.unwrap_or(false) {
        return None;
    }
    Box::pin(find_served_store(ctx)).await.unwrap_or_default()
}

/// Refuses to replace stores that may have served clients, unless this process has watched them.
pub async fn check_store_has_not_served(ctx: &Context) -> Result<()> {
    let is_unwatched = ctx.earlier_intents() > 0 || ctx.state.was_done_earlier("preflight");
    if is_unwatched && let Some(why) = Box::pin(find_served_store(ctx)).await? {
        bail!(
            Remedy::KeepWrites,
            "{why}. The store stays as it is: this journal may be an older copy"
        );
    }
    Ok(())
}
