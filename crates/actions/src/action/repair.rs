//! The actions of `baoctl repair`. The diagnosis of the first decides what the others do.

mod diagnosis;
mod evidence;
mod followers;
mod given_up;
mod leader;
mod overwrite;
mod overwrite_stores;
mod quorum;
mod rejoin;
mod replacement;
mod sealed_entries;
mod small_cures;
mod stores;

use itertools::Itertools;

pub use self::overwrite::{GiveUpData, PlanOverwrite};
pub use self::overwrite_stores::{ReplaceStores, SaveLastWrites};
pub use self::small_cures::unseal_members;
use super::prelude::*;
use super::support::cluster::broken_label;
use super::support::made_token::discard_made_token;
use super::support::promotion::{PROMOTION_CALLS, describe_promotion_undo, undo_promotion};
use super::support::release::start_dependents;

const SAVE_STORES: &str = "save-stores";
const STOP_AND_SAVE: &str = "each member: stop, and save its store";
const REOPEN: &str = "each member: start if it is down, unseal if it is sealed";

/// The stages of a repair, in order.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Repair {
    Examine,
    Plan,
    Save,
    Recover,
    Rejoin,
}

/// True if this run makes a new leader. With an address, the run on that machine does.
fn is_recovery(ctx: &Context, found: &Diagnosis) -> bool {
    !found.has_leader && ctx.inputs.cluster_address.is_none()
}

/// Lists the names of `--gone` beyond the target. With an address, the run there removes them.
fn list_lost_machines(ctx: &Context, found: &Diagnosis) -> Vec<String> {
    let mut gone = ctx.list_gone();
    gone.retain(|it| ctx.inputs.cluster_address.is_none() && !found.members.contains(it));
    gone
}

/// Says which data the cluster continues from, and what that lacks.
fn describe_recovery(ctx: &Context, found: &Diagnosis, store: &MemberStore) -> Vec<String> {
    let why = if found.rewrites_leader && ctx.rewrites_cluster() {
        "only a new store can bring a new token"
    } else if found.rewrites_leader {
        "no other member can lead"
    } else if store.peers.len() == 1 && found.members.len() == 1 {
        "the only voter does not lead"
    } else {
        "the quorum is lost"
    };
    let (damaged, newer) = (&store.details.damaged, found.describe_newer(store));
    let mut lines = vec![format!(
        "{why}: all members stop, and the cluster continues from {}",
        store.name()
    )];
    if !found.rewrites_leader {
        lines.push(format!(
            "{}. Later writes may be missing, revocations too",
            store.describe_age()
        ));
    }
    lines.extend(newer.map(|it| format!("newer writes are given up: {it}")));
    lines.extend((!damaged.is_empty()).then(|| {
        format!(
            "{}: the cluster continues without these entries",
            describe_damage(damaged)
        )
    }));
    lines
}

/// Says what becomes of the token that the run has made, if it has.
fn describe_token(ctx: &Context) -> Option<String> {
    ctx.find::<MadeToken>()?;
    Some(match &ctx.inputs.token_out {
        Some(file) => format!(
            "the cluster gets a new root token, which stays in {}",
            file.display()
        ),
        None => "the cluster gets a new root token, which the run revokes at its end".to_owned(),
    })
}

/// Says what the repair does, a line each; none if it has nothing to do.
fn plan_repair(ctx: &Context) -> Result<Vec<String>> {
    let (found, mut lines) = (ctx.fact::<Diagnosis>()?, Vec::new());
    if is_recovery(ctx, &found) {
        lines = describe_recovery(ctx, &found, found.choose_store(&ctx.inputs)?);
        lines.extend(describe_token(ctx));
    } else if !found.has_leader {
        let at = &ctx.cluster()?.api;
        let line = format!("this server stops until {at} leads, and then gets the data from there");
        lines.push(line);
    }
    let broken = found.broken.keys();
    lines.extend(broken.map(|it| format!("the Raft files of {it} move aside, and it joins again")));
    let given_up = found.given_up.iter();
    lines.extend(given_up.map(|it| {
        format!("data that only {it} has leaves the cluster; a snapshot keeps that data")
    }));
    let leaves = |name| format!("{name} leaves the cluster, and must not start on its old data");
    lines.extend(list_lost_machines(ctx, &found).into_iter().map(leaves));
    if found.has_leader && !lines.is_empty() {
        lines.push("the other members serve clients meanwhile".to_owned());
    }
    Ok(lines)
}

#[async_trait]
impl Action for Repair {
    fn applies(&self, ctx: &Context) -> bool {
        *self != Self::Save || !plan_repair(ctx).is_ok_and(|it| it.is_empty())
    }

    fn keeps_clients_served(&self, ctx: &Context) -> bool {
        ctx.find::<Diagnosis>().is_some_and(|it| it.has_leader)
    }

