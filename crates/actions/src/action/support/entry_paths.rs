//! Maps the storage keys of entries to the paths that clients use.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::action::prelude::*;
use baoctl_bao::{Mount, Node};
use baoctl_core::files::write_private;

/// Mounts of a freshly initialised server.
pub const FRESH_MOUNTS: [&str; 4] = ["auth/token/", "cubbyhole/", "identity/", "sys/"];
/// Policies of a freshly initialised server.
pub const FRESH_POLICIES: [&str; 2] = ["default", "root"];
/// Entries that every server writes below its own mounts, or that go with a token.
const OWN_ENTRIES: [&str; 6] = [
    "cubbyhole/",
    "identity/casesensitivity",
    "identity/oidc_provider/assignment/allow_all",
    "identity/oidc_provider/provider/default",
    "identity/oidc_tokens/named_keys/default",
    "identity/oidc_tokens/public_keys/",
];

/// The mounts of a server and its child namespaces, by their storage prefix.
pub struct MountTable(BTreeMap<String, Row>);

struct Row {
    /// Its path with its namespace's, for example `a/kv/`.
    path: String,
    /// Length of the namespace's part of the path.
    namespace: usize,
    is_versioned: bool,
}

/// Returns true if a mount encrypts the names of its secrets.
///
/// Only its API lists them.
fn is_versioned(mount: &Mount) -> bool {
    let mut options = mount.options.iter().flatten();
    mount.kind == "kv" && options.any(|(name, value)| name == "version" && value == "2")
}

impl MountTable {
    /// Creates the table of a server's configuration.
    pub fn new(configuration: &Configuration) -> Self {
        let mut rows = BTreeMap::new();
        for scope in configuration.scopes() {
            for (stored, route, mount) in scope.list_mounts() {
                let row = Row {
                    path: format!("{}{route}", scope.path),
                    namespace: scope.path.len(),
                    is_versioned: is_versioned(mount),
                };
                rows.insert(stored, row);
            }
        }
        Self(rows)
    }

    fn find(&self, key: &str) -> Option<(&str, bool, String)> {
        let parts = if key.starts_with("namespaces/") { 3 } else { 1 };
        let id = key.match_indices('/').nth(parts)?.0;
        let row = self.0.get(&key[..id])?;
        let path = format!("{}{}", row.path, &key[id + 1..]);
        let within = &path[row.namespace..];
        let own = OWN_ENTRIES.iter().any(|own| within.starts_with(own));
        (!own).then_some((&row.path, row.is_versioned, path))
    }

    /// Returns the mount of an entry, for example `kv/`; `None` for the server's own entries.
    pub fn mount_of(&self, key: &str) -> Option<&str> {
        self.find(key).map(|(mount, ..)| mount)
    }

    /// Returns the mount and the path of an entry, for example `kv/` and `kv/app/db`.
    ///
    /// `None` if clients know it by another name.
    pub fn path_of(&self, key: &str) -> Option<(&str, String)> {
        let (mount, is_versioned, path) = self.find(key)?;
        (!is_versioned).then_some((mount, path))
    }
}

/// The secrets in versioned mounts, whose names are encrypted in storage.
#[derive(Default, Serialize, Deserialize)]
pub struct VersionedSecrets {
    /// The run that listed them.
    pub run: Uuid,
    /// The secrets by mount.
    pub secrets: BTreeMap<String, BTreeSet<String>>,
    /// Mounts that could not be listed, with the server's error.
    pub unlisted: BTreeMap<String, String>,
}

/// The file that keeps the source's versioned secrets after the seal.
pub const SOURCE_PATHS: &str = "source.paths";

impl VersionedSecrets {
    /// Returns the paths of the versioned mounts.
    pub fn mounts(configuration: &Configuration) -> impl Iterator<Item = String> {
        configuration.scopes().flat_map(|scope| {
            let versioned = scope.mounts.iter().filter(|(_, mount)| is_versioned(mount));
            versioned.map(move |(path, _)| format!("{}{path}", scope.path))
        })
    }

    /// Lists the secrets through the server's API, as far as the token may.
    pub async fn list(
        ctx: &Context,
        node: &dyn Node,
        token: &SecretString,
        configuration: &Configuration,
    ) -> Result<Self> {
        let mut found = Self {
            run: ctx.run,
            ..Self::default()
        };
        for mount in Self::mounts(configuration) {
            ctx.meter
                .waiting(&format!("the names of the secrets in {mount}"));
            match list_secrets(node, token, &mount).await {
                Ok(secrets) => drop(found.secrets.insert(mount, secrets)),
                Err(error) if error.status().is_some() => {
                    let why = format!("cannot list the secrets in {mount}: {error}");
                    ctx.note(Level::Warn, why);
                    found.unlisted.insert(mount, error.to_string());
                }
                Err(error) => return Err(error),
            }
        }
        Ok(found)
    }

