//! Copies a written Raft store to a volume.

use std::io::SeekFrom;
use std::path::Path;

use tokio::io::{AsyncReadExt, AsyncSeekExt};

use super::access::DataDirectory;
use baoctl_core::files::{file_error, hash_file};
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, Unit, spawn_blocking};
use baoctl_platform::{Result, refused};
use baoctl_storage::STORE_HEAD;

const APPEND: &str = include_str!("scripts/append_store.sh");
/// Appends the last part, whose offset and length are $4 and $5, and puts the store in place.
pub(super) const PLACE: &str = concat!(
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
/// Appends the last part of a draft. The disk then has it before the outage.
pub(super) const STAGE: &str = concat!(
    include_str!("scripts/append_store.sh"),
    "synced .baoctl-migrate/vault.db\n"
);
pub(super) const REPLACE_HEAD: &str = include_str!("scripts/replace_head.sh");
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
    Transfer::new(data, store, meter, armed)
        .place(0, label)
        .await
}

/// A file on its way to a volume.
pub(super) struct Transfer<'a> {
    data: &'a DataDirectory,
    file: &'a Path,
    meter: &'a dyn Meter,
    armed: &'a Armed,
}

impl<'a> Transfer<'a> {
    pub(super) const fn new(
        data: &'a DataDirectory,
        file: &'a Path,
        meter: &'a dyn Meter,
        armed: &'a Armed,
    ) -> Self {
        Self {
            data,
            file,
            meter,
            armed,
        }
    }

    /// Copies a draft to the volume, and returns its length.
    pub(super) async fn stage(&self) -> Result<u64> {
        let (sent, last) = self.send_full_chunks(0).await?;
        self.append(STAGE, sent, &last).await
    }

    /// Puts the store in place. `staged` is the length of its draft, if that is on the volume.
    ///
    /// If the volume has something else, the sum differs, and the whole store is sent.
    pub(super) async fn finish(&self, staged: Option<u64>, label: &str) -> Result<()> {
        let Some(staged) = staged else {
            return self.place(0, label).await;
        };
        let send_rest = async {
            let (head, length) = (self.read(0, STORE_HEAD).await?, STORE_HEAD.to_string());
            self.data
                .change(REPLACE_HEAD, &[&length], &head, self.armed)
                .await?;
            self.place(staged, label).await
        };
        match send_rest.await {
            Err(error) if !error.is_transient() => self.place(0, label).await,
            placed => placed,
        }
    }

    /// Sends the file from this offset on, and puts it in place if the volume then has all of it.
    async fn place(&self, from: u64, label: &str) -> Result<()> {
        let file = self.file.to_owned();
        let sum = spawn_blocking(move || hash_file(&file));
        let (sent, last) = self.send_full_chunks(from).await?;
        let sum = sum.await.map_err(|error| refused!("{error}"))??;
        let args = [label, &sum, &sent.to_string(), &last.len().to_string()];
        self.data.change(PLACE, &args, &last, self.armed).await
    }

    /// Sends the file from this offset on, but for its last part. Returns that, after its offset.
    async fn send_full_chunks(&self, mut sent: u64) -> Result<(u64, Vec<u8>)> {
        loop {
            let chunk = self.read(sent, CHUNK).await?;
            self.meter.advance(Unit::Bytes, chunk.len() as u64);
            if (chunk.len() as u64) < CHUNK {
                return Ok((sent, chunk));
            }
            sent = self.append(APPEND, sent, &chunk).await?;
        }
    }

    /// Runs a script that appends a part at its offset, and returns the next offset.
    async fn append(&self, script: &str, offset: u64, part: &[u8]) -> Result<u64> {
        let args: [&str; 2] = [&offset.to_string(), &part.len().to_string()];
        self.data.change(script, &args, part, self.armed).await?;
        Ok(offset + part.len() as u64)
    }

    async fn read(&self, offset: u64, most: u64) -> Result<Vec<u8>> {
        let mut part = Vec::new();
        let read = async {
            let mut file = tokio::fs::File::open(self.file).await?;
            file.seek(SeekFrom::Start(offset)).await?;
            file.take(most).read_to_end(&mut part).await
        };
        read.await.map_err(file_error("read", self.file))?;
        Ok(part)
    }
}
