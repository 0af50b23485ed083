//! Turns the progress of an action into events.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use baoctl_core::event::{Event, Observer};
use baoctl_core::model::{Meter, Unit};

/// The shortest time between two events of a count: often enough for a moving bar.
const INTERVAL: Duration = Duration::from_millis(100);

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
    waiting: Mutex<String>,
}

impl ActionMeter {
    /// Creates the meter of an action.
    pub fn new(step: &str, action: &str, observer: Arc<dyn Observer>) -> Self {
        Self {
            step: step.to_owned(),
            action: action.to_owned(),
            observer,
            counts: Mutex::default(),
            waiting: Mutex::default(),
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
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        if *waiting != what {
            what.clone_into(&mut waiting);
            drop(waiting);
            self.observer.observe(&Event::Waiting {
                step: self.step.clone(),
                action: self.action.clone(),
                what: what.to_owned(),
            });
        }
    }
}
