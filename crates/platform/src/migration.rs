//! The output of `bao operator migrate`.

use std::collections::VecDeque;
use std::time::Duration;

use super::Error;
use baoctl_core::model::{Meter, Unit};

/// Entries that it copies in parallel: as many as Raft takes in one batch, each of which is synced.
///
/// With the default of ten it takes five times as long.
pub const PARALLEL: &str = "-max-parallel=64";
/// The longest time without output. It first creates a Raft cluster of its own.
pub const SILENCE_TIMEOUT: Duration = Duration::from_mins(2);
/// The output for each copied entry.
const COPIED: &str = "copied key";
/// Output lines in an error.
const SHOWN: usize = 5;

/// Refuses a program whose output says that it has no file storage.
pub(crate) fn find_missing_backend(output: &str) -> Option<Error> {
    let why = "this version of `bao operator migrate` has no file storage, through which baoctl copies the data. The data \
               is unchanged. Let it write a Raft store, and restore that: `baoctl docs other-storages`";
    output
        .contains(r#"backend named: "file""#)
        .then(|| Error::Refused(why.to_owned()))
}

/// The last lines of its output, without those about entries.
#[derive(Debug, Default)]
pub struct MigrationLog(VecDeque<String>);

impl MigrationLog {
    /// Adds a line, or counts an entry.
    pub fn add(&mut self, line: String, meter: &dyn Meter) {
        if line.contains(COPIED) {
            meter.advance(Unit::Entries, 1);
            return;
        }
        if self.0.len() == SHOWN {
            self.0.pop_front();
        }
        self.0.push_back(line);
    }

    /// Returns the error after [`SILENCE_TIMEOUT`] without output.
    pub fn into_silence_error(self) -> Error {
        self.into_error(&format!(
            "baoctl stopped it after {} s without output",
            SILENCE_TIMEOUT.as_secs()
        ))
    }

    /// Returns the error with the last lines.
    pub fn into_error(self, why: &str) -> Error {
        let missing = self.0.iter().find_map(|it| find_missing_backend(it));
        missing.unwrap_or_else(|| Error::Migration {
            why: why.to_owned(),
            log: self.0.into(),
        })
    }
}
