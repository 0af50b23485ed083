//! Compares the converted source with a snapshot of the new cluster, entry by entry.
//!
//! The rules are as strict as OpenBao 2.6.2 allows. Without clients, one and three voters changed
//! only this after the restore and two more unseals: the four mount tables became one entry per
//! mount; a leader advertisement, a lock and a TLS keyring appeared; entries of expired tokens and
//! leases disappeared. What clients write after the migration is counted separately, by prefix.

use std::collections::{BTreeMap, HashSet};

use super::bounded::TruncatedList;
use super::digests::DigestSource;
use super::error::Result;
use super::snapshot::{RAFT_TLS, merge_digests, prefix_of};

/// Autopilot's settings, which a run writes while it waits for new voters.
const AUTOPILOT: &str = "core/raft/autopilot/configuration";
/// The tables of file storage; true if the table may be empty.
const TABLES: [(&str, bool); 4] = [
    ("core/mounts", false),
    ("core/auth", false),
    ("core/local-mounts", false),
    ("core/local-auth", true),
];

/// The root key, and its name before OpenBao 2.3. A newer server renames it with its next keyring.
const ROOT_KEY: &str = "core/root-key";
const OLD_ROOT_KEY: &str = "core/master";
/// Entries that no ordinary request changes or removes. A temporary cluster has others.
const OF_THE_CLUSTER: [&str; 10] = [
    "core/cluster/local/info",
    "core/hsm/barrier-unseal-keys",
    "core/keyring",
    "core/recovery-config",
    "core/recovery-key",
    "core/seal-config",
    "core/shamir-kek",
    "sys/token/salt",
    OLD_ROOT_KEY,
    ROOT_KEY,
];
/// Up to 2.4 a server writes this entry at each unseal.
const FEATURE_FLAGS: &str = "core/cluster/feature-flags";
/// No client can write this policy. A server of 2.7 replaces that of an older one.
const WRAPPING_POLICY: &str = "sys/policy/response-wrapping";
/// Failed logins. A server removes those whose lockout has ended.
const LOCKED_USERS: &str = "core/login/lockedUsers/";
/// Directories in which an engine removes entries by itself. Keys, issuers and roles are elsewhere.
const TIDIED: [&str; 7] = [
    "acme/",
    "certs/",
    "crls/",
    "delta-wal/",
    "otp/",
    "revoked/",
    "wal/",
];

const TOKEN_ID: &str = "sys/token/id/";
const TOKEN_ACCESSOR: &str = "sys/token/accessor/";
const TOKEN_PARENT: &str = "sys/token/parent/";
const LEASE: &str = "sys/expire/id/";
const LEASE_BY_TOKEN: &str = "sys/expire/token/";

/// Changes to accept in a comparison.
#[derive(Debug, Clone, Default)]
pub struct ParityOptions {
    /// Prefixes of engines that write by themselves, for example `logical/<uuid>/` of a database
    /// engine. Only what such an engine tidies may be gone.
    pub volatile_prefixes: Vec<String>,
    /// `logical/<uuid>/` of the cubbyhole mounts, whose entries disappear with their tokens.
    pub cubbyholes: Vec<String>,
    /// True if clients could write. Entries that were added or changed then count as written,
    /// except those of the seal and the cluster's identity. Those that are gone count as deleted,
    /// which is true only if the copy is known to have been complete.
    pub served: bool,
}

