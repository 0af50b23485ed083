//! The server's configuration (HCL 1 or JSON): reads it, and switches its storage stanza to Raft.

mod api_address;
mod differences;
pub mod edits;
pub mod hcl;
mod listener;
mod metrics;
mod new_seal;
mod reads;
pub mod seal;
pub mod trial;
mod undo;

use std::collections::BTreeMap;
use std::fmt::Write;

use serde_json::{Value, json};

pub use self::api_address::ApiAddress;
pub use self::differences::list_differences;
use self::edits::edit_json;
use self::hcl::{Block, Object};
pub use self::hcl::{is_json, is_true};
pub use self::listener::is_metrics_only;
pub(crate) use self::metrics::MetricsAccess;
pub use self::new_seal::{SHAMIR, change_seals, has_raw_endpoint, list_seals};
pub use self::reads::{DISABLE_STANDBY_READS, disable_standby_reads};
pub use self::seal::{have_same_seals, hide_credentials, is_reference, remove_initialize};
pub use self::undo::restore_storage;
use crate::chart::isolation::end_isolation;
use crate::{AUTOPILOT_INTERVALS, RaftSwitch, Result, refused};
use baoctl_bao::AuditDevice;
use baoctl_core::model::StorageKind;

/// The port of a listener that names none.
const API_PORT: u16 = 8200;
/// The address of a listener that names none, or all.
const LOOPBACK: &str = "127.0.0.1";
/// The storages with a data directory. All others are external.
const ON_DISK: [&str; 3] = ["file", "pebbledb", "raft"];
/// Names of the storage stanza.
pub const STORAGE: [&str; 2] = ["storage", "backend"];

/// The parts of the configuration that matter for a migration.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a setting of its own"
)]
pub struct ServerConfig {
    /// The storage stanza's kind as written, for example `file`.
    pub storage: String,
    /// The data directory.
    pub path: String,
    /// The audit stanzas, as the server reports them.
    pub audit: BTreeMap<String, AuditDevice>,
    /// See [`crate::Release::foreign_stanzas`].
    pub foreign: Vec<String>,
    /// The host at which programs on the same machine reach the listener of the API.
    pub host: String,
    /// The port of that listener.
    pub port: u16,
    /// True if there is such a listener, and other machines reach it.
    pub is_reachable: bool,
    /// True if that listener uses TLS.
    pub tls: bool,
    /// The file with that listener's certificate.
    pub certificate: Option<String>,
    /// The file with the CA of that listener's clients.
    pub client_ca: Option<String>,
    /// True if that listener refuses clients without a certificate.
    pub needs_client_certificate: bool,
    /// `cluster_addr`, if it is set.
    pub cluster_addr: Option<String>,
    /// `api_addr`, if it is set.
    pub api_addr: Option<String>,
    /// `node_id` of a Raft stanza.
    pub node_id: Option<String>,
    /// True if a Raft stanza has a `retry_join`.
    pub has_retry_join: bool,
    /// `max_entry_size` of a Raft stanza, in bytes.
    pub max_entry_size: Option<u64>,
    /// True with `disable_standby_reads`.
    pub forwards_reads: bool,
    /// The access of Prometheus.
    pub metrics: MetricsAccess,
}

impl ServerConfig {
    /// Parses the text. An error names line and column, never the text itself.
    pub fn parse(text: &str) -> Result<Self> {
        // An isolated server has each listener on the loopback, and keeps that of its API.
        Self::of(&Object::parse(&end_isolation(text))?)
    }

    /// Reads a parsed configuration.
    pub fn of(body: &Object) -> Result<Self> {
        Self::with_listener(body, listener::choose(body))
    }

