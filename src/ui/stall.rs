//! Finds running actions that make no progress.

use std::sync::Arc;
use std::time::{Duration, Instant};

/// Time until a log gets the news of the same wait again.
const REPEAT: Duration = Duration::from_secs(30);

/// Time of an action's last progress, and what it waits for.
#[derive(Debug)]
pub(super) struct Stall {
    last_progress: Instant,
    pub(super) waiting: String,
    last_logged: Instant,
    has_hinted: bool,
    /// True while nothing reads the events of the run.
    is_unseen: bool,
}

impl Stall {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            last_progress: now,
            last_logged: now,
            waiting: String::new(),
            has_hinted: false,
            is_unseen: false,
        }
    }

    pub(super) fn record_progress(&mut self, now: Instant) {
        self.last_progress = now;
    }

    /// Begins or ends a time in which progress is not seen. That time is no stall.
    pub(super) fn set_unseen(&mut self, is_unseen: bool, now: Instant) {
        (self.is_unseen, self.last_progress) = (is_unseen, now);
    }

    /// Records what the action waits for, as `subject: state`. Returns true if a log is to show it.
    pub(super) fn record_waiting(&mut self, what: &str, now: Instant) -> bool {
        if self.waiting == what {
            return false;
        }
        let is_other = self.waiting.split(": ").next() != what.split(": ").next();
        let is_due = is_other || now.duration_since(self.last_logged) >= REPEAT;
        if is_due {
            self.last_logged = now;
        }
        (self.waiting, self.last_progress) = (what.to_owned(), now);
        is_due
    }

    /// Returns the hint, once, after this time without progress.
    pub(super) fn hint_when_due(&mut self, now: Instant, patience: Duration) -> Option<String> {
        if self.has_hinted || self.is_unseen || now.duration_since(self.last_progress) < patience {
            return None;
        }
        self.has_hinted = true;
        let waiting = match self.waiting.as_str() {
            "" => String::new(),
            waiting => format!(", still waiting: {waiting}"),
        };
        Some(format!(
            "no progress for {} s{waiting}. If it waits for a server, read its log and run `baoctl status` in another terminal.",
            patience.as_secs()
        ))
    }
}

/// Calls `check` twice a second until `watched` is dropped.
pub(super) fn spawn_watcher<T: Send + Sync + 'static>(watched: &Arc<T>, check: fn(&T)) {
    let weak = Arc::downgrade(watched);
    let thread = std::thread::Builder::new().name("stall-watch".to_owned());
    // Without the thread there are no hints; nothing else depends on it.
    let _ = thread.spawn(move || {
        while let Some(watched) = weak.upgrade() {
            check(&watched);
            drop(watched);
            std::thread::sleep(Duration::from_millis(500));
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEN: Duration = Duration::from_secs(10);

    #[test]
    fn log_repeats_a_wait_at_most_twice_a_minute() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut stall = Stall::new(start);
        let shown = (0..60).filter(|it| stall.record_waiting(&format!("index: {it}"), at(*it)));
        assert_eq!(shown.collect::<Vec<_>>(), [0, 30]);
        assert!(stall.record_waiting("a leader: none", at(59)));
    }

    #[test]
    fn hint_comes_once_after_ten_seconds_and_names_what_the_action_waits_for() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut stall = Stall::new(start);
        assert!(stall.record_waiting("2 of 3 voters", at(5)));
        assert!(!stall.record_waiting("2 of 3 voters", at(9)));
        assert_eq!(stall.hint_when_due(at(14), TEN), None);
        let hint = stall.hint_when_due(at(15), TEN).unwrap();
        assert!(
            hint.contains("still waiting: 2 of 3 voters") && hint.contains("baoctl status"),
            "{hint}"
        );
        assert_eq!(stall.hint_when_due(at(99), TEN), None);
    }

    #[test]
    fn progress_delays_the_hint() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut stall = Stall::new(start);
        stall.record_progress(at(9));
        assert_eq!(stall.hint_when_due(at(18), TEN), None);
        let hint = stall.hint_when_due(at(19), TEN).unwrap();
        assert!(hint.starts_with("no progress for 10 s. "), "{hint}");
    }

    #[test]
    fn time_at_a_menu_is_no_stall() {
        let start = Instant::now();
        let (at, mut stall) = (|it| start + Duration::from_secs(it), Stall::new(start));
        stall.set_unseen(true, at(1));
        assert_eq!(stall.hint_when_due(at(40), TEN), None);
        stall.set_unseen(false, at(40));
        assert_eq!(stall.hint_when_due(at(49), TEN), None);
        assert!(stall.hint_when_due(at(50), TEN).is_some());
    }
}
