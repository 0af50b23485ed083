//! A second container like the server's, without its names, ports, volumes and labels.

use std::fmt::Write;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::Container;
use crate::host::names::OWN_DIRECTORY;
use crate::host::program::run_command;
use baoctl_core::files;
use baoctl_platform::{Result, refused};

/// Fields of `HostConfig` that the twin shares, each with its flag.
const SHARED: [(&str, &str); 12] = [
    ("CapAdd", "cap-add"),
    ("CapDrop", "cap-drop"),
    ("CpuPeriod", "cpu-period"),
    ("CpuQuota", "cpu-quota"),
    ("CpusetCpus", "cpuset-cpus"),
    ("GroupAdd", "group-add"),
    ("Init", "init"),
    ("Memory", "memory"),
    ("MemorySwap", "memory-swap"),
    ("PidsLimit", "pids-limit"),
    ("ReadonlyRootfs", "read-only"),
    ("SecurityOpt", "security-opt"),
];

/// Returns the values of a field as a flag takes them; none if it is not set.
fn list_values(field: &Value) -> Vec<String> {
    match field {
        Value::Array(list) => list.iter().flat_map(list_values).collect(),
        Value::String(text) if !text.is_empty() => vec![text.clone()],
        Value::Bool(true) | Value::Number(_) if *field != 0 => vec![field.to_string()],
        _ => Vec::new(),
    }
}

/// Returns the flags that set some fields of an object. The table has each field with its flag.
pub(super) fn list_flags(object: &Value, table: &[(&str, &str)]) -> Vec<String> {
    let mut flags = Vec::new();
    for (field, flag) in table {
        let values = list_values(&object[field]);
        flags.extend(values.iter().map(|it| format!("--{flag}={it}")));
    }
    flags
}

impl Container {
    /// Creates a container with its command, user, variables and limits, and by default its image.
    ///
    /// `volumes` are values of `--volume`. `directory` is private.
    pub fn create_twin(
        &self,
        name: &str,
        volumes: &[String],
        directory: &Path,
        has_network: bool,
        image: Option<&str>,
    ) -> Result<Self> {
        let mut create = Command::new(self.engine);
        create.args(["create", "--name", name, "--no-healthcheck"]);
        create.args(self.list_shared_flags());
        let mut networks = self.list_networks(has_network);
        // Docker before 25 creates a container on one network only.
        let is_docker = self.engine == "docker";
        let later = networks.split_off(if is_docker { 1 } else { networks.len() });
        create.args(networks.iter().map(|it| format!("--network={it}")));
        create.args(self.list_name_flags(has_network));
        create.args(volumes.iter().map(|it| format!("--volume={it}")));
        let (file, mut lines) = (directory.join("variables"), String::new());
        for (name, value) in self.variables() {
            if value.contains('\n') {
                // The file has one line for each variable, and every user can read arguments.
                create.env(name, value).arg(format!("--env={name}"));
            } else if !["BAO_REDIRECT_INTERFACE", "BAO_CLUSTER_INTERFACE"].contains(&name) {
                let _ = writeln!(lines, "{name}={value}");
            }
        }
        files::write_private(&file, lines.as_bytes())?;
        create.arg("--env-file").arg(&file);
        // A restore needs a temporary file, and the real server may have no place for one.
        create.arg(format!("--env=TMPDIR={OWN_DIRECTORY}"));
        // An upgrade may have replaced the container.
        let (command, now) = (self.list_command(), self.read_again()?);
        create.args(["--entrypoint", command[0], image.unwrap_or(&now.image)]);
        let shown = format!("{} create --name {name} …", self.engine);
        let created = run_command(create.args(&command[1..]), &shown);
        files::remove_file(&file)?;
        created?;
        for network in &later {
            self.call(&["network", "connect", network, name])?;
        }
        self.find_twin(name)
    }

