//! Finds the files of a server that were written after its start. The text that it has loaded is gone.

use std::path::PathBuf;
use std::time::Duration;

use crate::host::configuration::Configuration;
use crate::host::installation::{Installation, Runner};
use crate::host::process::RunningServer;
use baoctl_platform::{Result, refused};

/// The start of a process is known to the second, and a start script that becomes the server may
/// write a file first.
const START: Duration = Duration::from_secs(3);

/// Lists the files of the configuration and of the unit that are newer than the running server.
pub(in crate::host) fn list_changed_files(installation: &Installation) -> Result<Vec<String>> {
    let mut files = Vec::from_iter(Configuration::read(installation)?.texts().into_keys());
    let main = match &installation.runner {
        Runner::Unit(unit) => {
            let shown = unit.show("FragmentPath,DropInPaths")?;
            let values = shown.lines().filter_map(|it| Some(it.split_once('=')?.1));
            files.extend(values.flat_map(str::split_whitespace).map(PathBuf::from));
            files.extend(unit.environment()?.0.into_iter().map(PathBuf::from));
            unit.main
        }
        Runner::Container(container) => container.main(),
        Runner::Offline(_) => return Ok(Vec::new()),
    };
    let started = RunningServer::find_start(main)
        .ok_or_else(|| refused!("found no process of {}", installation.name))?;
    let is_newer = |file: &PathBuf| {
        let written = file.metadata().and_then(|it| it.modified());
        written.is_ok_and(|it| it > started + START)
    };
    let changed = files.into_iter().filter(is_newer);
    Ok(changed.map(|it| it.display().to_string()).collect())
}
