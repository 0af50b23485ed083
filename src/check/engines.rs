//! Checks that the release's version has the plugin of each mount and auth method.
//!
//! Data of HashiCorp Vault may need some that OpenBao does not have built in. The server keeps such a
//! mount, says that it is mounted, and answers none of its clients.

use std::collections::BTreeMap;

use secrecy::SecretString;

use super::Findings;
use super::data::TESTED_VERSION;
use crate::bao::{Mount, Node};
use crate::context::{Configuration, Result, read_namespaces, read_tables};
use crate::model::StorageKind;

/// One of the two kinds of plugin that a mount table names.
struct Kind {
    /// Its name in a message.
    name: &'static str,
    /// Its name in the file names of published plugins.
    file: &'static str,
    /// Types that are built into each version.
    built_in: &'static [&'static str],
    /// Types that are built into 2.6 and earlier versions only.
    removed: &'static [&'static str],
    /// Types that OpenBao's makers publish as separate plugins.
    published: &'static [&'static str],
}

const ENGINES: Kind = Kind {
    name: "secrets engine",
    file: "secrets",
    built_in: &[
        // Vault mounts it by itself, and OpenBao leaves it alone.
        "agent_registry",
        "cubbyhole",
        "database",
        "generic",
        "identity",
        "kubernetes",
        "kv",
        "ns_cubbyhole",
        "ns_identity",
        "ns_system",
        "pki",
        "rabbitmq",
        "ssh",
        "system",
        "totp",
        "transit",
    ],
    removed: &["ldap", "openldap"],
    published: &["aws", "azure", "consul", "gcp", "gcpkms", "ldap", "nomad"],
};

const AUTH_METHODS: Kind = Kind {
    name: "auth method",
    file: "auth",
    built_in: &[
        "approle",
        "cert",
        "jwt",
        "kubernetes",
        "ns_token",
        "oidc",
        "token",
        "userpass",
    ],
    removed: &["kerberos", "ldap", "radius"],
    published: &[
        "aws", "azure", "gcp", "github", "kerberos", "ldap", "radius",
    ],
};

impl Kind {
    /// Describes each mount whose plugin is not built in.
    fn find_missing(
        &self,
        namespace: &str,
        mounts: &BTreeMap<String, Mount>,
        has_removed: bool,
    ) -> Vec<String> {
        let is_missing = |mount: &Mount| {
            let kind = mount.kind.as_str();
            !(self.built_in.contains(&kind) || has_removed && self.removed.contains(&kind))
        };
        let missing = mounts.iter().filter(|(_, mount)| is_missing(mount));
        missing
            .map(|(path, mount)| {
                let kind = match mount.kind.as_str() {
                    "openldap" => "ldap",
                    kind => kind,
                };
                let plugin = if self.published.contains(&kind) {
                    format!("openbao-plugin-{}-{kind}", self.file)
                } else {
                    "no plugin of OpenBao".to_owned()
                };
                format!("{} {namespace}{path} ({}: {plugin})", self.name, mount.kind)
            })
            .collect()
    }
}

/// Describes each mount of any namespace whose plugin is not built in.
fn find_missing(configuration: &Configuration, has_removed: bool) -> Vec<String> {
    let mut missing = Vec::new();
    for scope in configuration.scopes() {
        missing.extend(ENGINES.find_missing(scope.path, scope.mounts, has_removed));
        missing.extend(AUTH_METHODS.find_missing(scope.path, scope.auth, has_removed));
    }
    missing
}

/// Describes each mount whose plugin is built into OpenBao 2.6, and not into later versions.
pub(super) fn find_removed(configuration: &Configuration) -> Vec<String> {
    let [mut removed, never_had] = [false, true].map(|it| find_missing(configuration, it));
    removed.retain(|it| !never_had.contains(it));
    removed
}

/// Checks the engines of data for an empty release. Refuses those that its version has removed.
///
/// A write to such a mount can end every standby.
pub(super) fn check_target_engines(
    findings: &mut Findings,
    version: &str,
    configuration: &Configuration,
) {
    let removed = find_removed(configuration).join(", ");
    if removed.is_empty() || StorageKind::File.is_served_by(version) {
        return check_engines(findings, version, configuration);
    }
    findings.fail(
        "server-engines",
        format!("not built into OpenBao {version}: {removed}"),
        format!("install the empty release with OpenBao {TESTED_VERSION}, and repeat the command"),
    );
}

