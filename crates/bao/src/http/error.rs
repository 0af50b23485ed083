//! Classifies transport errors: did the server carry out the call?

use std::time::Duration;

use itertools::Itertools;
use rustls::CertificateError;
use secrecy::{ExposeSecret, SecretString};

use super::tls;
use crate::{Error, Result};

/// A call as errors describe it: node, method and path, never a query or a body.
#[derive(Debug, Clone)]
pub(super) struct Call {
    /// The node's name.
    pub node: String,
    /// Method and path, for example `PUT sys/unseal`.
    pub name: String,
    /// Its deadline.
    pub deadline: Duration,
    /// The token or share in the request.
    pub secret: Option<SecretString>,
}

impl Call {
    /// Limits one step of the call to its deadline.
    pub async fn limit<T>(&self, step: impl Future<Output = T>) -> Result<T> {
        let done = tokio::time::timeout(self.deadline, step).await;
        done.map_err(|_| self.timeout(self.deadline))
    }

    /// Converts a transport error by its effect on the outcome.
    pub fn transport(&self, error: &reqwest::Error) -> Error {
        if let Some(failure) = tls::find_failure(error) {
            return Error::Tls {
                node: self.node.clone(),
                call: self.name.clone(),
                why: match failure {
                    rustls::Error::InvalidCertificate(CertificateError::Other(why)) => {
                        format!("invalid peer certificate: {why}")
                    }
                    _ => failure.to_string(),
                },
                cure: tls::describe_cure(failure),
            };
        }
        // A connect timeout is also a timeout, but nothing was sent.
        if error.is_connect() || error.is_builder() {
            return self.unreachable(chain(error));
        }
        if error.is_timeout() {
            return self.timeout(self.deadline);
        }
        self.broken(chain(error))
    }

    /// Returns the error for a passed deadline.
    pub fn timeout(&self, after: Duration) -> Error {
        Error::Timeout {
            node: self.node.clone(),
            call: self.name.clone(),
            after,
        }
    }

    /// Returns the error for a failed connection.
    pub fn unreachable(&self, why: impl Into<String>) -> Error {
        Error::Unreachable {
            node: self.node.clone(),
            call: self.name.clone(),
            why: why.into(),
        }
    }

    /// Returns the error for a broken connection.
    pub fn broken(&self, why: impl Into<String>) -> Error {
        Error::Broken {
            node: self.node.clone(),
            call: self.name.clone(),
            why: why.into(),
        }
    }

    /// Returns the error for an unexpected response.
    pub fn malformed(&self, why: impl Into<String>) -> Error {
        Error::Malformed {
            node: self.node.clone(),
            call: self.name.clone(),
            why: why.into(),
        }
    }

    /// Returns the error for an error status. The secret of the request is removed from the
    /// messages of the server.
    pub fn status(&self, status: u16, mut errors: Vec<String>) -> Error {
        if let Some(secret) = &self.secret
            && !secret.expose_secret().is_empty()
        {
            for error in &mut errors {
                *error = error.replace(secret.expose_secret(), "[redacted]");
            }
        }
        Error::Status {
            node: self.node.clone(),
            call: self.name.clone(),
            status,
            errors,
        }
    }

    /// Returns the error for a redirect.
    pub fn redirected(&self) -> Error {
        Error::Redirected {
            node: self.node.clone(),
            call: self.name.clone(),
        }
    }
}

/// Joins the causes of an error; the outermost message only repeats the address.
fn chain(error: &reqwest::Error) -> String {
    let causes = std::iter::successors(std::error::Error::source(error), |it| it.source());
    let reasons = causes.map(ToString::to_string).dedup();
    let joined = reasons.reduce(|all, next| format!("{all}: {next}"));
    joined.unwrap_or_else(|| "no further reason".to_owned())
}
