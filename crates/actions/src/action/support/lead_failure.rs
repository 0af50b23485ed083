//! Ends the wait for a leader if a server keeps failing to become one, with the line of its log.

use std::sync::OnceLock;

use tokio::time::{Instant, sleep};

use crate::action::prelude::*;

/// Lines of a log that cover a try to lead.
pub const LOG_LINES: usize = 200;
/// Time without a leader after which the logs are read. It covers an election.
const PATIENCE: Duration = Duration::from_secs(5);
/// Each read of a log is a call of the platform.
const PAUSE: Duration = Duration::from_millis(500);
/// The server's words when it has won an election and cannot become active. Source: `vault/ha.go`.
const FAILS_TO_LEAD: [&str; 4] = [
    "post-unseal setup failed",
    "cluster setup failed",
    "seal migration error",
    "error performing key upgrades",
];
/// A standby fails so on data without a table that only a leader may write. It can still lead.
const OF_STANDBY: &str = "read-only post-unseal";

/// Returns the last line of a log in which a server says why it cannot lead.
pub fn find_failure_to_lead(log: &[String]) -> Option<&str> {
    let mut lines = log
        .iter()
        .map(|it| it.trim())
        .filter(|it| !it.contains(OF_STANDBY));
    lines.rfind(|line| FAILS_TO_LEAD.iter().any(|it| line.contains(it)))
}

/// One wait for a leader.
pub struct LeadWatch {
    began: Instant,
    /// The failure that the logs had at the first read. It may be an old one.
    first_failure: OnceLock<Option<String>>,
}

impl LeadWatch {
    pub fn start() -> Self {
        Self {
            began: Instant::now(),
            first_failure: OnceLock::new(),
        }
    }

    /// Judges a moment in which `what` has not happened. `failure` reads the logs, if it is time for that.
    pub async fn judge<T>(
        &self,
        what: &str,
        seen: String,
        failure: impl Future<Output = Option<String>>,
    ) -> Result<Readiness<T>> {
        if self.began.elapsed() < PATIENCE {
            return Ok(Readiness::NotYet(seen));
        }
        sleep(PAUSE).await;
        let failure = failure.await;
        let is_new = *self.first_failure.get_or_init(|| failure.clone()) != failure;
        match failure {
            Some(last) if is_new => {
                let (what, after) = (what.to_owned(), self.began.elapsed());
                Err(Error::Stuck { what, last, after })
            }
            failure => Ok(Readiness::NotYet(failure.unwrap_or(seen))),
        }
    }
}
