//! The server of this machine: who runs it, and where its files are.

use std::path::{Path, PathBuf};

use super::container::Container;
use super::trial;
use super::unit::{SYSTEMCTL, Unit};
use crate::platform::local::Service;
use crate::platform::{Error, Result};

/// A server that this machine runs.
#[derive(Debug, Clone)]
pub(super) struct Installation {
    /// The unit's or the container's name.
    pub name: String,
    /// What runs the server.
    pub runner: Runner,
    /// The files and directories of `-config`, as the server names them.
    pub config: Vec<PathBuf>,
    /// Configuration that is in no file, in JSON.
    pub inline_config: Option<String>,
    /// Names of the server's own environment variables.
    pub variables: Vec<String>,
    /// The name by which other machines or containers reach the server.
    pub host: String,
}

/// What runs the server.
#[derive(Debug, Clone)]
pub(super) enum Runner {
    /// A systemd unit.
    Unit(Unit),
    /// A container of Podman or Docker.
    Container(Container),
}

impl Installation {
    /// Finds the named server, or the only one of this machine.
    pub fn find(unit: Option<&str>, container: Option<&str>) -> Result<Self> {
        if let Some(unit) = unit {
            return Unit::named(unit)?.describe();
        }
        let containers = Container::find_all(container);
        if let Some(name) = container {
            let mut found = containers?.into_iter();
            let named = found.find(|it| it.has_name(name)).ok_or_else(|| {
                Error::Refused(format!("neither Podman nor Docker has a container {name}"))
            })?;
            return named.describe();
        }
        let units = Unit::find_all().unwrap_or_default();
        let containers = containers.unwrap_or_default().into_iter();
        let containers = containers.filter(Container::is_server);
        let mut found: Vec<Runner> = units.into_iter().map(Runner::Unit).collect();
        found.extend(containers.map(Runner::Container));
        found.retain(|it| !it.flag().contains(trial::PREFIX));
        let flags: Vec<String> = found.iter().map(Runner::flag).collect();
        match (found.pop(), found.is_empty()) {
            (Some(Runner::Unit(unit)), true) => unit.describe(),
            (Some(Runner::Container(container)), true) => container.describe(),
            (None, _) => Err(Error::Refused(
                "found no systemd unit that runs `bao server`, and no container whose image, \
                 command or volumes name OpenBao. If this machine has one, name it with --unit \
                 NAME or --container NAME"
                    .to_owned(),
            )),
            (Some(_), false) => Err(Error::SeveralServers(flags)),
        }
    }

    /// Returns what starts and stops the server.
    pub fn service(&self) -> Box<dyn Service> {
        match &self.runner {
            Runner::Unit(unit) => Box::new(unit.clone()),
            Runner::Container(container) => Box::new(container.clone()),
        }
    }

    /// Returns the path on this machine of the server's data directory.
    pub fn locate_data(&self, path: &str) -> Result<PathBuf> {
        let path = Path::new(path);
        self.locate(path).map_err(|error| match &self.runner {
            Runner::Container(it) if path.is_absolute() => {
                it.describe_lost_volumes(path).map_or(error, Error::Refused)
            }
            _ => error,
        })
    }

    /// Returns the path on this machine of a file that the server names.
    pub fn locate(&self, path: &Path) -> Result<PathBuf> {
        if !path.is_absolute() {
            return Err(Error::Refused(format!(
                "{} is a relative path: write an absolute one into the server's configuration",
                path.display()
            )));
        }
        match &self.runner {
            Runner::Unit(_) => Ok(path.to_owned()),
            Runner::Container(container) => container.locate(path),
        }
    }
}

impl Runner {
    /// Returns the program that starts and stops the server.
    pub fn manager(&self) -> &'static str {
        match self {
            Self::Unit(_) => SYSTEMCTL,
            Self::Container(container) => container.engine,
        }
    }

    /// Returns the flag that names the server.
    pub fn flag(&self) -> String {
        match self {
            Self::Unit(unit) => format!("--unit {}", unit.name()),
            Self::Container(container) => format!("--container {}", container.name()),
        }
    }
}

/// Returns the paths of `-config` in the arguments of `bao server`.
pub(super) fn config_arguments(arguments: &[String]) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut arguments = arguments.iter();
    while let Some(argument) = arguments.next() {
        match argument.trim_start_matches('-').split_once('=') {
            Some(("config", path)) if argument.starts_with('-') => found.push(path.into()),
            None if ["-config", "--config"].contains(&argument.as_str()) => {
                found.extend(arguments.next().map(PathBuf::from));
            }
            _ => {}
        }
    }
    found
}

/// True for the program of OpenBao.
pub(super) fn is_bao(program: &str) -> bool {
    let name = Path::new(program).file_name();
    name.is_some_and(|name| name == "bao" || name == "openbao")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn config_is_found_in_each_form_of_the_flag() {
        let arguments = "bao server -config=/a -log-level=info --config /b -config /c";
        let arguments: Vec<String> = arguments.split(' ').map(str::to_owned).collect();
        let expected = ["/a", "/b", "/c"].map(PathBuf::from);
        assert_eq!(config_arguments(&arguments), expected);
    }
}
