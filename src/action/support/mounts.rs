//! Asks each mount whether it answers, and each namespace whether it is sealed, around restarts.

use std::collections::BTreeMap;

use super::rolling::find_leader_or_first;
use crate::action::prelude::*;
use crate::bao;

/// The cure of a mount that does not answer.
pub const START_PLUGIN: &str = "the member's log says why. Install the plugin on each member, register it with the \
    mount's `plugin_version` (`bao plugin register`, `bao auth tune` or `bao secrets tune`), then run `bao plugin \
    reload -scope=global -mounts=PATH` in its namespace";

/// The answers of all mounts and auth methods.
#[derive(Default)]
pub struct Answers {
    /// The number of those that answer.
    pub count: usize,
    /// The members on which a mount does not answer, by its route.
    pub silent: BTreeMap<String, Vec<String>>,
    /// The calls that were refused, so that some mounts are not known to answer.
    pub unasked: Vec<String>,
}

/// Reads the namespaces from the leader, or from this machine's member.
async fn read_seals(ctx: &Context) -> Result<(Namespaces, String, SecretString)> {
    let member = find_leader_or_first(ctx).await?;
    let token = Keys::of_source(ctx).await?.token;
    let children = ctx.fact::<Source>()?.namespaces;
    let found = Namespaces::read(ctx.node(&member)?.as_ref(), &token, children).await?;
    Ok((found, member, token))
}

/// Asks each mount on each member that runs this version. Returns `None` if none does.
pub async fn ask_mounts(ctx: &Context, version: &str) -> Result<Option<Answers>> {
    let mut nodes = Vec::new();
    for member in ctx.running().await? {
        let node = ctx.node(&member)?;
        let status = node.seal_status().await;
        if status.is_ok_and(|it| !it.sealed && it.version == version) {
            nodes.push(node);
        }
    }
    if nodes.is_empty() {
        return Ok(None);
    }
    let (mut namespaces, member, token) = read_seals(ctx).await?;
    let mounts = namespaces
        .read_mounts(ctx.node(&member)?.as_ref(), &token)
        .await?;
    let mut answers = Answers {
        unasked: namespaces.unread,
        ..Answers::default()
    };
    // Child namespaces share these backends with the root.
    let own = mounts.iter().filter(|it| !it.kind.starts_with("ns_"));
    for route in own.map(MountedPlugin::route) {
        let (mut silent, mut refused) = (Vec::new(), Vec::new());
        for node in &nodes {
            let mut answer = node.ask_mount(&token, &route).await;
            // A standby may be setting up a new mount.
            if answer.as_ref().is_err_and(is_silence) {
                tokio::time::sleep(Duration::from_millis(500)).await;
                answer = node.ask_mount(&token, &route).await;
            }
            match answer {
                Err(error) if is_silence(&error) => silent.push(node.name().to_owned()),
                Err(error) if error.is_transient() => return Err(error.into()),
                // A plugin without a help text says so itself.
                Err(error) if !error.to_string().contains("unsupported") => {
                    refused.push(error.to_string());
                }
                _ => {}
            }
        }
        if !silent.is_empty() {
            answers.silent.insert(route, silent);
        } else if refused.len() == nodes.len() {
            answers.unasked.extend(refused.pop());
        } else {
            answers.count += 1;
        }
    }
    Ok(Some(answers))
}

/// True if a mount has no plugin, or one that fails or hangs.
fn is_silence(error: &bao::Error) -> bool {
    matches!(error, bao::Error::Timeout { .. })
        || error.status() == Some(500) && !error.is_transient()
        || error.to_string().contains("backend is nil")
}

/// Says which namespaces a rollback may seal. Other runs than those with a request have none.
pub(crate) async fn describe_own_seals(ctx: &Context) -> Vec<String> {
    if !matches!(ctx.request, Some(Request::Version(_) | Request::Seal(..))) {
        return Vec::new();
    }
    if let Ok((found, ..)) = read_seals(ctx).await {
        return found.describe_own_seals();
    }
    // Clients may be waiting: the checks knew them before the run.
    let checks = ctx.find::<Checks>().into_iter().flat_map(|it| it.0);
    let warned = checks.filter(|it| it.id == "server-namespaces" && !it.hint.is_empty());
    warned.map(|it| it.message).collect()
}

/// Returns a manual step if namespaces are sealed, or may be. It never fails a run or a rollback.
pub async fn name_sealed_namespaces(ctx: &Context) -> Option<String> {
    let (sealed, unknown) = match read_seals(ctx).await {
        Ok((found, ..)) => (found.sealed, found.unread),
        Err(_) if ctx.find::<Source>()?.namespaces == 0 => return None,
        Err(error) => (Vec::new(), vec![error.to_string()]),
    };
    let sealed = name_all("to do: sealed namespaces answer 503", &sealed);
    let sealed = sealed.map(|it| format!("{it}; {UNSEAL_NAMESPACE}"));
    let doubt = "to do: find out if namespaces are sealed, which baoctl cannot ask";
    let steps = sealed.into_iter().chain(name_all(doubt, &unknown));
    steps.reduce(|one, other| format!("{one}; {other}"))
}
