//! The state of pods and containers, and why a pod does not run.

use std::time::Duration;

use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, Event, Pod};
use kube::api::ListParams;

use crate::api::client::{Cluster, call};
use crate::api::wait::{Observed, POLL_INTERVAL, wait_for};
use baoctl_platform::Instance;

/// Time for a temporary pod to start. Its image may have to be pulled.
pub(crate) const START_TIMEOUT: Duration = Duration::from_mins(3);
/// The number of events that are shown.
const EVENTS: usize = 5;
/// Reasons that waiting does not cure.
const PERMANENT_REASONS: [&str; 5] = [
    "ImagePullBackOff",
    "InvalidImageName",
    "CreateContainerConfigError",
    "CreateContainerError",
    "RunContainerError",
];

/// Returns the status of each container, in the order in which they start.
fn container_statuses(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    pod.status.iter().flat_map(|it| {
        let before = it.init_container_statuses.iter().flatten();
        before.chain(it.container_statuses.iter().flatten())
    })
}

/// Returns the status of a pod's container.
pub(crate) fn container_status<'pod>(
    pod: &'pod Pod,
    container: &str,
) -> Option<&'pod ContainerStatus> {
    container_statuses(pod).find(|it| it.name == container)
}

/// True if a container runs or has ended, and so does not wait for a start.
pub(super) fn has_started(status: &ContainerStatus) -> bool {
    matches!(&status.state, Some(it) if it.running.is_some() || it.terminated.is_some())
}

/// Returns the container that runs in a pod, even in one that is being deleted.
pub(crate) fn instance_of(pod: &Pod, container: &str) -> Option<Instance> {
    let status = container_status(pod, container)?;
    status.state.as_ref()?.running.as_ref()?;
    Some(instance(pod, status.restart_count))
}

/// Returns what runs in a container whose state says that it does not, if anything does.
///
/// The kubelet reports a container only when its `postStart` hook has ended.
pub(crate) fn unreported_instance(pod: &Pod, container: &str) -> Option<Instance> {
    let status = container_status(pod, container)?;
    let mut both = [&status.state, &status.last_state].into_iter().flatten();
    let has_ended = both.any(|it| it.terminated.is_some());
    Some(instance(pod, status.restart_count + i32::from(has_ended)))
}

/// True if the pod's server has not run yet, as far as the kubelet has reported.
pub(crate) fn never_ran(pod: &Pod, container: &str) -> bool {
    container_status(pod, container).is_none_or(|it| !has_started(it) && it.restart_count == 0)
}

fn instance(pod: &Pod, restarts: i32) -> Instance {
    Instance {
        id: pod.metadata.uid.clone().unwrap_or_default(),
        restarts: restarts.unsigned_abs(),
    }
}

/// Returns the name and the end of the first container that failed.
pub(crate) fn failed_container(pod: &Pod) -> Option<(&str, &ContainerStateTerminated)> {
    container_statuses(pod).find_map(|it| {
        let ended = it.state.as_ref()?.terminated.as_ref()?;
        (ended.exit_code != 0).then_some((it.name.as_str(), ended))
    })
}

/// Returns the reason why a pod does not run yet; an error if waiting does not help.
pub(crate) fn check_start(pod: &Pod) -> Result<String, String> {
    let status = pod.status.clone().unwrap_or_default();
    if matches!(status.phase.as_deref(), Some("Failed" | "Succeeded")) {
        return Err(match failed_container(pod) {
            Some((name, _)) => container_state(pod, name),
            None => format!("it ended: {}", explain(status.reason, status.message)),
        });
    }
    let waiting = container_statuses(pod)
        .find_map(|it| Some((it.name.as_str(), it.state.as_ref()?.waiting.as_ref()?)));
    let state = container_state(pod, waiting.map_or("", |(name, _)| name));
    let reason = waiting.and_then(|(_, waiting)| waiting.reason.as_deref());
    if reason.is_some_and(|reason| PERMANENT_REASONS.contains(&reason)) {
        return Err(state);
    }
    Ok(state)
}

/// The reason why a temporary pod did not reach a state.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PodFault {
    /// It is gone, has ended or cannot start.
    #[error("{0}")]
    Stopped(String),
    /// The time is over. The text is the last observation.
    #[error("{0}")]
    Late(String),
}

/// Waits for a state of a temporary pod. One that cannot run ends the wait at once.
pub(crate) async fn await_pod<T, F: Future<Output = Observed<T>>>(
    cluster: &Cluster,
    name: &str,
    limit: Duration,
    observe: impl Fn(Pod) -> F,
) -> baoctl_platform::Result<Observed<T, PodFault>> {
    let stop = |why| Ok(Ok(Err(PodFault::Stopped(why))));
    let observe = || async {
        let Some(pod) = cluster.find(name).await? else {
            return stop("it was deleted".to_owned());
        };
        // An injected sidecar may fail in a pod that does its work.
        match (check_start(&pod), observe(pod).await) {
            (Err(why), Err(_)) => stop(why),
            (_, observed) => Ok(observed.map(Ok)),
        }
    };
    let last = wait_for(limit, POLL_INTERVAL, observe).await?;
    Ok(last.unwrap_or_else(|state| Err(PodFault::Late(state))))
}

