//! Finds what runs a release's servers, and says what exists instead.

use k8s_openapi::api::apps::v1::{Deployment, StatefulSet};
use kube::ResourceExt;

use super::layout::server_in;
use crate::{Cluster, Options};
use baoctl_platform::{Error, Result, bail};

/// Finds the release's StatefulSet. A source may have a Deployment, which the returned cluster knows.
pub(crate) async fn find_workload(
    cluster: Cluster,
    options: &Options,
) -> Result<(Cluster, StatefulSet)> {
    let (release, all) = (&options.release, cluster.list::<StatefulSet>().await?);
    let missing = match choose_stateful_set(all, release, cluster.namespace()) {
        Err(missing @ Error::NoRelease(_)) => missing,
        found => return Ok((cluster, found?)),
    };
    for name in ["", "-openbao", "-vault"].map(|end| format!("{release}{end}")) {
        // Few runs need the right to read Deployments.
        let found = cluster.find::<Deployment>(&name).await.ok().flatten();
        let Some(deployment) = found.filter(runs_server) else {
            continue;
        };
        if !options.is_source {
            bail!(
                "the Deployment {name} runs the server, and a member of Raft needs a StatefulSet. Install OpenBao's chart beside \
                 it as another release, and do not initialise that. Then `baoctl migrate-vault --vault {name} --release NEW \
                 --take-services` moves the data and the clients there"
            );
        }
        let cluster = cluster.with_deployment(&deployment)?;
        let set = cluster.workload(&name).await?;
        return Ok((cluster, set));
    }
    Err(missing)
}

/// True if its first container, or that with a server's name, runs `server`.
fn runs_server(deployment: &Deployment) -> bool {
    let server = deployment
        .spec
        .iter()
        .filter_map(|it| server_in(&it.template));
    server
        .flat_map(|it| it.command.iter().chain(&it.args).flatten())
        .flat_map(|it| it.split_whitespace())
        .any(|it| it == "server")
}

/// Chooses the release's StatefulSet by its labels, or by the chart's usual names.
fn choose_stateful_set(
    all: Vec<StatefulSet>,
    release: &str,
    namespace: &str,
) -> Result<StatefulSet> {
    let name = StatefulSet::name_any;
    let names = |sets: &[StatefulSet]| sets.iter().map(name).collect::<Vec<_>>().join(", ");
    let release_of = |set: &StatefulSet| match set.labels().get("app.kubernetes.io/instance") {
        Some(release) if *release != name(set) => format!("{} of --release {release}", name(set)),
        _ => name(set),
    };
    let existing = all.iter().map(release_of).collect::<Vec<_>>().join(", ");
    let (labelled, others): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|set| is_server_set(set, release));
    if labelled.len() > 1 {
        bail!(
            "release {release} has more than one StatefulSet of servers in namespace {namespace}: {}",
            names(&labelled)
        );
    }
    let usual = [release.to_owned(), format!("{release}-openbao")];
    let others = others.into_iter().filter(|set| usual.contains(&name(set)));
    labelled.into_iter().chain(others).next().ok_or_else(|| {
        let found = if existing.is_empty() {
            "it has none".to_owned()
        } else {
            format!("it has: {existing}")
        };
        Error::NoRelease(format!(
            "no StatefulSet of release {release} in namespace {namespace} ({found}); name them with --namespace and --release"
        ))
    })
}

pub(super) fn is_server_set(set: &StatefulSet, release: &str) -> bool {
    let spec = set.spec.as_ref();
    let labels = spec
        .and_then(|spec| spec.selector.match_labels.as_ref())
        .into_iter()
        .chain(spec.and_then(|spec| spec.template.metadata.as_ref()?.labels.as_ref()))
        .chain(set.metadata.labels.as_ref());
    let (mut of_release, mut server) = (false, false);
    for (key, value) in labels.flatten() {
        of_release |= key == "app.kubernetes.io/instance" && value == release;
        server |= (key == "component" || key == "app.kubernetes.io/component") && value == "server";
    }
    of_release && server
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(name: &str, instance: &str) -> StatefulSet {
        serde_json::from_value(serde_json::json!({
            "metadata": {"name": name},
            "spec": {"serviceName": "x", "template": {}, "selector": {"matchLabels": {
                "app.kubernetes.io/instance": instance, "component": "server"}}}
        }))
        .unwrap()
    }

    #[test]
    fn finds_release_by_labels_or_name() {
        let chosen =
            choose_stateful_set(vec![set("a", "one"), set("b", "two")], "two", "ns").unwrap();
        assert_eq!(chosen.metadata.name.as_deref(), Some("b"));
        let chosen = choose_stateful_set(vec![set("x-openbao", "")], "x", "ns").unwrap();
        assert_eq!(chosen.metadata.name.as_deref(), Some("x-openbao"));
        let error = choose_stateful_set(vec![set("a", "one")], "two", "ns")
            .unwrap_err()
            .to_string();
        assert!(error.contains("it has: a"), "{error}");
        assert!(choose_stateful_set(vec![set("a", "one"), set("b", "one")], "one", "ns").is_err());
    }
}
