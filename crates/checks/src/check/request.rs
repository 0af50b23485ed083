//! Checks of a cluster on Raft that restarts, or gets another version, another seal or other keys.

mod version;

use itertools::Itertools;
use secrecy::SecretString;
use serde_json::Value;

use super::cluster::{check_voters, read_data};
use super::keys::{SHARES, check_threshold, check_token, check_unseal_secret};
use super::risks::KEYS_OUT;
use super::seal::check_plugin_at;
use super::{Findings, describe_source, reachable};
use crate::context::token::Needed;
use crate::context::{
    CheckedCluster, Context, KeyRequest, Keys, Namespaces, Request, Result, Source,
    UNSEAL_NAMESPACE, name_all,
};
use baoctl_bao::{Node, SealStatus, rotation_path};
use baoctl_core::files::{explain_tracked, is_volatile};
use baoctl_core::model::{StorageKind, counted, parse_version};
use baoctl_platform::config::SHAMIR;
use baoctl_platform::{NewSeal, Release, SealStage};

const UPGRADE_FIRST: &str = "upgrade to 2.4 or later first: `baoctl upgrade --to VERSION`";
const TO_ROLL: [Needed; 1] = [("sys/step-down", &["update", "sudo"])];
const TO_ROTATE: [[Needed; 3]; 2] = [
    [
        ("sys/rotate/root/init", &["read", "update", "delete"]),
        ("sys/rotate/root/update", &["update"]),
        ("sys/rotate/root/verify", &["update", "delete"]),
    ],
    [
        ("sys/rotate/recovery/init", &["read", "update", "delete"]),
        ("sys/rotate/recovery/update", &["update"]),
        ("sys/rotate/recovery/verify", &["update", "delete"]),
    ],
];

/// The cluster, as one of its members shows it: the leader, unless that is on another machine.
struct Cluster<'a> {
    ctx: &'a Context,
    node: &'a dyn Node,
    status: &'a SealStatus,
    token: &'a SecretString,
    release: &'a Release,
    voters: usize,
    leads: bool,
    /// The number of child namespaces in its data.
    children: u64,
}

impl Cluster<'_> {
    /// Reads a path of the API; null if it has nothing.
    async fn read(&self, path: &str) -> Result<Value> {
        Ok(self.node.read(self.token, path).await?.unwrap_or_default())
    }

    async fn check_new_keys(&self, keys: &KeyRequest, findings: &mut Findings) -> Result<()> {
        let (id, status) = ("server-rotation", self.status);
        if parse_version(&status.version) < vec![2, 4] {
            let why = format!("OpenBao {} has no `sys/rotate/root/init`", status.version);
            findings.fail(id, why, UPGRADE_FIRST);
            return Ok(());
        }
        if !self.leads {
            let leader = self.node.leader().await?.leader_address;
            let why = format!("only the leader rotates keys, and that is {leader}");
            findings.fail(id, why, "run this command on its machine");
            return Ok(());
        }
        let out = keys.out.display();
        let path = rotation_path(status.recovery_seal, "init");
        if self.read(&path).await?["data"]["started"] == Value::Bool(true) {
            let hint = format!("finish it, or cancel it: `bao delete {path}`");
            findings.fail(id, "another rotation is in progress", hint);
        } else if keys.out.symlink_metadata().is_ok() {
            let why = format!("{out} exists, and may hold keys");
            findings.fail(id, why, "name a new one with --out");
        } else if let Some(why) = explain_tracked(&keys.out).filter(|_| keys.holders.is_empty()) {
            let why = format!("{out} would have the plain shares, and {why}");
            findings.fail(id, why, "name a file outside it with --out");
        } else {
            let (t, n) = (keys.threshold, keys.shares);
            let message = format!("from {} of {} shares to {t} of {n}", status.t, status.n);
            findings.pass(id, message);
        }
        // Encrypted shares count only once their holders have them.
        if keys.holders.is_empty() && keys.out.parent().is_some_and(is_volatile) {
            let why = format!("a reboot removes {out}, the file of the new shares");
            findings.warn(KEYS_OUT, why, "keep that file in a place that lasts");
        }
        Ok(())
    }
}

