//! What the next start of a member opens and reads: its store, and the files of its configuration.
//!
//! No trial shows these, since a scratch server has a store and a listener of its own.

use std::collections::BTreeSet;

use async_trait::async_trait;

use super::Result;
use super::config::hcl::{Object, is_true};

/// Prints each argument that is missing, empty or unreadable.
const FIND_UNREADABLE: &str =
    r#"for file; do [ -r "$file" ] && { [ -s "$file" ] || [ -d "$file" ]; } || echo "$file"; done"#;
/// Prints the store that the server has open, unless that is the one in `$1`.
///
/// `$2` is the server's directory in `/proc`, where it is not alone. If its files cannot be seen, a
/// store in `$1` counts as its own.
const FIND_OTHER_STORE: &str = r#"process=${2:-/proc/[0-9]*}
for file in $process/fd/*; do [ ! "$file" -ef "$1/vault.db" ] || exit 0; done
open=$(ls -l $process/fd/ 2>/dev/null | sed -n 's|^[^>]*-> \(/.*/vault\.db.*\)|\1|p' | head -n 1)
if [ -n "$open" ]; then echo "$open"; elif [ ! -e "$1/vault.db" ]; then echo unseen; fi"#;

const OF_LISTENER: [&str; 3] = ["tls_cert_file", "tls_key_file", "tls_client_ca_file"];
const OF_PEER: [&str; 3] = [
    "leader_ca_cert_file",
    "leader_client_cert_file",
    "leader_client_key_file",
];
/// The options of seals that name a file without `file://`.
const OF_SEAL: [&str; 8] = [
    "ca_cert",
    "client_cert",
    "client_key",
    "credentials",
    "lib",
    "tls_ca_cert",
    "tls_client_cert",
    "tls_client_key",
];

/// The store that a running server has open.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum OpenStore {
    /// The one that its next start opens.
    #[default]
    Configured,
    /// One in another directory, which is named if it can be seen.
    Elsewhere(Option<String>),
    /// One that was deleted or moved aside since.
    Removed,
}

/// Where the store of a running member is, and where its next start would look for it.
#[derive(Debug, Clone, Default)]
pub struct StorePlace {
    pub open: OpenStore,
    /// The directory of the storage stanza.
    pub next: String,
}

/// The next start of a member, seen from beside its running server.
#[async_trait]
pub trait StartInputs: Send + Sync {
    /// Runs a script on some paths, with the user and the mounts of the member's server.
    async fn run_as_server(&self, member: &str, script: &str, paths: &[String]) -> Result<String>;
    /// Returns the configuration of that start.
    async fn read_next_config(&self, member: &str) -> Result<Object>;
    /// Finds the store of a member that runs on Raft, by [`find_open_store`].
    async fn locate_store(&self, member: &str) -> Result<StorePlace>;
    /// Names what that start would not find of these files, and of what its platform gives it.
    async fn find_missing(&self, member: &str, files: Vec<String>) -> Result<Vec<String>> {
        find_unreadable(self, member, &files).await
    }
}

/// Lists the files that the running server could not read again.
pub async fn find_unreadable(
    inputs: &(impl StartInputs + ?Sized),
    member: &str,
    files: &[String],
) -> Result<Vec<String>> {
    if files.is_empty() {
        return Ok(Vec::new());
    }
    let printed = inputs.run_as_server(member, FIND_UNREADABLE, files).await?;
    Ok(printed.lines().map(str::to_owned).collect())
}

/// Compares the server's open files with the store in `next`. `process` is its id, if it may not be alone.
pub async fn find_open_store(
    inputs: &impl StartInputs,
    member: &str,
    next: &str,
    process: Option<u32>,
) -> Result<OpenStore> {
    let mut paths = vec![next.to_owned()];
    paths.extend(process.map(|id| format!("/proc/{id}")));
    let printed = inputs
        .run_as_server(member, FIND_OTHER_STORE, &paths)
        .await?;
    Ok(match printed.trim() {
        "" => OpenStore::Configured,
        "unseen" => OpenStore::Elsewhere(None),
        file => match file.strip_suffix("/vault.db") {
            Some(it) if !it.contains("/raft-aside-") => OpenStore::Elsewhere(Some(it.to_owned())),
            _ => OpenStore::Removed,
        },
    })
}

/// Lists the files and directories without which a server does not start, or does not unseal.
pub fn list_read(body: &Object) -> Vec<String> {
    let mut files = BTreeSet::new();
    for listener in body.blocks(&["listener"]).map(|it| it.object) {
        let has_tls = listener.text("tls_disable").is_none_or(|it| !is_true(it));
        let named = OF_LISTENER.iter().filter_map(|it| listener.text(it));
        files.extend(named.filter(|_| has_tls));
    }
    for (path, value) in body.list_settings() {
        let (stanza, _) = path.split_once('.').unwrap_or_default();
        let (_, name) = path.rsplit_once('.').unwrap_or_default();
        files.extend(match (stanza, value.strip_prefix("file://")) {
            ("seal", Some(file)) => Some(file),
            // Some take the contents instead.
            ("seal", None) if OF_SEAL.contains(&name) && value.starts_with('/') => Some(value),
            _ => OF_PEER.contains(&name).then_some(value),
        });
    }
    files.extend(body.text("plugin_directory"));
    // A start script fills in a variable.
    files.retain(|it| !it.is_empty() && !it.contains('$'));
    files.into_iter().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_listeners_peers_seals_and_plugins_are_listed_in_hcl_and_json() {
        let hcl = r#"plugin_directory = "/plugins"
            listener "tcp" { tls_cert_file = "/tls/crt" tls_key_file = "$KEY" }
            listener "tcp" { tls_disable = 1 tls_cert_file = "/unused" }
            storage "raft" { path = "/data" retry_join { leader_ca_cert_file = "/tls/ca" } }
            seal "transit" { token = "file:///token" tls_ca_cert = "/seal/ca" mount_path = "/t" }"#;
        let json = r#"{"plugin_directory": "/plugins", "listener": [{"tcp": {"tls_cert_file": "/tls/crt"}}],
            "storage": {"raft": {"retry_join": [{"leader_ca_cert_file": "/tls/ca"}]}},
            "seal": {"transit": {"token": "file:///token", "tls_ca_cert": "/seal/ca"}}}"#;
        for text in [hcl, json] {
            assert_eq!(
                list_read(&Object::parse(text).unwrap()),
                ["/plugins", "/seal/ca", "/tls/ca", "/tls/crt", "/token"]
            );
        }
    }
}
