//! A server as a process of its own, which outlives `baoctl`.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::PathBuf;

use async_trait::async_trait;
use itertools::Itertools;

use super::layout::NodeFiles;
use super::machine::Service;
use super::ports::is_free_port;
use super::topology::Member;
use super::{binary, process};
use baoctl_core::files::{self, file_error};
use baoctl_platform::{Error, Instance, Result};

/// Bytes at the end of a log in which its last lines are searched.
const LOG_TAIL: u64 = 256 * 1024;

/// A server that runs with a configuration of its own.
pub(super) struct OwnProcess {
    pub program: PathBuf,
    pub files: NodeFiles,
    pub member: Member,
    /// The text of the configuration that the next start uses, or why there is none.
    pub config: std::result::Result<String, String>,
}

#[async_trait]
impl Service for OwnProcess {
    async fn instance(&self) -> Result<Option<Instance>> {
        find_instance(&self.files)
    }

    async fn start(&self) -> Result<()> {
        binary::check(&self.program)?;
        check_ports(&self.member)?;
        let (files, config) = (&self.files, self.config.clone().map_err(Error::Refused)?);
        for directory in [files.directory(), &files.data(), &files.audit()] {
            files::create_private_directory(directory)?;
        }
        files::write_private(&files.config(), config.as_bytes())?;
        process::spawn(&self.program, files)
    }

    async fn stop(&self) -> Result<()> {
        process::stop(&self.files).await
    }

    async fn kill(&self) -> Result<bool> {
        process::kill(&self.files).await?;
        Ok(true)
    }

    async fn log_tail(&self, lines: usize) -> Result<Vec<String>> {
        read_log_tail(&self.files, lines)
    }

    fn log_hint(&self) -> String {
        format!("its log is {}", self.files.log().display())
    }
}

/// Returns the last lines of a node's log.
pub(crate) fn read_log_tail(files: &NodeFiles, lines: usize) -> Result<Vec<String>> {
    let path = files.log();
    if !path.exists() {
        return Ok(Vec::new());
    }
    let mut bytes = Vec::new();
    let read = File::open(&path).and_then(|mut file| {
        let length = file.metadata()?.len();
        file.seek(SeekFrom::Start(length.saturating_sub(LOG_TAIL)))?;
        file.read_to_end(&mut bytes)
    });
    read.map_err(file_error("read", &path))?;
    let text = String::from_utf8_lossy(&bytes);
    Ok(text.lines().tail(lines).map(str::to_owned).collect())
}

/// Finds the running server of a node.
pub(crate) fn find_instance(files: &NodeFiles) -> Result<Option<Instance>> {
    let running = process::find(files)?;
    Ok(running.map(|running| Instance {
        id: format!("{}-{}", running.pid, running.start_time),
        restarts: 0,
    }))
}

/// Refuses to start a member whose ports are in use.
pub(super) fn check_ports(member: &Member) -> Result<()> {
    let mut ports = [member.api_port, member.cluster_port].into_iter();
    if let Some(port) = ports.find(|port| !is_free_port(*port)) {
        let member = member.name.clone();
        return Err(Error::PortTaken { member, port });
    }
    Ok(())
}
