//! The end of an outage: a server is active, and the addresses of clients lead to it.

use std::time::Duration;

use itertools::Itertools;
use tokio::time::{sleep, timeout};

use super::{Context, Result, UsedAddresses, ensure};
use baoctl_core::event::Level;
use baoctl_core::journal::Mark;
use baoctl_platform::AddressRole;

/// Time for a readiness probe and the leader's label to follow an unseal.
const ENDPOINT_LIMIT: Duration = Duration::from_secs(15);

impl Context {
    /// Records the end of the outage with this mark, if the action began in one.
    pub async fn end_outage(&self, end: Mark) -> Result<()> {
        if !self.state.is_in_outage() {
            return Ok(());
        }
        // A rollback starts the source also after an undo has failed.
        if self.state.is_rolling_back() && !self.origin().is_apart() {
            let closed = self.list_closed_services().await?.join(", ");
            ensure!(
                closed.is_empty(),
                "the server is active, but these Services are still closed: {closed}. Remove \
                 `baoctl/closed` from their selectors, or roll back again"
            );
        }
        self.await_endpoints().await;
        self.mark(end).await
    }

    /// Waits until each address in use has an endpoint, and warns if one gets none.
    pub async fn await_endpoints(&self) {
        if !self.platform.has_network() {
            return;
        }
        let used: UsedAddresses = self.find().unwrap_or_default();
        let mut last = "the Services cannot be read".to_owned();
        let wait = async {
            loop {
                if let Ok(mut all) = self.platform.list_addresses().await {
                    all.retain(|it| matches!(it.role, AddressRole::Cluster | AddressRole::Leader));
                    all.retain(|it| used.0.contains(&it.name));
                    all.retain(|it| it.endpoints.is_empty());
                    if all.is_empty() {
                        return;
                    }
                    last = format!(
                        "no pod is behind {}",
                        all.iter().map(|it| &it.name).join(", ")
                    );
                }
                self.meter
                    .waiting(&format!("clients to reach the server: {last}"));
                sleep(Duration::from_millis(100)).await;
            }
        };
        if timeout(ENDPOINT_LIMIT, wait).await.is_err() {
            self.note(Level::Warn, format!("clients may still be down: {last}"));
        }
    }

    /// Lists the Services that are closed because of the temporary cluster.
    pub async fn list_closed_services(&self) -> Result<Vec<String>> {
        if !self.has_action("restore") || self.find_action("switch-to-raft").is_none() {
            return Ok(Vec::new());
        }
        Ok(self.platform.closed_services().await?)
    }
}
