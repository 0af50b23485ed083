//! The audit logs and their volumes. A server refuses every request that it cannot log.

use k8s_openapi::api::core::v1::Pod;
use kube::core::Request;
use serde_json::Value;

use super::{GROUP, fail, pass, warn};
use crate::KubernetesPlatform;
use crate::api::client::call;
use crate::api::exec::Shell;
use baoctl_core::model::Finding;
use baoctl_platform::chart::fields::list;
use baoctl_platform::{Result, Servers};

/// Prints the size and the free blocks of the volume with a file.
const SPACE: &str =
    r#"df -Pk "$(dirname "$1")" | tail -n 1 | { read -r _ size _ free _; echo "$size $free"; }"#;
/// Prints the file if something was written to it in the last minutes.
const WRITTEN: &str = r#"find "$1" -size +0 -mmin -3"#;

/// Checks the volume of each audit device of the source that writes to a file.
pub(crate) async fn check_audit_space(platform: &KubernetesPlatform) -> Result<Finding> {
    let member = platform.layout.member(0);
    let mut volumes = Vec::new();
    for file in audit_files(platform).await? {
        volumes.push((find_space(platform, &member, &file).await, file));
    }
    Ok(judge_fullest(&member, volumes))
}

/// Judges the fullest volume. An image without a shell, or a member that is down, hides its space.
fn judge_fullest(member: &str, mut volumes: Vec<(Option<u64>, String)>) -> Finding {
    volumes.sort_by_key(|it| it.0.unwrap_or(u64::MAX));
    let problem = volumes.iter().find_map(|(percent, file)| match percent {
        Some(percent) => judge(*percent, file),
        None => Some(describe_unknown_space(member, file)),
    });
    problem.unwrap_or_else(|| pass("the volumes of the audit logs have room"))
}

/// Checks that each member writes its audit logs, and has room for more.
///
/// Those that are `answering` have just logged a request. Other standbys redirect and log nothing.
pub(super) async fn check_audit_logs(
    platform: &KubernetesPlatform,
    answering: &[String],
) -> Result<Vec<Finding>> {
    let files = audit_files(platform).await?;
    if files.is_empty() {
        return Ok(vec![warn(
            "no audit stanza names a file; a device that was made through the API is not checked",
            "unless the server has a device, declare one in the release, with a volume for it: \
             nothing else records who read a secret",
        )]);
    }
    let (mut problems, mut least) = (Vec::new(), 100);
    for member in platform.members() {
        for file in &files {
            let shell = Shell::new(&platform.cluster, &member, &platform.layout.container);
            let written = shell.run(WRITTEN, &[file]).await;
            if answering.contains(&member) && written.is_ok_and(|it| it.is_empty()) {
                problems.push(fail(
                    format!("{member} has not logged its last request in {file}"),
                    format!("see `{} logs {member}`", platform.cluster.kubectl()),
                ));
            }
            match find_space(platform, &member, file).await {
                Some(percent) => {
                    least = least.min(percent);
                    problems.extend(judge(percent, &format!("{file} of {member}")));
                }
                None => problems.push(describe_unknown_space(&member, file)),
            }
        }
    }
    if problems.is_empty() {
        problems.push(pass(format!(
            "each member writes its audit log, and at least {least} % of each volume is free"
        )));
    }
    Ok(problems)
}

fn describe_unknown_space(member: &str, file: &str) -> Finding {
    let why = format!("cannot examine the volume of {file} of {member}");
    Finding::unchecked(GROUP, why)
        .with_hint("watch `kubelet_volume_stats_available_bytes` of its PVC")
}

async fn audit_files(platform: &KubernetesPlatform) -> Result<Vec<String>> {
    let devices = platform.server_config().await?.audit.into_values();
    let files = devices.filter_map(|mut it| it.options.remove("file_path"));
    let on_volumes = files.filter(|it| it.starts_with('/') && !it.starts_with("/dev/"));
    Ok(on_volumes.collect())
}

