//! Finds out which members are broken, after the cures that replace no store.

use super::evidence::{blame_closed_members, blame_follower};
use super::followers::{check_peers, examine_followers};
use super::is_recovery;
use super::leader::{await_leader, connect_leader};
use super::sealed_entries::decrypt_newest;
use super::small_cures::{lock_old_data, open_members, restart, restart_stuck, return_to_raft};
use super::stores::{describe_stores, list_backups, read_snapshot, read_stores};
use crate::action::prelude::*;
use crate::action::support::opening::read_file;
use crate::action::support::run_files::MEMBER_STORES;
use crate::action::support::snapshot_trial::try_snapshot;
use crate::action::support::trial::{TrialData, test_seal};
use baoctl_bao::Node;
use baoctl_core::model::counted;
use baoctl_platform::SuspendedBy;

/// Refuses a mistyped name. One machine of several cannot tell: another may have removed that peer.
pub(super) fn check_gone(
    ctx: &Context,
    found: &Diagnosis,
    is_peer: impl Fn(&String) -> bool,
) -> Result<()> {
    for name in ctx.list_gone() {
        ensure!(
            found.members.len() == 1 || found.members.contains(&name) || is_peer(&name),
            "--gone names {name:?}, but the members are {}",
            found.members.join(", ")
        );
    }
    Ok(())
}

/// Refuses a member whose files cannot move aside. It has to be replaced before the run stops any.
async fn check_volume(ctx: &Context, member: &str, is_needed: bool) -> Result<()> {
    // A container that has just ended still counts as running for a moment.
    let observe = async || Ok(Readiness::Ready(ctx.platform.volume(member).await?));
    let (limit, pause) = (Duration::from_secs(30), Duration::from_secs(1));
    let why = match ctx.wait_for("its volume", limit, pause, observe).await {
        Ok(volume) if volume.exists || !is_needed => return Ok(()),
        Ok(_) => "it does not exist".to_owned(),
        Err(error) => error.to_string(),
    };
    bail!(
        "cannot reach the volume of {member}: {why}. If it is gone for good, give the member an empty one: `baoctl docs repair`"
    )
}

/// Surveys the members after a write, which shows those that do not follow.
async fn observe(ctx: &Context, armed: &Armed) -> Result<Situation> {
    let keys = ctx.find_source_keys().await?;
    let token = keys.has_token().then_some(&keys.token);
    if let Some((leader, token)) = connect_leader(ctx).await?.zip(token) {
        // A leader of another cluster refuses the token, and one without a quorum the write.
        let _ = leader.write_probe(token, armed).await;
    }
    let survey = Survey::observe(ctx, token, FOLLOW_LIMIT).await?;
    let situation = diagnose(&survey, &ctx.list_gone());
    situation.check_consent(&ctx.list_gone())?;
    situation.check_no_task(&ctx.list_gone())?;
    Ok(situation)
}

/// Opens the members, and waits for an election that they can win. Returns the situation then.
async fn open_and_observe(
    ctx: &Context,
    found: &mut Diagnosis,
    armed: &Armed,
) -> Result<Situation> {
    let (gone, survey) = (ctx.list_gone(), Survey::observe_members(ctx, None).await?);
    if let Some(lost) = survey.list_lost_majority(&gone) {
        // The stores that are left stay as they are, until they are saved.
        found.broken = lost;
        return observe(ctx, armed).await;
    }
    // A controller has tried to start those already, and waits for minutes before its next try.
    let has_failed = |it: &MemberSurvey| it.has_damaged_store && ctx.platform.has_controller();
    let damaged = survey.members.into_iter().filter(has_failed);
    let damaged = damaged.map(|it| (it.name, Breakage::DamagedStore));
    let named = gone.into_iter().map(|it| (it, Breakage::NamedGone));
    found.broken = open_members(ctx, &damaged.chain(named).collect(), armed).await?;
    if 2 * found.broken.len() < found.members.len() && ctx.inputs.cluster_address.is_none() {
        let _ = await_leader(ctx).await;
    }
    observe(ctx, armed).await
}

