//! Restores the prepared snapshot over the temporary cluster.
//!
//! A leader that dies before every voter has sealed itself leaves a healthy-looking, empty cluster.
//! Then nothing is unsealed, the Raft files of every member are moved aside, and the run
//! rewinds to the init.

use std::collections::BTreeSet;
use std::iter::chain;
use std::path::Path;
use std::sync::OnceLock;

use tokio::time::Instant;

use super::prelude::*;
use super::support::cluster::{await_status, reset_cluster, start_members, voter_processes};
use super::support::release::check_automation_is_suspended;
use super::support::run_files::{SealedCopyFiles, hash_run_file};
use super::support::sealed_copy::{ensure_sealed_copy, prepare_restore};
use super::support::served_store::check_store_has_not_served;
use super::support::source::check_copy_is_newest;
use baoctl_bao::SealStatus;
use baoctl_platform::scratch::RESTORED_LINE;

/// See [`super::ActionSpec::Restore`].
pub struct Restore {
    /// The step to rewind to if the restore did not reach every voter.
    pub rewind_to: String,
}

/// The state of the cluster around a restore.
#[derive(Debug, PartialEq, Eq)]
enum ClusterState {
    /// The temporary cluster is complete: a restore can be sent.
    Temporary,
    /// A restore may be running: some voters have sealed themselves, none was restarted.
    Sealing(String),
    /// Some voters are sealed, and the others have a leader on the temporary data.
    Split(String),
    /// A majority took the data, and the others have not yet: `absent` lists those, too.
    Majority(RestoredVoters),
    /// Every voter that was present took the data.
    ///
    /// It has sealed itself, or was unsealed with the old key since.
    Restored(RestoredVoters),
    /// The restore did not reach every voter.
    Broken(String),
    /// A member is unsealed with data of another cluster. It must not be touched.
    Foreign(String),
}

/// A server with the complete snapshot stops answering, or seals itself, within this time.
const REACTION: Duration = Duration::from_secs(30);
/// Time for the voters to seal themselves, in addition to the time for the data.
const SEALING: Duration = Duration::from_mins(3);
/// Time for the last voter to follow a majority, in addition to the time for the data.
const LAST_VOTER: Duration = Duration::from_secs(5);
const LOG_LINES: usize = 200;

async fn observe_cluster(ctx: &Context) -> Result<ClusterState> {
    let before: VoterProcesses = ctx.fact()?;
    let source = ctx.fact::<Source>()?.cluster_id;
    let temporary = ctx.fact::<TemporaryCluster>()?.cluster_id;
    let now = voter_processes(ctx).await?;
    let (mut sealed, mut unsealed, mut absent, mut serving) = (vec![], vec![], vec![], vec![]);
    let mut silent = Vec::new();
    let ask = async |member: &String| Ok::<_, Error>(ctx.node(member)?.seal_status().await?);
    // A voter whose pod was gone when the processes were recorded has restarted, too.
    let members: BTreeSet<&String> = chain(before.instances.keys(), now.instances.keys()).collect();
    let answers = ask_all(members.iter().copied().map(ask).collect()).await;
    for (&member, answer) in members.iter().zip(answers) {
        let Some(found) = now.instances.get(member) else {
            absent.push(member.clone());
            continue;
        };
        let is_restarted = before.instances.get(member) != Some(found);
        let status = match answer {
            Some(Ok(status)) => status,
            _ if is_restarted => {
                absent.push(member.clone());
                continue;
            }
            Some(Err(error)) if error.status().is_some_and(|it| it != 500) => return Err(error),
            // While it replaces its data a server answers late, or `decryption failed`: it is not
            // dead.
            _ => {
                silent.push(member.clone());
                continue;
            }
        };
        let group = match status.cluster_id.filter(|_| !status.sealed) {
            Some(id) if id == source => &mut serving,
            Some(id) if id != temporary => {
                return Ok(ClusterState::Foreign(format!(
                    "{member} serves an unknown cluster, {id} (neither the temporary one nor the \
                     source's): find out whose it is"
                )));
            }
            // A voter with the complete data may restart: this run restarts it, too.
            _ if status.sealed && (!is_restarted || ctx.state.is_restore_received()) => &mut sealed,
            _ if is_restarted => &mut absent,
            _ => &mut unsealed,
        };
        group.push(member.clone());
    }
    let describe = || {
        let groups = [&absent, &silent, &sealed, &unsealed];
        let [absent, silent, sealed, unsealed] = groups.map(|it| join_or_none(it));
        format!(
            "restarted or stopped: {absent}; no answer: {silent}; sealed with the data: {sealed}; \
             without the data: {unsealed}"
        )
    };
    let has_majority = sealed.len() > members.len() / 2;
    if !silent.is_empty() && (!has_majority || !serving.is_empty()) {
        return Ok(ClusterState::Sealing(describe()));
    }
    if !serving.is_empty() {
        if unsealed.is_empty() && absent.is_empty() {
            sealed.extend(serving);
            return Ok(ClusterState::Restored(RestoredVoters { sealed, absent }));
        }
        return Ok(ClusterState::Foreign(format!(
            "{} serves the source's data already, and clients may have written; {}",
            serving.join(", "),
            describe()
        )));
    }
    if has_majority {
        let is_complete = unsealed.is_empty() && silent.is_empty();
        absent.extend(unsealed.into_iter().chain(silent));
        let restored = RestoredVoters { sealed, absent };
        return Ok(if is_complete {
            ClusterState::Restored(restored)
        } else {
            ClusterState::Majority(restored)
        });
    }
    Ok(if unsealed.is_empty() || !absent.is_empty() {
        ClusterState::Broken(describe())
    } else if sealed.is_empty() {
        ClusterState::Temporary
    } else if has_temporary_leader(ctx).await? {
        ClusterState::Split(describe())
    } else {
        ClusterState::Sealing(describe())
    })
}

