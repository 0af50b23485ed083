//! Checks that a source's storage has all that its server needs and serves.
//!
//! A server takes an empty file for no entry, and a missing table for a new one. One that runs
//! serves both from memory until it is sealed. So no comparison of two copies shows such a loss.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;

use super::Findings;
use super::server::client_entries::ClientEntries;
use super::server::clients;
use super::server::second_unseal::MountTables;
use crate::context::sealed_source::{AUTH_TABLES, CLUSTER, MOUNT_TABLES, SEAL, SealedData};
use crate::context::{Configuration, Context, Error, Result, read_namespaces, read_tables};
use baoctl_bao::SealStatus;
use baoctl_core::model::{CheckStatus, StorageKind, counted};
use baoctl_storage::barrier::KEYRING;
use baoctl_storage::barrier::offline::{is_of_mount_table, split_namespace};
use baoctl_storage::key::{TEMP_SUFFIX, is_vital, key_to_path};
use baoctl_storage::{AUDIT_TABLES, DigestList, DigestSource, SourceState};

pub(super) const EMPTY_FILES: &str = "data-empty-files";
pub(super) const UNOWNED: &str = "data-unowned";
const TABLES: &str = "data-tables";

/// What each initialised server has. A table is one entry, or one below it for each row.
const REQUIRED: [&str; 5] = [
    SEAL,
    CLUSTER,
    MOUNT_TABLES[0],
    MOUNT_TABLES[1],
    AUTH_TABLES[0],
];
const NO_RESTART: &str = "do not restart or seal the server: it serves this from memory";

/// The tables and the data of mounts, by the names of the entries.
#[derive(Default)]
pub(super) struct Inventory {
    /// The keys of empty files.
    empty: Vec<String>,
    /// The keys of tables and rows, and of [`REQUIRED`] entries.
    core: BTreeSet<String>,
    /// The number of entries below each prefix of a mount, such as `logical/UUID/`.
    prefixes: BTreeMap<String, u64>,
    /// True if an audit device has logged a request.
    pub(super) has_audit_salt: bool,
    pub(super) tables: MountTables,
    pub(super) clients: ClientEntries,
}

impl Inventory {
    fn of(manifest: &DigestList) -> Result<Self> {
        let (mut entries, mut key, mut found) =
            (manifest.digests(), String::new(), Self::default());
        while let Some(digest) = entries.next_digest(&mut key)? {
            found.add(&key, digest.bytes);
        }
        Ok(found)
    }

    pub(super) fn add(&mut self, key: &str, bytes: u64) {
        let (namespace, name) = split_namespace(key);
        self.tables.add(key);
        self.clients.add_key(key, bytes);
        if bytes == 0 {
            if !key.ends_with(TEMP_SUFFIX) && is_data(name) {
                self.empty.push(key.to_owned());
            }
        } else if name.starts_with("logical/") || name.starts_with("auth/") {
            if let Some((end, _)) = name.match_indices('/').nth(1) {
                let prefix = &key[..=namespace.len() + end];
                match self.prefixes.get_mut(prefix) {
                    Some(count) => *count += 1,
                    None => drop(self.prefixes.insert(prefix.to_owned(), 1)),
                }
            }
        } else if key.starts_with("audit/") {
            self.has_audit_salt = true;
        } else if is_of_mount_table(key) || [SEAL, CLUSTER, KEYRING, AUDIT_TABLES[0]].contains(&key)
        {
            self.core.insert(key.to_owned());
        }
    }

    /// True if the entry exists, or a row below it.
    fn has(&self, key: &str) -> bool {
        let rows = format!("{key}/");
        let next = self.core.range(rows.clone()..).next();
        self.core.contains(key) || next.is_some_and(|it| it.starts_with(&rows))
    }

