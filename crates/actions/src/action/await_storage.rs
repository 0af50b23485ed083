//! Waits until every running member reports the expected storage.

use super::prelude::*;
use super::support::cluster::{check_no_raft_files, start_members};

/// See [`super::ActionSpec::AwaitStorage`].
pub struct AwaitStorage {
    /// The expected storage.
    pub storage: StorageKind,
}

impl AwaitStorage {
    /// Restarts uninitialised servers that still run on other storage.
    ///
    /// They take the new configuration only with a new process, and have no data to lose. Raft
    /// files that such a server never opened are not its own: see [`check_no_raft_files`].
    async fn restart_empty_members(&self, ctx: &Context, armed: &Armed) -> Result<()> {
        for member in ctx.running().await? {
            let status = ctx.node(&member)?.seal_status().await?;
            if status.storage_type == self.storage.name() || status.initialized {
                continue;
            }
            if self.storage == StorageKind::Raft {
                check_no_raft_files(ctx, &member).await?;
            }
            let found = &status.storage_type;
            let why = format!("{member} is empty and runs on {found} storage: restarting it");
            ctx.note(Level::Info, why);
            ctx.platform.restart_server(&member, armed).await?;
        }
        Ok(())
    }

    async fn observe_storage(&self, ctx: &Context) -> Result<Readiness<Evidence>> {
        let members = ctx.running().await?;
        for member in &members {
            let found = ctx.node(member)?.seal_status().await?.storage_type;
            if found != self.storage.name() {
                return Ok(Readiness::NotYet(format!("{member} reports {found}")));
            }
        }
        // The other members may wait for the first one.
        let first = ctx.first()?;
        if !members.contains(&first) {
            return Ok(Readiness::NotYet(format!("{first} is down")));
        }
        let summary = format!("{} on {}", members.join(", "), self.storage.name());
        Ok(Readiness::Ready(Evidence::new(summary)))
    }
}

#[async_trait]
impl Action for AwaitStorage {
    fn title(&self, _: &Context) -> String {
        let storage = self.storage.name();
        format!("wait until every member reports {storage} storage")
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "each member: start if it is down, or empty on other storage; GET sys/seal-status"
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        Observation::from_readiness(self.observe_storage(ctx).await)
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let release = ctx.platform.release().await?;
        let is_switched = release.storage == self.storage;
        if is_switched {
            let mut members = ctx.platform.members();
            members.truncate(release.replicas as usize);
            start_members(ctx, &members, &armed).await?;
        }
        let what = format!("every member to report {} storage", self.storage.name());
        let observe = async || {
            if is_switched {
                self.restart_empty_members(ctx, &armed).await?;
            }
            self.observe_storage(ctx).await
        };
        let (limit, pause) = (Duration::from_mins(5), Duration::from_millis(200));
        Ok(ctx.wait_for(&what, limit, pause, observe).await?.into())
    }
}
