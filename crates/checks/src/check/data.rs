//! Checks of the source's entries, by their names and sizes.

use std::collections::BTreeSet;

use indicatif::HumanBytes;

use super::Findings;
use super::completeness::{self, Inventory};
use super::entry_sizes::LargeValues;
use super::origin::{OLD_SEAL, Origin};
use super::space::{self, count_overhead};
use super::unread_mounts::UnreadMounts;
use crate::context::{ChildNamespaces, Context, Remedy, Result, Source, own_lock, read_namespaces};
use baoctl_bao::SealStatus;
use baoctl_core::model::{StorageKind, counted, parse_version};
use baoctl_platform::PEBBLEDB_LOCK;
use baoctl_storage::barrier::offline::split_namespace;
use baoctl_storage::barrier::{KEYRING, UNSEAL_KEYS};
use baoctl_storage::data_dir::{find_stray_directory, find_stray_file, is_foreign_lock};
use baoctl_storage::key::split;
use baoctl_storage::{DigestSource, SourceState, StorageError};

/// The runbook that moves what `bao operator migrate` would break or lose.
pub(super) const DEFAULT_RUNBOOK: &str = "migrate-raft";

/// Checks the source's entries. The returned [`Source`] has only their numbers and sizes.
pub(super) async fn check(
    ctx: &Context,
    server: Option<&SealStatus>,
    findings: &mut Findings,
) -> Result<Source> {
    let has_data = match server {
        _ if !ctx.has_external_storage() => true,
        Some(status) => super::external::check(ctx, status, findings).await?,
        None => false,
    };
    if !has_data {
        return Ok(Source::default());
    }
    let first = ctx.first()?;
    let manifest = ctx
        .platform
        .data_manifest(&first, SourceState::Live, ctx.meter.as_ref())
        .await?;

    let mut statistics = EntryStatistics::default();
    let has = |key: &str| manifest.get(key).is_some_and(|file| file.bytes > 0);
    let has_keyring = has(KEYRING);
    let (mut entries, mut key, mut stray) = (manifest.digests(), String::new(), None);
    let (mut mounts, mut overhead) = (UnreadMounts::default(), 0);
    while let Some(digest) = entries.next_digest(&mut key)? {
        // The file holds base64 within a few bytes of JSON.
        statistics.add(&key, digest.bytes, digest.bytes / 4 * 3);
        stray = stray.or_else(|| describe_stray(&key));
        mounts.add(&key);
        overhead += count_overhead(&key);
    }
    let is_serving = server.is_some_and(|it| !it.sealed);
    if let Some(what) = stray {
        findings.fail(
            "data-entries",
            format!("{what}, which the server did not write there"),
            "move it out of the data directory: it is a backup, or belongs to another program",
        );
    } else if has_keyring && manifest.get(UNSEAL_KEYS).is_none() {
        let [why, next] = OLD_SEAL;
        findings.fail("data-entries", why, next);
    } else if has_keyring {
        findings.pass("data-entries", statistics.describe());
    } else if is_serving && statistics.entries > 0 {
        let hint = completeness::advise([KEYRING], true);
        findings.fail("data-entries", StorageError::NoKeyring.to_string(), hint);
    } else {
        let hint = "check that this is the server's volume; \
                    if its data is lost, `baoctl restore FILE` brings back a backup";
        findings.fail("data-entries", StorageError::NoKeyring.to_string(), hint);
    }
    let inventory = &statistics.inventory;
    Box::pin(completeness::check(
        ctx,
        (server, is_serving),
        inventory,
        findings,
    ))
    .await?;
    check_other_files(ctx, &first, findings).await?;
    check_namespaces(ctx, server, &statistics, findings).await?;
    if let Some(server) = server {
        mounts.check(ctx, server, findings);
    }
    let locked = ctx.platform.read_entry(&first, own_lock::KEY).await?;
    if locked.is_none() {
        findings.pass("data-migration-lock", "no other migration is running");
    } else if locked.is_some_and(|it| is_foreign_lock(&it)) {
        let found = "the data directory has the migration lock of `bao operator migrate`, which runs or was killed. The \
                     data directory is the whole data, and the copy is incomplete";
        let hint = "when that program no longer runs, remove its lock with `bao operator migrate -reset -config=FILE`, \
                    and repeat the command: `baoctl docs moved-by-hand`";
        findings.fail("data-migration-lock", found, hint);
    } else if ctx.can_take_over_files()? {
        findings.pass(
            "data-migration-lock",
            "the run takes the data over from an earlier one",
        );
    } else {
        // Beside Raft files it is that of a finished migration, also if the release was set back.
        let storage = if ctx.platform.volume(&first).await?.raft_files {
            StorageKind::Raft
        } else {
            ctx.platform.release().await?.storage
        };
        let key = own_lock::KEY;
        let found = format!("the data directory has the migration lock `{key}`");
        findings.fail("data-migration-lock", found, migration_lock_hint(storage));
    }
    let source = statistics.check_sizes(false, findings);
    space::check_copies(
        ctx,
        &ctx.platform.members(),
        (source.bytes, overhead),
        findings,
    )
    .await?;
    Ok(source)
}

