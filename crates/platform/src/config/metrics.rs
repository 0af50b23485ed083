//! Reads who gets the server's metrics in the format of Prometheus.

use super::hcl::Object;
use super::listener::has_telemetry_flag;

/// The access to `sys/metrics?format=prometheus`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MetricsAccess {
    /// The server answers 400.
    Off,
    /// The listener of the API has `disallow_metrics`. Another one may have them.
    Disallowed,
    /// It needs a token, and answers 503 while it is sealed.
    Token,
    /// It answers without a token, also while the server is sealed.
    Open,
}

impl MetricsAccess {
    /// Reads a parsed configuration. The chart's `ServiceMonitor` asks the listener of the API.
    pub(super) fn of(body: &Object, listener: Option<&Object>) -> Self {
        let retains = |it: &Object| {
            let time = it.text("prometheus_retention_time");
            time.is_none_or(|it| it.contains(|it| ('1'..='9').contains(&it)))
        };
        let is_set = |name| listener.is_some_and(|it| has_telemetry_flag(it, name));
        if !body.blocks(&["telemetry"]).any(|it| retains(it.object)) {
            Self::Off
        } else if is_set("disallow_metrics") {
            Self::Disallowed
        } else if is_set("unauthenticated_metrics_access") {
            Self::Open
        } else {
            Self::Token
        }
    }
}
