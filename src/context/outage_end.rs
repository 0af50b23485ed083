//! The end of an outage: a server is active, and the addresses of clients lead to it.

use super::{Context, Result, ensure};
use crate::journal::Mark;

impl Context {
    /// Records the end of the outage with this mark, if the action began in one.
    pub(crate) async fn end_outage(&self, end: Mark) -> Result<()> {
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
        self.mark(end).await
    }

    /// Lists the Services that are closed because of the temporary cluster.
    pub(crate) async fn list_closed_services(&self) -> Result<Vec<String>> {
        if !self.has_action("restore") || self.find_action("switch-to-raft").is_none() {
            return Ok(Vec::new());
        }
        Ok(self.platform.closed_services().await?)
    }
}