    /// Lists the tables of the root namespace that the data lacks.
    pub(super) fn list_missing_tables(&self) -> Vec<&'static str> {
        let tables = REQUIRED.into_iter().filter(|it| is_of_mount_table(it));
        tables.filter(|it| !self.has(it)).collect()
    }

    /// Lists the required entries that have no file, and the tables that unowned data lacks.
    fn list_missing(&self, unowned: &[(&str, u64)]) -> BTreeSet<String> {
        let audit = self.has_audit_salt.then_some(AUDIT_TABLES[0]);
        let mut wanted: Vec<String> = REQUIRED.into_iter().chain(audit).map(From::from).collect();
        // Others are not always written: a storage with transactions has no empty table, and before
        // 2.6 the root's tables had the rows of each child.
        for (prefix, _) in unowned {
            let (namespace, name) = split_namespace(prefix);
            let in_namespace = |table: &str| format!("{namespace}{table}");
            let mut all = MOUNT_TABLES.into_iter().chain(AUTH_TABLES);
            if all.any(|it| self.core.contains(&in_namespace(it))) {
                let is_auth = name.starts_with("auth/");
                wanted.extend(if is_auth { AUTH_TABLES } else { MOUNT_TABLES }.map(in_namespace));
            }
        }
        wanted.retain(|it| !self.has(it) && !self.empty.contains(it));
        wanted.into_iter().collect()
    }

    /// Lists the prefixes with data for which `is_owned` is false, and their numbers of entries.
    pub(super) fn list_unowned(&self, is_owned: impl Fn(&str) -> bool) -> Vec<(&str, u64)> {
        let all = self.prefixes.iter();
        let all = all.map(|(prefix, count)| (prefix.as_str(), *count));
        all.filter(|it| !is_owned(it.0)).collect()
    }

    /// Returns the UUIDs in the stored tables; `None` if a table cannot be decrypted here.
    async fn read_stored(
        &self,
        ctx: &Context,
        status: &SealStatus,
    ) -> Result<Option<BTreeSet<String>>> {
        let tables = self.core.iter().filter(|it| is_of_mount_table(it));
        let (whole, rows): (Vec<&String>, Vec<&String>) =
            tables.partition(|it| split_namespace(it).1.matches('/').count() == 1);
        let mut uuids: BTreeSet<String> = rows.iter().map(|it| last_part(it).into()).collect();
        if whole.is_empty() {
            return Ok(Some(uuids));
        } else if status.recovery_seal || status.storage_type != StorageKind::File.name() {
            return Ok(None);
        }
        let read = async {
            let data = SealedData::open(ctx, &ctx.find_source_keys().await?, status.t).await?;
            for table in whole {
                uuids.extend(data.list_uuids(table).await?);
            }
            Ok(uuids)
        };
        match read.await {
            // The checks of the keys and the trial restore refuse shares that do not open the data.
            Err(Error::Refused { .. }) => Ok(None),
            read => read.map(Some),
        }
    }
}

/// False for what a server writes only to tell others of itself.
fn is_data(name: &str) -> bool {
    !name.starts_with("core/") || is_vital(name)
}

/// Returns the UUID at the end of a row's key, or of a mount's prefix.
fn last_part(key: &str) -> &str {
    let mut parts = key.trim_end_matches('/').rsplit('/');
    parts.next().unwrap_or_default()
}

/// Returns the mounts that the source serves; `None` if it cannot be asked.
async fn read_served(
    ctx: &Context,
    status: &SealStatus,
    inventory: &Inventory,
) -> Result<Option<Configuration>> {
    if status.sealed || ctx.lacks_token().await? {
        return Ok(None);
    }
    let read = async {
        let (node, token) = (
            ctx.node(&ctx.first()?)?,
            ctx.find_source_keys().await?.token,
        );
        let mut served = read_tables(node.as_ref(), &token).await?;
        let mut keys = inventory.core.iter().chain(inventory.prefixes.keys());
        if keys.any(|it| !split_namespace(it).0.is_empty()) {
            served.namespaces = read_namespaces(node.as_ref(), &token).await?;
        }
        Ok::<_, Error>(served)
    };
    match read.await {
        // The checks of the token and of the namespaces say why.
        Err(error) if !error.is_transient() => Ok(None),
        read => read.map(Some),
    }
}

/// Returns the path of each mount and auth method by its UUID.
fn list_routes(served: &Configuration) -> BTreeMap<String, String> {
    let mut routes = BTreeMap::new();
    for scope in served.scopes() {
        for (start, table) in [("", scope.mounts), ("auth/", scope.auth)] {
            for (path, mount) in table.iter().filter(|it| !it.1.uuid.is_empty()) {
                routes.insert(mount.uuid.clone(), format!("{}{start}{path}", scope.path));
            }
        }
    }
    routes
}