/// Runs the checks.
pub(super) async fn check(
    ctx: &Context,
    findings: &mut Findings,
) -> Result<Option<(Source, CheckedCluster)>> {
    let (request, release) = (ctx.request()?, ctx.platform.release().await?);
    if !super::release::check_is_on_raft(&release, findings) {
        return Ok(None);
    }
    let (settings, change) = (ctx.platform.settings(), request.change_at(SealStage::Done));
    let writes_key = matches!(request, Request::Seal(..) | Request::Keys(_));
    let inspected = settings.inspect_for(&change, writes_key);
    findings.extend(inspected.await?);
    let members = ctx.platform.members();
    let reached = reachable::check_cluster(ctx, &members, findings).await?;
    let Some((member, leads, status)) = reached else {
        return Ok(None);
    };
    let node = ctx.node(&member)?;
    let (node, status) = (node.as_ref(), &status);
    let keys = ctx.find_source_keys().await?;
    let threshold = check_shares(ctx, &keys, status, leads, findings).await?;
    let needed: &[Needed] = match request {
        Request::Keys(_) => &TO_ROTATE[usize::from(status.recovery_seal)],
        Request::Version(_) | Request::Seal(..) | Request::Restart => &TO_ROLL,
    };
    if !check_token(ctx, findings, node, &keys, needed).await? {
        return Ok(None);
    }
    let voters = check_voters(ctx, findings, node, &keys.token, &members, release.replicas).await?;
    let (token, release) = (&keys.token, &release);
    let data = read_data(ctx, node, token, findings).await?;
    let cluster = Cluster {
        ctx,
        node,
        status,
        token,
        release,
        voters,
        leads,
        children: data.namespaces,
    };
    if let (Request::Version(new), 2..) = (request, voters) {
        super::reads::check_upgrade(ctx, [&status.version, new], findings).await?;
    }
    match request {
        Request::Version(version) => cluster.check_version(version, findings).await?,
        Request::Seal(seal, _) => {
            check_new_seal(&cluster, seal, findings);
            check_namespaces(&cluster, findings).await?;
        }
        Request::Keys(keys) => cluster.check_new_keys(keys, findings).await?,
        Request::Restart => {
            cluster.check_same_version(findings).await?;
            check_namespaces(&cluster, findings).await?;
        }
    }
    let before = settings.name_settings().await?;
    if matches!(request, Request::Version(_) | Request::Seal(..)) {
        check_change(ctx, &before, findings).await?;
    }
    Box::pin(super::next_start::check(ctx, node, &keys, findings)).await?;
    let source = Source {
        threshold,
        ..describe_source(status, StorageKind::Raft, data)
    };
    let seal = match release.find_stanza("seal") {
        _ if !status.recovery_seal => SHAMIR,
        configured => configured.unwrap_or(&status.kind),
    };
    let checked = CheckedCluster {
        request: request.clone(),
        settings: before,
        seal: seal.to_owned(),
        voters,
    };
    Ok(Some((source, checked)))
}

/// Checks the shares, and returns how many are needed. An upgrade or a restart needs no recovery keys.
async fn check_shares(
    ctx: &Context,
    keys: &Keys,
    status: &SealStatus,
    leads: bool,
    findings: &mut Findings,
) -> Result<u32> {
    let (id, given, needed) = (SHARES, keys.count_distinct_shares(), status.t);
    let kind = if status.recovery_seal {
        "recovery"
    } else {
        "unseal"
    };
    if status.recovery_seal
        && matches!(
            ctx.inputs.request,
            Some(Request::Version(_) | Request::Restart)
        )
    {
        findings.pass(id, "no recovery key is needed");
    } else if !leads && given > 0 {
        // A standby shows the numbers that it started with, also after a rotation.
        let message = format!(
            "{}, which the trial tests",
            counted(given, &format!("{kind} share"))
        );
        findings.pass(id, message);
        return Ok(needed.min(u32::try_from(given).unwrap_or(needed)));
    } else if needed == 0 {
        let hint = "make the first ones yourself, because no verification protects them: `bao operator rotate-keys \
                    -target=recovery -init`";
        findings.fail(id, "the cluster has no recovery keys", hint);
    } else if check_threshold(findings, keys, kind, needed) {
        check_unseal_secret(ctx, keys, findings).await?;
    }
    if matches!(&ctx.inputs.request, Some(Request::Seal(seal, _)) if !seal.stanza.is_empty())
        && !ctx.includes_hook_shares(&ctx.find_kept_shares()).await?
    {
        let why =
            "the unseal Secret keeps its share, because no keys file has shown that you hold it";
        let hint = "save the share to a file, and give that with --keys-file";
        findings.warn("keys-unseal-secret", why, hint);
    }
    Ok(needed)
}

