//! Warns of Services that would send clients to a sealed member.

use itertools::Itertools;
use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt;

use super::warn;
use crate::KubernetesPlatform;
use crate::api::fields::selector_of;
use crate::pods::probe::fails_while_sealed;
use baoctl_core::model::Finding;
use baoctl_platform::{Result, Servers};

/// Checks the settings of each Service of the members.
pub(super) async fn check_addresses(platform: &KubernetesPlatform) -> Result<Vec<Finding>> {
    let set = platform.stateful_set().await?;
    let (services, mut findings) = (platform.list_member_services().await?, Vec::new());
    let own = services.iter().map(|it| &it.service);
    let blind = own.filter(|it| keeps_sealed_members(it, fails_while_sealed(&set)));
    let names = blind.map(ResourceExt::name_any).join(", ");
    if !names.is_empty() && platform.members().len() > 1 {
        let message = format!("a sealed member would still get clients of these Services: {names}");
        let hint = "give clients the leader's Service, whose name ends in `-active`, or see `baoctl docs consistent-reads`";
        findings.push(warn(message, hint));
    }
    Ok(findings)
}

/// True if a Service spreads clients over all members, also over those that are sealed.
fn keeps_sealed_members(service: &Service, probe_sees_seal: bool) -> bool {
    let spec = service.spec.clone().unwrap_or_default();
    let is_by_state = |label: &String| label.ends_with("-active") || label.ends_with("-sealed");
    spec.cluster_ip.as_deref() != Some("None")
        && !selector_of(service).keys().any(is_by_state)
        && (spec.publish_not_ready_addresses == Some(true) || !probe_sees_seal)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn service_keeps_sealed_members_unless_a_probe_or_a_label_removes_them() {
        for (spec, probe_sees_seal, keeps) in [
            (json!({"publishNotReadyAddresses": true}), true, true),
            (json!({"publishNotReadyAddresses": false}), true, false),
            (json!({}), false, true),
            (json!({"clusterIP": "None"}), false, false),
            (
                json!({"selector": {"openbao-active": "true"}}),
                false,
                false,
            ),
            (
                json!({"selector": {"openbao-sealed": "false"}}),
                false,
                false,
            ),
        ] {
            let service = serde_json::from_value(json!({"spec": spec})).unwrap();
            assert_eq!(
                keeps_sealed_members(&service, probe_sees_seal),
                keeps,
                "{spec}"
            );
        }
    }
}
