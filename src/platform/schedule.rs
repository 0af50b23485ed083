//! Snapshots that a platform saves by itself, and the login that may only read them.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use indicatif::HumanDuration;
use secrecy::SecretString;
use serde_json::{Value, json};

use super::Result;
use crate::bao::{HttpNode, Node};
use crate::journal::Armed;
use crate::model::Finding;

/// The name of the auth method, its role and its policy.
pub(crate) const LOGIN: &str = "baoctl-backup";
pub(super) const SCRIPT: &str = include_str!("save_snapshot.sh");
const POLICY: &str = r#"path "sys/storage/raft/snapshot" { capabilities = ["read"] }"#;
/// A daily backup is never older, also if it takes a while.
const BACKUP_AGE: Duration = Duration::from_hours(26);

/// The time and the place of snapshots.
pub(crate) struct Schedule {
    /// `hourly`, `daily`, or an expression of the platform.
    pub(crate) when: String,
    pub(crate) keep: u32,
    /// The start of each file's name. It names the cluster, whose files alone are ever removed.
    pub(crate) prefix: String,
    pub(crate) directory: Option<PathBuf>,
    /// The URI, the host, and the Secret with the credentials.
    pub(crate) s3: Option<((String, String), String)>,
    /// The member and the token that set up the login.
    pub(crate) member: String,
    pub(crate) token: SecretString,
}

/// A platform that runs jobs on a schedule.
#[async_trait]
pub(crate) trait Scheduler: Sync {
    /// Tries a schedule without a change, and lists what it would change.
    async fn plan_schedule(&self, schedule: &Schedule) -> Result<Vec<String>>;
    /// Sets a schedule up, or completes it, and runs its job once.
    async fn start_schedule(&self, schedule: &Schedule, armed: &Armed) -> Result<()>;
    /// True if the job ran beside a standby that gives no snapshot.
    fn has_left_to_leader(&self, _: &Schedule) -> bool {
        false
    }
    /// Returns the newest snapshot of a schedule. One that is elsewhere is copied to `scratch`.
    async fn find_newest(&self, of: &Schedule, scratch: &Path, armed: &Armed) -> Result<PathBuf>;
}

impl Schedule {
    /// Writes to the server. A standby refuses that until it has applied the write before.
    pub(super) async fn write(
        &self,
        node: &HttpNode,
        path: &str,
        body: &Value,
        armed: &Armed,
    ) -> Result<Option<Value>> {
        let end = Instant::now() + Duration::from_secs(10);
        loop {
            match node.write(&self.token, path, body, armed).await {
                Err(it) if matches!(it.status(), Some(400 | 404)) && Instant::now() < end => {}
                answer => return Ok(answer?),
            }
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
    }

    /// Writes the policy, an auth method of this kind with its settings, and the role.
    pub(super) async fn write_login(
        &self,
        node: &HttpNode,
        kind: &str,
        settings: (String, Value),
        mut role: Value,
        armed: &Armed,
    ) -> Result<()> {
        role["token_policies"] = json!([LOGIN]);
        role["token_no_default_policy"] = json!(true);
        role["token_type"] = json!("batch");
        role["token_ttl"] = json!("1h");
        let policy = json!({"policy": POLICY});
        let mut writes = vec![(format!("sys/policies/acl/{LOGIN}"), policy)];
        let methods = node.auth_methods(&self.token).await?;
        if !methods.contains_key(&format!("{LOGIN}/")) {
            writes.push((format!("sys/auth/{LOGIN}"), json!({"type": kind})));
        }
        writes.extend([settings, (format!("auth/{LOGIN}/role/{LOGIN}"), role)]);
        for (path, body) in writes {
            self.write(node, &path, &body, armed).await?;
        }
        Ok(())
    }
}

/// Judges a job by the time since its last success.
pub(super) fn judge_age(job: &str, age: Option<Duration>, hint: String) -> Finding {
    let Some(age) = age else {
        return Finding::warn("raft-backup", format!("{job} has not succeeded yet"), hint);
    };
    let found = format!("{job} last succeeded {} ago", HumanDuration(age));
    if age > BACKUP_AGE {
        Finding::warn("raft-backup", found, hint)
    } else {
        Finding::pass("raft-backup", found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::CheckStatus::{Pass, Warn};

    #[test]
    fn backup_that_is_missing_or_older_than_a_day_is_a_warning() {
        let status = |hours: Option<u64>| {
            judge_age("nightly", hours.map(Duration::from_hours), String::new()).status
        };
        assert_eq!([Some(25), Some(27), None].map(status), [Pass, Warn, Warn]);
    }

    #[test]
    fn script_has_nothing_that_flux_helm_or_the_kubelet_replace() {
        assert!(!["${", "$$", "{{"].iter().any(|it| SCRIPT.contains(it)));
    }
}
