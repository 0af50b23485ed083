//! Sends the request that shows whether a server serves clients. It changes nothing.
//!
//! `sys/health` and `sys/leader` pass neither the audit devices nor the storage. The list of the
//! policies passes both, and on Raft it needs one of the server's 64 transactions. Sources:
//! `ListPoliciesWithPrefix` and `ScanViewPaginated` of OpenBao.

use std::fmt;
use std::time::Duration;

use itertools::Itertools;
use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Serialize};

use super::unseals::has_message;
use super::{Context, Keys};
use baoctl_bao::{Error, Node};
use baoctl_core::model::Finding;

/// The check that a client's request is answered.
pub const CLIENT_REQUEST: &str = "server-request";
/// Time for a server that was just elected, or is stepping down.
const PAUSE: Duration = Duration::from_secs(1);
/// A request that cannot be logged leaves three messages, and other clients add theirs.
const LOG_LINES: usize = 100;
/// The start of a server's message for an audit device that fails. Source: `AuditBroker`.
const AUDIT_FAILURE: &str = "backend failed to log";

/// What a client with a token gets from a server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClientAnswer {
    /// No request was tried.
    #[default]
    NoToken,
    Served,
    /// This error is about the token or the way to the server, and says nothing of its clients.
    Unknown(String),
    Failed(RequestFailure),
}

/// The reason why a server that is unsealed fails a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RequestFailure {
    /// No audit device takes it, as this line of the server's log says.
    AuditLog(String),
    /// It waits for a transaction, while requests that need none are answered.
    Transactions,
    /// The server's answer, and its last error.
    Other(String),
}

impl Context {
    /// Sends the request to a server, with the first token of the operator that it takes.
    pub async fn try_request(&self, node: &dyn Node) -> ClientAnswer {
        let mut answer = ClientAnswer::NoToken;
        for token in self.list_tokens().await {
            let mut result = node.policies(&token).await;
            if result.as_ref().is_err_and(Error::is_between_leaders) {
                tokio::time::sleep(PAUSE).await;
                result = node.policies(&token).await;
            }
            answer = match result {
                Ok(_) => return ClientAnswer::Served,
                Err(error) if error.status() == Some(403) => {
                    ClientAnswer::Unknown(error.to_string())
                }
                Err(error) => return Box::pin(self.explain(node, &token, &error)).await,
            };
        }
        answer
    }

    /// Lists the token among the keys, and that of the operator's shell.
    async fn list_tokens(&self) -> Vec<SecretString> {
        let keys = match self.find_source_keys().await {
            Ok(keys) => Some(keys),
            Err(_) => self.find_any_keys().await.ok(),
        };
        let own = keys.filter(Keys::has_token).map(|it| it.token);
        let of_shell = self.cli_token.as_ref().map(|it| it.secret().clone());
        let all = own.into_iter().chain(of_shell);
        all.dedup_by(|one, other| one.expose_secret() == other.expose_secret())
            .collect()
    }

    async fn explain(&self, node: &dyn Node, token: &SecretString, error: &Error) -> ClientAnswer {
        if matches!(error, Error::Timeout { .. }) {
            let plain = node.lookup_self(token).await;
            if !plain.is_err_and(|it| it.is_failure_of_server()) {
                return ClientAnswer::Failed(RequestFailure::Transactions);
            }
        } else if error.is_transient() || error.status() != Some(500) {
            // The state of the member and of Raft explain a server that is away or has no leader.
            return ClientAnswer::Unknown(error.to_string());
        }
        let log = self.read_log(node.name(), LOG_LINES).await;
        ClientAnswer::Failed(find_cause(&error.to_string(), &log))
    }
}

