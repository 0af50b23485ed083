//! Names the settings in which the next start of a server would differ from its last one.

use itertools::Itertools;

use super::hcl::Object;
use crate::Result;

/// Words that a start script replaces, as that of the chart does.
const PLACEHOLDERS: [&str; 7] = [
    "HOST_IP",
    "POD_IP",
    "HOSTNAME",
    "API_ADDR",
    "TRANSIT_ADDR",
    "RAFT_ADDR",
    "$",
];

/// Returns the paths of the settings that differ. It names no value, since one may be a credential.
///
/// It leaves out the audit stanzas, which are compared with the server's devices, and what only a
/// server without data reads.
pub fn list_differences(loaded: &str, next: &str) -> Result<Vec<String>> {
    let bodies = [Object::parse(loaded)?, Object::parse(next)?];
    let [loaded, next] = bodies
        .each_ref()
        .map(|it| it.list_settings().into_iter().into_group_map());
    let is_same = |(loaded, next): (&&str, &&str)| {
        loaded == next || PLACEHOLDERS.iter().any(|it| next.contains(it))
    };
    let differs = |path: &&String| match (loaded.get(*path), next.get(*path)) {
        (Some(loaded), Some(next)) => {
            loaded.len() != next.len() || !loaded.iter().zip(next).all(is_same)
        }
        _ => true,
    };
    let counts = |path: &&String| {
        let first = path.split('.').next().unwrap_or_default();
        !["audit", "initialize"].contains(&first) && !path.contains(".retry_join.")
    };
    let paths = loaded.keys().chain(next.keys()).sorted().dedup();
    Ok(paths.filter(counts).filter(differs).cloned().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOADED: &str = r#"ui = true
        listener "tcp" { address = "[::]:8200" tls_disable = 1 }
        storage "raft" { node_id = "openbao-0" retry_join { leader_api_addr = "a" } }"#;

    fn compare(from: &str, to: &str) -> Vec<String> {
        assert!(LOADED.contains(from));
        list_differences(LOADED, &LOADED.replace(from, to)).unwrap()
    }

    #[test]
    fn added_removed_and_changed_settings_are_named_without_their_values() {
        assert_eq!(
            compare("ui = true", r#"max_lease_ttl = "48h""#),
            ["max_lease_ttl", "ui"]
        );
        assert_eq!(compare("8200", "8300"), ["listener.tcp.address"]);
        assert_eq!(
            compare("true", r#"true service_registration "kubernetes" {}"#),
            ["service_registration.kubernetes"]
        );
        assert_eq!(
            compare("true", r#"true listener "tcp" { address = "[::]:8200" }"#),
            ["listener.tcp.address"]
        );
    }

    #[test]
    fn layout_placeholders_and_peers_to_join_are_no_difference() {
        assert!(compare("ui = true", "# on\n  ui = \"true\"").is_empty());
        assert!(compare("openbao-0", "HOSTNAME").is_empty());
        assert!(compare("\"a\"", "\"b\"").is_empty());
        let json = r#"{"storage": {"raft": {"node_id": "openbao-0"}}, "ui": true,
            "listener": [{"tcp": {"tls_disable": 1, "address": "[::]:8200"}}]}"#;
        assert!(list_differences(LOADED, json).unwrap().is_empty());
    }
}