    fn title(&self, _: &Context) -> String {
        String::from(match self {
            Self::Examine => "start, unseal and examine each member",
            Self::Plan => "decide what to repair",
            Self::Save => "save the current data",
            Self::Recover => "continue from the most advanced store",
            Self::Rejoin => "let members join again, until all vote",
        })
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.first()?;
        Ok(match self {
            Self::Examine => calls![
                "a release that was set back to old values: return it to those that its data needs",
                "each member: start if it is down, PUT sys/unseal if it is sealed, read its store",
                "each member that hangs or gets no writes: restart",
            ],
            Self::Plan => Vec::new(),
            Self::Save if ctx.rewrites_cluster() => calls!["{STOP_AND_SAVE}"],
            Self::Recover if ctx.rewrites_cluster() => {
                calls!["move all Raft files aside, and write a store for {first} alone"]
            }
            Self::Rejoin if ctx.rewrites_cluster() => calls![
                "{first}: start, unseal",
                "each other member: start, join, unseal",
                "{PROMOTION_CALLS}",
            ],
            Self::Save => calls![
                "with a leader: GET sys/storage/raft/snapshot",
                "without: stop each member, and save its store",
            ],
            Self::Recover => calls![
                "without a leader: move all Raft files aside, and write a store for {first} alone"
            ],
            Self::Rejoin => calls![
                "each broken member: PUT sys/storage/raft/remove-peer, move its Raft files aside, restart, join, unseal",
                "{PROMOTION_CALLS}",
            ],
        })
    }

    fn describe_consequences(&self, ctx: &Context) -> Vec<String> {
        match self {
            Self::Examine => {
                calls![
                    "a release that was set back gets its later values, and a member that hangs or gets no writes restarts",
                    "a leader with a broken store steps down; no store is replaced",
                ]
            }
            Self::Save => plan_repair(ctx).unwrap_or_default(),
            Self::Rejoin => calls![
                "a member that was unsealed twice, or that a Service cannot find, restarts, even if it leads"
            ],
            Self::Plan | Self::Recover => Vec::new(),
        }
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let skip = |why: &str| Ok(Observation::NotApplicable(why.to_owned()));
        let is_done = match self {
            Self::Plan | Self::Save if plan_repair(ctx)?.is_empty() => {
                return skip("no member is broken");
            }
            Self::Plan => return Ok(Observation::done_if(true, plan_repair(ctx)?.join("; "))),
            Self::Recover if !is_recovery(ctx, &ctx.fact()?) => {
                return skip("the leader has the data");
            }
            Self::Examine => ctx.find::<Diagnosis>().is_some(),
            Self::Save => ctx.find::<ChosenStore>().is_some(),
            Self::Recover => ctx.find::<RecoveredIndex>().is_some(),
            Self::Rejoin => ctx.find::<Achievement>().is_some(),
        };
        Ok(Observation::done_if(is_done, "done"))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        match self {
            Self::Examine => diagnosis::examine_members(ctx, &armed).await,
            Self::Plan => bail!("the plan changes nothing"),
            Self::Save => quorum::save_stores(ctx, &armed).await,
            Self::Recover => quorum::place_store(ctx, SAVE_STORES, &armed).await,
            Self::Rejoin => rejoin::rejoin_members(ctx, &armed).await,
        }
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(match self {
            Self::Save => calls!["{REOPEN}"],
            Self::Recover => {
                calls!["unless the repaired cluster has served: return each member's Raft files"]
            }
            Self::Examine if ctx.file(MADE_TOKEN).exists() => {
                calls!["revoke the root token that this run has made"]
            }
            Self::Examine => {
                calls![if ctx.find::<Diagnosis>().is_none() => "remove the scratch node"]
            }
            Self::Rejoin => describe_promotion_undo(ctx),
            Self::Plan => Vec::new(),
        })
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        if *self == Self::Recover {
            return quorum::return_stores(ctx, &armed).await;
        } else if *self == Self::Rejoin {
            return Ok(undo_promotion(ctx, &armed).await);
        } else if *self == Self::Examine {
            ctx.platform.discard_scratch(&armed).await?;
            let task = discard_made_token(ctx, &armed).await?;
            return Ok(
                task.unwrap_or_else(|| "no scratch node and no token of the run is left".into())
            );
        }
        reopen_members(ctx, &armed).await
    }
}

/// Starts and unseals the members on their own stores. Names those that need a repair.
async fn reopen_members(ctx: &Context, armed: &Armed) -> Result<Remark> {
    let gone = ctx
        .list_gone()
        .into_iter()
        .map(|it| (it, Breakage::NamedGone));
    let broken = small_cures::open_members(ctx, &gone.collect(), armed).await?;
    start_dependents(ctx, armed).await?;
    Ok(match broken.keys().join(", ") {
        names if names.is_empty() => "each member is unsealed".into(),
        names => Remark::task(format!("`baoctl repair`, for {names}")),
    })
}
