//! The time of records. It does not go back within a process, so an outage keeps its length.

use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use jiff::{SignedDuration, Timestamp};

/// The two clocks are not read at one instant, and the time of day is corrected in small steps.
const TOLERANCE: SignedDuration = SignedDuration::from_secs(1);

/// The last time that was given out.
static LAST: Mutex<Option<(Timestamp, Instant)>> = Mutex::new(None);

/// Returns the current time in whole milliseconds, as in the journal.
pub(super) fn now() -> Timestamp {
    let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
    let instant = Instant::now();
    let counted = last.and_then(|(time, then)| time.checked_add(instant - then).ok());
    let now = choose(Timestamp::now(), counted);
    *last = Some((now, instant));
    Timestamp::from_millisecond(now.as_millisecond()).unwrap_or(now)
}

/// Takes the time of day, unless that was set back. The counted time stands still in a suspend.
fn choose(of_day: Timestamp, counted: Option<Timestamp>) -> Timestamp {
    let ahead = counted.filter(|it| it.duration_since(of_day) > TOLERANCE);
    ahead.unwrap_or(of_day)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_follows_the_clock_forwards_and_not_back() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let chosen = [400, 3999, 9000].map(|it| choose(at(it), Some(at(4000))).as_second());
        assert_eq!(chosen, [4000, 3999, 9000]);
        assert_eq!(choose(at(400), None), at(400));
    }
}
