//! Checks of a snapshot that is restored: its file, its keys, its cluster, and the members it goes
//! to.

use std::collections::BTreeMap;

use serde_json::json;

use super::Findings;
use super::keys::{check_shares, check_unseal_secret};
use super::origin::{OLD_SEAL, Version};
use super::restored_audit::{self, check_restored_audit, check_sealed_audit};
use super::snapshot_file::{REQUIRED, SnapshotFile};
use super::snapshot_keys::{OpenSnapshot, SealedSums};
use crate::context::sealed_source::{CLUSTER, Identity, SealConfig, decode_table};
use crate::context::{
    CONVERTED_DIRECTORY, CheckedContents, Context, Error, Fact, Result, Snapshot, SnapshotSource,
    Source, blocking,
};
use baoctl_bao::{AuditDevice, SealStatus};
use baoctl_core::model::{Finding, StorageKind, counted};
use baoctl_platform::{Platform, RaftSwitch, Release, Volume, find_auto_seal};
use baoctl_storage::barrier::{Barrier, BarrierError, UNSEAL_KEYS};
use baoctl_storage::input::FoundSnapshot;
use baoctl_storage::{AUDIT_TABLES, StorageError};

/// The hint for checksums whose seal cannot be tested.
pub(super) const UNSEALED_SUMS: &str = "baoctl cannot tell whether entries were removed: restore it only if you trust where it was kept";

/// Runs the checks of a run that restores a snapshot.
pub(super) async fn check(
    ctx: &Context,
    from: &SnapshotSource,
    findings: &mut Findings,
) -> Result<Option<(Source, Snapshot)>> {
    let release = ctx.platform.release().await?;
    super::release::check_leftovers(ctx, &release, findings).await?;

    let (path, meter) = (from.path.clone(), ctx.meter.clone());
    let read = blocking(move || -> Result<_> {
        let input = FoundSnapshot::open(&path, meter.as_ref())?;
        Ok((SnapshotFile::read(&input.path, meter.as_ref())?, input))
    })
    .await;
    let (id, file) = ("snapshot-intact", from.path.display());
    let hint = match &read {
        Err(Error::Storage(StorageError::DataFile { .. })) => {
            "name another copy, or this one unpacked"
        }
        _ => "the file is damaged or not a Raft snapshot: use another one",
    };
    let prefix = format!("{file}: ");
    let read =
        read.map_err(|error| format!("{prefix}{}", error.to_string().trim_start_matches(&prefix)));
    let Some((snapshot, input)) = findings.accept(id, read, hint) else {
        return Ok(None);
    };
    let (size, index) = (snapshot.statistics.describe(), snapshot.index);
    let found = format!("{file}: {size}, all checksums match; saved at index {index}");
    findings.pass(id, [&[found], &input.notes[..]].concat().join("; "));
    let tables = snapshot.statistics.inventory.list_missing_tables();
    if !tables.is_empty() {
        let why = format!(
            "the data lacks {}: its mounts would be gone",
            tables.join(", ")
        );
        let hint = "use another copy, or see `baoctl docs damaged-data`";
        findings.fail("snapshot-entries", why, hint);
    }
    check_namespaces(findings, &snapshot);
    let version = check_version(findings, &snapshot, &release);
    let Some(seal) = check_seal(ctx, findings, &snapshot).await else {
        return Ok(None);
    };
    let (cluster_id, audited) = if seal.is_shamir() {
        let Some(barrier) = check_keys(ctx, findings, &snapshot, &seal, input.is_converted).await?
        else {
            return Ok(None);
        };
        let hint = "baoctl could not verify the restored cluster: use another snapshot";
        let identity = snapshot.read_identity(&barrier);
        let Some(Identity { id, .. }) = findings.accept("snapshot-cluster", identity, hint) else {
            return Ok(None);
        };
        check_cluster(findings, &id, from);
        let contents = snapshot
            .check_contents(ctx, &barrier, &release.version, findings)
            .await?;
        ctx.add_facts([(CheckedContents::NAME.to_owned(), json!(contents))].into());
        (id, snapshot.check_audit(ctx, findings, &barrier, &release))
    } else {
        let why = "entries, plugins and audit devices: only the seal opens the data";
        let hint = "before it changes anything, the run tests the seal on a copy. With recovery keys or a root token it \
                    checks entries and plugins too. Keep the audit stanzas as they were";
        findings.add(Finding::unchecked("snapshot-keys", why).with_hint(hint));
        // The trial compares the id, or finds it.
        let found = ctx.find::<Source>().map(|it| it.cluster_id);
        let known = found.or(from.cluster_id.clone());
        let has_salt = snapshot.statistics.inventory.has_audit_salt;
        let audited = check_sealed_audit(ctx, findings, has_salt, &release);
        (known.unwrap_or_default(), audited)
    };
    check_target(ctx, findings, &cluster_id).await?;
    Box::pin(super::snapshot_target::check_newer_copies(
        ctx,
        &snapshot.path,
        findings,
    ))
    .await?;
    if ctx.platform.stops_sealed_source() {
        super::snapshot_target::check_peers(ctx, &snapshot.path, findings).await?;
    }
    let checked = Snapshot {
        path: from.path.clone(),
        ..snapshot.to_snapshot()
    };
    let is_on_raft = release.storage == StorageKind::Raft;
    let data = snapshot.statistics.check_sizes(is_on_raft, findings);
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
    let (id, count) = ("data-namespaces", snapshot.statistics.namespaces.len());
    let found = counted(count, "child namespace");
    if let Some(table) = &snapshot.statistics.inventory.tables.of_child {
        let why = format!("{found}, with the table {table}");
        let hint = "these are tables of file storage, and a server on Raft panics with them at its second unseal. Put the old data \
             directory on the volume of a server on file storage, and run `baoctl migrate-raft`";
        findings.fail(id, why, hint);
    } else {
        findings.pass(id, found);
    }
}

