//! Servers in containers of Podman or Docker.

mod compose;
mod inside;
mod replacement;
mod twin;
mod volume;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use async_trait::async_trait;
use serde::Deserialize;
use serde_json::Value;

pub(super) use self::compose::ComposeService;
pub(super) use self::volume::is_generated;
use super::names::WAY_BESIDE_DATA;
use super::process::{Companions, RunningServer, ServerProcess, ServerSetup, is_bao};
use super::program::{blocking, output, run, run_async};
use crate::local::Service;
use baoctl_bao::null_as_default;
use baoctl_platform::chart::usage::mentions_unseal;
use baoctl_platform::{Error, Instance, Result, bail, refused};

const ENGINES: [&str; 2] = ["podman", "docker"];
/// The directory of configuration, data and logs in OpenBao's images.
const HOME: &str = "/openbao";
/// The directory that the entrypoint of OpenBao's images adds to `-config`.
const CONFIG: &str = "/openbao/config";
/// The variable whose text that entrypoint writes to a file there.
const INLINE_CONFIG: &str = "BAO_LOCAL_CONFIG";
/// Where images have the server's program.
const PROGRAMS: [&str; 3] = ["/bin/bao", "/usr/bin/bao", "/usr/local/bin/bao"];
/// The label with the name that other containers of a Compose project use.
const COMPOSE_SERVICE: &str = "com.docker.compose.service";
/// The label with the directory of a Compose project.
const COMPOSE_DIRECTORY: &str = "com.docker.compose.project.working_dir";
/// Attempts to stop a container that its engine starts again and again.
const STOP_ATTEMPTS: u32 = 50;

/// A container, as the engine describes it.
#[derive(Debug, Clone)]
pub(super) struct Container {
    pub engine: &'static str,
    found: Arc<Inspected>,
    /// Its own address since its last start, if it was needed.
    address: Arc<Mutex<Option<String>>>,
    /// What stops together with it. The search takes too long to repeat it in the outage.
    pub companions: Arc<OnceLock<Companions>>,
}

