//! Changes the configuration of an offline server, or leaves that to the operator.
//!
//! A record on the volume says that the run has switched it. The run then goes by the switched text,
//! whether or not the file has it yet: that gets it once the Raft store is in place. The record counts
//! only while the fence stands.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::host::configuration::Configuration;
use crate::host::platform::HostPlatform;
use crate::host::writable::find_mount_point;
use crate::local::{Machine, fence, json};
use baoctl_core::files::{self, file_error};
use baoctl_core::model::StorageKind;
use baoctl_platform::config::is_json;
use baoctl_platform::config::seal::{diff, to_record};
use baoctl_platform::{RaftSwitch, Result};

/// What the switched text depends on. The text itself may have the seal's key.
#[derive(Serialize, Deserialize)]
struct SwitchRecord {
    max_entry_size: Option<u64>,
}

impl HostPlatform {
    fn locate_switch_record(&self) -> PathBuf {
        self.directory().join("switch.json")
    }

    /// Records the switch, or with `None` its undo.
    pub(in crate::host) fn record_switch(&self, switch: Option<&RaftSwitch>) -> Result<()> {
        let Some(&RaftSwitch { max_entry_size, .. }) = switch else {
            return Ok(files::remove_file(&self.locate_switch_record())?);
        };
        json::write(
            &self.locate_switch_record(),
            &SwitchRecord { max_entry_size },
        )
    }

    /// Returns the configuration as the operator is to write it, once a run has switched it.
    pub(in crate::host) fn add_recorded_switch(&self, now: Configuration) -> Result<Configuration> {
        let data = self.installation.locate_data(&now.parsed.path)?;
        if now.parsed.storage == StorageKind::Raft.name() || !fence::is_raised(&data) {
            return Ok(now);
        }
        match json::read::<SwitchRecord>(&self.locate_switch_record())? {
            Some(record) => self.switch_configuration(&now, record.max_entry_size),
            None => Ok(now),
        }
    }

    /// Writes the recorded switch into the file, if that is possible.
    pub(in crate::host) fn write_recorded_switch(&self) -> Result<()> {
        let now = Configuration::read(&self.installation)?;
        let switched = self.add_recorded_switch(now.clone())?.text;
        if switched == now.text {
            return Ok(());
        }
        self.write_if_possible(&now, &switched)
    }

    fn switch_configuration(
        &self,
        now: &Configuration,
        size: Option<u64>,
    ) -> Result<Configuration> {
        now.with_text(self.switch_text(now, &RaftSwitch::new(1, size))?)
    }

    /// Returns the change that the configuration lacks for Raft, if it lacks one.
    pub fn describe_missing_switch(&self) -> Result<Option<String>> {
        let mut config = self.configuration()?;
        if !self.is_on_raft()? {
            config = self.switch_configuration(&config, None)?;
        }
        self.describe_change(&config.text)
    }

    /// Tells the operator how to give the configuration this text, unless it has it.
    pub(in crate::host) fn describe_change(&self, text: &str) -> Result<Option<String>> {
        let now = Configuration::read(&self.installation)?;
        let name = now.file.display().to_string();
        Ok((now.text != text).then(|| {
            let mut change = diff(&now.text, text, [&name, &name], 3);
            if now.is_inline() && is_json(text) {
                let value = to_record(text);
                change += "\nThe whole value, in one line:\n";
                change.extend(value.lines().map(str::trim));
            }
            format!("before the server starts, make this change where {name} comes from:\n{change}")
        }))
    }

    /// True if baoctl cannot write the file, or the next server would not read what it has written.
    pub(in crate::host) fn is_manual(&self, config: &Configuration) -> Result<bool> {
        if !self.installation.is_offline() {
            return Ok(false);
        }
        let data = self.installation.locate_data(&config.parsed.path)?;
        Ok(config.is_inline()
            || open_for_writing(&config.file).is_err()
            || is_lost_with_container(&config.file) && !is_lost_with_container(&data))
    }

    /// Writes the text into the file, if that is possible.
    pub(in crate::host) fn write_if_possible(
        &self,
        config: &Configuration,
        text: &str,
    ) -> Result<()> {
        if !self.is_manual(config)? {
            overwrite(&config.file, text.as_bytes()).map_err(file_error("write", &config.file))?;
        }
        Ok(())
    }
}

fn open_for_writing(file: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).open(file)
}

/// True for a path in the container's own file system.
fn is_lost_with_container(path: &Path) -> bool {
    let has_mark = |it: &str| Path::new(it).exists();
    let is_container = ["/.dockerenv", "/run/.containerenv"]
        .into_iter()
        .any(has_mark)
        || std::env::var_os("KUBERNETES_SERVICE_HOST").is_some();
    is_container && find_mount_point(path).is_some_and(|it| it == Path::new("/"))
}

/// Replaces the contents of a file in place: one that is mounted by itself cannot be renamed.
///
/// Spaces fill the difference, so the file is a whole text after each write, and a full disk
/// refuses the first one.
fn overwrite(path: &Path, text: &[u8]) -> io::Result<()> {
    let file = open_for_writing(path)?;
    let before = file.metadata()?.len();
    let mut padded = text.to_vec();
    let old = usize::try_from(before).map_err(io::Error::other)?;
    padded.resize(old.max(text.len()), b' ');
    file.write_all_at(&vec![b' '; padded.len() - old], before)?;
    file.sync_all()?;
    file.write_all_at(&padded, 0)?;
    file.set_len(text.len() as u64)?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    #[test]
    fn file_keeps_its_inode_for_a_longer_and_a_shorter_text() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let inode = file.path().metadata().unwrap().ino();
        for text in ["a = 1\n", "a = 1\nb = 2\n", "c = 3"] {
            overwrite(file.path(), text.as_bytes()).unwrap();
            assert_eq!(std::fs::read_to_string(file.path()).unwrap(), text);
            assert_eq!(file.path().metadata().unwrap().ino(), inode);
        }
    }
}