/// Adds the faults that only a new store cures. Returns that of the leader, if it has one.
async fn add_faults(
    ctx: &Context,
    situation: &Situation,
    found: &mut Diagnosis,
    armed: &Armed,
) -> Result<Option<String>> {
    let mut of_leader = None;
    for fault in &situation.faults {
        let (name, is_known) = (fault.name.clone(), found.broken.contains_key(&fault.name));
        match &fault.problem {
            Problem::OtherId { stored, .. } => {
                found.stored_ids.insert(name.clone(), stored.clone());
            }
            Problem::FailsRequests { .. } if situation.leader.as_ref() == Some(&fault.member) => {
                bail!("{fault}, also after a restart of the leader");
            }
            Problem::Lags | Problem::FailsRequests { .. } if !is_known => {
                let symptom = format!("{fault}, also after a restart");
                let why = blame_follower(ctx, &fault.member, &symptom, armed).await?;
                found.broken.insert(name, why.into());
                continue;
            }
            Problem::FalseLeader => ensure!(is_known, "{fault}, also after a restart"),
            problem if problem.cure() == Cure::GiveUp => found.given_up.push(name.clone()),
            Problem::WrongAddress { .. } | Problem::DamagedStore => {}
            _ => continue,
        }
        let why = format!("it {}", fault.problem);
        if situation.leader.as_ref() == Some(&fault.member) {
            of_leader = Some(why);
        } else {
            found.broken.insert(name, why.into());
        }
    }
    Ok(of_leader)
}

/// Lets another member lead in place of a broken one. False if the others are no majority.
async fn replace_leader(
    ctx: &Context,
    leader: &dyn Node,
    why: &str,
    found: &Diagnosis,
    armed: &Armed,
) -> Result<bool> {
    let (keys, name) = (
        ctx.find_source_keys().await?,
        ctx.platform.node_id(leader.name())?,
    );
    let peers = leader.raft_configuration(&keys.token).await?.servers.len();
    let refusal = format!(
        "the others would get their data from {name}, but {why}. `bao operator step-down` lets another member lead"
    );
    ensure!(peers <= found.members.len(), "{refusal}");
    if 2 * (found.members.len() - found.broken.len()) <= peers {
        return Ok(false);
    }
    ctx.note(Level::Info, format!("{name} steps down: {why}"));
    crate::action::support::rolling::step_down(ctx, leader.name(), &keys, armed).await?;
    let next = ctx.platform.node_id(await_leader(ctx).await?.name())?;
    ensure!(!found.broken.contains_key(&next), "{refusal}");
    Ok(true)
}

/// Refuses to empty a member that would start with another seal than its leader has: it could not join.
async fn check_can_join(ctx: &Context, leader: &dyn Node, found: &Diagnosis) -> Result<()> {
    let waiting = ctx.inputs.history.waiting.as_ref();
    let change = waiting.and_then(|it| Some((it.id, it.new_seal.as_ref()?)));
    let Some(((run, new), name)) = change.zip(found.broken.keys().next()) else {
        return Ok(());
    };
    let old = leader.seal_status().await?.kind;
    if old == *new {
        return Ok(());
    }
    let why = format!(
        "{name} has to join again, but would start with the `{new}` seal while the data has `{old}`. Roll back the \
         change of the seal, which loses nothing. If that stops at {name}, it names the repair"
    );
    Err(Error::with_remedy(Remedy::RollBackRun(run), why))
}

