//! Finds out which members are broken, after the cures that replace no store.

use super::followers::{check_peers, examine_followers};
use super::is_recovery;
use super::leader::{await_leader, find_leader};
use super::small_cures::{lock_old_data, open_members, restart, restart_stuck, return_to_raft};
use super::stores::{describe_stores, list_backups, read_snapshot, read_stores};
use crate::action::prelude::*;
use crate::action::support::opening::read_file;
use crate::action::support::run_files::MEMBER_STORES;
use crate::action::support::snapshot_trial::try_snapshot;
use crate::action::support::trial::{TrialData, test_seal};
use crate::bao::Node;
use crate::model::counted;
use crate::platform::SuspendedBy;

/// The words of a server whose peers refuse its Raft certificate.
const REFUSED_CERTIFICATE: [&str; 2] = ["tls: ", "x509: "];

/// The words of a server that ends on its configuration, and on its store. Source: `command/server.go`.
const WRONG_CONFIGURATION: [&str; 5] = [
    "error loading configuration",
    "error parsing listener configuration",
    "error initializing listener",
    "error parsing seal configuration",
    "error configuring seal",
];
const STORE_ERROR: &str = "error initializing storage";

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
    let keys = Keys::of_source(ctx).await?;
    let token = keys.has_token().then_some(&keys.token);
    if let Some((leader, token)) = find_leader(ctx).await?.zip(token) {
        // A leader of another cluster refuses the token, and one without a quorum the write.
        let _ = leader.write_probe(token, armed).await;
    }
    let survey = Survey::observe(ctx, token, FOLLOW_LIMIT).await?;
    let situation = diagnose(&survey, &ctx.list_gone());
    situation.check_consent(&ctx.list_gone())?;
    situation.check_no_task(&ctx.list_gone())?;
    Ok(situation)
}

/// Refuses to replace the store of a member that has just failed to start on its configuration.
async fn check_configurations(ctx: &Context, found: &Diagnosis) -> Result<()> {
    for (member, name) in ctx.platform.members().iter().zip(&found.members) {
        let fault = found.broken.get(name).map(String::as_str);
        if fault.is_none_or(|it| [NAMED_GONE, DAMAGED_STORE].contains(&it))
            || ctx.reports(member, |_| true).await?
        {
            continue;
        }
        let log = ctx.read_log(member, 15).await;
        if let Some(line) = find_configuration_error(&log) {
            let flag = format_gone(&[name]);
            bail!(
                "{name} does not start with its configuration, and another store would not help: {line:?}. Correct that, \
                 and repeat the command. If you have, and its store is at fault, add {flag}"
            );
        }
    }
    Ok(())
}

/// Returns the last line in which a server refuses its configuration, unless a later one blames its store.
fn find_configuration_error(log: &[String]) -> Option<&str> {
    let has = |line: &str, words: &[&str]| words.iter().any(|it| line.to_lowercase().contains(it));
    let mut lines = log.iter().map(|it| it.trim());
    let last = lines.rfind(|it| has(it, &WRONG_CONFIGURATION) || has(it, &[STORE_ERROR]));
    last.filter(|it| has(it, &WRONG_CONFIGURATION))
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
    let damaged = damaged.map(|it| (it.name, DAMAGED_STORE));
    let named = gone.into_iter().map(|it| (it, NAMED_GONE));
    found.broken = open_members(ctx, &damaged.chain(named).collect(), armed).await?;
    check_configurations(ctx, found).await?;
    if 2 * found.broken.len() < found.members.len() && ctx.cluster_address.is_none() {
        let _ = await_leader(ctx).await;
    }
    observe(ctx, armed).await
}

