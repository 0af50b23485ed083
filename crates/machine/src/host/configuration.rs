//! The server's configuration: one or several files, of which one has the storage stanza.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::edit::repair_for_raft;
use super::installation::{Installation, Runner};
use super::names::INLINE_VARIABLE;
use super::names::WAY_BESIDE_DATA;
use super::text_files::is_configuration;
use crate::local::{NODE_ID, RaftMember};
use baoctl_core::files::{self, file_error};
use baoctl_core::model::ClusterAddress;
use baoctl_platform::config::ApiAddress;
use baoctl_platform::config::hcl::{Object, is_json};
use baoctl_platform::config::{self, RaftPeers, ServerConfig};
use baoctl_platform::settings::name_of;
use baoctl_platform::{Error, RaftSwitch, Result, bail, refused};

/// The file of OpenBao's images with the text of `BAO_LOCAL_CONFIG`.
const INLINE_FILE: &str = "local.json";
/// The data directory of the Linux packages. Raft gets it, unless the old stanza has a `path`.
const PACKAGE_DATA: &str = "/opt/openbao/data";

/// The variables that set `api_addr`.
const API_VARIABLES: [&str; 4] = [
    "BAO_API_ADDR",
    "BAO_REDIRECT_ADDR",
    "VAULT_API_ADDR",
    "VAULT_REDIRECT_ADDR",
];

/// The server's configuration as its files are now.
#[derive(Clone)]
pub(super) struct Configuration {
    /// The file with the storage stanza.
    pub file: PathBuf,
    /// The text of that file.
    pub text: String,
    /// All files together.
    pub parsed: ServerConfig,
    /// The rest of the configuration: the other files.
    others: Vec<Object>,
    /// The texts of the other files.
    other_texts: BTreeMap<PathBuf, String>,
}

impl Configuration {
    /// Reads every file that the server reads.
    pub fn read(installation: &Installation) -> Result<Self> {
        let (mut storage, mut others) = (None, Vec::new());
        let mut other_texts = BTreeMap::new();
        for path in list_files(installation)? {
            // The image writes its variable to this file at each start.
            let is_inline =
                installation.setup.inline_config.is_some() && path.ends_with(INLINE_FILE);
            if is_inline || matches!(path.try_exists(), Ok(false)) {
                continue;
            }
            let text = files::read_text(&path).map_err(file_error("read", &path))?;
            let object = parse(&text, &path.display().to_string())?;
            if config::has_storage(&object) {
                set_storage(&mut storage, (path, text, object))?;
            } else {
                others.push(object);
                other_texts.insert(path, text);
            }
        }
        if let Some(text) = &installation.setup.inline_config {
            let object = parse(text, INLINE_VARIABLE)?;
            if installation.is_offline() && config::has_storage(&object) {
                let inline = (INLINE_VARIABLE.into(), text.clone(), object);
                set_storage(&mut storage, inline)?;
            } else {
                others.push(object);
            }
        }
        let Some((file, text, object)) = storage else {
            return Err(no_storage(installation, &others));
        };
        let mut parsed = merge(&object, &others)?;
        if parsed.is_external() && matches!(installation.runner, Runner::Container(_)) {
            bail!(
                "baoctl moves a server on an external storage only as a systemd unit or on Kubernetes. For a \
                 container, see `baoctl docs other-storages`"
            );
        }
        if parsed.storage == "raft" && parsed.node_id.is_none() {
            let name = installation.locate_data(&parsed.path)?.join(NODE_ID);
            let name = files::read_if_exists(&name)?;
            parsed.node_id = name.map(|it| String::from_utf8_lossy(&it).trim().to_owned());
        }
        Ok(Self {
            file,
            text,
            parsed,
            others,
            other_texts,
        })
    }

    /// Returns the configuration with another text in the file with the storage stanza.
    pub fn with_text(&self, text: String) -> Result<Self> {
        let mut changed = self.clone();
        if text != self.text {
            changed.parsed = merge(&Object::parse(&text)?, &self.others)?;
            changed.text = text;
        }
        Ok(changed)
    }

    /// Returns the configuration with other seals in one of its files.
    pub fn with_file(mut self, file: &Path, text: String) -> Self {
        *self.other_texts.get_mut(file).unwrap_or(&mut self.text) = text;
        self
    }

    /// True if the storage stanza is in the variable, and in no file.
    pub fn is_inline(&self) -> bool {
        self.file == Path::new(INLINE_VARIABLE)
    }

    /// Returns the text of each file.
    pub fn texts(&self) -> BTreeMap<PathBuf, String> {
        let mut texts = self.other_texts.clone();
        texts.insert(self.file.clone(), self.text.clone());
        texts
    }

