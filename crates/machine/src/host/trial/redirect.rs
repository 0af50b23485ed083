//! The trial's configuration: that of the switch, with other storage and addresses.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::local::{Member, SCRATCH};
use baoctl_platform::Result;
use baoctl_platform::config::edits::TextEdits;
use baoctl_platform::config::hcl::{Object, is_json};
use baoctl_platform::config::{STORAGE, quote};

/// The text of each configuration file, by its path on this machine.
pub(super) type ConfigFiles = BTreeMap<PathBuf, String>;

/// Settings that write to the source's files or reach other systems, and one that the trial sets.
const DISABLED: [&str; 7] = [
    "audit",
    "initialize",
    "log_file",
    "pid_file",
    "service_registration",
    "telemetry",
    "raw_storage_endpoint",
];
const GENERATE_ROOT: &str = "disable_unauthed_generate_root_endpoints";

/// Redirects all files. `data` and `socket` are paths as the trial's server names them.
pub(super) fn redirect_all(files: ConfigFiles, data: &Path, socket: &Path) -> Result<ConfigFiles> {
    let (data, socket) = (data.to_string_lossy(), socket.to_string_lossy());
    let each = |(path, text): (PathBuf, String)| Ok((path, redirect(&text, &data, &socket)?));
    files.into_iter().map(each).collect()
}

/// Moves the listeners to other ports, where a script that initialises empty servers finds none.
fn redirect(text: &str, data: &str, socket: &str) -> Result<String> {
    let (body, mut edits) = (Object::parse(text)?, TextEdits::new(text));
    if let Some(storage) = body.blocks(&STORAGE).next() {
        edits.set(&storage, "path", data);
        edits.disable(storage.object, "retry_join");
        add_socket(text, &quote(socket), &mut edits);
    }
    for name in DISABLED {
        edits.disable(&body, name);
    }
    let (of_seals, others): (Vec<_>, Vec<_>) =
        body.blocks(&["plugin"]).partition(|it| it.kind() == "kms");
    // In JSON all plugins are one item.
    for plugin in others {
        if of_seals.iter().all(|seal| seal.span != plugin.span) {
            edits.disable_at(plugin.span);
        }
    }
    for listener in body.blocks(&["listener"]) {
        let free = Member::on_free_ports(SCRATCH)?;
        if listener.kind() == "unix" {
            edits.set(&listener, "address", &format!("{socket}{}", free.api_port));
        } else {
            let local = |port| format!("127.0.0.1:{port}");
            edits.set(&listener, "address", &local(free.api_port));
            edits.set(&listener, "cluster_address", &local(free.cluster_port));
        }
    }
    for name in ["api_addr", "cluster_addr"] {
        // A template asks for a network interface, and the trial has none.
        let is_template = body.text(name).is_some_and(|it| it.contains("{{"));
        if let Some(value) = body.attribute(name).filter(|_| is_template) {
            edits.replace(&value.span, quote("https://127.0.0.1:1"));
        }
    }
    Ok(edits.apply())
}

/// Adds the listener by which baoctl reaches a server without a network.
fn add_socket(text: &str, socket: &str, edits: &mut TextEdits<'_>) {
    if is_json(text) {
        let listener = format!(r#"{{"address": {socket}, "{GENERATE_ROOT}": false}}"#);
        let added = format!(r#""raw_storage_endpoint": true, "listener": {{"unix": {listener}}},"#);
        edits.insert(text.find('{').unwrap_or_default() + 1, added);
    } else {
        let listener = format!("{{\n  address = {socket}\n  {GENERATE_ROOT} = false\n}}");
        let added = format!("\nraw_storage_endpoint = true\nlistener \"unix\" {listener}\n");
        edits.insert(text.len(), added);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_platform::config::ServerConfig;

    #[test]
    fn trial_keeps_tls_and_has_no_peer_no_audit_device_and_other_addresses() {
        let hcl = r#"storage "raft" { path = "/d" retry_join { leader_api_addr = "x" } }
            audit "file" "a" {}
            listener "tcp" { tls_cert_file = "/c" }"#;
        let json = r#"{"audit": [{"file": {"a": {}}}, {"file": {"b": {}}}],
            "storage": {"raft": {"path": "/d", "retry_join": [{"leader_api_addr": "x"}]}},
            "listener": [{"tcp": {"address": "10.0.0.1:8200", "tls_cert_file": "/c"}}]}"#;
        for text in [hcl, json] {
            let real = ServerConfig::parse(text).unwrap();
            assert!(real.has_retry_join && !real.audit.is_empty());
            let trial = ServerConfig::parse(&redirect(text, "/t", "/s").unwrap()).unwrap();
            assert!(!trial.has_retry_join && trial.audit.is_empty() && trial.tls);
            assert_eq!((&*trial.path, &*trial.host), ("/t", "127.0.0.1"));
            assert_ne!(trial.port, real.port);
            assert_eq!(trial.certificate, real.certificate);
        }
    }
}
