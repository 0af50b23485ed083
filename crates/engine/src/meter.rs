//! Turns the progress of an action into events.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use baoctl_core::event::{Event, Observer};
use baoctl_core::model::{Meter, Unit};

/// The shortest time between two events of a count: often enough for a moving bar.
const INTERVAL: Duration = Duration::from_millis(100);
/// Time in which a wait that still lasts is named again.
const REPEAT: Duration = Duration::from_secs(1);

/// The waits of an action. Those that run side by side must not take turns on the screen.
#[derive(Default)]
struct Waits {
    shown: String,
    /// When each recent one was last named.
    named_at: HashMap<String, Instant>,
}

impl Waits {
    /// Records a wait, and returns true if it replaces the one that is shown.
    fn record(&mut self, what: &str) -> bool {
        self.named_at.retain(|_, at| at.elapsed() < REPEAT);
        let is_known = self
            .named_at
            .insert(what.to_owned(), Instant::now())
            .is_some();
        if self.shown == what || is_known && self.named_at.contains_key(&self.shown) {
            return false;
        }
        what.clone_into(&mut self.shown);
        true
    }
}

#[derive(Default)]
struct Count {
    done: u64,
    total: Option<u64>,
    shown_at: Option<Instant>,
}

/// Reports the progress of one action.
pub struct ActionMeter {
    step: String,
    action: String,
    observer: Arc<dyn Observer>,
    counts: Mutex<HashMap<Unit, Count>>,
    waits: Mutex<Waits>,
}

impl ActionMeter {
    /// Creates the meter of an action.
    pub fn new(step: &str, action: &str, observer: Arc<dyn Observer>) -> Self {
        Self {
            step: step.to_owned(),
            action: action.to_owned(),
            observer,
            counts: Mutex::default(),
            waits: Mutex::default(),
        }
    }

    fn update(&self, unit: Unit, change: impl FnOnce(&mut Count)) {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        let count = counts.entry(unit).or_default();
        change(count);
        let (done, total) = (count.done, count.total);
        if total != Some(done) && count.shown_at.is_some_and(|it| it.elapsed() < INTERVAL) {
            return;
        }
        count.shown_at = Some(Instant::now());
        drop(counts);
        self.observer.observe(&Event::Progress {
            step: self.step.clone(),
            action: self.action.clone(),
            unit,
            done,
            total,
        });
    }
}

impl Meter for ActionMeter {
    /// Starts a new count: one action may copy, then convert.
    fn total(&self, unit: Unit, total: u64) {
        let fresh = Count {
            total: Some(total),
            ..Count::default()
        };
        self.update(unit, |count| *count = fresh);
    }

    fn advance(&self, unit: Unit, more: u64) {
        self.update(unit, |count| count.done += more);
    }

    fn waiting(&self, what: &str) {
        let mut waits = self.waits.lock().unwrap_or_else(PoisonError::into_inner);
        if waits.record(what) {
            drop(waits);
            self.observer.observe(&Event::Waiting {
                step: self.step.clone(),
                action: self.action.clone(),
                what: what.to_owned(),
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;
    use baoctl_core::model::{name_wait, show_waits};

    #[derive(Default)]
    struct Shown(Mutex<Vec<String>>);

    impl Observer for Shown {
        fn observe(&self, event: &Event) {
            if let Event::Waiting { what, .. } = event {
                self.0.lock().unwrap().push(what.clone());
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn waits_side_by_side_are_shown_once_and_the_last_one_stays() {
        let shown = Arc::new(Shown::default());
        let meter = ActionMeter::new("step", "action", shown.clone());
        for round in 0..40 {
            meter.waiting("slow");
            if round < 20 {
                meter.waiting("quick");
            }
            sleep(INTERVAL).await;
        }
        assert_eq!(*shown.0.lock().unwrap(), ["slow", "quick", "slow"]);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_long_wait_of_a_platform_is_shown() {
        let shown = Arc::new(Shown::default());
        let meter = Arc::new(ActionMeter::new("step", "action", shown.clone()));
        let action = async {
            name_wait("short".to_owned(), sleep(INTERVAL)).await;
            name_wait("long".to_owned(), sleep(Duration::from_secs(2))).await;
        };
        show_waits(meter, action).await;
        assert_eq!(*shown.0.lock().unwrap(), ["long"]);
    }
}
