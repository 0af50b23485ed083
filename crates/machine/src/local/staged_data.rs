//! Prepares a data directory beside the source's own, and exchanges the two.

use std::fs::{DirBuilder, File};
use std::io::{self, BufReader};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use super::machine::Machine;
use super::relay::blocking;
use super::volume::{MIGRATION, STORE, names};
use super::{config, data_dir, migrate};
use baoctl_core::files::{self, file_error};
use baoctl_core::model::Meter;
use baoctl_platform::{PEBBLEDB_LOCK, Result, StagedData, is_pebbledb_file};
use baoctl_storage::data_dir::STORES;
use baoctl_storage::{DigestList, SourceState};

/// The directory with the files of `storage "file"`, within the staged one.
const FILES: &str = "files";

/// See [`baoctl_platform::Volumes::stage_data`].
pub(super) async fn stage(
    machine: &impl Machine,
    staged: &StagedData,
    meter: &dyn Meter,
) -> Result<DigestList> {
    let top = machine
        .files(&staged.member)?
        .data()
        .join(&staged.directory);
    let (data, change) = (top.join(FILES), staged.clone());
    files::create_private_directory(&data)?;
    let update = move |relay: &_| {
        data_dir::remove(&data, &change.removed, relay)?;
        unpack(&change.archive, &data).map_err(file_error("write", &data))?;
        data_dir::manifest(&data, SourceState::Sealed, None, relay)
    };
    let manifest = blocking(meter, update).await?;
    if staged.is_store {
        let store = top.join(MIGRATION).join(STORE);
        files::remove_directory(&store)?;
        files::create_private_directory(&store)?;
        let text = config::convert(("file", &top.join(FILES)), ("pebbledb", &store));
        migrate::run(&machine.program(), &top, &text, meter).await?;
    }
    Ok(manifest)
}

/// Unpacks into private directories.
fn unpack(archive: &Path, to: &Path) -> io::Result<()> {
    let mut directories = DirBuilder::new();
    directories.recursive(true).mode(0o700);
    for file in tar::Archive::new(BufReader::new(File::open(archive)?)).entries()? {
        let mut file = file?;
        let path = to.join(file.path()?);
        directories.create(files::directory_of(&path))?;
        file.set_preserve_mtime(false);
        file.unpack(path)?;
    }
    // In the trial this leaves little to write while clients wait.
    sync_volume(to)
}

/// See [`baoctl_platform::Volumes::place_data`].
pub(super) fn place(machine: &impl Machine, staged: &StagedData, aside: &str) -> Result<()> {
    let node = machine.files(&staged.member)?;
    let (data, is_store_at_top) = (node.data(), node.store() == node.data());
    let (top, aside) = (data.join(&staged.directory), data.join(aside));
    let (new, lock) = if is_store_at_top {
        (top.join(MIGRATION).join(STORE), PEBBLEDB_LOCK.into())
    } else if staged.is_store {
        (top.join(MIGRATION), Path::new(STORE).join(PEBBLEDB_LOCK))
    } else {
        (top.join(FILES), "core/_migration".into())
    };
    if let Some(content) = files::read_if_exists(&data.join(&lock))? {
        files::write_private(&new.join(lock), &content)?;
    }
    files::copy_owner(&machine.owner_model(&staged.member)?, &new)?;
    files::create_private_directory(&aside)?;
    files::copy_owner(&data, &aside)?;
    sync_volume(&data).map_err(file_error("sync", &data))?;
    for name in names(&data)? {
        let is_replaced = if is_store_at_top {
            // The lock stays, so that no server opens half of a store.
            is_pebbledb_file(&name) && name != PEBBLEDB_LOCK
        } else {
            new.join(&name).exists() || !staged.is_store && STORES.contains(&&*name)
        };
        if is_replaced {
            files::rename(&data.join(&name), &aside.join(name))?;
        }
    }
    for name in names(&new)? {
        files::rename(&new.join(&name), &data.join(name))?;
    }
    Ok(files::remove_directory(&top)?)
}

/// Writes a file system to its disk, which is faster than a call for each of many files.
fn sync_volume(path: &Path) -> io::Result<()> {
    let directory = File::open(path)?;
    #[cfg(target_os = "linux")]
    rustix::fs::syncfs(&directory)?;
    #[cfg(not(target_os = "linux"))]
    rustix::fs::sync();
    directory.sync_all()
}
