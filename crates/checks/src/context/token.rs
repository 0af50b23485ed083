//! Checks that the operator's token is sufficient for a whole run.

use std::time::Duration;

use itertools::Itertools;
use secrecy::SecretString;

use super::Result;
use baoctl_bao::{Node, TokenDetails};

/// The command that prints the minimal policy, for hints.
pub const POLICY: &str = "`baoctl docs policy`";
/// The minimum lifetime when a run starts: backups, trial restore and outage follow.
pub const FOR_A_RUN: Duration = Duration::from_hours(1);
/// The minimum lifetime when the source is sealed.
///
/// The token cannot be renewed before the new cluster serves.
pub const FOR_THE_OUTAGE: Duration = Duration::from_mins(30);

/// A path that is called with the token, and the capabilities that this needs.
pub type Needed = (&'static str, &'static [&'static str]);

/// The calls of every run.
///
/// `docs/policy.hcl` explains each of them.
const REQUIRED_CAPABILITIES: [Needed; 11] = [
    ("auth/token/lookup-self", &["read"]),
    ("sys/capabilities-self", &["update"]),
    ("sys/mounts", &["read"]),
    ("sys/auth", &["read"]),
    ("sys/audit", &["read", "sudo"]),
    ("sys/policies/acl", &["list"]),
    ("sys/seal", &["update", "sudo"]),
    ("sys/wrapping/wrap", &["update"]),
    ("sys/storage/raft/configuration", &["read"]),
    ("sys/storage/raft/autopilot/state", &["read"]),
    ("sys/storage/raft/snapshot", &["read"]),
];

/// Returns why a token does not last long enough, and the next step.
pub fn check_lifetime(token: &TokenDetails, needed: Duration) -> Option<(String, String)> {
    let another = format!(
        "use another one: `bao token create -orphan -policy=baoctl -ttl=12h`, with the policy in {POLICY}"
    );
    if token.num_uses != 0 {
        return Some((
            format!("the token is good for {} more calls", token.num_uses),
            format!("a run needs a token without a limit of uses; {another}"),
        ));
    }
    let left = token.time_left().filter(|left| *left < needed)?;
    let renew = if token.renewable {
        "renew it (`bao token renew`), or "
    } else {
        ""
    };
    let [left, needed] = [left, needed].map(|it| it.as_secs() / 60);
    let why = format!("the token expires in {left} minutes, and {needed} are needed");
    Some((why, format!("{renew}{another}")))
}

/// The calls of a run that adds members: its rollback removes them.
pub const TO_REMOVE_MEMBERS: [Needed; 2] = [
    ("sys/storage/raft/remove-peer", &["update"]),
    ("sys/step-down", &["update", "sudo"]),
];

/// Returns the calls that the token may not make, each as `path (capabilities)`.
///
/// `more` are calls that only some runs make.
pub async fn find_denied_calls(
    node: &dyn Node,
    token: &SecretString,
    more: &[Needed],
) -> Result<Vec<String>> {
    let calls = [&REQUIRED_CAPABILITIES, more].concat();
    let paths: Vec<&str> = calls.iter().map(|(path, _)| *path).collect();
    let capabilities = node.capabilities(token, &paths).await?;
    let denied = |(path, required): &Needed| {
        let granted = capabilities.get(*path).map_or(&[][..], Vec::as_slice);
        let grants = |name: &str| granted.iter().any(|granted| granted == name);
        let missing = required.iter().filter(|name| !grants(name)).join(", ");
        (!grants("root") && !missing.is_empty()).then(|| format!("{path} ({missing})"))
    };
    Ok(calls.iter().filter_map(denied).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token() -> TokenDetails {
        TokenDetails {
            kind: "service".to_owned(),
            policies: vec!["baoctl".to_owned()],
            ttl: 3600,
            expire_time: Some("2026-01-01T00:00:00Z".to_owned()),
            renewable: true,
            num_uses: 0,
            orphan: true,
        }
    }

    #[test]
    fn token_must_outlast_the_run() {
        assert_eq!(check_lifetime(&token(), FOR_A_RUN), None);
        let mut late = token();
        late.ttl = 1799;
        let (why, next) = check_lifetime(&late, FOR_THE_OUTAGE).unwrap();
        assert_eq!(why, "the token expires in 29 minutes, and 30 are needed");
        assert!(next.starts_with("renew it"), "{next}");
        late.renewable = false;
        let (_, next) = check_lifetime(&late, FOR_THE_OUTAGE).unwrap();
        assert!(next.starts_with("use another one"), "{next}");
        // Rounded down to nothing, and about to go.
        late.ttl = 0;
        assert!(check_lifetime(&late, FOR_THE_OUTAGE).is_some());
        late.expire_time = None;
        assert_eq!(check_lifetime(&late, FOR_THE_OUTAGE), None);
        late.num_uses = 400;
        assert!(check_lifetime(&late, FOR_THE_OUTAGE).is_some());
    }

    #[test]
    fn documented_policy_grants_exactly_the_required_capabilities() {
        let text = include_str!("../../../../docs/policy.hcl");
        let mut granted = Vec::new();
        for line in text.lines().filter(|line| line.starts_with("path ")) {
            let quoted: Vec<&str> = line.split('"').skip(1).step_by(2).collect();
            granted.push((quoted[0], quoted[1..].to_vec()));
        }
        let needed = REQUIRED_CAPABILITIES.map(|(path, needs)| (path, needs.to_vec()));
        assert_eq!(granted, needed);
    }
}
