//! Checks of the workloads that reach the server.

use super::{GROUP, fail, pass, warn};
use crate::KubernetesPlatform;
use crate::clients::unsealers::UNSEALS;
use baoctl_core::model::{CheckStatus, Finding};
use baoctl_platform::{Client, FoundClients, name_some};

/// Returns the findings on the clients, and that on unsealers.
pub(crate) async fn check_clients(platform: &KubernetesPlatform) -> (Vec<Finding>, Finding) {
    match platform.search_clients().await {
        Ok((found, unsealers)) => (
            judge_clients(&found, &platform.layout.set),
            check_unsealers(&unsealers, found.forbidden.contains(&"Pod")),
        ),
        Err(error) => (
            vec![FoundClients::describe_gap(&error)],
            Finding::unchecked(GROUP, &error),
        ),
    }
}

fn check_unsealers(unsealers: &[Client], is_forbidden: bool) -> Finding {
    let names: Vec<String> = unsealers.iter().map(Client::to_string).collect();
    if !names.is_empty() {
        let names = name_some(&names);
        return fail(
            format!("{names} would unseal the source during the outage"),
            format!(
                "stop it until the run has ended, for example with `kubectl scale --replicas=0`. \
                 Afterwards it has to unseal each member. If it does not unseal this server, \
                 annotate its pod with {UNSEALS}=false"
            ),
        );
    }
    if is_forbidden {
        return Finding::unchecked(GROUP, "no permission to list the pods of all namespaces")
            .with_hint("stop every program that unseals the server until the run has ended");
    }
    pass("found no workload that unseals the server")
}

/// Judges the clients that were found, and says if others may be missing.
fn judge_clients(found: &FoundClients, set: &str) -> Vec<Finding> {
    let (judged, gap) = (check_addresses(found, set), found.find_gap());
    let judged = Some(judged).filter(|it| gap.is_none() || it.status != CheckStatus::Pass);
    judged.into_iter().chain(gap).collect()
}

/// The probe keeps the pod of a sealed member ready, so only `-active` leaves it out.
fn check_addresses(found: &FoundClients, set: &str) -> Finding {
    let (all, ui) = (found.clients.len(), format!("{set}-ui"));
    let reach_all = found.clients.iter();
    let reach_all = reach_all.filter(|it| it.service == set || it.service == ui);
    let names: Vec<String> = reach_all.map(Client::to_string).collect();
    if !names.is_empty() {
        return warn(
            format!(
                "{} of {all} clients use the Service {set} or {ui}, which after the migration reaches \
                 sealed members too: {}",
                names.len(),
                name_some(&names)
            ),
            format!(
                "after the migration, let them use {set}-active: `baoctl land --repo DIR` changes the \
                 addresses in Git"
            ),
        );
    }
    let mut message =
        format!("{all} clients found, none with an address that reaches sealed members");
    if !found.absent.is_empty() {
        message = format!("{message}; not installed: {}", found.absent.join(", "));
    }
    pass(message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_of_services_with_sealed_members_are_named() {
        let client = |name: &str, service: &str| Client {
            kind: "Deployment".to_owned(),
            namespace: "shop".to_owned(),
            name: name.to_owned(),
            service: service.to_owned(),
            ..Client::default()
        };
        let check = |clients: &[Client], forbidden: &[&'static str]| {
            let found = FoundClients {
                clients: clients.to_vec(),
                forbidden: forbidden.to_vec(),
                ..FoundClients::default()
            };
            judge_clients(&found, "bao")
        };
        let well = client("a", "bao-active");
        let found = check(std::slice::from_ref(&well), &[]);
        assert!(matches!(&found[..], [it] if it.status == CheckStatus::Pass));
        let found = check(&[], &["Pod"]);
        assert!(matches!(&found[..], [it] if it.message.ends_with("no permission to list: Pod")));
        let all = [well, client("b", "bao"), client("c", "bao-ui")];
        let [found, gap] = check(&all, &["ConfigMap"]).try_into().unwrap();
        assert_eq!(gap.status, CheckStatus::Unchecked);
        assert_eq!(found.status, CheckStatus::Warn);
        assert!(
            found.message.starts_with("2 of 3 clients"),
            "{}",
            found.message
        );
        assert!(
            found
                .message
                .ends_with("Deployment shop/b, Deployment shop/c")
        );
    }
}
