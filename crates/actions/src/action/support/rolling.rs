//! Restarts the members of a cluster one at a time, the leader last.
//!
//! `sys/health` and `sys/seal-status` answer 500 on a standby whose seal is not that of the data. So
//! a member's state comes from `sys/leader`.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::auto_unseal::await_own_unseal;
use super::cluster::{await_status, give_shares, voter_processes};
use super::lead_failure::{LOG_LINES, LeadWatch, find_failure_to_lead};
use super::opening::check_shares_are_valid;
use super::voters::await_applied_index;
use crate::action::prelude::*;
use crate::action::{JOIN_CLUSTER, RollTo};
use baoctl_bao::{Node, SealStatus};
use baoctl_core::files::{read_if_exists, remove_file, write_private};
use baoctl_platform::{SealStage, ServerChange};

/// The file with the name of a pass, and the servers that ran when it began.
pub const OUTDATED: &str = "outdated.json";
const LIMIT: Duration = Duration::from_mins(1);
const PAUSE: Duration = Duration::from_millis(100);

/// What a member is doing, in the order in which the members are restarted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    Down,
    Sealed,
    /// Its seal is no longer that of the data, so its probes fail.
    Stale,
    Standby,
    Leader,
}

async fn observe_role(ctx: &Context, member: &str) -> Result<Role> {
    if ctx.platform.instance(member).await?.is_none() {
        return Ok(Role::Down);
    }
    let node = ctx.node(member)?;
    Ok(match (node.leader().await, node.seal_status().await) {
        (Ok(leader), _) if leader.is_self => Role::Leader,
        (Ok(_), Ok(_)) => Role::Standby,
        (Ok(_), Err(_)) => Role::Stale,
        (Err(_), Ok(status)) if status.sealed => Role::Sealed,
        (Err(error), _) => return Err(error.into()),
    })
}

/// True if the cluster has voters on other machines, which have runs of their own.
pub fn has_remote_voters(ctx: &Context) -> bool {
    let checked = ctx.find::<CheckedCluster>();
    checked.is_some_and(|it| it.voters > ctx.platform.members().len())
        || ctx.has_action(JOIN_CLUSTER)
        || ctx.is_repair() && ctx.followers().is_empty()
}

/// Returns the last line in which a member says why it cannot lead.
async fn read_failure_to_lead(ctx: &Context) -> Option<String> {
    for member in ctx.platform.members() {
        if let Some(line) = find_failure_to_lead(&ctx.read_log(&member, LOG_LINES).await) {
            return Some(format!("none leads; {member}: {line}"));
        }
    }
    None
}

/// Waits for a leader. Returns it, or the only member if the leader is on another machine.
///
/// A member that fails to lead again during the wait ends it, with the line of its log.
pub async fn await_spokesman(ctx: &Context) -> Result<String> {
    let watch = LeadWatch::start();
    let observe = async || {
        if let Some(leader) = ctx.find_leader().await {
            return Ok(Readiness::Ready(leader));
        }
        // Without the API server no member is seen, and that time must not count.
        ctx.running().await?;
        let first = ctx.first()?;
        if has_remote_voters(ctx) && !ctx.node(&first)?.leader().await?.leader_address.is_empty() {
            return Ok(Readiness::Ready(first));
        }
        let seen = format!("none leads; {}", ctx.platform.diagnosis_hint(&first));
        watch
            .judge("a leader", seen, read_failure_to_lead(ctx))
            .await
    };
    ctx.wait_for("a leader", LIMIT, PAUSE, observe).await
}

/// Returns what the leader knows of each voter: `status`, `version`, `healthy`, `last_index`.
pub async fn read_voters(ctx: &Context, node: &dyn Node) -> Result<Vec<Value>> {
    let token = ctx.find_source_keys().await?.token;
    let observe = async || {
        let state = match node.read(&token, "sys/storage/raft/autopilot/state").await {
            Err(error) if error.is_between_leaders() => {
                return Ok(Readiness::NotYet(error.to_string()));
            }
            read => read?.unwrap_or_default(),
        };
        Ok(match state["data"]["servers"].as_object() {
            Some(all) if !all.is_empty() => Readiness::Ready(all.values().cloned().collect()),
            _ => Readiness::NotYet("the leader names none".to_owned()),
        })
    };
    ctx.wait_for("the state of the voters", LIMIT, PAUSE, observe)
        .await
}

