//! What keeps a release on Raft alive over time: nodes, backups, reconcilers and unsealers.

use std::collections::BTreeMap;

use async_trait::async_trait;
use croner::parser::CronParser;
use itertools::Itertools;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ZonedDateTime};
use k8s_openapi::api::batch::v1::CronJob;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use kube::api::DynamicObject;

use super::template::has_unseal_script;
use super::{GROUP, fail, pass, warn};
use crate::KubernetesPlatform;
use crate::api::dynamic::short_message;
use crate::automation::owners::list_helm_releases;
use baoctl_core::event::Findings;
use baoctl_core::model::{Finding, counted};
use baoctl_platform::chart::fields::list;
use baoctl_platform::prelude::*;
use baoctl_platform::schedule::{BACKUP_CHECK, judge_job};
use baoctl_platform::{Result, Surroundings, SuspendedBy, name_some};

#[async_trait]
impl Surroundings for KubernetesPlatform {
    async fn inspect_health(&self, land: &str, schedule: &str) -> Result<Vec<Finding>> {
        let mut found = Findings::default();
        found.extend(self.inspect_guard_rails(&[]).await?);
        // It tries a change, for which a reader has no right.
        found.list.retain(|it| it.id != "raft-policies");
        found.add_result("raft-nodes", self.check_spread().await);
        found.add_result(BACKUP_CHECK, self.check_backup(schedule).await);
        found.add_result("raft-automation", self.check_suspended(land).await);
        found.add_all(
            "raft-owner",
            self.check_owner_agrees().await.map(Vec::from_iter),
        );
        found.add_result("raft-guard", self.check_guard().await);
        found.add_all("raft-ports", self.check_ports().await);
        found.add_all("raft-helm-release", self.check_helm_releases().await);
        Ok(found.list)
    }

    async fn inspect_initializers(&self) -> Vec<Finding> {
        let judge = |names: Vec<String>| {
            if names.is_empty() {
                return pass("no Job of the namespace initialises a server");
            }
            warn(
                format!(
                    "{} initialises an empty server: after the loss of a volume it makes a second cluster, and may \
                     overwrite the keys",
                    name_some(&names)
                ),
                "keep a copy of the keys outside this cluster, and let the Job stop if any member has data",
            )
        };
        let mut found = Findings::default();
        found.add_result(
            "raft-initializer",
            self.list_initializers().await.map(judge),
        );
        found.list
    }

    async fn find_unsealer(&self) -> Result<Option<String>> {
        if has_unseal_script(&self.stateful_set().await?) {
            return Ok(Some("a script in its pod".to_owned()));
        }
        let (_, unsealers) = self.search_clients().await?;
        Ok(unsealers.first().map(ToString::to_string))
    }
}

impl KubernetesPlatform {
    async fn check_spread(&self) -> Result<Finding> {
        let mut nodes = Vec::new();
        for member in self.members() {
            let pod = self.cluster.find::<Pod>(&member).await?;
            nodes.extend(pod.and_then(|it| it.spec?.node_name));
        }
        Ok(judge_spread(&nodes))
    }

    /// Fails for each port that policies close between the members. Open connections may outlast that.
    async fn check_ports(&self) -> Result<Vec<Finding>> {
        if self.members().len() == 1 {
            return Ok(Vec::new());
        }
        let (closed, is_complete) = self.find_closed_ports().await?;
        if closed.is_empty() && !is_complete {
            let why = "no permission to list the network policies of Cilium";
            return Ok(vec![Finding::unchecked(GROUP, why)]);
        }
        let hint = "allow both ports between the members: the next connection fails, and the quorum with it. If an old commit has removed the rules, deploy the current one, or let `baoctl land` write them";
        let why = format!("between the members, {}", closed.iter().join("; "));
        Ok(Vec::from_iter(
            (!closed.is_empty()).then(|| fail(why, hint)),
        ))
    }

    async fn check_helm_releases(&self) -> Result<Vec<Finding>> {
        let all = list_helm_releases(&self.cluster, &self.options).await?;
        Ok(all.iter().filter_map(judge_helm_release).collect())
    }

    async fn check_backup(&self, schedule: &str) -> Result<Finding> {
        let mut jobs = Vec::new();
        for name in self.snapshot_jobs().await? {
            let job = self
                .cluster
                .find::<CronJob>(&name)
                .await?
                .unwrap_or_default();
            let succeeded = job
                .status
                .as_ref()
                .and_then(|it| read_time(it.last_successful_time.as_ref()));
            jobs.push((succeeded, find_due_time(&job), name));
        }
        let Some((time, due, name)) = jobs.into_iter().max() else {
            let why = "no active CronJob of the namespace saves snapshots";
            return Ok(warn(why, format!("`{schedule}`")));
        };
        let kubectl = self.cluster.kubectl();
        let hint = format!(
            "see `{kubectl} describe cronjob {name}`. To run it at once: `{kubectl} create job {name}-now --from=cronjob/{name}`"
        );
        let mut finding = judge_job(&format!("CronJob {name}"), time, due, hint);
        if time.is_some() {
            finding.message += "; its file was not opened";
        }
        Ok(finding)
    }

    async fn check_suspended(&self, land: &str) -> Result<Finding> {
        let mut all = self.find_automation().await?;
        all.retain(
            |it| matches!(it.suspended, Some(by) if by == SuspendedBy::Run || it.reconciles),
        );
        let Some(first) = all.iter().max_by_key(|it| it.reconciles) else {
            return Ok(pass("no reconciler of the release is suspended"));
        };
        let hint = if first.reconciles {
            format!("Git may not have what runs: `{land}`")
        } else {
            format!("`{}`", first.command)
        };
        let names: Vec<String> = all.iter().map(ToString::to_string).collect();
        Ok(warn(format!("suspended: {}", name_some(&names)), hint))
    }
}

