//! Progress reports of long operations.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

/// A unit of progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Unit {
    /// Bytes read, written or sent.
    Bytes,
    /// Storage entries.
    Entries,
}

/// Receives the progress of one long operation. Calls are cheap and may come from any thread.
pub trait Meter: Send + Sync {
    /// Sets or corrects the total.
    fn total(&self, unit: Unit, total: u64);
    /// Adds `more` finished units.
    fn advance(&self, unit: Unit, more: u64);
    /// Names what the operation waits for, for example `2 of 3 voters`.
    fn waiting(&self, what: &str);
}

/// A meter that ignores everything.
#[derive(Debug, Clone, Copy, Default)]
pub struct SilentMeter;

impl Meter for SilentMeter {
    fn total(&self, _: Unit, _: u64) {}
    fn advance(&self, _: Unit, _: u64) {}
    fn waiting(&self, _: &str) {}
}

/// A meter that several threads share.
pub type SharedMeter = Arc<dyn Meter>;

/// A shorter wait is not worth a line.
const SHORT_WAIT: Duration = Duration::from_secs(1);

tokio::task_local! {
    /// The meter of the running action. Any call of a platform may wait, and few take a meter.
    static RUNNING: SharedMeter;
}

/// Runs an action, and tells its meter of each [`name_wait`] in it.
pub async fn show_waits<T>(meter: SharedMeter, action: impl Future<Output = T>) -> T {
    RUNNING.scope(meter, action).await
}

/// Names what the running action waits for, unless the wait is short.
pub async fn name_wait<T>(what: String, wait: impl Future<Output = T>) -> T {
    // Commands that run no action have no meter.
    let tell = || RUNNING.try_with(|it| it.waiting(&what)).unwrap_or_default();
    tell_of_long_wait(tell, wait).await
}

/// Calls `tell` once, unless the wait is short.
pub async fn tell_of_long_wait<T>(tell: impl FnOnce(), wait: impl Future<Output = T>) -> T {
    let mut wait = pin!(wait);
    if let Ok(result) = tokio::time::timeout(SHORT_WAIT, &mut wait).await {
        return result;
    }
    tell();
    wait.await
}