/// Waits until these members have applied a new write. Returns the spokesman and its Raft index.
pub async fn await_write(
    ctx: &Context,
    members: &[String],
    token: &SecretString,
    armed: &Armed,
) -> Result<(Arc<dyn Node>, u64)> {
    let write = async || {
        let node = ctx.node(&await_spokesman(ctx).await?)?;
        // A standby on 2.6.2 does not forward this write, and answers 500.
        if has_remote_voters(ctx) && !node.leader().await?.is_self {
            return Ok(Readiness::Ready(node));
        }
        match node.write_probe(token, armed).await {
            Err(error) if error.is_between_leaders() => Ok(Readiness::NotYet(error.to_string())),
            written => Ok(written.map(|()| Readiness::Ready(node))?),
        }
    };
    let what = "the cluster to take a write";
    let node = ctx.wait_for(what, LIMIT, PAUSE, write).await?;
    let index = node.leader().await?.raft_applied_index;
    for member in members {
        await_applied_index(ctx, ctx.node(member)?.as_ref(), index).await?;
    }
    Ok((node, index))
}

/// Waits until these members, and voters on other machines, have a write that is made now.
///
/// On a follower's machine that is the leader's last write.
pub async fn await_caught_up(ctx: &Context, members: &[String], armed: &Armed) -> Result<()> {
    let token = ctx.find_source_keys().await?.token;
    let (node, index) = await_write(ctx, members, &token, armed).await?;
    if !has_remote_voters(ctx) {
        return Ok(());
    }
    // The leader's view of the voters is up to 2 s old.
    let mut needed = None;
    let deadline = Instant::now() + LIMIT;
    loop {
        let voters = read_voters(ctx, node.as_ref()).await?;
        let last = |it: &Value| it["last_index"].as_u64().unwrap_or_default();
        let needed = *needed.get_or_insert_with(|| voters.iter().map(last).fold(index, u64::max));
        let is_late = |it: &&Value| it["healthy"] != true || last(it) < needed;
        let Some(late) = voters.iter().find(is_late) else {
            return Ok(());
        };
        ensure!(
            Instant::now() < deadline,
            "the voter {} is not healthy, or lags behind: start and unseal it, then resume",
            late["id"]
        );
        tokio::time::sleep(5 * PAUSE).await;
    }
}

/// Unseals a member or the scratch node in the way that its seal asks for.
///
/// A server with a disabled seal takes keys even after the migration, and does not unseal itself.
pub async fn open_server(
    ctx: &Context,
    node: &dyn Node,
    keys: &Keys,
    is_migrating: bool,
    armed: &Armed,
) -> Result<()> {
    if node.leader().await.is_ok() {
        return Ok(());
    }
    let status = node.seal_status().await?;
    let name = node.name();
    ensure!(
        status.initialized,
        "{name} has no data, and is no member of the cluster"
    );
    if status.recovery_seal && !status.migration && !is_migrating {
        return await_own_unseal(ctx, node).await;
    }
    let given = give_shares(ctx, node, keys, armed).await;
    // The answer to the last share may be the 500, and a hook may have been quicker.
    if given.is_err() && node.leader().await.is_err() {
        return given;
    }
    let observe = async || match node.leader().await {
        Ok(_) => Ok(Readiness::Ready(())),
        Err(error) => Ok(Readiness::NotYet(error.to_string())),
    };
    let what = format!("{name} to be unsealed");
    ctx.wait_for(&what, LIMIT, PAUSE, observe).await
}

/// Starts a member that is down, lets one without data find its leader, and unseals it.
pub async fn start_and_open(ctx: &Context, member: &str, keys: &Keys, armed: &Armed) -> Result<()> {
    ctx.platform.start_server(member, armed).await?;
    let node = ctx.node(member)?;
    if node.leader().await.is_err() {
        let what = format!("{member} to have data, or to find its leader");
        await_status(ctx, node.as_ref(), &what, LIMIT, |it| it.initialized).await?;
    }
    open_server(ctx, node.as_ref(), keys, false, armed).await
}

