//! The configuration of a server: mounts, auth methods, policies, audit devices, namespaces.

use std::collections::BTreeMap;
use std::fmt::Debug;

use crate::action::prelude::*;
use baoctl_bao::Node;
use baoctl_storage::changes::MountPaths;

/// Reads the configuration of a server, with its child namespaces if it has some.
pub async fn read_configuration(
    node: &dyn Node,
    token: &SecretString,
    has_children: bool,
) -> Result<Configuration> {
    let mut found = read_tables(node, token).await?;
    if has_children {
        found.namespaces = read_namespaces(node, token).await?;
    }
    Ok(found)
}

/// Lists the audit devices that are missing or changed.
pub fn find_audit_differences(expected: &Configuration, found: &Configuration) -> Vec<String> {
    let mut all = Vec::new();
    compare_rows("audit device", &expected.audit, &found.audit, &mut all);
    all
}

/// Lists the namespaces, mounts, auth methods and policies that are missing or changed.
pub fn find_changes_of_clients(expected: &Configuration, found: &Configuration) -> Vec<String> {
    let mut all = Vec::new();
    for was in expected.scopes() {
        let Some(is) = found.scopes().find(|is| is.path == was.path) else {
            all.push(format!("namespace {} is missing", was.path));
            continue;
        };
        let within = match was.path {
            "" => String::new(),
            path => format!("namespace {path}: "),
        };
        compare_rows(&format!("{within}mount"), was.mounts, is.mounts, &mut all);
        compare_rows(&format!("{within}auth method"), was.auth, is.auth, &mut all);
        let missing = was.policies.iter().filter(|it| !is.policies.contains(it));
        all.extend(missing.map(|policy| format!("{within}policy {policy} is missing")));
    }
    all
}

/// Returns the mounts that are served under no path: each one's route by its storage prefix.
pub fn find_unserved(expected: &Configuration, found: &Configuration) -> MountPaths {
    let (mut unserved, served) = (mount_paths(expected), mount_paths(found));
    unserved.retain(|prefix, _| !served.contains_key(prefix));
    unserved
}

/// Names the mounts and auth methods of all namespaces.
pub fn mount_paths(configuration: &Configuration) -> MountPaths {
    let mut paths = MountPaths::new();
    for scope in configuration.scopes() {
        for (stored, route, mount) in scope.list_mounts() {
            let name = format!("{}{route} ({})", scope.path, mount.kind);
            paths.insert(format!("{stored}/"), name);
        }
    }
    paths
}

fn compare_rows<T: PartialEq + Debug>(
    kind: &str,
    expected: &BTreeMap<String, T>,
    found: &BTreeMap<String, T>,
    differences: &mut Vec<String>,
) {
    let compare = |(path, row): (&String, &T)| match found.get(path) {
        None => Some(format!("{kind} {path} is missing")),
        Some(other) => (other != row).then(|| format!("{kind} {path} is {other:?}, was {row:?}")),
    };
    differences.extend(expected.iter().filter_map(compare));
}
