//! The Secrets of a journal copy.
//!
//! The journal's bytes are in `baoctl-<release>-journal-1`, `-2` and so on, 512 KiB in each but the
//! last.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::ResourceExt;

use super::version;
use crate::platform::Result;
use crate::platform::kubernetes::api::client::Cluster;
use crate::platform::kubernetes::api::labels::own_metadata;

/// Bytes of the journal in one Secret, whose own limit is 1 MiB.
pub(super) const CAPACITY: usize = 512 * 1024;
/// The Secret's key.
const KEY: &str = "journal";
/// The annotation with the run.
const RUN: &str = "baoctl/run";
/// The annotation with the lock's epoch at the last write.
const EPOCH: &str = "baoctl/epoch";

/// Returns the journal's bytes in a Secret.
pub(super) fn content(secret: &Secret) -> &[u8] {
    let data = secret.data.as_ref().and_then(|data| data.get(KEY));
    data.map_or(&[], |bytes| bytes.0.as_slice())
}

/// Returns the journal's bytes in all Secrets.
pub(super) fn bytes_of(secrets: &[Secret]) -> Vec<u8> {
    secrets.iter().flat_map(content).copied().collect()
}

/// Returns the run that a Secret belongs to.
pub(super) fn run_of(secret: &Secret) -> &str {
    let run = secret.annotations().get(RUN);
    run.map_or("", String::as_str)
}

/// Returns the newest epoch in which a journal copy was written.
pub(super) fn newest_epoch(secrets: &[Secret]) -> u64 {
    let epochs = secrets.iter().filter_map(|it| it.annotations().get(EPOCH));
    let epochs = epochs.filter_map(|epoch| epoch.parse().ok());
    epochs.max().unwrap_or_default()
}

/// Reads and writes the Secrets of a release's journal copy.
pub(super) struct JournalSecrets {
    cluster: Cluster,
    release: String,
}

impl JournalSecrets {
    pub(super) fn new(cluster: &Cluster, release: &str) -> Self {
        Self {
            cluster: cluster.clone(),
            release: release.to_owned(),
        }
    }

    fn name(&self, number: usize) -> String {
        format!("baoctl-{}-journal-{number}", self.release)
    }

    /// Reads the Secret with this number, which may be of another run.
    pub(super) async fn find(&self, number: usize) -> Result<Option<Secret>> {
        self.cluster.find(&self.name(number)).await
    }

    /// Reads all Secrets of the run in the first one.
    pub(super) async fn read(&self) -> Result<Vec<Secret>> {
        let mut found: Vec<Secret> = Vec::new();
        while let Some(next) = self.find(found.len() + 1).await? {
            // An earlier run left it behind the end of this copy.
            if found
                .first()
                .is_some_and(|first| run_of(first) != run_of(&next))
            {
                break;
            }
            found.push(next);
        }
        Ok(found)
    }

    /// Writes a Secret over the version that was read; `None` if another process wrote meanwhile.
    pub(super) async fn write(
        &self,
        number: usize,
        run: &str,
        epoch: u64,
        bytes: Vec<u8>,
        over: Option<&Secret>,
    ) -> Result<Option<Secret>> {
        let annotations = [
            (RUN.to_owned(), run.to_owned()),
            (EPOCH.to_owned(), epoch.to_string()),
        ];
        let secret = Secret {
            metadata: ObjectMeta {
                resource_version: over.and_then(Secret::resource_version),
                annotations: Some(annotations.into()),
                ..own_metadata(&self.name(number), &self.release)
            },
            type_: Some("Opaque".to_owned()),
            data: Some(BTreeMap::from([(KEY.to_owned(), ByteString(bytes))])),
            ..Secret::default()
        };
        version::write(&self.cluster, &secret).await
    }

    /// Deletes a Secret that was read or written.
    pub(super) async fn delete(&self, secret: &Secret) -> Result<()> {
        version::delete(&self.cluster, secret).await
    }
}
