//! Compares the entries of the new cluster with those of the source.

pub mod exact;
pub mod replication;

use self::replication::StoreDigests;
use super::configuration::mount_paths;
use super::run_files::SealedCopyFiles;
use crate::action::prelude::*;
use baoctl_core::model::ParityCounts;
use baoctl_storage::barrier::UNSEAL_KEYS;
use baoctl_storage::changes::{Changes, MountPaths};
use baoctl_storage::{DigestList, DigestReader, Parity, ParityOptions};

/// Engines that write to their storage by themselves: rotation, tidying, periodic work.
const SELF_WRITING_ENGINES: [&str; 7] = [
    "database",
    "pki",
    "ldap",
    "openldap",
    "rabbitmq",
    "kubernetes",
    "ssh",
];

/// Entries that a server encrypts again at its unseal, if the key of its seal was rotated.
const OF_THE_SEAL: [&str; 2] = [UNSEAL_KEYS, "core/recovery-key"];

/// Returns the counts of a comparison.
pub fn parity_counts(parity: &Parity) -> ParityCounts {
    ParityCounts {
        identical: parity.identical,
        rewritten: parity.rewritten.total,
        new: parity.new.total,
        volatile: parity.volatile.total,
        written: parity.written.total,
        deleted: parity.deleted.total,
        expired: parity.expired.total,
        missing: parity.missing.total,
        unexplained: parity.unexplained.total,
    }
}

/// Finds the reason for each difference between the source and a store.
pub async fn classify_entries(
    ctx: &Context,
    store: &StoreDigests,
    configuration: &Configuration,
    served: bool,
) -> Result<Parity> {
    let mut volatile_prefixes =
        configuration.prefixes(|_, mount| SELF_WRITING_ENGINES.contains(&mount.kind.as_str()));
    if ctx.auto_seal().is_some() {
        volatile_prefixes.extend(OF_THE_SEAL.map(str::to_owned));
    }
    let options = ParityOptions {
        volatile_prefixes,
        cubbyholes: configuration.prefixes(|path, _| path == "cubbyhole/"),
        served,
    };
    let (mut source, mut found) = (
        DigestReader::open(&SealedCopyFiles::of(ctx).values)?,
        store.open()?,
    );
    blocking(move || baoctl_storage::parity(&mut source, &mut found, &options)).await
}

/// Counts the differences between the source and a store by mount.
pub async fn count_changes(
    ctx: &Context,
    store: &StoreDigests,
    configuration: &Configuration,
) -> Result<Changes> {
    let (mut source, mut found) = (
        DigestReader::open(&SealedCopyFiles::of(ctx).values)?,
        store.open()?,
    );
    let mounts = mount_paths(configuration);
    blocking(move || Changes::find(&mut source, &mut found, &mounts, &|_| true)).await
}

/// Names those of these mounts that have entries in a store.
pub async fn list_with_entries(store: &StoreDigests, mounts: MountPaths) -> Result<Vec<String>> {
    let mut entries = store.open()?;
    blocking(move || -> Result<_> {
        let nothing = DigestList::default();
        let found = Changes::find(&mut nothing.digests(), &mut entries, &mounts, &|_| true)?;
        let names = mounts.into_values();
        Ok(names.filter(|it| found.by_mount.contains_key(it)).collect())
    })
    .await
}

/// Returns the configuration of the source.
///
/// For a snapshot it is the new leader's: the rows of its tables are among the compared entries.
pub async fn source_configuration(
    ctx: &Context,
    leader: &str,
    token: &SecretString,
) -> Result<Configuration> {
    if let Some(configuration) = ctx.find::<Configuration>() {
        return Ok(configuration);
    }
    let node = ctx.node(leader)?;
    let mut found = read_tables(node.as_ref(), token).await?;
    if ctx.fact::<Source>()?.namespaces > 0 {
        found.namespaces = read_namespaces_with(node.as_ref(), token, true).await?;
    }
    Ok(found)
}
