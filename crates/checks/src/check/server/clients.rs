//! Names what Raft does differently for the clients of this data, before the consent.
//!
//! Without the setting `issuer`, a token's issuer is the `api_addr` of the server that signs it, and
//! a server accepts only tokens with its own. Source: `getOIDCConfig` of the server.

use itertools::Itertools;

use super::client_entries::{ClientEntries, ClientTraits, Issuer};
use crate::check::{DEFAULT_RUNBOOK, Findings, SnapshotFile};
use crate::context::{ChildNamespaces, Context, JOIN_CLUSTER, Keys, Remedy, Result};
use baoctl_bao::Node;
use baoctl_core::event::Level;
use baoctl_core::model::{CheckStatus, Finding, Mode, StorageKind, quote};
use baoctl_platform::config::ApiAddress;
use baoctl_platform::name_some;

pub(in crate::check) const ISSUER: &str = "server-issuer";
pub(in crate::check) const COUNTED_LOGINS: &str = "server-counted-logins";
const RUNNING_ISSUER: &str = "raft-issuer";
const GUIDE: &str = "`baoctl docs clients`";
const PER_LEADER: &str = "each election changes that";
const PER_POD: &str = "each new pod has another one";

/// Checks the source of a move to Raft. `server` is the one that serves its data, if any does.
pub(in crate::check) async fn check_move(
    ctx: &Context,
    entries: &ClientEntries,
    server: Option<&dyn Node>,
    findings: &mut Findings,
) -> Result<()> {
    if ctx.children == ChildNamespaces::LeftBehind {
        return Ok(());
    }
    if ctx.has_action("operator-migrate") && entries.has_issuer_file() {
        findings.remedy = Some(Remedy::OtherRunbook(DEFAULT_RUNBOOK));
        let why = "`bao operator migrate` loses the setting `issuer` of identity tokens";
        findings.fail(ISSUER, why, "use the runbook migrate-raft, which keeps it");
    }
    let mut entries = entries.clone();
    entries.fill_from_files(ctx).await;
    let traits = entries.interpret(&find_keys(ctx).await, server).await;
    if !traits.counted_roles.is_empty() {
        let why = format!(
            "on Raft, logins with one secret id at the same time fail with 500 if its uses are counted: {}",
            name_some(&traits.counted_roles)
        );
        let hint = format!("let these clients retry, or give each its own secret id; see {GUIDE}");
        findings.warn(COUNTED_LOGINS, why, hint);
    }
    if !entries.signs_tokens() {
        return Ok(());
    }
    if let Some(server) = server
        && let Some(lost) = find_uncopied_issuers(ctx, &traits, server).await
    {
        refuse_unless_accepted(ctx, Some(lost), findings);
        return Ok(());
    }
    let before = ctx.platform.read_api_address().await?;
    let is_switched = ctx.platform.release().await?.storage == StorageKind::Raft;
    let change = match &before {
        _ if ctx.origin().is_other_release() => Some("the new release has its own"),
        ApiAddress::Shared(_) => None,
        ApiAddress::Missing => Some("the server has none, and Raft needs one"),
        ApiAddress::OfPod => Some(PER_POD),
        _ if ctx.gets_standbys() => Some(PER_LEADER),
        _ if is_switched => {
            Some("the configuration for Raft may have another one than the server had")
        }
        ApiAddress::Own(_) => None,
    };
    let found = judge_issuers(ISSUER, &traits, &before, server, change).await;
    refuse_unless_accepted(ctx, found, findings);
    Ok(())
}