/// Lets the leader step down, and waits until it has.
pub async fn step_down(ctx: &Context, leader: &str, keys: &Keys, armed: &Armed) -> Result<()> {
    let node = ctx.node(leader)?;
    node.step_down(&keys.token, armed).await?;
    let observe = async || {
        let leads = node.leader().await.is_ok_and(|it| it.is_self);
        let seen = "it leads; restart it if `baoctl check` says that it was unsealed twice";
        Ok(Readiness::ready_if(!leads, (), seen))
    };
    ctx.wait_for(&format!("{leader} to step down"), LIMIT, PAUSE, observe)
        .await
}

/// What a pass has done.
#[derive(Default)]
pub struct Restarts {
    pub members: Vec<String>,
    /// The longest time from the end of a leader until the next one took a write, behind its addresses.
    pub gap: Duration,
}

/// One round of restarts after a change of the release.
pub struct Pass<'a> {
    ctx: &'a Context,
    /// The id of each server that ran when the pass began, by member.
    outdated: BTreeMap<String, String>,
    /// The version or the seal that the members get.
    change: &'a ServerChange,
}

impl<'a> Pass<'a> {
    /// Continues the pass of this name, or begins it. Without its file, each member restarts once more.
    pub async fn open(ctx: &'a Context, name: &str, change: &'a ServerChange) -> Result<Self> {
        let (file, name) = (ctx.file(OUTDATED), format!("{} {name}", ctx.run));
        let kept =
            read_if_exists(&file)?.and_then(|it| serde_json::from_slice::<(String, _)>(&it).ok());
        let outdated = if let Some((_, outdated)) = kept.filter(|it| it.0 == name) {
            outdated
        } else {
            let running = voter_processes(ctx).await?.instances.into_iter();
            let outdated: BTreeMap<_, _> = running.map(|(member, it)| (member, it.id)).collect();
            write_private(&file, json!((name, &outdated)).to_string().as_bytes())?;
            outdated
        };
        Ok(Self {
            ctx,
            outdated,
            change,
        })
    }

    /// Forgets the last pass, before the release changes.
    pub fn forget(ctx: &Context) -> Result<()> {
        Ok(remove_file(&ctx.file(OUTDATED))?)
    }

    async fn is_outdated(&self, member: &str) -> Result<bool> {
        let Some(instance) = self.ctx.platform.instance(member).await? else {
            return Ok(true);
        };
        Ok(match self.change.version.as_deref() {
            Some(version) => self.ctx.node(member)?.seal_status().await?.version != version,
            None if self.outdated.get(member) == Some(&instance.id) => true,
            None => self.has_other_seal(member).await?,
        })
    }

    /// True if a member says that it has the old seal. A supervisor may have started it with its old settings.
    async fn has_other_seal(&self, member: &str) -> Result<bool> {
        let Some((seal, SealStage::Forward)) = &self.change.seal else {
            return Ok(false);
        };
        let status = self.ctx.node(member)?.seal_status().await;
        let old = self.ctx.fact::<CheckedCluster>()?.seal;
        let is_old = |it: SealStatus| it.initialized && !it.migration && it.kind == old;
        Ok(old != seal.kind && status.is_ok_and(is_old))
    }

    /// Returns each member with its role, and true if it is outdated, in the order of the restarts.
    async fn observe(&self) -> Result<Vec<(Role, String, bool)>> {
        let observe = async || {
            let mut members = Vec::new();
            for member in self.ctx.platform.members() {
                let role = match observe_role(self.ctx, &member).await {
                    // It is being unsealed.
                    Err(error) if matches!(error.status(), Some(500 | 503)) => {
                        return Ok(Readiness::NotYet(error.to_string()));
                    }
                    role => role?,
                };
                members.push((role, member.clone(), self.is_outdated(&member).await?));
            }
            members.sort();
            Ok(Readiness::Ready(members))
        };
        let what = "each member to answer";
        self.ctx.wait_for(what, LIMIT, PAUSE, observe).await
    }

