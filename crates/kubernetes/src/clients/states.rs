//! Tells how a client is: a synced object by its condition, a workload by its pods.

use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Event;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use kube::api::DynamicObject;
use serde_json::Value;

use crate::api::dynamic::{ready_condition, short_message};
use baoctl_platform::Client;
use baoctl_platform::chart::fields::list;

/// Digits at the end of a Job's name that a `CronJob` gives it: the minutes since 1970.
const MINUTES: usize = 8;
/// Kinds whose pods come and go.
const PASSING: [&str; 3] = ["CronJob", "Job", "Pod"];

/// Describes an object of External Secrets.
pub(super) fn synced_client(kind: &str, object: &DynamicObject) -> Client {
    let status = &object.data["status"];
    let problem = match ready_condition(object) {
        Some(ready) if ready["status"] == "True" => None,
        Some(ready) => {
            let reason = ready["reason"].as_str().unwrap_or("not ready");
            let message = short_message(ready).map(|it| format!(" ({it})"));
            Some(format!("{reason}{}", message.unwrap_or_default()))
        }
        None => Some("not synced yet".to_owned()),
    };
    // The first also changes with the annotation that forces a sync, the second only each second.
    let marks = ["syncedResourceVersion", "refreshTime"];
    let mark = marks.iter().find_map(|it| status[it].as_str());
    Client {
        kind: kind.to_owned(),
        namespace: object.namespace().unwrap_or_default(),
        name: object.name_any(),
        ready: usize::from(problem.is_none()),
        problem,
        synced: syncs_again(&object.data["spec"]).then(|| mark.unwrap_or_default().to_owned()),
        ..Client::default()
    }
}

/// True if a forced sync only does what the controller may do at any time.
///
/// Otherwise it would replace a value that was meant to stay: it runs each generator again, and
/// ignores sync windows.
fn syncs_again(spec: &Value) -> bool {
    let interval = spec["refreshInterval"].as_str().unwrap_or("1h");
    let policy = spec["refreshPolicy"].as_str().unwrap_or("Periodic");
    let mut sources = list(&spec["data"]).chain(list(&spec["dataFrom"]));
    let is_fixed = spec["target"]["immutable"] == true
        || spec["syncWindows"].is_object()
        || spec["selector"]["generatorRef"].is_object()
        || sources.any(|it| it["sourceRef"]["generatorRef"].is_object());
    interval.contains(|it| matches!(it, '1'..='9')) && policy == "Periodic" && !is_fixed
}

/// True if a time is in the second of `since` or later: Kubernetes drops the fraction.
fn is_from(at: Option<&Time>, since: Timestamp) -> bool {
    at.is_some_and(|it| it.0.as_second() >= since.as_second())
}

/// Counts the failures of a series of events since a time.
///
/// One that began earlier counts as one: its count includes the earlier ones.
pub(super) fn count_failures(event: &Event, since: Timestamp) -> u64 {
    if is_from(event.first_timestamp.as_ref(), since) {
        event.count.unwrap_or(1).max(1).unsigned_abs().into()
    } else {
        is_from(event.last_timestamp.as_ref(), since).into()
    }
}

/// One pod of a workload.
struct PodState {
    created: Option<Time>,
    problem: Option<String>,
    restarts: u64,
    failures: u64,
}

/// The pods of each workload, which is known by its kind, namespace and name.
#[derive(Default)]
pub(super) struct Workloads(BTreeMap<(String, String, String), (String, Vec<PodState>)>);

impl Workloads {
    /// Adds a workload that may have lost its pods.
    pub fn add(&mut self, client: &Client) {
        let it = client.clone();
        self.0.entry((it.kind, it.namespace, it.name)).or_default();
    }

    /// Adds a pod to its workload, with the Service that it uses and its failures since a time.
    pub fn add_pod(&mut self, pod: &DynamicObject, service: String, since: Option<Timestamp>) {
        let workload = workload_of(pod);
        let phase = &pod.data["status"]["phase"];
        let has_ended = phase == "Succeeded" || phase == "Failed";
        // A pod that ended says something about the next run of a CronJob, and nothing about others.
        if !has_ended || workload.0 == "CronJob" {
            let (known, pods) = self.0.entry(workload).or_default();
            *known = service;
            pods.push(describe_pod(pod, since));
        }
    }

    /// Returns the state of each workload.
    pub fn into_clients(self) -> impl Iterator<Item = Client> {
        let all = self.0.into_iter();
        all.filter_map(|((kind, namespace, name), (service, mut pods))| {
            let failures = pods.iter().map(|it| it.failures).sum();
            if pods.is_empty() && PASSING.contains(&&*kind) {
                return None;
            }
            if kind == "CronJob" {
                pods.sort_by(|one, other| other.created.cmp(&one.created));
                pods.truncate(1);
            }
            let problem = pods.iter().find_map(|it| it.problem.clone());
            Some(Client {
                ready: pods.iter().filter(|it| it.problem.is_none()).count(),
                problem: problem.or_else(|| pods.is_empty().then(|| "no pods".to_owned())),
                restarts: pods.iter().map(|it| it.restarts).sum(),
                synced: None,
                kind,
                namespace,
                name,
                service,
                failures,
            })
        })
    }
}

