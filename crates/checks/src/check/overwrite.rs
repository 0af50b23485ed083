//! Checks of a cluster whose data a snapshot replaces, and of that snapshot.

use super::repair::SurveyedCluster;
use super::snapshot::{
    UNSEALED_SUMS, check_cluster, check_namespaces, check_seal, check_sealed_sums, check_version,
};
use super::{Findings, SnapshotFile, keys};
use crate::context::{CheckedContents, Context, Diagnosis, Remedy, Result, Source};
use baoctl_storage::barrier::Barrier;

pub(super) async fn check(ctx: &Context, findings: &mut Findings) -> Result<Option<Source>> {
    let Some(cluster) = SurveyedCluster::observe(ctx, findings).await? else {
        return Ok(None);
    };
    if cluster.survey.set_back.is_some() {
        findings.remedy = Some(Remedy::Repair);
        findings.fail(
            "raft-leader",
            &cluster.situation.verdict,
            "repair that first",
        );
        return Ok(None);
    }
    cluster.check_faults(ctx, findings).await;
    // The snapshot may be of another cluster, with another threshold.
    if let Some(keys) = keys::check_shares(ctx, findings, 0).await? {
        keys::check_unseal_secret(ctx, &keys, findings).await?;
    }
    cluster.report_leader(findings);
    Ok(Some(cluster.into_source()))
}

/// Makes the checks of a restore. Also returns true if the snapshot's audit devices fit the release.
///
/// With `keeps_keys`, the barrier, the seal and the audit devices are those of today.
pub async fn check_replacement(
    ctx: &Context,
    (file, is_converted): (&SnapshotFile, bool),
    barrier: &Barrier,
    keeps_keys: bool,
) -> Result<(CheckedContents, bool)> {
    let (mut findings, release) = (
        Findings::new(ctx.observer.clone()),
        ctx.platform.release().await?,
    );
    check_namespaces(&mut findings, file);
    check_version(&mut findings, file, &release);
    match file.open(&ctx.find_source_keys().await?) {
        _ if is_converted => {}
        Ok(opened) => drop(check_sealed_sums(&mut findings, file, opened)),
        Err(_) => {
            let why = "a seal or earlier shares have sealed its checksums";
            findings.warn("snapshot-sealed-sums", why, UNSEALED_SUMS);
        }
    }
    let mut from = ctx.given_snapshot()?.clone();
    from.cluster_id = from
        .cluster_id
        .or(ctx.find::<Diagnosis>().and_then(|it| it.cluster_id));
    let identity = file.read_identity(barrier);
    if let Some(it) = findings.accept("snapshot-cluster", identity, "use another snapshot") {
        check_cluster(&mut findings, &it.id, &from);
    }
    if !keeps_keys {
        check_seal(ctx, &mut findings, file).await;
    }
    let keeps_audit = keeps_keys || file.check_audit(ctx, &mut findings, barrier, &release);
    let contents = file
        .check_contents(ctx, barrier, &release.version, &mut findings)
        .await?;
    let bytes = file.statistics.summarize().bytes;
    super::space::check(ctx, &ctx.platform.members(), bytes, &mut findings).await?;
    super::require_no_failure(findings)?;
    Ok((contents, keeps_audit))
}
