//! Unseals members with the temporary, the old or a new key.

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use super::prelude::*;
use super::support::closed_services::{
    describe_closing, describe_opening, keep_clients_out, open_services,
};
use super::support::cluster::{
    await_cluster_id, await_status, outage_end_mark, start_and_unseal, voter_processes,
};
use super::support::keys::{check_old_key_is_stashed, current_keys};
use super::support::release::start_dependents;
use super::support::source::check_copy_is_newest;
use super::{Key, Members};
use baoctl_bao::SealStatus;

/// See [`super::ActionSpec::Unseal`].
pub struct Unseal {
    /// The members to unseal.
    pub members: Members,
    /// The key to use.
    pub key: Key,
}

/// Seconds until followers are unsealed: their next join comes after 2 s, their unseal 1 s later.
const FOLLOWERS: f64 = 3.0;
/// Seconds that an election among several takes longer than that of one alone, as measured.
const ELECTION: f64 = 1.5;

impl Unseal {
    fn members(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(match self.members {
            Members::First => vec![ctx.first()?],
            Members::Followers => ctx.followers(),
            Members::All => ctx.platform.members(),
        })
    }

    /// Returns the members that must run: a follower joins only while the first member runs.
    fn needed_members(&self, ctx: &Context) -> Vec<String> {
        let mut members = ctx.platform.members();
        if self.members == Members::First {
            members.truncate(1);
        }
        members
    }

    const fn key_name(&self) -> &'static str {
        match self.key {
            Key::Old => "old",
            Key::Temporary => "temporary",
            Key::New => "new",
        }
    }

    /// Returns the `cluster_id` that an unsealed member must report, if it is known.
    fn expected_cluster(&self, ctx: &Context) -> Result<Option<String>> {
        Ok(match self.key {
            Key::Old => Some(ctx.fact::<Source>()?.cluster_id),
            Key::Temporary => ctx.find::<TemporaryCluster>().map(|it| it.cluster_id),
            Key::New => ctx.find::<NewCluster>().map(|it| it.cluster_id),
        })
    }

    async fn evidence(&self, ctx: &Context) -> Result<Evidence> {
        let members = self.members(ctx)?;
        // A follower without a leader does not know its cluster.
        let node = ctx.node(&members[0])?;
        let what = format!("{} to know its cluster", members[0]);
        let is_known = |it: &SealStatus| it.cluster_id.is_some();
        let first =
            await_status(ctx, node.as_ref(), &what, Duration::from_mins(2), is_known).await?;
        let cluster_id = first.cluster_id.unwrap_or_default();
        let summary = format!("{} unsealed, cluster {cluster_id}", members.join(", "));
        let evidence = Evidence::new(summary);
        Ok(match self.key {
            Key::Old => evidence,
            Key::New => evidence.with(&NewCluster { cluster_id }),
            Key::Temporary => evidence
                .with(&TemporaryCluster { cluster_id })
                .with(&voter_processes(ctx).await?),
        })
    }
}

#[async_trait]
impl Action for Unseal {
    fn title(&self, ctx: &Context) -> String {
        let members = self.members(ctx).unwrap_or_default().join(", ");
        if ctx.auto_seal().is_some() {
            return format!("wait until the seal has unsealed {members}");
        }
        format!("unseal {members} with the {} key", self.key_name())
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let shares = ctx.find::<Source>().map_or(1, |source| source.threshold);
        let key = self.key_name();
        let describe = |member| match ctx.auto_seal() {
            Some(_) => format!("{member}: GET sys/seal-status until it is unsealed"),
            None => format!("{member}: PUT sys/unseal, {shares} of the {key} shares"),
        };
        let mut calls = match (self.key, self.members) {
            (Key::New, _) | (_, Members::Followers) => Vec::new(),
            (Key::Temporary, _) => describe_closing(ctx),
            (Key::Old, _) => describe_opening(ctx),
        };
        calls.extend(self.members(ctx)?.into_iter().map(describe));
        Ok(calls)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let expected = self.expected_cluster(ctx)?;
        for member in self.members(ctx)? {
            if ctx.platform.instance(&member).await?.is_none() {
                return Ok(Observation::Pending);
            }
            let status = match ctx.node(&member)?.seal_status().await {
                Err(error) if error.status().is_none() => return Ok(Observation::Pending),
                status => status?,
            };
            if status.sealed || (expected.is_some() && status.cluster_id != expected) {
                return Ok(Observation::Pending);
            }
        }
        // Followers joined a leader, so there is one; the first member has yet to become it.
        if self.members != Members::Followers && ctx.find_active_member().await?.is_none() {
            return Ok(Observation::Pending);
        }
        if self.key == Key::Old && ctx.find::<RestoredVoters>().is_none() {
            let why = "the members are unsealed before the restore";
            return Ok(Observation::Conflict(why.to_owned()));
        }
        if self.serves_clients() && ctx.state.is_in_outage() {
            // A killed run, or the release's hook, unsealed them, and the end of the outage is not
            // recorded yet.
            return Ok(Observation::Pending);
        }
        if self.serves_clients() && !ctx.list_closed_services().await?.is_empty() {
            return Ok(Observation::Pending);
        }
        Ok(Observation::Done(self.evidence(ctx).await?))
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        let timings = estimate.timings;
        let server = match (self.key, self.members) {
            (Key::Temporary, Members::Followers) => FOLLOWERS,
            (Key::Temporary | Key::New, _) => timings.lead,
            (Key::Old, _) if estimate.members > 1 => timings.reopen + ELECTION,
            (Key::Old, _) if estimate.has_raft_tls => timings.lead,
            (Key::Old, _) => timings.reopen,
        };
        estimate.add(server, 0.0);
        if self.serves_clients() {
            estimate.end();
        }
    }