/// Returns the newest version that ran on the data.
pub(super) fn check_version(
    findings: &mut Findings,
    snapshot: &SnapshotFile,
    release: &Release,
) -> String {
    let id = "snapshot-version";
    let (origin, runs) = (&snapshot.statistics.origin, &release.version);
    let Some(version) = &origin.version else {
        let why = "the snapshot does not say which version of OpenBao wrote it";
        let hint = format!("restore it with the version that saved it; this release runs {runs}");
        findings.warn(id, why, hint);
        return runs.clone();
    };
    let (product, is_vault, text) = (origin.product(), origin.is_vault(), &version.text);
    let found = format!("written by {product} {text}, this release runs {runs}");
    match Version::parse(runs).filter(|_| !is_vault) {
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
        let why = format!("the snapshot lacks {}", missing.join(", "));
        let hint = "no server can be unsealed with it: use another snapshot";
        findings.fail("snapshot-entries", why, hint);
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
            let why =
                format!("the seal of the data is `{of_data}`, that of the release `{of_release}`");
            let hint = "give the server the `seal` stanza that the data was saved with; a rehearsal gets it by --seal FILE";
            findings.fail(id, why, hint);
            return None;
        }
    }
    seal.filter(|_| missing.is_empty())
}

/// Checks the shares. Returns the data keys if the shares open the keyring and the sealed
/// checksums.
async fn check_keys(
    ctx: &Context,
    findings: &mut Findings,
    snapshot: &SnapshotFile,
    seal: &SealConfig,
    is_converted: bool,
) -> Result<Option<Barrier>> {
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
        let why = "the unseal shares open its keyring, but its `core/shamir-kek` has the key of retired shares";
        let hint = "a restore leaves that entry out. If its cluster still runs, repair that with `rotate-keys` there";
        findings.warn("snapshot-keys", why, hint);
    } else {
        findings.pass("snapshot-keys", "the unseal shares open its keyring");
    }
    if is_converted || snapshot.path == ctx.file(CONVERTED_DIRECTORY) {
        // No server has sealed it. Each entry must still decrypt.
        return Ok(Some(opened.barrier));
    }
    Ok(check_sealed_sums(findings, snapshot, opened))
}

/// Returns the data keys unless the snapshot was changed after a server saved it.
pub(super) fn check_sealed_sums(
    findings: &mut Findings,
    snapshot: &SnapshotFile,
    opened: OpenSnapshot,
) -> Option<Barrier> {
    let id = "snapshot-sealed-sums";
    match opened.sums {
        _ if snapshot.is_of_store => {
            findings.warn(
                id,
                "it is a copy of a store, so no server has sealed it",
                UNSEALED_SUMS,
            );
        }
        SealedSums::Match | SealedSums::OfRetiredKey => {
            findings.pass(id, "unchanged since a server saved and sealed it");
        }
        SealedSums::OfUnknownKey => {
            let why = "other shares have sealed its checksums, as a standby does after a rotation";
            findings.warn(id, why, UNSEALED_SUMS);
        }
        SealedSums::Wrong(why) => {
            let hint = "its entries may have been changed: use a snapshot as `bao operator raft snapshot save` wrote it";
            findings.fail(id, why, hint);
            return None;
        }
    }
    Some(opened.barrier)
}