/// Returns the paths of the served mounts that the stored tables lack.
///
/// It reads both again if there are any: a client may have added or removed one between the reads.
async fn list_unstored(
    ctx: &Context,
    status: &SealStatus,
    mut routes: BTreeMap<String, String>,
    stored: &BTreeSet<String>,
) -> Result<Vec<String>> {
    routes.retain(|uuid, _| !stored.contains(uuid));
    if !routes.is_empty() {
        let (first, meter) = (ctx.first()?, ctx.meter.as_ref());
        let manifest = ctx.platform.data_manifest(&first, SourceState::Live, meter);
        let again = Inventory::of(&manifest.await?)?;
        if let Some(stored) = again.read_stored(ctx, status).await?
            && let Some(served) = read_served(ctx, status, &again).await?
        {
            let served = list_routes(&served);
            routes.retain(|uuid, _| !stored.contains(uuid) && served.contains_key(uuid));
        }
    }
    Ok(routes.into_values().sorted().collect())
}

/// Names empty files, missing tables, served mounts that are not stored, and data without a mount.
///
/// `status` is that of the source's server, or what its data says in its place.
pub(super) async fn check(
    ctx: &Context,
    (status, is_serving): (Option<&SealStatus>, bool),
    inventory: &Inventory,
    findings: &mut Findings,
) -> Result<()> {
    check_empty_files(inventory, is_serving, findings)?;
    // Without a keyring this may be no data directory at all, which another check says.
    if !inventory.has(KEYRING) || inventory.empty.iter().any(|it| is_vital(it)) {
        return Ok(());
    }
    let (mut stored, mut routes) = (None, None);
    if let Some(status) = status {
        let node = is_serving.then(|| ctx.node(&ctx.first()?)).transpose()?;
        Box::pin(clients::check_move(
            ctx,
            &inventory.clients,
            node.as_deref(),
            findings,
        ))
        .await?;
        stored = inventory.read_stored(ctx, status).await?;
        let served = read_served(ctx, status, inventory).await?;
        routes = served.as_ref().map(list_routes);
    }
    let unowned = inventory.list_unowned(|prefix| {
        let uuid = last_part(prefix);
        match (&stored, &routes) {
            (Some(stored), _) => stored.contains(uuid),
            (None, Some(routes)) => routes.contains_key(uuid),
            (None, None) => true,
        }
    });
    let missing = inventory.list_missing(&unowned);
    if !missing.is_empty() {
        let why = format!("the data lacks {}", missing.iter().join(", "));
        findings.fail(TABLES, why, advise(&missing, is_serving));
        return Ok(());
    }
    if let (Some(status), Some(stored), Some(routes)) = (status, &stored, routes) {
        let paths = list_unstored(ctx, status, routes, stored).await?;
        if !paths.is_empty() {
            let why = format!("served, but not in the stored tables: {}", paths.join(", "));
            let hint = format!(
                "{NO_RESTART}. A change of each lets it write the table again: `bao secrets tune \
                 -description=TEXT PATH`, or `bao auth tune -description=TEXT PATH`"
            );
            findings.fail(TABLES, why, hint);
            return Ok(());
        }
    }
    warn_of_unowned(&unowned, findings);
    Ok(())
}

/// Names data that no mount owns.
pub(super) fn warn_of_unowned(unowned: &[(&str, u64)], findings: &mut Findings) {
    if unowned.is_empty() {
        return;
    }
    let describe =
        |(prefix, count): &(&str, u64)| format!("{prefix} ({})", counted(count, "entry"));
    let why = format!("no mount owns {}", unowned.iter().map(describe).join(", "));
    let hint = "these entries move too, but no client can read them. If a mount has vanished, put \
                its table back from a backup first: `baoctl docs damaged-data`";
    findings.warn(UNOWNED, why, hint);
}

