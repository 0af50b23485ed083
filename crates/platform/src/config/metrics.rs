//! Reads who gets the server's metrics in the format of Prometheus.

use super::hcl::{Object, is_true};

/// The access to `sys/metrics?format=prometheus`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MetricsAccess {
    /// The server answers 400.
    Off,
    /// It needs a token, and answers 503 while it is sealed.
    Token,
    /// A listener answers without a token, also while the server is sealed.
    Open,
}

impl MetricsAccess {
    /// Reads a parsed configuration.
    pub(super) fn of(body: &Object) -> Self {
        let retains = |it: &Object| {
            let time = it.text("prometheus_retention_time");
            time.is_none_or(|it| it.contains(|it| ('1'..='9').contains(&it)))
        };
        let is_open = |it: &Object| {
            it.text("unauthenticated_metrics_access")
                .is_some_and(is_true)
        };
        let listeners = body.blocks(&["listener"]);
        let mut of_listeners = listeners.flat_map(|it| it.object.blocks(&["telemetry"]));
        if !body.blocks(&["telemetry"]).any(|it| retains(it.object)) {
            Self::Off
        } else if of_listeners.any(|it| is_open(it.object)) {
            Self::Open
        } else {
            Self::Token
        }
    }
}
