//! The Secrets with unseal keys: two of the run, and the release's own, of which only fields
//! change.

pub mod mounts;

use std::collections::BTreeMap;

use async_trait::async_trait;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{Pod, Secret};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::api::{Patch, PatchParams, PostParams};
use secrecy::{ExposeSecret, SecretString};
use zeroize::Zeroize;

use crate::KubernetesPlatform;
use crate::api::client::{Cluster, call, change};
use crate::api::labels::{MANAGED_BY, OURS, is_ours, labels};
use crate::api::objects::with_uid;
use baoctl_core::journal::Armed;
use baoctl_core::model::name_wait;
use baoctl_platform::{Result, SecretData, SecretName, Secrets, Servers, UNSEAL_KEY, bail, ensure};

/// An annotation whose change makes the kubelet update a pod's mounted Secrets at once.
const TOUCHED: &str = "baoctl/touched";

#[async_trait]
impl Secrets for KubernetesPlatform {
    async fn secret(&self, name: SecretName) -> Result<Option<SecretData>> {
        self.secrets.read(name).await
    }

    async fn write_secret(&self, name: SecretName, data: &SecretData, armed: &Armed) -> Result<()> {
        self.secrets.write(name, data, armed).await?;
        if name == SecretName::Unseal {
            self.secrets.refresh_mounts(&self.members()).await;
            let key = data.get(UNSEAL_KEY).map(ExposeSecret::expose_secret);
            if key.is_some_and(str::is_empty) {
                let what = "the kubelet to take the unseal key out of the mounted files";
                name_wait(what.to_owned(), self.await_key_removed_from_mounts()).await?;
            }
        }
        Ok(())
    }

    fn unseal_field(&self) -> (&str, &str) {
        (&self.secrets.unseal, &self.secrets.field)
    }

    async fn remove_secret(&self, name: SecretName, armed: &Armed) -> Result<()> {
        for word in name.words().iter().rev() {
            self.secrets.remove(name, word, armed).await?;
        }
        Ok(())
    }
}

impl KubernetesPlatform {
    /// Reads the fields of a Secret; none if it does not exist.
    pub async fn read_secret_fields(&self, name: &str) -> Result<SecretData> {
        let found = self.cluster.find(name).await?;
        Ok(found.map_or_default(take_fields))
    }
}

/// Reads and writes the Secrets of a release.
#[derive(Debug, Clone)]
pub(crate) struct SecretStore {
    cluster: Cluster,
    release: String,
    /// The name of the release's own Secret.
    pub(crate) unseal: String,
    /// Its field with the unseal shares.
    pub(crate) field: String,
}

impl SecretStore {
    /// `unseal` is the release's Secret, as `NAME` or `NAME:FIELD`. Makes no call yet.
    pub(crate) fn new(cluster: &Cluster, release: &str, unseal: &str) -> Self {
        let (unseal, field) = unseal.split_once(':').unwrap_or((unseal, UNSEAL_KEY));
        Self {
            cluster: cluster.clone(),
            release: release.to_owned(),
            unseal: unseal.to_owned(),
            field: field.to_owned(),
        }
    }

    /// Returns a Secret's name in the cluster.
    pub(crate) fn name(&self, name: SecretName) -> String {
        self.name_with(name, name.words()[0])
    }

    fn name_with(&self, name: SecretName, word: &str) -> String {
        match name {
            SecretName::Unseal => self.unseal.clone(),
            SecretName::Stash | SecretName::Temporary => format!("baoctl-{}-{word}", self.release),
        }
    }

    /// Reads the text fields of a Secret; keys and tokens are text.
    async fn read(&self, name: SecretName) -> Result<Option<SecretData>> {
        for word in name.words() {
            if let Some(found) = self.cluster.find(&self.name_with(name, word)).await? {
                let fields = take_fields(found);
                return Ok(Some(rename_field(name, fields, &self.field, UNSEAL_KEY)));
            }
        }
        Ok(None)
    }

    /// Writes a Secret, reads it back and compares.
    ///
    /// In the release's own only fields that differ change; others are replaced as a whole.
    async fn write(&self, which: SecretName, data: &SecretData, armed: &Armed) -> Result<()> {
        let name = self.name(which);
        let data = &rename_field(which, data.clone(), UNSEAL_KEY, &self.field);
        let is_own = which != SecretName::Unseal;
        let found = self.cluster.find(&name).await?;
        let mut secret = found.unwrap_or_else(|| Secret {
            metadata: ObjectMeta {
                name: Some(name.clone()),
                labels: is_own.then(|| labels(&self.release)),
                ..ObjectMeta::default()
            },
            type_: Some("Opaque".to_owned()),
            ..Secret::default()
        });
        if is_own {
            wipe(&mut secret);
            check_owner(&name, &secret)?;
            secret.data = None;
        }
        let is_changed = set_fields(&mut secret, data);
        let sent = if is_changed || is_own {
            self.send(&name, &secret, armed).await
        } else {
            Ok(())
        };
        wipe(&mut secret);
        sent?;
        let written = self.cluster.find(&name).await?.map(take_fields);
        ensure!(
            has_fields(&written.unwrap_or_default(), data),
            "Secret {name} does not have the values that were just written: something else writes to it. Find and suspend that, then \
             resume"
        );
        Ok(())
    }