/// The result of a comparison: each key of either side in exactly one class.
///
/// The comparison passes if `missing` and `unexplained` are empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Parity {
    /// Equal on both sides.
    pub identical: u64,
    /// Mount tables that the server split into one entry per mount, and those entries.
    pub rewritten: TruncatedList<String>,
    /// Entries that a Raft server creates for itself.
    pub new: TruncatedList<String>,
    /// Changed by the server itself: tokens, leases, and the given prefixes.
    pub volatile: TruncatedList<String>,
    /// Added or changed by clients after the migration.
    pub written: TruncatedList<String>,
    /// Expired leases, with their tokens and the entries of those.
    pub expired: TruncatedList<String>,
    /// Deleted by clients after the migration.
    pub deleted: TruncatedList<String>,
    /// In the source only, without a known reason.
    pub missing: TruncatedList<String>,
    /// Different or new, without a known reason.
    pub unexplained: TruncatedList<String>,
    /// Number of volatile and written entries by [prefix](prefix_of).
    pub volatile_by_prefix: BTreeMap<String, u64>,
}

impl Parity {
    /// True if nothing is missing or unexplained.
    pub fn passed(&self) -> bool {
        self.missing.is_empty() && self.unexplained.is_empty()
    }
}

/// Compares the source with a snapshot of the new cluster.
///
/// `reference` has the value digests of the conversion.
pub fn parity(
    reference: &mut dyn DigestSource,
    snapshot: &mut dyn DigestSource,
    options: &ParityOptions,
) -> Result<Parity> {
    let mut classifier = Classifier {
        options,
        found: Parity::default(),
        gone: Vec::new(),
        changed_ids: Vec::new(),
        tables: BTreeMap::new(),
        lacks_root_key: false,
        gone_rows: Vec::new(),
        mounts_with_data: HashSet::new(),
    };
    merge_digests(reference, snapshot, &mut |key, was, is| {
        if let Some(uuid) = is.and(mount_of(key))
            && !classifier.mounts_with_data.contains(uuid)
        {
            classifier.mounts_with_data.insert(uuid.to_owned());
        }
        match (was, is) {
            (Some(_), None) => classifier.add_removed(key),
            (None, Some(_)) => classifier.add_new(key),
            (was, is) if was == is => classifier.found.identical += 1,
            _ => classifier.add_changed(key),
        }
    })?;
    Ok(classifier.finish())
}

struct Classifier<'a> {
    options: &'a ParityOptions,
    found: Parity,
    /// Token, lease and cubbyhole entries that disappeared. The reason is known only at the end.
    gone: Vec<String>,
    /// Salted ids of changed tokens: a token is marked before it is revoked, and its lease goes
    /// first.
    changed_ids: Vec<String>,
    /// Mount tables: true if the table disappeared, and the number of its new entries.
    tables: BTreeMap<String, (bool, u64)>,
    /// True if the root key is gone under its old name, and has not appeared under the new one.
    lacks_root_key: bool,
    /// Rows of mount tables that disappeared.
    gone_rows: Vec<String>,
    /// The UUID of each mount that has entries in the new store.
    mounts_with_data: HashSet<String>,
}