/// Checks a cluster on Raft that gets further members, any of which may lead.
pub(in crate::check) async fn check_new_members(
    ctx: &Context,
    snapshot: &SnapshotFile,
    leader: &dyn Node,
    findings: &mut Findings,
) -> Result<()> {
    let entries = &snapshot.statistics.inventory.clients;
    if !entries.signs_tokens() {
        return Ok(());
    }
    let traits = entries.interpret(&find_keys(ctx).await, Some(leader)).await;
    let today = leader.leader().await?.leader_address;
    let is_shared = match ctx.platform.read_api_address().await? {
        ApiAddress::Shared(_) => true,
        ApiAddress::Own(own) => ctx.has_action(JOIN_CLUSTER) && own.as_ref() == Some(&today),
        ApiAddress::Missing | ApiAddress::OfPod => false,
    };
    let (today, change) = (
        ApiAddress::Own(Some(today)),
        (!is_shared).then_some(PER_LEADER),
    );
    let found = judge_issuers(ISSUER, &traits, &today, Some(leader), change).await;
    refuse_unless_accepted(ctx, found, findings);
    Ok(())
}

/// Warns once of a cluster on Raft whose issuer does not outlast an election or a restart.
pub(in crate::check) async fn check_cluster(
    ctx: &Context,
    snapshot: &SnapshotFile,
    (member, keys): (&dyn Node, &Keys),
    findings: &mut Findings,
) -> Result<()> {
    let entries = &snapshot.statistics.inventory.clients;
    if !entries.signs_tokens() || findings.list.iter().any(|it| it.id == RUNNING_ISSUER) {
        return Ok(());
    }
    let traits = entries.interpret(keys, Some(member)).await;
    let change = match ctx.platform.read_api_address().await? {
        ApiAddress::Shared(_) => None,
        ApiAddress::OfPod => Some(PER_POD),
        ApiAddress::Missing | ApiAddress::Own(_) => has_several_addresses(member, keys)
            .await?
            .then_some(PER_LEADER),
    };
    let today = ApiAddress::Own(Some(member.leader().await?.leader_address));
    let found = judge_issuers(RUNNING_ISSUER, &traits, &today, Some(member), change).await;
    findings.extend(Vec::from_iter(found));
    Ok(())
}

/// Finds issuers that a server has, and its data as baoctl reads it has not.
///
/// `bao operator migrate` reads `pebbledb` and external storages for baoctl, and skips their entry.
async fn find_uncopied_issuers(
    ctx: &Context,
    traits: &ClientTraits,
    server: &dyn Node,
) -> Option<Finding> {
    let (token, mut lines) = (find_keys(ctx).await.token, Vec::new());
    let is_missing = |it: &&Issuer| it.is_used && it.is_set == Some(false);
    let missing = traits.issuers.iter().filter(is_missing);
    for issuer in missing.collect_vec() {
        let Some(engine) = issuer.path.strip_suffix("/config") else {
            continue;
        };
        let set = if let Ok(Some(config)) = server.read(&token, &issuer.path).await {
            config["data"]["issuer"].as_str().map(str::to_owned)
        } else {
            // Without that right, an issuer shows if it is not that of the provider beside it.
            let provider = format!("{engine}/provider/default");
            let bare = traits
                .issuers
                .iter()
                .find(|it| it.path == provider && it.is_set == Some(false));
            let Some(bare) = bare else { continue };
            let own = ask_address(Some(server), bare).await;
            ask_address(Some(server), issuer)
                .await
                .filter(|it| own.is_some_and(|own| own != *it))
        };
        lines.extend(
            set.filter(|it| !it.is_empty())
                .map(|it| format_line(&issuer.path, &it)),
        );
    }
    let why = "the copy of this storage lacks the setting `issuer` of identity tokens, which `bao operator migrate` skips";
    let hint = format!("write it again right after the run: {}", lines.join(", "));
    (!lines.is_empty()).then(|| Finding::warn(ISSUER, why, hint))
}

fn format_line(path: &str, address: &str) -> String {
    format!("`bao write {} issuer={}`", quote(path), quote(address))
}

