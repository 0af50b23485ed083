//! The errors of the platforms.

use baoctl_core::journal::JournalCopyError;

/// The result of a platform call.
pub type Result<T> = std::result::Result<T, Error>;

/// A failed platform call. Texts never carry a secret.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file or directory could not be read or written.
    #[error(transparent)]
    File(#[from] baoctl_core::files::FileError),
    /// A program is missing.
    #[error("{program} was not found: {why}")]
    MissingProgram {
        /// The program's name or path.
        program: String,
        /// Where it was expected, and how to get it.
        why: String,
    },
    /// Another process uses a server's port.
    #[error(
        "{member} needs port {port} on 127.0.0.1, but another process listens there; stop it and resume"
    )]
    PortTaken {
        /// The member that needs it.
        member: String,
        /// The port.
        port: u16,
    },
    /// A server did not start, or ended early.
    #[error("{member} did not start: {why}\n{}", log.join("\n"))]
    DidNotStart {
        /// The member.
        member: String,
        /// The observed failure.
        why: String,
        /// The last lines of its log.
        log: Vec<String>,
    },
    /// `bao operator migrate` failed.
    #[error(
        "`bao operator migrate` failed: {why}. The data directory is unchanged, and there are no Raft files yet\n{}",
        log.join("\n")
    )]
    Migration {
        /// The observed failure.
        why: String,
        /// The last lines of its output.
        log: Vec<String>,
    },
    /// Data could not be read or written.
    #[error(transparent)]
    Storage(#[from] baoctl_storage::Error),
    /// A server's API returned an error.
    #[error(transparent)]
    Node(#[from] baoctl_bao::Error),
    /// The Kubernetes API refused a call or could not be reached.
    #[error("{doing}: {why}")]
    Cluster {
        /// The call, for example `reading pod openbao-0`.
        doing: String,
        /// The reason, and what to do about it.
        why: String,
        /// The HTTP status, if the API answered; 401 also if there are no usable credentials.
        status: Option<u16>,
    },
    /// A dry run cannot read this, because it creates no pod.
    #[error("{0}")]
    NotInDryRun(String),
    /// The release does not exist in its namespace.
    #[error("{0}")]
    NoRelease(String),
    /// A machine has several servers. Each flag names one.
    #[error("this machine has several servers: name one of them")]
    SeveralServers(Vec<String>),
    /// A requirement is not met. The text says which one, and what to do.
    #[error("{0}")]
    Refused(String),
}

impl Error {
    /// True if a repeated call may succeed.
    pub const fn is_transient(&self) -> bool {
        matches!(
            self,
            Self::Cluster {
                status: None | Some(429 | 500..),
                ..
            }
        )
    }

    /// Returns the HTTP status of a server or of the Kubernetes API.
    pub const fn status(&self) -> Option<u16> {
        match self {
            Self::Cluster { status, .. } => *status,
            Self::Node(error) => error.status(),
            _ => None,
        }
    }
}

/// Builds a refusal with this message.
#[macro_export]
macro_rules! refused {
    ($($message:tt)+) => {
        $crate::Error::Refused(format!($($message)+))
    };
}

/// Returns a refusal with this message.
#[macro_export]
macro_rules! bail {
    ($($message:tt)+) => {
        return Err($crate::refused!($($message)+))
    };
}

/// Returns a refusal with this message unless the condition holds.
#[macro_export]
macro_rules! ensure {
    ($condition:expr, $($message:tt)+) => {
        if !$condition {
            $crate::bail!($($message)+);
        }
    };
}

impl From<Error> for JournalCopyError {
    fn from(error: Error) -> Self {
        Self::Unavailable {
            why: error.to_string(),
        }
    }
}
