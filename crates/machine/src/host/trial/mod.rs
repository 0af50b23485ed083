//! The scratch server of a host: a second unit or container, made from the real one.

mod external;
mod mounts;
mod process;
mod unit;

use std::collections::BTreeMap;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;

use self::mounts::MountCopier;
use super::configuration::Configuration;
use super::container::Container;
use super::installation::Runner;
use super::names::{OWN_DIRECTORY, PLAIN_TRIAL, TRIAL_PREFIX, is_plain_trial};
use super::platform::HostPlatform;
use super::unit::Unit;
use super::writable::try_replace;
use crate::local::{
    Machine, Member, NODE_ID, SCRATCH, Service, discard_own_scratch, read_log_tail,
    start_own_scratch, try_migrate,
};
use baoctl_bao::{HttpNode, Transport};
use baoctl_core::files::{self, file_error};
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;
use baoctl_platform::config::trial::{TrialAccess, redirect};
use baoctl_platform::config::{change_seals, list_seals};
use baoctl_platform::scratch::ScratchStore;
use baoctl_platform::settings::name_of;
use baoctl_platform::{
    Error, Platform, RaftSwitch, Result, ScratchOptions, ScratchServer, StartedScratch,
    TriedTarget, Volumes, bail,
};
use baoctl_storage::StoreVoter;

const SOCKET: &str = "api.sock";
/// Time for an empty server to answer.
const START_LIMIT: Duration = Duration::from_secs(90);

/// The text of each configuration file, by its path on this machine.
type ConfigFiles = BTreeMap<PathBuf, String>;

/// Redirects all files. `data` and `socket` are paths as the trial's server names them.
fn redirect_all(files: ConfigFiles, data: &Path, socket: &Path) -> Result<ConfigFiles> {
    let (data, socket) = (data.to_string_lossy(), socket.to_string_lossy());
    let (storage, access) = ([("path", &*data)], TrialAccess::Socket(&socket));
    let find_ports = || Ok(Member::on_free_ports(SCRATCH)?.api_port);
    let each =
        |(path, text): (_, String)| Ok((path, redirect(&text, &storage, access, find_ports)?));
    files.into_iter().map(each).collect()
}

/// A trial unit or container that is ready to start. The paths are those of this machine.
struct TrialServer {
    service: Box<dyn Service>,
    socket: PathBuf,
    /// Its data directory, which is empty.
    data: PathBuf,
    /// Its copy of the file with the storage stanza.
    config: PathBuf,
}

#[async_trait]
impl ScratchServer for HostPlatform {
    async fn scratch_log(&self, lines: usize) -> Result<Vec<String>> {
        let name = self.trial_name();
        match &self.installation.runner {
            Runner::Unit(_) => Unit::named(&name)?.log_tail(lines).await,
            Runner::Container(real) => real.find_twin(&name)?.log_tail(lines).await,
            Runner::Offline(_) => read_log_tail(&self.files(SCRATCH)?, lines),
        }
    }

    async fn start_scratch(
        &self,
        options: ScratchOptions<'_>,
        armed: &Armed,
    ) -> Result<StartedScratch> {
        self.discard_scratch(armed).await?;
        self.version().await?;
        let change = options.change.cloned().unwrap_or_default();
        let image = self.plan_image(&change).await?.map(|it| it.image);
        // An offline run without keys has no other trial of the configuration.
        let is_plain = options.is_plain && !self.is_offline() || is_plain_trial();
        if !options.needs_seal && image.is_none() && is_plain {
            let mut started = start_own_scratch(self, options.store, "").await?;
            started.warnings.extend(self.describe_plain_trial());
            return Ok(started);
        }
        let (config, has_network) = self.plan_trial(options)?;
        // While it exists, `leftovers` names the trial.
        let directory = self.files(SCRATCH)?.directory().to_owned();
        files::create_private_directory(&directory)?;
        let (server, name) = (&self.installation.setup.process, self.trial_name());
        let mut former_image = None;
        let trial = match &self.installation.runner {
            Runner::Unit(real) => unit::create(real, server, &name, &config, has_network)?,
            Runner::Offline(_) => {
                process::create(&self.installation, &name, &config, self.files(SCRATCH)?)?
            }
            Runner::Container(real) => {
                former_image = Some(real.image().to_owned());
                self.create_container(real, &config, &directory, has_network, image.as_deref())?
            }
        };
        let store_seconds = match options.store {
            Some(store) => self.fill_trial(&trial.data, &config, store).await?,
            None => 0.0,
        };
        let link = self.socket_link();
        if link != trial.socket {
            symlink(&trial.socket, &link).map_err(file_error("link", &link))?;
        }
        let transport = Transport {
            socket: Some(link),
            ..Transport::default()
        };
        let node = Arc::new(HttpNode::over(SCRATCH, "http://localhost", &transport)?);
        let hint = format!(
            ". Correct what its log names, then resume. The trial has other ports, and may have no network: if it fails only \
             for that, resume with {PLAIN_TRIAL}=1 in the environment"
        );
        let hint = if options.needs_seal { "" } else { &hint };
        self.await_trial(&trial, &node, &config.file, hint).await?;
        // The server made its socket, so that has its user.
        let owner = self.owner_file();
        files::write_private(&owner, b"")?;
        files::copy_owner(&trial.socket, &owner)?;
        Ok(StartedScratch {
            // The trial of a unit runs no start script.
            may_make_key: former_image.is_some(),
            former_image,
            ..StartedScratch::new(node, store_seconds)
        })
    }