    /// Reads a parsed configuration as if this were its only listener.
    pub fn with_listener(body: &Object, listener: Option<&Object>) -> Result<Self> {
        let storage = find_storage(body)?;
        let of = |object: &Object, name: &str| object.text(name).map(str::to_owned);
        let of_listener = |name: &str| listener.and_then(|it| of(it, name));
        let address = of_listener("address");
        let address = address.as_deref().and_then(|it| it.rsplit_once(':'));
        let host = address.map_or("", |(host, _)| host);
        Ok(Self {
            storage: storage_kind(&storage),
            path: of(storage.object, "path").unwrap_or_default(),
            audit: body
                .blocks(&["audit"])
                .filter_map(|it| parse_audit_stanza(&it))
                .collect(),
            foreign: seal::list_stanzas(body),
            host: match host {
                "" | "0.0.0.0" | "[::]" => LOOPBACK.to_owned(),
                host => host.to_owned(),
            },
            port: address
                .and_then(|(_, port)| port.parse().ok())
                .unwrap_or(API_PORT),
            is_reachable: listener.is_some_and(|it| !listener::is_on_loopback(it)),
            tls: !of_listener("tls_disable").is_some_and(|it| is_true(&it)),
            certificate: of_listener("tls_cert_file"),
            client_ca: of_listener("tls_client_ca_file"),
            needs_client_certificate: listener.is_some_and(listener::needs_client_certificate),
            cluster_addr: of(body, "cluster_addr").or_else(|| of(storage.object, "cluster_addr")),
            api_addr: of(body, "api_addr").or_else(|| of(storage.object, "redirect_addr")),
            metrics: MetricsAccess::of(body, listener),
            forwards_reads: reads::is_set(body),
            node_id: of(storage.object, "node_id"),
            has_retry_join: storage.object.attribute("retry_join").is_some(),
            max_entry_size: of(storage.object, "max_entry_size").and_then(|it| it.parse().ok()),
        })
    }

    /// Lists what differs in `after` although a change of the storage must not touch it.
    pub fn unexpected_changes(&self, after: &Self) -> Vec<String> {
        let listener = |config: &Self| (config.port, config.tls, config.certificate.clone());
        let is_kept =
            |it: &&String| !it.starts_with(seal::INITIALIZE) && !it.starts_with("storage");
        let [kept, kept_after] = [self, after].map(|it| it.foreign.iter().filter(is_kept));
        let mut found = Vec::new();
        if self.audit != after.audit {
            found.push("the audit stanzas differ: the restored server would restart forever");
        }
        if listener(self) != listener(after) {
            found.push("the listener's port, TLS or certificate differs");
        }
        if self.path != after.path {
            found.push("the data directory differs");
        }
        if kept.ne(kept_after) {
            found.push("the stanzas `seal` or `ha_storage` differ");
        }
        found.into_iter().map(str::to_owned).collect()
    }

    /// True if an empty server initialises itself.
    pub fn has_initialize(&self) -> bool {
        self.foreign
            .iter()
            .any(|it| it.starts_with(seal::INITIALIZE))
    }

    /// Names the `seal` stanza by which the server unseals itself.
    pub fn find_seal(&self) -> Option<&String> {
        self.foreign.iter().find(|it| it.starts_with("seal"))
    }

    /// True if `node_id` has the word that the chart replaces by the pod's name.
    pub fn has_node_id_of_pod(&self) -> bool {
        self.node_id
            .as_ref()
            .is_some_and(|it| it.contains("HOSTNAME"))
    }

    /// True if another system, such as a database, keeps the data.
    pub fn is_external(&self) -> bool {
        !ON_DISK.contains(&&*self.storage)
    }

    /// Returns the kind of storage.
    pub fn kind(&self) -> Result<StorageKind> {
        match self.storage.as_str() {
            "file" => Ok(StorageKind::File),
            "pebbledb" => Ok(StorageKind::Pebbledb),
            "raft" => Ok(StorageKind::Raft),
            other => Err(refused!(
                "the release uses {other:?} storage; only `file` and `pebbledb` move to Raft in place. Install an \
                 empty release of OpenBao beside it, then `baoctl migrate-raft --source OLD --release NEW`: see `baoctl docs other-storages`"
            )),
        }
    }
}

/// How members find their leader.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RaftPeers {
    /// The members' API addresses as they see each other.
    pub addresses: Vec<String>,
    /// The CA's file in the container, with TLS.
    pub ca_file: Option<String>,
    /// The name in the members' certificate, if that is not their host name.
    pub server_name: Option<String>,
    /// Adds `service_registration`, for Services that select the leader by labels.
    ///
    /// On Raft the server has to set these labels itself. On file storage it may not, so no
    /// configuration has that stanza yet.
    pub register: bool,
    /// The member's own name, if its environment has none.
    pub node_id: Option<String>,
    /// Attributes that Raft needs beside the stanza, and the configuration lacks: name and value.
    pub attributes: Vec<(&'static str, String)>,
}

