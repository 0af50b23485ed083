//! Keeps servers on a copy of the operator's data from acting on other systems.
//!
//! Such a server would revoke expired leases and rotate passwords at the real databases. The work
//! directory records its protection before it has any data, so every later command applies it too.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use serde::{Deserialize, Serialize};
use tokio::process::{Child, Command};

use super::layout::NodeFiles;
use super::relay::blocking;
use super::{LocalPlatform, SCRATCH, json, sandbox};
use baoctl_bao::Keys;
use baoctl_core::files::{self, file_error};
use baoctl_core::model::Meter;
use baoctl_platform::{Result, find_auto_seal, refused};
use baoctl_storage::barrier::offline::{EntryEdits, OfflineError, StoredCopy};

const FILE: &str = "protection.json";
/// File in a work directory whose servers end with the process that starts them.
const TRANSIENT: &str = "transient";

/// The protection of a work directory with the operator's data.
#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Protection {
    /// The kernel lets the servers connect only to these ports, their own.
    Sandbox {
        ports: Vec<u16>,
        /// True if the seal needs the network. The scratch server, whose mounts are empty, then gets it.
        #[serde(default)]
        has_remote_seal: bool,
    },
    /// The copy lacks the mounts that contact other systems; `None` until it is made.
    Unmounted { mounts: Option<Vec<String>> },
}

impl Protection {
    /// Records the best protection that this machine has. `seal` is the type of an auto-unseal.
    fn establish(platform: &LocalPlatform, seal: Option<&str>) -> Result<()> {
        let (topology, work_dir) = (platform.topology().clone(), platform.work_dir());
        let servers = topology.members.iter().chain([&topology.scratch]);
        let ports = servers.flat_map(|it| [it.api_port, it.cluster_port]);
        let ports: Vec<u16> = ports.collect();
        let has_remote_seal = seal.is_some_and(|it| it != "static");
        let protection = match sandbox::run_restricted(work_dir, &ports, || ()) {
            Ok(()) => Self::Sandbox {
                ports,
                has_remote_seal,
            },
            Err(_) => Self::Unmounted { mounts: None },
        };
        json::write(&work_dir.join(FILE), &protection)
    }

    /// True if members with auto-unseal can run under it. Unmounting needs unseal shares.
    pub const fn admits_seal(&self) -> bool {
        matches!(
            self,
            Self::Sandbox {
                has_remote_seal: false,
                ..
            }
        )
    }

    /// Reads the protection of a work directory; `None` if it has no copy of the operator's data.
    pub fn load(work_dir: &Path) -> Result<Option<Self>> {
        json::read(&work_dir.join(FILE))
    }
}

impl LocalPlatform {
    /// True if the servers have a copy of the operator's data, and not sample data.
    pub fn has_copy(&self) -> bool {
        self.work_dir().join(FILE).exists()
    }

    /// Lets each server that starts from now on end with the process that starts it.
    pub fn end_with_command(&self) -> Result<()> {
        Ok(files::write_private(&self.work_dir().join(TRANSIENT), b"")?)
    }

    /// True after [`Self::end_with_command`].
    pub fn ends_with_command(&self) -> bool {
        self.work_dir().join(TRANSIENT).exists()
    }

    /// Protects the servers before they get a copy. Of its keys, only the path of their file stays.
    pub async fn prepare_for_copy(&self, keys_file: Option<&Path>) -> Result<()> {
        Protection::establish(self, find_auto_seal(self).await.as_deref())?;
        let mut topology = self.topology();
        topology.keys_file = keys_file.and_then(|it| std::path::absolute(it).ok());
        topology.save(self.work_dir())
    }

    /// Returns the file of the keys that the rehearsal was started with.
    pub fn keys_file(&self) -> Option<PathBuf> {
        self.topology().keys_file.clone()
    }

    /// Returns the edits that a copy needs before a server of the work directory opens it.
    pub(super) async fn prepare_copy(
        &self,
        copy: StoredCopy,
        keys: &Keys,
        meter: &dyn Meter,
    ) -> Result<EntryEdits> {
        let Some(Protection::Unmounted { .. }) = Protection::load(self.work_dir())? else {
            return Ok(EntryEdits::new());
        };
        let refuse = |error: OfflineError| {
            refused!(
                "{error}. No server has opened this data: without a sandbox, baoctl must first \
                 remove the mounts that contact other systems"
            )
        };
        let (file, shares) = (self.work_dir().join(FILE), keys.decode_shares());
        blocking(meter, move |_| {
            let open = copy.open(&shares).map_err(refuse)?;
            let mounts = Some(open.list_outside_mounts());
            json::write(&file, &Protection::Unmounted { mounts })?;
            open.unmount_outside().map_err(refuse)
        })
        .await
    }
}

impl fmt::Display for Protection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self::Unmounted { mounts } = self else {
            return formatter.write_str(
                "sandbox (Landlock and seccomp): the servers connect only to each other, and write \
                 only to their own directories",
            );
        };
        formatter.write_str(
            "unmounting (no sandbox without Landlock of Linux 6.7): the servers run without the \
             mounts that contact other systems",
        )?;
        match mounts.as_deref() {
            None => Ok(()),
            Some([]) => formatter.write_str(": this data has none"),
            Some(mounts) => write!(formatter, ": {}", mounts.join(", ")),
        }
    }
}

/// Returns a new process group that is killed when this process ends, also by SIGKILL.
///
/// Its first member is a shell that waits for the end of a pipe, which only this process holds.
fn create_dependent_group() -> Result<i32> {
    let shell = Path::new("/bin/sh");
    let mut watcher = Command::new(shell)
        .args(["-c", "read -r _; kill -s KILL 0"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .process_group(0)
        .spawn()
        .map_err(file_error("run", shell))?;
    let group = watcher.id().and_then(|it| i32::try_from(it).ok());
    let pipe = watcher.stdin.take();
    tokio::spawn(async move {
        let _ = watcher.wait().await;
        drop(pipe);
    });
    group.ok_or_else(|| refused!("the shell that ends the servers of a rehearsal did not start"))
}

/// Starts a server, in the sandbox if its work directory has that protection.
pub(super) fn spawn(command: &mut Command, node: &NodeFiles) -> Result<Child> {
    if node.work_dir().join(TRANSIENT).exists() {
        command.process_group(create_dependent_group()?);
    }
    let failed = file_error("run", Path::new(command.as_std().get_program()));
    let is_scratch = node.directory().ends_with(SCRATCH);
    let ports = match Protection::load(node.work_dir())? {
        Some(Protection::Sandbox {
            ports,
            has_remote_seal,
        }) if !(has_remote_seal && is_scratch) => ports,
        _ => return Ok(command.spawn().map_err(failed)?),
    };
    // The server unpacks snapshots there.
    let temporary = node.directory().join("tmp");
    files::remove_directory(&temporary)?;
    files::create_private_directory(&temporary)?;
    command.env("TMPDIR", temporary);
    let runtime = tokio::runtime::Handle::current();
    let started = sandbox::run_restricted(node.directory(), &ports, || {
        let _entered = runtime.enter();
        command.spawn()
    });
    let started = started.map_err(|error| {
        refused!(
            "servers on this copy of your data start only in a sandbox, which this machine no longer \
             has ({error}): repeat `baoctl rehearse` with --discard"
        )
    })?;
    Ok(started.map_err(failed)?)
}