    /// Saves them in the run's directory: they are too many for the journal.
    pub async fn save(&self, ctx: &Context) -> Result<()> {
        let text = serde_json::to_vec(self).unwrap_or_default();
        let path = ctx.file(SOURCE_PATHS);
        blocking(move || write_private(&path, &text)).await
    }

    /// Loads the secrets that this run saved on this machine.
    pub fn load(ctx: &Context) -> Option<Self> {
        let text = std::fs::read(ctx.file(SOURCE_PATHS)).ok()?;
        let found: Self = serde_json::from_slice(&text).ok()?;
        (found.run == ctx.run).then_some(found)
    }
}

async fn list_secrets(
    node: &dyn Node,
    token: &SecretString,
    mount: &str,
) -> Result<BTreeSet<String>> {
    let (mut secrets, mut ahead) = (BTreeSet::new(), vec![String::new()]);
    while let Some(directory) = ahead.pop() {
        let listed = format!("{mount}metadata/{directory}");
        for name in node.list(token, &listed).await? {
            let path = format!("{directory}{name}");
            if name.ends_with('/') {
                ahead.push(path);
            } else {
                secrets.insert(format!("{mount}{path}"));
            }
        }
    }
    Ok(secrets)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mount(kind: &str, uuid: &str, version: Option<&str>) -> Mount {
        let version = version.map(|version| [("version".to_owned(), version.to_owned())].into());
        Mount {
            kind: kind.to_owned(),
            uuid: uuid.to_owned(),
            accessor: String::new(),
            local: false,
            options: version,
        }
    }

    #[test]
    fn entry_paths_are_those_that_clients_use() {
        let row = |path: &str, mount| (path.to_owned(), mount);
        let child = Namespace {
            uuid: "n".to_owned(),
            id: "x".to_owned(),
            mounts: [
                row("kv/", mount("kv", "5", Some("1"))),
                row("identity/", mount("ns_identity", "6", None)),
                row("new/", mount("kv", "7", Some("2"))),
            ]
            .into(),
            auth: [row("approle/", mount("approle", "8", None))].into(),
            policies: Vec::new(),
        };
        let configuration = Configuration {
            mounts: [
                row("kv/", mount("kv", "1", Some("1"))),
                row("new/", mount("kv", "2", Some("2"))),
                row("identity/", mount("identity", "3", None)),
            ]
            .into(),
            auth: [row("approle/", mount("approle", "4", None))].into(),
            namespaces: [("a/b/".to_owned(), child)].into(),
            ..Configuration::default()
        };
        let mounted = MountTable::new(&configuration);
        let path = |key| {
            mounted
                .path_of(key)
                .map(|(mount, path)| format!("{mount} {path}"))
        };
        assert_eq!(path("logical/1/app/db").unwrap(), "kv/ kv/app/db");
        assert_eq!(
            path("auth/4/role/x").unwrap(),
            "auth/approle/ auth/approle/role/x"
        );
        assert_eq!(
            path("namespaces/n/logical/5/app/db").unwrap(),
            "a/b/kv/ a/b/kv/app/db"
        );
        assert_eq!(
            path("namespaces/n/auth/8/role/x").unwrap(),
            "a/b/auth/approle/ a/b/auth/approle/role/x"
        );
        // Its names are encrypted, but it holds something.
        assert_eq!(
            (
                path("logical/2/versions/x"),
                mounted.mount_of("logical/2/versions/x")
            ),
            (None, Some("new/"))
        );
        // An entity of a client, and what every server has.
        assert_eq!(
            path("logical/3/packer/buckets/7").unwrap(),
            "identity/ identity/packer/buckets/7"
        );
        for own in [
            "logical/3/oidc_provider/provider/default",
            "logical/9/x",
            "sys/policy/app",
            "core/mounts",
            "logical",
            "namespaces/n/logical/6/oidc_provider/provider/default",
            "namespaces/n/sys/policy/app",
            "namespaces/m/logical/5/app/db",
            "namespaces/n",
        ] {
            assert_eq!((path(own), mounted.mount_of(own)), (None, None), "{own}");
        }
        assert_eq!(
            VersionedSecrets::mounts(&configuration).collect::<Vec<_>>(),
            ["new/", "a/b/new/"]
        );
    }
}
