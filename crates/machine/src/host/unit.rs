//! Servers that systemd runs.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use async_trait::async_trait;
use sysinfo::System;

use super::process::{RunningServer, ServerProcess, ServerSetup};
use super::program::{blocking, run, run_async};
use crate::local::Service;
use baoctl_platform::{Error, Instance, Result, bail, refused};

pub(super) const SYSTEMCTL: &str = "systemctl";
const SUFFIX: &str = ".service";
/// The properties that a [`Unit`] is made of.
const PROPERTIES: &str = "Id,ExecStart,WorkingDirectory,MainPID";
/// The directories in which systemd finds a program without a path.
const SEARCH_PATH: [&str; 4] = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin"];

/// Runs `systemctl`, and returns its output.
pub(super) fn systemctl(args: &[&str]) -> Result<String> {
    run(SYSTEMCTL, args)
}

/// Returns the names of the services that a command of `systemctl` lists.
pub(super) fn list_units(verb: &str, filters: &[&str]) -> Result<BTreeSet<String>> {
    let plain = ["--no-legend", "--plain"];
    let listed = systemctl(&[&[verb, "--type=service"], filters, &plain].concat())?;
    let names = listed.lines().filter_map(|it| it.split_whitespace().next());
    Ok(names.map(str::to_owned).collect())
}

/// Returns these properties of each unit, one on a line.
pub(super) fn show_units(properties: &str, names: &BTreeSet<String>) -> Result<Vec<String>> {
    let mut args = vec!["show", "--property", properties, "--"];
    args.extend(names.iter().map(String::as_str));
    Ok(systemctl(&args)?.split("\n\n").map(str::to_owned).collect())
}

/// Finds a value in the output of `systemctl show`; empty if it is missing.
pub(super) fn find_property<'a>(shown: &'a str, name: &str) -> &'a str {
    let value = |line: &'a str| line.strip_prefix(name)?.strip_prefix('=');
    shown.lines().find_map(value).unwrap_or_default()
}

/// A systemd unit that runs `bao server`.
#[derive(Debug, Clone)]
pub(super) struct Unit {
    /// Its name, with `.service`.
    pub id: String,
    /// The words of its `ExecStart`, as systemd shows them: without quotes.
    pub command: Vec<String>,
    /// Its `WorkingDirectory`.
    directory: PathBuf,
    /// Its main process when it was found; 0 if it had none.
    pub main: u32,
}

impl Unit {
    /// Returns a unit that its start needs, directly or not, and that systemd cannot load.
    pub fn find_missing_requirement(&self) -> Result<Option<String>> {
        const NEEDS: [&str; 3] = ["Requires", "Requisite", "BindsTo"];
        let (mut seen, mut ahead) = (BTreeSet::new(), BTreeSet::from([self.id.clone()]));
        while !ahead.is_empty() {
            let units = show_units(&format!("Id,LoadState,{}", NEEDS.join(",")), &ahead)?;
            seen.append(&mut ahead);
            for shown in &units {
                if find_property(shown, "LoadState") != "loaded" {
                    return Ok(Some(find_property(shown, "Id").to_owned()));
                }
                // systemd quotes a name with a backslash.
                let names = NEEDS.map(|it| shlex::split(find_property(shown, it)));
                ahead.extend(names.into_iter().flatten().flatten());
            }
            ahead.retain(|it| !seen.contains(it));
        }
        Ok(None)
    }

    /// Finds all units that run a server, running or not.
    pub fn find_all() -> Result<Vec<Self>> {
        // Without a pattern, systemd finds the state of each file before it looks at the type.
        let mut names = list_units("list-unit-files", &["*.service"])?;
        // A template has no properties.
        names.retain(|name| !name.contains("@."));
        let shown = show_units(PROPERTIES, &names)?;
        let running = RunningServer::find_all();
        let is_server = |unit: &Self| {
            running.iter().any(|it| it.is_wrapped_by(unit.main)) || unit.read_command().is_some()
        };
        let units = shown.iter().map(|it| Self::parse(it));
        Ok(units.filter(is_server).collect())
    }

    /// Finds a unit by its name, with or without `.service`.
    pub fn named(name: &str) -> Result<Self> {
        let name = name.strip_suffix(SUFFIX).unwrap_or(name);
        let shown = show_units(PROPERTIES, &[format!("{name}{SUFFIX}")].into())?;
        Ok(Self::parse(&shown.concat()))
    }

