//! Lets standbys forward reads, and decides if the Services can leave sealed members out.

use std::path::Path;
use std::sync::OnceLock;

use async_trait::async_trait;
use itertools::Itertools;
use k8s_openapi::api::apps::v1::{Deployment, StatefulSet};
use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt;
use serde_json::json;

use super::driver::DriverKind;
use super::spec::ReleaseSpec;
use crate::KubernetesPlatform;
use crate::api::client::unless_forbidden;
use crate::inspect::has_unseal_script;
use crate::pods::probe::server_of;
use baoctl_core::model::Meter;
use baoctl_platform::chart::probe::passes;
use baoctl_platform::chart::usage::{Use, join_texts, mentions_unseal};
use baoctl_platform::config::{DISABLE_STANDBY_READS, ServerConfig};
use baoctl_platform::standbys::{ConsistentReads, ReadyServices, Standbys};
use baoctl_platform::{ReleaseChange, Result, find_auto_seal};

/// The longest delay and period of the probe, in seconds: clients wait for it after each unseal.
const PROBE_SECONDS: i32 = 2;
/// The period of a probe that names none.
const DEFAULT_PERIOD: i32 = 10;
const SEALED_CODE: &str = "sealedcode=";
/// A path with one of these counts as a file. For a variable that is a guess: `check` asks the standbys.
const FILE_MARKS: [&str; 3] = [".hcl", ".json", "$"];

#[async_trait]
impl Standbys for KubernetesPlatform {
    fn wanted_reads(&self) -> &OnceLock<ConsistentReads> {
        &self.reads
    }

    async fn forwards_reads(&self) -> Result<bool> {
        Ok(self.server_config().await?.forwards_reads)
    }

    fn merges_configurations(&self) -> bool {
        names_merged_configurations(&self.layout.command)
    }

    async fn save_running_store(&self, member: &str, to: &Path, meter: &dyn Meter) -> Result<()> {
        self.copy_running_store(member, to, meter).await
    }

    async fn save_live_entries(&self, member: &str, to: &Path, meter: &dyn Meter) -> Result<()> {
        Box::pin(self.copy_live_entries(member, to, meter)).await
    }
}

/// True if a container's command gives the server a directory, or several files.
fn names_merged_configurations(command: &str) -> bool {
    let words = command.split(|it: char| it.is_whitespace() || "=;\"'".contains(it));
    let words = itertools::chain(["entrypoint.sh"], words.filter(|it| !it.is_empty()));
    let mut files = 0;
    for (word, next) in words.tuple_windows() {
        match word {
            // The image's script adds its own directory.
            _ if word.ends_with("entrypoint.sh") && next == "server" => return true,
            "-config" | "--config" if FILE_MARKS.iter().any(|it| next.contains(it)) => files += 1,
            "-config" | "--config" => return true,
            _ => {}
        }
    }
    files > 1
}

impl KubernetesPlatform {
    /// Adds the change of the Services, or the reason why they keep sealed members.
    pub async fn plan_services(&self, reads: &mut ConsistentReads) -> Result<()> {
        let set = self.stateful_set().await?;
        let planned = if self.options.values.is_some() {
            Err("your own values decide that")
        } else if self.layout.common_host().is_some() || names_own_service(&set) {
            Err("their own pods may need a Service to unseal or probe them")
        } else if !has_unseal_script(&set)
            && find_auto_seal(self).await.is_none()
            && self.has_unsealer_beside().await?
        {
            Err("a workload of the namespace unseals them, and may need a Service")
        } else {
            plan_probe(&set)
        };
        match planned {
            Ok(planned) => {
                // The checks name a missing permission.
                let all = unless_forbidden(self.cluster.list::<Service>().await)?;
                let ui = set.name_any() + "-ui";
                let has_ui = all.iter().flatten().any(|it| it.name_any() == ui);
                let keeps_probe =
                    self.driver == DriverKind::Manifests && planned.probe_path.is_none();
                let why = "with this driver, only the values of the chart can change that";
                reads.obstacle = (!self.generates_values() && !keeps_probe).then(|| why.to_owned());
                reads.services = Some(ReadyServices { has_ui, ..planned });
            }
            Err(why) => reads.obstacle = Some(why.to_owned()),
        }
        Ok(())
    }

    /// True if a Job, a CronJob or a Deployment of the namespace unseals servers, also a stopped one.
    async fn has_unsealer_beside(&self) -> Result<bool> {
        let jobs = self.list_jobs_that(&[Use::Unseals, Use::Initialises]).await;
        let deployments = unless_forbidden(self.cluster.list::<Deployment>().await)?;
        let unseals = |it: &Deployment| {
            mentions_unseal(&it.name_any()) || Use::of(&join_texts(&json!(it.spec))) != Use::Reads
        };
        Ok(unless_forbidden(jobs)?.is_some_and(|it| !it.is_empty())
            || deployments.iter().flatten().any(unseals))
    }

    /// Returns the changes that this run makes to the release.
    pub(super) fn new_reads(&self) -> Option<&ConsistentReads> {
        self.reads.get().filter(|it| !it.is_inherited)
    }

    /// True if the run wants a setting that this release lacks.
    pub(super) fn lacks_reads(&self, release: &ReleaseSpec) -> bool {
        self.reads.get().is_some()
            && ServerConfig::parse(&release.config).is_ok_and(|it| !it.forwards_reads)
    }

