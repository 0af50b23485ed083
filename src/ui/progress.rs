//! Progress of a command without a run, on stderr where that is a terminal.

use std::sync::Mutex;

use console::Term;
use jiff::Timestamp;

use super::live::RunningAction;
use super::{Screen, Theme, lock};
use baoctl_core::model::{Meter, Unit};

/// A progress bar, removed when dropped. Without a terminal it shows nothing.
pub struct Progress(Option<Mutex<RunningAction>>);

impl Progress {
    /// Shows `title`.
    #[must_use]
    pub fn new(title: &str) -> Self {
        let term = Term::stderr();
        Self(term.is_term().then(|| {
            let (theme, screen) = (Theme::detect(true), Screen::new(term));
            let action =
                RunningAction::new(String::new(), title, theme, Some((&screen, None)), None);
            Mutex::new(action)
        }))
    }
}

impl Meter for Progress {
    fn total(&self, unit: Unit, total: u64) {
        if let Some(mut shown) = self.0.as_ref().map(lock) {
            shown.set_progress(unit, 0, Some(total), Timestamp::now());
        }
    }

    fn advance(&self, unit: Unit, more: u64) {
        if let Some(mut shown) = self.0.as_ref().map(lock) {
            let (done, total) = shown.progress(unit);
            shown.set_progress(unit, done + more, total, Timestamp::now());
        }
    }

    fn waiting(&self, what: &str) {
        if let Some(mut shown) = self.0.as_ref().map(lock) {
            shown.set_waiting(what);
        }
    }
}
