//! The released error of actions and checks. It has no remedy.

use std::time::Duration;

use itertools::Itertools;

use crate::context::Remedy;
use crate::context::internal::Error as Internal;
use crate::model::Finding;

/// The result of an action or a check.
pub type Result<T> = std::result::Result<T, Error>;

/// A failed action. Its text never contains a secret.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the message explains the fields")]
pub enum Error {
    /// An error of the platform.
    #[error(transparent)]
    Platform(#[from] crate::platform::Error),
    /// An error of a node.
    #[error(transparent)]
    Node(#[from] crate::bao::Error),
    /// An error of the storage formats.
    #[error(transparent)]
    Storage(#[from] crate::storage::Error),
    /// A file could not be read or written.
    #[error(transparent)]
    File(#[from] crate::files::FileError),
    /// The Git repository cannot be read or changed.
    #[error(transparent)]
    Repository(#[from] crate::gitops::Error),
    /// A precondition failed, and this action changed nothing.
    #[error("{why}")]
    Refused { why: String },
    /// A node refused the unseal shares.
    #[error("{member} refuses the unseal key: {why}")]
    WrongKey { member: String, why: String },
    /// Preflight checks failed, and nothing was changed.
    #[error("{} of {of} checks failed: {}", failed.len(), failed.iter().map(|it| &it.id).join(", "))]
    Preflight { failed: Vec<Finding>, of: usize },
    /// A condition was not met in time.
    #[error("waited {}s for {what}; last status: {last}", after.as_secs())]
    Stuck {
        what: String,
        last: String,
        after: Duration,
    },
    /// A fact that an earlier action records is missing.
    #[error("the journal lacks the result of `{from}` (`{fact}`): run that action first")]
    MissingFact {
        fact: &'static str,
        from: &'static str,
    },
    /// A recorded fact does not have the form that this version knows.
    #[error(
        "cannot decode `{fact}`, the result of `{from}` in the journal: {why}. Use the version of \
         baoctl that started the run, or see `baoctl docs roll-back-by-hand`"
    )]
    UnreadableFact {
        fact: &'static str,
        from: &'static str,
        why: String,
    },
    /// TLS between a follower and its leader fails.
    #[error(
        "{member} cannot join, because TLS with its leader fails. The leader's certificate must be \
         valid for the name and the CA in `retry_join`\n  {member}: {line}"
    )]
    CannotJoin { member: String, line: String },
    /// A program of the runbook failed.
    #[error("`{program}` {how}")]
    Program { program: String, how: String },
    /// The journal could not be written.
    #[error("{0}")]
    Journal(String),
}

impl Error {
    /// Creates a [`Error::Refused`].
    pub fn refused(why: impl Into<String>) -> Self {
        Self::Refused { why: why.into() }
    }

    /// True if another attempt may succeed: no connection, no response in time, or no leader.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Node(node) | Self::Platform(crate::platform::Error::Node(node)) => {
                node.is_transient()
            }
            Self::Platform(platform) => platform.is_transient(),
            _ => false,
        }
    }

    /// True if a server may have made a change although no response came.
    pub fn may_have_effect(&self) -> bool {
        match self {
            Self::Node(node) | Self::Platform(crate::platform::Error::Node(node)) => {
                node.may_have_effect()
            }
            _ => false,
        }
    }

    /// Returns the HTTP status of a node or the Kubernetes API, if there is one.
    pub const fn status(&self) -> Option<u16> {
        match self {
            Self::Node(error) => error.status(),
            Self::Platform(error) => error.status(),
            _ => None,
        }
    }
}

impl From<Internal> for Error {
    fn from(error: Internal) -> Self {
        match error {
            Internal::Refused { why, .. } | Internal::Conflict { why, .. } => Self::Refused { why },
            Internal::Preflight { failed, of, .. } => Self::Preflight { failed, of },
            Internal::Platform(it) => Self::Platform(it),
            Internal::Node(it) => Self::Node(it),
            Internal::Storage(it) => Self::Storage(it),
            Internal::File(it) => Self::File(it),
            Internal::Repository(it) => Self::Repository(it),
            Internal::WrongKey { member, why } => Self::WrongKey { member, why },
            Internal::Stuck { what, last, after } => Self::Stuck { what, last, after },
            Internal::MissingFact { fact, from } => Self::MissingFact { fact, from },
            Internal::UnreadableFact { fact, from, why } => {
                Self::UnreadableFact { fact, from, why }
            }
            Internal::CannotJoin { member, line } => Self::CannotJoin { member, line },
            Internal::Program { program, how } => Self::Program { program, how },
            Internal::Journal(it) => Self::Journal(it),
        }
    }
}

impl From<Error> for Internal {
    fn from(error: Error) -> Self {
        let remedy = Remedy::ByHand;
        match error {
            Error::Refused { why } => Self::Refused { why, remedy },
            Error::Preflight { failed, of } => Self::Preflight { failed, of, remedy },
            Error::Platform(it) => Self::Platform(it),
            Error::Node(it) => Self::Node(it),
            Error::Storage(it) => Self::Storage(it),
            Error::File(it) => Self::File(it),
            Error::Repository(it) => Self::Repository(it),
            Error::WrongKey { member, why } => Self::WrongKey { member, why },
            Error::Stuck { what, last, after } => Self::Stuck { what, last, after },
            Error::MissingFact { fact, from } => Self::MissingFact { fact, from },
            Error::UnreadableFact { fact, from, why } => Self::UnreadableFact { fact, from, why },
            Error::CannotJoin { member, line } => Self::CannotJoin { member, line },
            Error::Program { program, how } => Self::Program { program, how },
            Error::Journal(it) => Self::Journal(it),
        }
    }
}
