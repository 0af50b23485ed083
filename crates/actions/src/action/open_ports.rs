//! Lets the members reach each other, and tests that between their nodes.
//!
//! A follower that reaches no leader never joins. That would show in the outage only.

use std::collections::BTreeMap;

use tokio::sync::oneshot;

use super::prelude::*;
use super::support::target_trial::{TRIAL_CALLS, add_trial, serves_first, try_target};

/// See [`super::ActionSpec::OpenPorts`].
pub struct OpenPorts {
    /// True for [`super::ActionSpec::OpenPortsInRescue`].
    pub is_late: bool,
}

impl OpenPorts {
    /// Says why this run has nothing to do at this place.
    fn explain_idle(&self, ctx: &Context) -> Option<&'static str> {
        if !ctx.platform.has_network() {
            return Some("members on this machine have no network between them");
        }
        match (self.is_late, serves_first(ctx)) {
            (false, true) => Some("clients are down: the first member starts before that"),
            (true, false) => Some("that was done before the outage"),
            _ => None,
        }
    }
}

#[async_trait]
impl Action for OpenPorts {
    fn title(&self, _: &Context) -> String {
        let when = if self.is_late { "in a rescue, " } else { "" };
        format!("{when}open the ports between the members, and test them between their nodes")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        if self.explain_idle(ctx).is_some() {
            return Ok(Vec::new());
        }
        let closed = ctx.platform.closed_ports().await?;
        let open = |it| format!("add a NetworkPolicy that opens the ports: {it}");
        let mut calls: Vec<_> = closed.iter().map(open).collect();
        let test = "each member's node: run a test pod, connect it with the others on both ports, delete it";
        calls.extend([test, TRIAL_CALLS].map(str::to_owned));
        Ok(calls)
    }

    /// Done if the ports are open, and the nodes that the members will run on are tested.
    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if let Some(why) = self.explain_idle(ctx) {
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        let placed = placed_followers(ctx);
        let is_tested = |it: &TestedNodes| {
            it.nodes.is_empty() || placed.values().all(|node| it.nodes.contains(node))
        };
        let tested = ctx.find::<TestedNodes>().filter(is_tested);
        if tested.is_none() || !ctx.platform.closed_ports().await?.is_empty() {
            return Ok(Observation::Pending);
        }
        Ok(Observation::from_evidence(tested.as_ref().map(evidence)))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        if let Some(policy) = ctx.platform.open_ports(ctx.run, &armed).await? {
            ctx.note(
                Level::Info,
                format!("added NetworkPolicy {policy}, which opens the ports between the members. `baoctl cleanup` removes it once your own policies do"),
            );
        }
        let placed = placed_followers(ctx);
        ctx.meter
            .waiting("test pods on the members' nodes to reach each other");
        let (send, receive) = oneshot::channel();
        let test = async {
            let nodes = ctx.platform.test_connections(&placed, &armed).await?;
            // Fails if the trial has ended.
            let _ = send.send(nodes.clone());
            Ok::<_, Error>(TestedNodes { nodes })
        };
        let nodes = Box::pin(async { receive.await.unwrap_or_default() });
        // A closed port fails both, and only the test names it.
        let both = tokio::try_join!(test, async { Ok(try_target(ctx, nodes, &armed).await) });
        let tested = both.and_then(|(tested, tried)| Ok(add_trial(evidence(&tested), tried?)));
        if tested.as_ref().is_err_and(|it| !it.is_transient()) {
            // The run may end here for good: nothing of it stays.
            ctx.platform.close_ports(ctx.run, &armed).await?;
        }
        Ok(tested?.into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(calls![if ctx.platform.has_network() =>
            "delete the test pods, and the NetworkPolicy if the run added one"
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        ctx.platform.close_ports(ctx.run, &armed).await?;
        Ok("the network policies are as before the run".into())
    }
}

/// Returns the nodes of the followers, as far as they are known.
fn placed_followers(ctx: &Context) -> BTreeMap<String, String> {
    ctx.find::<FollowerNodes>().unwrap_or_default().nodes
}

fn evidence(tested: &TestedNodes) -> Evidence {
    let summary = if tested.nodes.is_empty() {
        "not tested: the members use the network of their nodes".to_owned()
    } else {
        format!("these nodes reach each other: {}", tested.nodes.join(", "))
    };
    Evidence::new(summary).with(tested)
}