/// Examines a cluster that has a leader. If that needs a new store, its snapshot stands for it.
async fn examine_with_leader(
    ctx: &Context,
    leader: &dyn Node,
    of_leader: Option<String>,
    found: &mut Diagnosis,
    armed: &Armed,
) -> Result<()> {
    found.has_leader = true;
    for name in check_peers(ctx, leader, found).await? {
        found
            .given_up
            .extend((!found.given_up.contains(&name)).then_some(name));
    }
    let Some(why) = examine_followers(ctx, leader, found, armed)
        .await?
        .or(of_leader)
    else {
        return Ok(());
    };
    found
        .broken
        .insert(ctx.platform.node_id(leader.name())?, why.clone().into());
    if !replace_leader(ctx, leader, &why, found, armed).await? {
        examine_served_data(ctx, leader.name(), found).await?;
        decrypt_newest(ctx, found, armed).await?;
    }
    Ok(())
}

/// Saves the data of a cluster that serves, and that yet gets new stores.
async fn examine_served_data(ctx: &Context, member: &str, found: &mut Diagnosis) -> Result<()> {
    (found.has_leader, found.rewrites_leader) = (false, true);
    ctx.save_served_data(member, &ctx.file(MEMBER_STORES[0]))
        .await?;
    found.stores = vec![read_snapshot(ctx, member, MEMBER_STORES[0]).await?];
    Ok(())
}

/// Makes a token for the store that the cluster continues from, if the operator has none or wants one.
async fn make_token(ctx: &Context, found: &Diagnosis, armed: &Armed) -> Result<Option<MadeToken>> {
    let is_own = is_recovery(ctx, found) && !ctx.is_overwrite();
    let Some(store) = found.find_newest().filter(|it| is_own && it.flaw.is_none()) else {
        return Ok(None);
    };
    let is_wanted = ctx.inputs.token_out.is_some();
    if !is_wanted
        && (ctx.find_source_keys().await?.has_token()
            || ctx.find_any_keys().await?.shares.is_empty())
    {
        return Ok(None);
    }
    match Box::pin(try_snapshot(ctx, ctx.file(&store.file), true, armed)).await {
        // Clients need no token of the run.
        Err(error) if !is_wanted && !error.is_transient() => {
            let next = "the run will stop as soon as one member serves";
            ctx.note(
                Level::Warn,
                format!("cannot make a token, so {next}: {error}"),
            );
            Ok(None)
        }
        made => made,
    }
}

async fn examine_stores(ctx: &Context, found: &mut Diagnosis, armed: &Armed) -> Result<()> {
    read_stores(ctx, found).await?;
    let is_peer = |name: &String| found.stores.iter().any(|it| it.peers.contains(name));
    check_gone(ctx, found, is_peer)?;
    found.given_up = ctx.list_gone();
    found.given_up.retain(|it| found.members.contains(it));
    found.backups = list_backups(ctx, found, armed).await?;
    // A member that is unsealed now may never be again (trap 71).
    let is_untried = !decrypt_newest(ctx, found, armed).await? && ctx.auto_seal().is_some();
    if let Some(newest) = found.find_newest().filter(|_| is_untried) {
        let snapshot = read_file(ctx, ctx.file(&newest.file)).await?.to_snapshot();
        test_seal(ctx, TrialData::Snapshot(snapshot), None, armed).await?;
    }
    Ok(())
}

/// Lists the automation that another run has suspended, and still needs so.
async fn list_held(ctx: &Context) -> Result<Vec<String>> {
    let (mut held, has_waiting) = (
        ctx.platform.find_automation().await?,
        ctx.inputs.history.waiting.is_some(),
    );
    held.retain(|it| (it.reconciles || has_waiting) && it.suspended == Some(SuspendedBy::Run));
    Ok(held.iter().map(ToString::to_string).collect())
}