    /// Returns all files and the variable as one.
    pub fn merge_all(&self) -> Result<Object> {
        Ok(join(&Object::parse(&self.text)?, &self.others))
    }

    /// Returns the identity of a server on Raft.
    pub fn raft_member(&self, member: &str) -> Result<RaftMember> {
        let parsed = self.parsed.clone();
        let (Some(node_id), Some(cluster_address)) = (parsed.node_id, parsed.cluster_addr) else {
            let file = self.file.display();
            bail!("{file} names no `node_id` or no `cluster_addr`, which {member} needs on Raft");
        };
        Ok(RaftMember {
            node_id,
            cluster_address,
            max_entry_size: parsed.max_entry_size,
            performance_multiplier: 1,
        })
    }

    /// Returns today's `api_addr`. A variable takes the place of the setting.
    pub fn api_address(&self, installation: &Installation) -> ApiAddress {
        let setup = &installation.setup;
        let mut variables = setup.variables.iter().chain(&setup.process.variables);
        if variables.any(|it| API_VARIABLES.contains(&it.as_str())) {
            return ApiAddress::Own(None);
        }
        let address = self.parsed.api_addr.clone();
        address.map_or(ApiAddress::Missing, |it| ApiAddress::Own(Some(it)))
    }

    /// Returns `api_addr` and `cluster_addr` as they are on Raft.
    fn addresses(&self, installation: &Installation) -> [String; 2] {
        let (host, now) = (&installation.setup.host, &self.parsed);
        let scheme = if now.tls { "https" } else { "http" };
        let [api, cluster] = [&now.api_addr, &now.cluster_addr].map(Option::clone);
        [
            api.unwrap_or_else(|| format!("{scheme}://{host}:{}", now.port)),
            cluster.unwrap_or_else(|| format!("https://{host}:{}", now.port + 1)),
        ]
    }

    /// Returns the API as other machines reach it. Refuses addresses that lead them to themselves.
    pub fn cluster_address(&self, installation: &Installation) -> Result<Option<ClusterAddress>> {
        let [api, cluster] = self.addresses(installation);
        let names = ["//127.", "//localhost", "//[::1]", "//0.0.0.0", "//[::]"];
        let is_local = |address: &&String| names.iter().any(|name| address.contains(name));
        if let Some(address) = [&api, &cluster].into_iter().find(is_local) {
            bail!(
                "{} names {address}, which other machines cannot reach: write a name or an address \
                 of this machine there, in `api_addr` and `cluster_addr`",
                self.file.display()
            );
        }
        let pem = self.read_certificate(installation)?;
        let pem = pem.as_deref().map(String::from_utf8_lossy);
        Ok(Some(ClusterAddress::new(api, pem.as_deref())))
    }

    /// Reads the certificate of the listener; `None` without TLS.
    pub fn read_certificate(&self, installation: &Installation) -> Result<Option<Vec<u8>>> {
        let file = self.parsed.certificate.as_ref().filter(|_| self.parsed.tls);
        let Some(file) = file else { return Ok(None) };
        let file = installation.locate(Path::new(file))?;
        Ok(Some(files::read_limited(&file, files::MAX_TEXT_BYTES)?))
    }

    /// Returns a short digest of the file with the storage stanza.
    pub fn revision(&self) -> String {
        name_of(&self.text)
    }

    /// Returns the text of the file with its storage on Raft, and checks what else that changes.
    pub fn on_raft(&self, switch: &RaftSwitch, installation: &Installation) -> Result<String> {
        let (host, now) = (&installation.setup.host, &self.parsed);
        // Without these two a server on Raft does not start.
        let [api, cluster] = self.addresses(installation);
        let missing = [
            ("api_addr", &now.api_addr, api),
            ("cluster_addr", &now.cluster_addr, cluster),
        ];
        let missing = missing.into_iter().filter(|(_, now, _)| now.is_none());
        let peers = RaftPeers {
            node_id: Some(installation.name_node()),
            attributes: missing.map(|(name, _, value)| (name, value)).collect(),
            ..RaftPeers::default()
        };
        let mut text = self.text.clone();
        // Raft takes no option of an external storage.
        if let Some(storage) = config::find_external(&Object::parse(&text)?) {
            let name = if is_json(&text) {
                "\"path\":"
            } else {
                "path ="
            };
            let body = format!("{{ {name} {} }}", config::quote(&now.path));
            text.replace_range(storage.body.clone(), &body);
        }
        text = config::switch_to_raft(&text, switch, &peers)?;
        // The copy for the rollback of an offline server must not have its passwords.
        let is_rewritten = now.storage != "raft" && !installation.is_offline();
        let is_kept = |it: &(PathBuf, String)| it.0 != self.file || !is_rewritten;
        for (file, text) in self.texts().into_iter().filter(is_kept) {
            ensure_no_initialize(&text, &file.display().to_string())?;
        }
        if let Some(text) = &installation.setup.inline_config {
            ensure_no_initialize(text, INLINE_VARIABLE)?;
        }
        // A file that is on Raft already is never written.
        if text != self.text {
            text = repair_for_raft(&text, host)?;
        }
        let after = merge(&Object::parse(&text)?, &self.others)?;
        let problems = now.unexpected_changes(&after);
        if problems.is_empty() {
            return Ok(text);
        }
        bail!(
            "cannot switch {} to Raft: {}",
            self.file.display(),
            problems.join("; ")
        )
    }
}

