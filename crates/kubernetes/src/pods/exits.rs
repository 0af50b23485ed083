//! Recognises a pod whose server keeps exiting with the same error.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{ContainerStatus, Pod};

use super::status::container_status;
use crate::KubernetesPlatform;

/// Lines at the end of a log in which the error is searched.
const LOG_LINES: usize = 5;

/// The failed runs of containers that one wait has seen: the error, by pod, container and restart.
#[derive(Default)]
pub(super) struct Exits(BTreeMap<(Option<String>, String, i32), String>);

impl Exits {
    /// Notes an exit of the server or of an init container, and describes one that repeats.
    pub(super) async fn find_repeated(
        &mut self,
        platform: &KubernetesPlatform,
        pod: &Pod,
    ) -> Option<String> {
        let init = pod.status.as_ref()?.init_container_statuses.iter();
        let server = container_status(pod, &platform.layout.container);
        let (status, code) = init.flatten().chain(server).find_map(failed)?;
        let (uid, container) = (pod.metadata.uid.clone(), &status.name);
        let run = (uid, container.clone(), status.restart_count);
        if self.0.contains_key(&run) {
            return None;
        }
        let log = platform.log_of(pod.metadata.name.as_ref()?, container, LOG_LINES);
        let log = log.await.unwrap_or_default();
        let line = log.iter().rfind(|line| !line.trim().is_empty());
        let line = line.map_or("it logged nothing", |line| line.trim());
        // Times and ports differ from run to run.
        let error = format!("{container} {code} {}", line.replace(char::is_numeric, ""));
        let is_repeated = self.0.values().any(|earlier| *earlier == error);
        self.0.insert(run, error);
        is_repeated.then(|| format!("container {container} exited twice with code {code}: {line}"))
    }
}

/// Returns the container with its exit code, if it has failed and does not run again yet.
fn failed(status: &ContainerStatus) -> Option<(&ContainerStatus, i32)> {
    let state = status.state.as_ref().filter(|it| it.running.is_none())?;
    let earlier = || status.last_state.as_ref()?.terminated.as_ref();
    let code = state.terminated.as_ref().or_else(earlier)?.exit_code;
    (code != 0).then_some((status, code))
}
