//! The members as one cluster: starting, unsealing and clearing them.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use tokio::time::timeout;

use super::auto_unseal::await_own_unseal;
use crate::action::prelude::*;
use baoctl_bao::{Health, Node, SealStatus, Tunnel};
use baoctl_checks::context::own_lock::remove_own_lock;
use baoctl_core::model::name_wait;

/// Time for a member to find its leader, or to take its shares.
const JOIN_LIMIT: Duration = Duration::from_mins(2);
/// Time to move a follower's Raft files aside; a helper pod may have to start.
pub(super) const CLEAR_LIMIT: Duration = Duration::from_secs(90);
/// Time after which a standby that redirects has a leader.
pub(crate) const ELECTION_LIMIT: Duration = Duration::from_secs(15);
/// Attempts to unseal a node that answers with a server error.
const UNSEAL_ATTEMPTS: u32 = 10;

/// Returns the members that are unsealed, and so may serve clients.
pub async fn list_unsealed_members(ctx: &Context) -> Result<Vec<String>> {
    ctx.find_members(|it| !it.sealed).await
}

/// Waits until a node reports a status that is `wanted`, and returns it.
pub async fn await_status(
    ctx: &Context,
    node: &dyn Node,
    what: &str,
    limit: Duration,
    wanted: fn(&SealStatus) -> bool,
) -> Result<SealStatus> {
    let observe = async || {
        let status = node.seal_status().await?;
        let seen = match (status.initialized, status.sealed) {
            (false, _) => "not initialized".to_owned(),
            (true, false) => "unsealed".to_owned(),
            (true, true) if status.progress == 0 => "sealed".to_owned(),
            (true, true) => format!("sealed, {} of {} shares taken", status.progress, status.t),
        };
        Ok(Readiness::ready_if(wanted(&status), status, seen))
    };
    let pause = Duration::from_millis(100);
    ctx.wait_for(what, limit, pause, observe).await
}

/// Waits until a member answers, and returns its status.
pub(crate) async fn await_answer(
    ctx: &Context,
    member: &str,
    limit: Duration,
) -> Result<SealStatus> {
    let (node, what) = (ctx.node(member)?, format!("{member} to answer"));
    await_status(ctx, node.as_ref(), &what, limit, |_| true).await
}

/// Waits until a member reports the source's `cluster_id`: neither health nor a 200 shows that.
pub async fn await_cluster_id(ctx: &Context, member: &str, cluster_id: &str) -> Result<()> {
    let node = ctx.node(member)?;
    let observe = async || match node.seal_status().await?.cluster_id {
        Some(found) if found == cluster_id => Ok(Readiness::Ready(())),
        Some(found) => bail!(
            "{member} serves cluster {found}, not the source's cluster {cluster_id}: the restore \
             had no effect"
        ),
        None => Ok(Readiness::NotYet("sealed or without a leader".to_owned())),
    };
    let what = format!("{member} to report the source's cluster id");
    let (limit, pause) = (Duration::from_mins(1), Duration::from_millis(100));
    ctx.wait_for(&what, limit, pause, observe).await
}

/// Returns the mark that ends the outage. Call it before anything that unseals members.
///
/// A killed process, an operator or the release's unseal hook may have unsealed the cluster before,
/// at an unknown time. All members are asked at once, since clients wait. `cluster_id` is that of
/// the cluster, where it is known.
pub async fn outage_end_mark(
    ctx: &Context,
    members: &[String],
    cluster_id: Option<&str>,
) -> Result<Mark> {
    let leaders = members.iter().map(async |member| {
        let node = ctx.node(member).ok()?;
        matches!(node.health().await, Ok(Health::Active)).then_some(node)
    });
    let leaders = ask_all(leaders.collect()).await;
    let Some(leader) = leaders.into_iter().flatten().flatten().next() else {
        return Ok(Mark::OutageEnded);
    };
    let found = leader.seal_status().await?.cluster_id;
    Ok(match cluster_id {
        Some(cluster_id) if found.as_deref() != Some(cluster_id) => Mark::OutageEnded,
        _ => Mark::OutageFoundEnded,
    })
}

