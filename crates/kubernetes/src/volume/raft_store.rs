//! Copies the Raft store of a server from its volume.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

use async_trait::async_trait;
use flate2::bufread::GzDecoder;

use super::access::DataDirectory;
use super::job_files::copy_output;
use crate::KubernetesPlatform;
use baoctl_core::files::{PrivateFile, file_error, remove_file};
use baoctl_core::model::Meter;
use baoctl_platform::live_store::{LiveStore, save_entries};
use baoctl_platform::start_inputs::{OpenStore, StartInputs};
use baoctl_platform::{RaftFiles, Result, refused};
use baoctl_storage::SavedStore;
use baoctl_storage::live_store::Route;

/// Even an empty store has 16 MiB, an exec stream carries a few MB/s, and clients are waiting.
const PACK: &str = "if command -v gzip >/dev/null; then gzip -1; else cat; fi";
const MEASURE: &str = r#"stat -c %s "$1/vault.db" "$1/raft/raft.db""#;
/// Prints nothing if the directory has no store, and fails if it cannot be entered.
const LIST_STORE: &str = r#"cd "$1" && { [ ! -e vault.db ] || echo vault.db; }"#;
const COPY_RUNNING: &str = include_str!("scripts/copy_running_store.sh");
const FOLLOW_ROUTES: &str = include_str!("scripts/follow_routes.sh");
/// The first bytes of a gzip file. A store starts with zeros.
const GZIP: [u8; 2] = [0x1f, 0x8b];

impl KubernetesPlatform {
    /// Opens a shell beside the store that a member runs with, or else beside the configured one.
    async fn open_store(&self, member: &str) -> Result<DataDirectory> {
        let mut data = super::require_data(member, self.volumes.open(member).await?)?;
        let open = self.locate_store(member).await.map(|it| it.open);
        if let Ok(OpenStore::Elsewhere(Some(directory))) = open {
            data.path = directory;
        }
        Ok(data)
    }

    /// Saves the store of a running member as a snapshot.
    pub(crate) async fn copy_running_store(
        &self,
        member: &str,
        to: &Path,
        meter: &dyn Meter,
    ) -> Result<()> {
        let data = self.open_store(member).await?;
        let saved = save_output(&data, &format!("{COPY_RUNNING}{PACK}"), to, meter).await;
        self.remove_unneeded_helper(member).await?;
        saved?.map(drop).ok_or_else(|| refused!("it is empty"))
    }

    /// Saves the entries of a running member, however busy it is.
    pub(crate) async fn copy_live_entries(
        &self,
        member: &str,
        to: &Path,
        meter: &dyn Meter,
    ) -> Result<()> {
        let data = self.open_store(member).await?;
        let saved = save_entries(&data, to, meter).await;
        self.remove_unneeded_helper(member).await?;
        saved
    }

    /// Copies the store and the log of a member that does not write, as far as it has them.
    pub(crate) async fn copy_raft_files(
        &self,
        member: &str,
        to: &RaftFiles,
        meter: &dyn Meter,
    ) -> Result<()> {
        let data = self.open_store(member).await?;
        let copy = async {
            for (name, to) in [("vault.db", &to.store), ("raft/raft.db", &to.log)] {
                let script = format!(r#"[ ! -e "$1" ] || {{ {PACK}; }} <"$1""#);
                let (path, file) = (format!("{}/{name}", data.path), to.clone());
                copy_output(&data.shell, &script, &path, to, meter).await?;
                let unpacked = baoctl_core::model::spawn_blocking(move || unpack(&file)).await;
                unpacked.map_err(|error| refused!("unpacking {path}: {error}"))??;
                if to.metadata().is_ok_and(|it| it.len() == 0) {
                    remove_file(to)?;
                }
            }
            Ok(())
        };
        let copied = copy.await;
        self.remove_unneeded_helper(member).await?;
        copied
    }

    /// Returns the length of a member's store and log, in bytes.
    pub(crate) async fn read_raft_length(&self, member: &str) -> Result<u64> {
        let data = self.open_store(member).await?;
        let printed = data.shell.run(MEASURE, &[&data.path]).await;
        self.remove_unneeded_helper(member).await?;
        let lengths = String::from_utf8_lossy(&printed?).into_owned();
        Ok(lengths.split_whitespace().flat_map(str::parse::<u64>).sum())
    }
}

#[async_trait]
impl LiveStore for DataDirectory {
    async fn copy(&self, to: &Path, meter: &dyn Meter) -> Result<()> {
        let (script, file) = (format!(r#"{PACK} <"$1/vault.db""#), to.to_owned());
        copy_output(&self.shell, &script, &self.path, to, meter).await?;
        let unpacked = baoctl_core::model::spawn_blocking(move || unpack(&file)).await;
        unpacked.map_err(|error| refused!("unpacking the store: {error}"))?
    }

    async fn follow(&self, page_size: u64, routes: &[Route]) -> Result<Vec<u8>> {
        let input: String = routes.iter().map(Route::to_line).collect();
        let (size, length) = (page_size.to_string(), input.len().to_string());
        let args = [self.path.as_str(), &size, &length];
        let followed = self
            .shell
            .run_with_input(FOLLOW_ROUTES, &args, input.as_bytes());
        followed.await
    }
}

/// Saves the store of a stopped server as a snapshot; `None` if it was never initialised.
pub(super) async fn save(
    data: &DataDirectory,
    to: &Path,
    meter: &dyn Meter,
) -> Result<Option<SavedStore>> {
    // Such a directory may have only a log, or the files of the old storage.
    let is_aside = data
        .path
        .rsplit('/')
        .next()
        .is_some_and(|it| it.starts_with("raft-aside-"));
    if is_aside && data.shell.run(LIST_STORE, &[&data.path]).await?.is_empty() {
        return Ok(None);
    }
    save_output(data, &format!(r#"{PACK} <"$1/vault.db""#), to, meter).await
}

/// Saves the store that a script prints.
async fn save_output(
    data: &DataDirectory,
    script: &str,
    to: &Path,
    meter: &dyn Meter,
) -> Result<Option<SavedStore>> {
    let (store, to) = (to.with_added_extension("db"), to.to_owned());
    copy_output(&data.shell, script, &data.path, &store, meter).await?;
    let file = store.clone();
    let saved = baoctl_core::model::spawn_blocking(move || {
        unpack(&file)?;
        Ok(baoctl_storage::save_store(&file, &to)?)
    });
    let saved = saved.await;
    remove_file(&store)?;
    let pod = data.shell.pod();
    saved.map_err(|error| refused!("reading the store in pod {pod}: {error}"))?
}

/// Replaces a compressed file by its contents.
fn unpack(path: &Path) -> Result<()> {
    let mut packed = BufReader::new(File::open(path).map_err(file_error("open", path))?);
    let head = packed.fill_buf().map_err(file_error("read", path))?;
    if head.starts_with(&GZIP) {
        let mut file = PrivateFile::create(path)?;
        io::copy(&mut GzDecoder::new(packed), &mut file).map_err(file_error("unpack", path))?;
        file.publish()?;
    }
    Ok(())
}
