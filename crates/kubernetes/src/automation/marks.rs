//! Keeps the marks of a suspended Application in a `ConfigMap` as well.
//!
//! An `ApplicationSet` replaces all annotations of its Applications. Like them, the `ConfigMap`
//! outlasts the run: a later one, on any machine, may be the one that resumes the sync.

use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt;
use serde_json::json;

use super::owners::{APPLICATION, Owner};
use super::suspend::{RESUME, SUSPENDED};
use crate::KubernetesPlatform;
use crate::api::labels::labels;
use crate::api::objects::from_json;
use baoctl_core::journal::Armed;
use baoctl_platform::{Automation, Result};
use baoctl_storage::Digest;

const PATCH: &str = "resume";

impl KubernetesPlatform {
    fn marks_name(&self, namespace: &str, name: &str) -> String {
        let digest = Digest::of(format!("{namespace}/{name}").as_bytes());
        let id = hex::encode(&digest.sha256[..5]);
        format!("baoctl-{}-resume-{id}", self.options.release)
    }

    /// Saves the patch that resumes an Application, before it is suspended.
    pub(super) async fn save_marks(&self, it: &Automation, armed: &Armed) -> Result<()> {
        self.remove_marks(it, armed).await?;
        let name = self.marks_name(&it.namespace, &it.name);
        let marks: ConfigMap = from_json(json!({
            "metadata": {"name": name, "labels": labels(&self.options.release)},
            "data": {"of": it.to_string(), PATCH: it.patch["metadata"]["annotations"][RESUME]},
        }))?;
        self.cluster.create(&marks, armed).await.map(drop)
    }

    pub(super) async fn remove_marks(&self, it: &Automation, armed: &Armed) -> Result<()> {
        let name = self.marks_name(&it.namespace, &it.name);
        self.cluster.discard::<ConfigMap>(&name, 0, armed).await
    }

    /// Adds saved marks to an Application as it was read. Returns the command that removes them.
    pub(super) async fn load_marks(&self, owner: &mut Owner) -> Result<Option<String>> {
        if owner.id.kind != APPLICATION {
            return Ok(None);
        }
        let name = self.marks_name(&owner.id.namespace, &owner.id.name);
        let found: Option<ConfigMap> = self.cluster.find(&name).await?;
        let Some(patch) = found.and_then(|it| it.data?.remove(PATCH)) else {
            return Ok(None);
        };
        for (mark, value) in [(SUSPENDED, self.options.release.clone()), (RESUME, patch)] {
            let annotations = owner.object.annotations_mut();
            annotations.entry(mark.to_owned()).or_insert(value);
        }
        let kubectl = self.cluster.kubectl();
        Ok(Some(format!("{kubectl} delete configmap {name}")))
    }
}