/// Returns true if a member answers reads, also as a standby.
///
/// Notes a member that does not.
pub async fn can_read(ctx: &Context, member: &str, token: &SecretString) -> Result<bool> {
    let node = ctx.node(member)?;
    let observe = async || match node.lookup_self(token).await {
        Ok(_) => Ok(Readiness::Ready(())),
        // It does so during an election, too.
        Err(error @ baoctl_bao::Error::Redirected { .. }) => {
            Ok(Readiness::NotYet(error.to_string()))
        }
        Err(error) => Err(error.into()),
    };
    let what = format!("{member} to answer reads");
    let (limit, pause) = (ELECTION_LIMIT, Duration::from_millis(500));
    match ctx.wait_for(&what, limit, pause, observe).await {
        Err(Error::Stuck { .. }) => {
            let why = "redirects reads to the leader";
            let message = format!("{member} {why}: baoctl cannot read its configuration");
            ctx.note(Level::Warn, message);
            Ok(false)
        }
        answered => answered.map(|()| true),
    }
}

/// Returns the server process of each running member.
pub async fn voter_processes(ctx: &Context) -> Result<VoterProcesses> {
    let mut instances = BTreeMap::new();
    for member in ctx.platform.members() {
        if let Some(instance) = ctx.platform.instance(&member).await? {
            instances.insert(member, instance);
        }
    }
    Ok(VoterProcesses { instances })
}

/// Starts the members that are down, and restarts those that can never join.
///
/// Where each member waits until the one before it is unsealed, the platform starts them.
pub async fn start_members(ctx: &Context, members: &[String], armed: &Armed) -> Result<()> {
    let one_by_one = ctx.platform.has_ordered_start().await?;
    for member in members {
        if ctx.platform.instance(member).await?.is_some() {
            if has_wrong_join_key(ctx, member).await? {
                let why = "started with another cluster's unseal key and cannot join";
                ctx.note(Level::Warn, format!("{member} {why}: restarting it"));
                ctx.platform.restart_server(member, armed).await?;
            }
        } else if !one_by_one {
            // A new pod is down until its controller has started it.
            let level = if ctx.platform.has_controller() {
                Level::Detail
            } else {
                Level::Info
            };
            ctx.note(level, format!("{member} is down: starting it"));
            ctx.platform.start_server(member, armed).await?;
        }
    }
    Ok(())
}

/// Starts and unseals the members that are down or sealed: one first, the others side by side.
///
/// A new member takes 3 s: it answers its leader at its next `retry_join`, and looks for the data a
/// second later. Autopilot promotes at once only in the first 10 s of a leader.
pub async fn start_and_unseal(
    ctx: &Context,
    members: &[String],
    keys: &Keys,
    armed: &Armed,
) -> Result<()> {
    start_members(ctx, members, armed).await?;
    let (mut joined, mut new) = (Vec::new(), Vec::new());
    for member in members {
        let initialized = ctx.reports(member, |it| it.initialized).await?;
        if initialized { &mut joined } else { &mut new }.push(member);
    }
    // A member with data of the cluster is unsealed without a leader. A new one finds its leader
    // only when a majority is unsealed.
    let mut ordered = joined.into_iter().chain(new);
    let unseal = async |member: &String| {
        let (node, what) = (ctx.node(member)?, format!("{member} to find its leader"));
        await_status(ctx, node.as_ref(), &what, JOIN_LIMIT, |it| it.initialized).await?;
        unseal_node(ctx, node.as_ref(), keys, armed).await?;
        Ok::<_, Error>(node)
    };
    if let Some(first) = ordered.next() {
        unseal(first).await?;
    }
    let follow = async |member: &String| {
        let what = format!("{member} to join, and to get the data");
        report_to_leader(name_wait(what, unseal(member)).await?.as_ref()).await;
        Ok(())
    };
    // A failure cancels no other unseal: the next try could unseal that member twice.
    let others: Vec<_> = ordered.map(follow).collect();
    join_all(others).await.into_iter().collect()
}

/// Makes an unsealed follower report to its leader at once, and not after 2.5 s.
///
/// It votes only after that. Source: `periodicLeaderRefresh` of OpenBao.
pub async fn report_to_leader(follower: &dyn Node) {
    let _ = follower.leader().await;
}

/// Starts and unseals all members, waits until one leads, and returns it.
pub async fn start_cluster(ctx: &Context, keys: &Keys, armed: &Armed) -> Result<String> {
    start_and_unseal(ctx, &ctx.platform.members(), keys, armed).await?;
    ctx.await_active_member().await
}

