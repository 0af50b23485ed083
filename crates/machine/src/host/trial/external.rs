//! The unit that reaches an external storage, with the user and the variables of the real one.

use std::path::{Path, PathBuf};

use super::unit::{STATE, keep_settings, remove, unit_file};
use crate::host::platform::HostPlatform;
use crate::host::program::{blocking, run_async};
use crate::host::unit::{SYSTEMCTL, Unit, systemctl};
use crate::local::Machine;
use baoctl_core::files::{self, file_error};
use baoctl_core::model::quote;
use baoctl_platform::Result;
use baoctl_platform::external::{FILES, StorageTask, check_may_change, check_output};
use baoctl_storage::SourceState;

impl HostPlatform {
    fn storage_unit(&self) -> String {
        format!("{}-storage", self.trial_name())
    }

    /// Returns the directory with the last copy of the storage.
    pub(in crate::host) fn storage_copy(&self) -> PathBuf {
        Path::new(STATE[0]).join(self.storage_unit()).join(FILES)
    }

    /// Removes the unit and its copy, after the end of a script that a killed run has left.
    pub(in crate::host) async fn remove_storage_unit(&self) -> Result<()> {
        // There is none, and only root may look where it would be.
        if self.installation.is_offline() {
            return Ok(());
        }
        let name = self.storage_unit();
        files::remove_file(&Path::new("/run").join(&name))?;
        blocking(move || remove(&name)).await
    }

    /// Does the task in the unit. Its input is a private file in memory, until the unit has ended.
    pub(in crate::host) async fn run_in_storage_unit(&self, task: StorageTask) -> Result<bool> {
        // On Raft the storage is only compared: nothing may remove its lock.
        let is_sealed = task == StorageTask::Copy(SourceState::Sealed);
        let applies = is_sealed || self.configuration()?.parsed.is_external();
        let Some(file) = self.find_external_file()?.filter(|_| applies) else {
            return Ok(false);
        };
        check_may_change(self.observe_only)?;
        self.remove_storage_unit().await?;
        let (name, real) = (self.storage_unit(), Unit::named(&self.installation.name)?);
        let config = files::read_text(&file).map_err(file_error("read", &file))?;
        let [theirs, own] = [real.name(), &name].map(|it| format!("/credentials/{it}.service/"));
        let program = &self.installation.setup.process.program;
        let work = format!("{}/{name}", STATE[0]);
        let mut script = task.script(&config.replace(&theirs, &own), program, &work)?;
        if task == StorageTask::Copy(SourceState::Live) {
            // No server has written there yet, and the trial has a directory of its own.
            let data = quote(&self.files(real.name())?.data().to_string_lossy());
            let test = format!("[ -w {data} ] || exec echo the unit cannot write to {data}.\n");
            script.insert_str(0, &test);
        }
        let [input, output] = ["", ".log"].map(|end| format!("/run/{name}{end}"));
        let unit = format!(
            "[Service]\n{}{}StateDirectory={name}\nType=oneshot\nRemainAfterExit=no\nExecStart=-/bin/sh\n\
             StandardInput=file:{input}\nStandardOutput=file:{output}\nTimeoutStartSec=infinity\nWatchdogSec=0\n\
             TimeoutStopSec=600\nKillMode=mixed\nKillSignal=SIGTERM\n",
            keep_settings(&systemctl(&["cat", "--", &real.id])?, real.name()),
            real.show("User,StateDirectory,StateDirectoryMode")?
        );
        files::write_private(&unit_file(&name), unit.as_bytes())?;
        files::write_private(input.as_ref(), script.as_bytes())?;
        files::write_private(output.as_ref(), b"")?;
        let started = run_async(SYSTEMCTL, &["start", &name]).await;
        let said = files::read_limited(output.as_ref(), files::MAX_TEXT_BYTES)?;
        files::remove_file(input.as_ref())?;
        files::remove_file(output.as_ref())?;
        started.and(check_output(&said, &format!("unit {name}")))?;
        Ok(true)
    }
}