pub(super) async fn examine_members(ctx: &Context, armed: &Armed) -> Result<Outcome> {
    let members = ctx.platform.members();
    let names = members.iter().map(|it| ctx.platform.node_id(it));
    let mut found = Diagnosis {
        members: names.collect::<std::result::Result<_, _>>()?,
        task: return_to_raft(ctx, armed).await?,
        ..Diagnosis::default()
    };
    // Former members that start would elect a leader of their own.
    if ctx.inputs.cluster_address.is_some()
        && !ctx.rewrites_cluster()
        && let Some(leader) = connect_leader(ctx).await?
    {
        check_peers(ctx, leader.as_ref(), &found).await?;
    }
    restart_stuck(ctx, armed).await?;
    if let Err(error) = lock_old_data(ctx, armed).await {
        let message = format!("the old data may still lack its migration lock: {error}");
        ctx.note(Level::Warn, message);
    }
    let mut situation = open_and_observe(ctx, &mut found, armed).await?;
    let mut stuck: Vec<Fault> = situation.list_faults(Cure::Restart).cloned().collect();
    stuck.retain(|it| !found.broken.contains_key(&it.name));
    for fault in &stuck {
        restart(ctx, &fault.member, &fault.to_string(), armed).await?;
        if let Problem::FailsRequests {
            failure: failure @ RequestFailure::AuditLog(_),
            ..
        } = &fault.problem
        {
            // It stays sealed meanwhile, or it might win the election.
            let _ = await_leader(ctx).await;
            let task = format!("{fault}: {}", failure.describe_task());
            found.task.get_or_insert(task);
        }
    }
    // A standby shows that it has the old seal only once it has won an election.
    let has_old_leader = ctx.find_coming_seal().is_some()
        && ctx.find_leader().await.is_some()
        && ctx.find_active_member().await.ok().flatten().is_none();
    if has_old_leader {
        restart_stuck(ctx, armed).await?;
    }
    if !stuck.is_empty() || has_old_leader {
        situation = open_and_observe(ctx, &mut found, armed).await?;
    }
    found.cluster_id.clone_from(&situation.cluster_id);
    for (member, name) in members.iter().zip(&found.members) {
        if found.broken.contains_key(name) {
            check_volume(ctx, member, !situation.has_leader && *member == members[0]).await?;
        }
    }
    blame_closed_members(ctx, &mut found).await?;
    let of_leader = add_faults(ctx, &situation, &mut found, armed).await?;
    let leader = match &situation.leader {
        Some(member) if ctx.inputs.cluster_address.is_none() => Some(ctx.node(member)?),
        _ if ctx.followers().is_empty() => connect_leader(ctx).await?,
        _ => None,
    };
    let serving = situation
        .leader
        .as_ref()
        .or(members.first().filter(|_| situation.has_leader));
    let summary = if ctx.rewrites_cluster() && ctx.inputs.cluster_address.is_some() {
        found.rewrites_leader = true;
        "this server gets its data from another machine".to_owned()
    } else if let Some(member) = serving.filter(|_| ctx.rewrites_cluster()) {
        examine_served_data(ctx, member, &mut found).await?;
        format!("there is a leader; {}", describe_stores(&found.stores))
    } else if let Some(leader) = leader {
        if !ctx.find_source_keys().await?.has_token() {
            let flag = "--token-out root-token    # or set BAO_TOKEN".to_owned();
            let why = "a member leads again, but the test of the others needs a token";
            return Err(Error::with_remedy(Remedy::RepairWith(vec![flag]), why));
        }
        check_can_join(ctx, leader.as_ref(), &found).await?;
        examine_with_leader(ctx, leader.as_ref(), of_leader, &mut found, armed).await?;
        format!(
            "there is a leader, and {}",
            counted(found.broken.len(), "broken member")
        )
    } else {
        examine_stores(ctx, &mut found, armed).await?;
        format!("there is no leader; {}", describe_stores(&found.stores))
    };
    for (name, fault) in &found.broken {
        ctx.note(Level::Warn, format!("{name} is broken: {fault}"));
    }
    found.held = list_held(ctx).await?;
    let token = make_token(ctx, &found, armed).await?;
    Ok(Evidence::new(summary)
        .with(&found)
        .with_optional(token)
        .into())
}
