//! The tool that installs a release and that no run can suspend, such as Terraform or helmfile.

use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt;
use serde_json::Value;

use super::{pass, warn};
use crate::api::apply::{MANAGER, is_applied};
use crate::automation::owners::is_applied_by_reconciler;
use crate::{DriverKind, KubernetesPlatform};
use baoctl_core::model::{Finding, StorageKind};
use baoctl_platform::Result;
use baoctl_platform::config::ServerConfig;

/// Parts of the names of field managers, and their tools.
const TOOLS: [(&str, &str); 6] = [
    ("terraform", "Terraform or OpenTofu"),
    ("hashicorp", "Terraform or OpenTofu"),
    ("pulumi", "Pulumi"),
    ("fleet", "Fleet"),
    ("crossplane", "Crossplane"),
    ("openapi-generator", "Ansible or another Python program"),
];
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Names the tool by the managers of its objects. One that calls `helm` leaves no name of its own.
fn name_owner(managers: &[String], driver: DriverKind) -> &'static str {
    let is_manager = |part| managers.iter().any(|it| it.to_lowercase().contains(part));
    match TOOLS.iter().find(|it| is_manager(it.0)) {
        Some(tool) => tool.1,
        None if driver.uses_helm() => "helm (by hand, or from helmfile, Ansible or a script)",
        None => "kubectl (by hand, or from a script)",
    }
}

/// True if another tool has applied this key as it is now.
fn is_applied_by_other(map: &ConfigMap, key: &str) -> bool {
    let mut others = map
        .managed_fields()
        .iter()
        .filter(|it| it.manager.as_deref() != Some(MANAGER));
    let field = format!("f:{key}");
    // A client-side apply of the same text takes no field.
    let applied = map
        .annotations()
        .get(LAST_APPLIED)
        .and_then(|it| serde_json::from_str::<Value>(it).ok());
    let now = map.data.as_ref().and_then(|it| it.get(key));
    others.any(|it| {
        it.fields_v1
            .as_ref()
            .is_some_and(|it| it.0["f:data"][&field].is_object())
    }) || applied
        .zip(now)
        .is_some_and(|(applied, now)| applied["data"][key] == **now)
}

impl KubernetesPlatform {
    /// Names the owner; `None` if the run suspends it, or the operator changes the release with it.
    async fn find_owner(&self) -> Result<Option<&'static str>> {
        let set = self.stateful_set().await?;
        let managers = set.managed_fields().iter();
        let managers: Vec<String> = managers.filter_map(|it| it.manager.clone()).collect();
        let is_other = matches!(self.driver, DriverKind::Helm | DriverKind::Manifests)
            && !is_applied_by_reconciler(&set.metadata);
        Ok(is_other.then(|| name_owner(&managers, self.driver)))
    }

    /// Says how the owner gets the release as it runs, or as it ran at a revision.
    fn describe_handover(&self, revision: Option<u64>) -> String {
        if self.driver.uses_helm() {
            let values = self.helm.values_command(revision);
            return format!(
                "save the output of `{values}`, which may hold secrets. Give it that file as its last values, and apply: \
                 `baoctl docs other-tools`"
            );
        }
        let (map, set) = (&self.config_source.object, &self.layout.set);
        format!(
            "copy ConfigMap {map} and StatefulSet {set} into its files, and apply: `baoctl docs other-tools`"
        )
    }

    /// Warns of the owner's next apply, before a move to Raft.
    pub(super) async fn check_owner(&self) -> Result<Option<Finding>> {
        let storage = self.server_config().await?.storage;
        let owner = self
            .find_owner()
            .await?
            .filter(|_| storage != StorageKind::Raft.name());
        Ok(owner.map(|owner| {
            let why = format!(
                "the next apply by {owner} would return to {storage} storage, and stop the cluster"
            );
            warn(
                why,
                format!(
                    "baoctl cannot suspend it: let it apply nothing. After the run, {}",
                    self.describe_handover(None)
                ),
            )
        }))
    }

    /// Warns until the owner has applied what baoctl has changed.
    pub(super) async fn check_owner_agrees(&self) -> Result<Option<Finding>> {
        let Some(owner) = self.find_owner().await? else {
            return Ok(None);
        };
        let agrees = || Some(pass(format!("{owner} has applied the release on Raft")));
        let effect = if self.driver.uses_helm() {
            match Box::pin(self.find_applied_by_other()).await? {
                None => return Ok(None),
                Some(applied) if applied.is_current => return Ok(agrees()),
                Some(applied) => match applied
                    .config
                    .map(|it| ServerConfig::parse(&it))
                    .transpose()?
                {
                    Some(it) if it.storage != StorageKind::Raft.name() => {
                        let old = it.storage;
                        format!(
                            "return to {old} storage, and stop the cluster, unless the guard refuses it"
                        )
                    }
                    _ => "undo that".to_owned(),
                },
            }
        } else {
            let map: ConfigMap = self.cluster.get(&self.config_source.object).await?;
            if !is_applied(&map.metadata) {
                return Ok(None);
            } else if is_applied_by_other(&map, &self.config_source.key) {
                return Ok(agrees());
            }
            "bring the old configuration back".to_owned()
        };
        let why = format!(
            "{owner} has not applied what baoctl has changed: with its old files, its next apply would {effect}"
        );
        // After a refused upgrade, helm would print the refused values.
        let mut revision = None;
        if self.driver.uses_helm() {
            revision = Some(self.deployed_revision().await?);
        }
        Ok(Some(warn(why, self.describe_handover(revision))))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn owner_is_named_by_its_field_manager() {
        let name = |it: &str| name_owner(&["helm".into(), it.into()], DriverKind::Helm);
        assert!(name("terraform-provider-helm_v3.1.2").contains("Terraform"));
        assert_eq!(name("pulumi-resource-kubernetes"), "Pulumi");
        assert!(name("kube-controller-manager").contains("helmfile"));
    }

    #[test]
    fn configuration_counts_as_applied_by_its_manager_or_by_the_annotation_of_kubectl() {
        let is_applied = |manager: &str, last: &str| {
            let fields = json!([{"manager": manager, "fieldsV1": {"f:data": {"f:a.hcl": {}}}}]);
            let annotations = json!({LAST_APPLIED: json!({"data": {"a.hcl": last}}).to_string()});
            let map = json!({"metadata": {"managedFields": fields, "annotations": annotations}, "data": {"a.hcl": "raft"}});
            is_applied_by_other(&from_value(map).unwrap(), "a.hcl")
        };
        assert!(!is_applied(MANAGER, "file"));
        assert!(is_applied(MANAGER, "raft") && is_applied("kubectl", "file"));
    }
}
