//! The preflight checks: each judges one condition of a run and says what to do when it fails.
//!
//! A check's identifier begins with the heading that it is shown under, for example
//! `data-namespaces`.

mod addresses;
mod cluster;
mod completeness;
mod damage;
mod data;
mod engines;
mod entry_sizes;
mod external;
mod health;
mod joining_server;
mod keys;
mod migrator;
mod next_start;
mod offline;
mod open_rekey;
mod origin;
mod other_cluster;
mod other_release;
mod overwrite;
mod reachable;
mod reads;
mod release;
mod repair;
mod repository;
mod request;
mod restored_audit;
mod risks;
mod seal;
mod server;
mod snapshot;
mod snapshot_contents;
mod snapshot_file;
mod snapshot_keys;
mod snapshot_target;
mod snapshot_token;
mod space;
mod stopped_server;
mod stores;
mod unread_mounts;
mod unused_stores;

use serde_json::json;

pub use addresses::{AddressTest, test_addresses};
pub use cluster::are_shares_in_force;
pub use completeness::require_complete_source;
pub use damage::list_damage;
use data::DEFAULT_RUNBOOK;
pub use external::require_all_rows;
pub use health::{HealthCheck, has_moved, judge_snapshot};
pub use keys::TOKEN as KEYS_TOKEN;
pub use next_start::{check_files, check_plugins, check_stopped_files};
pub use offline::NextStart;
pub use other_cluster::check_cluster_of_runs;
pub use other_release::{find_source_reconcilers, split_source_reconcilers};
pub use overwrite::check_replacement;
pub use repository::{
    compare_unseal_key, list_key_writers, plan_repository, read_live, wanted_release, wanted_update,
};
pub use snapshot::find_existing_data;
pub use snapshot_contents::DECRYPTS;
pub use snapshot_file::SnapshotFile;
pub use snapshot_keys::{KEYS_SNAPSHOT, RETIRED_KEY, SealedSums, open_keyring_of};
pub use snapshot_target::find_way_past_data;

use crate::context::{
    CheckGroup, CheckedCluster, Context, Error, Fact, JoiningServer, Remedy, Result, Snapshot,
    Source,
};
use baoctl_bao::SealStatus;
use baoctl_core::event::{Event, Findings};
use baoctl_core::model::{CheckStatus, Finding, StorageKind};
use baoctl_platform::{RaftSwitch, Volume};

/// The result of all checks.
#[derive(Debug)]
pub struct Checked {
    /// One finding per check, in the order of the checks.
    pub findings: Vec<Finding>,
    /// The source, if the checks could read enough of it.
    pub source: Option<Source>,
    /// The snapshot that is restored in place of a server's data.
    pub snapshot: Option<Snapshot>,
    /// The server that joins a cluster, if there is one to join.
    pub joining: Option<JoiningServer>,
}

/// Ends checks outside the preflight. One that has failed is an [`Error::Preflight`].
fn require_no_failure(findings: Findings) -> Result<()> {
    let (of, remedy, mut failed) = (findings.list.len(), findings.choose_remedy(), findings.list);
    failed.retain(|it| it.status == CheckStatus::Fail);
    if failed.is_empty() {
        return Ok(());
    }
    Err(Error::Preflight { failed, of, remedy })
}

/// Reads a member's volume. `None`, as not checked, if only a run can do that.
async fn read_volume(
    ctx: &Context,
    member: &str,
    id: &str,
    findings: &mut Findings,
) -> Result<Option<Volume>> {
    match ctx.platform.volume(member).await {
        Err(baoctl_platform::Error::NotInDryRun(why)) => {
            let hint = "each run makes this check before the outage";
            findings.add(Finding::unchecked(id, why).with_hint(hint));
            Ok(None)
        }
        volume => Ok(Some(volume?)),
    }
}

