//! The scratch server of an offline server: its `bao`, configuration and variables, as a process.

use std::path::{Path, PathBuf};

use async_trait::async_trait;
use tokio::process::Command;

use super::{SOCKET, TrialServer, redirect_all};
use crate::host::configuration::Configuration;
use crate::host::installation::Installation;
use crate::host::names::INLINE_VARIABLE;
use crate::local::{NodeFiles, Service, find_instance, process, read_log_tail};
use baoctl_core::files;
use baoctl_platform::{Instance, Result};

/// Returns the directory for the configuration and the socket of the trial with this name.
///
/// The configuration may have the seal's key, which must not lie beside the data. Each container has
/// `/dev/shm`, also one that is read-only.
pub(super) fn locate_directory(name: &str) -> PathBuf {
    let memory = Path::new("/dev/shm");
    let is_usable = rustix::fs::access(memory, rustix::fs::Access::WRITE_OK).is_ok();
    let parent = is_usable.then(|| memory.to_owned());
    parent.unwrap_or_else(std::env::temp_dir).join(name)
}

/// Writes the trial's configuration. `node` has its data and its log.
pub(super) fn create(
    real: &Installation,
    name: &str,
    config: &Configuration,
    node: NodeFiles,
) -> Result<TrialServer> {
    let directory = locate_directory(name);
    // It fails for a directory that another user has made in advance.
    files::create_new_private_directory(&directory)?;
    files::create_private_directory(&node.data())?;
    let (socket, mut texts) = (directory.join(SOCKET), config.texts());
    if let Some(text) = &real.setup.inline_config {
        let inline = texts.entry(INLINE_VARIABLE.into());
        inline.or_insert_with(|| text.clone());
    }
    let (mut files, mut own) = (Vec::new(), PathBuf::new());
    for (path, text) in redirect_all(texts, &node.data(), &socket)? {
        let copy = directory.join(files.len().to_string());
        files::write_private(&copy, text.as_bytes())?;
        if path == config.file {
            own.clone_from(&copy);
        }
        files.push(copy);
    }
    // A later process knows the server by this last file.
    files::write_private(&node.config(), b"")?;
    Ok(TrialServer {
        data: node.data(),
        service: Box::new(TrialProcess {
            program: real.setup.process.program.clone(),
            files,
            node,
        }),
        socket,
        config: own,
    })
}

struct TrialProcess {
    program: String,
    files: Vec<PathBuf>,
    node: NodeFiles,
}

#[async_trait]
impl Service for TrialProcess {
    async fn instance(&self) -> Result<Option<Instance>> {
        find_instance(&self.node)
    }

    async fn start(&self) -> Result<()> {
        let mut command = Command::new(&self.program);
        command.arg("server");
        command.args(
            self.files
                .iter()
                .map(|it| format!("-config={}", it.display())),
        );
        // These would lead it to the server's own files.
        for name in ["RAFT_PATH", "RAFT_NODE_ID", "LOG_FILE"] {
            command.env_remove(format!("BAO_{name}"));
            command.env_remove(format!("VAULT_{name}"));
        }
        process::spawn_command(command, &self.node)
    }

    async fn stop(&self) -> Result<()> {
        process::stop(&self.node).await
    }

    async fn log_tail(&self, lines: usize) -> Result<Vec<String>> {
        read_log_tail(&self.node, lines)
    }

    fn log_hint(&self) -> String {
        format!("its log is {}", self.node.log().display())
    }
}
