//! The server of this machine: who runs it, and where its files are.

use std::path::{Path, PathBuf};

use super::container::Container;
use super::names::{TRIAL_PREFIX, WAY_BESIDE_DATA};
use super::offline_server::{self, OfflineServer};
use super::process::ServerSetup;
use super::unit::{SYSTEMCTL, Unit};
use crate::local::Service;
use baoctl_platform::{Error, Result, bail, refused};

/// A server that this machine runs.
#[derive(Debug, Clone)]
pub(super) struct Installation {
    /// The unit's or the container's name.
    pub name: String,
    /// What runs the server.
    pub runner: Runner,
    /// What it starts the server with.
    pub setup: ServerSetup,
}

/// What runs the server.
#[derive(Debug, Clone)]
pub(super) enum Runner {
    /// A systemd unit.
    Unit(Unit),
    /// A container of Podman or Docker.
    Container(Container),
    /// Something that baoctl does not see.
    Offline(OfflineServer),
}

impl Installation {
    /// Returns the absolute path of a file that the server names, in its own file system.
    pub fn resolve(&self, path: impl AsRef<Path>) -> PathBuf {
        self.setup.process.resolve(path.as_ref())
    }

    /// Returns the path on this machine of the server's data directory.
    pub fn locate_data(&self, path: &str) -> Result<PathBuf> {
        let path = &self.resolve(path);
        self.locate(path).map_err(|error| match &self.runner {
            Runner::Container(it) => it.describe_lost_volumes(path).map_or(error, Error::Refused),
            Runner::Unit(_) | Runner::Offline(_) => error,
        })
    }

    /// Returns the path on this machine of a file that the server names.
    pub fn locate(&self, path: &Path) -> Result<PathBuf> {
        let path = self.resolve(path);
        match &self.runner {
            Runner::Unit(_) | Runner::Offline(_) => Ok(path),
            Runner::Container(container) => container.locate(&path),
        }
    }
}

impl Runner {
    /// Finds the named server, or the only one of this machine.
    pub fn find(unit: Option<&str>, container: Option<&str>) -> Result<Self> {
        if let Some(unit) = unit {
            return Unit::named(unit).map(Self::Unit);
        }
        let containers = Container::find_all(container);
        if let Some(name) = container {
            let Some(named) = containers?.into_iter().find(|it| it.has_name(name)) else {
                bail!("neither Podman nor Docker has a container {name}");
            };
            return Ok(Self::Container(named));
        }
        let units = Unit::find_all().unwrap_or_default();
        let containers = containers.unwrap_or_default().into_iter();
        let containers = containers.filter(Container::is_server);
        let mut found: Vec<Self> = units.into_iter().map(Self::Unit).collect();
        found.extend(containers.map(Self::Container));
        found.retain(|it| !it.flag().contains(TRIAL_PREFIX));
        let flags: Vec<String> = found.iter().map(Self::flag).collect();
        match (found.pop(), found.is_empty()) {
            (Some(only), true) => Ok(only),
            (None, _) => Err(refused!(
                "found no systemd unit that runs `bao server`, and no container whose image, \
                 command or volumes name OpenBao. If this machine has one, name it with --unit \
                 NAME or --container NAME. For Podman without root, Docker Desktop and others: {WAY_BESIDE_DATA}"
            )),
            (Some(_), false) => Err(Error::SeveralServers(flags)),
        }
    }

    /// Returns the unit's or the container's name.
    pub fn name(&self) -> &str {
        match self {
            Self::Unit(unit) => unit.name(),
            Self::Container(container) => container.name(),
            Self::Offline(_) => offline_server::NAME,
        }
    }

    /// Finds the files of its server. `work_dir` keeps what the server's process says.
    pub fn describe(self, work_dir: &Path) -> Result<Installation> {
        let setup = match &self {
            Self::Unit(unit) => unit.describe(work_dir),
            Self::Container(container) => container.describe(work_dir),
            Self::Offline(server) => server.describe(),
        }?;
        Ok(Installation {
            name: self.name().to_owned(),
            runner: self,
            setup,
        })
    }

    /// Returns what starts and stops the server.
    pub fn service(&self) -> &dyn Service {
        match self {
            Self::Unit(unit) => unit,
            Self::Container(container) => container,
            Self::Offline(server) => server,
        }
    }

    /// Returns the program that starts and stops the server.
    pub fn manager(&self) -> &'static str {
        match self {
            Self::Unit(_) | Self::Offline(_) => SYSTEMCTL,
            Self::Container(container) => container.engine,
        }
    }

    /// Returns the flag that names the server.
    pub fn flag(&self) -> String {
        match self {
            Self::Unit(unit) => format!("--unit {}", unit.name()),
            Self::Container(container) => format!("--container {}", container.name()),
            Self::Offline(server) => server.flag(),
        }
    }
}