fn find_cause(answer: &str, log: &[String]) -> RequestFailure {
    if let Some(line) = log.iter().rfind(|it| has_message(it, AUDIT_FAILURE)) {
        let from_message = line
            .split_once(AUDIT_FAILURE)
            .filter(|_| !line.starts_with('{'));
        let words = from_message.map_or_else(|| line.clone(), |it| [AUDIT_FAILURE, it.1].concat());
        return RequestFailure::AuditLog(words);
    }
    let is_error =
        |it: &&String| it.contains(" [ERROR] ") || it.starts_with(r#"{"@level":"error""#);
    let answer = answer.split_whitespace().join(" ");
    RequestFailure::Other(match log.iter().rfind(is_error) {
        Some(line) => format!("{answer}; the last error in its log: {}", line.trim()),
        None => answer,
    })
}

impl ClientAnswer {
    pub const fn find_failure(&self) -> Option<&RequestFailure> {
        match self {
            Self::Failed(failure) => Some(failure),
            _ => None,
        }
    }

    /// Returns whether clients are served; `None` if no request has shown that.
    pub const fn is_served(&self) -> Option<bool> {
        match self {
            Self::Served => Some(true),
            Self::Failed(_) => Some(false),
            Self::NoToken | Self::Unknown(_) => None,
        }
    }

    /// Says whether clients are served by a server in this `state`, such as "openbao-0 leads".
    ///
    /// `served` is the sentence for a request that was answered.
    pub fn describe(&self, state: &str, served: String) -> String {
        match self {
            Self::Served => served,
            Self::Failed(failure) => format!("clients are not served: {state}, but {failure}"),
            Self::NoToken => format!("{state}, but no request was tried: there is no token"),
            Self::Unknown(why) => format!("{state}, but no request could be tried: {why}"),
        }
    }

    /// Judges the answer of a member.
    pub fn judge(&self, member: &str) -> Finding {
        let unchecked = |why: &str| {
            let hint =
                "give a token that may list `sys/policies/acl`, with the keys or in BAO_TOKEN";
            Finding::unchecked(CLIENT_REQUEST, format!("whether {member} serves: {why}"))
                .with_hint(hint)
        };
        match self {
            Self::Served => Finding::pass(
                CLIENT_REQUEST,
                format!("{member} answers a request with a token"),
            ),
            Self::Failed(failure) => Finding::fail(
                CLIENT_REQUEST,
                format!("{member} {failure}"),
                failure.describe_task(),
            ),
            Self::NoToken => unchecked("there is no token"),
            Self::Unknown(why) => unchecked(why),
        }
    }
}

impl RequestFailure {
    /// Says what a person can do about it.
    pub const fn describe_task(&self) -> &'static str {
        match self {
            Self::AuditLog(_) => {
                "let it write there again: free some space on that volume, or enlarge it. A server refuses every request \
                 that it cannot log"
            }
            Self::Transactions => "restart the member that leads",
            Self::Other(_) => "correct what that error names; the member's log has the details",
        }
    }
}

impl fmt::Display for RequestFailure {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AuditLog(line) => write!(out, "cannot write its audit log ({line})"),
            Self::Transactions => write!(
                out,
                "answers no request that needs a transaction: all are in use, as after the deadlock of KV v2 in OpenBao \
                 2.7.4 and earlier"
            ),
            Self::Other(why) => write!(out, "fails requests ({why})"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_own_message_of_the_server_blames_its_audit_log() {
        let find = |lines: &[&str]| {
            let log: Vec<String> = lines.iter().map(ToString::to_string).collect();
            find_cause("500: 1 error:\n\t* internal error", &log).to_string()
        };
        let own = r#"2026-01-01T10:00:00.0Z [ERROR] audit: backend failed to log request: backend=file/ error="write /logs/a: no space""#;
        let next = "2026-01-01T10:00:00.0Z [ERROR] core: failed to audit request";
        assert_eq!(
            find(&[own, next]),
            r#"cannot write its audit log (backend failed to log request: backend=file/ error="write /logs/a: no space")"#
        );
        let json =
            r#"{"@level":"error","@message":"backend failed to log request","error":"/logs/a"}"#;
        assert_eq!(
            find(&[json]),
            format!("cannot write its audit log ({json})")
        );
        let of_client = r#"{"type":"request","request":{"path":"audit: backend failed to log"}}"#;
        assert_eq!(
            find(&[of_client]),
            "fails requests (500: 1 error: * internal error)"
        );
        assert!(find(&[next, of_client]).ends_with("failed to audit request)"));
    }
}
