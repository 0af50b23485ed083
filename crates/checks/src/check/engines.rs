//! Checks that the release's version has the plugin of each mount and auth method.
//!
//! Data of HashiCorp Vault may need some that OpenBao does not have built in. The server keeps such a
//! mount, says that it is mounted, and answers none of its clients.

use std::collections::BTreeMap;

use secrecy::SecretString;
use serde_json::Value;

use super::Findings;
use super::origin::Origin;
use crate::context::{
    Configuration, MountedPlugin, Namespaces, Result, UNSEAL_NAMESPACE, name_all,
};
use baoctl_bao::{Mount, Node};
use baoctl_core::model::{StorageKind, parse_version, quote};
use baoctl_storage::barrier::contents::PluginUse;

const ID: &str = "server-engines";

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
    const fn of(is_auth: bool) -> &'static Self {
        if is_auth { &AUTH_METHODS } else { &ENGINES }
    }

    fn is_built_in(&self, kind: &str, has_removed: bool) -> bool {
        self.built_in.contains(&kind) || has_removed && self.removed.contains(&kind)
    }

    /// Describes each mount whose plugin is not built in.
    fn find_missing(
        &self,
        namespace: &str,
        mounts: &BTreeMap<String, Mount>,
        has_removed: bool,
    ) -> Vec<String> {
        let missing = mounts
            .iter()
            .filter(|(_, it)| !self.is_built_in(&it.kind, has_removed));
        let described = missing.map(|(path, mount)| self.describe(namespace, path, &mount.kind));
        described.collect()
    }

    /// Names a mount with the plugin to install.
    fn describe(&self, namespace: &str, path: &str, kind: &str) -> String {
        let name = if kind == "openldap" { "ldap" } else { kind };
        let plugin = if self.published.contains(&name) {
            format!("openbao-plugin-{}-{name}", self.file)
        } else {
            "no plugin of OpenBao".to_owned()
        };
        format!("{} {namespace}{path} ({kind}: {plugin})", self.name)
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

/// Checks the engines of data for an empty release: their clients are served today.
///
/// A write to a mount whose engine that version has removed can end every standby.
pub(super) fn check_target_engines(
    findings: &mut Findings,
    version: &str,
    configuration: &Configuration,
) {
    let removed = find_removed(configuration);
    let has_removed = StorageKind::File.is_served_by(version);
    if !removed.is_empty() && !has_removed {
        return refuse_removed(findings, version, &removed);
    }
    let missing = find_missing(configuration, has_removed);
    warn_of_missing(findings, super::risks::PLUGINS, version, &missing);
}

/// Checks the mounts of a snapshot for a server of this version.
///
/// With `has_plugins` that server has the programs of the snapshot's catalog. Data that 2.7 has
/// written is never refused, because no older version takes it.
pub(super) fn check_stored_engines(
    findings: &mut Findings,
    version: &str,
    mounts: &[PluginUse],
    origin: &Origin,
    has_plugins: bool,
) {
    let has_removed = StorageKind::File.is_served_by(version);
    let written = origin.version.as_ref();
    let fits_older = written.is_none_or(|it| StorageKind::File.is_served_by(&it.text));
    let (mut missing, mut removed) = (Vec::new(), Vec::new());
    for mount in mounts {
        let kind = Kind::of(mount.is_auth);
        // A restore leaves out the catalog of a Vault.
        let is_registered = mount.is_registered && !origin.is_vault();
        if kind.is_built_in(&mount.kind, has_removed) || is_registered && has_plugins {
            continue;
        }
        let name = kind.describe(&mount.namespace, &mount.path, &mount.kind);
        if fits_older && !is_registered && kind.is_built_in(&mount.kind, true) {
            removed.push(name);
        } else {
            missing.push(name);
        }
    }
    if removed.is_empty() {
        warn_of_missing(findings, ID, version, &missing);
    } else {
        refuse_removed(findings, version, &removed);
    }
}

fn refuse_removed(findings: &mut Findings, version: &str, removed: &[String]) {
    let why = format!("not built into OpenBao {version}: {}", removed.join(", "));
    let hint =
        "install the empty release with the newest OpenBao 2.6, and repeat the command".to_owned();
    findings.fail(ID, why, hint);
}

/// Describes a mount whose plugin OpenBao 2.7 does not find, with the cure if it is registered.
///
/// The server looks a plugin up by type, name and the mount's `plugin_version`.
fn find_unregistered(mount: &MountedPlugin, catalog: &Value) -> Option<String> {
    let kind = Kind::of(mount.is_auth);
    // The catalog says `secret`, and the command `secrets`.
    let (class, command) = (kind.file.trim_end_matches('s'), kind.file);
    let plugins = catalog["data"]["detailed"].as_array().into_iter().flatten();
    let plugins = plugins
        .filter(|it| it["builtin"] == false && it["type"] == class && it["name"] == *mount.kind);
    let versions = plugins.map(|it| it["version"].as_str().unwrap_or_default());
    let versions: Vec<&str> = versions.collect();
    if !kind.removed.contains(&&*mount.kind) || versions.contains(&&*mount.version) {
        return None;
    }
    let (namespace, path, wanted) = (&mount.namespace, &mount.path, &mount.version);
    let cure = match versions.into_iter().max_by_key(|it| parse_version(it)) {
        None => String::new(),
        Some("") => format!(", which needs its plugin registered with `-version={wanted}`"),
        Some(version) => {
            let within = if namespace.is_empty() {
                String::new()
            } else {
                format!(" -namespace={}", quote(namespace))
            };
            let path = quote(path);
            let tune = format!("bao {command} tune{within} -plugin-version={version} {path}");
            format!(", whose plugin is registered with another version: run `{tune}`")
        }
    };
    Some(kind.describe(namespace, path, &mount.kind) + &cure)
}

/// Refuses an upgrade that ends a mount of any namespace, unless its plugin is registered.
///
/// Its clients would be refused by a cluster that looks healthy, and a write to it ends each upgraded standby.
pub(super) async fn check_upgraded_engines(
    node: &dyn Node,
    token: &SecretString,
    version: &str,
    mut namespaces: Namespaces,
    findings: &mut Findings,
) -> Result<()> {
    let passed = format!("OpenBao {version} loses no engine and no auth method");
    if StorageKind::File.is_served_by(version) {
        findings.pass(ID, passed);
        return Ok(());
    }
    let mounts = namespaces.read_mounts(node, token).await?;
    // Without the right to read the catalog, no plugin counts as registered.
    let catalog = node.read(token, "sys/plugins/catalog").await;
    let hint = if catalog.is_ok() {
        "install each plugin on every member and register it (github.com/openbao/openbao-plugins), or disable the mount"
    } else {
        "baoctl cannot read `sys/plugins/catalog`, so no plugin counts as registered: see `baoctl docs policy`"
    };
    let catalog = catalog.ok().flatten().unwrap_or_default();
    let unregistered = |mount| find_unregistered(mount, &catalog);
    let removed: Vec<String> = mounts.iter().filter_map(unregistered).collect();
    let not_built_in = format!("not built into OpenBao {version}");
    let sealed = "cannot read the mounts of sealed namespaces";
    let unread = "cannot read the mounts of child namespaces";
    let unlock =
        "unlock a locked one. The token needs the lines for namespaces of `baoctl docs policy`";
    let problems = [
        (name_all(&not_built_in, &removed), hint),
        (name_all(sealed, &namespaces.sealed), UNSEAL_NAMESPACE),
        (name_all(unread, &namespaces.unread), unlock),
    ];
    if problems.iter().all(|it| it.0.is_none()) {
        findings.pass(ID, passed);
    }
    for (found, hint) in problems.into_iter().filter_map(|it| Some((it.0?, it.1))) {
        findings.fail(ID, found, hint);
    }
    Ok(())
}

/// Warns of mounts that this version of OpenBao, or 2.7 after it, keeps but cannot serve by itself.
pub(super) fn check_engines(findings: &mut Findings, version: &str, configuration: &Configuration) {
    let has_removed = StorageKind::File.is_served_by(version);
    let missing = find_missing(configuration, has_removed);
    warn_of_missing(findings, ID, version, &missing);
    let removed = find_removed(configuration);
    if has_removed && !removed.is_empty() {
        let why = format!("not built into OpenBao 2.7: {}", removed.join(", "));
        let hint = "before you upgrade, install and register each plugin: github.com/openbao/openbao-plugins";
        findings.warn(ID, why, hint);
    }
}

fn warn_of_missing(findings: &mut Findings, id: &str, version: &str, missing: &[String]) {
    if missing.is_empty() {
        let found = format!("OpenBao {version} has every engine and auth method");
        return findings.pass(ID, found);
    }
    let why = format!("not built into OpenBao {version}: {}", missing.join(", "));
    let hint = "their data is kept, but their clients get a 404 until each member has the plugin and it is registered: \
         github.com/openbao/openbao-plugins";
    findings.warn(id, why, hint);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plugin_counts_only_with_the_type_name_and_version_of_the_mount() {
        let find = |kind: &str, version: &str, registered: &[[&str; 3]]| {
            let rows = registered.iter().map(|[class, name, version]| {
                serde_json::json!({"builtin": false, "type": class, "name": name, "version": version})
            });
            let mount = MountedPlugin {
                namespace: "a/".to_owned(),
                is_auth: false,
                path: "dir/".to_owned(),
                kind: kind.to_owned(),
                version: version.to_owned(),
            };
            find_unregistered(
                &mount,
                &serde_json::json!({"data": {"detailed": rows.collect::<Value>()}}),
            )
        };
        let [plain, old, new] = ["", "v0.9.0", "v0.10.0"].map(|it| ["secret", "ldap", it]);
        assert_eq!(find("kv", "", &[]), None);
        assert_eq!(find("ldap", "", &[old, plain]), None);
        assert_eq!(find("ldap", "v0.9.0", &[old, new]), None);
        let tune = "`bao secrets tune -namespace=a/ -plugin-version=v0.10.0 dir/`";
        assert!(find("ldap", "", &[new, old]).unwrap().ends_with(tune));
        assert!(
            find("ldap", "v0.8.0", &[plain])
                .unwrap()
                .ends_with("`-version=v0.8.0`")
        );
        assert!(find("openldap", "", &[plain]).is_some());
        assert!(
            find(
                "ldap",
                "",
                &[["auth", "ldap", ""], ["database", "ldap", ""]]
            )
            .is_some()
        );
    }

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