    /// Tries the writes of the outage. The scratch server was the target itself.
    async fn try_target(
        &self,
        switch: &RaftSwitch,
        _nodes: baoctl_platform::scratch::TestedNodeNames<'_>,
        runs_migrate: bool,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<Option<TriedTarget>> {
        let (config, name) = (self.configuration()?, &self.installation.name);
        let warning = self.describe_plain_trial();
        let what = warning.as_ref().map_or("set-up", |_| "program");
        let mut tried = vec![format!("the {what} of {name} on Raft")];
        let text = config.on_raft(switch, &self.installation)?;
        if text != config.text && !self.is_offline() {
            try_replace(&config.file)?;
            tried.push(format!("the write of {}", config.file.display()));
        }
        // A server without data gets a snapshot instead.
        let volume = self.volume(name).await?;
        if volume.file_data && volume.exists {
            let member = config.with_text(text)?.raft_member(name)?;
            try_migrate(self, name, runs_migrate.then_some(&member)).await?;
            tried.push(String::from(if runs_migrate {
                "`bao operator migrate`"
            } else {
                "new files beside the data"
            }));
        }
        Ok(Some(TriedTarget {
            summary: format!("tried {}", tried.join(", ")),
            warnings: Vec::from_iter(warning),
            server_name: None,
        }))
    }

    async fn discard_scratch(&self, _: &Armed) -> Result<()> {
        match &self.installation.runner {
            Runner::Unit(_) => unit::remove(&self.trial_name())?,
            Runner::Container(container) => container.remove_twin(&self.trial_name())?,
            Runner::Offline(_) => {
                files::remove_directory(&process::locate_directory(&self.trial_name()))?;
            }
        }
        files::remove_file(&self.socket_link())?;
        files::remove_directory(&self.files(&self.installation.name)?.migration())?;
        discard_own_scratch(self).await
    }
}

impl HostPlatform {
    fn trial_name(&self) -> String {
        let mut of = self.flag();
        if self.is_offline() {
            // The same flag names another server in another directory.
            of = self.directory().display().to_string();
        }
        format!("{TRIAL_PREFIX}{}", name_of(&of))
    }

    /// Returns a warning if the operator has switched the trial of the set-up off.
    fn describe_plain_trial(&self) -> Option<String> {
        let name = &self.installation.name;
        is_plain_trial()
            .then(|| format!("{PLAIN_TRIAL} is set: the set-up of {name} was not tried"))
    }

    /// Returns a short path to the trial's socket: the system takes some 100 bytes.
    fn socket_link(&self) -> PathBuf {
        if self.is_offline() {
            return process::locate_directory(&self.trial_name()).join(SOCKET);
        }
        Path::new("/run").join(self.trial_name())
    }

    /// Returns the configuration after the switch or the change, and true if it needs the network.
    fn plan_trial(&self, options: ScratchOptions<'_>) -> Result<(Configuration, bool)> {
        let config = self.configuration()?;
        let Some(change) = options.change else {
            let text = config.on_raft(&RaftSwitch::new(1, None), &self.installation)?;
            return Ok((config.with_text(text)?, options.is_remote));
        };
        let (path, now) = self.find_seal_file()?;
        let config = config.with_file(&path, change_seals(&now, &now, change)?);
        let texts = config.texts().into_values();
        let mut seals = texts.flat_map(|it| list_seals(&it).unwrap_or_default());
        Ok((config, seals.any(|(kind, _)| kind != "static")))
    }