/// Returns kind, namespace and name of what a person has created for a pod.
fn workload_of(pod: &DynamicObject) -> (String, String, String) {
    let namespace = pod.namespace().unwrap_or_default();
    let mut owners = pod.owner_references().iter();
    let Some(owner) = owners.find(|it| it.controller == Some(true)) else {
        return ("Pod".to_owned(), namespace, pod.name_any());
    };
    let template = pod.labels().get("pod-template-hash").map(String::as_str);
    let (kind, name) = match (owner.kind.as_str(), owner.name.rsplit_once('-')) {
        ("ReplicaSet", Some((name, hash))) if template == Some(hash) => ("Deployment", name),
        ("Job", Some((name, minutes)))
            if minutes.len() >= MINUTES && minutes.bytes().all(|it| it.is_ascii_digit()) =>
        {
            ("CronJob", name)
        }
        (kind, _) => (kind, owner.name.as_str()),
    };
    (kind.to_owned(), namespace, name.to_owned())
}

fn describe_pod(pod: &DynamicObject, since: Option<Timestamp>) -> PodState {
    let status = &pod.data["status"];
    let containers =
        || list(&status["containerStatuses"]).chain(list(&status["initContainerStatuses"]));
    let has_failed = |ended: &&Value| ended["exitCode"].as_i64().is_some_and(|it| it != 0);
    let mut reasons = containers().filter_map(|it| {
        let ended = Some(&it["state"]["terminated"]).filter(has_failed);
        ended.unwrap_or(&it["state"]["waiting"])["reason"].as_str()
    });
    let phase = status["phase"].as_str().unwrap_or("Pending");
    let is_ready =
        list(&status["conditions"]).any(|it| it["type"] == "Ready" && it["status"] == "True");
    let problem = (!is_ready && phase != "Succeeded").then(|| {
        let reason = reasons.next().or_else(|| status["reason"].as_str());
        let not_ready = (phase == "Running").then_some("not ready");
        reason.or(not_ready).unwrap_or(phase).to_owned()
    });
    let ends = containers().flat_map(|it| [&it["state"], &it["lastState"]]);
    let failures = ends.map(|it| &it["terminated"]).filter(has_failed);
    let is_since = |ended: &&Value| {
        let at = ended["finishedAt"].as_str().and_then(|it| it.parse().ok());
        since.is_some_and(|since| is_from(at.map(Time).as_ref(), since))
    };
    let restarts = containers().filter_map(|it| it["restartCount"].as_u64());
    PodState {
        created: pod.creation_timestamp(),
        problem,
        restarts: restarts.sum(),
        failures: failures.filter(is_since).count() as u64,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn object(value: Value) -> DynamicObject {
        serde_json::from_value(value).unwrap()
    }

    fn at(time: &str) -> Timestamp {
        format!("2026-01-01T{time}Z").parse().unwrap()
    }

    fn pod(owner: (&str, &str), created: &str, status: &Value) -> DynamicObject {
        let owner = json!({"apiVersion": "v1", "kind": owner.0, "name": owner.1, "uid": "u", "controller": true});
        object(
            json!({"metadata": {"name": "p", "namespace": "shop", "ownerReferences": [owner],
            "labels": {"pod-template-hash": "5d8c7"}, "creationTimestamp": at(created)}, "status": status}),
        )
    }

    fn running(restarts: u64, state: &Value, is_ready: bool) -> Value {
        let ended = json!({"exitCode": 1, "reason": "Error", "finishedAt": at("10:05:00")});
        let last = if restarts > 0 {
            json!({"terminated": ended})
        } else {
            json!({})
        };
        json!({"phase": "Running",
            "conditions": [{"type": "Ready", "status": if is_ready { "True" } else { "False" }}],
            "containerStatuses": [{"name": "api", "restartCount": restarts, "state": state, "lastState": last}]})
    }

    fn clients(pods: &[DynamicObject], since: &str) -> Vec<Client> {
        let mut workloads = Workloads::default();
        for pod in pods {
            workloads.add_pod(pod, "openbao".to_owned(), Some(at(since)));
        }
        workloads.into_clients().collect()
    }

    #[test]
    fn deployment_has_the_state_of_its_pods() {
        let owner = ("ReplicaSet", "api-5d8c7");
        let waiting = json!({"waiting": {"reason": "CrashLoopBackOff", "message": "not shown"}});
        let pods = [
            pod(
                owner,
                "09:00:00",
                &running(0, &json!({"running": {}}), true),
            ),
            pod(owner, "09:00:00", &running(3, &waiting, false)),
        ];
        let found = clients(&pods, "10:00:00");
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].to_string(), "Deployment shop/api");
        assert_eq!((found[0].ready, found[0].restarts), (1, 3));
        assert_eq!(found[0].problem.as_deref(), Some("CrashLoopBackOff"));
        assert_eq!(
            found[0].failures, 1,
            "three restarts, one of them known to be since then"
        );
        assert_eq!(clients(&pods, "11:00:00")[0].failures, 0);
    }

    #[test]
    fn deployment_that_lost_its_pods_is_not_ready() {
        let known = |kind: &str| Client {
            kind: kind.to_owned(),
            ..Client::default()
        };
        let mut workloads = Workloads::default();
        workloads.add(&known("Deployment"));
        workloads.add(&known("CronJob"));
        let found: Vec<_> = workloads.into_clients().collect();
        assert_eq!(
            found.len(),
            1,
            "pods of a CronJob are removed after a while"
        );
        assert_eq!(found[0].problem.as_deref(), Some("no pods"));
    }

    #[test]
    fn last_run_of_a_cron_job_decides() {
        let owner = ("Job", "report-29481120");
        let ended = json!({"exitCode": 2, "reason": "Error", "finishedAt": at("10:05:00")});
        let failed = json!({"phase": "Failed", "containerStatuses": [
            {"name": "report", "restartCount": 0, "state": {"terminated": ended}}]});
        let done =
            json!({"phase": "Succeeded", "conditions": [{"type": "Ready", "status": "False"}]});
        let pods = |last: &str| [pod(owner, "10:00:00", &failed), pod(owner, last, &done)];
        let well = &clients(&pods("11:00:00"), "10:00:00")[0];
        assert_eq!(well.to_string(), "CronJob shop/report");
        assert_eq!((well.problem.as_deref(), well.failures), (None, 1));
        let ill = &clients(&pods("09:00:00"), "10:00:00")[0];
        assert_eq!(ill.problem.as_deref(), Some("Error"));
        let once = [pod(("Job", "migrate"), "10:00:00", &done)];
        assert!(clients(&once, "10:00:00").is_empty());
    }

    #[test]
    fn synced_object_has_the_reason_of_its_condition() {
        let secret = |spec: Value| {
            synced_client(
                "ExternalSecret",
                &object(json!({
                "metadata": {"name": "db", "namespace": "shop"}, "spec": spec,
                "status": {"refreshTime": "t", "conditions": [
                    {"type": "Ready", "status": "False", "reason": "SecretSyncedError",
                        "message": "could not get data: the server says hvs.secret"}]}})),
            )
        };
        let client = secret(json!({"refreshInterval": "1h0m0s"}));
        assert_eq!(client.to_string(), "ExternalSecret shop/db");
        let problem = "SecretSyncedError (could not get data)";
        assert_eq!(client.problem.as_deref(), Some(problem));
        assert_eq!(client.synced.as_deref(), Some("t"));
    }

    #[test]
    fn value_that_is_fetched_once_is_not_synced_again() {
        assert!(syncs_again(&json!({})));
        for spec in [
            json!({"refreshInterval": "0"}),
            json!({"refreshInterval": "0s"}),
            json!({"refreshInterval": "1h", "refreshPolicy": "CreatedOnce"}),
            json!({"refreshInterval": "1h", "target": {"immutable": true}}),
        ] {
            assert!(!syncs_again(&spec), "{spec}");
        }
    }

    #[test]
    fn generated_value_is_not_synced_again() {
        let generator = json!({"generatorRef": {"kind": "Password", "name": "db"}});
        let stored = json!({"sourceRef": {"storeRef": {"name": "openbao"}}});
        assert!(syncs_again(&json!({"dataFrom": [stored]})));
        for spec in [
            json!({"refreshInterval": "8760h", "dataFrom": [stored, {"sourceRef": generator}]}),
            json!({"data": [{"sourceRef": generator}]}),
            json!({"selector": generator}),
            json!({"syncWindows": {"kind": "allow"}}),
        ] {
            assert!(!syncs_again(&spec), "{spec}");
        }
    }

    #[test]
    fn pod_that_fails_in_the_first_second_of_the_outage_is_counted() {
        let status = running(1, &json!({"running": {}}), true);
        let pods = [pod(("ReplicaSet", "api-5d8c7"), "10:00:00", &status)];
        assert_eq!(clients(&pods, "10:05:00.3")[0].failures, 1);
        assert_eq!(clients(&pods, "10:05:01")[0].failures, 0);
    }

    #[test]
    fn only_failures_since_the_outage_are_counted() {
        let count = |first: &str, last: &str| {
            let event = json!({"metadata": {}, "involvedObject": {}, "count": 7,
                "firstTimestamp": at(first), "lastTimestamp": at(last)});
            count_failures(&serde_json::from_value(event).unwrap(), at("10:00:00"))
        };
        assert_eq!(count("10:00:01", "10:00:30"), 7);
        assert_eq!(
            count("09:00:00", "10:00:30"),
            1,
            "six may have been earlier"
        );
        assert_eq!(count("09:00:00", "09:59:59"), 0);
    }
}