/// Starts and unseals every member until one leads, and returns that one.
///
/// One on a dead node does not keep the others from serving.
pub async fn start_majority(ctx: &Context, armed: &Armed) -> Result<String> {
    let (keys, members) = (ctx.find_source_keys().await?, ctx.platform.members());
    let start = async |member: &String| {
        // One that runs may be about to end, because it was scaled away.
        ctx.platform.start_server(member, armed).await?;
        unseal_node(ctx, ctx.node(member)?.as_ref(), &keys, armed).await
    };
    let started = join_all(members.iter().map(start)).await;
    let mut failed = members.iter().zip(started);
    let failed = failed.find_map(|(member, it)| Some((member, it.err()?)));
    match (ctx.await_active_member().await, failed) {
        (Ok(leader), Some((member, why))) => {
            let note = format!("{leader} leads, but {member} does not serve: {why}");
            ctx.note(Level::Warn, note);
            Ok(leader)
        }
        (Err(_), Some((_, why))) => Err(why),
        (leader, None) => leader,
    }
}

/// Returns true if a follower tries another cluster's key on its leader's challenge.
///
/// It does so for ever, takes no other key and answers nothing. It holds no data yet.
async fn has_wrong_join_key(ctx: &Context, member: &str) -> Result<bool> {
    if ctx.reports(member, |it| !it.sealed).await? {
        return Ok(false);
    }
    let log = ctx.read_log(member, 40).await;
    let is_refusal = |line: &String| line.contains("error decrypting challenge");
    Ok(log.iter().any(is_refusal))
}

