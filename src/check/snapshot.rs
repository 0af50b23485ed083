//! Checks of a snapshot that is restored: its file, its keys, its cluster, and the members it goes
//! to.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;

use super::Findings;
use super::engines::check_target_engines;
use super::keys::{check_has_token, check_shares, check_unseal_secret};
use super::origin::{OLD_SEAL, Version};
use super::server::AUDIT_HINT;
use super::snapshot_file::{REQUIRED, SnapshotFile};
use super::snapshot_keys::{OpenSnapshot, SealedSums};
use crate::bao::{AuditDevice, SealStatus};
use crate::context::sealed_data::{
    AUTH_TABLES, CLUSTER, Identity, MOUNT_TABLES, SALT, SealConfig, decode_table, salt_token,
};
use crate::context::{
    CONVERTED_DIRECTORY, Configuration, Context, Keys, Result, Snapshot, SnapshotSource, Source,
    blocking, token,
};
use crate::model::StorageKind;
use crate::platform::{Platform, RaftSwitch, Release, find_auto_seal};
use crate::storage::AUDIT_TABLES;
use crate::storage::barrier::{Barrier, BarrierError, UNSEAL_KEYS};

/// Runs the checks of a run that restores a snapshot.
pub(super) async fn check(
    ctx: &Context,
    from: &SnapshotSource,
    findings: &mut Findings,
) -> Result<Option<(Source, Snapshot)>> {
    let release = ctx.platform.release().await?;
    super::release::check_leftovers(ctx, &release, findings).await?;

    let (path, meter) = (from.path.clone(), ctx.meter.clone());
    let read = blocking(move || SnapshotFile::read(&path, meter.as_ref())).await;
    let (id, file) = ("snapshot-intact", from.path.display());
    let read = read.map_err(|error| format!("{file}: {error}"));
    let hint = "the file is damaged or not a Raft snapshot: use another one";
    let Some(snapshot) = findings.accept(id, read, hint) else {
        return Ok(None);
    };
    let (size, index) = (snapshot.statistics.describe(), snapshot.index);
    let found = format!("{file}: {size}, all checksums match; saved at index {index}");
    findings.pass(id, found);
    check_namespaces(findings, &snapshot);
    let version = check_version(findings, &snapshot, &release);
    let Some(seal) = check_seal(ctx, findings, &snapshot).await else {
        return Ok(None);
    };
    let (cluster_id, audited) = if seal.is_shamir() {
        let Some((barrier, keys)) = check_keys(ctx, findings, &snapshot, &seal).await? else {
            return Ok(None);
        };
        check_token(ctx, findings, &snapshot, &barrier, &keys).await?;
        let Some(cluster_id) = check_cluster(findings, &snapshot, &barrier, from) else {
            return Ok(None);
        };
        let audited = check_tables(findings, &snapshot, &barrier, &release);
        (cluster_id, audited)
    } else {
        super::seal::warn_of_closed_data("snapshot-keys", findings);
        // The trial compares the id, or finds it.
        let known = ctx
            .find::<Source>()
            .map(|it| it.cluster_id)
            .or(from.cluster_id.clone());
        (known.unwrap_or_default(), !release.audit.is_empty())
    };
    check_target(ctx, findings, &cluster_id).await?;
    let checked = snapshot.to_snapshot();
    let data = snapshot.statistics.check_sizes(findings);
    super::space::check(ctx, &ctx.platform.members(), data.bytes, findings).await?;
    let switch = RaftSwitch::new(ctx.replicas, data.max_entry_size);
    super::release::check_switch(ctx, &switch, findings).await;
    let source = Source {
        version,
        storage: StorageKind::Raft,
        shares: seal.secret_shares,
        threshold: seal.secret_threshold,
        cluster_id,
        without_audit: !audited,
        ..data
    };
    Ok(Some((source, checked)))
}

pub(super) fn check_namespaces(findings: &mut Findings, snapshot: &SnapshotFile) {
    let id = "data-namespaces";
    let found = format!(
        "{} child namespace(s)",
        snapshot.statistics.namespaces.len()
    );
    if snapshot.statistics.sealed_namespaces > 0 {
        findings.fail(
            id,
            found,
            "some have their own seal, and these keys cannot read their entries",
        );
    } else if let Some(table) = &snapshot.unsplit_table {
        findings.fail(
            id,
            format!("{found}, with the table {table}"),
            "these are tables of file storage, and a server on Raft panics with them at its second unseal. Put the old data \
             directory on the volume of a server on file storage, and run `baoctl migrate-raft`",
        );
    } else {
        findings.pass(id, found);
    }
}

