//! Builds every temporary pod, from the template of real ones.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    Capabilities, Container, EnvVar, EnvVarSource, Pod, PodSpec, PodTemplateSpec,
};
use serde_json::Value;

use crate::api::objects::from_json;
use baoctl_platform::Result;

/// A pod that runs once, and that nothing keeps from being deleted.
pub(crate) struct TemporaryPod<'a> {
    pub name: &'a str,
    /// Labels that no Service selects.
    pub labels: BTreeMap<String, String>,
    /// `None` leaves the choice to the scheduler.
    pub node: Option<&'a str>,
    /// Seconds after which a forgotten pod ends by itself.
    pub lifetime: Option<i64>,
}

impl TemporaryPod<'_> {
    /// Builds it with all that a template has.
    pub fn build_like(self, template: PodTemplateSpec) -> Pod {
        let mut metadata = template.metadata.unwrap_or_default();
        metadata.name = Some(self.name.to_owned());
        metadata.labels = Some(self.labels);
        metadata.finalizers = None;
        let mut spec = template.spec.unwrap_or_default();
        spec.restart_policy = Some("Never".to_owned());
        spec.active_deadline_seconds = self.lifetime;
        spec.node_name = self.node.map(str::to_owned);
        Pod {
            metadata,
            spec: Some(spec),
            status: None,
        }
    }

    /// Builds it with a `spec` of its own, without a token or privileges.
    ///
    /// It may run on the nodes of the `real` pods, and pull their images.
    pub fn build_beside(self, real: &PodSpec, spec: Value) -> Result<Pod> {
        let mut spec = PodSpec {
            tolerations: real.tolerations.clone(),
            image_pull_secrets: real.image_pull_secrets.clone(),
            automount_service_account_token: Some(false),
            enable_service_links: Some(false),
            ..from_json(spec)?
        };
        for container in containers_of(&mut spec) {
            let security = container.security_context.get_or_insert_default();
            security.allow_privilege_escalation = Some(false);
            security.capabilities = Some(Capabilities {
                add: None,
                drop: Some(vec!["ALL".to_owned()]),
            });
        }
        Ok(self.build_like(PodTemplateSpec {
            metadata: None,
            spec: Some(spec),
        }))
    }
}

/// Iterates over the containers in the order in which they start.
pub(crate) fn containers_of(spec: &mut PodSpec) -> impl Iterator<Item = &mut Container> {
    let before = spec.init_containers.iter_mut().flatten();
    before.chain(&mut spec.containers)
}

/// Returns a variable with a value.
pub(crate) fn variable(name: &str, value: &str) -> EnvVar {
    EnvVar {
        name: name.to_owned(),
        value: Some(value.to_owned()),
        value_from: None,
    }
}

/// Returns a variable with a field of its pod, as the API server stores it.
pub(crate) fn field_variable(name: &str, path: &str) -> EnvVar {
    let mut source = EnvVarSource::default();
    let field = source.field_ref.get_or_insert_default();
    (field.api_version, field.field_path) = (Some("v1".to_owned()), path.to_owned());
    variable_from(name, source)
}

/// Returns a variable with the field of its name in a Secret.
pub(crate) fn secret_variable(name: &str, secret: &str) -> EnvVar {
    let mut source = EnvVarSource::default();
    let field = source.secret_key_ref.get_or_insert_default();
    (field.name, field.key) = (secret.to_owned(), name.to_owned());
    variable_from(name, source)
}

fn variable_from(name: &str, source: EnvVarSource) -> EnvVar {
    EnvVar {
        name: name.to_owned(),
        value: None,
        value_from: Some(source),
    }
}