/// Refuses to empty a member that runs and gets no writes, unless it could join again.
async fn check_is_reached(ctx: &Context, fault: &Fault, armed: &Armed) -> Result<()> {
    let network = &ctx.platform;
    let closed = network.closed_ports().await?.join("; ");
    ensure!(
        closed.is_empty(),
        "{fault}: between the members, {closed}. Allow that in the network policies"
    );
    if let Err(error) = network.test_connections(&[].into(), armed).await {
        bail!("{fault}: {error}");
    }
    // A machine cannot see whether its own port is open to others.
    let log = ctx.read_log(&fault.member, 200).await.join("\n");
    if !network.stops_sealed_source() || REFUSED_CERTIFICATE.iter().any(|it| log.contains(it)) {
        return Ok(());
    }
    let flag = format_gone(&[&fault.name]);
    let why = format!(
        "{fault}, also after a restart. Open its cluster port (usually 8201) to the other members: `baoctl check` on \
         them tests that. If it is open, add {flag} to replace its store"
    );
    Err(Error::with_remedy(
        Remedy::RepairWith(vec![flag + "    # only if its port is open"]),
        why,
    ))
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
            Problem::Lags if !is_known => check_is_reached(ctx, fault, armed).await?,
            Problem::FalseLeader => ensure!(is_known, "{fault}, also after a restart"),
            problem if problem.cure() == Cure::GiveUp => found.given_up.push(name.clone()),
            Problem::WrongAddress { .. } | Problem::DamagedStore => {}
            _ => continue,
        }
        let why = format!("it {}", fault.problem);
        if situation.leader.as_ref() == Some(&fault.member) {
            of_leader = Some(why);
        } else {
            found.broken.insert(name, why);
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
        Keys::of_source(ctx).await?,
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
    let waiting = ctx.arguments.history.waiting.as_ref();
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
    let Some(why) = examine_followers(ctx, leader, found).await?.or(of_leader) else {
        return Ok(());
    };
    found
        .broken
        .insert(ctx.platform.node_id(leader.name())?, why.clone());
    if !replace_leader(ctx, leader, &why, found, armed).await? {
        examine_served_data(ctx, leader.name(), found).await?;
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
    let is_wanted = ctx.arguments.token_out.is_some();
    if !is_wanted
        && (Keys::of_source(ctx).await?.has_token() || Keys::find_any(ctx).await?.shares.is_empty())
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
    if let Some(newest) = found.find_newest().filter(|_| ctx.auto_seal().is_some()) {
        let snapshot = read_file(ctx, ctx.file(&newest.file)).await?.to_snapshot();
        test_seal(ctx, TrialData::Snapshot(snapshot), None, armed).await?;
    }
    Ok(())
}

/// Lists the automation that another run has suspended, and still needs so.
async fn list_held(ctx: &Context) -> Result<Vec<String>> {
    let (mut held, has_waiting) = (
        ctx.platform.find_automation().await?,
        ctx.arguments.history.waiting.is_some(),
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
    if ctx.cluster_address.is_some()
        && !ctx.rewrites_cluster()
        && let Some(leader) = find_leader(ctx).await?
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
    }
    if !stuck.is_empty() {
        situation = open_and_observe(ctx, &mut found, armed).await?;
    }
    found.cluster_id.clone_from(&situation.cluster_id);
    let of_leader = add_faults(ctx, &situation, &mut found, armed).await?;
    let leader = match &situation.leader {
        Some(member) if ctx.cluster_address.is_none() => Some(ctx.node(member)?),
        _ if ctx.followers().is_empty() => find_leader(ctx).await?,
        _ => None,
    };
    for (member, name) in members.iter().zip(&found.members) {
        if found.broken.contains_key(name) {
            check_volume(ctx, member, leader.is_none() && *member == members[0]).await?;
        }
    }
    let serving = situation
        .leader
        .as_ref()
        .or(members.first().filter(|_| situation.is_served));
    let summary = if ctx.rewrites_cluster() && ctx.cluster_address.is_some() {
        found.rewrites_leader = true;
        "this server gets its data from another machine".to_owned()
    } else if let Some(member) = serving.filter(|_| ctx.rewrites_cluster()) {
        examine_served_data(ctx, member, &mut found).await?;
        format!("there is a leader; {}", describe_stores(&found.stores))
    } else if let Some(leader) = leader {
        if !Keys::of_source(ctx).await?.has_token() {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_reason_in_a_log_decides_between_configuration_and_store() {
        let typo = "error loading configuration from /a.hcl: unsupported listener type";
        let store = "Error initializing storage of type raft: invalid database";
        let find = |log: [&str; 2]| find_configuration_error(&log.map(str::to_owned)).is_some();
        assert!(find([store, typo]) && find([typo, "[INFO] core: closed"]));
        assert!(!find([typo, store]) && !find(["panic: a page", ""]));
    }
}
