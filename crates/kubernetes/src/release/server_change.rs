//! Computes what another version or seal changes in the server's container and in today's values.

use k8s_openapi::api::core::v1::{Container, HTTPGetAction};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::record::RevisionValues;
use crate::pods::builder::secret_variable;
use baoctl_platform::chart::change::{IMAGE_TAG, config_value, find_config, set_values};
use baoctl_platform::chart::settings::{
    CHANGED_VALUES, UNSEALED, change_values, is_unseal_hook, locate_config,
};
use baoctl_platform::chart::undo::copy_value;
use baoctl_platform::config::{ServerConfig, change_seals, has_raw_endpoint, list_seals};
use baoctl_platform::image::{change_image, split_image};
use baoctl_platform::{Result, ServerChange};

/// The parts of a release that a change touches. They may hold credentials.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct PodSettings {
    pub(crate) config: String,
    pub(crate) server: Container,
}

impl PodSettings {
    /// Returns the settings `now` with what a change makes of these, which are from before the run.
    pub(crate) fn change(&self, now: &Self, change: &ServerChange) -> Result<Self> {
        let before = self.server.clone();
        let image = self.server.image.as_deref().unwrap_or_default();
        let mut server = Container {
            image: Some(change_image(image, change)),
            lifecycle: before.lifecycle,
            env: before.env,
            liveness_probe: before.liveness_probe,
            startup_probe: before.startup_probe,
            readiness_probe: before.readiness_probe,
            ..now.server.clone()
        };
        if let Some((seal, _)) = &change.seal {
            if let Some(lifecycle) = server.lifecycle.as_mut().filter(|_| self.has_hook()) {
                lifecycle.post_start = None;
            }
            for name in &seal.variables {
                let variables = server.env.get_or_insert_default();
                variables.retain(|it| it.name != *name);
                variables.push(secret_variable(name, seal.secret.as_deref().unwrap_or("")));
            }
        }
        if change.is_migrating() {
            let config = ServerConfig::parse(&self.config)?;
            (server.liveness_probe, server.startup_probe) = (None, None);
            server
                .readiness_probe
                .take_if(|_| config.needs_client_certificate);
            if let Some(probe) = &mut server.readiness_probe {
                (probe.exec, probe.tcp_socket) = (None, None);
                probe.http_get = Some(HTTPGetAction {
                    path: Some(UNSEALED.to_owned()),
                    port: IntOrString::Int(config.port.into()),
                    scheme: Some(if config.tls { "HTTPS" } else { "HTTP" }.to_owned()),
                    ..HTTPGetAction::default()
                });
            }
        }
        let config = change_seals(&now.config, &self.config, change)?;
        Ok(Self { config, server })
    }

    /// True if a hook unseals the server when it starts.
    pub(crate) fn has_hook(&self) -> bool {
        is_unseal_hook(&json!(self.server)["lifecycle"]["postStart"])
    }

