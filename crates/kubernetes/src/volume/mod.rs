//! The members' data volumes, read and changed by scripts in a shell beside them.

pub mod access;
pub mod archive;
mod external;
pub mod helper_pod;
pub mod job_files;
pub mod listing;
pub mod migrator;
pub mod migrator_pod;
pub mod pebbledb;
mod raft_store;
mod staged_data;
mod stores;
pub mod tar_stream;
pub(super) mod written_store;

use std::path::Path;

use async_trait::async_trait;
use itertools::Itertools;
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

use self::access::{DataDirectory, VolumeAccess};
use self::helper_pod::WORK;
use self::written_store::Transfer;
use crate::KubernetesPlatform;
use crate::api::exec::ScriptExit;
use crate::release::layout::{has_env, server_in};
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, SilentMeter, Unit};
use baoctl_platform::chart::member::NODE_ID;
use baoctl_platform::external::{RowCount, StorageTask};
use baoctl_platform::migration::{MigrationLog, PARALLEL};
use baoctl_platform::{Result, Servers, StagedData, Volume, Volumes, bail, refused};
use baoctl_storage::key::parent_directories;
use baoctl_storage::{DigestList, SavedStore, SourceState, StoreVoter};

const OBSERVE: &str = include_str!("scripts/observe.sh");
/// Lists the files of file storage.
const MANIFEST: &str = concat!(
    include_str!("scripts/list_top.sh"),
    include_str!("scripts/skip_other_files.sh"),
    include_str!("scripts/manifest.sh")
);
/// Prints the SHA-256 of that list. Sending the list again would take longer than reading the files.
const MANIFEST_SUM: &str = concat!(
    "{\n",
    include_str!("scripts/list_top.sh"),
    include_str!("scripts/skip_other_files.sh"),
    include_str!("scripts/manifest.sh"),
    "} | sha256sum"
);
/// Lists every file.
const FILES: &str = concat!(
    include_str!("scripts/list_top.sh"),
    include_str!("scripts/manifest.sh")
);
const CONVERT_STORE: &str = concat!(
    include_str!("scripts/store.sh"),
    include_str!("scripts/convert_store.sh")
);
const READ_ENTRY: &str = include_str!("scripts/read_entry.sh");
// `DataDirectory::change` runs these.
const WRITE_ENTRY: &str = include_str!("scripts/write_entry.sh");
const REMOVE_ENTRY: &str = include_str!("scripts/remove_entry.sh");
const MOVE_RAFT_ASIDE: &str = include_str!("scripts/move_raft_aside.sh");
const RETURN_RAFT_FILES: &str = include_str!("scripts/return_raft_files.sh");
const REMOVE_FILES: &str = include_str!("scripts/remove_files.sh");
const REMOVE_DIRECTORY: &str = include_str!("scripts/remove_directory.sh");
/// The beginning of the last line of `convert_store.sh`.
const CONVERTED: &str = "converted into ";

/// The exit code of `read_entry.sh` if the file does not exist.
const ABSENT: i32 = 44;
/// The number of times that data is read which changes meanwhile.
const TRIES: u32 = 4;

#[async_trait]
impl Volumes for KubernetesPlatform {
    async fn volume(&self, member: &str) -> Result<Volume> {
        self.layout.ordinal(member)?;
        let volume = read_volume(&self.volumes, member).await;
        self.remove_unneeded_helper(member).await?;
        volume
    }

    async fn data_manifest(
        &self,
        member: &str,
        phase: SourceState,
        meter: &dyn Meter,
    ) -> Result<DigestList> {
        if self.is_external {
            self.run_on_storage(StorageTask::Copy(phase)).await?;
        }
        let data = self.open_data(member, meter).await?;
        let known = self.sealed_manifest.lock().await.clone();
        if let Some((sum, list)) = known.filter(|_| phase == SourceState::Sealed) {
            let (found, _) = list_files(&data, MANIFEST_SUM, meter).await?;
            if found.starts_with(sum.as_bytes()) {
                return Ok(list);
            }
        }
        let mut tries = 1;
        loop {
            let (out, exit) = list_files(&data, MANIFEST, meter).await?;
            match listing::parse_manifest(&out, phase, &exit)? {
                listing::Listing::Complete(list) => {
                    if phase == SourceState::Sealed {
                        let sum = hex::encode(Sha256::digest(&out));
                        *self.sealed_manifest.lock().await = Some((sum, list.clone()));
                    }
                    return Ok(list);
                }
                // A server that has just been sealed may still finish its writes; a live one always
                // writes.
                listing::Listing::Changed(_, what) if tries < TRIES => {
                    tries += 1;
                    meter.waiting(&format!("{what}; reading the data directory again"));
                }
                listing::Listing::Changed(Some(list), _) if phase == SourceState::Live => {
                    return Ok(list);
                }
                listing::Listing::Changed(_, what) => {
                    bail!(
                        "the data directory in pod {} changes while it is read, although its server is sealed: {what}",
                        data.shell.pod()
                    );
                }
            }
        }
    }