    /// Creates a Secret, or replaces the version that was read.
    async fn send(&self, name: &str, secret: &Secret, armed: &Armed) -> Result<()> {
        ensure!(
            secret.immutable != Some(true),
            "Secret {name} is immutable, so baoctl cannot write to it; replace it by a mutable one, then resume"
        );
        let (secrets, params) = (self.cluster.api::<Secret>(), PostParams::default());
        let sent = async {
            if secret.metadata.resource_version.is_none() {
                return secrets.create(&params, secret).await;
            }
            // Its version makes this fail if another process wrote meanwhile.
            secrets.replace(name, &params, secret).await
        };
        let written = change(armed, format!("writing Secret {name}"), sent).await;
        written.map(|mut it| wipe(&mut it))
    }

    /// Removes a Secret of the run.
    async fn remove(&self, which: SecretName, word: &str, armed: &Armed) -> Result<()> {
        let name = self.name_with(which, word);
        if which == SecretName::Unseal {
            bail!("Secret {name} belongs to the release and is never removed");
        }
        let Some(mut found) = self.cluster.find(&name).await? else {
            return Ok(());
        };
        wipe(&mut found);
        check_owner(&name, &found)?;
        let params = with_uid(found.metadata.uid);
        self.cluster.delete::<Secret>(&name, &params, armed).await
    }

    /// Makes the kubelets update the mounted Secrets of these pods.
    ///
    /// Errors are ignored: the kubelets do it by themselves within minutes.
    async fn refresh_mounts(&self, pods: &[String]) {
        let now = jiff::Timestamp::now().to_string();
        let patch = serde_json::json!({"metadata": {"annotations": {TOUCHED: now}}});
        let patch = Patch::Merge(&patch);
        for pod in pods {
            let (pods, params) = (self.cluster.api::<Pod>(), PatchParams::default());
            let touched = pods.patch(pod, &params, &patch);
            let _ = call(format!("touching pod {pod}"), touched).await;
        }
    }
}

/// Renames a field, in the release's own Secret only.
fn rename_field(which: SecretName, mut data: SecretData, from: &str, to: &str) -> SecretData {
    if which == SecretName::Unseal
        && from != to
        && let Some(value) = data.remove(from)
    {
        data.insert(to.to_owned(), value);
    }
    data
}

/// Refuses a Secret that baoctl did not create.
fn check_owner(name: &str, found: &Secret) -> Result<()> {
    ensure!(
        is_ours(found),
        "Secret {name} exists and was not created by baoctl (no label {MANAGED_BY}={OURS}); rename or remove it, then resume"
    );
    Ok(())
}

/// Sets fields and overwrites their old values. Returns true if one changed.
fn set_fields(secret: &mut Secret, data: &SecretData) -> bool {
    let fields = secret.data.get_or_insert_default();
    let mut is_changed = false;
    for (key, value) in data {
        let value = value.expose_secret().as_bytes();
        if fields.get(key).is_none_or(|now| now.0 != value) {
            let old = fields.insert(key.clone(), ByteString(value.to_vec()));
            old.unwrap_or_default().0.zeroize();
            is_changed = true;
        }
    }
    is_changed
}

/// Takes the text fields out of a Secret and overwrites the rest.
fn take_fields(mut secret: Secret) -> SecretData {
    let mut fields = SecretData::new();
    for (key, value) in secret.data.iter_mut().flatten() {
        if let Ok(text) = std::str::from_utf8(&value.0) {
            fields.insert(key.clone(), SecretString::from(text));
        }
    }
    wipe(&mut secret);
    fields
}

/// Overwrites the values of a Secret.
pub(crate) fn wipe(secret: &mut Secret) {
    for value in secret.data.iter_mut().flat_map(BTreeMap::values_mut) {
        value.0.zeroize();
    }
}

/// True if every wanted field has its value.
fn has_fields(written: &SecretData, wanted: &SecretData) -> bool {
    wanted.iter().all(|(name, value)| {
        written.get(name).map(ExposeSecret::expose_secret) == Some(value.expose_secret())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_different_fields_of_a_secret_change() {
        let mut secret = Secret::default();
        let data = SecretData::from([("key".to_owned(), "one\ntwo".into())]);
        let empty = SecretData::from([("empty".to_owned(), "".into())]);
        assert!(set_fields(&mut secret, &data) && set_fields(&mut secret, &empty));
        assert!(!set_fields(&mut secret, &data) && !set_fields(&mut secret, &empty));
        let read = take_fields(secret);
        assert!(has_fields(&read, &data) && has_fields(&read, &empty));
        assert!(!has_fields(&SecretData::new(), &data));
    }

    #[test]
    fn only_labelled_secret_is_our_own() {
        let mut secret = Secret::default();
        assert!(check_owner("x", &secret).is_err());
        secret.metadata.labels = Some(labels("openbao"));
        check_owner("x", &secret).unwrap();
    }
}
