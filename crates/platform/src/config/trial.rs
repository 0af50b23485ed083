//! The configuration of a scratch server: that of a member, with other storage and addresses.

use super::edits::TextEdits;
use super::hcl::{Object, is_json};
use super::{STORAGE, quote};
use crate::Result;

/// Settings that write to the source's files or reach other systems, and one that the trial sets.
const DISABLED: [&str; 6] = [
    "audit",
    "initialize",
    "log_file",
    "pid_file",
    "service_registration",
    "raw_storage_endpoint",
];
const TELEMETRY: &str = "telemetry";
/// The settings of that stanza which send nothing. Source: `configutil/telemetry.go` of OpenBao.
const OWN_METRICS: [&str; 11] = [
    "add_lease_metrics_namespace_labels",
    "disable_hostname",
    "enable_hostname_label",
    "filter_default",
    "lease_metrics_epsilon",
    "maximum_gauge_cardinality",
    "metrics_prefix",
    "num_lease_metrics_buckets",
    "prefix_filter",
    "prometheus_retention_time",
    "usage_gauge_period",
];
const GENERATE_ROOT: &str = "disable_unauthed_generate_root_endpoints";

/// The listener by which baoctl reaches the scratch server, without TLS.
#[derive(Clone, Copy)]
pub enum TrialAccess<'a> {
    /// A Unix socket, by its path for the server.
    Socket(&'a str),
    /// A port of the loopback. Raft gets the next one.
    Port(u16),
}

/// Returns the text with these options of its storage, and with nothing that leads outside.
///
/// The listeners move to ports where a script that initialises empty servers finds none.
/// `find_ports` returns the first of two free ones.
pub fn redirect(
    text: &str,
    storage_options: &[(&str, &str)],
    access: TrialAccess<'_>,
    mut find_ports: impl FnMut() -> Result<u16>,
) -> Result<String> {
    let (body, mut edits) = (Object::parse(text)?, TextEdits::new(text));
    if let Some(storage) = body.blocks(&STORAGE).next() {
        for (name, value) in storage_options {
            edits.set(&storage, name, value);
        }
        edits.disable(storage.object, "retry_join");
        edits.disable(storage.object, "retry_join_as_non_voter");
        add_listener(text, access, &mut edits);
    }
    for name in DISABLED {
        edits.disable(&body, name);
    }
    let stanzas = Vec::from_iter(body.blocks(&[TELEMETRY]));
    for stanza in &stanzas {
        for setting in stanza.object.items_except(&OWN_METRICS) {
            edits.disable_at(&setting.span);
        }
    }
    // A list of several objects is no block, and a server may read it all the same.
    for item in body.items(TELEMETRY) {
        if stanzas.iter().all(|it| *it.span != item.span) {
            edits.disable_at(&item.span);
        }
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
        let port = find_ports()?;
        if listener.kind() == "unix" {
            let prefix = match access {
                TrialAccess::Socket(socket) => socket,
                TrialAccess::Port(_) => "/tmp/baoctl-trial",
            };
            edits.set(&listener, "address", &format!("{prefix}{port}"));
        } else {
            edits.set(&listener, "address", &on_loopback(port));
            edits.set(&listener, "cluster_address", &on_loopback(port + 1));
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

/// True if a scratch server runs without this setting, such as `telemetry.statsd_address`.
pub fn is_left_out(setting: &str) -> bool {
    let is_among =
        |names: &[&str], name: &str| names.iter().any(|it| it.eq_ignore_ascii_case(name));
    let mut path = setting.split('.');
    match (path.next().unwrap_or_default(), path.next()) {
        (stanza, Some(name)) if is_among(&[TELEMETRY], stanza) => !is_among(&OWN_METRICS, name),
        (stanza, kind) if is_among(&["plugin"], stanza) => kind != Some("kms"),
        (name, _) => is_among(&DISABLED, name),
    }
}

fn on_loopback(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

fn add_listener(text: &str, access: TrialAccess<'_>, edits: &mut TextEdits<'_>) {
    let (kind, address, more) = match access {
        TrialAccess::Socket(socket) => ("unix", socket.to_owned(), None),
        TrialAccess::Port(port) => ("tcp", on_loopback(port), Some(("tls_disable", "true"))),
    };
    let address = quote(&address);
    let options = [("address", &*address), (GENERATE_ROOT, "false")];
    let options = options.into_iter().chain(more);
    if is_json(text) {
        let options = options.map(|(name, value)| format!(r#""{name}": {value}"#));
        let listener = format!(
            r#"{{"{kind}": {{{}}}}}"#,
            Vec::from_iter(options).join(", ")
        );
        let added = format!(r#""raw_storage_endpoint": true, "listener": {listener},"#);
        edits.insert(text.find('{').unwrap_or_default() + 1, added);
    } else {
        let options = options.map(|(name, value)| format!("  {name} = {value}"));
        let options = Vec::from_iter(options).join("\n");
        let added =
            format!("\nraw_storage_endpoint = true\nlistener \"{kind}\" {{\n{options}\n}}\n");
        edits.insert(text.len(), added);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::ServerConfig;

    #[test]
    fn trial_keeps_only_the_telemetry_that_sends_nothing() {
        let hcl =
            r#"telemetry { usage_gauge_period = "1 day" StatsD_address = "a:1" new_sink = "b" }"#;
        let json = r#"{"telemetry": [{"usage_gauge_period": "1 day", "statsd_address": "a:1"}]}"#;
        let list = r#"telemetry = [{statsd_address = "a:1"}, {}]"#;
        let kept = &["telemetry.usage_gauge_period"][..];
        let capitals = r#"Service_registration "kubernetes" { namespace = "a" }"#;
        for (text, kept) in [(hcl, kept), (json, kept), (list, &[]), (capitals, &[])] {
            let trial = redirect(text, &[], TrialAccess::Port(8200), || Ok(9000)).unwrap();
            let list_names = |text: &str| {
                let body = Object::parse(text).unwrap();
                Vec::from_iter(body.list_settings().into_iter().map(|it| it.0))
            };
            let mut loaded = list_names(&trial);
            loaded.retain(|it| !it.contains("disabled_"));
            assert_eq!(loaded, kept);
            let mut tried = list_names(text);
            tried.retain(|it| !is_left_out(it) && it != TELEMETRY);
            assert_eq!(tried, kept);
        }
    }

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
            let moved = |access| redirect(text, &[("path", "/t")], access, || Ok(9000)).unwrap();
            let with_port = Object::parse(&moved(TrialAccess::Port(8200))).unwrap();
            let plain = with_port.blocks(&["listener"]);
            let plain = plain.filter(|it| it.object.text("tls_disable") == Some("true"));
            let plain = Vec::from_iter(plain.map(|it| it.object.text("address")));
            assert_eq!(plain, [Some("127.0.0.1:8200")]);
            let trial = ServerConfig::parse(&moved(TrialAccess::Socket("/s"))).unwrap();
            assert!(!trial.has_retry_join && trial.audit.is_empty() && trial.tls);
            assert_eq!((&*trial.path, &*trial.host), ("/t", "127.0.0.1"));
            assert_ne!(trial.port, real.port);
            assert_eq!(trial.certificate, real.certificate);
        }
    }
}
