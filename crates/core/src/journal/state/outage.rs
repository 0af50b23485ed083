//! The length of the outage and its parts.

use jiff::Timestamp;

use super::State;

/// Name of the time in an outage in which no action ran.
const BETWEEN: &str = "between actions";

/// Name of the time in which the outage ended, where no process observed that.
const UNSEEN: &str = "while baoctl was stopped";

/// A time in which clients are not served.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Outage {
    pub began: Timestamp,
    /// When it ended, or was found to have ended.
    pub ended: Option<Timestamp>,
    /// The last record of a process that stopped during the outage.
    ///
    /// The outage may have ended from then on. Cleared when an action acts again.
    pub unseen: Option<Timestamp>,
}

impl State {
    /// The length of the outage in seconds, up to the last record while it lasts.
    ///
    /// It is an upper bound where [`State::outage_at_least`] is known.
    pub fn outage_seconds(&self) -> Option<f64> {
        let (from, to) = self.outage()?;
        Some(seconds(from, to))
    }

    /// The shortest possible length of an outage whose end no process observed.
    pub fn outage_at_least(&self) -> Option<f64> {
        let outage = self.outages.last()?;
        let to = match outage.ended {
            Some(ended) => outage.unseen?.min(ended),
            None => outage.unseen.or(self.last_at)?,
        };
        Some(seconds(outage.began, to))
    }

    /// The parts of the outage in order of time, as `step/kind` and seconds.
    ///
    /// The time between actions (questions, no running process) comes last, and after it the time
    /// in which the outage ended unobserved.
    pub fn outage_parts(&self) -> Vec<(String, f64)> {
        let Some((from, over)) = self.outage() else {
            return Vec::new();
        };
        let outage = self.outages.last().filter(|outage| outage.ended.is_some());
        let unseen = outage.and_then(|outage| outage.unseen);
        let to = unseen.map_or(over, |unseen| unseen.min(over));
        let mut parts: Vec<(String, f64)> = Vec::new();
        let mut between = seconds(from, to);
        // Spans that overlap, as after an intent that stayed open, are not counted twice.
        let mut counted = from;
        for span in &self.spans {
            let (began, ended) = (span.began.max(counted), span.ended.min(to));
            let within = seconds(began, ended);
            if within <= 0.0 {
                continue;
            }
            counted = ended;
            between -= within;
            let name = format!("{}/{}", span.action.step, span.action.kind);
            match parts.iter_mut().find(|(known, _)| *known == name) {
                Some((_, sum)) => *sum += within,
                None => parts.push((name, within)),
            }
        }
        if between >= 0.05 {
            parts.push((BETWEEN.to_owned(), between));
        }
        if to < over {
            parts.push((UNSEEN.to_owned(), seconds(to, over)));
        }
        parts
    }

    /// Seconds that the actions of a step took, over all their executions.
    pub fn step_seconds(&self, step: &str) -> f64 {
        let spans = self.spans.iter().filter(|span| span.action.step == step);
        spans.map(|span| span.seconds).sum()
    }

    fn outage(&self) -> Option<(Timestamp, Timestamp)> {
        let outage = self.outages.last()?;
        Some((outage.began, outage.ended.or(self.last_at)?))
    }
}

/// Returns the seconds between two records, 0 when the clock was set back.
pub(super) fn seconds(from: Timestamp, to: Timestamp) -> f64 {
    to.duration_since(from).as_secs_f64().max(0.0)
}