/// Runs every check. An error means that a check could not be made at all.
///
/// Also returns the remedy of those that failed.
pub async fn run_preflight(ctx: &Context) -> Result<(Checked, Remedy)> {
    let mut findings = Findings::new(ctx.observer.clone());
    findings.open_risks = risks::list_open(ctx);
    let (mut source, mut snapshot, mut joining) = (None, None, None);
    for group in ctx.checks {
        let findings = &mut findings;
        match group {
            CheckGroup::Platform | CheckGroup::PlatformWithKey => {
                let keeps_key = *group == CheckGroup::PlatformWithKey
                    || baoctl_platform::find_auto_seal(ctx.platform.as_ref())
                        .await
                        .is_some();
                let inspected = match ctx.platform.in_cluster() {
                    Some(release) if keeps_key => release.inspect_with_key(),
                    _ => ctx.platform.inspect(),
                };
                let mut found = inspected.await?;
                // Only a temporary cluster keeps clients waiting for its followers.
                found.retain(|it| it.id != "cluster-followers" || ctx.has_action("restore"));
                findings.extend(found);
            }
            CheckGroup::Repository => repository::check(ctx, findings).await?,
            CheckGroup::Source => source = check_source(ctx, findings).await?,
            CheckGroup::OtherRelease => source = other_release::check(ctx, findings).await?,
            CheckGroup::NewMembers => source = cluster::check(ctx, findings).await?,
            CheckGroup::Repair => source = repair::check(ctx, findings).await?,
            CheckGroup::Overwrite => source = overwrite::check(ctx, findings).await?,
            CheckGroup::Server => source = cluster::check_server(ctx, findings).await?,
            CheckGroup::Request => {
                if next_start::has_unloaded_seal(ctx, findings).await? {
                    continue;
                }
                let (found, cluster) = Box::pin(request::check(ctx, findings)).await?.unzip();
                source = found;
                let fact = cluster.map(|it| (CheckedCluster::NAME.to_owned(), json!(it)));
                ctx.add_facts(fact.into_iter().collect());
            }
            CheckGroup::Snapshot => {
                let checked = snapshot::check(ctx, ctx.given_snapshot()?, findings).await?;
                (source, snapshot) = checked.unzip();
            }
            CheckGroup::JoiningServer => {
                joining = joining_server::check(ctx, ctx.cluster()?, findings).await?;
            }
        }
    }
    Box::pin(open_rekey::check_new_members(
        ctx,
        source.as_ref(),
        &mut findings,
    ))
    .await?;
    let remedy = findings.choose_remedy();
    let checked = Checked {
        findings: findings.list,
        source,
        snapshot,
        joining,
    };
    Ok((checked, remedy))
}

async fn check_source(ctx: &Context, findings: &mut Findings) -> Result<Option<Source>> {
    external::observe(ctx).await?;
    let other_cluster = Box::pin(stores::choose_source(ctx, findings)).await?;
    release::check(ctx, other_cluster, findings).await?;
    let server = server::check(ctx, other_cluster, findings).await?;
    migrator::check(ctx, other_cluster, findings).await?;
    let data = match data::check(ctx, server.as_ref(), findings).await {
        Err(Error::Platform(baoctl_platform::Error::NotInDryRun(why))) => {
            let hint =
                "a run checks the data, and tests the keys on it, before it changes anything";
            findings.add(Finding::unchecked("data-entries", why).with_hint(hint));
            return Ok(None);
        }
        checked => checked?,
    };
    let Some(mut server) = server else {
        return Ok(None);
    };
    if !server.sealed && !ctx.lacks_token().await? {
        server::check_upload_speed(ctx, data.bytes, findings).await?;
    }
    let release = ctx.platform.release().await?;
    let is_downgraded = server.sealed && release.version != server.version;
    let switch = RaftSwitch {
        version: (is_downgraded && ctx.platform.can_set_version()).then(|| server.version.clone()),
        ..RaftSwitch::new(ctx.replicas, data.max_entry_size)
    };
    release::check_switch(ctx, &switch, findings).await;
    server.cluster_id = server
        .cluster_id
        .or(ctx.find::<Source>().map(|it| it.cluster_id));
    let storage = other_cluster.map_or(release.storage, |_| StorageKind::File);
    Ok(Some(Source {
        was_down: server.sealed,
        downgrade: switch.version,
        other_cluster,
        ..describe_source(&server, storage, data)
    }))
}

/// Adds what a server says of itself to the numbers and sizes of its data.
fn describe_source(status: &SealStatus, storage: StorageKind, data: Source) -> Source {
    Source {
        version: status.version.clone(),
        storage,
        shares: status.n,
        threshold: status.t,
        cluster_id: status.cluster_id.clone().unwrap_or_default(),
        ..data
    }
}

/// Adds the failure of an action that lacks something, for example its program.
pub fn fail_requirement(ctx: &Context, why: String, checked: &mut Checked) {
    let hint = "provide it before you start the run";
    let finding = Finding::fail("runbook-requirements", why, hint);
    ctx.observer.observe(&Event::Check(finding.clone()));
    checked.findings.push(finding);
}

/// True for a warning of a harm that follows from the consent: a question never leaves it out.
pub fn is_for_consent(finding: &Finding) -> bool {
    let harms = [
        reads::PLANNED,
        server::clients::ISSUER,
        server::clients::COUNTED_LOGINS,
        other_cluster::LEFT_BEHIND,
        unused_stores::OTHER_STORE,
        completeness::EMPTY_FILES,
        completeness::UNOWNED,
        "cluster-owner",
        "host-seal-file",
        "keys-unseal-secret",
        DECRYPTS,
        snapshot_token::SNAPSHOT_TOKEN,
    ];
    finding.is_hazard()
        || harms
            .iter()
            .chain(&risks::RISKS)
            .any(|it| *it == finding.id)
}