fn describe_stray(key: &str) -> Option<String> {
    let directory = |it| format!("the directory {it} in the data directory has files like entries");
    let file = |it| format!("the file {it} in the data directory looks like an entry");
    let found = find_stray_directory(key).map(directory);
    found.or_else(|| find_stray_file(key).map(file))
}

/// Warns of files that no server wrote. An audit log among them can fill the volume of the data.
async fn check_other_files(ctx: &Context, member: &str, findings: &mut Findings) -> Result<()> {
    let names = ctx.platform.volume(member).await?.other_files;
    let Some(first) = names.first() else {
        return Ok(());
    };
    let found = match names.len() {
        1 => format!("no server wrote the file {first}"),
        count => format!("no server wrote {count} files, for example {first}"),
    };
    let audit = ctx.platform.release().await?.audit;
    let log = audit.iter().find_map(|(device, audit)| {
        let name = split(audit.options.get("file_path")?).1;
        names.iter().any(|it| it == name).then_some((device, name))
    });
    let hint = log.map_or_else(
        || "baoctl leaves them where they are".to_owned(),
        |(device, name)| {
            format!(
                "the audit device {device} writes {name} there: a server that cannot write it answers no request, so keep the \
                 volume from filling up"
            )
        },
    );
    findings.warn("data-other-files", found, hint);
    Ok(())
}

fn migration_lock_hint(storage: StorageKind) -> String {
    let unfinished =
        "another migration is running or was interrupted: if it was baoctl's, run `baoctl resume`";
    match storage {
        StorageKind::Raft => {
            "leave it: after a finished migration it keeps servers from starting on the old data"
                .to_owned()
        }
        StorageKind::File => format!(
            "{unfinished}. If `bao operator migrate` crashed, remove its lock with `bao operator migrate -reset -config=FILE`"
        ),
        StorageKind::Pebbledb => format!(
            "{unfinished}. Otherwise the file `{PEBBLEDB_LOCK}` keeps every server from opening the store: remove it if this data was \
             never migrated"
        ),
    }
}

/// Counts entries by their names and sizes.
#[derive(Default)]
pub(super) struct EntryStatistics {
    pub(super) entries: u64,
    pub(super) bytes: u64,
    pub(super) namespaces: BTreeSet<String>,
    /// Child namespaces with a seal of their own.
    pub(super) sealed_namespaces: u64,
    /// True if one entry has all mounts, as on file storage.
    has_whole_table: bool,
    pub(super) large: LargeValues,
    leases: u64,
    pub(super) origin: Origin,
    pub(super) inventory: Inventory,
}

impl EntryStatistics {
    /// Counts an entry of `stored` bytes whose value has `value` bytes.
    pub(super) fn add(&mut self, key: &str, stored: u64, value: u64) {
        self.entries += 1;
        self.bytes += stored;
        self.origin.add(key);
        self.inventory.add(key, stored);
        self.has_whole_table |= split_namespace(key).1 == "core/mounts";
        if let Some(rest) = key.strip_prefix("namespaces/") {
            let id = rest.split('/').next().unwrap_or_default();
            self.namespaces.insert(id.to_owned());
            self.sealed_namespaces += u64::from(rest.ends_with("/core/seal-config"));
        }
        self.leases += u64::from(key.starts_with("sys/expire/id/"));
        self.large.add(key, value);
    }

