//! The Secrets of a journal copy.
//!
//! The journal's bytes are in `baoctl-<release>-journal-1`, `-2` and so on, 512 KiB in each but the
//! last.

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;

use crate::api::client::Cluster;
use crate::api::labels::own_metadata;
use baoctl_platform::Result;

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
    secret.annotations().get(RUN).map_or("", String::as_str)
}

/// Returns the newest epoch in which a journal copy was written.
pub(super) fn newest_epoch(secrets: &[Secret]) -> u64 {
    let epochs = secrets.iter().filter_map(|it| it.annotations().get(EPOCH));
    let epochs = epochs.filter_map(|epoch| epoch.parse().ok());
    epochs.max().unwrap_or_default()
}

/// Returns the name of the Secret with this number, which may be of any run.
pub(super) fn name_of(release: &str, number: usize) -> String {
    format!("baoctl-{release}-journal-{number}")
}

/// Reads all Secrets of the run in the first one.
pub(super) async fn read_secrets(cluster: &Cluster, release: &str) -> Result<Vec<Secret>> {
    let mut found: Vec<Secret> = Vec::new();
    while let Some(next) = cluster.find(&name_of(release, found.len() + 1)).await? {
        // An earlier run left it behind the end of this copy.
        if found.first().is_some_and(|it| run_of(it) != run_of(&next)) {
            break;
        }
        found.push(next);
    }
    Ok(found)
}

/// Builds a Secret with a part of a run's journal.
pub(super) fn build(release: &str, number: usize, run: &str, epoch: u64, bytes: Vec<u8>) -> Secret {
    let mut metadata = own_metadata(&name_of(release, number), release);
    let annotations = metadata.annotations.get_or_insert_default();
    annotations.insert(RUN.to_owned(), run.to_owned());
    annotations.insert(EPOCH.to_owned(), epoch.to_string());
    Secret {
        metadata,
        type_: Some("Opaque".to_owned()),
        data: Some([(KEY.to_owned(), ByteString(bytes))].into()),
        ..Secret::default()
    }
}
