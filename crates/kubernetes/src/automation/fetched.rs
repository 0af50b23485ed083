//! Finds the commit from which Flux or Argo CD would write the unseal Secret.

use k8s_openapi::api::core::v1::Secret;
use serde_json::Value;

use super::owners::{APPLICATION, KUSTOMIZATION, ObjectId, Owner, find_resource, flux_owners};
use super::source::{find_commit, find_commit_of_values, is_same};
use crate::KubernetesPlatform;
use crate::api::client::{call, ignore_missing, unless_forbidden};
use baoctl_platform::{Automation, AutomationControl, Result};

/// The annotation of an OCI artifact with the commit that it was made of.
const ORIGIN: &str = "org.opencontainers.image.revision";

impl KubernetesPlatform {
    /// Lists the reconcilers that apply the unseal Secret, each with the commit that it has fetched.
    pub(crate) async fn find_key_writers(&self) -> Result<Vec<(Automation, Option<String>)>> {
        let (secrets, name) = (self.cluster.api::<Secret>(), &self.secrets.unseal);
        let secret = call(format!("reading Secret {name}"), secrets.get_metadata(name)).await;
        let Some(metadata) = ignore_missing(secret)?.map(|it| it.metadata) else {
            return Ok(Vec::new());
        };
        let id = ObjectId::new("", "Secret", &metadata);
        let objects = vec![(id.clone(), metadata.clone())];
        let mut owners = self.find_owners(objects).await?;
        owners.retain(|it| match &*it.id.kind {
            KUSTOMIZATION => flux_owners(&metadata).any(|own| own == it.id),
            APPLICATION => find_resource(&it.object, &id).is_some(),
            _ => false,
        });
        let mut found = Vec::new();
        for automation in self.find_automation().await? {
            if let Some(owner) = owners.iter().find(|it| is_same(it, &automation)) {
                found.push((automation, self.find_fetched(owner).await?));
            }
        }
        Ok(found)
    }

    /// Returns the commit that a reconciler would apply now; `None` if the cluster does not show it.
    async fn find_fetched(&self, owner: &Owner) -> Result<Option<String>> {
        let (object, commit) = (&owner.object.data, |it: &Value| find_commit(it.as_str()?));
        if owner.id.kind == APPLICATION {
            let single = commit(&object["status"]["sync"]["revision"]);
            return Ok(single.or_else(|| find_commit_of_values(object)));
        }
        let id = ObjectId::source_of(&owner.object, &owner.id.namespace);
        let source = unless_forbidden(self.find_object(&id).await)?.flatten();
        Ok(source.and_then(|it| {
            let artifact = &it.data["status"]["artifact"];
            commit(&artifact["metadata"][ORIGIN]).or_else(|| commit(&artifact["revision"]))
        }))
    }
}