    /// Returns its command, as `create` takes it.
    pub(super) fn list_command(&self) -> Vec<&str> {
        let mut command: Vec<&str> = self.command().map(String::as_str).collect();
        match command[..] {
            // Podman lists its own `--init`, and a command of one word twice.
            [init, "--", _, ..] if init.ends_with("/podman-init") => drop(command.drain(..2)),
            [first, second] if first == second => command.truncate(1),
            _ => {}
        }
        command
    }

    /// Removes the twin, if there is one.
    pub fn remove_twin(&self, name: &str) -> Result<()> {
        let found = Self::list(self.engine, Some(name))?;
        if found.iter().any(|it| it.has_name(name)) {
            // Podman would wait 10 s for a script that ignores signals. It fails if none runs.
            let _ = self.call(&["kill", name]);
            self.call(&["rm", "--force", "--volumes", name])?;
        }
        Ok(())
    }

    /// Returns the values of `--network`: `none`, or those of the container. Never empty.
    pub(super) fn list_networks(&self, has_network: bool) -> Vec<String> {
        let networks = &self.found.network_settings.networks;
        let mode = &self.found.host_config.network_mode;
        if !has_network {
            vec!["none".to_owned()]
        } else if networks.is_empty() || mode == "host" || mode.contains(':') {
            vec![mode.clone()]
        } else {
            networks.keys().cloned().collect()
        }
    }

    /// Returns the flags for the twin's own name, or on a network for the names of others.
    pub(super) fn list_name_flags(&self, has_network: bool) -> Vec<String> {
        let (config, host) = (&self.found.config.more, &self.found.host_config.more);
        if !has_network {
            // On a network this name would lead clients to the twin.
            return list_flags(config, &[("Hostname", "hostname")]);
        }
        let names = [
            ("ExtraHosts", "add-host"),
            ("Dns", "dns"),
            ("DnsSearch", "dns-search"),
        ];
        list_flags(host, &names)
    }

    /// Returns the twin.
    pub fn find_twin(&self, name: &str) -> Result<Self> {
        let twin = Self::inspect(self.engine, &[name])?.pop();
        twin.ok_or_else(|| refused!("the container {name} is gone"))
    }

    pub(super) fn list_shared_flags(&self) -> Vec<String> {
        let (config, host) = (&self.found.config.more, &self.found.host_config.more);
        let mut flags = list_flags(config, &[("User", "user"), ("WorkingDir", "workdir")]);
        flags.extend(list_flags(host, &SHARED));
        // Docker shows the text of a profile, and takes only its file.
        flags.retain(|it| !it.starts_with("--security-opt=seccomp={"));
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        for limit in host["Ulimits"].as_array().into_iter().flatten() {
            let name = text(&limit["Name"]).to_lowercase().replace("rlimit_", "");
            let [soft, hard] = ["Soft", "Hard"].map(|it| limit[it].as_i64().unwrap_or(-1));
            flags.push(format!("--ulimit={name}={soft}:{hard}"));
        }
        // Podman shows this limit in both forms, and takes only one.
        let cpus = host["NanoCpus"].as_f64().unwrap_or_default();
        if cpus > 0.0 && host["CpuQuota"] == 0 {
            flags.push(format!("--cpus={}", cpus / 1e9));
        }
        for (path, options) in host["Tmpfs"].as_object().into_iter().flatten() {
            flags.push(format!("--tmpfs={path}:{}", text(options)));
        }
        let in_memory = self.found.mounts.iter().filter(|it| it.kind == "tmpfs");
        flags.extend(in_memory.map(|it| format!("--tmpfs={}", it.destination.display())));
        // Only the command that made a container of Podman has the targets of its secrets.
        let words = list_values(&config["CreateCommand"]);
        for (before, word) in words.iter().zip(words.iter().skip(1)) {
            let secret = (before == "--secret").then_some(word.as_str());
            let secret = secret.or(word.strip_prefix("--secret="));
            flags.extend(secret.map(|it| format!("--secret={it}")));
        }
        // With SELinux only this level opens the files of its volumes.
        let level = self.found.process_label.splitn(4, ':').nth(3);
        flags.extend(level.map(|it| format!("--security-opt=label=level:{it}")));
        flags
    }
}
