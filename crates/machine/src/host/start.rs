//! Starts the server, and tells at once if that is hopeless.

use std::path::Path;

use super::installation::Runner;
use super::platform::HostPlatform;
use super::unit::{Unit, systemctl};
use crate::local::Machine;
use baoctl_core::files;
use baoctl_core::model::StorageKind;
use baoctl_platform::{Error, Result};

impl HostPlatform {
    /// Starts the server, and once more if it ends before its API answers.
    pub(super) async fn start_twice(&self) -> Result<()> {
        let (before, member) = (self.configuration()?, &self.installation.name);
        let service = self.service(member)?;
        let is_empty = before.parsed.storage == StorageKind::Raft.name()
            && !self.files(member)?.data().join("vault.db").exists();
        let start = async || {
            service.start().await?;
            // The server may have another address than the one before it.
            service.await_api(&self.connect(member)?).await
        };
        let started = match start().await {
            Err(Error::DidNotStart { .. }) => service.stop().await.map(|()| false),
            started => started.map(|()| true),
        }?;
        if self.configuration()?.parsed.storage != before.parsed.storage {
            return Err(Error::DidNotStart {
                member: member.clone(),
                why: self.describe_overwrite(&before.file),
                log: Vec::new(),
            });
        }
        if !started {
            // An edit that a rollback has kept may be the fault.
            if let Some(old) = files::read_if_exists(&self.fallback_file())? {
                files::replace_content(&before.file, &old)?;
            }
            if is_empty && let Runner::Unit(unit) = &self.installation.runner {
                skip_hooks_once(unit)?;
            }
            start().await?;
        }
        Ok(files::remove_file(&self.fallback_file())?)
    }

    /// Says that each start writes the configuration file, and what to do.
    pub(super) fn describe_overwrite(&self, file: &Path) -> String {
        format!(
            "{} is overwritten when {} starts, which undoes the switch to Raft. Take that step out \
             of the start script or `ExecStartPre` and migrate. Then put the changed lines into the \
             template, and add the step again",
            file.display(),
            self.installation.name
        )
    }
}

/// Leaves each `ExecStartPost` out of the next start. An unseal script fails on a server that has
/// yet to join, and systemd would stop it.
///
/// The drop-in removes itself, so a killed run leaves no hook switched off.
fn skip_hooks_once(unit: &Unit) -> Result<()> {
    const FILE: &str = "/run/systemd/system/%n.d/zz-baoctl-join.conf";
    if unit.command_after_start()?.is_none() {
        return Ok(());
    }
    let text = format!(
        "[Service]\nExecStartPost=\nExecStartPost=-+/bin/sh -c 'rm \"{FILE}\"; systemctl daemon-reload'\n"
    );
    let file = FILE.replace("%n", &unit.id);
    files::create_private_directory(files::directory_of(file.as_ref()))?;
    files::write_private(file.as_ref(), text.as_bytes())?;
    systemctl(&["daemon-reload"]).map(drop)
}
