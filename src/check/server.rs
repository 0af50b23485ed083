//! Checks of the running source: version, seal, keys, audit devices and the way to it.

pub(super) mod audit;

use std::time::Duration;

use indicatif::{HumanBytes, HumanDuration};
use secrecy::SecretString;

use self::audit::check_audit;
use super::engines::check_engines;
use super::{Findings, other_cluster, stopped_server};
use crate::bao::{self, Node, SealStatus, TokenDetails};
use crate::context::{
    Configuration, Context, Error, Keys, OtherCluster, Result, SourceServer, observe_source_server,
    read_tables, token,
};
use crate::model::StorageKind;

/// Returns the server's status if its keys can be used. One that is sealed has to be moved as it is.
///
/// If another cluster has taken its place, its data directory answers.
pub(super) async fn check(
    ctx: &Context,
    other: Option<OtherCluster>,
    findings: &mut Findings,
) -> Result<Option<SealStatus>> {
    let first = ctx.first()?;
    if other.is_some() {
        return other_cluster::check(ctx, findings).await;
    }
    let status = match observe_source_server(ctx).await {
        Ok(SourceServer::Serving(status)) => status,
        Ok(server) => return stopped_server::check(ctx, &server, findings).await,
        Err(error) => {
            let log = ctx.platform.log_tail(&first, 3).await.unwrap_or_default();
            let (why, log) = (error.to_string(), log.join(" | "));
            let hint = if why.contains("_CLIENT_") {
                "then repeat the command".to_owned()
            } else if ["CertificateRequired", "BadCertificate", "UnknownCA"]
                .iter()
                .any(|it| why.contains(it))
            {
                bao::CLIENT_CERTIFICATE_HINT.to_owned()
            } else {
                format!("start {first} and unseal it. The end of its log: {log}")
            };
            findings.fail("server-reachable", why, hint);
            return Ok(None);
        }
    };
    findings.pass(
        "server-reachable",
        format!("{first}, OpenBao {}", status.version),
    );
    check_seal(ctx, findings, &status).await?;
    findings.pass("server-unsealed", format!("{first} is unsealed"));
    check_version(ctx, findings, &status).await?;
    if ctx.lacks_token().await? {
        findings.warn(
            "keys-token",
            "there is no token. The run compares each entry before the new server starts, but not the mounts, the voters and \
             their entries afterwards. It stops the source instead of sealing it, which may take longer",
            "set BAO_TOKEN, or run `bao login`: `baoctl docs keys` says which rights the token needs",
        );
        return Ok(Some(status));
    }
    let Some(configuration) = check_keys(ctx, findings, &first, status.t, &[]).await? else {
        return Ok(None);
    };
    check_audit(ctx, &status, &configuration.audit, findings).await?;
    let configured = ctx.platform.release().await?.version;
    check_engines(findings, &configured, &configuration);
    Ok(Some(status))
}

/// Checks that the configured version runs.
pub(super) async fn check_version(
    ctx: &Context,
    findings: &mut Findings,
    status: &SealStatus,
) -> Result<()> {
    let release = ctx.platform.release().await?;
    let configured = &release.version;
    if status.version == *configured {
        findings.pass(
            "server-version",
            format!("runs the configured version {configured}"),
        );
    } else {
        findings.fail(
            "server-version",
            format!("runs {}, but {configured} is configured", status.version),
            release.describe_version_change(&status.version),
        );
    }
    Ok(())
}

pub(super) async fn check_seal(
    ctx: &Context,
    findings: &mut Findings,
    status: &SealStatus,
) -> Result<()> {
    let storage = format!("uses {} storage", status.storage_type);
    let sources = [StorageKind::File, StorageKind::Pebbledb];
    if sources
        .iter()
        .any(|kind| status.storage_type == kind.name())
    {
        findings.pass("server-storage", storage);
    } else {
        findings.fail(
            "server-storage",
            storage,
            "baoctl migrates from `file` and `pebbledb` storage only",
        );
    }
    if status.version.starts_with("2.5.0") {
        findings.fail(
            "server-supported",
            "OpenBao 2.5.0 cannot migrate: its Raft store is read-only until a server opens it (`cannot write to readonly storage`)",
            "upgrade to 2.5.1 or later first",
        );
    }
    super::seal::check(ctx, status, findings).await
}