/// Adds the finding on the issuer as a risk, also for local servers. A rehearsal has no clients.
fn refuse_unless_accepted(ctx: &Context, found: Option<Finding>, findings: &mut Findings) {
    let is_rehearsal = ctx
        .state
        .header()
        .is_some_and(|it| it.mode == Mode::Rehearsal);
    if !is_rehearsal && ctx.inputs.accepted.iter().all(|it| it != ISSUER) {
        findings.open_risks.push(ISSUER);
    }
    // The output only counts the checks that pass.
    if let Some(kept) = found.as_ref().filter(|it| it.status == CheckStatus::Pass) {
        ctx.note(Level::Info, &kept.message);
    }
    findings.extend(Vec::from_iter(found));
}

/// True unless the cluster has one member, or shows that all have the same `api_addr`.
async fn has_several_addresses(member: &dyn Node, keys: &Keys) -> Result<bool> {
    let peers = member.raft_configuration(&keys.token).await?.servers.len();
    let status = member.read(&keys.token, "sys/ha-status").await;
    let status = status.ok().flatten().unwrap_or_default();
    let nodes = status["data"]["nodes"].as_array().into_iter().flatten();
    let addresses = nodes.map(|it| it["api_address"].as_str()).collect_vec();
    Ok(peers > 1 && !(addresses.len() == peers && addresses.iter().all_equal()))
}

async fn find_keys(ctx: &Context) -> Keys {
    let keys = ctx.find_source_keys().await;
    keys.unwrap_or_else(|_| Keys::of_shares(Vec::new()))
}

/// Returns the address in the tokens that an issuer signs today.
async fn ask_address(server: Option<&dyn Node>, issuer: &Issuer) -> Option<String> {
    let document = server?.read(&"".into(), &issuer.discovery).await.ok()??;
    Some(
        document["issuer"]
            .as_str()?
            .split_once("/v1/")?
            .0
            .to_owned(),
    )
}

/// Judges the issuers in use. `change` says why the server's address does not stay, if it does not.
async fn judge_issuers(
    id: &str,
    traits: &ClientTraits,
    configured: &ApiAddress,
    server: Option<&dyn Node>,
    change: Option<&str>,
) -> Option<Finding> {
    let used = traits.issuers.iter().filter(|it| it.is_used).collect_vec();
    used.first()?;
    let mut today = configured.to_known().map(str::to_owned);
    if let Some(bare) = traits.issuers.iter().find(|it| it.is_set == Some(false)) {
        today = ask_address(server, bare).await.or(today);
    }
    let (mut unset, mut has_doubt) = (Vec::new(), false);
    for issuer in used {
        if issuer.is_set.is_none() {
            let address = ask_address(server, issuer).await;
            if address.is_some() && today.is_some() && address != today {
                continue;
            }
            has_doubt = true;
        }
        unset.extend((issuer.is_set != Some(true)).then_some(issuer.path.as_str()));
    }
    let today = today.filter(|it| !it.is_empty());
    let named = today.as_ref().map_or_default(|it| format!(", {it}"));
    if unset.is_empty() {
        return Some(Finding::pass(
            id,
            "identity tokens have an issuer of their own",
        ));
    }
    let Some(change) = change else {
        let found = format!("identity tokens keep their issuer: the server's `api_addr`{named}");
        return Some(Finding::pass(id, found));
    };
    let why = format!(
        "identity tokens have the server's `api_addr` as their issuer{named}, and {change}: earlier tokens become invalid"
    );
    let address = today.as_deref().unwrap_or("https://HOST:8200");
    let set = |path: &&str| format_line(path, address);
    let effect = match today {
        Some(_) => "which keeps today's",
        None => "and let clients get new tokens",
    };
    let doubt = if has_doubt {
        " Only the seal opens a provider, so baoctl cannot see that you have done so."
    } else {
        ""
    };
    let hint = format!(
        "set the issuer on the running server, {effect}: {}.{doubt} See {GUIDE}",
        unset.iter().map(set).join(", ")
    );
    Some(Finding::warn(id, why, hint))
}
