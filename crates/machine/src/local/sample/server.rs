//! The running source: requests that fill it, and its unseal.

use std::time::Duration;

use secrecy::SecretString;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::data::Sample;
use crate::local::LocalPlatform;
use baoctl_bao::{Health, HttpNode, Keys, Node};
use baoctl_core::journal::Armed;
use baoctl_platform::prelude::*;
use baoctl_platform::{Error, Result, SecretName, bail};

/// Time for one unseal call.
const UNSEAL_TIMEOUT: Duration = Duration::from_mins(1);
/// Time from the unseal until the server is active.
const ACTIVE_TIMEOUT: Duration = Duration::from_mins(1);

/// A running source with a token that may change everything.
pub(super) struct Server {
    pub node: HttpNode,
    pub token: SecretString,
    /// The requests whose values the migrated cluster must return too.
    pub samples: Vec<Sample>,
}

impl Server {
    /// Writes to a path and ignores the response.
    pub async fn put(&self, path: impl Into<String>, body: Value) -> Result<()> {
        let request = Sample::write(path, body, "");
        request.send(&self.node, &self.token).await.map(drop)
    }

    /// Sends a request and keeps the value in its response.
    pub async fn record(&self, mut request: Sample) -> Result<Sample> {
        request.value = request.send(&self.node, &self.token).await?;
        let (path, pointer) = (&request.path, &request.pointer);
        if request.value.is_none() {
            bail!("{path}: the response has no {pointer}");
        }
        Ok(request)
    }

    /// Sends a request, and adds it to the samples with its value.
    pub async fn sample(&mut self, request: Sample) -> Result<()> {
        self.samples.push(self.record(request).await?);
        Ok(())
    }

    /// Sends a request and returns the text in its response.
    pub async fn text(&self, request: Sample) -> Result<String> {
        let value = self.record(request).await?.value.unwrap_or_default();
        Ok(value.as_str().unwrap_or_default().to_owned())
    }

    /// Writes a secret to an engine with versions (`secret/data/`) or without, and returns a sample
    /// of it.
    pub async fn write_secret(&self, path: String, value: Value) -> Result<Sample> {
        let (body, pointer) = if path.contains("secret/data/") {
            (json!({"data": value}), "/data/data")
        } else {
            (value.clone(), "/data")
        };
        self.put(&path, body).await?;
        Ok(Sample {
            value: Some(value),
            ..Sample::read(path, pointer)
        })
    }
}

/// Writes keys to the release's unseal Secret.
pub(super) async fn store_keys(platform: &LocalPlatform, keys: &Keys, armed: &Armed) -> Result<()> {
    let (name, secret) = (SecretName::Unseal, keys.to_secret());
    platform.write_secret(name, &secret, armed).await
}

/// Unseals the server and waits until it is active.
pub(super) async fn unseal(
    platform: &LocalPlatform,
    node: &HttpNode,
    shares: &[SecretString],
    armed: &Armed,
) -> Result<()> {
    // A server without shares unseals itself.
    let mut sealed = !shares.is_empty() || !node.seal_status().await?.recovery_seal;
    for share in shares {
        sealed = node.unseal(share, UNSEAL_TIMEOUT, armed).await?.sealed;
        if !sealed {
            break;
        }
    }
    if sealed {
        bail!(
            "{} is still sealed after all {} shares: they are too few, or they belong to other data",
            node.name(),
            shares.len()
        );
    }
    let deadline = Instant::now() + ACTIVE_TIMEOUT;
    while !matches!(node.health().await, Ok(Health::Active)) {
        if Instant::now() >= deadline || platform.instance(node.name()).await?.is_none() {
            return Err(explain_inactive(platform, node.name()).await);
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}

async fn explain_inactive(platform: &LocalPlatform, member: &str) -> Error {
    let log = platform.log_tail(member, 200).await.unwrap_or_default();
    let is_of_audit = |line: &String| line.contains("modifications to audit devices");
    let why = if log.iter().any(is_of_audit) {
        "it was unsealed, but its audit stanzas differ from those that the data was made with; use the same \
         stanzas with the same options"
    } else {
        "it was unsealed, but it does not become active"
    };
    Error::DidNotStart {
        member: member.to_owned(),
        why: why.to_owned(),
        log: log[log.len().saturating_sub(15)..].to_vec(),
    }
}
