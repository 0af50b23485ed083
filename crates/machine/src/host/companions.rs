//! Units and containers that stop together with the server, and have to run again after it.
//!
//! Their names are in a file of the run before they stop, so that a later process finds them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use async_trait::async_trait;
use serde_json::json;
use tokio::time::Instant;

use super::installation::Runner;
use super::process::Companions;
use super::program::blocking;
use super::supervisor::find_supervisors;
use super::unit::{find_property, show_units, systemctl};
use crate::local::Service;
use baoctl_core::files;
use baoctl_core::model::quote;
use baoctl_platform::{Instance, Result, bail, refused};

/// The relations along which systemd passes a stop on.
const STOPPED_WITH: &str = "RequiredBy,RequisiteOf,BoundBy,ConsistsOf,PropagatesStopTo";
/// Time for a unit to start, or to start its container.
const START_LIMIT: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(100);

impl Companions {
    /// Finds those that run; for a container, those that ran at the first call.
    pub fn find(runner: &Runner) -> Result<Self> {
        let Runner::Container(container) = runner else {
            return Self::search(runner);
        };
        let known = container.companions.get().cloned();
        let found = known.map_or_else(|| Self::search(runner), Ok)?;
        Ok(container.companions.get_or_init(|| found).clone())
    }

    fn search(runner: &Runner) -> Result<Self> {
        let mut found = Self::default();
        let mut next = match runner {
            Runner::Offline(_) => return Ok(found),
            Runner::Unit(unit) => BTreeSet::from([unit.id.clone()]),
            Runner::Container(container) => {
                found.containers = container.find_network_sharers()?;
                let supervisors = find_supervisors(container)?.into_iter();
                found.supervisors = supervisors.map(|it| it.id).collect();
                found.supervisors.clone()
            }
        };
        let (stopped, mut seen) = (next.clone(), BTreeSet::new());
        while !next.is_empty() {
            seen.extend(next.iter().cloned());
            let properties = format!("Id,ActiveState,{STOPPED_WITH}");
            for unit in show_units(&properties, &std::mem::take(&mut next))? {
                let value = |name| find_property(&unit, name);
                let runs = matches!(value("ActiveState"), "active" | "activating" | "reloading");
                if runs && !stopped.contains(value("Id")) {
                    found.units.insert(value("Id").to_owned());
                }
                let others = STOPPED_WITH.split(',').map(value).filter_map(shlex::split);
                next.extend(others.flatten().filter(|it| !seen.contains(it)));
            }
        }
        Ok(found)
    }

    /// Reads those in the file.
    pub fn read(file: &Path) -> Result<Self> {
        let read = files::read_if_exists(file)?.map(|it| serde_json::from_slice(&it));
        let read = read.transpose().map(Option::unwrap_or_default);
        read.map_err(|error| refused!("cannot read {}: {error}", file.display()))
    }

    /// Changes those in the file, and returns them.
    pub fn update(file: &Path, change: impl FnOnce(&mut Self)) -> Result<Self> {
        let mut all = Self::read(file)?;
        change(&mut all);
        if all == Self::default() {
            files::remove_file(file)?;
        } else {
            files::write_private(file, json!(all).to_string().as_bytes())?;
        }
        Ok(all)
    }
}

/// The server's unit or container, together with its companions.
pub(super) struct HostService {
    pub runner: Runner,
    /// The file with the companions that are stopped.
    pub file: PathBuf,
}

#[async_trait]
impl Service for HostService {
    async fn instance(&self) -> Result<Option<Instance>> {
        self.runner.service().instance().await
    }

    async fn start(&self) -> Result<()> {
        for unit in Companions::read(&self.file)?.supervisors {
            // If it fails, clients still get their server, and the run tries it again afterwards.
            let is_started = start_unit(&unit).await.is_ok();
            let deadline = Instant::now() + START_LIMIT;
            // It may create the container again, which is missing meanwhile.
            while is_started && Instant::now() < deadline {
                if let Ok(Some(_)) = self.instance().await {
                    return Ok(());
                }
                tokio::time::sleep(PAUSE).await;
            }
        }
        self.runner.service().start().await
    }

    async fn stop(&self) -> Result<()> {
        let (runner, file) = (self.runner.clone(), self.file.clone());
        blocking(move || {
            let found = Companions::find(&runner)?;
            let all = Companions::update(&file, |all| {
                all.supervisors.extend(found.supervisors);
                all.units.extend(found.units);
                all.containers.extend(found.containers);
            })?;
            let stop = |unit: &String| systemctl(&["stop", "--", unit]).map(drop);
            all.supervisors.iter().try_for_each(stop)
        })
        .await?;
        self.runner.service().stop().await
    }

    async fn log_tail(&self, lines: usize) -> Result<Vec<String>> {
        self.runner.service().log_tail(lines).await
    }

    fn log_hint(&self) -> String {
        self.runner.service().log_hint()
    }
}

/// Starts a unit, unless it is masked or gone. One that takes long is left to systemd.
pub(super) async fn start_unit(unit: &str) -> Result<()> {
    let show = || systemctl(&["show", "--property=LoadState,ActiveState,Job", "--", unit]);
    if matches!(find_property(&show()?, "LoadState"), "masked" | "not-found") {
        return Ok(());
    }
    // Repeated starts count as failures, after which systemd refuses to start the unit.
    let _ = systemctl(&["reset-failed", "--", unit]);
    systemctl(&["start", "--no-block", "--", unit])?;
    let deadline = Instant::now() + START_LIMIT;
    while !matches!(find_property(&show()?, "Job"), "" | "0") && Instant::now() < deadline {
        tokio::time::sleep(PAUSE).await;
    }
    if find_property(&show()?, "ActiveState") == "failed" {
        bail!(
            "{unit} stopped with the server and fails to start: `journalctl --unit {}` shows why. \
             Repair or mask it",
            quote(unit)
        );
    }
    Ok(())
}