    /// Lists why `after` is not `before` with this change, as the run wants it.
    pub(super) fn list_problems(
        &self,
        before: &ReleaseSpec,
        change: ReleaseChange<'_>,
        after: &ReleaseSpec,
    ) -> Vec<String> {
        let mut found = before.problems_after(change, after);
        if matches!(change, ReleaseChange::SwitchToRaft(_)) && self.lacks_reads(after) {
            found.push(format!(
                "the configuration needs `{DISABLE_STANDBY_READS} = true`, so that clients read their own writes \
                 (--standby-reads gives that up)"
            ));
        }
        found
    }
}

/// True if the pods have the address of a Service for clients.
fn names_own_service(set: &StatefulSet) -> bool {
    let pod = json!(set.spec.as_ref().map(|it| &it.template.spec)).to_string();
    let start = format!("://{}", set.name_any());
    pod.split(&start).skip(1).any(|rest| {
        let mut words = rest.split(|it: char| !it.is_ascii_alphanumeric() && it != '-');
        matches!(words.next(), Some("" | "-active" | "-standby" | "-ui"))
    })
}

/// Returns what lets the readiness probe follow the seal closely, or why it cannot.
fn plan_probe(set: &StatefulSet) -> std::result::Result<ReadyServices, &'static str> {
    let blind = "no readiness probe sees the seal";
    let probe = server_of(set).and_then(|it| it.readiness_probe.as_ref());
    let probe = probe.ok_or(blind)?;
    let shorten = |seconds: i32| (seconds > PROBE_SECONDS).then_some(PROBE_SECONDS);
    let mut planned = ReadyServices {
        probe_delay: probe.initial_delay_seconds.and_then(shorten),
        probe_period: shorten(probe.period_seconds.unwrap_or(DEFAULT_PERIOD)),
        ..ReadyServices::default()
    };
    if probe.exec.is_some() {
        return Ok(planned);
    }
    let path = probe.http_get.as_ref().and_then(|it| it.path.as_deref());
    let path = path.filter(|it| it.contains("sys/health")).ok_or(blind)?;
    if passes(path, SEALED_CODE) {
        let spec = set.spec.as_ref();
        if spec.and_then(|it| it.pod_management_policy.as_deref()) != Some("Parallel") {
            return Err(
                "the readiness probe accepts it. The run keeps that probe, because the pods start in \
                 order, and one that is not ready would hold back the others",
            );
        }
        // An empty member stays ready: an installation may wait for that before it initialises.
        let (base, query) = path.split_once('?').unwrap_or((path, ""));
        let mut kept = query.split('&').filter(|it| !it.starts_with(SEALED_CODE));
        planned.probe_path = Some(format!("{base}?{}", kept.join("&")));
    }
    Ok(planned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(policy: &str, probe: &serde_json::Value) -> StatefulSet {
        serde_json::from_value(json!({"metadata": {"name": "bao"}, "spec": {
            "selector": {}, "podManagementPolicy": policy,
            "template": {"spec": {"containers": [{"name": "openbao", "readinessProbe": probe}]}},
        }}))
        .unwrap()
    }

    #[test]
    fn probe_gets_stricter_only_where_pods_start_in_parallel() {
        let path = "/v1/sys/health?standbyok=true&sealedcode=204&uninitcode=204";
        let lenient = json!({"httpGet": {"port": 8200, "path": path}, "periodSeconds": 1});
        assert!(plan_probe(&set("OrderedReady", &lenient)).is_err());
        let planned = plan_probe(&set("Parallel", &lenient)).unwrap();
        assert_eq!(
            planned.probe_path.unwrap(),
            "/v1/sys/health?standbyok=true&uninitcode=204"
        );
        assert_eq!(planned.probe_period, None);
        let planned = plan_probe(&set("OrderedReady", &json!({"exec": {}}))).unwrap();
        assert_eq!((planned.probe_path, planned.probe_period), (None, Some(2)));
        assert!(plan_probe(&set("Parallel", &json!({"tcpSocket": {"port": 8200}}))).is_err());
    }

    #[test]
    fn pod_that_calls_a_service_for_clients_is_recognised() {
        for (address, expected) in [
            ("http://bao:8200", true),
            ("https://bao-ui.vault.svc", true),
            ("http://bao-0.bao-internal:8200", false),
            ("http://bao-transit:8200", false),
        ] {
            let set = set("Parallel", &json!({"exec": {"command": [address]}}));
            assert_eq!(names_own_service(&set), expected, "{address}");
        }
    }

    #[test]
    fn directory_and_second_file_are_merged() {
        let chart = "/bin/sh -ec cp /a.hcl /tmp/s.hcl;\n/bin/docker-entrypoint.sh bao server -config=/tmp/s.hcl";
        for (command, is_merged) in [
            (chart, false),
            (&format!("{chart} -config=/seal/more.hcl"), true),
            ("bao server -config \"/etc/bao.json\"", false),
            ("bao server --config=/etc/openbao.d", true),
            ("server -config=/etc/bao.hcl", true),
            ("/docker-entrypoint.sh server", true),
            ("/start.sh", false),
        ] {
            assert_eq!(names_merged_configurations(command), is_merged, "{command}");
        }
    }
}