/// Makes the storage stanza a Raft stanza, and removes `initialize`. All else stays, in HCL byte for byte.
///
/// There the stanza also keeps its path and its comments.
/// A text that is on Raft already only gets what it lacks, if its members have no `retry_join`.
pub fn switch_to_raft(text: &str, switch: &RaftSwitch, peers: &RaftPeers) -> Result<String> {
    let text = &seal::remove_initialize(text)?;
    let body = Object::parse(text)?;
    let storage = find_storage(&body)?;
    let is_on_raft = storage_kind(&storage) == "raft";
    let has_option = |name: &str| storage.object.attribute(name).is_some();
    if is_on_raft && (has_option("retry_join") || peers.addresses.is_empty() || is_json(text)) {
        return Ok(text.to_owned());
    }
    let path = storage
        .object
        .text("path")
        .ok_or_else(|| refused!("the storage stanza of the server's configuration has no path"))?;
    let registers = peers.register && body.blocks(&["service_registration"]).next().is_none();
    if is_json(text) {
        return switch_json(text, &raft_options(path, switch, peers), peers, registers);
    }
    let (start, body) = (storage.span.start, &text[storage.body.clone()]);
    let indent: String = text[..start]
        .chars()
        .rev()
        .take_while(|it| *it == ' ' || *it == '\t')
        .collect();
    let attributes = peers.attributes.iter();
    let attributes = attributes.map(|(name, value)| format!("{name} = {}\n{indent}", quote(value)));
    let attributes: String = attributes.collect();
    let kept = match body.strip_prefix('{').and_then(|it| it.strip_suffix('}')) {
        Some(kept) if kept.trim().is_empty() || kept.trim_start_matches(' ').starts_with('\n') => {
            kept.trim_end().to_owned()
        }
        // It is on the line of its bracket.
        Some(kept) => format!("\n{indent}  {}", kept.trim()),
        // It is in a list.
        None => format!("\n{indent}  path = {}", quote(path)),
    };
    let step = kept.lines().nth(1).and_then(|it| it.strip_prefix(&*indent));
    let step = step.map_or("", |it| &it[..it.len() - it.trim_start().len()]);
    let step = if step.is_empty() { "  " } else { step };
    let mut options = raft_options(path, switch, peers);
    if let Some(options) = options.as_object_mut() {
        options.retain(|name, _| !has_option(name));
    }
    let options = raft_lines(&options, step);
    let options = options.replace('\n', &format!("\n{indent}"));
    let (before, after) = (&text[..start], &text[storage.span.end..]);
    let mut new = format!("{before}{attributes}storage \"raft\" {{{kept}{options}{after}");
    if registers {
        if !new.ends_with('\n') {
            new.push('\n');
        }
        // Like the other stanzas.
        if text.contains("}\n\n") {
            new.push('\n');
        }
        new.push_str("service_registration \"kubernetes\" {}\n");
    }
    Ok(new)
}

/// Switches a configuration in JSON.
fn switch_json(text: &str, options: &Value, peers: &RaftPeers, registers: bool) -> Result<String> {
    edit_json(text, |config| {
        config.retain(|name, _| !STORAGE.iter().any(|it| it.eq_ignore_ascii_case(name)));
        config.insert(STORAGE[0].to_owned(), json!({"raft": options}));
        for (name, value) in &peers.attributes {
            config.insert((*name).to_owned(), json!(value));
        }
        if registers {
            config.insert("service_registration".to_owned(), json!({"kubernetes": {}}));
        }
    })
}

