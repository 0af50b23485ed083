//! Writers that ignore write errors, and the clock.

use std::io::Write;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use jiff::Timestamp;

/// A shared writer that ignores write errors.
///
/// A closed pipe must not end a migration half-way.
#[derive(Clone)]
pub struct Sink(Arc<Mutex<Box<dyn Write + Send>>>);

impl Sink {
    /// Writes to `writer`.
    pub fn new(writer: impl Write + Send + 'static) -> Self {
        Self(Arc::new(Mutex::new(Box::new(writer))))
    }

    /// Writes to the process' standard output.
    #[must_use]
    pub fn stdout() -> Self {
        Self::new(std::io::stdout())
    }

    /// Writes to the process' standard error.
    #[must_use]
    pub fn stderr() -> Self {
        Self::new(std::io::stderr())
    }

    /// Writes text and flushes.
    pub fn write(&self, text: &str) {
        let mut writer = lock(&self.0);
        if writer.write_all(text.as_bytes()).is_ok() {
            drop(writer.flush());
        }
    }

    /// Writes a line and flushes.
    pub fn write_line(&self, text: &str) {
        self.write(&format!("{text}\n"));
    }
}

impl std::fmt::Debug for Sink {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Sink")
    }
}

/// Locks a part of the output, also after a panic of another thread.
pub(crate) fn lock<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    value.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the time; tests replace it.
pub type Clock = Arc<dyn Fn() -> Timestamp + Send + Sync>;

/// The system's clock.
#[must_use]
pub fn system_clock() -> Clock {
    Arc::new(Timestamp::now)
}

/// Formats a time as `HH:MM:SS` in UTC.
pub(crate) fn format_time(at: Timestamp) -> String {
    at.strftime("%H:%M:%S").to_string()
}

/// Formats a time as `YYYY-MM-DD HH:MM:SS UTC`.
pub(crate) fn format_date_time(at: Timestamp) -> String {
    at.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}

/// Returns the seconds between two times, 0 when the clock was set back.
pub(super) fn seconds_between(from: Timestamp, to: Timestamp) -> f64 {
    to.duration_since(from).as_secs_f64().max(0.0)
}
