//! Chooses the listener by which members and clients reach the API.

use std::net::IpAddr;

use super::hcl::{Block, Object, is_true};

/// True for a listener that answers 404 to all but its metrics. Source: `http/metrics.go` of OpenBao.
///
/// A server ignores `role = "metrics_only"`, which is for agents and proxies.
pub fn is_metrics_only(listener: &Object) -> bool {
    has_telemetry_flag(listener, "metrics_only")
}

/// True if this setting is on in a listener's stanza `telemetry`.
pub(super) fn has_telemetry_flag(listener: &Object, name: &str) -> bool {
    let mut stanzas = listener.blocks(&["telemetry"]);
    stanzas.any(|it| it.object.text(name).is_some_and(is_true))
}

/// True for a listener that other machines cannot reach. One without an address is on the loopback.
pub(super) fn is_on_loopback(listener: &Object) -> bool {
    let Some(address) = listener.text("address").filter(|it| !it.is_empty()) else {
        return true;
    };
    let host = address.rsplit_once(':').map_or(address, |it| it.0);
    let host = host.trim_matches(['[', ']']);
    host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|it: IpAddr| it.is_loopback())
}

/// True for a listener that refuses clients without a certificate.
pub(super) fn needs_client_certificate(listener: &Object) -> bool {
    let is_set = |name| listener.text(name).is_some_and(is_true);
    !is_set("tls_disable") && is_set("tls_require_and_verify_client_cert")
}

/// Returns the first TCP listener with the API, of those that are easiest to reach from elsewhere.
pub(super) fn choose(body: &Object) -> Option<&Object> {
    let is_tcp = |it: &Block<'_>| it.kind().eq_ignore_ascii_case("tcp");
    let listeners = body.blocks(&["listener"]).filter(is_tcp);
    let with_api = listeners
        .map(|it| it.object)
        .filter(|it| !is_metrics_only(it));
    with_api.min_by_key(|it| {
        let is_for_proxy = it.text("proxy_protocol_behavior") == Some("deny_unauthorized");
        (
            is_on_loopback(it),
            is_for_proxy,
            needs_client_certificate(it),
        )
    })
}

#[cfg(test)]
mod tests {
    use crate::config::{MetricsAccess, ServerConfig};

    const STORAGE: &str = "storage \"file\" { path = \"/d\" }\n";
    const API: &str = "listener \"TCP\" { address = \"[::]:8300\" tls_cert_file = \"/c\" }\n";

    fn plain(options: &str) -> String {
        format!("listener \"tcp\" {{ tls_disable = 1 {options} }}\n")
    }

    #[test]
    fn listener_that_members_reach_counts_wherever_it_stands() {
        for other in [
            plain(r#"address = "[::]:9101" telemetry { metrics_only = true }"#),
            plain(r#"address = ":9101" telemetry = { metrics_only = "1" }"#),
            plain(r#"address = "127.0.0.2:8100""#),
            plain(r#"address = "[::1]:8100""#),
            plain(r#"address = "localhost:8100""#),
            plain(""),
            plain(r#"address = ":8100" proxy_protocol_behavior = "deny_unauthorized""#),
            r#"listener "tcp" { address = ":8100" tls_require_and_verify_client_cert = true }"#
                .to_owned(),
            r#"listener "unix" { address = "/run/bao.sock" }"#.to_owned(),
        ] {
            let before = format!("{STORAGE}{other}\n{API}");
            for text in [before, format!("{STORAGE}{API}{other}")] {
                let config = ServerConfig::parse(&text).unwrap();
                assert_eq!((config.port, config.tls), (8300, true), "{text}");
                assert_eq!(config.certificate.as_deref(), Some("/c"));
                assert!(config.is_reachable);
            }
        }
    }

    #[test]
    fn first_listener_counts_if_it_has_the_api_beside_its_metrics() {
        for options in [
            "telemetry { metrics_only = false unauthenticated_metrics_access = true }",
            r#"role = "metrics_only""#,
        ] {
            let first = plain(&format!("address = \":8100\" {options}"));
            let config = ServerConfig::parse(&format!("{STORAGE}{first}{API}")).unwrap();
            assert_eq!((config.port, config.tls), (8100, false), "{options}");
        }
    }

    #[test]
    fn metrics_are_judged_by_the_listener_of_the_api() {
        let open = plain("telemetry { metrics_only = true unauthenticated_metrics_access = true }");
        for (options, access) in [
            ("", MetricsAccess::Token),
            ("unauthenticated_metrics_access = true", MetricsAccess::Open),
            ("disallow_metrics = true", MetricsAccess::Disallowed),
        ] {
            let api = plain(&format!("telemetry {{ {options} }}"));
            let config = ServerConfig::parse(&format!("{STORAGE}{open}{api}telemetry {{}}"));
            assert_eq!(config.unwrap().metrics, access);
        }
    }

    #[test]
    fn loopback_counts_if_the_only_other_listener_is_for_metrics() {
        let text = r#"{"storage": {"file": {"path": "/d"}}, "listener": [
            {"tcp": {"address": ":9101", "telemetry": {"metrics_only": true}}},
            {"tcp": {"address": "127.0.0.1:8100"}}]}"#;
        let config = ServerConfig::parse(text).unwrap();
        assert_eq!((config.port, config.is_reachable), (8100, false));
    }
}