    /// Restarts outdated members until the pass has reached `to`.
    pub async fn run(&self, to: RollTo, armed: &Armed) -> Result<Restarts> {
        let (ctx, mut restarted) = (self.ctx, Restarts::default());
        let mut without_leader: Option<Instant> = None;
        let keys = ctx.find_source_keys().await?;
        let voters = ctx.fact::<CheckedCluster>()?.voters;
        let mut has_stepped_down = false;
        // The trial has tested the shares, but they may have changed since its process ended.
        let mut are_tested = !ctx.state.was_done_earlier("try-change");
        loop {
            let members = self.observe().await?;
            // Clients need a majority, so those that do not serve come first.
            if let Some((Role::Down | Role::Sealed, member, is_outdated)) = members.first() {
                restarted
                    .members
                    .extend(is_outdated.then(|| member.clone()));
                self.open_member(member, *is_outdated, &keys, armed).await?;
                continue;
            }
            if let Some(since) = without_leader.take() {
                await_write(ctx, &[], &keys.token, armed).await?;
                ctx.await_endpoints().await;
                restarted.gap = restarted.gap.max(since.elapsed());
            }
            await_caught_up(ctx, &ctx.platform.members(), armed).await?;
            let members = self.observe().await?;
            let leader = members.iter().find(|it| it.0 == Role::Leader);
            if members[0].0 <= Role::Sealed || leader.is_none() && !has_remote_voters(ctx) {
                continue;
            }
            let has_new_leader = leader.map_or(has_stepped_down, |it| !it.2);
            match members.iter().find(|it| it.2) {
                None => return Ok(restarted),
                Some(_) if to == RollTo::NewLeader && has_new_leader => return Ok(restarted),
                Some((Role::Leader, ..)) if to == RollTo::Followers => return Ok(restarted),
                Some(next) if !are_tested => {
                    check_shares_are_valid(ctx, &leader.unwrap_or(next).1, &keys).await?;
                    are_tested = true;
                }
                Some((Role::Leader, leader, _)) if voters > 1 => {
                    without_leader = Some(Instant::now());
                    self.step_down(leader, &keys, armed).await?;
                    has_stepped_down = true;
                }
                Some((role, member, _)) => {
                    without_leader = (*role == Role::Leader).then(Instant::now);
                    restarted.members.push(member.clone());
                    self.open_member(member, true, &keys, armed).await?;
                }
            }
        }
    }

    /// Opens members that are down or sealed, but only as many as a leader needs.
    pub async fn open_for_leader(&self, armed: &Armed) -> Result<()> {
        let keys = self.ctx.find_source_keys().await?;
        for _ in self.ctx.platform.members() {
            // Others may have unsealed themselves meanwhile, and must not restart.
            let members = self.observe().await?;
            let closed = members.partition_point(|it| it.0 <= Role::Sealed);
            if members.len() - closed > members.len() / 2 {
                break;
            }
            let (_, member, is_outdated) = &members[closed - 1];
            self.open_member(member, *is_outdated, &keys, armed).await?;
        }
        await_spokesman(self.ctx).await.map(drop)
    }

    async fn open_member(
        &self,
        member: &str,
        restarts: bool,
        keys: &Keys,
        armed: &Armed,
    ) -> Result<()> {
        let ctx = self.ctx;
        if restarts {
            ctx.ensure_keeps_store(member).await?;
            ctx.meter.waiting(&format!("{member} to restart"));
            ctx.platform.restart_server(member, armed).await?;
            // The kubelet may report a server after it has answered.
            let observe = async || {
                if !self.is_outdated(member).await? {
                    return Ok(Readiness::Ready(()));
                }
                let hint = ctx.platform.diagnosis_hint(member);
                let seen = format!("it has restarted, but something sets them back; {hint}");
                Ok(Readiness::NotYet(seen))
            };
            let what = format!("{member} to run with the new settings");
            ctx.wait_for(&what, LIMIT, PAUSE, observe).await?;
        }
        let node = ctx.node(member)?;
        open_server(ctx, node.as_ref(), keys, self.change.is_migrating(), armed).await
    }

    async fn step_down(&self, leader: &str, keys: &Keys, armed: &Armed) -> Result<()> {
        let (ctx, node) = (self.ctx, self.ctx.node(leader)?);
        let version = self.change.version.as_deref();
        if let Some(version) = version.filter(|_| has_remote_voters(ctx)) {
            let voters = read_voters(ctx, node.as_ref()).await?;
            let is_old = |it: &&Value| it["status"] != "leader" && it["version"] != version;
            if let Some(old) = voters.iter().find(is_old) {
                bail!(
                    "{leader} leads, and is the last to restart: give {} OpenBao {version} first, then resume",
                    old["id"]
                );
            }
        }
        step_down(ctx, leader, keys, armed).await
    }
}
