//! Checks of the running source: version, seal, keys, audit devices and the way to it.

pub(super) mod audit;
pub(super) mod client_entries;
pub(super) mod clients;
pub(super) mod second_unseal;

use std::time::Duration;

use indicatif::{HumanBytes, HumanDuration};

use self::audit::check_audit;
use super::engines::check_engines;
use super::keys::{TOKEN, check_keys};
use super::{Findings, next_start, other_cluster, reachable, stopped_server};
use crate::context::{Context, OtherCluster, Result, SourceServer, observe_source_server};
use baoctl_bao::SealStatus;
use baoctl_core::model::{Finding, StorageKind};

/// Returns the server's status if its keys can be used. One that is sealed has to be moved as it is.
///
/// If another cluster has taken its place, its data directory answers.
pub(super) async fn check(
    ctx: &Context,
    other: Option<OtherCluster>,
    findings: &mut Findings,
) -> Result<Option<SealStatus>> {
    let first = ctx.first()?;
    if let Some(other) = other {
        return other_cluster::check(ctx, other, findings).await;
    }
    let status = match observe_source_server(ctx).await {
        Ok(SourceServer::Serving(status)) => status,
        Ok(server) => return stopped_server::check(ctx, &server, findings).await,
        Err(error) => {
            reachable::fail(ctx, &first, &error, findings).await;
            return Ok(None);
        }
    };
    reachable::pass(&first, "OpenBao", &status, findings);
    check_seal(ctx, findings, &status).await?;
    findings.pass("server-unsealed", format!("{first} is unsealed"));
    check_version(ctx, findings, &status).await?;
    if ctx.lacks_token().await? {
        let why = "there is no token. The run compares each entry before the new server starts, but not the mounts, the \
                   voters and their entries afterwards. It stops the source instead of sealing it, which may take longer";
        let hint = "set BAO_TOKEN, or run `bao login`: `baoctl docs keys` says which rights the token needs. Without one, \
                    the run ends with exit code 0 only with --accept keys-token";
        findings.add(Finding::unchecked(TOKEN, why).with_hint(hint));
        next_start::check_logs(ctx, &first, &[].into(), findings).await?;
        return Ok(Some(status));
    }
    let Some(configuration) = check_keys(ctx, findings, &first, status.t, &[]).await? else {
        return Ok(None);
    };
    check_audit(ctx, &status, &configuration.audit, findings).await?;
    next_start::check_logs(ctx, &first, &configuration.audit, findings).await?;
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
    let (id, running, configured) = ("server-version", &status.version, &release.version);
    if running == configured {
        findings.pass(id, format!("runs the configured version {configured}"));
    } else {
        let found = format!("runs {running}, but {configured} is configured");
        findings.fail(id, found, release.describe_version_change(running));
    }
    Ok(())
}

pub(super) async fn check_seal(
    ctx: &Context,
    findings: &mut Findings,
    status: &SealStatus,
) -> Result<()> {
    let storage = format!("uses {} storage", status.storage_type);
    let sources = [StorageKind::File, StorageKind::Pebbledb].map(StorageKind::name);
    let is_source = sources.contains(&&*status.storage_type);
    let hint = "baoctl migrates from `file`, `pebbledb` and external storages only";
    if !ctx.has_external_storage() {
        findings.require("server-storage", is_source, storage, hint);
    }
    if status.version.starts_with("2.5.0") {
        findings.fail(
            "server-supported",
            "OpenBao 2.5.0 cannot migrate: its Raft store is read-only until a server opens it (`cannot write to readonly storage`)",
            "upgrade to a version from 2.5.1 to 2.6 first, not to 2.7 or later: those have no file storage",
        );
    }
    super::seal::check(ctx, status, findings).await
}

pub(super) const AUDIT_HINT: &str = "make each audit stanza equal to its device in every option, or the restored server restarts forever";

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
    let token = ctx.find_source_keys().await?.token;
    let hint = "run baoctl closer to the cluster, or raise `http_read_timeout` of the listener (30 s by default)";
    ctx.meter.waiting("4 MiB to reach the server");
    let measured = async {
        let answer = node.measure_upload(&token, 0).await?;
        let upload = node.measure_upload(&token, PROBE).await?;
        Ok::<_, baoctl_bao::Error>(upload.saturating_sub(answer))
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
