//! Errors of actions and checks.

use std::time::Duration;

use itertools::Itertools;

use super::Remedy;
use baoctl_core::model::Finding;
use baoctl_storage::barrier::offline::OfflineError;

/// The result of an action or a check.
pub type Result<T> = std::result::Result<T, Error>;

/// A failed action. Its text never contains a secret.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An error of the platform.
    #[error(transparent)]
    Platform(#[from] baoctl_platform::Error),
    /// An error of a node.
    #[error(transparent)]
    Node(#[from] baoctl_bao::Error),
    /// An error of the storage formats.
    #[error(transparent)]
    Storage(#[from] baoctl_storage::Error),
    /// A file could not be read or written.
    #[error(transparent)]
    File(#[from] baoctl_core::files::FileError),
    /// The Git repository cannot be read or changed.
    #[error(transparent)]
    Repository(#[from] baoctl_gitops::Error),
    /// A precondition failed, and this action changed nothing.
    #[error("{why}")]
    Refused {
        /// The reason and the next step.
        why: String,
        /// The cure.
        remedy: Remedy,
    },
    /// An observation found a state that the action must not change, and knows the cure.
    #[error("{why}")]
    Conflict {
        /// The state and the next step.
        why: String,
        /// The cure.
        remedy: Remedy,
    },
    /// A node refused the unseal shares.
    #[error("{member} refuses the unseal key: {why}")]
    WrongKey {
        /// The member.
        member: String,
        /// The message of the server.
        why: String,
    },
    /// Preflight checks failed, and nothing was changed.
    #[error("{} of {of} checks failed: {}", failed.len(), failed.iter().map(|it| &it.id).join(", "))]
    Preflight {
        /// The failed checks.
        failed: Vec<Finding>,
        /// Number of all checks.
        of: usize,
        /// The cure.
        remedy: Remedy,
    },
    /// A condition was not met in time.
    #[error("waited {}s for {what}; last status: {last}", after.as_secs())]
    Stuck {
        /// The condition.
        what: String,
        /// The last observation.
        last: String,
        /// The time limit.
        after: Duration,
    },
    /// A fact that an earlier action records is missing.
    #[error("the journal lacks the result of `{from}` (`{fact}`): run that action first")]
    MissingFact {
        /// The fact.
        fact: &'static str,
        /// The action that records it.
        from: &'static str,
    },
    /// A recorded fact does not have the form that this version knows.
    #[error(
        "cannot decode `{fact}`, the result of `{from}` in the journal: {why}. Use the version of \
         baoctl that started the run, or see `baoctl docs roll-back-by-hand`"
    )]
    UnreadableFact {
        /// The fact.
        fact: &'static str,
        /// The action that records it.
        from: &'static str,
        /// The error of the decoder.
        why: String,
    },
    /// TLS between a follower and its leader fails.
    #[error(
        "{member} cannot join, because TLS with its leader fails. The leader's certificate must be \
         valid for the name and the CA in `retry_join`\n  {member}: {line}"
    )]
    CannotJoin {
        /// The follower.
        member: String,
        /// The line of its log.
        line: String,
    },
    /// A program of the runbook failed.
    #[error("`{program}` {how}")]
    Program {
        /// The program.
        program: String,
        /// Its exit, and where its output is.
        how: String,
    },
    /// The journal could not be written.
    #[error("{0}")]
    Journal(String),
}

impl Error {
    /// Creates a refusal that needs a change by hand.
    pub fn refused(why: impl Into<String>) -> Self {
        Self::with_remedy(Remedy::ByHand, why)
    }

    /// Creates a refusal with its remedy.
    pub fn with_remedy(remedy: Remedy, why: impl Into<String>) -> Self {
        let why = remedy.add_hint(why.into());
        Self::Refused { why, remedy }
    }

    /// Creates a [`Error::Conflict`].
    pub fn conflict(remedy: Remedy, why: impl Into<String>) -> Self {
        let why = remedy.add_hint(why.into());
        Self::Conflict { why, remedy }
    }

    /// Creates a refusal that quotes this error. Keys that have failed stay its cause.
    #[must_use]
    pub fn explain(&self, why: String) -> Self {
        match self.remedy() {
            Remedy::OtherKeys | Remedy::OtherShares => Self::with_remedy(Remedy::OtherKeys, why),
            _ => Self::refused(why),
        }
    }

    /// Returns what the operator can do about it.
    pub fn remedy(&self) -> Remedy {
        let is_denied = matches!(self.status(), Some(401 | 403));
        match self {
            Self::Refused { remedy, .. }
            | Self::Conflict { remedy, .. }
            | Self::Preflight { remedy, .. } => remedy.clone(),
            Self::WrongKey { .. } => Remedy::OtherShares,
            Self::Node(_) if is_denied => Remedy::OtherToken,
            Self::Platform(_) if is_denied => Remedy::GrantAccess,
            Self::Node(node) if node.is_outcome_unknown() => Remedy::FindOut,
            Self::Platform(baoctl_platform::Error::DidNotStart { .. })
            | Self::CannotJoin { .. } => Remedy::ByHandOrRollBack,
            _ => Remedy::Resume,
        }
    }

    /// True if another attempt may succeed: no connection, no response in time, or no leader.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Node(node) | Self::Platform(baoctl_platform::Error::Node(node)) => {
                node.is_transient()
            }
            Self::Platform(platform) => platform.is_transient(),
            _ => false,
        }
    }

    /// True if a server may have made a change although no response came.
    pub fn may_have_effect(&self) -> bool {
        match self {
            Self::Node(node) | Self::Platform(baoctl_platform::Error::Node(node)) => {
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

impl From<OfflineError> for Error {
    fn from(error: OfflineError) -> Self {
        Self::refused(error.to_string())
    }
}

/// Returns a refusal with this message. Its [`Remedy`] may stand before it.
#[macro_export]
macro_rules! bail {
    (Remedy::$remedy:ident, $($message:tt)+) => {
        return Err($crate::context::Error::with_remedy(
            $crate::context::Remedy::$remedy,
            format!($($message)+),
        ))
    };
    ($($message:tt)+) => {
        return Err($crate::context::Error::refused(format!($($message)+)))
    };
}

/// Returns a refusal with this message unless the condition holds.
#[macro_export]
macro_rules! ensure {
    ($condition:expr, $($message:tt)+) => {
        if !$condition {
            $crate::context::bail!($($message)+);
        }
    };
}
pub use bail;
pub use ensure;