/// Returns the newest version that ran on the data.
fn check_version(findings: &mut Findings, snapshot: &SnapshotFile, release: &Release) -> String {
    let id = "snapshot-version";
    let Some(version) = &snapshot.statistics.origin.version else {
        findings.warn(
            id,
            "the snapshot does not say which version of OpenBao wrote it",
            format!(
                "restore it with the version that saved it; this release runs {}",
                release.version
            ),
        );
        return release.version.clone();
    };
    let found = format!(
        "written by {} {}, this release runs {}",
        snapshot.statistics.origin.product(),
        version.text,
        release.version
    );
    let is_vault = snapshot.statistics.origin.is_vault();
    match Version::parse(&release.version).filter(|_| !is_vault) {
        // Its versions say nothing about those of OpenBao.
        None if is_vault => findings.pass(id, found),
        Some(own) if own.numbers == version.numbers => findings.pass(id, found),
        Some(own) if own.numbers < version.numbers => findings.fail(
            id,
            found,
            "an older server cannot read newer data: use the version that saved the snapshot",
        ),
        _ => findings.warn(
            id,
            found,
            "the first unseal upgrades the data; restoring with the same version first is safer",
        ),
    }
    version.text.clone()
}

/// Returns the seal if the snapshot has every entry that an unseal needs.
pub(super) async fn check_seal(
    ctx: &Context,
    findings: &mut Findings,
    snapshot: &SnapshotFile,
) -> Option<SealConfig> {
    let missing = REQUIRED.iter().filter(|key| snapshot.entry(key).is_empty());
    let missing: Vec<&str> = missing.copied().collect();
    if missing.is_empty() {
        findings.pass("snapshot-entries", "has every entry that an unseal needs");
    } else if missing == [UNSEAL_KEYS] {
        let [why, next] = OLD_SEAL;
        findings.fail("snapshot-entries", why, next);
    } else {
        findings.fail(
            "snapshot-entries",
            format!("the snapshot lacks {}", missing.join(", ")),
            "no server can be unsealed with it: use another snapshot",
        );
    }
    let seal = snapshot.seal();
    let (id, of_release) = ("snapshot-seal", find_auto_seal(ctx.platform.as_ref()).await);
    match (&seal, of_release) {
        (Some(seal), None) if seal.is_shamir() => {
            let (needed, all) = (seal.secret_threshold, seal.secret_shares);
            findings.pass(id, format!("Shamir, {needed} of {all} shares"));
        }
        (Some(seal), Some(_)) if !seal.is_shamir() => {
            super::seal::check_auto_seal(ctx, id, &seal.kind, findings).await;
        }
        (seal, of_release) => {
            let of_data = seal.as_ref().map_or("unknown", SealConfig::name);
            let of_release = of_release.unwrap_or_else(|| "shamir".to_owned());
            findings.fail(
                id,
                format!("the seal of the data is `{of_data}`, that of the release `{of_release}`"),
                "give the release the seal that the data was saved with",
            );
            return None;
        }
    }
    seal.filter(|_| missing.is_empty())
}

/// Returns the data keys and the operator's, if the unseal shares open the keyring and the sealed
/// checksums.
async fn check_keys(
    ctx: &Context,
    findings: &mut Findings,
    snapshot: &SnapshotFile,
    seal: &SealConfig,
) -> Result<Option<(Barrier, Keys)>> {
    let Some(keys) = check_shares(ctx, findings, seal.secret_threshold).await? else {
        return Ok(None);
    };
    check_unseal_secret(ctx, &keys, findings).await?;
    if keys.count_distinct_shares() < seal.secret_threshold as usize {
        return Ok(None);
    }
    let hint = "find the shares that were valid when the snapshot was saved: older snapshots keep \
                the shares from before a rekey";
    let Some(opened) = findings.accept("snapshot-keys", snapshot.open(&keys), hint) else {
        return Ok(None);
    };
    if opened.has_retired_key {
        findings.warn(
            "snapshot-keys",
            "the unseal shares open its keyring, but its `core/shamir-kek` has the key of retired shares",
            "a restore leaves that entry out. If its cluster still runs, repair that with `baoctl rotate-keys`",
        );
    } else {
        findings.pass("snapshot-keys", "the unseal shares open its keyring");
    }
    let is_rehearsed_store = snapshot.is_of_store && ctx.platform.target().platform == "local";
    if snapshot.path == ctx.file(CONVERTED_DIRECTORY) || is_rehearsed_store {
        // No server has sealed it. The trial restore decrypts each entry, which proves as much.
        return Ok(Some((opened.barrier, keys)));
    }
    let barrier = check_sealed_sums(findings, snapshot, opened).await?;
    Ok(barrier.map(|barrier| (barrier, keys)))
}