/// Returns the options of a Raft stanza.
fn raft_options(path: &str, switch: &RaftSwitch, peers: &RaftPeers) -> Value {
    let peer = |address: &String| {
        let mut peer = json!({"leader_api_addr": address});
        if let Some(file) = &peers.ca_file {
            peer["leader_ca_cert_file"] = json!(file);
        }
        if let Some(name) = &peers.server_name {
            peer["leader_tls_servername"] = json!(name);
        }
        peer
    };
    let mut options = json!({
        "path": path,
        "performance_multiplier": switch.performance_multiplier.to_string(),
    });
    for (name, interval) in AUTOPILOT_INTERVALS {
        options[name] = json!(interval);
    }
    if !peers.addresses.is_empty() {
        options["retry_join"] = peers.addresses.iter().map(peer).collect();
    }
    if let Some(name) = &peers.node_id {
        options["node_id"] = json!(name);
    }
    if let Some(size) = switch.max_entry_size {
        options["max_entry_size"] = json!(size.to_string());
        if let Some(size) = baoctl_storage::key::find_transaction_limit(size) {
            options["max_transaction_size"] = json!(size.to_string());
        }
    }
    options
}

/// Writes the options after `path` as the rest of an HCL stanza, with a block for each peer last.
fn raft_lines(options: &Value, step: &str) -> String {
    let mut text = String::new();
    for (name, value) in options.as_object().into_iter().flatten() {
        if value.is_string() && name != "path" {
            let _ = write!(text, "\n{step}{name} = {value}");
        }
    }
    for peer in options["retry_join"].as_array().into_iter().flatten() {
        let _ = write!(text, "\n{step}retry_join {{");
        for (name, value) in peer.as_object().into_iter().flatten() {
            let _ = write!(text, "\n{step}{step}{name} = {value}");
        }
        let _ = write!(text, "\n{step}}}");
    }
    text.push_str("\n}");
    text
}

/// True if a file has a storage stanza. A server may read several files.
pub fn has_storage(body: &Object) -> bool {
    body.blocks(&STORAGE).next().is_some()
}

/// Returns the stanza of a storage that keeps the data in another system.
pub fn find_external(body: &Object) -> Option<Block<'_>> {
    body.blocks(&STORAGE)
        .find(|it| !ON_DISK.contains(&&*storage_kind(it)))
}

pub(crate) fn find_storage(body: &Object) -> Result<Block<'_>> {
    let mut found = body.blocks(&STORAGE);
    match (found.next(), found.next()) {
        (Some(storage), None) => Ok(storage),
        (None, _) => Err(refused!("the server's configuration has no storage stanza")),
        (Some(_), Some(_)) => Err(refused!(
            "the server's configuration has more than one storage stanza"
        )),
    }
}

/// Returns the storage backend: a label alone counts, in any case.
fn storage_kind(storage: &Block<'_>) -> String {
    let label = storage.labels.first();
    label.map_or_else(String::new, |label| label.to_ascii_lowercase())
}

/// Reads an audit stanza: type and path are fields, or else its two labels.
///
/// The server refuses one without them.
pub(crate) fn parse_audit_stanza(block: &Block<'_>) -> Option<(String, AuditDevice)> {
    let labels = match block.labels {
        [kind, path] => Some((kind.as_str(), path.as_str())),
        _ => None,
    };
    let field = |name: &str| block.object.text(name).filter(|it| !it.is_empty());
    let kind = field("type").or(labels.map(|(kind, _)| kind))?;
    let path = field("path").or(labels.map(|(_, path)| path))?;
    let options = block
        .object
        .blocks(&["options"])
        .flat_map(|it| it.object.texts());
    let options = options.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let device = AuditDevice {
        kind: kind.to_owned(),
        options: options.collect(),
    };
    Some((format!("{}/", path.trim_end_matches('/')), device))
}