    async fn archive_data(&self, member: &str, to: &Path, meter: &dyn Meter) -> Result<()> {
        archive::write(&self.open_data(member, meter).await?, to, meter).await
    }

    async fn archive_files(&self, member: &str, paths: &[String], to: &Path) -> Result<()> {
        archive::write_files(&self.open_data(member, &SilentMeter).await?, paths, to).await
    }

    async fn count_rows(&self) -> Result<Option<RowCount>> {
        RowCount::parse(&self.run_on_storage(StorageTask::CountRows).await?).map(Some)
    }

    async fn read_entry_limit(&self, _: &str) -> Result<Option<u64>> {
        Ok(self.server_config().await?.max_entry_size)
    }

    async fn read_entry(&self, member: &str, key: &str) -> Result<Option<Vec<u8>>> {
        let path = self.entry_path(member, key).await?;
        read_file(self.volumes.open_source(member).await?, &path).await
    }

    async fn write_entry(&self, member: &str, key: &str, file: &[u8], armed: &Armed) -> Result<()> {
        if self.is_external && key == listing::MIGRATION_LOCK {
            return self.run_on_storage(StorageTask::Lock).await.map(drop);
        }
        let path = self.entry_path(member, key).await?;
        let data = require_data(member, self.volumes.open_source(member).await?)?;
        let length = file.len().to_string();
        // The lock of the data directory comes last, so it shows that both are there.
        let second = self.locate_second_lock(member, key).await?;
        for path in second.into_iter().chain([path]) {
            data.change(WRITE_ENTRY, &[&path, &length], file, armed)
                .await?;
        }
        Ok(())
    }

    async fn remove_entry(&self, member: &str, key: &str, armed: &Armed) -> Result<()> {
        if self.is_external && key == listing::MIGRATION_LOCK {
            return self.run_on_storage(StorageTask::Unlock).await.map(drop);
        }
        let path = self.entry_path(member, key).await?;
        let Some(data) = self.volumes.open_source(member).await? else {
            return Ok(());
        };
        let second = self.locate_second_lock(member, key).await?;
        for path in [path].into_iter().chain(second) {
            data.change(REMOVE_ENTRY, &[&path], b"", armed).await?;
        }
        Ok(())
    }

    async fn move_raft_aside(&self, member: &str, label: &str, armed: &Armed) -> Result<()> {
        if self.instance(member).await?.is_some() {
            bail!("{member} runs: its Raft files can only be moved aside when it is stopped");
        }
        move_raft_aside(&self.volumes, member, label, armed).await
    }

    async fn return_raft_files(&self, member: &str, label: &str, armed: &Armed) -> Result<()> {
        self.layout.ordinal(member)?;
        change_data(&self.volumes, member, RETURN_RAFT_FILES, label, armed).await?;
        // A helper pod that stays would keep the volume on its node.
        self.volumes.remove_helper(member).await
    }

    async fn save_raft_store(
        &self,
        member: &str,
        to: &Path,
        meter: &dyn Meter,
    ) -> Result<Option<SavedStore>> {
        self.layout.ordinal(member)?;
        let data = require_data(member, self.volumes.open(member).await?)?;
        raft_store::save(&data, to, meter).await
    }

    async fn save_moved_store(
        &self,
        member: &str,
        directory: &str,
        to: &Path,
        meter: &dyn Meter,
    ) -> Result<Option<SavedStore>> {
        self.layout.ordinal(member)?;
        let mut data = require_data(member, self.volumes.open(member).await?)?;
        data.path = format!("{}/{directory}", data.path);
        let saved = raft_store::save(&data, to, meter).await;
        self.remove_unneeded_helper(member).await?;
        saved
    }

    async fn remove_raft_aside(&self, member: &str, directory: &str, armed: &Armed) -> Result<()> {
        self.layout.ordinal(member)?;
        if !directory.starts_with("raft-aside-") || directory.contains('/') {
            bail!("{directory:?} is not a directory of Raft files that were moved aside");
        }
        let removed = change_data(&self.volumes, member, REMOVE_DIRECTORY, directory, armed).await;
        self.volumes.remove_helper(member).await?;
        removed
    }

    async fn run_operator_migrate(
        &self,
        member: &str,
        label: &str,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        // Pods are large, and so is a future that holds some.
        Box::pin(self.migrate(member, label, meter, armed)).await
    }