/// Names each empty file. It fails for one that the server needs, or may still serve.
fn check_empty_files(inventory: &Inventory, is_serving: bool, out: &mut Findings) -> Result<()> {
    let (vital, others): (Vec<String>, Vec<String>) =
        inventory.empty.iter().cloned().partition(|it| is_vital(it));
    let describe = |keys: &[String]| -> Result<String> {
        let paths: Vec<String> = keys.iter().map(|it| key_to_path(it)).try_collect()?;
        let files = counted(paths.len(), "empty file");
        Ok(format!("the data has {files}: {}", paths.join(", ")))
    };
    if !vital.is_empty() {
        out.fail(EMPTY_FILES, describe(&vital)?, advise(&vital, is_serving));
    }
    if !others.is_empty() && is_serving {
        let hint = "the server may still serve these entries from memory, until it is sealed. Read \
                    and write each again, or put its file back from a backup. To give one up, \
                    remove its file";
        out.fail(EMPTY_FILES, describe(&others)?, hint);
    } else if !others.is_empty() {
        let hint = "these entries are lost already, and only a backup has them: put their files \
                    back before the move";
        out.warn(EMPTY_FILES, describe(&others)?, hint);
    }
    Ok(())
}

/// Says how these entries come back.
pub(super) fn advise(keys: impl IntoIterator<Item: AsRef<str>>, is_serving: bool) -> String {
    if !is_serving {
        return "do not start or unseal a server on this data: it would take the entry for new. Put \
                the file back from a backup: `baoctl docs damaged-data`"
            .to_owned();
    }
    let cure = |key: &str| {
        let name = split_namespace(key).1;
        let local = if name.contains("local-") {
            " -local"
        } else {
            ""
        };
        let (noun, kind) = match name {
            KEYRING => return "`bao operator rotate` writes the keyring again".to_owned(),
            _ if MOUNT_TABLES.contains(&name) => ("secrets", "kv"),
            _ if AUTH_TABLES.contains(&name) => ("auth", "userpass"),
            _ => return format!("Put {key} back from a backup: `baoctl docs damaged-data`"),
        };
        format!(
            "`bao {noun} enable{local} -path=rewrite {kind} && bao {noun} disable rewrite` lets it \
             write {name} again"
        )
    };
    let mut cures = keys.into_iter().map(|it| cure(it.as_ref())).unique();
    format!("{NO_RESTART}. {}", cures.join(". "))
}

/// Refuses a source that has lost entries since the preflight checks. Only a serving one is asked.
pub async fn require_complete_source(
    ctx: &Context,
    manifest: &DigestList,
    is_serving: bool,
) -> Result<()> {
    let mut status = None;
    if is_serving {
        status = Some(ctx.node(&ctx.first()?)?.seal_status().await?);
    }
    let mut findings = Findings::default();
    let (server, inventory) = ((status.as_ref(), is_serving), Inventory::of(manifest)?);
    check(ctx, server, &inventory, &mut findings).await?;
    let mut found = findings.list.into_iter();
    found
        .find(|it| it.status == CheckStatus::Fail)
        .map_or(Ok(()), |it| {
            Err(Error::refused(format!("{}; {}", it.message, it.hint)))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn inventory(more: &[(&str, u64)]) -> Inventory {
        let mut found = Inventory::default();
        let required = REQUIRED.map(|it| (it, 1));
        for (key, bytes) in required.iter().chain(more) {
            found.add(key, *bytes);
        }
        found
    }

    #[test]
    fn unfinished_writes_and_locks_are_no_empty_entries() {
        let keys = [
            "core/mounts.temp",
            "core/migration",
            "core/leader/a",
            "sys/a",
        ];
        assert_eq!(inventory(&keys.map(|it| (it, 0))).empty, ["sys/a"]);
    }

    #[test]
    fn table_that_is_not_always_written_is_missed_only_beside_unowned_data() {
        let found = inventory(&[
            ("auth/a/user/joe", 1),
            ("namespaces/old/logical/b/x", 1),
            ("namespaces/new/logical/c/x", 1),
            ("namespaces/new/core/local-mounts", 1),
        ]);
        assert!(found.list_missing(&[]).is_empty());
        let missing = found.list_missing(&found.list_unowned(|_| false));
        assert_eq!(
            Vec::from_iter(missing),
            ["core/local-auth", "namespaces/new/core/mounts"]
        );
    }
}
