//! Runs blocking work and reports its progress to a meter of the calling task.

use tokio::sync::mpsc::{Sender, channel};

use baoctl_core::model::{Meter, Unit};
use baoctl_platform::{Result, refused};

/// The meter of the blocking side.
///
/// It passes on finished units only. Work on files reports nothing else.
pub(super) struct Relay(Sender<(Unit, u64)>);

impl Relay {
    /// True if the caller no longer waits, so that the work should end.
    pub fn is_cancelled(&self) -> bool {
        self.0.is_closed()
    }
}

impl Meter for Relay {
    fn advance(&self, unit: Unit, more: u64) {
        // Fails only if the caller no longer waits.
        let _ = self.0.blocking_send((unit, more));
    }

    fn total(&self, _: Unit, _: u64) {}
    fn waiting(&self, _: &str) {}
}

/// Runs `work` on a blocking thread. Dropping the future cancels it.
pub(super) async fn blocking<T: Send + 'static>(
    meter: &dyn Meter,
    work: impl FnOnce(&Relay) -> Result<T> + Send + 'static,
) -> Result<T> {
    let (sender, mut progress) = channel(1024);
    let running = baoctl_core::model::spawn_blocking(move || work(&Relay(sender)));
    while let Some((unit, more)) = progress.recv().await {
        meter.advance(unit, more);
    }
    let done = running.await;
    done.map_err(|error| refused!("a background task failed: {error}"))?
}

#[cfg(test)]
pub(super) fn test_relay() -> (Relay, impl Sized) {
    let (sender, progress) = channel(1024);
    (Relay(sender), progress)
}
