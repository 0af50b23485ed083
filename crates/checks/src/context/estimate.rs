//! Estimates the outage from the durations of its parts.

use serde::{Deserialize, Serialize};

/// Durations in seconds, measured on the running source and on the scratch node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct Timings {
    /// Number of entries, not a duration.
    #[serde(default)]
    pub entries: u64,
    /// Reading one entry of the data directory.
    #[serde(rename = "look")]
    pub read_entry: f64,
    /// The manifest of the data directory.
    pub manifest: f64,
    /// What copying the data directory adds to that.
    pub copy: f64,
    /// Converting the copy.
    pub convert: f64,
    /// The start of a Raft server, until its first response.
    pub start: f64,
    /// Its initialisation.
    pub init: f64,
    /// Stopping a running server; little on this machine.
    #[serde(default)]
    pub end: f64,
    /// The environment of `bao operator migrate`, besides its own start; nothing on this machine.
    #[serde(default)]
    pub migrator: f64,
    /// From the unseal of the empty node until it leads.
    pub lead: f64,
    /// From the upload of the data until the server seals itself.
    pub restore: f64,
    /// From the unseal with the old keys until it leads.
    pub reopen: f64,
    /// Writing a Raft store and putting it in place, if that was tried.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store: Option<f64>,
    /// Hashing the archive of the data, if the store is written before the outage.
    ///
    /// The outage then moves only the changes, and its passes over lists and store take about as long.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub staged: Option<f64>,
    /// True if the source's process ends before the copy, so no second manifest follows its end.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ends_source_first: bool,
}

impl Timings {
    /// Estimates the seconds from the start of a rollback until the source serves.
    ///
    /// One after the other, the members end, a helper pod clears the source's volume, and the source
    /// starts.
    pub fn rollback(&self) -> f64 {
        3.0 * (self.end + self.start) + self.reopen + 10.0 * self.read_entry
    }

    /// Estimates the seconds that `--keep-writes` adds.
    ///
    /// Helper pods read the stores, and the newest is converted, written and compared.
    pub fn keep_writes(&self) -> f64 {
        self.migrator + self.copy + self.convert + self.manifest + 20.0 * self.read_entry
    }
}

/// Seconds that the server waits after a restore before it seals itself.
pub const SLEEP: f64 = 5.0;

/// Adds up the estimated outage, in seconds.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct EstimateBuilder {
    /// The measured durations.
    pub timings: Timings,
    /// Number of running members.
    pub members: u32,
    /// Time of the server: starts, init, restore, elections.
    pub server: f64,
    /// Time of baoctl.
    pub ours: f64,
    /// True if the data gets a Raft TLS keyring. A single voter then waits for no election.
    pub has_raft_tls: bool,
    position: Position,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Position {
    Before,
    During,
    After,
}

impl EstimateBuilder {
    /// Starts before the outage.
    pub const fn new(timings: Timings) -> Self {
        Self {
            timings,
            members: 1,
            server: 0.0,
            ours: 0.0,
            has_raft_tls: false,
            position: Position::Before,
        }
    }

    /// Marks the start of the outage.
    pub fn begin(&mut self) {
        self.position = Position::During;
    }

    /// Marks the end of the outage.
    pub fn end(&mut self) {
        self.position = Position::After;
    }

    /// True if the whole outage is estimated.
    pub fn is_whole(&self) -> bool {
        self.position == Position::After
    }

    /// Adds seconds of the server and of baoctl, if the outage is in progress.
    pub fn add(&mut self, server: f64, ours: f64) {
        if self.position == Position::During {
            self.server += server;
            self.ours += ours;
        }
    }

    /// Returns the whole outage.
    pub fn seconds(&self) -> f64 {
        self.server + self.ours
    }
}