    async fn identify_voter(&self, member: &str) -> Result<StoreVoter> {
        let template = self.stateful_set().await?.spec.unwrap_or_default().template;
        let mut id = member.to_owned();
        if !server_in(&template).is_some_and(|it| has_env(it, &NODE_ID))
            && let Some(own) = read_file(self.volumes.open(member).await?, "node-id").await?
        {
            String::from_utf8_lossy(&own).trim().clone_into(&mut id);
        }
        Ok(StoreVoter {
            id,
            address: migrator_pod::find_address(&template, member, &self.layout.service),
        })
    }

    async fn stage_raft_store(
        &self,
        member: &str,
        draft: &Path,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        let data = &require_data(member, self.volumes.open(member).await?)?;
        let staged = Transfer::new(data, draft, meter, armed).stage().await?;
        *self.staged_bytes.lock().await = Some(staged);
        Ok(())
    }

    /// Writes from within the sealed source's pod, which saves the start of another.
    async fn place_raft_store(
        &self,
        member: &str,
        store: &Path,
        label: &str,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        self.layout.ordinal(member)?;
        let data = &require_data(member, self.volumes.open(member).await?)?;
        let staged = self.staged_bytes.lock().await.take();
        Transfer::new(data, store, meter, armed)
            .finish(staged, label)
            .await?;
        // A helper pod that stays would keep the volume on its node.
        self.volumes.remove_helper(member).await
    }

    async fn stage_data(
        &self,
        staged: &StagedData,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<DigestList> {
        staged_data::stage(&self.volumes, staged, meter, armed).await
    }

    async fn place_data(&self, staged: &StagedData, aside: &str, armed: &Armed) -> Result<()> {
        let data = require_data(&staged.member, self.volumes.open(&staged.member).await?)?;
        let args = [&staged.directory, aside];
        data.change(staged_data::PLACE, &args, b"", armed).await
    }

    async fn discard_migration(&self, member: &str, armed: &Armed) -> Result<()> {
        self.layout.ordinal(member)?;
        self.discard_migrator(armed).await?;
        let directory = migrator_pod::DIRECTORY;
        change_data(&self.volumes, member, REMOVE_DIRECTORY, directory, armed).await?;
        // A helper pod that stays would keep the volume on its node.
        self.volumes.remove_helper(member).await
    }

    async fn volume_files(&self, member: &str, meter: &dyn Meter) -> Result<DigestList> {
        self.layout.ordinal(member)?;
        let hash = async {
            let Some(data) = self.volumes.open_source(member).await? else {
                return Ok(DigestList::default());
            };
            let (out, exit) = list_files(&data, FILES, meter).await?;
            listing::parse_files(&out, &exit)
        };
        let files = hash.await;
        self.remove_unneeded_helper(member).await?;
        files
    }

    async fn remove_volume_files(
        &self,
        member: &str,
        paths: &[String],
        armed: &Armed,
    ) -> Result<()> {
        self.layout.ordinal(member)?;
        let removed = match self.volumes.open_source(member).await {
            Ok(Some(data)) => remove_files(&data, paths, armed).await,
            other => other.map(drop),
        };
        self.volumes.remove_helper(member).await?;
        removed
    }
}

/// Returns the contents of a member's volume. A PVC that was never bound has no volume.
async fn read_volume(volumes: &VolumeAccess, member: &str) -> Result<Volume> {
    let Some(data) = volumes.open(member).await? else {
        return Ok(Volume::default());
    };
    let output = data
        .shell
        .run(OBSERVE, &[&data.path, &volumes.source_path()])
        .await?;
    parse_volume(&String::from_utf8_lossy(&output))
}

fn parse_volume(output: &str) -> Result<Volume> {
    let prefixed = |prefix| output.lines().filter_map(move |it| it.strip_prefix(prefix));
    let aside = prefixed("aside ").sorted();
    let free = prefixed("free ").next().and_then(free_bytes);
    let found = |what: &str| output.lines().any(|line| line == what);
    Ok(Volume {
        exists: true,
        file_data: found("files"),
        pebbledb_data: found("store"),
        raft_files: found("raft"),
        raft_aside: aside.map(str::to_owned).collect(),
        other_files: prefixed("other ").map(str::to_owned).collect(),
        free_bytes: free.ok_or_else(|| {
            refused!("`df -Pk` of the volume printed no number of free blocks: {output:?}")
        })?,
    })
}

/// Returns the free bytes in a line of `df -Pk`: the number before the percentage.
///
/// Names around it may contain spaces.
fn free_bytes(line: &str) -> Option<u64> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let percentage = words.iter().rposition(|word| {
        let number = word.strip_suffix('%');
        number.is_some_and(|number| number.parse::<u32>().is_ok())
    })?;
    let blocks: u64 = words.get(percentage.checked_sub(1)?)?.parse().ok()?;
    blocks.checked_mul(1024)
}