    /// Describes each part for people, by its name. No credential is among them.
    fn describe(&self) -> Result<[(&'static str, String); 8]> {
        let server = json!(self.server);
        let probe = |name: &str| match (&server[name], server[name]["httpGet"]["path"].as_str()) {
            (Value::Null, _) => "none".to_owned(),
            (_, path) => path.unwrap_or("a command or a port").to_owned(),
        };
        let join = |names: Vec<String>| {
            if names.is_empty() {
                "none".to_owned()
            } else {
                names.join(", ")
            }
        };
        let seals = list_seals(&self.config)?.into_iter();
        let seals =
            seals.map(|(kind, is_active)| kind + if is_active { "" } else { " (disabled)" });
        let variables = self.server.env.iter().flatten().filter_map(|it| {
            let from = it.value_from.as_ref()?.secret_key_ref.as_ref()?;
            Some(format!("{} of {}", it.name, from.name))
        });
        let mut variables: Vec<String> = variables.collect();
        variables.sort();
        let has_raw = has_raw_endpoint(&self.config)?;
        let hook = if self.has_hook() { "postStart" } else { "none" };
        Ok([
            ("image", self.server.image.clone().unwrap_or_default()),
            ("seal", join(seals.collect())),
            ("raw_storage_endpoint", has_raw.to_string()),
            ("variables from Secrets", join(variables)),
            ("unseal hook", hook.to_owned()),
            ("readiness probe", probe("readinessProbe")),
            ("liveness probe", probe("livenessProbe")),
            ("startup probe", probe("startupProbe")),
        ])
    }

    /// Lists what has to change for these settings to be the `wanted` ones.
    pub(crate) fn list_changes(&self, wanted: &Self) -> Result<Vec<String>> {
        let parts = self.describe()?.into_iter().zip(wanted.describe()?);
        let changed = parts.filter(|(now, then)| now != then);
        Ok(changed
            .map(|((name, now), (_, then))| format!("{name}: {then}, in place of {now}"))
            .collect())
    }
}

/// Returns today's values with what a change makes of the `old` ones, which are from before the run.
///
/// So its rollback leaves alone what [`change_values`] never sets.
pub(super) fn change_todays_values(
    old: RevisionValues,
    today: RevisionValues,
    image: &str,
    change: &ServerChange,
) -> Result<Value> {
    let (server, mut values) = (&old.all["server"], today.own);
    let mut changed = change_values(server, image, change)?;
    if let Some((before, now)) = find_config(server).zip(find_config(&today.all["server"]))
        && before != now
        && change_seals(&now, &before, &ServerChange::default())?
            .split_whitespace()
            .ne(before.split_whitespace())
    {
        changed.push((
            locate_config(server),
            config_value(&change_seals(&now, &before, change)?),
        ));
    }
    // A later chart has another default version.
    if old.chart != today.chart && change.version.is_none() {
        changed.push((IMAGE_TAG, json!(split_image(image).1)));
    }
    let wanted = set_values(old.own, changed);
    for path in CHANGED_VALUES.into_iter().chain([locate_config(server)]) {
        copy_value(&wanted, &mut values, &format!("server.{path}"));
    }
    Ok(values)
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_platform::{NewSeal, SealStage};

    fn settings() -> PodSettings {
        let server = json!({"name": "openbao", "image": "images:5000/bao:v2.6.2-ubi@sha256:ab",
            "lifecycle": {"postStart": {"exec": {"command": ["sh", "-c", "bao operator unseal canary"]}}},
            "readinessProbe": {"exec": {"command": ["bao", "status"]}},
            "livenessProbe": {"httpGet": {"path": "/v1/sys/health", "port": 8200}}});
        PodSettings {
            config: "storage \"raft\" {}\n".to_owned(),
            server: serde_json::from_value(server).unwrap(),
        }
    }

    #[test]
    fn probes_and_hook_are_out_of_the_way_during_a_migration_and_only_the_probes_return() {
        let seal = NewSeal {
            secret: Some("kms".to_owned()),
            variables: vec!["BAO_TOKEN".to_owned()],
            ..NewSeal::parse("seal \"transit\" {}").unwrap()
        };
        let at = |now: &PodSettings, stage| {
            let (seal, version) = (Some((seal.clone(), stage)), None);
            settings()
                .change(now, &ServerChange::new(version, seal))
                .unwrap()
        };
        let forward = at(&settings(), SealStage::Forward);
        assert_eq!(
            settings().list_changes(&forward).unwrap(),
            [
                "seal: transit, in place of none",
                "variables from Secrets: BAO_TOKEN of kms, in place of none",
                "unseal hook: none, in place of postStart",
                "readiness probe: /v1/sys/leader, in place of a command or a port",
                "liveness probe: none, in place of /v1/sys/health",
            ]
        );
        let done = at(&forward, SealStage::Done);
        assert_eq!(settings().list_changes(&done).unwrap().len(), 3);
        let back = settings().change(&done, &ServerChange::default()).unwrap();
        assert_eq!(json!(back), json!(settings()));
    }

    #[test]
    fn rollback_undoes_each_value_of_a_change_and_keeps_later_ones() {
        let revision = |own: &Value| RevisionValues {
            defaults: Value::Null,
            own: own.clone(),
            all: own.clone(),
            chart: String::new(),
        };
        let raft = json!({"enabled": true, "config": "ui = true\nstorage \"raft\" {}\n"});
        let old =
            json!({"server": {"postStart": ["unseal"], "ha": {"enabled": true, "raft": raft}}});
        let apply = |now: &Value, change| {
            change_todays_values(revision(&old), revision(now), "bao:2.6.2", &change).unwrap()
        };
        let seal = NewSeal {
            secret: Some("kms".to_owned()),
            ..NewSeal::parse("seal \"transit\" {}").unwrap()
        };
        let change = ServerChange {
            version: Some("a/b:2.7.2".to_owned()),
            image: None,
            seal: Some((seal, SealStage::Forward)),
        };
        let changed = set_values(
            old.clone(),
            change_values(&old["server"], "", &change).unwrap(),
        );
        assert_eq!(apply(&old, change), changed);
        assert_eq!(apply(&changed, ServerChange::default()), old);
        let later = changed.to_string().replace("ui = true", "ui = false");
        let later = set_values(later.parse().unwrap(), vec![("logLevel", json!("warn"))]);
        let server = apply(&later, ServerChange::default())["server"].take();
        let config = find_config(&server).unwrap();
        assert_eq!(config.trim(), "ui = false\nstorage \"raft\" {}");
        assert_eq!(server["logLevel"], "warn");
    }

    #[test]
    fn upgrade_keeps_registry_prefix_and_suffix_of_the_image() {
        let change = ServerChange {
            version: Some("2.7.2".to_owned()),
            image: None,
            seal: None,
        };
        let image = settings()
            .change(&settings(), &change)
            .unwrap()
            .server
            .image;
        assert_eq!(image.unwrap(), "images:5000/bao:v2.7.2-ubi");
        for (now, tag) in [
            ("2.6.2-corp.3", "2.7.2-corp.3"),
            ("bao:latest", "2.7.2"),
            ("", "2.7.2"),
            ("r:5000/bao", "2.7.2"),
        ] {
            assert_eq!(
                change_values(&Value::Null, now, &change).unwrap(),
                [(IMAGE_TAG, json!(tag))]
            );
        }
    }
}
