//! Measures the parts of an action for the estimate of an outage.

use tokio::time::Instant;

/// Measures consecutive parts of an action.
pub struct Stopwatch(Instant);

impl Stopwatch {
    /// Starts the first part.
    pub fn start() -> Self {
        Self(Instant::now())
    }

    /// Returns the seconds of the part that ends here, and starts the next one.
    pub fn lap(&mut self) -> f64 {
        let seconds = self.0.elapsed().as_secs_f64();
        self.0 = Instant::now();
        seconds
    }
}
