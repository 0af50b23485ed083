//! What the operations share that change a cluster on Raft, and which of them a cluster still needs.

use super::Service;
use baoctl_checks::context::{
    AutoSeal, CheckedCluster, Checks, FormerShares, Request, RestartFindings, Source,
    SuspendedReconcilers, fact,
};
use baoctl_core::journal::State;
use baoctl_core::model::Remark;
use baoctl_core::model::parse_version;

/// Returns who serves clients: the cluster, if it did when it was checked.
pub(super) fn service(state: &State) -> Service {
    fact::<Source>(state).map_or(Service::None, |_| Service::Raft)
}

/// Lists the manual steps after such a run.
pub(super) fn list_leftovers(state: &State) -> Vec<Remark> {
    let Some(cluster) = fact::<CheckedCluster>(state) else {
        return Vec::new();
    };
    let mut leftovers = fact::<RestartFindings>(state).unwrap_or_default().to_do;
    // A run with `--yes` shows these warnings only at its start.
    let checks = fact::<Checks>(state).into_iter().flat_map(|it| it.0);
    let losses =
        checks.filter(|it| ["keys-out", "host-seal-file", "host-seal-reboot"].contains(&&*it.id));
    leftovers.extend(losses.map(|it| Remark::task(format!("{}: {}", it.message, it.hint))));
    if matches!(&cluster.request, Request::Seal(seal, _) if seal.kind == "static") {
        let why = "without it nothing opens the data or its snapshots";
        leftovers.push(Remark::task(format!(
            "keep a copy of the seal's key elsewhere: {why}"
        )));
    }
    let has_reconcilers =
        fact::<SuspendedReconcilers>(state).is_some_and(|it| !it.reminders.is_empty());
    let is_on_host = baoctl_checks::contract::platform_of(state) == "host";
    match &cluster.request {
        Request::Keys(_) if is_on_host && fact::<AutoSeal>(state).is_none() => {
            leftovers.push(Remark::task("give the new shares to whatever unseals the servers"));
        }
        Request::Keys(_) | Request::Restart => {}
        Request::Version(_) if is_on_host => {}
        _ if has_reconcilers => {}
        _ => leftovers.push(Remark::task("make the same change in the source of the servers' configuration (values, Git, Ansible)")),
    }
    if matches!(&cluster.request, Request::Seal(seal, _) if !seal.stanza.is_empty())
        && fact::<FormerShares>(state).is_none()
    {
        let todo = if is_on_host {
            Remark::task(
                "remove what unsealed the server, and its copy of the shares: they are recovery keys now",
            )
        } else {
            "the shares are recovery keys now. If the unseal Secret has one, `baoctl rotate-keys` replaces it and empties the field".into()
        };
        leftovers.push(todo.clone());
    }
    leftovers
}

/// Names the commands that a cluster may need after its move to Raft.
pub(super) fn suggest_next(state: &State) -> Option<Remark> {
    let source: Source = fact(state)?;
    let mut next = Vec::new();
    if fact::<AutoSeal>(state).is_none() {
        next.push("`baoctl migrate-seal` lets each member unseal itself, with no shares");
    }
    if source.shares == 1 {
        next.push("`baoctl rotate-keys` replaces the single key by several shares");
    }
    if parse_version(source.downgrade.as_ref().unwrap_or(&source.version)) < vec![2, 7] {
        next.push("`baoctl upgrade` upgrades the cluster to OpenBao 2.7");
    }
    (!next.is_empty()).then(|| Remark::advice(&next))
}