/// Gives a sealed node its shares, and waits until it is unsealed.
///
/// The answer to the last share may be a 200 and still say `sealed`.
pub async fn unseal_node(ctx: &Context, node: &dyn Node, keys: &Keys, armed: &Armed) -> Result<()> {
    if ctx.auto_seal().is_some() {
        return await_own_unseal(ctx, node).await;
    }
    let what = format!("{} to be unsealed", node.name());
    let await_unseal = |limit| await_status(ctx, node, &what, limit, |it| !it.sealed);
    // After the shares of a hook or a killed process, further ones could unseal it twice.
    if !ctx.state.is_in_outage()
        && node.seal_status().await.is_ok_and(|it| it.sealed)
        && RaftLog::read(ctx, node.name()).await.is_joining()
    {
        let _ = await_unseal(Duration::from_secs(3)).await;
    }
    let mut attempt = 1;
    while let Err(mut error) = give_shares(ctx, node, keys, armed).await {
        // The leader may first dial the address of the old pod, which DNS still has.
        if matches!(&error, Error::Node(it) if it.is_awaiting_data())
            && await_unseal(JOIN_LIMIT / UNSEAL_ATTEMPTS).await.is_ok()
        {
            break;
        }
        if matches!(error, Error::WrongKey { .. }) || error.status() == Some(400) {
            // An unseal hook may be quicker, and the server refuses all further shares then.
            match node.seal_status().await {
                Ok(status) if !status.sealed => break,
                Ok(_) => {}
                Err(unknown) => error = unknown.into(),
            }
        }
        if !matches!(error.status(), Some(500 | 503)) || attempt >= UNSEAL_ATTEMPTS {
            return Err(error);
        }
        attempt += 1;
        ctx.meter.waiting(&error.to_string());
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    await_unseal(JOIN_LIMIT).await.map(drop)
}

/// Lets an empty server ask a cluster for its challenge, and answer it.
pub async fn join_and_unseal(
    ctx: &Context,
    node: &dyn Node,
    cluster: &ClusterAddress,
    keys: &Keys,
    armed: &Armed,
) -> Result<()> {
    let tunnel = match &cluster.certificate {
        Some(pem) => Some(Tunnel::open(&cluster.api, pem.as_bytes()).await?),
        None => None,
    };
    let address = tunnel.as_ref().map_or(&*cluster.api, Tunnel::address);
    node.join_raft(address, armed).await?;
    // The server answers the challenge through the tunnel when it is unsealed.
    match unseal_node(ctx, node, keys, armed).await {
        Err(Error::Stuck { what, last, after }) => {
            let why = "the leader of the cluster connects to its port 8201: open it";
            let what = format!("{what} ({why})");
            Err(Error::Stuck { what, last, after })
        }
        unsealed => unsealed,
    }
}

/// Gives a sealed node the key once, in as many shares as it expects.
pub(super) async fn give_shares(
    ctx: &Context,
    node: &dyn Node,
    keys: &Keys,
    armed: &Armed,
) -> Result<()> {
    let status = node.seal_status().await?;
    if !status.sealed {
        return Ok(());
    }
    if status.progress > 0 {
        // Shares of an interrupted attempt: the server refuses a mix of two attempts as a whole.
        node.reset_unseal(armed).await?;
    }
    let needed = status.t.max(1);
    let wrong_key = |why| Error::WrongKey {
        member: node.name().to_owned(),
        why,
    };
    let shares = keys.split_into(needed);
    let shares = shares.ok_or_else(|| wrong_key("the shares do not belong together".to_owned()))?;
    for (taken, share) in (1..).zip(&shares) {
        ctx.meter
            .waiting(&format!("{} takes share {taken} of {needed}", node.name()));
        let answer = if status.migration {
            node.unseal_to_migrate(share, armed).await
        } else {
            let limit = Duration::from_mins(1);
            node.unseal(share, limit, armed).await.map(drop)
        };
        if let Err(error) = answer {
            // Source: `getRecoveryKeyInternal` of OpenBao. The recovery keys were not compared yet.
            ensure!(
                !error.to_string().contains("decrypt encrypted stored keys"),
                "the seal of {} does not open the data: its key has changed, or cannot be reached. Restart no member \
                 that runs, and put the right key back: {error}",
                node.name()
            );
            if let Some(400) = error.status() {
                return Err(wrong_key(error.to_string()));
            }
            // The last share of a joining follower blocks until the join is complete: the status
            // that the caller waits for tells the outcome.
            if !error.is_outcome_unknown() {
                return Err(error.into());
            }
        }
    }
    Ok(())
}

/// Returns why clients may have written to the new cluster, if they may have.
///
/// Its Raft files are then the only ones with those writes.
pub async fn observe_client_writes(ctx: &Context) -> Result<Option<String>> {
    let Some(source) = ctx.find::<Source>() else {
        return Ok(None);
    };
    if ctx.platform.is_isolated().await.unwrap_or(false) {
        // No client has reached it, whatever it serves.
        return Ok(None);
    }
    // An unfinished restore may have restarted its leader, which takes no write without the others.
    let mut expects_restart = ctx.state.is_restore_received()
        && ctx.find::<RestoredVoters>().is_none()
        && ctx
            .find()
            .is_some_and(|it: VoterProcesses| it.instances.len() > 1);
    for member in ctx.running().await? {
        // A member that does not answer serves no client.
        let Ok(status) = ctx.node(&member)?.seal_status().await else {
            continue;
        };
        if status.storage_type != StorageKind::Raft.name() {
            continue;
        }
        if status.cluster_id.as_ref() == Some(&source.cluster_id) {
            return Ok(Some(format!("{member} serves the source's data from Raft")));
        }
        // It may have been unsealed by hand and have served since.
        let before = ctx.find::<VoterProcesses>();
        let before = before.and_then(|mut before| before.instances.remove(&member));
        if ctx.has_sent_data()
            && status.initialized
            && before.is_some()
            && let Some(now) = ctx.platform.instance(&member).await?
            && Some(now) != before
            && !std::mem::take(&mut expects_restart)
        {
            return Ok(Some(format!(
                "{member} restarted after it received the data: it may have been unsealed with \
                 the old key, and clients may have written. `baoctl resume` continues the run; \
                 `baoctl docs roll-back-by-hand` describes a rollback by hand"
            )));
        }
    }
    Ok(None)
}

/// Refuses a member whose volume has Raft files: a server on Raft would use them.
pub async fn check_no_raft_files(ctx: &Context, member: &str) -> Result<()> {
    ensure!(
        !ctx.platform.volume(member).await?.raft_files,
        "the volume of {member} has Raft files that this run did not create, and a server would \
         use them. Move `vault.db` and `raft/` away, then resume"
    );
    Ok(())
}

/// Returns the members whose Raft files are moved aside before the release is changed back.
///
/// A source needs only its own volume to serve again: [`clear_followers`] does the rest afterwards.
fn members_to_clear(ctx: &Context) -> Vec<String> {
    let mut members = ctx.platform.members();
    if !ctx.origin().is_apart() {
        members.truncate(1);
    }
    members
}

/// Describes the same call on each of these members.
pub(crate) fn call_each(members: &[String], call: &str) -> Vec<String> {
    members.iter().map(|it| format!("{it}: {call}")).collect()
}

/// Describes the calls of [`clear_raft_files`].
pub fn describe_clear(ctx: &Context) -> Vec<String> {
    let moves = call_each(&members_to_clear(ctx), "move its Raft files aside");
    [calls!["all members: stop"], moves].concat()
}

/// Returns the label of the Raft files that a rollback moves aside.
pub(in crate::action) fn rollback_label(ctx: &Context) -> String {
    format!("rolled-back-{}", ctx.run)
}

/// Returns the label of the Raft files that the members had before a repair, or a restore over them.
pub(in crate::action) fn broken_label(ctx: &Context) -> String {
    format!("before-repair-{}", ctx.run)
}

/// Stops all members and moves Raft files aside.
///
/// With a source, it moves only those of the first member; [`clear_followers`] moves the others
/// later.
pub async fn clear_raft_files(ctx: &Context, armed: &Armed) -> Result<()> {
    let (platform, label) = (&ctx.platform, rollback_label(ctx));
    let members = members_to_clear(ctx);
    if !ctx.origin().is_apart() {
        // A source that finds it exits, and is started again only after a while.
        remove_own_lock(ctx, armed).await?;
    }
    let moved = platform.stop_and_move_raft_aside(&members, &label, armed);
    let Err(error) = moved.await else {
        return Ok(());
    };
    // A server on its old storage does not read the files.
    let has_source = ctx.origin() == DataOrigin::Server;
    if error.is_transient() || !has_source || !ctx.running().await?.is_empty() {
        return Err(error.into());
    }
    note_raft_files(ctx, &ctx.first()?, &error.into());
    Ok(())
}

/// Warns about Raft files that could not be moved aside.
fn note_raft_files(ctx: &Context, member: &str, error: &Error) {
    let todo = format!(
        "to do before the next migration: on the volume of {member}, move `vault.db` and `raft/` \
         to another directory, if they exist. baoctl could not do it: {error}"
    );
    ctx.note(Level::Warn, todo);
}

/// Moves the Raft files of followers aside while another member serves.
///
/// Only the next migration needs that: where it fails, a warning says what to do.
pub async fn clear_followers(ctx: &Context, followers: &[String], armed: &Armed) {
    let label = rollback_label(ctx);
    let clear = async |member: &String| {
        let observe = async || {
            let one = std::slice::from_ref(member);
            let moved = ctx.platform.stop_and_move_raft_aside(one, &label, armed);
            let why = format!("it cannot be reached within {} s", CLEAR_LIMIT.as_secs());
            let moved = timeout(CLEAR_LIMIT, moved).await;
            Ok(Readiness::Ready(moved.map_err(|_| Error::refused(why))??))
        };
        let (what, pause) = (format!("the volume of {member}"), Duration::from_secs(1));
        if let Err(error) = ctx.wait_for(&what, CLEAR_LIMIT, pause, observe).await {
            note_raft_files(ctx, member, &error);
        }
    };
    join_all(followers.iter().map(clear)).await;
}

/// Stops every member, moves its Raft files aside and starts it empty.
///
/// It completes an interrupted attempt.
pub async fn reset_cluster(ctx: &Context, armed: &Armed) -> Result<()> {
    let mut members: BTreeSet<String> = ctx.running().await?.into_iter().collect();
    members.extend(ctx.fact::<VoterProcesses>()?.instances.into_keys());
    let members: Vec<String> = members.into_iter().collect();
    let label = format!("broken-restore-{}-{}", ctx.run, armed.sequence());
    let platform = &ctx.platform;
    platform
        .stop_and_move_raft_aside(&members, &label, armed)
        .await?;
    platform.remove_secret(SecretName::Temporary, armed).await?;
    // Where each member waits until the one before it is unsealed, the others start later.
    let one_by_one = platform.has_ordered_start().await?;
    let started = if one_by_one { 1 } else { members.len() };
    for member in &members[..started] {
        platform.restart_server(member, armed).await?;
    }
    Ok(())
}