/// Checks the id of the cluster that saved the snapshot.
pub(super) fn check_cluster(findings: &mut Findings, id: &str, from: &SnapshotSource) {
    let check = "snapshot-cluster";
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
}

type Decrypted<T> = std::result::Result<T, BarrierError>;

impl SnapshotFile {
    pub(super) fn read_identity(&self, barrier: &Barrier) -> Decrypted<Identity> {
        let info = barrier.decrypt_entry(CLUSTER, self.entry(CLUSTER))?;
        serde_json::from_slice(&info).map_err(|_| BarrierError::UnknownFormat(CLUSTER.into()))
    }

    /// Decrypts the audit devices by path. A table that the snapshot lacks has none.
    fn read_audit(&self, barrier: &Barrier) -> Decrypted<BTreeMap<String, AuditDevice>> {
        let mut rows = BTreeMap::new();
        for name in AUDIT_TABLES {
            if let Some(value) = self.entries.get(name) {
                let table = decode_table(&barrier.decrypt_entry(name, value)?);
                rows.extend(table.ok_or_else(|| BarrierError::UnknownFormat(name.into()))?);
            }
        }
        Ok(rows)
    }

    /// Checks the audit devices. Returns true if they are kept.
    pub(super) fn check_audit(
        &self,
        ctx: &Context,
        findings: &mut Findings,
        barrier: &Barrier,
        release: &Release,
    ) -> bool {
        let devices = self.read_audit(barrier);
        let hint = "baoctl cannot compare its audit devices with the release: use another snapshot";
        let devices = findings.accept(restored_audit::ID, devices, hint);
        let of_vault = self.statistics.origin.is_vault();
        devices.is_some_and(|it| check_restored_audit(ctx, findings, &it, release, of_vault))
    }
}

/// Checks that no member has data.
pub(super) async fn check_target(
    ctx: &Context,
    findings: &mut Findings,
    cluster_id: &str,
) -> Result<()> {
    let (id, platform) = ("snapshot-target-empty", ctx.platform.as_ref());
    let (mut existing, mut read_all) = (Vec::new(), true);
    for member in &platform.members() {
        let volume = super::read_volume(ctx, member, id, findings).await?;
        read_all &= volume.is_some();
        let volume = volume.unwrap_or_default();
        existing.extend(describe_data(platform, member, &volume, cluster_id).await?);
    }
    if !existing.is_empty() {
        let why = existing.join("; ");
        let hint = "only with --overwrite does `restore` replace data on Raft, and `snapshot get` reads single secrets from the file. \
             Data on another storage must move away first, while the members are stopped";
        if let Some(from) = &ctx.inputs.snapshot
            && let Some((verdict, repair)) =
                Box::pin(super::find_way_past_data(ctx, &from.path)).await
        {
            findings.fail(
                id,
                why,
                format!("{verdict}, and `baoctl {repair}` repairs that. {hint}"),
            );
        } else {
            findings.fail(id, why, hint);
        }
    } else if read_all {
        findings.pass(id, "no member has any data");
    }
    Ok(())
}

/// Describes the data of each member that has any. `own` is the cluster to be restored.
pub async fn find_existing_data(platform: &dyn Platform, own: &str) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for member in platform.members() {
        let volume = platform.volume(&member).await?;
        found.extend(describe_data(platform, &member, &volume, own).await?);
    }
    Ok(found)
}

/// Describes the data on a member's volume, and that of its server.
async fn describe_data(
    platform: &dyn Platform,
    member: &str,
    volume: &Volume,
    own: &str,
) -> Result<Vec<String>> {
    let mut found = Vec::new();
    if volume.file_data {
        found.push(format!("{member} has a data directory of file storage"));
    }
    let status = match platform.instance(member).await? {
        Some(_) => Some(platform.node(member)?.seal_status().await?),
        None => None,
    };
    let is_unused = |status: &SealStatus| {
        status.storage_type == StorageKind::Pebbledb.name() && !status.initialized
    };
    // A server creates the store as soon as it starts.
    if volume.pebbledb_data && !status.as_ref().is_some_and(is_unused) {
        found.push(format!(
            "{member} has a pebbledb store, which is known to be empty only while its server runs"
        ));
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
        return Ok(found);
    };
    found.push(match status.cluster_id {
        Some(id) if id == own => format!("{member} serves the cluster that the snapshot is of"),
        Some(id) => format!("{member} serves another cluster, {id}"),
        None if status.initialized => format!("{member} is initialised and sealed"),
        None => return Ok(found),
    });
    Ok(found)
}