    /// Parses its [`PROPERTIES`].
    fn parse(properties: &str) -> Self {
        let value = |name| find_property(properties, name);
        // `{ path=/usr/bin/bao ; argv[]=/usr/bin/bao server -config=… ; ignore_errors=no ; … }`
        let (_, words) = value("ExecStart").split_once("argv[]=").unwrap_or_default();
        let words = words.split(" ; ignore_errors=").next().unwrap_or_default();
        let directory = value("WorkingDirectory").trim_start_matches(['!', '-']);
        Self {
            id: value("Id").to_owned(),
            command: words.split_whitespace().map(str::to_owned).collect(),
            directory: Path::new("/").join(directory),
            main: value("MainPID").parse().unwrap_or_default(),
        }
    }

    /// Returns the id of its main process as it is now, after any restart; 0 if it has none.
    pub fn read_main(&self) -> Result<u32> {
        let shown = self.show("MainPID")?;
        Ok(find_property(&shown, "MainPID").parse().unwrap_or_default())
    }

    /// Finds the server in its command.
    fn read_command(&self) -> Option<ServerProcess> {
        let directory = self.directory.clone();
        let mut found =
            ServerProcess::from_command(&self.command, directory, |it| Some(it.into()))?;
        let paths = SEARCH_PATH.map(|it| Path::new(it).join(&found.program));
        if let Some(path) = paths.iter().find(|it| it.is_file()) {
            found.program = path.display().to_string();
        }
        Some(found)
    }

    /// Returns its name without `.service`.
    pub fn name(&self) -> &str {
        self.id.strip_suffix(SUFFIX).unwrap_or(&self.id)
    }

    /// Finds the files of its server.
    pub fn describe(&self, work_dir: &Path) -> Result<ServerSetup> {
        let id = &self.id;
        let observed = ServerProcess::observe(self.main, &self.command.join(" "), work_dir)?;
        let process = observed.or_else(|| self.read_command()).ok_or_else(|| {
            refused!("{id} does not run `bao server`: `systemctl cat {id}` shows what it runs")
        })?;
        let config = process.config();
        if let Some(path) = config.iter().find(|it| it.to_string_lossy().contains('$')) {
            bail!(
                "{id} names its configuration by a variable, {}, and no server runs that shows its \
                 value: start the unit, or write the path into its command",
                path.display()
            );
        }
        let (_, mut variables) = self.environment()?;
        // A variable that was removed from the unit is gone at its next start.
        let is_direct = |it: ServerProcess| it.program == self.command[0];
        if process.is_child || !self.read_command().is_some_and(is_direct) {
            variables.extend(process.variables.iter().cloned());
        }
        Ok(ServerSetup {
            process,
            inline_config: None,
            variables,
            host: System::host_name().unwrap_or_else(|_| "localhost".to_owned()),
        })
    }

    /// Returns the environment files, and the names of all variables. Values may be secrets.
    pub fn environment(&self) -> Result<(Vec<String>, Vec<String>)> {
        let shown = self.show("Environment,EnvironmentFiles")?;
        let (mut files, mut names) = (Vec::new(), Vec::new());
        let name = |text: &str| Some(text.split_once('=')?.0.trim().to_owned());
        for line in shown.lines() {
            if let Some(set) = line.strip_prefix("Environment=") {
                let words = shlex::split(set).unwrap_or_default();
                names.extend(words.iter().filter_map(|word| name(word)));
            } else if let Some(file) = line.strip_prefix("EnvironmentFiles=") {
                let file = file.split(" (").next().unwrap_or(file).to_owned();
                let text = std::fs::read_to_string(&file).unwrap_or_default();
                let lines = text.lines().map(str::trim_start);
                names.extend(lines.filter(|it| !it.starts_with('#')).filter_map(name));
                files.push(file);
            }
        }
        Ok((files, names))
    }

    /// Returns the command that it runs after each start of the server, if there is one.
    pub fn command_after_start(&self) -> Result<Option<String>> {
        let shown = self.show("ExecStartPost")?;
        let rest = shown.split_once("path=").map(|it| it.1);
        Ok(rest.and_then(|it| it.split(" ; ").next().map(str::to_owned)))
    }