/// Returns the server's mounts and audit devices, if the keys and the token are good for a run.
pub(super) async fn check_keys(
    ctx: &Context,
    findings: &mut Findings,
    member: &str,
    threshold: u32,
    more: &[token::Needed],
) -> Result<Option<Configuration>> {
    let node = ctx.node(member)?;
    let Some(keys) = check_shares(ctx, findings, threshold).await? else {
        return Ok(None);
    };
    check_unseal_secret(ctx, &keys, findings).await?;
    if !keys.has_token() {
        let [why, next] = NO_TOKEN;
        let next = ctx
            .auto_seal()
            .map_or(next, |_| "set BAO_TOKEN, or run `bao login`");
        findings.fail("keys-token", why, next);
        return Ok(None);
    }
    if !check_token(findings, node.as_ref(), &keys.token, more).await? {
        return Ok(None);
    }
    Ok(Some(read_tables(node.as_ref(), &keys.token).await?))
}

/// The finding if there are only shares, and the next step.
pub(super) const NO_TOKEN: [&str; 2] = [
    "there is no token",
    "set BAO_TOKEN, or run `bao login`, or put it beside the shares. If no token is left, the shares make one with `bao operator generate-root`: see `baoctl docs keys`",
];
/// The next step if the token is not valid.
pub(super) const OTHER_TOKEN: &str = "set a valid token in BAO_TOKEN, or put it beside the shares in place of this one. \
    `baoctl docs keys` says which rights it needs, and how to get one if none is left";
pub(super) const AUDIT_HINT: &str = "make each audit stanza equal to its device in every option, or the restored server restarts forever";

/// Returns the old keys, if there are any; too few shares fail, but are returned.
pub(super) async fn check_shares(
    ctx: &Context,
    findings: &mut Findings,
    threshold: u32,
) -> Result<Option<Keys>> {
    let keys = match Keys::find_old(ctx).await {
        Ok(keys) => keys,
        Err(Error::Refused { why }) => {
            findings.fail("keys-shares", why, "name a file with --keys-file");
            return Ok(None);
        }
        Err(error) => return Err(error),
    };
    if ctx.auto_seal().is_some() {
        findings.pass("keys-shares", "no recovery key is needed");
        return Ok(Some(keys));
    }
    let shares = keys.count_distinct_shares();
    let distinct = if shares == keys.shares.len() {
        ""
    } else {
        " different"
    };
    if let Some(why) = keys.find_bad_share(threshold) {
        findings.fail(
            "keys-shares",
            why,
            "the shares are numbered in the order of your input",
        );
    } else if shares >= threshold as usize {
        findings.pass(
            "keys-shares",
            format!("{shares}{distinct} unseal share(s), {threshold} needed"),
        );
    } else {
        findings.fail(
            "keys-shares",
            format!("{shares}{distinct} unseal share(s), but {threshold} are needed"),
            "collect the shares of the other key holders",
        );
    }
    Ok(Some(keys))
}

/// Checks that the hook of the release can unseal the servers after the run.
pub(super) async fn check_unseal_secret(
    ctx: &Context,
    keys: &Keys,
    findings: &mut Findings,
) -> Result<()> {
    if !keys.match_unseal_secret(ctx).await? {
        let [why, next] = Keys::MISMATCH;
        findings.fail("keys-unseal-secret", why, next);
    }
    Ok(())
}