    /// Writes a store whose only voter is the trial. Returns the seconds that it took.
    async fn fill_trial(
        &self,
        data: &Path,
        config: &Configuration,
        store: ScratchStore<'_>,
    ) -> Result<f64> {
        if !data.is_dir() {
            bail!("the trial has no data directory of its own for a store");
        }
        let name = &self.installation.name;
        let Some(id) = config.parsed.node_id.clone() else {
            bail!("{name} names no `node_id`, which the trial needs");
        };
        let (id_file, store_file) = (data.join(NODE_ID), data.join("vault.db"));
        // A server reads it if its configuration names no id.
        files::write_private(&id_file, id.as_bytes())?;
        // The trial calls no address, so that may be any.
        let address = "127.0.0.1:1".to_owned();
        let seconds = store.write(StoreVoter { id, address }, &store_file).await?;
        let owner = self.owner_model(name)?;
        files::copy_owner(&owner, &id_file)?;
        files::copy_owner(&owner, &store_file)?;
        Ok(seconds)
    }

    /// Returns the id of the process that listens on the trial's socket.
    pub(super) async fn find_trial_process(&self) -> Result<u32> {
        let link = self.socket_link();
        let stream = tokio::net::UnixStream::connect(&link).await;
        let peer = stream.and_then(|it| it.peer_cred());
        let id = peer.map_err(file_error("connect to", &link))?.pid();
        Ok(id.unwrap_or_default().unsigned_abs())
    }

    /// Starts the trial, and waits until it answers. `file` is the real configuration file.
    async fn await_trial(
        &self,
        trial: &TrialServer,
        api: &HttpNode,
        file: &Path,
        hint: &str,
    ) -> Result<()> {
        let is_overwritten = || {
            let text = std::fs::read_to_string(&trial.config).unwrap_or_default();
            !text.is_empty() && !text.contains(SOCKET)
        };
        let start = async {
            trial.service.start().await?;
            trial.service.await_api(api).await
        };
        let watch = tokio::time::timeout(START_LIMIT, async {
            while !is_overwritten() {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        });
        let why = tokio::select! {
            started = start => match started {
                Err(Error::DidNotStart { why, .. }) => why,
                other => return other,
            },
            _ = watch => format!("it does not answer after {} s", START_LIMIT.as_secs()),
        };
        if is_overwritten() {
            return Err(Error::Refused(self.describe_overwrite(file)));
        }
        Err(Error::DidNotStart {
            member: format!("the trial of {} on Raft", self.installation.name),
            why: why + hint,
            log: trial.service.log_tail(15).await.unwrap_or_default(),
        })
    }

    fn create_container(
        &self,
        real: &Container,
        config: &Configuration,
        directory: &Path,
        has_network: bool,
        image: Option<&str>,
    ) -> Result<TrialServer> {
        let resolve = |path: &Path| path.canonicalize().map_err(file_error("resolve", path));
        let data = &self.installation.resolve(&config.parsed.path);
        let mut texts = ConfigFiles::new();
        let socket = Path::new(OWN_DIRECTORY).join(SOCKET);
        for (path, text) in redirect_all(config.texts(), data, &socket)? {
            texts.insert(resolve(&path)?, text);
        }
        let copier = MountCopier {
            data: resolve(&real.locate(data)?)?,
            work_dir: resolve(self.directory())?,
            texts,
        };
        let sockets = directory.join("sockets");
        files::create_private_directory(&sockets)?;
        // The server's user is not known yet. Only root may enter the directory above.
        let opened = std::fs::set_permissions(&sockets, PermissionsExt::from_mode(0o777));
        opened.map_err(file_error("open", &sockets))?;
        let mut volumes = vec![format!("{}:{OWN_DIRECTORY}:z", sockets.display())];
        let (file, mut copy_of_file) = (resolve(&config.file)?, PathBuf::new());
        let mut copy_of_data = PathBuf::new();
        for (number, mount) in real.file_mounts().enumerate() {
            let (source, copy) = (resolve(&mount.source)?, directory.join(number.to_string()));
            let Some(used) = copier.provide(&source, mount.is_writable, copy)? else {
                continue;
            };
            let place_of = |real: &Path| {
                let rest = real.strip_prefix(&source).ok()?;
                Some(used.components().chain(rest.components()).collect())
            };
            copy_of_file = place_of(&file).unwrap_or(copy_of_file);
            if data.starts_with(&mount.destination) && used != source {
                copy_of_data = place_of(&copier.data).unwrap_or(copy_of_data);
            }
            let mode = if mount.is_writable { "rw" } else { "ro" };
            let (from, to) = (used.display(), mount.destination.display());
            volumes.push(format!("{from}:{to}:{mode}"));
        }
        let twin = real.create_twin(&self.trial_name(), &volumes, directory, has_network, image)?;
        Ok(TrialServer {
            service: Box::new(twin),
            socket: sockets.join(SOCKET),
            data: copy_of_data,
            config: copy_of_file,
        })
    }
}