/// Fails while Flux cannot upgrade the release. It then rolls back and tries again, perhaps for ever.
fn judge_helm_release(release: &DynamicObject) -> Option<Finding> {
    let mut conditions = list(&release.data["status"]["conditions"]);
    let failed = conditions.find(|it| it["type"] == "Released" && it["status"] == "False");
    let message = short_message(failed.filter(|_| release.data["spec"]["suspend"] != true)?);
    let (name, namespace) = (release.name_any(), release.namespace().unwrap_or_default());
    Some(fail(
        format!(
            "HelmRelease {name} fails: {}",
            message.unwrap_or("no reason is given")
        ),
        format!(
            "`kubectl describe helmrelease -n {namespace} {name}` says why. If it has old values, give Flux the commit with those on Raft. \
             A Kustomization that waits for the release applies that only after its timeout: to end the loop at once, apply the HelmRelease of that commit yourself"
        ),
    ))
}

fn read_time(time: Option<&Time>) -> Option<Timestamp> {
    Timestamp::from_second(time?.0.as_second()).ok()
}

/// Returns the time from which a CronJob owes its next success.
fn find_due_time(job: &CronJob) -> Option<Timestamp> {
    let (spec, status) = (job.spec.as_ref()?, job.status.as_ref()?);
    let succeeded = read_time(status.last_successful_time.as_ref())?;
    let started = read_time(status.last_schedule_time.as_ref()).unwrap_or(succeeded);
    if started > succeeded {
        // Only the last start is known. Once that Job has failed, the time since the success counts.
        let is_running = status.active.as_ref().is_some_and(|it| !it.is_empty());
        return Some(if is_running { started } else { succeeded });
    }
    let parser = CronParser::builder().sloppy_ranges(true).build();
    let schedule = parser.parse(&spec.schedule).ok()?;
    let zone = spec
        .time_zone
        .as_ref()
        .and_then(|it| TimeZone::get(it).ok())
        .unwrap_or(TimeZone::UTC);
    // A start at another time may show a controller in another time zone, which is less than a day away.
    let is_in_zone = schedule
        .is_time_matching(&ZonedDateTime::new(started, zone.clone()))
        .ok()?;
    let doubt = SignedDuration::from_hours(if is_in_zone { 0 } else { 24 });
    let next = schedule.find_next_occurrence(
        &ZonedDateTime::new(succeeded.checked_add(doubt).ok()?, zone),
        false,
    );
    next.ok()?.timestamp().checked_add(doubt).ok()
}

/// Judges the nodes of the members: the loss of one must leave a majority.
fn judge_spread(nodes: &[String]) -> Finding {
    let (mut counts, all) = (BTreeMap::<&str, usize>::new(), nodes.len());
    for node in nodes {
        *counts.entry(node).or_default() += 1;
    }
    match counts.iter().find(|it| *it.1 > 1 && 2 * it.1 >= all) {
        None => pass(format!(
            "{} on {}",
            counted(all, "member"),
            counted(counts.len(), "node")
        )),
        Some((node, count)) => warn(
            format!("{count} of {all} members run on {node}: its loss ends the quorum"),
            "give the release a `podAntiAffinity` (the default of `server.affinity`), and move a member",
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_core::model::CheckStatus::{Pass, Warn};

    #[test]
    fn cron_job_that_never_starts_again_is_due_at_its_next_time() {
        for (schedule, started, due) in [
            ("0 3 * * *", "03T03", "04T03"),
            ("0 3 * * 0", "03T03", "10T03"),
            ("0 0/3 * * ?", "03T03", "03T06"),
            // Its controller is two hours ahead.
            ("0 5 * * 0", "03T03", "11T05"),
        ] {
            let status = serde_json::json!({"lastScheduleTime": format!("2027-01-{started}:00:00Z"), "lastSuccessfulTime": "2027-01-03T03:01:00Z"});
            let job = serde_json::json!({"spec": {"schedule": schedule, "jobTemplate": {}}, "status": status});
            let found = find_due_time(&serde_json::from_value(job).unwrap());
            assert_eq!(
                found,
                format!("2027-01-{due}:00:00Z").parse().ok(),
                "{schedule}"
            );
        }
    }

    #[test]
    fn helm_release_fails_while_its_last_upgrade_has_and_it_is_not_suspended() {
        let fails = |kind: &str, suspend: bool| {
            let conditions = [serde_json::json!({"type": kind, "status": "False"})];
            let object = serde_json::json!({"metadata": {}, "spec": {"suspend": suspend}, "status": {"conditions": conditions}});
            judge_helm_release(&serde_json::from_value(object).unwrap()).is_some()
        };
        assert!(fails("Released", false));
        assert!(!fails("Released", true) && !fails("Ready", false));
    }

    #[test]
    fn node_whose_loss_ends_the_quorum_is_a_warning() {
        let status =
            |nodes: &str| judge_spread(&nodes.chars().map(String::from).collect::<Vec<_>>()).status;
        assert_eq!(["a", "abc", "aabbc"].map(status), [Pass; 3]);
        assert_eq!(["aab", "aabc", "aaabc"].map(status), [Warn; 3]);
    }
}
