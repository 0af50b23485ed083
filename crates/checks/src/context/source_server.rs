//! The state of the source's server: the one answer to whether it serves clients.

use std::time::Duration;

use super::{Context, Error, Readiness, Result};
use baoctl_bao::SealStatus;
use baoctl_platform::Platform;

/// The last words of OpenBao 2.7 and later when they are configured for file storage.
pub const NO_FILE_STORAGE: &str = "unknown storage type file";
/// Lines of the log in which they are searched.
const LOG_LINES: usize = 20;
/// Time for a server that runs to answer.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);

/// The state of the source's server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SourceServer {
    /// It serves clients.
    Serving(SealStatus),
    /// It runs, and is sealed or not initialised.
    Sealed(SealStatus),
    /// It does not run.
    Stopped,
}

/// Observes the source's server.
pub async fn observe_source_server(ctx: &Context) -> Result<SourceServer> {
    let first = ctx.first()?;
    let observe = async || {
        if ctx.platform.instance(&first).await?.is_none() {
            return Ok(Readiness::Ready(SourceServer::Stopped));
        }
        let status = ctx.node(&first)?.seal_status().await?;
        Ok(Readiness::Ready(if status.sealed {
            SourceServer::Sealed(status)
        } else {
            SourceServer::Serving(status)
        }))
    };
    let (what, pause) = (format!("{first} to answer"), Duration::from_millis(500));
    match ctx.wait_for(&what, ANSWER_LIMIT, pause, observe).await {
        // A service that restarts it again and again runs whenever it is observed.
        Err(Error::Stuck { .. }) if lacks_file_storage(ctx.platform.as_ref(), &first).await => {
            Ok(SourceServer::Stopped)
        }
        observed => observed,
    }
}

/// True if the member's server ended because its version has no file storage.
pub async fn lacks_file_storage(platform: &dyn Platform, member: &str) -> bool {
    let log = platform.log_tail(member, LOG_LINES).await;
    let mut lines = log.unwrap_or_default().into_iter();
    lines.any(|line| line.contains(NO_FILE_STORAGE))
}
