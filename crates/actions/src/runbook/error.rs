//! Errors and warnings about a runbook, with their positions.

use std::path::PathBuf;

use itertools::Itertools;
use serde::Serialize;
use serde_saphyr::Location;

/// The result of a runbook call.
pub type Result<T> = std::result::Result<T, Error>;

/// A refused runbook.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It is not valid: all findings.
    #[error("{}", .0.iter().join("\n"))]
    Invalid(Vec<Finding>),
    /// The file could not be read.
    #[error("reading the runbook {}: {source}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
    /// The runbook that results from a file with hooks could not be written.
    #[error("writing the whole runbook: {0}")]
    Write(#[from] serde_saphyr::ser::Error),
    /// No built-in runbook has this name.
    #[error("unknown runbook `{name}`{hint} (built in: {}; a file needs a path such as `./{name}.yaml`)", known.join(", "))]
    Unknown {
        /// The given name.
        name: String,
        /// The built-in runbooks.
        known: Vec<&'static str>,
        /// The suggestion of a similar name, or nothing.
        hint: String,
    },
}

impl Error {
    /// Refuses a runbook if one of its findings is an error.
    pub(super) fn check(findings: &[Finding]) -> Result<()> {
        if findings.iter().any(|it| it.severity == Severity::Error) {
            return Err(Self::Invalid(findings.to_vec()));
        }
        Ok(())
    }
}

/// An error or a warning. Errors sort before warnings, then by line.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Finding {
    /// The path of the file, or the name of the built-in runbook.
    pub origin: String,
    /// Error or warning.
    pub severity: Severity,
    /// The line, from 1.
    pub line: u64,
    /// The column, from 1.
    pub column: u64,
    /// The mistake, and the reason or the correction.
    pub message: String,
}

/// The severity of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Severity {
    /// The runbook is refused.
    Error,
    /// The runbook can be run, but its author should know.
    Warning,
}

/// The findings about one runbook.
pub(super) struct Findings {
    origin: String,
    list: Vec<Finding>,
}

impl Findings {
    pub(super) fn new(origin: &str) -> Self {
        Self {
            origin: origin.to_owned(),
            list: Vec::new(),
        }
    }

    /// Adds a reason to refuse the runbook.
    pub(super) fn error(&mut self, at: Location, message: impl Into<String>) {
        self.add(at, Severity::Error, message.into());
    }

    /// Adds something that the author should know.
    pub(super) fn warn(&mut self, at: Location, message: impl Into<String>) {
        self.add(at, Severity::Warning, message.into());
    }

    fn add(&mut self, at: Location, severity: Severity, message: String) {
        self.list.push(Finding {
            origin: self.origin.clone(),
            severity,
            line: at.line().max(1),
            column: at.column().max(1),
            message,
        });
    }

    /// Returns each finding once, errors first.
    pub(super) fn into_sorted(self) -> Vec<Finding> {
        self.list.into_iter().sorted().dedup().collect()
    }
}

impl std::fmt::Display for Finding {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (origin, line, column) = (&self.origin, self.line, self.column);
        let severity = match self.severity {
            Severity::Error => "",
            Severity::Warning => "warning: ",
        };
        write!(f, "{origin}:{line}:{column}: {severity}{}", self.message)
    }
}

/// Suggests the known word that is most similar to a mistyped one. Empty if none is.
pub(super) fn suggest(word: &str, known: &[&str]) -> String {
    let limit = word.len().div_ceil(3).clamp(1, 3);
    let similar = known.iter().map(|it| (strsim::levenshtein(word, it), it));
    let nearest = similar.filter(|(distance, _)| *distance <= limit).min();
    nearest.map_or_else(String::new, |(_, it)| format!(", did you mean `{it}`?"))
}
