//! Compares every entry of a new member with the cluster that it joined.

use std::collections::BTreeMap;

use super::prelude::*;
use super::support::parity::replication::{LeaderStore, StoreDigests, check_replication};
use super::support::voters::advance_index;

/// See [`super::ActionSpec::CompareMembers`].
pub struct CompareMembers;

#[async_trait]
impl Action for CompareMembers {
    fn applies(&self, ctx: &Context) -> bool {
        !ctx.is_repair() || ctx.inputs.cluster_address.is_some()
    }

    fn title(&self, _: &Context) -> String {
        "compare every entry of this server with the cluster".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        if !self.applies(ctx) {
            return Ok(Vec::new());
        }
        let (first, at) = (ctx.first()?, &ctx.cluster()?.api);
        Ok(calls![
            "{at}: PUT sys/wrapping/wrap, valid for one second",
            "{at} and {first}: GET sys/storage/raft/snapshot",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if !self.applies(ctx) {
            return Ok(Observation::NotApplicable(
                "no other machine is named".to_owned(),
            ));
        }
        Ok(Observation::of_fact(ctx, evidence))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let (first, token) = (ctx.first()?, ctx.find_source_keys().await?.token);
        let (node, cluster) = (ctx.node(&first)?, ctx.connect_joined_cluster()?);
        advance_index(&cluster, &token, &armed).await?;
        let before = StoreDigests::read(ctx, &cluster, &token).await?;
        let own = match StoreDigests::read_follower(ctx, &cluster, node.as_ref(), &token).await? {
            Some(own) => own,
            None => StoreDigests::copy(ctx, &first).await?,
        };
        let next = "The cluster is not affected: roll this member back and let it join again";
        let (leader, follower) = (LeaderStore::new(&cluster, &before), (node.as_ref(), &own));
        let counts = check_replication(ctx, &leader, follower, &token, next, &armed).await?;
        let entries = counts.identical + counts.written;
        let by_voter = BTreeMap::from([(first, counts)]);
        Ok(evidence(&EntryComparison { by_voter, entries }).into())
    }
}

fn evidence(compared: &EntryComparison) -> Evidence {
    let written = compared.by_voter.values().map(|counts| counts.written);
    Evidence::new(format!(
        "{} entries: none missing, none different; {} changed while they were compared",
        compared.entries,
        written.sum::<u64>()
    ))
    .with(compared)
}
