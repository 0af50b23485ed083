//! Reads mounts, auth methods, policies, audit devices and child namespaces from a server.

use std::collections::BTreeMap;

use secrecy::SecretString;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::namespaces::is_of_sealed_namespace;
use super::{Configuration, Error, Namespace, Result, ensure};
use baoctl_bao::Node;

/// Reads the configuration of the root namespace.
pub async fn read_tables(node: &dyn Node, token: &SecretString) -> Result<Configuration> {
    Ok(Configuration {
        mounts: node.mounts(token).await?,
        auth: node.auth_methods(token).await?,
        policies: node.policies(token).await?,
        audit: node.audit_devices(token).await?,
        namespaces: BTreeMap::new(),
    })
}

/// Reads the configuration of each child namespace, by path.
pub async fn read_namespaces(
    node: &dyn Node,
    token: &SecretString,
) -> Result<BTreeMap<String, Namespace>> {
    read_namespaces_with(node, token, false).await
}

/// Reads them, and with `skips_sealed` leaves out those that are sealed instead of failing.
pub async fn read_namespaces_with(
    node: &dyn Node,
    token: &SecretString,
    skips_sealed: bool,
) -> Result<BTreeMap<String, Namespace>> {
    let (mut found, mut ahead) = (BTreeMap::new(), vec![String::new()]);
    while let Some(parent) = ahead.pop() {
        for name in node.list(token, &format!("{parent}sys/namespaces")).await? {
            let row = format!("{parent}sys/namespaces/{}", name.trim_end_matches('/'));
            let path = format!("{parent}{name}");
            let row: NamespaceRow = data(node, token, &row).await?;
            let mut namespace = row.to_namespace()?;
            namespace.policies = match node.list(token, &format!("{path}sys/policies/acl")).await {
                Err(error) if skips_sealed && is_of_sealed_namespace(&error) => continue,
                policies => policies?,
            };
            namespace.policies.sort_unstable();
            namespace.mounts = data(node, token, &format!("{path}sys/mounts")).await?;
            namespace.auth = data(node, token, &format!("{path}sys/auth")).await?;
            found.insert(path.clone(), namespace);
            ahead.push(path);
        }
    }
    Ok(found)
}

/// A row of `sys/namespaces`. The storage has the same fields.
#[derive(Deserialize)]
pub(super) struct NamespaceRow {
    id: String,
    uuid: String,
    /// Its path from the root, for example `a/b/`.
    pub(super) path: String,
    #[serde(default)]
    tainted: bool,
}

impl NamespaceRow {
    /// Returns the namespace without its contents. Refuses one that is being deleted.
    pub(super) fn to_namespace(&self) -> Result<Namespace> {
        let path = &self.path;
        ensure!(
            !self.tainted,
            "the namespace {path} is being deleted: let the server run, unsealed, until it is gone"
        );
        Ok(Namespace {
            uuid: self.uuid.clone(),
            id: self.id.clone(),
            mounts: BTreeMap::new(),
            auth: BTreeMap::new(),
            policies: Vec::new(),
        })
    }
}

/// Returns the `data` of a response, which must exist.
async fn data<T: DeserializeOwned>(node: &dyn Node, token: &SecretString, path: &str) -> Result<T> {
    let answer = node.read(token, path).await?;
    let data = answer.and_then(|mut answer| answer.get_mut("data").map(Value::take));
    // The error of the parser could contain a value.
    data.and_then(|data| serde_json::from_value(data).ok())
        .ok_or_else(|| Error::refused(format!("{}: GET {path}: unexpected response", node.name())))
}
