//! Calls that many actions and checks make on the members of the release.

mod store_place;

use super::{Context, Result};
use baoctl_bao::SealStatus;
use baoctl_core::journal::Armed;

impl Context {
    /// True if the member answers with a status that is `wanted`.
    pub async fn reports(&self, member: &str, wanted: fn(&SealStatus) -> bool) -> Result<bool> {
        let status = self.node(member)?.seal_status().await;
        Ok(status.as_ref().is_ok_and(wanted))
    }

    /// Returns the running members that answer with a status that is `wanted`.
    pub async fn find_members(&self, wanted: fn(&SealStatus) -> bool) -> Result<Vec<String>> {
        let mut found = Vec::new();
        for member in self.running().await? {
            if self.reports(&member, wanted).await? {
                found.push(member);
            }
        }
        Ok(found)
    }

    /// Returns the last lines of a member's log; none if it cannot be read.
    pub async fn read_log(&self, member: &str, lines: usize) -> Vec<String> {
        let log = self.platform.log_tail(member, lines).await;
        log.unwrap_or_default()
    }

    /// Stops all members, from the first to the last.
    pub async fn stop_members(&self, armed: &Armed) -> Result<()> {
        for member in self.platform.members() {
            self.platform.stop_server(&member, armed).await?;
        }
        Ok(())
    }
}
