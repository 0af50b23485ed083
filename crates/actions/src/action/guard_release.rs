//! Lets the platform refuse a deployment that would undo the move to Raft, or end the quorum.
//!
//! It is in no runbook, so that recorded runbooks and those of users get it too. A failure is a manual
//! step, because the servers are as they should be.

use super::prelude::*;

/// The action after each run that sets the storage or the number of members, and after its rollback.
pub struct GuardRelease;

impl GuardRelease {
    /// True if the platform has such a guard, and the release is on Raft.
    pub async fn is_needed(ctx: &Context) -> bool {
        let is_on_raft = |it: baoctl_platform::Release| it.storage == StorageKind::Raft;
        ctx.platform.deployments().is_some() && ctx.platform.release().await.is_ok_and(is_on_raft)
    }
}

async fn place(ctx: &Context, armed: &Armed) -> Result<Remark> {
    let Some(platform) = ctx.platform.deployments() else {
        bail!("this platform has no guard");
    };
    Ok(match platform.place_guard(armed).await {
        Ok(()) => "Kubernetes refuses another storage, and fewer members than the quorum".into(),
        Err(error) if error.is_transient() => return Err(error.into()),
        Err(error) => Remark::task(format!("Kubernetes still accepts the old values: {error}")),
    })
}

fn evidence(guard: &ReleaseGuard) -> Evidence {
    Evidence::new(&guard.0.text).with(guard)
}

#[async_trait]
impl Action for GuardRelease {
    fn title(&self, _: &Context) -> String {
        "guard the release against its old values".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        self.describe_undo(ctx)
    }

    fn describe_consequences(&self, ctx: &Context) -> Vec<String> {
        calls![if ctx.platform.deployments().is_some() =>
            "an admission policy then refuses the old values: `baoctl docs guard`"
        ]
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        Ok(Observation::of_fact(ctx, evidence))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        Ok(evidence(&ReleaseGuard(place(ctx, &armed).await?)).into())
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "label the ConfigMap and the StatefulSet with baoctl/guard",
            "apply the ValidatingAdmissionPolicy baoctl-guard and its binding",
            "try a change of the storage as a dry run",
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        place(ctx, &armed).await
    }
}