    fn serves_clients(&self) -> bool {
        self.key != Key::Temporary
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        match self.key {
            Key::Temporary => self.unseal_temporary_cluster(ctx, &armed).await?,
            Key::Old => self.unseal_restored_cluster(ctx, &armed).await?,
            Key::New => self.unseal_new_cluster(ctx, &armed).await?,
        }
        if self.serves_clients() {
            start_dependents(ctx, &armed).await?;
        }
        Ok(self.evidence(ctx).await?.into())
    }
}

impl Unseal {
    async fn unseal_temporary_cluster(&self, ctx: &Context, armed: &Armed) -> Result<()> {
        ensure!(
            !ctx.has_sent_data(),
            "the restore was sent: the temporary key is not used after that"
        );
        check_old_key_is_stashed(ctx).await?;
        if self.members != Members::Followers {
            keep_clients_out(ctx, armed).await;
        }
        let keys = current_keys(ctx).await?;
        start_and_unseal(ctx, &self.needed_members(ctx), &keys, armed).await
    }

    async fn unseal_restored_cluster(&self, ctx: &Context, armed: &Armed) -> Result<()> {
        check_copy_is_newest(ctx).await?;
        let restored: RestoredVoters = ctx.fact()?;
        let cluster_id = ctx.fact::<Source>()?.cluster_id;
        let keys = ctx.find_source_keys().await?;
        let needed = self.needed_members(ctx).into_iter();
        let (absent, present): (Vec<_>, Vec<_>) =
            needed.partition(|member| restored.absent.contains(member));
        // Behind closed Services, members that were unsealed by hand have ended no outage.
        let end = if open_services(ctx, armed).await? {
            Mark::OutageEnded
        } else {
            outage_end_mark(ctx, &present, Some(&cluster_id)).await?
        };
        let serve = async {
            let leader = ctx.await_active_member().await?;
            await_cluster_id(ctx, &leader, &cluster_id).await?;
            // The restore of a snapshot ends no outage: no client was served before.
            ctx.end_outage(end).await
        };
        if restored.sealed.len() > 1 {
            unseal_voters(ctx, &present, &keys, armed, serve).await?;
        } else {
            start_and_unseal(ctx, &present, &keys, armed).await?;
            serve.await?;
        }
        for member in &present {
            await_cluster_id(ctx, member, &cluster_id).await?;
        }
        for member in &absent {
            // It missed the restore and would vote with the temporary data. Two others serve, so it
            // is cleared and joins them again.
            let why = format!(
                "{member} missed the restore: moving its Raft files aside, so that it joins again"
            );
            ctx.note(Level::Warn, why);
            let label = format!("absent-{}", ctx.run);
            ctx.platform.restart_empty(member, &label, armed).await?;
            start_and_unseal(ctx, std::slice::from_ref(member), &keys, armed).await?;
            await_cluster_id(ctx, member, &cluster_id).await?;
        }
        Ok(())
    }

    async fn unseal_new_cluster(&self, ctx: &Context, armed: &Armed) -> Result<()> {
        let keys = current_keys(ctx).await?;
        let needed = self.needed_members(ctx);
        let end = outage_end_mark(ctx, &needed, None).await?;
        start_and_unseal(ctx, &needed, &keys, armed).await?;
        let leader = ctx.await_active_member().await?;
        // It must accept a token from this run's `init` or from the operator.
        let keys = current_keys(ctx).await?;
        ctx.node(&leader)?.lookup_self(&keys.token).await?;
        // The unseal of the first member ended the outage for those that follow.
        ctx.end_outage(end).await
    }
}

/// Unseals voters side by side, and runs `serve` as soon as a majority is unsealed.
///
/// A voter that hangs or fails does not keep clients waiting. Its error comes afterwards.
async fn unseal_voters(
    ctx: &Context,
    voters: &[String],
    keys: &Keys,
    armed: &Armed,
    serve: impl Future<Output = Result<()>>,
) -> Result<()> {
    let unseal = |voter| start_and_unseal(ctx, voter, keys, armed);
    let mut open: FuturesUnordered<_> = voters.chunks(1).map(unseal).collect();
    let mut missing = voters.len().min(ctx.platform.members().len() / 2 + 1);
    let mut result = Ok(());
    while missing > 0 {
        match open.next().await {
            Some(Ok(())) => missing -= 1,
            Some(failed) => result = result.and(failed),
            None => return result,
        }
    }
    let (served, others) = tokio::join!(serve, open.collect::<Vec<_>>());
    served.and(result).and(others.into_iter().collect())
}