impl Classifier<'_> {
    fn add_new(&mut self, key: &str) {
        if let Some(table) = table_of(key) {
            self.tables.entry(table.to_owned()).or_default().1 += 1;
            self.found.rewritten.push(key.to_owned());
        } else if key == ROOT_KEY && self.lacks_root_key {
            self.lacks_root_key = false;
            self.found.rewritten.push(OLD_ROOT_KEY.to_owned());
            self.found.rewritten.push(key.to_owned());
        } else if key == "core/lock"
            || key == RAFT_TLS
            || key.starts_with("core/leader/")
            || key == AUTOPILOT
            || key.starts_with("core/versions/")
            // A server without a table of audit devices writes an empty one.
            || matches!(key, "core/audit" | "core/local-audit")
            // A device of a stanza makes its salt at its first use.
            || key.starts_with("audit/") && key.ends_with("/salt")
        {
            self.found.new.push(key.to_owned());
        } else {
            self.add_written(key);
        }
    }

    fn add_changed(&mut self, key: &str) {
        // The server replaces a keyring after 24 hours, and a new leader takes the lock.
        if matches!(key, RAFT_TLS | AUTOPILOT | "core/lock") {
            self.found.new.push(key.to_owned());
        // A busy server saves its keyring every few minutes. It could read the keyring, since it
        // serves. OpenBao 2.0 keeps its tables whole on Raft, so a new mount changes them.
        } else if matches!(key, "core/keyring" | ROOT_KEY | OLD_ROOT_KEY)
            || self.options.served && TABLES.iter().any(|(table, _)| *table == key)
        {
            self.found.rewritten.push(key.to_owned());
        } else {
            self.changed_ids
                .extend(local_key(key).strip_prefix(TOKEN_ID).map(str::to_owned));
            self.add_written(key);
        }
    }

    fn add_removed(&mut self, key: &str) {
        if TABLES.iter().any(|(table, _)| *table == local_key(key)) {
            self.tables.entry(key.to_owned()).or_default().0 = true;
        } else if key == OLD_ROOT_KEY {
            self.lacks_root_key = true;
        } else if self.is_tidied(key) {
            self.add_written(key);
        // An earlier leader.
        } else if key.starts_with("core/leader/") {
            self.found.new.push(key.to_owned());
        } else if is_of_token(key) || starts_with_any(key, &self.options.cubbyholes) {
            self.gone.push(key.to_owned());
        } else if table_of(key).is_some() {
            self.gone_rows.push(key.to_owned());
        } else {
            self.add_deleted(key);
        }
    }

    /// Classifies an entry that the server does not remove by itself.
    fn add_deleted(&mut self, key: &str) {
        if self.may_be_written(key) {
            self.found.deleted.push(key.to_owned());
        } else {
            self.found.missing.push(key.to_owned());
        }
    }

    fn finish(mut self) -> Parity {
        for (table, (gone, rows)) in std::mem::take(&mut self.tables) {
            let may_be_empty = TABLES.contains(&(local_key(&table), true));
            if gone && rows == 0 && !may_be_empty {
                self.add_deleted(&table);
            } else if gone {
                self.found.rewritten.push(table);
            }
        }
        // A client that removes a mount removes its entries first.
        for row in std::mem::take(&mut self.gone_rows) {
            let uuid = row.rsplit('/').next().unwrap_or_default();
            if self.mounts_with_data.contains(uuid) {
                self.found.missing.push(row);
            } else {
                self.add_deleted(&row);
            }
        }
        if self.lacks_root_key {
            self.found.missing.push(OLD_ROOT_KEY.to_owned());
        }
        self.classify_gone();
        self.found
    }

    /// Accepts missing entries of expired tokens and leases.
    ///
    /// A lease may expire. A token may disappear, or be marked for it, with its lease, and one
    /// accessor per token; its other entries with any of them. Only a client revokes the others.
    fn classify_gone(&mut self) {
        let gone = std::mem::take(&mut self.gone);
        let changed = std::mem::take(&mut self.changed_ids);
        let keys = || gone.iter().map(|key| local_key(key));
        let ids = keys().filter_map(|key| key.strip_prefix(TOKEN_ID));
        let ids: HashSet<&str> = ids.chain(changed.iter().map(String::as_str)).collect();
        let leases = keys().filter(|key| key.starts_with(LEASE));
        let leases: HashSet<&str> = leases.filter_map(token_of).collect();
        let any_lease = keys().any(|key| key.starts_with(LEASE));
        let mut accessors = ids.iter().filter(|id| leases.contains(*id)).count();
        for whole in &gone {
            let key = local_key(whole);
            let reason = if let Some(id) = key.strip_prefix(TOKEN_ID) {
                leases.contains(id)
            } else if key.starts_with(LEASE) {
                token_of(key).is_none_or(|id| ids.contains(id))
            } else if key.starts_with(TOKEN_PARENT) {
                token_of(key).is_some_and(|id| ids.contains(id))
            } else if key.starts_with(TOKEN_ACCESSOR) {
                let one = accessors > 0;
                accessors = accessors.saturating_sub(1);
                one
            } else if key.starts_with(LEASE_BY_TOKEN) {
                any_lease
            } else {
                !ids.is_empty()
            };
            if reason {
                self.found.expired.push(whole.clone());
            } else {
                self.add_deleted(whole);
            }
        }
    }

    /// True if the server removes such an entry by itself.
    fn is_tidied(&self, key: &str) -> bool {
        let engines = self.options.volatile_prefixes.iter();
        let mut within = engines.filter_map(|prefix| key.strip_prefix(prefix));
        within.any(|rest| TIDIED.iter().any(|it| rest.starts_with(it)))
            || local_key(key).starts_with(LOCKED_USERS)
    }

    fn may_be_written(&self, key: &str) -> bool {
        let is_root_table = TABLES.iter().any(|(table, _)| *table == key);
        self.options.served && !is_root_table && !OF_THE_CLUSTER.contains(&key)
    }

    /// Classifies an entry that was added or changed.
    fn add_written(&mut self, key: &str) {
        let is_volatile = is_of_token(key)
            || key == FEATURE_FLAGS
            || local_key(key) == WRAPPING_POLICY
            || local_key(key).starts_with(LOCKED_USERS)
            || starts_with_any(key, &self.options.cubbyholes)
            || starts_with_any(key, &self.options.volatile_prefixes);
        let class = if is_volatile {
            &mut self.found.volatile
        } else if self.may_be_written(key) {
            &mut self.found.written
        } else {
            return self.found.unexplained.push(key.to_owned());
        };
        class.push(key.to_owned());
        let counts = &mut self.found.volatile_by_prefix;
        *counts.entry(prefix_of(key).to_owned()).or_default() += 1;
    }
}