/// Refuses an upgrade that ends a mount of any namespace, unless its plugin is registered.
///
/// Its clients would be refused by a cluster that looks healthy, and a write to it ends each upgraded standby.
pub(super) async fn check_upgraded_engines(
    node: &dyn Node,
    token: &SecretString,
    version: &str,
    findings: &mut Findings,
) -> Result<()> {
    let id = "server-engines";
    let mut configuration = read_tables(node, token).await?;
    match read_namespaces(node, token).await {
        Ok(namespaces) => configuration.namespaces = namespaces,
        Err(error) if error.status() == Some(403) => {
            let hint = "the token must list `sys/namespaces`, and read the mounts of each: see `baoctl docs upgrade`";
            findings.fail(
                id,
                format!("cannot read the mounts of child namespaces: {error}"),
                hint,
            );
            return Ok(());
        }
        Err(error) => return Err(error),
    }
    let mut removed = find_removed(&configuration);
    removed.retain(|_| !StorageKind::File.is_served_by(version));
    if !removed.is_empty() {
        // Without the right to read the catalog, no plugin counts as registered.
        let catalog = node
            .read(token, "sys/plugins/catalog")
            .await
            .ok()
            .flatten()
            .unwrap_or_default();
        let plugins = catalog["data"]["detailed"].as_array().into_iter().flatten();
        for plugin in plugins.filter(|it| it["builtin"] == false) {
            let kind = if plugin["type"] == "auth" {
                AUTH_METHODS.name
            } else {
                ENGINES.name
            };
            let name = format!(" ({}: ", plugin["name"].as_str().unwrap_or_default());
            removed.retain(|it| !(it.starts_with(kind) && it.contains(&name)));
        }
    }
    if removed.is_empty() {
        findings.pass(
            id,
            format!("OpenBao {version} loses no engine and no auth method"),
        );
    } else {
        findings.fail(
            id,
            format!("not built into OpenBao {version}: {}", removed.join(", ")),
            "install each plugin on every member and register it (github.com/openbao/openbao-plugins), or disable the mount",
        );
    }
    Ok(())
}

/// Warns of mounts that this version of OpenBao keeps, but cannot serve by itself.
pub(super) fn check_engines(findings: &mut Findings, version: &str, configuration: &Configuration) {
    let id = "server-engines";
    let missing = find_missing(configuration, StorageKind::File.is_served_by(version));
    if missing.is_empty() {
        findings.pass(
            id,
            format!("OpenBao {version} has every engine and auth method"),
        );
        return;
    }
    findings.warn(
        id,
        format!("not built into OpenBao {version}: {}", missing.join(", ")),
        "their data moves too, but their clients get a 404 until each member has the plugin and it is registered: \
         github.com/openbao/openbao-plugins",
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mounts_without_plugin_are_named_with_the_one_to_install() {
        let mounts = |kinds: &[&str]| -> BTreeMap<String, Mount> {
            let mount = |kind: &&str| {
                let mount = serde_json::json!({ "type": kind });
                (format!("{kind}/"), serde_json::from_value(mount).unwrap())
            };
            kinds.iter().map(mount).collect()
        };
        let engines = mounts(&["kv", "aws", "openldap", "alicloud"]);
        assert_eq!(
            ENGINES.find_missing("", &engines, true),
            [
                "secrets engine alicloud/ (alicloud: no plugin of OpenBao)",
                "secrets engine aws/ (aws: openbao-plugin-secrets-aws)",
            ]
        );
        assert_eq!(ENGINES.find_missing("", &engines, false).len(), 3);
        let auth = mounts(&["token", "github", "ldap"]);
        assert_eq!(
            AUTH_METHODS.find_missing("sales/", &auth, true),
            ["auth method sales/github/ (github: openbao-plugin-auth-github)"]
        );
    }
}