/// The origin, the text and the contents of the part with the storage stanza.
type StoragePart = (PathBuf, String, Object);

/// Refuses a second part with a storage stanza.
fn set_storage(found: &mut Option<StoragePart>, part: StoragePart) -> Result<()> {
    if let Some((earlier, ..)) = found {
        bail!(
            "both {} and {} have a storage stanza: remove the one that the server does not use",
            earlier.display(),
            part.0.display()
        );
    }
    *found = Some(part);
    Ok(())
}

/// Refuses `initialize` in a text that the switch does not write.
fn ensure_no_initialize(text: &str, origin: &str) -> Result<()> {
    if !parse(text, origin)?.has_item(config::seal::INITIALIZE) {
        return Ok(());
    }
    bail!(
        "{origin} has `initialize`, by which an empty server on Raft becomes a cluster of its own. Remove those stanzas \
         for good: a server with data ignores them, and needs no restart"
    )
}

fn merge(storage: &Object, others: &[Object]) -> Result<ServerConfig> {
    let mut parsed = ServerConfig::of(&join(storage, others))?;
    if parsed.is_external() && parsed.path.is_empty() {
        PACKAGE_DATA.clone_into(&mut parsed.path);
    }
    Ok(parsed)
}

fn join(storage: &Object, others: &[Object]) -> Object {
    let mut all = storage.clone();
    for other in others {
        all.extend(other.clone());
    }
    all
}

fn parse(text: &str, origin: &str) -> Result<Object> {
    Object::parse(text).map_err(|error| refused!("{origin}: {error}"))
}

/// Returns the error of a server without a file to change.
fn no_storage(installation: &Installation, others: &[Object]) -> Error {
    let name = &installation.name;
    if others.iter().any(config::has_storage) {
        let mut files = list_files(installation).unwrap_or_default().into_iter();
        let first = match files.find(|it| it.ends_with(INLINE_FILE)) {
            Some(file) => format!("The image has written its text to {}. Keep that file", file.display()),
            None => "Write its text to a file `openbao.json`, mount that as /openbao/config/openbao.json".to_owned(),
        };
        return refused!(
            "the storage stanza of {name} is in its variable BAO_LOCAL_CONFIG, which baoctl cannot \
             change: the container keeps it for ever. {first}, remove the variable and create the \
             container again, for example with `docker compose up -d`. If the server runs then, \
             unseal it. Then repeat this command. Or {WAY_BESIDE_DATA}"
        );
    }
    let paths = installation.setup.process.config();
    if let Runner::Container(container) = &installation.runner {
        let mut inside = paths.iter().filter(|it| container.locate(it).is_err());
        if let Some(why) = inside.find_map(|it| container.describe_files_inside(it)) {
            return Error::Refused(why);
        }
    }
    let places: Vec<String> = paths.iter().map(|it| it.display().to_string()).collect();
    refused!(
        "there is no storage stanza in the configuration of {name} ({}): mount the file that has \
         it into the container, or name it in `-config`",
        places.join(", ")
    )
}

/// Lists the server's configuration files on this machine, in the order that it reads them.
fn list_files(installation: &Installation) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for path in &installation.setup.process.config() {
        // A directory inside a container may have files that are mounted one by one.
        let mounted = match &installation.runner {
            Runner::Unit(_) | Runner::Offline(_) => Vec::new(),
            Runner::Container(container) => container.mounts_in(path),
        };
        match installation.locate(path) {
            Ok(path) if path.is_dir() => found.extend(list_directory(&path)?),
            Ok(path) => found.push(path),
            Err(_) => {}
        }
        for path in mounted.iter().filter(|path| is_configuration(path)) {
            found.push(installation.locate(path)?);
        }
    }
    found.sort();
    found.dedup();
    Ok(found)
}

fn list_directory(directory: &Path) -> Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(directory).map_err(file_error("list", directory))?;
    let paths = entries.filter_map(|entry| Some(entry.ok()?.path()));
    Ok(paths.filter(|path| is_configuration(path)).collect())
}
