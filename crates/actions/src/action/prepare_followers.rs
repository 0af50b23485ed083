//! Binds the volumes and pulls the image of each follower where it will run.
//!
//! Both take longer than the rest of an outage, so they happen while clients are still served. A
//! follower that fits on no node is found before the outage, too.

use std::collections::BTreeMap;

use futures_util::future::join_all;

use super::prelude::*;
use super::support::cluster::check_no_raft_files;
use super::support::target_trial::serves_first;

/// See [`super::ActionSpec::PrepareFollowers`].
pub struct PrepareFollowers;

#[async_trait]
impl Action for PrepareFollowers {
    fn title(&self, _: &Context) -> String {
        "bind the volumes and pull the image of each follower".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(
            calls![if ctx.platform.has_controller() && !serves_first(ctx) =>
                "each follower: create its PVCs if they are absent",
                "each follower: run a helper pod with them and the server's image on the node where it \
                 would run; inspect its volume; delete the pod",
            ],
        )
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if !ctx.platform.has_controller() {
            let why = "members on this machine need neither volumes nor an image";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        if serves_first(ctx) {
            let why = "clients are down: the first member starts before the others";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        Ok(Observation::of_fact(ctx, evidence))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let followers = ctx.followers();
        ctx.meter
            .waiting(&format!("nodes for {}", followers.join(", ")));
        let prepare = async |member: &String| {
            if ctx.platform.instance(member).await?.is_some() {
                return Ok(None);
            }
            ctx.platform.prepare_follower(member, &armed).await
        };
        let placed = join_all(followers.iter().map(prepare)).await;
        let (mut nodes, mut attach) = (BTreeMap::new(), Vec::new());
        for (member, node) in followers.into_iter().zip(placed) {
            if let Some(node) = node? {
                attach.extend(ctx.platform.measure_attach(&member).await?);
                nodes.insert(member, node);
            }
        }
        // That ends the helper pods, so a failure cancels no other.
        let inspected = join_all(nodes.keys().map(|it| check_no_raft_files(ctx, it))).await;
        inspected.into_iter().collect::<Result<()>>()?;
        let mut evidence = evidence(&FollowerNodes { nodes });
        // The least has the least of an image's pull. Only a temporary cluster starts its followers
        // during the outage, unless that is in another release.
        let is_in_outage = ctx.has_action("restore") && !ctx.origin().is_other_release();
        let least = attach.into_iter().reduce(f64::min);
        if let Some(seconds) = least.filter(|it| *it > 0.0 && is_in_outage) {
            let message = format!(
                "a follower's volumes take about {seconds:.0}s to attach: each follower that starts during the \
                 outage adds that. With the default runbook, none does"
            );
            ctx.note(Level::Info, message);
            evidence = evidence.with(&AttachTime { seconds });
        }
        Ok(evidence.into())
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls!["delete the helper pods; the followers' PVCs stay"])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        ctx.platform.remove_leftovers(&armed).await?;
        Ok("no helper pod is left; the followers' PVCs stay".into())
    }
}

fn evidence(prepared: &FollowerNodes) -> Evidence {
    let describe = |(member, node)| format!("{member} on {node}");
    let each: Vec<String> = prepared.nodes.iter().map(describe).collect();
    let summary = if each.is_empty() {
        "no follower was prepared".to_owned()
    } else {
        format!("{}: volumes bound, image pulled", each.join(", "))
    };
    Evidence::new(summary).with(prepared)
}