/// Returns how many percent of the volume with a member's file are free, if that can be found out.
async fn find_space(platform: &KubernetesPlatform, member: &str, file: &str) -> Option<u64> {
    if let Some(percent) = ask_kubelet(platform, member, file).await {
        return Some(percent);
    }
    let shell = Shell::new(&platform.cluster, member, &platform.layout.container);
    let output = shell.run(SPACE, &[file]).await.ok()?;
    parse_space(&String::from_utf8_lossy(&output))
}

fn parse_space(output: &str) -> Option<u64> {
    let mut numbers = output.split_whitespace().map(str::parse::<u64>);
    let (size, free) = (numbers.next()?.ok()?, numbers.next()?.ok()?);
    (free * 100).checked_div(size)
}

/// Asks the member's kubelet through the API server, which few users may.
async fn ask_kubelet(platform: &KubernetesPlatform, member: &str, file: &str) -> Option<u64> {
    let (volume, _) = platform.layout.pvc_template_of(file).ok()?;
    let pod = platform.cluster.find::<Pod>(member).await.ok()??;
    let node = pod.spec?.node_name?;
    let request = Request::new("/api/v1/nodes").get_subresource("proxy/stats/summary", &node);
    let client = platform.cluster.client();
    let answer = client.request::<Value>(request.ok()?);
    let stats = call(format!("reading the volumes of node {node}"), answer).await;
    free_percent(&stats.ok()?, &platform.options.namespace, member, volume)
}

/// Finds a pod's volume in the statistics of a kubelet.
fn free_percent(stats: &Value, namespace: &str, pod: &str, volume: &str) -> Option<u64> {
    let found = list(&stats["pods"])
        .find(|it| it["podRef"]["namespace"] == namespace && it["podRef"]["name"] == pod)?;
    let found = list(&found["volume"]).find(|it| it["name"] == volume)?;
    (found["availableBytes"].as_u64()? * 100).checked_div(found["capacityBytes"].as_u64()?)
}

/// Judges a volume by its free part; `None` if it has room.
fn judge(percent: u64, file: &str) -> Option<Finding> {
    let message = format!("the volume of {file} has {percent} % left");
    let hint = "rotate the log or enlarge the volume: a server refuses every request that it cannot log. Each new member has such a \
                volume too, so watch all of them afterwards";
    match percent {
        0..2 => Some(fail(message, hint)),
        2..15 => Some(warn(message, hint)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use baoctl_core::model::CheckStatus;

    #[test]
    fn audit_volume_that_is_full_fails_the_check() {
        let status = |space: &str| judge(parse_space(space)?, "/audit.log").map(|it| it.status);
        assert_eq!(status("1000000 900000\n"), None);
        assert_eq!(status("1000000 100000"), Some(CheckStatus::Warn));
        assert_eq!(status("1000000 0"), Some(CheckStatus::Fail));
        assert_eq!(parse_space("unknown"), None);
    }

    #[test]
    fn kubelet_reports_the_volume_of_each_pod() {
        let pod = |name: &str, free: u64| {
            json!({"podRef": {"name": name, "namespace": "vault"}, "volume": [
            {"name": "data", "capacityBytes": 100, "availableBytes": 1},
            {"name": "audit", "capacityBytes": 2000, "availableBytes": free}]})
        };
        let stats = json!({"pods": [pod("openbao-0", 1000), pod("openbao-1", 40)]});
        assert_eq!(free_percent(&stats, "vault", "openbao-1", "audit"), Some(2));
        assert_eq!(free_percent(&stats, "other", "openbao-1", "audit"), None);
        assert_eq!(
            free_percent(&json!({}), "vault", "openbao-1", "audit"),
            None
        );
    }

    #[test]
    fn volume_that_cannot_be_examined_is_named_and_hides_no_full_one() {
        let judge_all = |free: &[Option<u64>]| {
            let volumes = free.iter().map(|it| (*it, "/audit/log".to_owned()));
            judge_fullest("openbao-0", volumes.collect()).message
        };
        assert!(judge_all(&[Some(90), None]).contains("cannot examine"));
        assert!(judge_all(&[None, Some(10), Some(1)]).ends_with(" 1 % left"));
        assert!(judge_all(&[Some(90)]).ends_with("have room"));
    }
}