/// Describes the state of a pod's container in one line.
pub(crate) fn container_state(pod: &Pod, container: &str) -> String {
    let Some(state) = container_status(pod, container).and_then(|it| it.state.clone()) else {
        let status = pod.status.clone().unwrap_or_default();
        let mut conditions = status.conditions.into_iter().flatten();
        let unscheduled = conditions.find(|it| it.type_ == "PodScheduled" && it.status == "False");
        let phase = status.phase.as_deref();
        let phase = phase.unwrap_or("not assigned to a node yet");
        return match unscheduled.and_then(|it| it.message) {
            Some(why) => format!("the pod cannot be scheduled: {why}"),
            None => format!("the pod is {phase}"),
        };
    };
    if let Some(waiting) = state.waiting {
        let why = explain(waiting.reason, waiting.message);
        return format!("its container is waiting: {why}");
    }
    if let Some(ended) = state.terminated {
        let (code, why) = (ended.exit_code, explain(ended.reason, ended.message));
        return format!("its container ended with code {code}: {why}");
    }
    "its container is running".to_owned()
}

fn explain(reason: Option<String>, message: Option<String>) -> String {
    let reason = reason.unwrap_or_else(|| "no reason given".to_owned());
    reason + &message.map_or_else(String::new, |it| format!(": {it}"))
}

/// Describes a pod's state and last events, one line each.
///
/// It never fails, because it explains another error.
pub(crate) async fn explain_pod(cluster: &Cluster, pod: &str, container: &str) -> Vec<String> {
    let mut lines = vec![match cluster.find_pod(pod).await {
        Ok(Some(found)) => container_state(&found, container),
        Ok(None) => "the pod does not exist".to_owned(),
        Err(error) => error.to_string(),
    }];
    let events = cluster.api::<Event>();
    let params = ListParams::default().fields(&format!("involvedObject.name={pod}"));
    if let Ok(found) = call(format!("listing events of pod {pod}"), events.list(&params)).await {
        let skipped = found.items.len().saturating_sub(EVENTS);
        lines.extend(found.items.into_iter().skip(skipped).map(|event| {
            let (reason, message) = (event.reason, event.message.unwrap_or_default());
            format!("event {}: {message}", reason.unwrap_or_default())
        }));
    }
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn pod(state: &Value, phase: &str) -> Pod {
        serde_json::from_value(json!({
            "metadata": {"name": "bao-0", "uid": "abc", "deletionTimestamp": "2026-01-01T00:00:00Z"},
            "status": {"phase": phase, "containerStatuses": [
                {"name": "openbao", "image": "x", "imageID": "y", "ready": false, "restartCount": 2,
                 "containerID": "containerd://abc", "state": state}]}
        }))
        .unwrap()
    }

    #[test]
    fn pod_that_is_being_deleted_counts_while_its_container_runs() {
        let running = pod(&json!({"running": {}}), "Running");
        let instance = instance_of(&running, "openbao").unwrap();
        assert_eq!((instance.id.as_str(), instance.restarts), ("abc", 2));
        let waiting = pod(
            &json!({"waiting": {"reason": "CrashLoopBackOff"}}),
            "Running",
        );
        assert!(instance_of(&waiting, "openbao").is_none());
        assert!(instance_of(&running, "sidecar").is_none());
    }

    /// It is the same server before and after the kubelet reports it.
    #[test]
    fn server_whose_hook_has_not_ended_has_the_identity_that_is_reported_later() {
        let ended = pod(&json!({"terminated": {"exitCode": 137}}), "Running");
        let mut later = pod(&json!({"running": {}}), "Running");
        let statuses = later.status.as_mut().unwrap().container_statuses.as_mut();
        statuses.unwrap()[0].restart_count = 3;
        assert_eq!(
            unreported_instance(&ended, "openbao"),
            instance_of(&later, "openbao")
        );
        let creating = json!({"waiting": {"reason": "ContainerCreating"}});
        assert_eq!(
            unreported_instance(&pod(&creating, "Pending"), "openbao"),
            instance_of(&pod(&json!({"running": {}}), "Running"), "openbao")
        );
    }

    #[test]
    fn container_state_says_what_the_pod_waits_for() {
        let unscheduled: Pod = serde_json::from_value(json!({
            "metadata": {"name": "bao-1"},
            "status": {"phase": "Pending", "conditions": [
                {"type": "PodScheduled", "status": "False", "message": "0/3 nodes are available"}]}
        }))
        .unwrap();
        let text = "the pod cannot be scheduled: 0/3 nodes are available";
        assert_eq!(container_state(&unscheduled, "openbao"), text);
        assert_eq!(check_start(&unscheduled).unwrap(), text);
    }

    #[test]
    fn start_fails_at_once_for_reasons_that_waiting_does_not_cure() {
        let creating = pod(
            &json!({"waiting": {"reason": "ContainerCreating"}}),
            "Pending",
        );
        assert!(check_start(&creating).is_ok());
        let state = json!({"waiting": {"reason": "ImagePullBackOff", "message": "not found"}});
        assert_eq!(
            check_start(&pod(&state, "Pending")).unwrap_err(),
            "its container is waiting: ImagePullBackOff: not found"
        );
        let state =
            json!({"terminated": {"reason": "StartError", "message": "no sleep", "exitCode": 128}});
        assert_eq!(
            check_start(&pod(&state, "Failed")).unwrap_err(),
            "its container ended with code 128: StartError: no sleep"
        );
    }
}
