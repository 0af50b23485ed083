//! Restarts the members that do not run the release as it is configured.

use super::RollTo;
use super::prelude::*;
use super::support::return_point::{read_leading_version, renew_if_outdated};
use super::support::rolling::Pass;
use super::support::settings::has_change;
use super::support::voters::count_voters;
use crate::platform::SealStage;

/// See [`super::ActionSpec::RollMembers`].
pub struct RollMembers {
    pub to: RollTo,
}

impl RollMembers {
    /// Says what the cluster has once every member has restarted.
    fn describe_result(ctx: &Context) -> Result<String> {
        let CheckedCluster {
            request, voters, ..
        } = ctx.fact()?;
        let members = match ctx.platform.members().len() {
            own if own < voters => ctx.first()?,
            _ => count_voters(ctx.replicas),
        };
        let now = match request {
            Request::Version(version) => format!("OpenBao {version} on {members}"),
            Request::Seal(seal, _) if !seal.stanza.is_empty() => {
                format!("`{}` seal on {members}, unsealed without a key", seal.kind)
            }
            _ => format!("unseal shares on {members}"),
        };
        Ok(if voters == 1 {
            format!("{now}; clients waited for each restart")
        } else {
            now
        })
    }
}

#[async_trait]
impl Action for RollMembers {
    fn title(&self, _: &Context) -> String {
        match self.to {
            RollTo::Followers => "restart the followers, one at a time",
            RollTo::NewLeader => "restart the followers, one at a time, and let one of them lead",
            RollTo::All => "restart each outdated member, the leader last",
        }
        .to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        let mut calls = calls![
            "each outdated follower: restart, unseal, wait until it has the leader's Raft index"
        ];
        if self.to != RollTo::Followers {
            calls.push(
                "an outdated leader: PUT sys/step-down; a single voter restarts instead".to_owned(),
            );
        }
        Ok(calls)
    }

    /// The pass observes each member itself, and ends only when it finds none left.
    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let done = ctx
            .find::<RolledMembers>()
            .filter(|it| it.0 == ctx.step && it.1 == ctx.action_index);
        Ok(Observation::done_if(done.is_some(), "no member is left"))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let is_settled = !ctx.has_action("add-seal")
            || ctx
                .state
                .actions()
                .values()
                .any(|it| it.kind == "settle-seal");
        let stage = if is_settled {
            SealStage::Done
        } else {
            SealStage::Forward
        };
        let change = ctx.request()?.change_at(stage);
        ensure!(
            has_change(ctx, &change).await?,
            "something has changed the release back, and a member would restart with that: find out what, then roll back"
        );
        let pass = Pass::open(ctx, &format!("{stage:?}"), &change).await?;
        let mut restarted = Vec::new();
        if self.to == RollTo::All && ctx.find::<ReturnPoint>().is_some() {
            restarted = pass.run(RollTo::Followers, &armed).await?;
            if let Some(rewind) = renew_if_outdated(ctx).await? {
                return Ok(rewind);
            }
        }
        restarted.extend(pass.run(self.to, &armed).await?);
        let summary = match restarted.join(", ") {
            none if none.is_empty() => "no member had to restart".to_owned(),
            names => format!("restarted: {names}"),
        };
        let evidence =
            Evidence::new(summary).with(&RolledMembers(ctx.step.clone(), ctx.action_index));
        if self.to != RollTo::All {
            return Ok(evidence.into());
        }
        if let Some(version) = &change.version
            && ctx.find::<ReturnPoint>().is_some()
            && read_leading_version(ctx).await? == *version
        {
            let why = "a rollback now restores the snapshot, and loses later writes";
            ctx.note(
                Level::Warn,
                format!("the point of no return is passed: OpenBao {version} leads, and {why}"),
            );
        }
        Ok(evidence
            .with(&Achievement(Self::describe_result(ctx)?))
            .into())
    }
}