/// The output of `inspect`, which Podman and Docker have in common.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Inspected {
    id: String,
    name: String,
    image: String,
    path: String,
    process_label: String,
    #[serde(deserialize_with = "null_as_default")]
    args: Vec<String>,
    state: ContainerState,
    config: ContainerConfig,
    #[serde(deserialize_with = "null_as_default")]
    mounts: Vec<Mount>,
    host_config: HostConfig,
    network_settings: NetworkSettings,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ContainerState {
    running: bool,
    restarting: bool,
    pid: u32,
    status: String,
    started_at: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ContainerConfig {
    image: String,
    #[serde(deserialize_with = "null_as_default")]
    env: Vec<String>,
    #[serde(deserialize_with = "null_as_default")]
    labels: BTreeMap<String, String>,
    #[serde(flatten)]
    more: Value,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Mount {
    #[serde(rename = "Type")]
    kind: String,
    name: String,
    pub source: PathBuf,
    pub destination: PathBuf,
    #[serde(rename = "RW")]
    pub is_writable: bool,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct HostConfig {
    auto_remove: bool,
    network_mode: String,
    #[serde(deserialize_with = "null_as_default")]
    port_bindings: BTreeMap<String, Option<Vec<PortBinding>>>,
    #[serde(flatten)]
    more: Value,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct PortBinding {
    host_ip: String,
    host_port: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct NetworkSettings {
    #[serde(rename = "IPAddress")]
    ip_address: String,
    #[serde(deserialize_with = "null_as_default")]
    networks: BTreeMap<String, Network>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Network {
    #[serde(rename = "IPAddress")]
    ip_address: String,
}

impl Inspected {
    /// Returns the container's own address; `None` while it does not run.
    fn find_address(&self) -> Option<String> {
        let networks = self.network_settings.networks.values();
        let own = [&self.network_settings.ip_address].into_iter();
        let mut addresses = own.chain(networks.map(|it| &it.ip_address));
        addresses.find(|it| !it.is_empty()).cloned()
    }
}

impl Container {
    /// Finds the containers of all engines; with a name only those that may have it.
    ///
    /// It fails only if no engine answers.
    pub fn find_all(name: Option<&str>) -> Result<Vec<Self>> {
        let answers = match ENGINES.map(|engine| Self::list(engine, name)) {
            [Err(error), Err(_)] => return Err(error),
            answers => answers,
        };
        let (all, mut ids) = (answers.into_iter().flatten().flatten(), BTreeSet::new());
        // Podman may answer as `docker` too.
        Ok(all.filter(|it| ids.insert(it.found.id.clone())).collect())
    }

    fn list(engine: &'static str, name: Option<&str>) -> Result<Vec<Self>> {
        let filter = name.map(|name| format!("--filter=name={name}"));
        let mut args = vec!["ps", "--all", "--quiet", "--no-trunc"];
        args.extend(filter.as_deref());
        let listed = run(engine, &args)?;
        let mut ids: Vec<&str> = listed.split_whitespace().collect();
        while !ids.is_empty() {
            let error = match Self::inspect(engine, &ids) {
                Ok(found) => return Ok(found),
                Err(error) => error,
            };
            // Other containers come and go, and one that is gone fails the whole call.
            let (count, left) = (ids.len(), run(engine, &args)?);
            ids.retain(|id| left.contains(id));
            if ids.len() == count {
                return Err(error);
            }
        }
        Ok(Vec::new())
    }

    fn inspect(engine: &'static str, ids: &[&str]) -> Result<Vec<Self>> {
        let args = [&["container", "inspect"], ids].concat();
        let parsed = serde_json::from_str::<Vec<Inspected>>(&run(engine, &args)?);
        let found = parsed.map_err(|error| {
            // The text of the parser's error may quote a value.
            let line = error.line();
            refused!("cannot read line {line} of `{engine} container inspect`")
        })?;
        let found = found.into_iter().map(|found| Self {
            engine,
            found: Arc::new(found),
            companions: Arc::default(),
            address: Arc::default(),
        });
        Ok(found.collect())
    }

    /// Runs its engine, and returns the output.
    fn call(&self, args: &[&str]) -> Result<String> {
        run(self.engine, args)
    }

    /// Reads its present state. A container that was created again has another id.
    fn read_again(&self) -> Result<Arc<Inspected>> {
        Ok(self.find_twin(self.name())?.found)
    }

    /// Returns its name.
    pub fn name(&self) -> &str {
        self.found.name.trim_start_matches('/')
    }

    /// Returns its first process when it was found; 0 if it had none.
    pub fn main(&self) -> u32 {
        self.found.state.pid
    }

    /// Returns its id.
    pub fn id(&self) -> &str {
        &self.found.id
    }

    /// True for its name and for its id.
    pub fn has_name(&self, name: &str) -> bool {
        self.name() == name || name.len() >= 12 && self.found.id.starts_with(name)
    }

    /// Returns its image as it was named.
    pub fn image(&self) -> &str {
        &self.found.config.image
    }

    /// Returns a short id of its image's contents.
    pub fn image_id(&self) -> &str {
        let id = self.found.image.trim_start_matches("sha256:");
        id.get(..12).unwrap_or(id)
    }

    /// Iterates over the names and values of its variables.
    fn variables(&self) -> impl Iterator<Item = (&str, &str)> {
        let lines = self.found.config.env.iter();
        lines.filter_map(|it| it.split_once('='))
    }

    /// Iterates over the command and its arguments.
    fn command(&self) -> impl Iterator<Item = &String> {
        [&self.found.path].into_iter().chain(&self.found.args)
    }

    /// True if it runs `bao server`, by its image, its command or its volumes.
    pub fn is_server(&self) -> bool {
        let is_image = self.image().rsplit('/').next();
        let is_image = is_image.is_some_and(|name| name.starts_with("openbao"));
        // An image with a name of its own has the directories of the one that it was built from.
        let mut mounts = self.found.mounts.iter();
        let has_volume = mounts.any(|mount| mount.destination.starts_with(HOME));
        let is_running = |it: &RunningServer| it.is_wrapped_by(self.found.state.pid);
        (is_image || has_volume) && self.command().any(|word| word == "server")
            || self.read_command().is_some()
            || self.found.state.running && RunningServer::find_all().iter().any(is_running)
    }

    /// Finds a call of the server in its command.
    fn read_command(&self) -> Option<ServerProcess> {
        let command: Vec<String> = self.command().cloned().collect();
        ServerProcess::from_command(&command, self.directory(), |it| self.locate(it).ok())
    }

    fn directory(&self) -> PathBuf {
        let named = self.found.config.more["WorkingDir"].as_str();
        Path::new("/").join(named.unwrap_or_default())
    }

    /// True if its command or a variable's name speaks of the unseal.
    pub fn may_unseal(&self) -> bool {
        let names = self.variables().map(|it| it.0);
        let mut words = names.chain(self.command().map(String::as_str));
        words.any(mentions_unseal)
    }

    /// Finds the files of its server.
    pub fn describe(&self, work_dir: &Path) -> Result<ServerSetup> {
        let name = self.name().to_owned();
        if self.found.host_config.auto_remove {
            bail!(
                "the container {name} is removed when it stops (`--rm`), so baoctl could not start \
                 it again. Create it without that option, or {WAY_BESIDE_DATA}"
            );
        }
        let command = format!("{:?}", self.command().collect::<Vec<_>>());
        let observed = ServerProcess::observe(self.found.state.pid, &command, work_dir)?;
        let process = observed.or_else(|| self.read_command());
        // What the entrypoint of OpenBao's images makes of `server`.
        let process = process.unwrap_or_else(|| ServerProcess {
            arguments: [&self.found.args[..], &[format!("-config={CONFIG}")]].concat(),
            directory: self.directory(),
            ..ServerProcess::default()
        });
        let reads_variable = process.config().iter().any(|it| it.starts_with(CONFIG));
        let (mut variables, mut inline_config) = (process.variables.clone(), None);
        for (name, value) in self.variables() {
            variables.push(name.to_owned());
            if name == INLINE_CONFIG && reads_variable && !value.is_empty() {
                inline_config = Some(value.to_owned());
            }
        }
        Ok(ServerSetup {
            host: self.label(COMPOSE_SERVICE).unwrap_or(&name).to_owned(),
            process,
            inline_config,
            variables,
        })
    }

    /// Returns the directory of its Compose project.
    pub fn project_directory(&self) -> Option<&str> {
        self.label(COMPOSE_DIRECTORY)
    }

    fn label(&self, name: &str) -> Option<&str> {
        self.found.config.labels.get(name).map(String::as_str)
    }

    /// Returns the names of the running containers that use its network namespace.
    pub fn find_network_sharers(&self) -> Result<BTreeSet<String>> {
        let ids = self.call(&["ps", "--quiet"])?;
        let format = "--format={{.Name}} {{.HostConfig.NetworkMode}}";
        let mut inspect = Command::new(self.engine);
        inspect.args(["container", "inspect", format]);
        // It fails if one of them is gone meanwhile, and still shows the others.
        let shown = output(inspect.args(ids.lines()))?.stdout;
        let shown = String::from_utf8_lossy(&shown);
        let sharers = shown.lines().filter_map(|it| it.split_once(" container:"));
        let sharers = sharers.filter(|(_, owner)| self.has_name(owner));
        Ok(sharers.map(|(name, _)| name.replace('/', "")).collect())
    }

    /// Iterates over the mounts of this machine's files and directories.
    pub fn file_mounts(&self) -> impl Iterator<Item = &Mount> {
        self.found.mounts.iter().filter(|it| it.kind != "tmpfs")
    }

    fn find_mount(&self, path: &Path) -> Option<&Mount> {
        let has_path = |it: &&Mount| path.starts_with(&it.destination);
        let mounts = self.file_mounts().filter(has_path);
        mounts.max_by_key(|it| it.destination.as_os_str().len())
    }

    /// Returns the path on this machine of a file in one of its volumes.
    pub fn locate(&self, path: &Path) -> Result<PathBuf> {
        let mount = self.find_mount(path);
        match mount.and_then(|it| Some((&it.source, path.strip_prefix(&it.destination).ok()?))) {
            // A joined empty path would end with a slash.
            Some((source, rest)) if rest.as_os_str().is_empty() => Ok(source.clone()),
            Some((source, rest)) => Ok(source.join(rest)),
            None => Err(refused!(
                "{} is inside the container {}, and is lost with it: put it into a volume \
                 first, or mount it from a file",
                path.display(),
                self.name()
            )),
        }
    }

    /// Lists the mounted files below a directory, as the container names them.
    pub fn mounts_in(&self, directory: &Path) -> Vec<PathBuf> {
        let mounts = self.found.mounts.iter().map(|mount| &mount.destination);
        let mounts = mounts.filter(|it| it.parent() == Some(directory));
        mounts.cloned().collect()
    }

    /// Returns host and port at which this machine reaches a port of the container.
    pub fn address(&self, port: u16) -> Result<(String, String)> {
        let local = |port: String| ("127.0.0.1".to_owned(), port);
        let host = &self.found.host_config;
        let bindings = host.port_bindings.get(&format!("{port}/tcp"));
        let binding = bindings.and_then(|it| it.as_ref()?.first());
        if let Some(binding) = binding.filter(|it| !it.host_port.is_empty()) {
            let (ip, port) = (&binding.host_ip, binding.host_port.clone());
            return Ok(match ip.as_str() {
                "" | "0.0.0.0" | "::" => local(port),
                ip => (ip.to_owned(), port),
            });
        }
        if host.network_mode == "host" {
            return Ok(local(port.to_string()));
        }
        let mut known = self.address.lock().unwrap_or_else(PoisonError::into_inner);
        if known.is_none() {
            *known = self.read_again()?.find_address();
        }
        // A container that does not run has no address, and nothing answers on port 0.
        let own = known.clone().map(|address| (address, port.to_string()));
        Ok(own.unwrap_or_else(|| local("0".to_owned())))
    }

    /// Copies the server's program out of its image.
    ///
    /// Podman cannot copy from a container that starts again and again, so another one is made that never
    /// starts.
    pub fn copy_program(&self, to: &Path) -> Result<()> {
        let other = self.call(&["create", "--entrypoint=true", &self.found.image])?;
        let other = other.trim();
        let own = self.command().find(|it| is_bao(it) && it.starts_with('/'));
        let candidates = own.map(String::as_str).into_iter().chain(PROGRAMS);
        let to = to.display().to_string();
        let mut result = Ok(());
        for program in candidates {
            let from = format!("{other}:{program}");
            result = self.call(&["cp", &from, &to]).map(drop);
            if result.is_ok() {
                break;
            }
        }
        result.and(self.call(&["rm", "--volumes", other]).map(drop))
    }

    async fn manage(&self, verb: &'static str) -> Result<()> {
        // It gets another address with each start.
        *self.address.lock().unwrap_or_else(PoisonError::into_inner) = None;
        run_async(self.engine, &[verb, self.name()]).await.map(drop)
    }
}

#[async_trait]
impl Service for Container {
    async fn instance(&self) -> Result<Option<Instance>> {
        let container = self.clone();
        let now = blocking(move || container.read_again()).await?;
        *self.address.lock().unwrap_or_else(PoisonError::into_inner) = now.find_address();
        // For Docker it also runs while it waits for its next start.
        let runs = now.state.running && !now.state.restarting;
        Ok(runs.then(|| Instance {
            id: format!("{:.12}-{}", now.id, now.state.started_at),
            restarts: 0,
        }))
    }

    async fn start(&self) -> Result<()> {
        let started = self.manage("start").await;
        started.map_err(|error| Error::DidNotStart {
            member: self.name().to_owned(),
            why: error.to_string(),
            log: Vec::new(),
        })
    }

    async fn stop(&self) -> Result<()> {
        // Podman stops no paused container.
        let container = self.clone();
        if blocking(move || container.read_again())
            .await
            .is_ok_and(|it| it.state.status == "paused")
        {
            self.manage("unpause").await?;
        }
        let policy = self.found.host_config.more["RestartPolicy"]["Name"].as_str();
        if matches!(policy, None | Some("" | "no")) {
            return self.manage("stop").await;
        }
        // Podman ignores a stop between the end of a process and its restart.
        let mut stopped = Ok(());
        for _ in 0..STOP_ATTEMPTS {
            stopped = self.manage("stop").await;
            let container = self.clone();
            let now = blocking(move || container.read_again()).await?;
            if ["exited", "created", "configured", "dead"].contains(&&*now.state.status) {
                return Ok(());
            }
        }
        stopped?;
        let name = self.name();
        bail!("{name} runs again after each stop: stop what starts it")
    }

    async fn log_tail(&self, lines: usize) -> Result<Vec<String>> {
        let (engine, name) = (self.engine, self.name().to_owned());
        let read = move |flags: &[&str]| {
            // The server writes errors to both streams, and only one pipe keeps their order.
            let merged = ["-c", r#"exec "$0" logs "$@" 2>&1"#, engine];
            let read = output(Command::new("sh").args(merged).args(flags).arg(&name))?;
            let text = String::from_utf8_lossy(&read.stdout);
            Ok(text.lines().map(str::to_owned).collect::<Vec<_>>())
        };
        blocking(move || match read(&["--tail", &lines.to_string()]) {
            // Podman 4 may drop the first line of a short log, which is often the only one.
            Ok(tail) if tail.len() < lines => read(&[]),
            tail => tail,
        })
        .await
    }

    fn log_hint(&self) -> String {
        format!("`{} logs {}` shows its log", self.engine, self.name())
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    /// No real engine lets a test end a container between two calls.
    #[test]
    fn container_that_ends_during_the_search_is_left_out() {
        let directory = tempfile::tempdir().unwrap();
        let engine = directory.path().join("engine");
        let script = r#"#!/bin/sh
            case "$*" in
              ps*broken) echo broken ;;
              ps*) echo server; [ -e "$0.asked" ] || echo job; touch "$0.asked" ;;
              "container inspect server") echo '[{"Name": "server"}]' ;;
              *) echo "no such container" >&2; exit 125 ;;
            esac"#;
        // A file that this process has had open for writing may be busy while others fork.
        let write = Command::new("sh")
            .args(["-c", r#"printf %s "$1" > "$0""#])
            .args([engine.to_str().unwrap(), script])
            .status();
        assert!(write.unwrap().success());
        std::fs::set_permissions(&engine, PermissionsExt::from_mode(0o700)).unwrap();
        let engine: &str = engine.display().to_string().leak();
        let found = Container::list(engine, None).unwrap();
        assert_eq!(
            found.iter().map(Container::name).collect::<Vec<_>>(),
            ["server"]
        );
        let error = Container::list(engine, Some("broken")).unwrap_err();
        assert!(error.to_string().contains("no such container"), "{error}");
    }

    #[test]
    fn server_is_found_by_its_image_its_command_or_its_volumes() {
        let is_server = |image: &str, command: &str, volume: &str| {
            let found = serde_json::json!({
                "Config": {"Image": image},
                "Path": "docker-entrypoint.sh",
                "Args": command.split(' ').collect::<Vec<_>>(),
                "Mounts": [{"Destination": volume}],
            });
            let container = Container {
                engine: ENGINES[0],
                found: Arc::new(serde_json::from_value(found).unwrap()),
                companions: Arc::default(),
                address: Arc::default(),
            };
            container.is_server()
        };
        assert!(is_server(
            "quay.io/openbao/openbao:2.6.2",
            "server",
            "/data"
        ));
        assert!(is_server("acme/vault-bao", "bao server", "/data"));
        assert!(is_server("acme/vault-bao", "server", "/openbao/file"));
        assert!(!is_server("acme/vault-bao", "agent", "/openbao/file"));
        assert!(!is_server("minio/minio", "server", "/data"));
    }
}