/// Warns of namespaces with a seal of their own. The consent repeats each warning.
async fn check_namespaces(cluster: &Cluster<'_>, findings: &mut Findings) -> Result<Namespaces> {
    let id = "server-namespaces";
    let found = Namespaces::read(cluster.node, cluster.token, cluster.children).await?;
    let mut warnings = found.describe_own_seals();
    warnings.extend(name_all("namespaces that are sealed", &found.sealed));
    if warnings.is_empty() {
        findings.pass(id, "no namespace has a seal of its own");
    }
    for warning in warnings {
        let hint = format!("{UNSEAL_NAMESPACE}. `baoctl docs policy` has the rights to see them");
        findings.warn(id, warning, hint);
    }
    Ok(found)
}

/// True if `type` of `sys/seal-status` is the seal. Up to 2.3 it is that of the recovery keys.
fn names_its_seal(version: &str) -> bool {
    parse_version(version) >= vec![2, 4]
}

fn check_new_seal(cluster: &Cluster<'_>, seal: &NewSeal, findings: &mut Findings) {
    let (id, new, status) = ("server-new-seal", &seal.kind, cluster.status);
    let now = cluster.release.find_stanza("seal").unwrap_or(SHAMIR);
    if !names_its_seal(&status.version) {
        let why = format!("OpenBao {} does not say which seal it has", status.version);
        findings.fail(id, why, UPGRADE_FIRST);
    } else if status.recovery_seal && now == SHAMIR {
        let kind = &status.kind;
        let why = format!("the `{kind}` seal is in no stanza that baoctl can disable");
        let hint = "write it as a `seal` stanza in the file that has the storage, and restart";
        findings.fail(id, why, hint);
    } else if now == new {
        let hint = "OpenBao migrates between different types only. For another key of this type, go by way of `--seal shamir`";
        findings.fail(id, format!("the seal is `{now}` already"), hint);
    } else if status.version != cluster.release.version {
        let (runs, next) = (&status.version, &cluster.release.version);
        let why = format!("OpenBao {runs} runs, and a restart would start {next}");
        let hint = format!("finish that first: `baoctl upgrade --to {next}`");
        findings.fail(id, why, hint);
    } else if new == SHAMIR {
        let hint = "the run adds no hook: unseal each member yourself whenever it starts";
        let why = format!("from `{now}` to unseal shares, which are today's recovery keys");
        findings.warn(id, why, hint);
    } else {
        findings.pass(id, format!("from `{now}` to `{new}`"));
    }
    check_plugin_at(cluster.release, new, &status.version, findings);
}

/// Previews each change of the release.
async fn check_change(ctx: &Context, before: &str, findings: &mut Findings) -> Result<()> {
    let (id, request) = ("release-change", ctx.request()?);
    let stages = [SealStage::Forward, SealStage::Done];
    let changes = stages.map(|it| ctx.name_image(&request.change_at(it)));
    for change in changes.into_iter().dedup() {
        let previewed = match ctx
            .platform
            .settings()
            .preview_change(before, &change)
            .await
        {
            Err(error) if error.is_transient() => return Err(error.into()),
            previewed => previewed,
        };
        let hint = "correct that, then repeat the command";
        if findings.accept(id, previewed, hint).is_none() {
            return Ok(());
        }
    }
    findings.pass(id, "the change passes as a dry run");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seal_migration_needs_a_server_that_names_its_seal() {
        assert!(!names_its_seal("2.3.2") && !names_its_seal("2.0.0"));
        assert!(names_its_seal("2.4.0") && names_its_seal("2.10.1"));
    }
}