/// True if a leader accepts the temporary token. One that restores answers nothing until it is sealed.
async fn has_temporary_leader(ctx: &Context) -> Result<bool> {
    let Some((leader, keys)) = ctx
        .find_active_member()
        .await?
        .zip(ctx.find_temporary_keys().await?)
    else {
        return Ok(false);
    };
    Ok(ctx.node(&leader)?.lookup_self(&keys.token).await.is_ok())
}

/// True if the only voter has the data, and this run may have stopped it.
///
/// One of several that is down joins again later, like one that missed the restore.
fn is_restarting_only_voter(ctx: &Context) -> Result<bool> {
    Ok(ctx.state.is_restore_received() && ctx.fact::<VoterProcesses>()?.instances.len() <= 1)
}

/// Prolongs a limit for data that took long in the trial restore.
fn prolong(ctx: &Context, limit: Duration) -> Duration {
    let work = ctx.find::<Timings>().map_or(0.0, |it| it.restore - SLEEP);
    limit + Duration::from_secs_f64(3.0 * work.max(0.0))
}

/// Observes the cluster until a restore that was sent shows its effect.
///
/// A killed run may have sent it, and every voter appears untouched for a while.
async fn await_effect(ctx: &Context) -> Result<ClusterState> {
    let started = Instant::now();
    loop {
        let state = observe_cluster(ctx).await?;
        let patience = match &state {
            ClusterState::Temporary => REACTION,
            // With a result, this process has already waited for the last voter.
            ClusterState::Majority(_) if ctx.find::<RestoredVoters>().is_none() => LAST_VOTER,
            ClusterState::Sealing(_) => SEALING,
            _ => return Ok(state),
        };
        if started.elapsed() >= prolong(ctx, patience) {
            return Ok(match state {
                ClusterState::Majority(restored) => ClusterState::Restored(restored),
                state => state,
            });
        }
        ctx.meter.waiting("an earlier restore to take effect");
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

fn join_or_none(members: &[String]) -> String {
    match members {
        [] => "none".to_owned(),
        _ => members.join(", "),
    }
}

#[async_trait]
impl Action for Restore {
    fn title(&self, _: &Context) -> String {
        "restore the data into the temporary cluster".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let snapshot = SealedCopyFiles::of(ctx).snapshot;
        let snapshot = snapshot.display();
        Ok(calls![
            "read {snapshot} again, and compare every entry with the source",
            "verify that the cluster is the temporary one",
            "leader: POST sys/storage/raft/snapshot-force",
            "leader: end its server once all have the data, and start it again; its log may show a stack dump",
            "each voter: GET sys/seal-status until it says sealed",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if is_restarting_only_voter(ctx)? && ctx.platform.instance(&ctx.first()?).await?.is_none() {
            return Ok(Observation::Pending);
        }
        let is_sent = ctx.has_sent_data();
        let state = if is_sent {
            await_effect(ctx).await?
        } else {
            observe_cluster(ctx).await?
        };
        let why = match state {
            ClusterState::Temporary => return Ok(Observation::Pending),
            ClusterState::Foreign(why) => return Ok(Observation::Conflict(why)),
            // Before the restore is sent, the checks of `apply` decide.
            ClusterState::Sealing(_)
            | ClusterState::Split(_)
            | ClusterState::Majority(_)
            | ClusterState::Restored(_)
                if !is_sent =>
            {
                return Ok(Observation::Pending);
            }
            ClusterState::Restored(restored) | ClusterState::Majority(restored) => {
                let mut evidence = evidence(&restored);
                if ctx.state.is_restore_received() {
                    // A process that was killed after it restarted the voter did not record it.
                    evidence = evidence.with(&voter_processes(ctx).await?);
                }
                return Ok(Observation::Done(evidence));
            }
            ClusterState::Broken(_) if !is_sent && ctx.find_temporary_keys().await?.is_none() => {
                let why = "the temporary keys are gone: another process sent a restore that this \
                           journal lacks";
                return Ok(Observation::Conflict(why.to_owned()));
            }
            ClusterState::Broken(seen) if !is_sent => {
                format!(
                    "a voter restarted or stopped before the restore, and would miss it ({seen})"
                )
            }
            ClusterState::Broken(seen)
            | ClusterState::Split(seen)
            | ClusterState::Sealing(seen) => format!(
                "the restore did not reach every voter ({seen}): an unseal now would serve an \
                 empty cluster"
            ),
        };
        Ok(Observation::Redo(format!(
            "{why}. baoctl stops all members, moves their Raft files aside and rewinds to step \
             `{}`. The source, the copies of its data and the old key are unchanged",
            self.rewind_to
        )))
    }

    async fn read_before(&self, ctx: &Context) -> Result<Evidence> {
        let splits = ctx.fact::<Source>()?.namespaces > 0 && !is_restarting_only_voter(ctx)?;
        Ok(Evidence::default().with_optional(splits.then_some(SplitTables {})))
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        let timings = estimate.timings;
        let work = (timings.restore - SLEEP).max(0.0);
        // The followers get the data from the leader once it has it.
        let rounds = if estimate.members == 1 { 1.0 } else { 2.0 };
        estimate.add(rounds * work + timings.start, 0.0);
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let first = ctx.first()?;
        if is_restarting_only_voter(ctx)? {
            start_members(ctx, std::slice::from_ref(&first), &armed).await?;
            return Ok(await_restarted_voter(ctx, &first).await?.into());
        }
        if observe_cluster(ctx).await? != ClusterState::Temporary
            && let Observation::Redo(why) = self.observe(ctx).await?
        {
            check_store_has_not_served(ctx).await?;
            reset_cluster(ctx, &armed).await?;
            let to = self.rewind_to.clone();
            return Ok(Outcome::Rewind { to, why });
        }
        check_copy_is_newest(ctx).await?;
        let copied = ensure_sealed_copy(ctx).await?;
        let (snapshot, exact) = prepare_restore(ctx).await?;
        let evidence = send_snapshot(ctx, &copied, &snapshot, &armed).await?;
        baoctl_core::files::remove_file(&ctx.file(CLUSTER_SNAPSHOT))?;
        Ok(evidence.with(&exact).into())
    }
}

/// Sends the snapshot to the temporary cluster, and waits until the voters have its data.
async fn send_snapshot(
    ctx: &Context,
    copied: &SealedCopy,
    snapshot: &Path,
    armed: &Armed,
) -> Result<Evidence> {
    // Nothing was sent yet: a check that fails for a transient reason is repeated.
    let check = async || {
        check_automation_is_suspended(ctx).await?;
        Ok(Readiness::Ready(check_restore_target(ctx, copied).await?))
    };
    let what = "the temporary cluster to be ready";
    let pause = Duration::from_millis(200);
    let (leader, token) = ctx.wait_for(what, REACTION, pause, check).await?;
    let voters: VoterProcesses = ctx.fact()?;
    let node = ctx.node(&leader)?;
    let lines = count_restored_lines(ctx, &leader).await;
    let sent = node.restore_snapshot(&token, snapshot, ctx.meter.as_ref(), armed);
    if let Err(error) = sent.await {
        // After an error response the node is unchanged: the next attempt checks it again.
        if !error.is_outcome_unknown() {
            return Err(error.into());
        }
        let message = format!("{error}. Checking if the restore took effect");
        ctx.note(Level::Warn, message);
    }
    // The leader answers nothing while it sleeps, and its log tells more. A restart ends the sleep,
    // but would leave a follower that has not sealed itself on the temporary data.
    let received = async {
        await_restored_line(ctx, &leader, lines).await;
        while !matches!(are_followers_sealed(ctx, &voters, &leader).await, Ok(true)) {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::select! {
        biased;
        restored = await_sealed_voters(ctx, &leader) => return Ok(evidence(&restored?)),
        () = received => {}
    }
    ctx.mark(Mark::RestoreReceived).await?;
    let ctx = &ctx.with_mark(Mark::RestoreReceived);
    match ctx.platform.force_restart(&leader, armed).await {
        Ok(true) => return await_restarted_voter(ctx, &leader).await,
        Err(error) if !error.is_transient() => return Err(error.into()),
        // The server seals itself all the same.
        Ok(false) | Err(_) => {}
    }
    Ok(evidence(&await_sealed_voters(ctx, &leader).await?))
}

/// Waits until every voter has taken the data and sealed itself.
///
/// It does not wait long for one that hangs while a majority has the data.
/// The restore was sent: a failure is no refusal, after which nothing would have happened.
async fn await_sealed_voters(ctx: &Context, leader: &str) -> Result<RestoredVoters> {
    let started = Instant::now();
    let what = "every voter to seal itself after the restore";
    let majority_at = OnceLock::new();
    let has_leader = |restored: &RestoredVoters| restored.sealed.iter().any(|it| it == leader);
    let observe = async || {
        let last = match observe_cluster(ctx).await? {
            ClusterState::Restored(restored) if has_leader(&restored) => {
                return Ok(Readiness::Ready(restored));
            }
            ClusterState::Majority(restored) => {
                let needed = *majority_at.get_or_init(|| started.elapsed());
                let is_late = started.elapsed() > needed + prolong(ctx, LAST_VOTER);
                let is_done = is_late && has_leader(&restored);
                let seen = format!("not sealed yet: {}", join_or_none(&restored.absent));
                return Ok(Readiness::ready_if(is_done, restored, seen));
            }
            ClusterState::Temporary => return Ok(Readiness::NotYet("none has yet".to_owned())),
            ClusterState::Sealing(seen) => return Ok(Readiness::NotYet(seen)),
            ClusterState::Restored(RestoredVoters { absent, .. }) => {
                format!("{} restarted or stopped", join_or_none(&absent))
            }
            ClusterState::Broken(seen)
            | ClusterState::Split(seen)
            | ClusterState::Foreign(seen) => seen,
        };
        Err(Error::Stuck {
            what: what.to_owned(),
            last,
            after: started.elapsed(),
        })
    };
    let pause = Duration::from_millis(100);
    let limit = prolong(ctx, SEALING);
    ctx.wait_for(what, limit, pause, observe).await
}

/// True if all voters but the leader have sealed themselves. A restart would seal one, too.
async fn are_followers_sealed(
    ctx: &Context,
    voters: &VoterProcesses,
    leader: &str,
) -> Result<bool> {
    for follower in voters.instances.keys().filter(|it| *it != leader) {
        if !ctx.reports(follower, |it| it.sealed).await? {
            return Ok(false);
        }
    }
    Ok(voter_processes(ctx).await? == *voters)
}

/// Waits until the member's log has more than `lines` lines about a restore.
async fn await_restored_line(ctx: &Context, member: &str, lines: usize) {
    while count_restored_lines(ctx, member).await <= lines {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Counts the restores in the last lines of the member's log.
async fn count_restored_lines(ctx: &Context, member: &str) -> usize {
    // Without a log, the run waits until the server seals itself.
    let log = ctx.read_log(member, LOG_LINES).await;
    log.iter().filter(|it| it.contains(RESTORED_LINE)).count()
}

/// Waits for the leader that was restarted when every voter had the data.
async fn await_restarted_voter(ctx: &Context, member: &str) -> Result<Evidence> {
    let node = ctx.node(member)?;
    let what = format!("{member} to start with the data");
    let is_sealed = |status: &SealStatus| status.sealed && status.initialized;
    let limit = prolong(ctx, REACTION);
    await_status(ctx, node.as_ref(), &what, limit, is_sealed).await?;
    let restored = RestoredVoters {
        sealed: ctx
            .fact::<VoterProcesses>()?
            .instances
            .into_keys()
            .collect(),
        absent: Vec::new(),
    };
    // Records the process: a later one was not started by this run.
    let observe = async || Ok(Readiness::Ready(voter_processes(ctx).await?));
    let pause = Duration::from_millis(50);
    let processes = ctx.wait_for(&what, limit, pause, observe).await?;
    Ok(evidence(&restored).with(&processes))
}

fn evidence(restored: &RestoredVoters) -> Evidence {
    let sealed = restored.sealed.join(", ");
    let mut summary = format!("received the data and sealed: {sealed}");
    if !restored.absent.is_empty() {
        let absent = restored.absent.join(", ");
        summary = format!("{summary}; joins again later: {absent}");
    }
    Evidence::new(summary).with(restored)
}

/// Checks everything that a restore relies on, whatever the journal says.
///
/// Returns the leader and the token of the temporary cluster.
async fn check_restore_target(
    ctx: &Context,
    copied: &SealedCopy,
) -> Result<(String, SecretString)> {
    let source: Source = ctx.fact()?;
    let temporary = ctx.fact::<TemporaryCluster>()?.cluster_id;
    let why = "the temporary keys are gone, and baoctl restores only with the temporary cluster's \
             token";
    let keys = ctx.find_temporary_keys().await?;
    let keys = keys.ok_or_else(|| Error::refused(why))?;
    ensure!(
        temporary != source.cluster_id,
        "the target already serves the source's data: baoctl does not restore over live data"
    );
    let members = ctx.running().await?;
    let voters = members.len();
    for member in &members {
        // A follower without a leader does not know its cluster.
        let is_known = |it: &SealStatus| it.sealed || it.cluster_id.is_some();
        let (node, what) = (ctx.node(member)?, format!("{member} to know its cluster"));
        let status = await_status(ctx, node.as_ref(), &what, REACTION, is_known).await?;
        if status.sealed || status.cluster_id.as_ref() != Some(&temporary) {
            let found = status.cluster_id.map(|id| format!("in cluster {id}"));
            let found = found.unwrap_or_else(|| "sealed".to_owned());
            bail!(
                "{member} is {found}, not an unsealed member of the temporary cluster {temporary}: \
                 nothing was restored"
            );
        }
    }
    let leader = ctx.await_active_member().await?;
    let node = ctx.node(&leader)?;
    // The first restore invalidates the token, so this also prevents a second one.
    node.lookup_self(&keys.token).await?;
    let mounts = node.mounts(&keys.token).await?;
    let is_foreign = |path: &&String| !["cubbyhole/", "identity/", "sys/"].contains(&path.as_str());
    if let Some(path) = mounts.keys().find(is_foreign) {
        bail!("the target has a mount `{path}`, so it is in use; nothing was restored");
    }
    let servers = node.raft_configuration(&keys.token).await?.servers;
    let (peers, voting) = (servers.len(), servers.iter().filter(|it| it.voter).count());
    ensure!(
        peers == voters && voting == peers,
        "the cluster has {peers} Raft peers, {voting} of them voters, but {voters} members run: a \
         restore needs every voter"
    );
    let snapshot = SealedCopyFiles::of(ctx).snapshot;
    let sha256 = hash_run_file(&snapshot).await?;
    let snapshot = snapshot.display();
    ensure!(
        Some(&sha256) == copied.sha256.as_ref(),
        "{snapshot} changed after the conversion; nothing was restored"
    );
    ensure!(
        voters == 1 || copied.grafted,
        "{snapshot} has no Raft TLS keyring (core/raft/tls), and would destroy a cluster of \
         {voters} voters: set `include-raft-tls: true` for `copy-sealed-data` in the runbook"
    );
    Ok((leader, keys.token))
}
