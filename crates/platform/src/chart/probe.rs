//! The paths of `sys/health` that probes read.

use itertools::Itertools;

/// Returns the path with which a health probe accepts sealed servers and standbys, unless it does.
///
/// The kubelet restarts a server whose liveness probe fails. A restart unseals nothing.
pub fn accept_every_state(path: &str) -> Option<String> {
    const STATES: [(&str, &str); 3] = [
        ("standbyok=", "true"),
        ("sealedcode=", "204"),
        ("uninitcode=", "204"),
    ];
    let is_accepted = |(name, value): &(&str, &str)| {
        passes(path, name) || path.contains(&format!("{name}{value}"))
    };
    if !path.contains("sys/health") || STATES.iter().all(is_accepted) {
        return None;
    }
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let is_other =
        |word: &&str| !word.is_empty() && !STATES.iter().any(|(name, _)| word.starts_with(name));
    let others = query.split('&').filter(is_other).map(str::to_owned);
    let states = STATES.iter().map(|(name, value)| format!("{name}{value}"));
    Some(format!("{path}?{}", others.chain(states).join("&")))
}

/// True if the path sets this code of `sys/health` to one that passes a probe.
pub fn passes(path: &str, name: &str) -> bool {
    let mut words = path.split(['?', '&']);
    let code = words.find_map(|word| word.strip_prefix(name));
    code.is_some_and(|code| code.starts_with(['2', '3']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn liveness_probe_is_made_to_accept_every_state() {
        let all = "standbyok=true&sealedcode=204&uninitcode=204";
        for (path, expected) in [
            ("/v1/sys/health", Some(format!("/v1/sys/health?{all}"))),
            (
                "/v1/sys/health?sealedcode=503&standbyok=true&drsecondarycode=200",
                Some(format!("/v1/sys/health?drsecondarycode=200&{all}")),
            ),
            (
                "/v1/sys/health?uninitcode=200&sealedcode=200&standbyok=true",
                None,
            ),
            ("/v1/sys/seal-status", None),
        ] {
            assert_eq!(accept_every_state(path), expected, "{path}");
        }
    }
}
