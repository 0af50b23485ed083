//! The journals of ended runs, in the Secret `baoctl-<release>-runs`.
//!
//! Each is compressed, under the id of its run. Only the holder of the lock writes there.

use std::io::{Read, Write};

use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use uuid::Uuid;

use super::journal_secrets::CAPACITY;
use super::version;
use crate::api::client::Cluster;
use crate::api::labels::labels;
use baoctl_platform::{Error, Result, bail};

/// The largest journal that is unpacked.
const MAX_BYTES: u64 = 64 << 20;

fn name_of(release: &str) -> String {
    format!("baoctl-{release}-runs")
}

/// Reads the journals. A damaged one is left out: it must not keep a run from its end.
pub async fn read_earlier_copies(cluster: &Cluster, release: &str) -> Result<Vec<Vec<u8>>> {
    let secret: Option<Secret> = cluster.find(&name_of(release)).await?;
    let unpack = |packed: ByteString| {
        let mut bytes = Vec::new();
        let mut unpacked = GzDecoder::new(&*packed.0).take(MAX_BYTES);
        unpacked.read_to_end(&mut bytes).ok().map(|_| bytes)
    };
    let data = secret.and_then(|it| it.data).unwrap_or_default();
    Ok(data.into_values().filter_map(unpack).collect())
}

/// Adds or updates the journal of a run. The oldest ones go if the Secret is full.
pub async fn save_earlier_copy(
    cluster: &Cluster,
    release: &str,
    run: Uuid,
    journal: &[u8],
) -> Result<()> {
    let name = name_of(release);
    let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
    let packed = gzip.write_all(journal).and_then(|()| gzip.finish());
    let packed = packed.map_err(|it| Error::Refused(it.to_string()))?;
    let mut secret: Secret = cluster.find(&name).await?.unwrap_or_default();
    secret.metadata.name = Some(name.clone());
    secret.metadata.labels = Some(labels(release));
    let data = secret.data.get_or_insert_default();
    data.insert(run.to_string(), ByteString(packed));
    while data.values().map(|it| it.0.len()).sum::<usize>() > CAPACITY {
        data.pop_first();
    }
    if version::write(cluster, &secret).await?.is_none() {
        bail!("Secret {name} has just changed: repeat the command");
    }
    Ok(())
}

/// Removes them all.
pub async fn remove_earlier_copies(cluster: &Cluster, release: &str) -> Result<()> {
    match cluster.find::<Secret>(&name_of(release)).await? {
        Some(secret) => version::delete(cluster, &secret).await,
        None => Ok(()),
    }
}
