//! Asks each mount whether it answers, and each namespace whether it is sealed, around restarts.

use crate::action::prelude::*;

/// Reads the namespaces from the leader, or from this machine's member.
async fn read_seals(ctx: &Context) -> Result<(Namespaces, String, SecretString)> {
    let member = ctx.find_leader_or_first().await?;
    let token = ctx.find_source_keys().await?.token;
    let children = ctx.fact::<Source>()?.namespaces;
    let found = Namespaces::read(ctx.node(&member)?.as_ref(), &token, children).await?;
    Ok((found, member, token))
}

/// Asks each mount on each member that runs this version. Returns `None` if none does.
pub async fn ask_mounts(ctx: &Context, version: &str) -> Result<Option<MountAnswers>> {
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
    let (namespaces, member, token) = read_seals(ctx).await?;
    let leader = ctx.node(&member)?;
    let answers = MountAnswers::ask(namespaces, leader.as_ref(), &nodes, &token);
    answers.await.map(Some)
}

/// Says which namespaces a rollback may seal. Other runs than those with a request have none.
pub async fn describe_own_seals(ctx: &Context) -> Vec<String> {
    if !matches!(
        ctx.inputs.request,
        Some(Request::Version(_) | Request::Seal(..) | Request::Restart)
    ) {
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
pub async fn name_sealed_namespaces(ctx: &Context) -> Option<Remark> {
    let (sealed, unknown) = match read_seals(ctx).await {
        Ok((found, ..)) => (found.sealed, found.unread),
        Err(_) if ctx.find::<Source>()?.namespaces == 0 => return None,
        Err(error) => (Vec::new(), vec![error.to_string()]),
    };
    let sealed = name_all("sealed namespaces answer 503", &sealed);
    let sealed = sealed.map(|it| format!("{it}; {UNSEAL_NAMESPACE}"));
    let doubt = "find out if namespaces are sealed, which baoctl cannot ask";
    let steps = sealed.into_iter().chain(name_all(doubt, &unknown));
    Remark::join(steps.map(Remark::task))
}
