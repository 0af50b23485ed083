//! Copies a written Raft store to a volume.

use std::path::Path;

use sha2::{Digest as _, Sha256};
use tokio::io::AsyncReadExt;

use super::access::DataDirectory;
use baoctl_core::files::file_error;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, Unit};
use baoctl_platform::Result;

const APPEND: &str = include_str!("scripts/append_store.sh");
/// Appends the last part, whose offset and length are $4 and $5, and puts the store in place.
const PLACE: &str = concat!(
    "set -e\n(\nset -- \"$1\" \"$4\" \"$5\"\n",
    include_str!("scripts/append_store.sh"),
    ")\n",
    include_str!("scripts/check_store.sh"),
    // That script exits if there is nothing to move.
    "(\n",
    include_str!("scripts/move_raft_aside.sh"),
    ")\n",
    include_str!("scripts/move_store_in.sh")
);
/// Bytes for one call, which has a minute.
const CHUNK: u64 = 8 << 20;

/// Puts a store in place, whole or not at all. Other Raft files move aside under `label`.
pub(crate) async fn upload(
    data: &DataDirectory,
    store: &Path,
    label: &str,
    meter: &dyn Meter,
    armed: &Armed,
) -> Result<()> {
    let file = tokio::fs::File::open(store).await;
    let mut file = file.map_err(file_error("open", store))?;
    let (mut sum, mut sent, mut chunk) = (Sha256::new(), 0, Vec::new());
    loop {
        chunk.clear();
        let read = (&mut file).take(CHUNK).read_to_end(&mut chunk).await;
        let length = read.map_err(file_error("read", store))?;
        sum.update(&chunk);
        let [from, bytes] = [sent, length].map(|it| it.to_string());
        meter.advance(Unit::Bytes, length as u64);
        if (length as u64) < CHUNK {
            let sum = hex::encode(sum.finalize());
            return data
                .change(PLACE, &[label, &sum, &from, &bytes], &chunk, armed)
                .await;
        }
        data.change(APPEND, &[&from, &bytes], &chunk, armed).await?;
        sent += length;
    }
}
