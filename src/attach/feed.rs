//! The events of a run, kept for terminals that attach later or read slowly.

use std::collections::HashMap;
use std::sync::{Arc, Condvar, Mutex, PoisonError};

use jiff::{SignedDuration, Timestamp};

use crate::ui::lock;
use baoctl_core::event::{Event, TimedEvent};
use baoctl_core::model::Unit;

/// Least time between two progress events of one action and unit.
///
/// A copy of two hours then keeps 3 MB of events.
const PROGRESS_INTERVAL: SignedDuration = SignedDuration::from_millis(500);

/// The events so far. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Feed(Arc<(Mutex<Events>, Condvar)>);

#[derive(Default)]
struct Events {
    list: Vec<Arc<TimedEvent>>,
    progress: HashMap<(String, String, Unit), Timestamp>,
    is_closed: bool,
}

impl Feed {
    /// Adds an event with its time. Returns `None` if it is left out: progress is thinned out.
    pub(super) fn push(&self, event: &Event) -> Option<Arc<TimedEvent>> {
        let mut events = lock(&self.0.0);
        let time = Timestamp::now();
        if !events.is_due(event, time) {
            return None;
        }
        let event = Arc::new(TimedEvent::new(time, event));
        events.list.push(event.clone());
        self.0.1.notify_all();
        Some(event)
    }

    /// Ends the readers once they have read everything.
    pub(super) fn close(&self) {
        lock(&self.0.0).is_closed = true;
        self.0.1.notify_all();
    }

    /// Returns the events from the first one on. The iterator waits for new ones until the feed is closed.
    pub(super) fn read(&self) -> impl Iterator<Item = Arc<TimedEvent>> + use<> {
        let (feed, mut next) = (self.clone(), 0);
        std::iter::from_fn(move || {
            let wait = |events: &mut Events| events.list.len() <= next && !events.is_closed;
            let events = feed.0.1.wait_while(lock(&feed.0.0), wait);
            let events = events.unwrap_or_else(PoisonError::into_inner);
            next += 1;
            events.list.get(next - 1).cloned()
        })
    }
}

impl Events {
    /// False for progress that comes too soon. The first and the last of a count are always due.
    fn is_due(&mut self, event: &Event, now: Timestamp) -> bool {
        match event {
            Event::Progress {
                step,
                action,
                unit,
                done,
                total,
            } => {
                let key = (step.clone(), action.clone(), *unit);
                let last = self.progress.get(&key);
                let is_early =
                    last.is_some_and(|last| now.duration_since(*last) < PROGRESS_INTERVAL);
                if is_early && *total != Some(*done) {
                    return false;
                }
                self.progress.insert(key, now);
            }
            Event::ActionFinished { step, action, .. } => {
                self.progress
                    .retain(|(s, a, _), _| s != step || a != action);
            }
            _ => {}
        }
        true
    }
}