    /// Checks origin, large values and leases. The returned [`Source`] has only the numbers and sizes.
    ///
    /// `is_target_on_raft` is true if a snapshot goes to a release that has its Raft stanza already.
    pub(super) fn check_sizes(self, is_target_on_raft: bool, findings: &mut Findings) -> Source {
        self.origin.check(findings);
        let max_entry_size = self
            .large
            .find_limit(is_target_on_raft && !self.has_whole_table);
        self.large.check(max_entry_size, findings);
        if self.leases > 0 {
            let hint = "the server revokes those that have expired at the first unseal";
            findings.warn("data-leases", counted(self.leases, "lease"), hint);
        }
        Source {
            max_entry_size,
            ..self.summarize()
        }
    }

    /// Says how many entries there are, and their size.
    pub(super) fn describe(&self) -> String {
        format!("{} entries, {}", self.entries, HumanBytes(self.bytes))
    }

    /// Returns the numbers and sizes.
    pub(super) fn summarize(&self) -> Source {
        Source {
            entries: self.entries,
            bytes: self.bytes,
            namespaces: self.namespaces.len() as u64,
            of_vault: self.origin.is_vault(),
            ..Source::default()
        }
    }
}

async fn check_namespaces(
    ctx: &Context,
    server: Option<&SealStatus>,
    statistics: &EntryStatistics,
    findings: &mut Findings,
) -> Result<()> {
    let id = "data-namespaces";
    if statistics.namespaces.is_empty() {
        findings.pass(id, "no child namespaces");
        return Ok(());
    }
    if let Some(panic) = statistics.inventory.tables.find_panic() {
        findings.add(panic);
        return Ok(());
    }
    let found = counted(statistics.namespaces.len(), "child namespace");
    let obstacle = match server {
        Some(_) if statistics.sealed_namespaces > 0 => Some(
            "some have their own seal, and these keys cannot read their entries: move or remove them first"
                .to_owned(),
        ),
        // A storage with transactions has the tables as Raft has them.
        Some(_) if ctx.has_external_storage() && ctx.auto_seal().is_none() && !statistics.has_whole_table => {
            findings.pass(id, found);
            return Ok(());
        }
        Some(_) if ctx.auto_seal().is_some() && ctx.children != ChildNamespaces::LeftBehind => Some(
            "their tables have to be encrypted again, and baoctl has no key of this seal. Change to unseal shares for the \
             move: `baoctl docs auto-unseal`"
                .to_owned(),
        ),
        Some(_) if ctx.lacks_keys() => {
            findings.remedy = Some(Remedy::OtherKeys);
            Some("their tables have to be encrypted again, which needs the unseal keys: give them with --keys-file".to_owned())
        }
        Some(server) => find_namespace_obstacle(ctx, server, findings).await?,
        // An earlier check has reported why the server cannot be asked.
        None => None,
    };
    match obstacle {
        Some(why) => findings.fail(id, found, why),
        None if ctx.children == ChildNamespaces::LeftBehind => {
            findings.pass(id, format!("{found}, which this runbook does not migrate"));
        }
        None => findings.pass(
            id,
            format!("{found}: the store gets their tables as Raft has them"),
        ),
    }
    Ok(())
}

/// Returns why the child namespaces cannot be moved, or `None` if they can.
async fn find_namespace_obstacle(
    ctx: &Context,
    server: &SealStatus,
    findings: &mut Findings,
) -> Result<Option<String>> {
    if ctx.children != ChildNamespaces::LeftBehind && parse_version(&server.version) < vec![2, 6] {
        let why = "baoctl moves child namespaces from OpenBao 2.6 on: upgrade the server first. Unmoved, they make it \
                   panic at its second unseal";
        return Ok(Some(why.to_owned()));
    }
    if ctx.children == ChildNamespaces::Broken {
        findings.remedy = Some(Remedy::OtherRunbook(DEFAULT_RUNBOOK));
        return Ok(Some(format!(
            "this runbook does not move child namespaces, and OpenBao would panic at its second unseal: use the runbook \
             {DEFAULT_RUNBOOK}"
        )));
    }
    if server.sealed {
        // The checks of the keys have read them from the data directory.
        return Ok(None);
    }
    let token = ctx.find_source_keys().await?.token;
    let read = read_namespaces(ctx.node(&ctx.first()?)?.as_ref(), &token).await;
    Ok(read
        .err()
        .map(|error| format!("the mounts of each namespace must be readable: {error}")))
}
