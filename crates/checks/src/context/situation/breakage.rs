//! The reasons for which a repair counts a member as broken.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The reason for which a member is broken. A journal keeps only its words.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum Breakage {
    NamedGone,
    DamagedStore,
    NoStore,
    /// Its controller has not created it yet.
    NotTried,
    /// Its server says that it is not initialised.
    Empty,
    /// It had no store, and is getting one from the leader by itself.
    Joining,
    Other(String),
}

impl Breakage {
    /// True if the member's files must show a fault before its store is replaced.
    pub const fn needs_evidence(&self) -> bool {
        matches!(self, Self::NoStore | Self::Empty | Self::Other(_))
    }
}

impl fmt::Display for Breakage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NamedGone => "--gone names it",
            Self::DamagedStore => "its store is damaged",
            Self::NoStore => "it has no store",
            Self::NotTried => "it cannot start before those ahead of it",
            Self::Empty => "it has no data, and is no member of the cluster",
            Self::Joining => "it had no store, and has only started to join",
            Self::Other(words) => words,
        })
    }
}

impl From<String> for Breakage {
    fn from(words: String) -> Self {
        Self::Other(words)
    }
}

impl From<Breakage> for String {
    fn from(breakage: Breakage) -> Self {
        breakage.to_string()
    }
}