/// Returns the data keys unless the snapshot was changed after a server saved it.
async fn check_sealed_sums(
    findings: &mut Findings,
    snapshot: &SnapshotFile,
    opened: OpenSnapshot,
) -> Result<Option<Barrier>> {
    let (id, path) = ("snapshot-sealed-sums", snapshot.path.clone());
    let why = match opened.sums.clone() {
        SealedSums::Match | SealedSums::OfRetiredKey => {
            findings.pass(id, "unchanged since a server saved and sealed it");
            return Ok(Some(opened.barrier));
        }
        SealedSums::Wrong(why) => why,
        SealedSums::OfUnknownKey => {
            let read = move || opened.find_altered_entry(&path).map(|it| (it, opened));
            match blocking(read).await? {
                (Some(key), _) => format!("the entry {key} does not decrypt"),
                (None, opened) => {
                    findings.warn(
                        id,
                        "other shares have sealed its checksums, as a standby does after a rotation; each entry decrypts",
                        "baoctl cannot tell whether entries were removed: restore it only if you trust where it was kept",
                    );
                    return Ok(Some(opened.barrier));
                }
            }
        }
    };
    let hint = "its entries may have been changed: use a snapshot as `bao operator raft snapshot save` wrote it";
    findings.fail(id, why, hint);
    Ok(None)
}

/// Checks that the restored cluster will know the token.
async fn check_token(
    ctx: &Context,
    findings: &mut Findings,
    snapshot: &SnapshotFile,
    barrier: &Barrier,
    keys: &Keys,
) -> Result<()> {
    let id = "snapshot-token";
    if !check_has_token(ctx, findings, id, keys) {
        return Ok(());
    }
    let salt = barrier.decrypt_entry(SALT, snapshot.entry(SALT)).ok();
    let Some(salted) = salt.and_then(|salt| salt_token(&salt, &keys.token)) else {
        findings.warn(
            id,
            "baoctl cannot check whether the snapshot has this kind of token",
            "make sure that it was created before the snapshot and has not expired",
        );
        return Ok(());
    };
    let path = snapshot.path.clone();
    if blocking(move || SnapshotFile::has_token(&path, &salted)).await? {
        findings.pass(id, "the snapshot has the token");
    } else {
        findings.fail(
            id,
            "the snapshot does not have the token: the restored cluster would refuse it",
            format!(
                "use a token that was created before the snapshot, with the policy in {}",
                token::POLICY
            ),
        );
    }
    Ok(())
}

/// Returns the id of the cluster that saved the snapshot.
fn check_cluster(
    findings: &mut Findings,
    snapshot: &SnapshotFile,
    barrier: &Barrier,
    from: &SnapshotSource,
) -> Option<String> {
    let check = "snapshot-cluster";
    let info = barrier.decrypt_entry(CLUSTER, snapshot.entry(CLUSTER));
    let identity = info.and_then(|info| {
        serde_json::from_slice::<Identity>(&info)
            .map_err(|_| BarrierError::UnknownFormat(CLUSTER.into()))
    });
    let hint = "baoctl could not verify the restored cluster: use another snapshot";
    let id = findings.accept(check, identity, hint)?.id;
    match &from.cluster_id {
        Some(expected) if *expected != id => findings.fail(
            check,
            format!(
                "the snapshot is of cluster {id}, but --cluster-id or the last run names {expected}"
            ),
            format!("use a snapshot of that cluster, or confirm this one with --cluster-id {id}"),
        ),
        Some(_) => findings.pass(check, format!("of cluster {id}, as expected")),
        None => findings.pass(check, format!("of cluster {id}")),
    }
    Some(id)
}

/// Checks the audit devices and the plugins of the mounts. Returns true if the devices are kept.
///
/// The mounts need their tables as file storage has them. HashiCorp Vault has those on each storage.
fn check_tables(
    findings: &mut Findings,
    snapshot: &SnapshotFile,
    barrier: &Barrier,
    release: &Release,
) -> bool {
    let devices = read_tables(snapshot, barrier, AUDIT_TABLES);
    let hint = "baoctl cannot compare its audit devices with the release: use another snapshot";
    let devices = findings.accept("snapshot-audit", devices, hint);
    let of_vault = snapshot.statistics.origin.is_vault();
    let audited = devices.is_some_and(|it| check_restored_audit(findings, &it, release, of_vault));
    let mounts = read_tables(snapshot, barrier, MOUNT_TABLES);
    let auth = read_tables(snapshot, barrier, AUTH_TABLES);
    // The trial restore reports an entry that cannot be decrypted.
    if let (Ok(mounts), Ok(auth)) = (mounts, auth) {
        let found = Configuration {
            mounts,
            auth,
            ..Configuration::default()
        };
        check_target_engines(findings, &release.version, &found);
    }
    audited
}

