//! Snapshots that a platform saves by itself, and the login that may only read them.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use indicatif::HumanDuration;
use jiff::{SignedDuration, Timestamp};
use secrecy::SecretString;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Result;
use baoctl_bao::{HttpNode, Node};
use baoctl_core::journal::Armed;
use baoctl_core::model::{Finding, quote};

/// The check of a schedule.
pub const BACKUP_CHECK: &str = "raft-backup";
/// The name of the auth method, its role and its policy.
pub const LOGIN: &str = "baoctl-backup";
pub const SCRIPT: &str = concat!(
    include_str!("list_expired.sh"),
    include_str!("save_snapshot.sh")
);
/// The number of snapshots that stay, unless the operator names one.
pub const DEFAULT_KEEP: u32 = 14;
const POLICY: &str = r#"path "sys/storage/raft/snapshot" { capabilities = ["read"] }"#;
/// The time that a job has to succeed in, with its repeats.
const GRACE: SignedDuration = SignedDuration::from_hours(2);

/// The time and the place of snapshots.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Schedule {
    /// `hourly`, `daily`, an expression of the platform, or `off`.
    pub when: String,
    pub keep: u32,
    /// The start of each file's name. It names the cluster, whose files alone are ever removed.
    pub prefix: String,
    pub directory: Option<PathBuf>,
    /// The URI, the host, and the Secret with the credentials.
    pub s3: Option<((String, String), String)>,
}

impl Schedule {
    /// The time that removes a schedule.
    pub const OFF: &str = "off";

    pub fn is_off(&self) -> bool {
        self.when == Self::OFF
    }

    /// Returns the `backup` that sets it up, without its target.
    pub fn format_command(&self) -> String {
        let directory = self.directory.as_ref();
        let directory = directory.map_or_default(|it| format!(" {}", quote(&it.to_string_lossy())));
        let s3 = self.s3.as_ref().map_or_default(|((uri, host), secret)| {
            let [uri, host, secret] = [uri, host, secret].map(|it| quote(it));
            format!(" --s3 {uri} --s3-host {host} --s3-secret {secret} --skip-entries")
        });
        let (when, keep) = (quote(&self.when), self.keep);
        format!("backup{directory} --schedule {when} --keep {keep}{s3}")
    }

    /// Returns the prefix of the cluster with this id.
    pub fn name_prefix(cluster_id: &str) -> String {
        let id = cluster_id.chars().filter(char::is_ascii_hexdigit).take(8);
        format!("scheduled-{}", id.collect::<String>())
    }
}

/// A job of a schedule, as the platform has it. Any version of `baoctl` may have written it.
#[derive(Debug, Clone, Default)]
pub struct ScheduledJob {
    pub name: String,
    /// The prefix of its files; `None` if it uploads them.
    pub prefix: Option<String>,
    /// True if its operator has suspended it. A pause for another storage does not count.
    pub is_suspended: bool,
    /// True if Flux or Argo CD applies it.
    pub is_from_git: bool,
    /// Its schedule, if its script is not the one that this version writes.
    pub outdated: Option<Schedule>,
}

/// True if a job's text ends with this script. Comments and indentation do not count.
pub fn runs_script(text: &str, script: &str) -> bool {
    let [text, script] = [text, script].map(|it| {
        let lines = it.lines().map(str::trim);
        Vec::from_iter(lines.filter(|it| !it.is_empty() && !it.starts_with('#')))
    });
    text.ends_with(&script)
}

/// A platform that runs jobs on a schedule. Each change states what should be, and can be repeated.
#[async_trait]
pub trait Scheduler: Send + Sync {
    /// Tries a schedule without a change, and lists what it would change.
    async fn plan_schedule(&self, schedule: &Schedule) -> Result<Vec<String>>;
    /// Returns the objects of a schedule for Git.
    async fn build_objects(&self, _: &Schedule) -> Result<Vec<Value>> {
        Ok(Vec::new())
    }
    async fn list_scheduled_jobs(&self) -> Result<Vec<ScheduledJob>>;
    async fn write_login(&self, member: &str, token: &SecretString, armed: &Armed) -> Result<()>;
    /// Writes the login into data that may lack it. The job keeps its secret, which the data of a rollback knows.
    async fn return_login(&self, member: &str, token: &SecretString, armed: &Armed) -> Result<()> {
        self.write_login(member, token, armed).await
    }
    async fn remove_login(&self, member: &str, token: &SecretString, armed: &Armed) -> Result<()>;
    async fn write_schedule(&self, schedule: &Schedule, armed: &Armed) -> Result<()>;
    /// Removes the jobs. Their snapshots stay.
    async fn remove_schedule(&self, armed: &Armed) -> Result<()>;
    /// Keeps a job from running while the server is not on Raft.
    async fn pause_job(&self, job: &ScheduledJob, armed: &Armed) -> Result<()>;
    /// Ends that pause, and gives a job the server's version. True if Git would need that change.
    async fn update_job(&self, job: &ScheduledJob, armed: &Armed) -> Result<bool>;
    /// Runs a job to its end. False if it ran beside a standby that gives no snapshot.
    async fn run_job_once(&self, job: &ScheduledJob, armed: &Armed) -> Result<bool>;
    /// Returns the newest snapshot of a schedule. One that is elsewhere is copied to `scratch`.
    async fn find_newest(&self, of: &Schedule, scratch: &Path, armed: &Armed) -> Result<PathBuf>;
    /// Keeps the job from removing the snapshot of this name, in place of the last verified one.
    async fn mark_verified(&self, of: &Schedule, name: &str, armed: &Armed) -> Result<()>;
    /// Checks the timer of a server on this machine; `None` if no timer runs the jobs.
    ///
    /// Also returns the file of its last success. `schedule` is the command that sets it up.
    fn check_timer(&self, _server: &str, _schedule: &str) -> Option<(Finding, Option<PathBuf>)> {
        None
    }
    /// Returns the bytes that its snapshots can take, if that is known.
    async fn measure_room(&self, _: &Schedule) -> Option<u64> {
        None
    }
}

