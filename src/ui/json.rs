//! One JSON object per line, for programs.

use super::sink::{Clock, Sink};
use super::text::escape_controls;
use baoctl_core::event::{Event, Observer, TimedEvent};

/// Writes each event as `{"version":1,"time":"…","event":"…", …}` and flushes.
pub struct Json {
    out: Sink,
    clock: Clock,
}

impl Json {
    /// Writes to `out`, with times from `clock`.
    #[must_use]
    pub fn new(out: Sink, clock: Clock) -> Self {
        Self { out, clock }
    }
}

impl Observer for Json {
    fn observe(&self, event: &Event) {
        let line = TimedEvent::new((self.clock)(), event).to_line();
        self.out.write_line(&escape_controls(&line));
    }
}
