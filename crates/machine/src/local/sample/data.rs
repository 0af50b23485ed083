//! Sample data: requests to the source, and the values that the migrated cluster must return too.

use std::fmt;
use std::path::Path;

use futures_util::{StreamExt, TryStreamExt, stream};
use secrecy::SecretString;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::local::json;
use baoctl_bao::{HttpNode, Node};
use baoctl_core::journal::Armed;
use baoctl_platform::{Result, ensure, refused};

/// The contents of a sample source.
///
/// It has valid credentials: its file is private, and `Debug` shows only counts.
#[derive(Clone, Serialize, Deserialize)]
pub struct SampleData {
    /// The source's cluster id.
    pub cluster_id: String,
    /// Number of files in the source's data directory.
    pub entries: u64,
    /// Requests with their values.
    pub samples: Vec<Sample>,
    /// Paths of the child namespaces, for example `sales/emea/`.
    pub namespaces: Vec<String>,
}

/// A request, and a value in its response.
#[derive(Clone, Serialize, Deserialize)]
pub struct Sample {
    /// The API path with its namespace, for example `secret/data/app`.
    pub path: String,
    /// The version of a secret.
    pub version: Option<u64>,
    /// The body of a write, which only the active member answers; `None` for a read.
    pub body: Option<Value>,
    /// The token of the request; `None` for the operator's.
    pub token: Option<String>,
    /// A JSON pointer to the value in the response, for example `/data/data`.
    pub pointer: String,
    /// The value; `None` for a version that was deleted.
    pub value: Option<Value>,
}

impl Sample {
    /// Creates a read without its value.
    pub(super) fn read(path: impl Into<String>, pointer: &str) -> Self {
        Self {
            path: path.into(),
            version: None,
            body: None,
            token: None,
            pointer: pointer.to_owned(),
            value: None,
        }
    }

    /// Creates a write without its value.
    pub(super) fn write(path: impl Into<String>, body: Value, pointer: &str) -> Self {
        Self {
            body: Some(body),
            ..Self::read(path, pointer)
        }
    }

    /// Sends the request and returns the value in its response.
    pub(super) async fn send(
        &self,
        node: &HttpNode,
        operator: &SecretString,
    ) -> Result<Option<Value>> {
        let own = self.token.as_deref().map(SecretString::from);
        let token = own.as_ref().unwrap_or(operator);
        let response = if let Some(body) = &self.body {
            // No journal: a source is new, and a sample decrypts or logs in, which changes no data.
            let armed = Armed::for_own_server();
            node.write(token, &self.path, body, &armed).await?
        } else {
            let version = self.version.map(|version| version.to_string());
            let query: Vec<_> = version.iter().map(|it| ("version", it.as_str())).collect();
            node.read_with(token, &self.path, &query).await?
        };
        Ok(response.and_then(|it| it.pointer(&self.pointer).cloned()))
    }

    async fn verify(&self, node: &HttpNode, operator: &SecretString) -> Result<()> {
        let value = self.send(node, operator).await?;
        require_same(node, &self.path, value == self.value)
    }
}

impl fmt::Debug for SampleData {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("SampleData")
            .field("cluster_id", &self.cluster_id)
            .field("entries", &self.entries)
            .field("samples", &self.samples.len())
            .finish_non_exhaustive()
    }
}

impl SampleData {
    /// Writes it to a private file, which is replaced whole.
    pub fn save(&self, path: &Path) -> Result<()> {
        json::write(path, self)
    }

    /// Reads a file that [`SampleData::save`] wrote.
    pub fn load(path: &Path) -> Result<Self> {
        json::read(path)?.ok_or_else(|| refused!("{} does not exist", path.display()))
    }
}

/// Reads all sample data back through one member, and returns the number of values.
///
/// The first difference is an error that names the request without its value. Only the `active`
/// member decrypts and logs in.
pub async fn verify(
    data: &SampleData,
    node: &HttpNode,
    token: &SecretString,
    active: bool,
) -> Result<u64> {
    let status = node.seal_status().await?;
    let is_same = status.cluster_id.as_ref() == Some(&data.cluster_id);
    require_same(node, "the cluster id", is_same)?;
    let mut samples: Vec<&Sample> = data.samples.iter().collect();
    samples.retain(|sample| active || sample.body.is_none());
    stream::iter(samples)
        .map(|sample| sample.verify(node, token))
        .buffer_unordered(16)
        .try_fold(1, |checked, ()| async move { Ok(checked + 1) })
        .await
}

fn require_same(node: &HttpNode, what: &str, is_same: bool) -> Result<()> {
    ensure!(is_same, "{}: {what} differs from the source", node.name());
    Ok(())
}
