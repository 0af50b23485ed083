//! The configuration of a trial member: the real one, with nothing that leads outside the trial.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use regex::{Captures, Regex};
use serde_json::Value;

use baoctl_platform::chart::member::named_host;
use baoctl_platform::config::hcl::{Object, is_json, parse_json};
use baoctl_platform::{Error, Result};

/// An option that says where a leader is, in HCL or JSON.
const LEADER: &str = r#"\b(leader_api_addr|auto_join)("?\s*[=:]\s*)"((?:[^"\\]|\\.)*)""#;

/// Returns the configuration, and the host names at which it looks for a leader.
///
/// Those names stay, so that the certificate is checked as in the real join: the pod has to resolve
/// them to the trial. Every other way to a leader is replaced by the address `leader`.
pub(super) fn redirect(text: &str, leader: &str) -> Result<(String, BTreeSet<String>)> {
    let pattern = Regex::new(LEADER).map_err(|error| Error::Refused(error.to_string()))?;
    let mut hosts = BTreeSet::new();
    let text = without_remote_audit(text)?;
    let text = pattern.replace_all(&text, |found: &Captures<'_>| {
        let host = named_host(&found[3]).filter(|it| is_host_name(it));
        match host.filter(|_| &found[1] == "leader_api_addr") {
            Some(host) => {
                hosts.insert(host);
                found[0].to_owned()
            }
            None => format!("leader_api_addr{}\"{leader}\"", &found[2]),
        }
    });
    Ok((text.into_owned(), hosts))
}

/// Lists the host of each `leader_api_addr`; an empty one where that is no name.
pub(crate) fn list_leader_hosts(text: &str) -> Result<Vec<String>> {
    let pattern = Regex::new(LEADER).map_err(|error| Error::Refused(error.to_string()))?;
    let options = pattern.captures_iter(text);
    let addresses = options.filter(|it| &it[1] == "leader_api_addr");
    Ok(addresses
        .map(|it| named_host(&it[3]).unwrap_or_default())
        .collect())
}

/// True for a name that Kubernetes accepts in `hostAliases`.
pub(super) fn is_host_name(name: &str) -> bool {
    let is_allowed = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '-';
    let mut labels = name.split('.');
    labels.all(|it| !it.is_empty() && it.chars().all(is_allowed))
}

/// Removes the audit devices that would send the trial's requests to a real collector.
fn without_remote_audit(text: &str) -> Result<String> {
    let body = Object::parse(text)?;
    let remote = body.blocks(&["audit"]).filter(|it| it.kind() != "file");
    let mut spans: Vec<_> = remote.map(|it| it.span.clone()).collect();
    if is_json(text) && !spans.is_empty() {
        let mut config = parse_json(text)?;
        config.retain(|name, _| !name.eq_ignore_ascii_case("audit"));
        return Ok(Value::Object(config).to_string());
    }
    spans.sort_by_key(|it| Reverse(it.start));
    let mut text = text.to_owned();
    for span in spans {
        text.replace_range(span, "");
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trial_member_finds_no_real_leader_and_no_audit_collector() {
        let hcl = r#"storage "raft" {
            retry_join { leader_api_addr = "https://bao-0.bao-internal:8200" }
            retry_join { leader_api_addr = "https://192.0.2.7:8200" }
            retry_join { auto_join = "provider=k8s label_selector=\"app=bao\"" }
        }
        audit "socket" "siem" { options { address = "siem:9000" } }
        audit "file" "file" { options { file_path = "/audit/log" } }"#;
        let json = r#"{"storage": {"raft": {"path": "/d", "retry_join": [
            {"leader_api_addr": "https://bao-0.bao-internal:8200"},
            {"leader_api_addr": "https://192.0.2.7:8200"}, {"auto_join": "provider=k8s"}]}},
            "audit": {"socket": {"siem": {"description": "", "options": {"address": "siem:9000"}}}}}"#;
        for text in [hcl, json] {
            let (new, hosts) = redirect(text, "https://trial:8200").unwrap();
            assert_eq!(Vec::from_iter(hosts), ["bao-0.bao-internal"]);
            assert_eq!(new.matches("\"https://trial:8200\"").count(), 2, "{new}");
            for gone in ["192.0.2.7", "auto_join", "app=bao", "siem"] {
                assert!(!new.contains(gone), "{new}");
            }
            assert_eq!(new.contains("/audit/log"), text == hcl);
            Object::parse(&new).unwrap();
        }
    }
}