/// A member, with a token that may write the login.
pub struct LoginWriter<'a> {
    pub node: &'a HttpNode,
    pub token: &'a SecretString,
    pub armed: &'a Armed,
}

impl LoginWriter<'_> {
    /// Writes to the server. A standby refuses that until it has applied the write before.
    pub async fn write(&self, path: &str, body: &Value) -> Result<Option<Value>> {
        let end = Instant::now() + Duration::from_secs(10);
        loop {
            match self.node.write(self.token, path, body, self.armed).await {
                Err(it) if matches!(it.status(), Some(400 | 404)) && Instant::now() < end => {}
                answer => return Ok(answer?),
            }
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
    }

    /// Writes the policy, an auth method of this kind with its settings, and the role.
    pub async fn write_all(
        &self,
        kind: &str,
        settings: (String, Value),
        mut role: Value,
    ) -> Result<()> {
        role["token_policies"] = json!([LOGIN]);
        role["token_no_default_policy"] = json!(true);
        role["token_type"] = json!("batch");
        role["token_ttl"] = json!("1h");
        let policy = json!({"policy": POLICY});
        let mut writes = vec![(format!("sys/policies/acl/{LOGIN}"), policy)];
        let methods = self.node.auth_methods(self.token).await?;
        if !methods.contains_key(&format!("{LOGIN}/")) {
            writes.push((format!("sys/auth/{LOGIN}"), json!({"type": kind})));
        }
        writes.extend([settings, (format!("auth/{LOGIN}/role/{LOGIN}"), role)]);
        for (path, body) in writes {
            self.write(&path, &body).await?;
        }
        Ok(())
    }

    /// Removes the auth method and the policy.
    pub async fn remove_all(&self) -> Result<()> {
        for kind in ["auth", "policies/acl"] {
            self.node
                .delete_path(self.token, &format!("sys/{kind}/{LOGIN}"), self.armed)
                .await?;
        }
        Ok(())
    }
}

/// Judges a job by its last success, and by the time since which it owes the next one. Without any, it fails.
pub fn judge_job(
    job: &str,
    succeeded: Option<Timestamp>,
    due: Option<Timestamp>,
    hint: String,
) -> Finding {
    let (now, Some(succeeded)) = (Timestamp::now(), succeeded) else {
        return Finding::fail(
            BACKUP_CHECK,
            format!("{job} has never saved a snapshot"),
            hint,
        );
    };
    let age = HumanDuration(now.duration_since(succeeded).unsigned_abs());
    let found = format!("{job} last succeeded {age} ago");
    if due.is_some_and(|it| now.duration_since(it) > GRACE) {
        Finding::warn(BACKUP_CHECK, found + ", and is late", hint)
    } else {
        Finding::pass(BACKUP_CHECK, found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_core::model::CheckStatus::{Fail, Pass, Warn};

    #[test]
    fn backup_is_late_by_its_own_schedule_and_not_by_its_age() {
        let ago = |hours: i64| Some(Timestamp::now() - SignedDuration::from_hours(hours));
        let cases = [
            (ago(150), ago(-18)),
            (ago(169), ago(1)),
            (ago(4), ago(3)),
            (None, None),
        ];
        let found = cases.map(|it| judge_job("job", it.0, it.1, String::new()).status);
        assert_eq!(found, [Pass, Pass, Warn, Fail]);
    }

    #[test]
    fn script_is_the_same_after_variables_and_with_other_comments_only() {
        let commented = SCRIPT.replace("# ", "# once: ");
        assert!(runs_script(&format!("export KEEP=3\n{commented}"), SCRIPT));
        assert!(!runs_script(&SCRIPT.replace("<= 6", "<= 0"), SCRIPT));
        assert!(!runs_script("", SCRIPT));
    }

    #[test]
    fn script_has_nothing_that_flux_helm_or_the_kubelet_replace() {
        assert!(!["${", "$$", "{{"].iter().any(|it| SCRIPT.contains(it)));
    }
}