async fn list_files(
    data: &DataDirectory,
    script: &str,
    meter: &dyn Meter,
) -> Result<(Vec<u8>, ScriptExit)> {
    let mut out = Vec::new();
    let mut on_bytes = |piece: &[u8]| {
        meter.advance(Unit::Entries, listing::count_names(piece));
    };
    let exit = data
        .shell
        .stream(script, &[&data.path], b"", &mut out, &mut on_bytes)
        .await?;
    data.shell.check_exit(&exit)?;
    Ok((out, exit))
}

/// Removes files, then the directories above them that are empty.
async fn remove_files(data: &DataDirectory, paths: &[String], armed: &Armed) -> Result<()> {
    let directories = parent_directories(paths);
    let files: Vec<&str> = paths.iter().map(String::as_str).collect();
    // Lower ones first: they sort after those above them.
    let directories: Vec<&str> = directories.into_iter().rev().collect();
    for (what, names) in [("files", files), ("directories", directories)] {
        let each = names.iter().flat_map(|name| ["./", name, "\0"]);
        let names: String = each.collect();
        let length = names.len().to_string();
        data.change(REMOVE_FILES, &[what, &length], names.as_bytes(), armed)
            .await?;
    }
    Ok(())
}

/// Runs a script that changes the data directory; does nothing if there is no volume.
async fn change_data(
    volumes: &VolumeAccess,
    member: &str,
    script: &str,
    argument: &str,
    armed: &Armed,
) -> Result<()> {
    match volumes.open(member).await? {
        Some(data) => data.change(script, &[argument], b"", armed).await,
        None => Ok(()),
    }
}

/// Converts a `pebbledb` store into files of `storage "file"`, in the member's helper pod.
///
/// Files that were made of the same store are used again.
async fn convert_store(
    volumes: &VolumeAccess,
    member: &str,
    meter: &dyn Meter,
) -> Result<DataDirectory> {
    let data = require_data(member, volumes.open_in_helper(member).await?)?;
    meter.waiting("the pebbledb store, converted into files");
    let name = Uuid::new_v4().to_string();
    let (mut log, mut output, mut converted) = (MigrationLog::default(), Vec::new(), None);
    let mut on_bytes = |piece: &[u8]| {
        output.extend_from_slice(piece);
        let last = output.iter().rposition(|byte| *byte == b'\n');
        let lines: Vec<u8> = output.drain(..last.map_or(0, |it| it + 1)).collect();
        for line in String::from_utf8_lossy(&lines).lines() {
            match line.strip_prefix(CONVERTED) {
                Some(directory) => converted = Some(directory.to_owned()),
                None if line.is_empty() => {}
                None => log.add(line.to_owned(), meter),
            }
        }
    };
    let args = [data.path.as_str(), WORK, &name, PARALLEL];
    let (shell, mut sink) = (&data.shell, tokio::io::sink());
    let exit = shell
        .stream(CONVERT_STORE, &args, b"", &mut sink, &mut on_bytes)
        .await?;
    match converted {
        Some(path) if exit.code == 0 => Ok(DataDirectory { path, ..data }),
        _ => Err(log.into_error(&exit.last_lines())),
    }
}

/// Reads a file in the data directory; `None` if it does not exist.
async fn read_file(data: Option<DataDirectory>, path: &str) -> Result<Option<Vec<u8>>> {
    let Some(data) = data else {
        return Ok(None);
    };
    let args = [&data.path, path];
    let (exit, file) = data.shell.run_to_exit(READ_ENTRY, &args, b"").await?;
    if exit.code == ABSENT {
        return Ok(None);
    }
    data.shell.check_exit(&exit)?;
    Ok(Some(file))
}

/// Moves `vault.db` and `raft/` into `raft-aside-<label>` on the same volume.
///
/// An interrupted move is completed. If the directory already holds such files, the name gets a
/// number.
pub(crate) async fn move_raft_aside(
    volumes: &VolumeAccess,
    member: &str,
    label: &str,
    armed: &Armed,
) -> Result<()> {
    let plain = |character: char| character.is_ascii_alphanumeric() || "-_.".contains(character);
    if label.is_empty() || !label.chars().all(plain) {
        bail!(
            "{label:?} cannot be part of a directory's name; use letters, digits, '-', '_' and '.'"
        );
    }
    change_data(volumes, member, MOVE_RAFT_ASIDE, label, armed).await
}

fn require_data(member: &str, data: Option<DataDirectory>) -> Result<DataDirectory> {
    data.ok_or_else(|| {
        refused!("{member} has no data volume: its PVC does not exist or is not bound")
    })
}

// The scripts are for containers, and need the programs of Linux.
#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests;