/// Returns true if the new cluster keeps the audit devices: the release declares the same ones.
///
/// Without its stanza the server would open a device and then disable it. One of HashiCorp Vault was made
/// through the API, and with a stanza of the same name no member becomes active.
pub(super) fn check_restored_audit(
    findings: &mut Findings,
    devices: &BTreeMap<String, AuditDevice>,
    release: &Release,
    of_vault: bool,
) -> bool {
    let id = "snapshot-audit";
    let found = format!("{} audit device(s)", devices.len());
    if *devices == release.audit && (!of_vault || devices.is_empty()) {
        findings.pass(id, format!("{found}, as configured"));
        return true;
    }
    if release.audit.is_empty() {
        findings.warn(
            id,
            format!("{found}, but the release declares none"),
            "they are not restored, so that the server does not write to the old cluster's targets",
        );
    } else {
        findings.fail(
            id,
            format!(
                "the configuration declares {:?}, the source has {:?}",
                release.audit.keys(),
                devices.keys()
            ),
            if of_vault {
                "remove the audit stanzas from the release, and add them after the move"
            } else {
                AUDIT_HINT
            },
        );
    }
    false
}

/// Decrypts tables and returns their rows by path. A table that the snapshot lacks has none.
fn read_tables<T: DeserializeOwned>(
    snapshot: &SnapshotFile,
    barrier: &Barrier,
    names: [&'static str; 2],
) -> std::result::Result<BTreeMap<String, T>, BarrierError> {
    let mut rows = BTreeMap::new();
    for name in names {
        if let Some(value) = snapshot.entries.get(name) {
            let table = barrier.decrypt_entry(name, value)?;
            rows.extend(
                decode_table(&table).ok_or_else(|| BarrierError::UnknownFormat(name.into()))?,
            );
        }
    }
    Ok(rows)
}

/// Checks that no member has data: a snapshot is never restored over any.
pub(super) async fn check_target(
    ctx: &Context,
    findings: &mut Findings,
    cluster_id: &str,
) -> Result<()> {
    let existing = find_existing_data(ctx.platform.as_ref(), cluster_id).await?;
    if existing.is_empty() {
        findings.pass("snapshot-target-empty", "no member has any data");
    } else {
        findings.fail(
            "snapshot-target-empty",
            existing.join("; "),
            "baoctl does not restore over existing data. If you do not need it any more, stop the members and move `vault.db`, \
             `raft/`, the data directory and the files of a store away",
        );
    }
    Ok(())
}

/// Describes the data of each member that has any. `own` is the cluster to be restored.
pub async fn find_existing_data(platform: &dyn Platform, own: &str) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for member in platform.members() {
        let volume = platform.volume(&member).await?;
        if volume.file_data {
            found.push(format!("{member} has a data directory of file storage"));
        }
        let status = match platform.instance(&member).await? {
            Some(_) => Some(platform.node(&member)?.seal_status().await?),
            None => None,
        };
        let is_unused = |status: &SealStatus| {
            status.storage_type == StorageKind::Pebbledb.name() && !status.initialized
        };
        // A server creates the store as soon as it starts.
        if volume.pebbledb_data && !status.as_ref().is_some_and(is_unused) {
            found.push(format!("{member} has a pebbledb store"));
        }
        // A Raft server creates the files as soon as it starts, and its status describes them.
        let raft_files = match &status {
            Some(status) if status.storage_type == StorageKind::Raft.name() => None,
            Some(status) => Some(format!(
                "{member} runs on {} storage, but has Raft files that a Raft server would open",
                status.storage_type
            )),
            None => Some(format!("{member} has Raft files")),
        };
        found.extend(raft_files.filter(|_| volume.raft_files));
        let Some(status) = status else {
            continue;
        };
        found.extend(match status.cluster_id {
            Some(id) if id == own => Some(format!(
                "{member} serves the cluster that the snapshot is of"
            )),
            Some(id) => Some(format!("{member} serves another cluster, {id}")),
            None if status.initialized => Some(format!("{member} is initialised and sealed")),
            None => None,
        });
    }
    Ok(found)
}