/// Quotes an HCL string, which has the escapes of JSON.
pub fn quote(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = r#"ui = true # kept

listener "tcp" {
  tls_disable = 1
  address = "[::]:8300"
  cluster_address = "[::]:8201"
}
  storage "file" {
    path = "/srv/bao" # our disk
  }
audit "file" "to-disk" {
  options = { file_path = "/srv/audit.log" }
}
service_registration "kubernetes" {}
"#;

    fn switch() -> RaftSwitch {
        RaftSwitch::new(3, Some(2_000_000))
    }

    fn peers(tls: bool) -> RaftPeers {
        RaftPeers {
            addresses: (0..3)
                .map(|it| format!("http://bao-{it}.bao-internal:8200"))
                .collect(),
            ca_file: tls.then(|| "/tls/ca.crt".to_owned()),
            server_name: tls.then(|| "bao.example".to_owned()),
            register: true,
            ..RaftPeers::default()
        }
    }

    #[test]
    fn configuration_is_parsed() {
        let config = ServerConfig::parse(TEXT).unwrap();
        assert_eq!(config.storage, "file");
        assert_eq!(config.path, "/srv/bao");
        assert_eq!((config.port, config.tls), (8300, false));
        assert_eq!(config.audit["to-disk/"].kind, "file");
        assert_eq!(
            config.audit["to-disk/"].options["file_path"],
            "/srv/audit.log"
        );
        assert!(config.foreign.is_empty());
    }

    #[test]
    fn only_storage_stanza_changes() {
        let new = switch_to_raft(TEXT, &switch(), &peers(false)).unwrap();
        let (before, after) = TEXT
            .split_once("storage \"file\" {\n    path = \"/srv/bao\" # our disk\n  }")
            .unwrap();
        assert!(
            new.contains("\"raft\" {\n    path = \"/srv/bao\" # our disk\n"),
            "{new}"
        );
        assert!(new.starts_with(before), "{new}");
        assert!(new.ends_with(after), "{new}");
        let config = ServerConfig::parse(&new).unwrap();
        assert_eq!(config.storage, "raft");
        assert_eq!(config.path, "/srv/bao");
        assert_eq!(new.matches("retry_join").count(), 3);
        assert!(new.contains("max_entry_size = \"2000000\""));
        assert!(new.contains("autopilot_reconcile_interval = \"250ms\""));
        assert!(new.contains("\n      leader_api_addr"), "{new}");
        assert!(!new.contains("leader_ca_cert_file"));
        assert_eq!(switch_to_raft(&new, &switch(), &peers(false)).unwrap(), new);
    }

    #[test]
    fn raft_stanza_without_peers_gets_them() {
        let text = TEXT.replace(
            "\"file\" {\n    path",
            "\"raft\" {\n    performance_multiplier = 2\n    path",
        );
        let new = switch_to_raft(&text, &switch(), &peers(false)).unwrap();
        assert_eq!(new.matches("retry_join").count(), 3, "{new}");
        assert_eq!(new.matches("performance_multiplier").count(), 1, "{new}");
        assert_eq!(
            ServerConfig::parse(&new).unwrap().max_entry_size,
            Some(2_000_000)
        );
        // A chart renders its templates later.
        let templates = new.replace(
            "bao-0.bao-internal",
            r#"{{ include "name" . }}-0.{{ "x" }}"#,
        );
        assert_eq!(
            switch_to_raft(&templates, &switch(), &peers(false)).unwrap(),
            templates
        );
    }

    #[test]
    fn missing_attributes_and_the_name_are_added() {
        let mut peers = RaftPeers {
            node_id: Some("one".to_owned()),
            attributes: vec![("cluster_addr", "https://one:8201".to_owned())],
            ..RaftPeers::default()
        };
        let json = r#"{"storage": {"file": {"path": "/srv/bao"}}}"#;
        for text in [TEXT, json] {
            let new = switch_to_raft(text, &switch(), &peers).unwrap();
            let config = ServerConfig::parse(&new).unwrap();
            assert_eq!(config.node_id.as_deref(), Some("one"), "{new}");
            assert_eq!(config.cluster_addr.as_deref(), Some("https://one:8201"));
            assert!(!config.has_retry_join);
        }
        peers.attributes.clear();
        let new = switch_to_raft(TEXT, &switch(), &peers).unwrap();
        assert!(!new.contains("cluster_addr ="), "{new}");
    }

    #[test]
    fn service_registration_is_added_if_missing() {
        let text = TEXT.replace("service_registration \"kubernetes\" {}\n", "");
        let new = switch_to_raft(&text, &switch(), &peers(false)).unwrap();
        assert!(
            new.ends_with("}\nservice_registration \"kubernetes\" {}\n"),
            "{new}"
        );
        let mut unregistered = peers(false);
        unregistered.register = false;
        let new = switch_to_raft(&text, &switch(), &unregistered).unwrap();
        assert!(!new.contains("service_registration"));
    }

    #[test]
    fn peers_with_tls_have_ca_and_server_name() {
        let new = switch_to_raft(TEXT, &switch(), &peers(true)).unwrap();
        assert!(new.contains("leader_ca_cert_file = \"/tls/ca.crt\""));
        assert!(new.contains("leader_tls_servername = \"bao.example\""));
        ServerConfig::parse(&new).unwrap();
    }

    #[test]
    fn foreign_stanzas_are_reported() {
        let text = format!("{TEXT}\nseal \"awskms\" {{\n  region = \"x\"\n}}\n");
        let config = ServerConfig::parse(&text).unwrap();
        assert_eq!(config.foreign, ["seal \"awskms\""]);
    }

    /// Inputs that people have, each as the server reads it.
    #[test]
    fn hcl_1_and_json_are_read_like_the_server_does() {
        let one_line = "ui = true\nstorage \"file\" { path = \"/srv/bao\" }\nlistener \"tcp\" { address = \"0.0.0.0:8300\" tls_disable = \"True\" }\naudit {\n type = \"file\"\n path = \"to-disk/\"\n options = { file_path = \"/srv/audit.log\" }\n}";
        let nested = r#"{"ui": true, "listener": {"tcp": {"address": "[::]:8300", "tls_disable": 1}},
            "storage": {"file": {"path": "/srv/bao"}},
            "audit": [{"type": "file", "path": "to-disk", "options": {"file_path": "/srv/audit.log"}}]}"#;
        let listed = r#"{"listener": [{"tcp": {"address": "[::]:8300", "tls_disable": "t"}}],
            "backend": [{"File": {"path": "/srv/bao"}}],
            "audit": [{"type": "file", "path": "to-disk", "options": {"file_path": "/srv/audit.log"}}]}"#;
        let expected = ServerConfig::parse(TEXT).unwrap();
        for text in [one_line, nested, listed] {
            assert_eq!(ServerConfig::parse(text).unwrap(), expected, "{text}");
            let new = switch_to_raft(text, &switch(), &peers(true)).unwrap();
            assert_eq!(is_json(&new), is_json(text));
            let on_raft = ServerConfig::parse(&new).unwrap();
            assert!(on_raft.unexpected_changes(&expected).is_empty(), "{new}");
            assert_eq!(on_raft.storage, "raft");
            assert!(on_raft.has_retry_join && on_raft.max_entry_size == Some(2_000_000));
            assert!(new.contains("service_registration"), "{new}");
        }
    }

    #[test]
    fn json_that_only_the_server_takes_is_switched_with_all_its_listeners() {
        let api = r#""tcp": {"address": "[::]:8300", "tls_disable": 1.0,}"#;
        let own = r#""tcp": {"address": "127.0.0.1:8100"}"#;
        for listeners in [
            format!(r#""listener": [{{{api}}}, {{{own}}},]"#),
            format!(r#""listener": {{{api}}}, "listener": {{{own}}}"#),
            format!(r#""listener": {{{api}, {own}}}"#),
        ] {
            let text = format!(r#"{{"storage": {{"file": {{"path": "/d",}},}}, {listeners},}}"#);
            let new = switch_to_raft(&text, &switch(), &peers(false)).unwrap();
            let (body, config) = (
                Object::parse(&new).unwrap(),
                ServerConfig::parse(&new).unwrap(),
            );
            assert_eq!(
                (&*config.storage, config.port, config.tls),
                ("raft", 8300, false)
            );
            assert_eq!(body.blocks(&["listener"]).count(), 2, "{new}");
            assert!(restore_storage(&text, &new).unwrap().contains("\"file\""));
        }
    }

    #[test]
    fn parse_error_does_not_quote_the_configuration() {
        let error = ServerConfig::parse("storage \"file\" {\n  canary = = 1\n}")
            .unwrap_err()
            .to_string();
        assert!(error.contains("line 2"), "{error}");
        assert!(!error.contains("canary"), "{error}");
    }
}
