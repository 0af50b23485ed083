//! Computes the values that give a release another version or seal.

use serde_json::{Value, json};

use super::change::{CONFIG, IMAGE_TAG, config_value, find_config, is_on};
use super::fields::list;
use super::usage::{join_texts, may_unseal};
use crate::config::{ServerConfig, change_seals};
use crate::image::{split_image, tag_of_version};
use crate::{Result, ServerChange, refused};

/// Answers 200 on every unsealed member, while `sys/health` and `bao status` fail in a migration.
pub const UNSEALED: &str = "/v1/sys/leader";

/// The values below `server` that [`change_values`] may set, beside the configuration.
pub const CHANGED_VALUES: [&str; 9] = [
    "image.registry",
    "image.repository",
    IMAGE_TAG,
    "postStart",
    "extraSecretEnvironmentVars",
    "livenessProbe.enabled",
    "startupProbe.enabled",
    "readinessProbe.enabled",
    "readinessProbe.path",
];

/// True for the command of a hook that unseals the server.
pub fn is_unseal_hook(command: &Value) -> bool {
    may_unseal(&join_texts(command))
}

/// Returns the values of the chart that make a change, by their path below `server`.
///
/// `server` has the values from before the run, and `image` is the image or the tag of that time.
pub fn change_values(
    server: &Value,
    image: &str,
    change: &ServerChange,
) -> Result<Vec<(&'static str, Value)>> {
    let mut values = Vec::new();
    match (&change.image, change.version.as_deref()) {
        (Some(named), _) => {
            // The chart joins these two with a slash.
            let (name, tag) = split_image(named);
            let (registry, repository) = name.split_once('/').unwrap_or(("", name));
            let parts = [
                ("image.registry", registry),
                ("image.repository", repository),
                (IMAGE_TAG, tag),
            ];
            values.extend(parts.map(|(path, it)| (path, json!(it))));
        }
        (None, version) => {
            values.extend(version.map(|it| (IMAGE_TAG, json!(tag_of_version(image, it)))));
        }
    }
    let Some((seal, _)) = &change.seal else {
        return Ok(values);
    };
    let before = find_config(server).ok_or_else(|| {
        refused!("the release's values have no server configuration (server.ha.raft.config)")
    })?;
    let config = change_seals(&before, &before, change)?;
    values.push((locate_config(server), config_value(&config)));
    if is_unseal_hook(&server["postStart"]) {
        values.push(("postStart", json!([])));
    }
    if let Some(secret) = &seal.secret {
        let mut variables: Vec<_> = list(&server["extraSecretEnvironmentVars"]).collect();
        variables.retain(|it| seal.variables.iter().all(|name| it["envName"] != *name));
        let new = seal.variables.iter();
        let new = new.map(|it| json!({"envName": it, "secretName": secret, "secretKey": it}));
        let variables = variables.into_iter().cloned().chain(new);
        values.push(("extraSecretEnvironmentVars", variables.collect()));
    }
    if change.is_migrating() {
        values.extend([
            ("livenessProbe.enabled", json!(false)),
            ("startupProbe.enabled", json!(false)),
        ]);
        // The kubelet has no client certificate.
        values.push(if ServerConfig::parse(&before)?.needs_client_certificate {
            ("readinessProbe.enabled", json!(false))
        } else {
            ("readinessProbe.path", json!(UNSEALED))
        });
    }
    Ok(values)
}

/// Returns the path of the configuration below `server`.
pub fn locate_config(server: &Value) -> &'static str {
    let is_ha = is_on(&server["ha"]["enabled"]) && is_on(&server["ha"]["raft"]["enabled"]);
    if is_ha { CONFIG } else { "standalone.config" }
}