/// Returns true if the token is valid long enough and may make each call.
pub(super) async fn check_token(
    findings: &mut Findings,
    node: &dyn Node,
    token: &SecretString,
    more: &[token::Needed],
) -> Result<bool> {
    let is_refusal = |error: &bao::Error| matches!(error.status(), Some(400..500));
    let details = match node.lookup_self(token).await {
        Ok(details) => details,
        Err(error) if is_refusal(&error) => {
            findings.fail(
                "keys-token",
                format!("the server refuses the token: {error}"),
                OTHER_TOKEN,
            );
            return Ok(false);
        }
        Err(error) => return Err(error.into()),
    };
    let obstacle = token::check_lifetime(&details, token::FOR_A_RUN);
    let lasts = obstacle.is_none();
    match obstacle {
        Some((why, next)) => findings.fail("keys-token", why, next),
        None => findings.pass("keys-token", describe_token(&details)),
    }
    if !details.orphan {
        findings.warn(
            "keys-token-parent",
            "the token is revoked together with its parent token",
            "make it with `bao token create -orphan`, unless you know that the parent lives long enough",
        );
    }
    let denied = match token::find_denied_calls(node, token, more).await {
        Ok(denied) => denied,
        Err(Error::Node(error)) if is_refusal(&error) => {
            vec![format!(
                "unknown, because the token cannot read them: {error}"
            )]
        }
        Err(error) => return Err(error),
    };
    if denied.is_empty() {
        findings.pass(
            "keys-token-policy",
            "the token has every capability that a run needs",
        );
    } else {
        findings.fail(
            "keys-token-policy",
            format!("missing capabilities: {}", denied.join("; ")),
            "give it this policy: `baoctl docs policy | bao policy write baoctl -`",
        );
    }
    Ok(lasts && denied.is_empty())
}

fn describe_token(token: &TokenDetails) -> String {
    let lifetime = token.time_left().map_or_else(
        || "does not expire".to_owned(),
        |left| {
            let minutes = left.as_secs() / 60;
            format!("expires in {} h {} min", minutes / 60, minutes % 60)
        },
    );
    let policies = if token.policies.is_empty() {
        "no policy of its own".to_owned()
    } else {
        token.policies.join(", ")
    };
    format!("a {} token with {policies}, {lifetime}", token.kind)
}

/// Bytes sent to measure the upload speed.
const PROBE: u64 = 4 << 20;
/// A listener ends an upload after its `http_read_timeout`, by default 30 s. Half of it allows for
/// a slower connection during the outage. The upload of the trial restore is the real test.
const MAX_UPLOAD: Duration = Duration::from_secs(15);

/// Checks that the snapshot reaches the server before its listener times out.
pub(super) async fn check_upload_speed(
    ctx: &Context,
    bytes: u64,
    findings: &mut Findings,
) -> Result<()> {
    let id = "server-upload-speed";
    let node = ctx.node(&ctx.first()?)?;
    let token = Keys::find_old(ctx).await?.token;
    let hint = "run baoctl closer to the cluster, or raise `http_read_timeout` of the listener (30 s by default)";
    ctx.meter.waiting("4 MiB to reach the server");
    let measured = async {
        let answer = node.measure_upload(&token, 0).await?;
        let upload = node.measure_upload(&token, PROBE).await?;
        Ok::<_, bao::Error>(upload.saturating_sub(answer))
    };
    let took = match measured.await {
        Ok(took) => took.max(Duration::from_micros(1)),
        Err(error) => {
            findings.warn(id, error.to_string(), hint);
            return Ok(());
        }
    };
    // The data directory holds its values as base64, the snapshot as they are.
    let snapshot = bytes / 4 * 3;
    let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
    let expected = Duration::from_micros(snapshot.saturating_mul(micros) / PROBE);
    let found = format!(
        "{}/s: a snapshot of about {} takes {}",
        HumanBytes(PROBE * 1_000_000 / micros),
        HumanBytes(snapshot),
        HumanDuration(expected)
    );
    if expected > MAX_UPLOAD {
        findings.warn(id, found, hint);
    } else {
        findings.pass(id, found);
    }
    Ok(())
}
