//! Progress reports of long operations.

use std::sync::Arc;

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
