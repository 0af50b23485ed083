//! Finds the namespaces of a cluster that serves, their seals and their mounts.
//!
//! What a namespace does not show is listed, and ends nothing.

use secrecy::SecretString;

use super::Result;
use baoctl_bao::Node;

/// The cure of a sealed namespace. Its holders are not those of the cluster's shares.
pub const UNSEAL_NAMESPACE: &str =
    "the holders of its own shares unseal each: `bao namespace unseal -namespace=PARENT NAME`";

/// The namespaces of a cluster by path, for example `a/b/`. The root has an empty one.
#[derive(Debug, Default)]
pub struct Namespaces {
    /// Those that answer.
    open: Vec<String>,
    /// Those with a seal of their own that is open. Its key is only in the members' memory.
    pub unsealed: Vec<String>,
    /// Those that are sealed. They hide their mounts and their children.
    pub sealed: Vec<String>,
    /// The refused calls for children and mounts.
    pub unread: Vec<String>,
    /// The refused calls for seals.
    pub(crate) unread_seals: Vec<String>,
}

/// A secrets engine or an auth method.
#[derive(Debug)]
pub(crate) struct MountedPlugin {
    pub(crate) namespace: String,
    pub(crate) is_auth: bool,
    /// Its key in `sys/mounts` or `sys/auth`.
    pub(crate) path: String,
    /// Its type, which is the plugin's name in the catalog.
    pub(crate) kind: String,
    /// Its `plugin_version`; empty for a built-in plugin, and for one without a version.
    pub(crate) version: String,
}

impl MountedPlugin {
    /// Returns its path in the API from the root, for example `sales/auth/ldap/`.
    pub(crate) fn route(&self) -> String {
        let table = if self.is_auth { "auth/" } else { "" };
        format!("{}{table}{}", self.namespace, self.path)
    }
}

/// True for the answer of a namespace that is sealed.
pub(super) fn is_of_sealed_namespace(error: &baoctl_bao::Error) -> bool {
    error.to_string().contains("namespace is sealed")
}

/// Returns an answer, or adds the server's refusal to `refused`.
fn keep_refusal<T>(answer: baoctl_bao::Result<T>, refused: &mut Vec<String>) -> Result<Option<T>> {
    match answer {
        Err(error) if error.status().is_some() && !error.is_transient() => {
            let words = error.to_string();
            refused.push(words.split_whitespace().collect::<Vec<_>>().join(" "));
            Ok(None)
        }
        answer => Ok(Some(answer?)),
    }
}

impl Namespaces {
    /// Reads all namespaces. If the data had no `children`, the token need not list them.
    pub async fn read(node: &dyn Node, token: &SecretString, children: u64) -> Result<Self> {
        let (mut found, mut ahead) = (Self::default(), vec![String::new()]);
        while let Some(parent) = ahead.pop() {
            let names = match node.list(token, &format!("{parent}sys/namespaces")).await {
                Err(error) if children == 0 && error.status() == Some(403) => Ok(Vec::new()),
                Err(error) if is_of_sealed_namespace(&error) => {
                    found.sealed.push(parent);
                    continue;
                }
                names => names,
            };
            for name in keep_refusal(names, &mut found.unread)?.unwrap_or_default() {
                let path = format!("{parent}{name}");
                let status = format!("{parent}sys/namespaces/{name}seal-status");
                let status = match node.read(token, &status).await {
                    // It has no seal, or the server is older than 2.6.
                    Err(error) if error.status() == Some(400) => None,
                    status => keep_refusal(status, &mut found.unread_seals)?.flatten(),
                };
                match status.and_then(|it| it["data"]["sealed"].as_bool()) {
                    Some(true) => found.sealed.push(path),
                    own_seal => {
                        found.unsealed.extend(own_seal.map(|_| path.clone()));
                        ahead.push(path);
                    }
                }
            }
            found.open.push(parent);
        }
        Ok(found)
    }

    /// Reads the mounts and auth methods of those that answer.
    pub(crate) async fn read_mounts(
        &mut self,
        node: &dyn Node,
        token: &SecretString,
    ) -> Result<Vec<MountedPlugin>> {
        let mut mounts = Vec::new();
        for namespace in &self.open {
            for table in ["mounts", "auth"] {
                let rows = node.read(token, &format!("{namespace}sys/{table}")).await;
                let rows = keep_refusal(rows, &mut self.unread)?
                    .flatten()
                    .unwrap_or_default();
                for (path, row) in rows["data"].as_object().into_iter().flatten() {
                    let text = |name: &str| row[name].as_str().unwrap_or_default().to_owned();
                    mounts.push(MountedPlugin {
                        namespace: namespace.clone(),
                        is_auth: table == "auth",
                        path: path.clone(),
                        kind: text("type"),
                        version: text("plugin_version"),
                    });
                }
            }
        }
        Ok(mounts)
    }

    /// Says which namespaces a stop of all members seals, and which did not tell.
    pub fn describe_own_seals(&self) -> Vec<String> {
        let own = "namespaces with a seal of their own, which close once no member runs (a restart of the only voter, \
                   the rollback of an upgrade by its snapshot)";
        let unknown = [&self.unread[..], &self.unread_seals].concat();
        let own = name_all(own, &self.unsealed).into_iter();
        let doubt = "cannot tell which namespaces have a seal of their own";
        own.chain(name_all(doubt, &unknown)).collect()
    }
}

/// Returns `what: a, b`, or `None` without any name.
pub fn name_all(what: &str, names: &[String]) -> Option<String> {
    (!names.is_empty()).then(|| format!("{what}: {}", names.join(", ")))
}