    /// True if a command of the unit wrote this file at its last start, before the server ran.
    ///
    /// The trial runs no such command. False if systemd is too old to tell microseconds.
    pub fn writes_at_start(&self, file: &Path) -> bool {
        let asked = "--property=ExecStartPre,InactiveExitTimestamp,ExecMainStartTimestamp";
        let shown = systemctl(&["show", "--timestamp=us+utc", asked, "--", &self.id]);
        let shown = shown.unwrap_or_default();
        let time = |name| {
            // `Fri 2026-01-02 03:04:05.678901 UTC`
            let text = find_property(&shown, name).split_once(' ')?.1;
            let time: jiff::Timestamp = text.replace(" UTC", "Z").parse().ok()?;
            SystemTime::try_from(time).ok()
        };
        // The clock of files is up to one tick behind.
        let from = time("InactiveExitTimestamp").map(|it| it - Duration::from_millis(10));
        let written = file.metadata().and_then(|it| it.modified()).ok();
        !find_property(&shown, "ExecStartPre").is_empty()
            && from.is_some()
            && (from..=time("ExecMainStartTimestamp")).contains(&written)
    }

    /// Waits for the end of a start. A command after it may wait long for a server that has ended.
    async fn await_start(&self) -> Result<()> {
        loop {
            let unit = self.clone();
            let shown = blocking(move || unit.show("Job,MainPID,SubState")).await?;
            let value = |name| find_property(&shown, name);
            let has_ended = value("MainPID") == "0" && value("SubState") == "start-post";
            if has_ended || matches!(value("Job"), "" | "0") || value("SubState") == "auto-restart"
            {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Returns these properties, one on a line.
    pub fn show(&self, properties: &str) -> Result<String> {
        let properties = format!("--property={properties}");
        run(SYSTEMCTL, &["show", &properties, "--", &self.id])
    }
}

#[async_trait]
impl Service for Unit {
    async fn instance(&self) -> Result<Option<Instance>> {
        let unit = self.clone();
        let shown = blocking(move || unit.show("MainPID,InvocationID")).await?;
        let value = |name| shown.lines().find_map(|it| it.strip_prefix(name));
        let is_running = value("MainPID=").is_some_and(|pid| pid != "0");
        let id = value("InvocationID=").unwrap_or_default().to_owned();
        Ok(is_running.then_some(Instance { id, restarts: 0 }))
    }

    async fn start(&self) -> Result<()> {
        // Repeated starts count as failures, after which systemd refuses to start the unit.
        let _ = run_async(SYSTEMCTL, &["reset-failed", &self.id]).await;
        let Err(error) = systemctl(&["start", "--no-block", "--", &self.id]) else {
            return self.await_start().await;
        };
        Err(Error::DidNotStart {
            member: self.id.clone(),
            why: error.to_string(),
            log: self.log_tail(15).await.unwrap_or_default(),
        })
    }

    async fn stop(&self) -> Result<()> {
        run_async(SYSTEMCTL, &["stop", &self.id]).await.map(drop)
    }

    async fn log_tail(&self, lines: usize) -> Result<Vec<String>> {
        let (id, lines) = (&self.id, &lines.to_string());
        let args = ["--unit", id, "--lines", lines, "--no-pager", "--output=cat"];
        let log = run_async("journalctl", &args).await?;
        Ok(log.lines().map(str::to_owned).collect())
    }

    fn log_hint(&self) -> String {
        format!("`journalctl --unit {}` shows its log", self.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_units_that_run_a_server_are_found() {
        let unit = |command: &str| {
            let path = command.split(' ').next().unwrap();
            Unit::parse(&format!(
                "ExecStart={{ path={path} ; argv[]={command} ; ignore_errors=no ; pid=0 }}\nId=x.service\n"
            ))
        };
        let found = unit("/usr/bin/bao server -config=/etc/openbao/openbao.hcl");
        let process = found.read_command().unwrap();
        assert_eq!((found.name(), &*process.program), ("x", "/usr/bin/bao"));
        assert_eq!(process.config(), [Path::new("/etc/openbao/openbao.hcl")]);
        for other in [
            "/usr/bin/bao agent -config=/etc/agent.hcl",
            "/usr/sbin/nginx server",
        ] {
            assert!(unit(other).read_command().is_none());
        }
        assert!(Unit::parse("Id=x.service\n").read_command().is_none());
    }
}
