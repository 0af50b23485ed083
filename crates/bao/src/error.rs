//! Errors of calls to a node.

use std::time::Duration;

/// The result of a call to one node.
pub type Result<T> = std::result::Result<T, Error>;

/// A failed call. Its text has the node, the call and the server's own words, never a request body
/// or a token.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// No connection: the server did not receive the call.
    #[error("{node}: {call}: cannot connect: {why}")]
    Unreachable {
        /// The node's name.
        node: String,
        /// Method and path.
        call: String,
        /// The error of the transport.
        why: String,
    },
    /// A server has answered, but one side does not accept the other's TLS. It did not receive the call.
    #[error("{node}: {call}: TLS failed: {why}")]
    Tls {
        /// The node's name.
        node: String,
        /// Method and path.
        call: String,
        /// The error of the handshake.
        why: String,
        /// What the operator can do about it.
        cure: &'static str,
    },
    /// The deadline passed: the server may have carried out the call.
    #[error("{node}: {call}: no answer within {}s", after.as_secs())]
    Timeout {
        /// The node's name.
        node: String,
        /// Method and path.
        call: String,
        /// The deadline that passed.
        after: Duration,
    },
    /// The connection broke after sending (part of) the request: the server may have carried it
    /// out.
    #[error("{node}: {call}: the connection broke: {why}")]
    Broken {
        /// The node's name.
        node: String,
        /// Method and path.
        call: String,
        /// The error of the transport.
        why: String,
    },
    /// The server returned an error status.
    #[error("{node}: {call}: {status}: {}", errors.join("; "))]
    Status {
        /// The node's name.
        node: String,
        /// Method and path.
        call: String,
        /// HTTP status code.
        status: u16,
        /// The `errors` of the response body.
        errors: Vec<String>,
    },
    /// A standby redirected to its leader; call that node instead.
    #[error(
        "{node}: {call}: a standby redirects to its leader; find the leader with sys/leader and call it directly"
    )]
    Redirected {
        /// The node's name.
        node: String,
        /// Method and path.
        call: String,
    },
    /// The response does not match the API.
    #[error("{node}: {call}: unexpected answer: {why}")]
    Malformed {
        /// The node's name.
        node: String,
        /// Method and path.
        call: String,
        /// The problem.
        why: String,
    },
    /// A local file could not be read or written.
    #[error(transparent)]
    File(#[from] baoctl_core::files::FileError),
}

/// Texts of a server without a leader: it did not carry out the call. Sources: `http/handler.go` and
/// `http/util.go` of OpenBao.
const NO_LEADER: [&str; 2] = [
    "active cluster node not found",
    "no active Vault instance found",
];

impl Error {
    /// True if another attempt may succeed: no connection, no response in time, or no leader.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Unreachable { .. }
            | Self::Tls { .. }
            | Self::Timeout { .. }
            | Self::Broken { .. } => true,
            Self::Status { errors, .. } => {
                let mut texts = NO_LEADER.iter();
                texts.any(|text| errors.iter().any(|error| error.contains(text)))
            }
            _ => false,
        }
    }

    /// True for the answers of a deposed leader, and of a standby that knows no leader yet.
    pub const fn is_between_leaders(&self) -> bool {
        matches!(self.status(), Some(500 | 503)) || matches!(self, Self::Redirected { .. })
    }

    /// True if the server is away, or has failed to carry out the call.
    ///
    /// Any other error is about the caller, or what stands between the two, and says nothing of the server's state.
    pub const fn is_failure_of_server(&self) -> bool {
        matches!(
            self,
            Self::Unreachable { .. }
                | Self::Timeout { .. }
                | Self::Broken { .. }
                | Self::Status { status: 500.., .. }
        )
    }

    /// Says what to do about an error that is no [failure of the server](Self::is_failure_of_server).
    pub const fn describe_cure(&self) -> &'static str {
        match self {
            Self::Tls { cure, .. } => cure,
            _ => "correct the listener, or the proxy before it, so that it answers this call",
        }
    }

    /// Returns the name of the node that was called.
    pub fn node(&self) -> Option<&str> {
        match self {
            Self::Unreachable { node, .. }
            | Self::Tls { node, .. }
            | Self::Timeout { node, .. }
            | Self::Broken { node, .. }
            | Self::Status { node, .. }
            | Self::Redirected { node, .. }
            | Self::Malformed { node, .. } => Some(node),
            Self::File(_) => None,
        }
    }

    /// Returns the HTTP status, if the server answered.
    pub const fn status(&self) -> Option<u16> {
        match self {
            Self::Status { status, .. } => Some(*status),
            _ => None,
        }
    }

    /// True for the answer of an unsealed member whose seal is not that of the data: in a seal migration.
    pub fn is_other_seal(&self) -> bool {
        // The first is what an auto-unseal says, the second what `shamir` says.
        let texts = ["does not match loaded type", "does not match expected type"];
        let answer = self.to_string();
        self.status() == Some(500) && texts.iter().any(|it| answer.contains(it))
    }

    /// True for the answer to shares of a member that has joined, and waits for the leader's data.
    pub fn is_awaiting_data(&self) -> bool {
        self.status() == Some(500) && self.to_string().contains("invalid key size 0")
    }

    /// True if the server may have carried out the call although no response came.
    pub const fn is_outcome_unknown(&self) -> bool {
        matches!(self, Self::Timeout { .. } | Self::Broken { .. })
    }

    /// True if the server may have made a change although no response came.
    pub fn may_have_effect(&self) -> bool {
        match self {
            Self::Timeout { call, .. } | Self::Broken { call, .. } => !call.starts_with("GET "),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn call_without_a_leader_may_succeed_later() {
        let answer = |status, error: &str| Error::Status {
            node: "openbao-0".to_owned(),
            call: "GET sys/mounts".to_owned(),
            status,
            errors: vec![error.to_owned()],
        };
        let no_leader = "local node not active but active cluster node not found";
        assert!(answer(500, no_leader).is_transient());
        assert!(!answer(500, "internal error").is_transient());
        assert!(!answer(403, "permission denied").is_transient());
    }

    #[test]
    fn member_with_another_seal_is_known_in_both_directions() {
        let answer = |error: &str| Error::Status {
            node: "openbao-1".to_owned(),
            call: "GET sys/seal-status".to_owned(),
            status: 500,
            errors: vec![error.to_owned()],
        };
        for error in [
            r#"barrier seal type of "shamir" does not match loaded type of "static""#,
            r#"barrier seal type of "static" does not match expected type of "shamir""#,
        ] {
            assert!(answer(error).is_other_seal(), "{error}");
        }
        assert!(!answer("internal error").is_other_seal());
    }
}