fn starts_with_any(key: &str, prefixes: &[String]) -> bool {
    let mut prefixes = prefixes.iter().filter(|prefix| !prefix.is_empty());
    prefixes.any(|prefix| key.starts_with(prefix.as_str()))
}

/// True if the key belongs to a token or a lease; `sys/token/salt` does not.
fn is_of_token(key: &str) -> bool {
    let starts = |prefix| local_key(key).starts_with(prefix);
    let mut of_tokens = [TOKEN_ID, TOKEN_ACCESSOR, TOKEN_PARENT].into_iter();
    of_tokens.any(starts) || starts(LEASE) || starts(LEASE_BY_TOKEN)
}

/// Returns the key within its namespace, without `namespaces/<uuid>/`.
fn local_key(key: &str) -> &str {
    let child = key.strip_prefix("namespaces/");
    let child = child.and_then(|rest| rest.split_once('/'));
    child.filter(|it| is_uuid(it.0)).map_or(key, |it| it.1)
}

/// Returns the salted token id at the end of a key: `h` and a SHA-256 in hex.
///
/// In a child namespace the id of the namespace follows it.
fn token_of(key: &str) -> Option<&str> {
    let last = key.rsplit('/').next()?;
    let last = last.split_once('.').map_or(last, |(salted, _)| salted);
    let hexed = last.strip_prefix('h')?;
    (hexed.len() == 64 && hexed.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(last)
}

/// Returns the mount table of a row, in any namespace: `core/mounts` of `core/mounts/<uuid>`.
fn table_of(key: &str) -> Option<&str> {
    let (table, row) = key.rsplit_once('/')?;
    let known = TABLES.iter().any(|(name, _)| *name == local_key(table));
    (known && is_uuid(row)).then_some(table)
}

/// Returns the UUID of the mount or auth method that stores an entry.
fn mount_of(key: &str) -> Option<&str> {
    let (kind, rest) = local_key(key).split_once('/')?;
    let (uuid, _) = rest.split_once('/')?;
    matches!(kind, "logical" | "auth").then_some(uuid)
}

fn is_uuid(id: &str) -> bool {
    id.len() == 36 && uuid::Uuid::try_parse(id).is_ok()
}

#[cfg(test)]
mod tests;
