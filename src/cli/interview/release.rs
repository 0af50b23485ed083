//! Asks for a release of the chosen context. No other context is called.

use super::{input, select};
use crate::cli::command_line::add_answer;
use crate::cli::target::{DEFAULT_RELEASE, TargetArgs, cluster_error};
use crate::session::{Exit, Result};
use baoctl_core::model::quote;
use baoctl_kubernetes::{Cluster, ListedRelease, list_releases};

const FLAGS: &str = "--namespace NAME --release NAME";

/// Lists the releases of a context, and adds the chosen one to the command line.
pub(super) async fn ask_release(flags: &TargetArgs, context: &str) -> Result<()> {
    let kubectl = format!("kubectl --context {}", quote(context));
    let failed = |error| cluster_error(&error, vec![format!("{kubectl} get namespaces")]);
    let cluster = Cluster::connect(flags.kubeconfig.as_deref(), Some(context), "default").await;
    let cluster = cluster.map_err(failed)?;
    let mut namespace = flags.namespace.clone();
    let mut listed = list_releases(&cluster, namespace.as_deref()).await;
    if namespace.is_none() && listed.as_ref().is_err_and(|it| it.status() == Some(403)) {
        let label = "You may not list all namespaces. That of the release";
        let typed = namespace.insert(input(label, FLAGS).await?);
        listed = list_releases(&cluster, Some(typed)).await;
    }
    let mut releases = listed.map_err(failed)?;
    releases.retain(|it| flags.release.as_ref().is_none_or(|name| *name == it.name));
    if releases.is_empty() {
        let (place, scope) = match &namespace {
            Some(name) => (format!("namespace {name}"), format!("-n {}", quote(name))),
            None => (format!("context {context}"), "--all-namespaces".to_owned()),
        };
        let named = flags
            .release
            .as_ref()
            .map_or_else(String::new, |it| format!(" named {it}"));
        let why = format!("{place} has no release of OpenBao{named}; nothing was changed");
        return Exit::Usage.refuse(why, format!("{kubectl} get statefulsets {scope}"));
    }
    releases.sort_by_key(|it| it.storage.as_deref() == Some("raft"));
    let name = |it: &ListedRelease| format!("{}/{}", it.namespace, it.name);
    let width = releases.iter().map(|it| name(it).len()).max().unwrap_or(0);
    let choices = releases
        .iter()
        .map(|it| (it, format!("{:<width$}  {}", name(it), describe(it))));
    let chosen = select("Which release?", choices.collect(), FLAGS).await?;
    name_release(flags, &chosen.namespace, &chosen.name);
    Ok(())
}

/// Adds namespace and release to the command line, where it lacks them.
pub(super) fn name_release(flags: &TargetArgs, namespace: &str, release: &str) {
    if flags.namespace.is_none() {
        add_answer(["--namespace", namespace]);
    }
    if flags.release.is_none() && release != DEFAULT_RELEASE {
        add_answer(["--release", release]);
    }
}

fn describe(release: &ListedRelease) -> String {
    let version = release
        .version
        .as_deref()
        .unwrap_or("of an unknown version");
    let storage = release.storage.as_deref().unwrap_or("unknown");
    format!("{} {version}, {storage} storage", release.product)
}
