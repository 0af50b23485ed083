//! Finds data on which a server panics at each further unseal, by the names of its entries.
//!
//! File storage has all mounts of a namespace in one entry. A server on a storage with transactions
//! splits those tables at its first unseal, but removes only the root's (openbao#3921).

use crate::check::SnapshotFile;
use crate::context::sealed_source::{AUTH_TABLES, MOUNT_TABLES};
use crate::context::{Context, Result, bail};
use baoctl_core::model::{Finding, StorageKind};
use baoctl_storage::barrier::offline::split_namespace;

const ID: &str = "data-namespaces";
const CURE: &str = "do not restart, seal or upgrade a server that still serves, and keep its leader. The cure is to \
                    move the old data directory again with baoctl: `baoctl docs moved-by-hand`";

/// The tables of mounts and auth methods that have the layout of file storage.
#[derive(Default)]
pub(in crate::check) struct MountTables {
    of_root: bool,
    /// The key of the first one in a child namespace.
    pub(in crate::check) of_child: Option<String>,
}

impl MountTables {
    pub(in crate::check) fn add(&mut self, key: &str) {
        match split_namespace(key) {
            ("", name) => self.of_root |= name == MOUNT_TABLES[0],
            (_, name) if MOUNT_TABLES.contains(&name) || AUTH_TABLES.contains(&name) => {
                self.of_child.get_or_insert_with(|| key.to_owned());
            }
            _ => {}
        }
    }

    /// Returns a failure if a server has split the root's table, and left that of a child.
    pub(in crate::check) fn find_panic(&self) -> Option<Finding> {
        let table = self.of_child.as_ref().filter(|_| !self.of_root)?;
        let why = format!(
            "a server panics at each further unseal of this data: a child namespace has the table {table} of file \
             storage, as `bao operator migrate` leaves it"
        );
        Some(Finding::fail(ID, why, CURE))
    }
}

/// Says why a stopped server panics on its Raft store, and the cure. Others report an unreadable one.
pub(in crate::check) async fn find_panic_of_store(ctx: &Context) -> Option<String> {
    let entries = ctx
        .hash_store(ctx.platform.stores()?, StorageKind::Raft)
        .await
        .ok()?;
    let mut tables = MountTables::default();
    for key in entries.keys() {
        tables.add(&key);
    }
    tables
        .find_panic()
        .map(|it| format!("{}: {}", it.message, it.hint))
}

impl SnapshotFile {
    /// Returns a failure if the server of this snapshot panics at its next unseal.
    pub fn find_panic(&self) -> Option<Finding> {
        self.statistics.inventory.tables.find_panic()
    }

    /// Refuses that data, on which no member of a repair could start.
    pub fn require_no_panic(&self) -> Result<()> {
        match self.find_panic() {
            Some(Finding { message, hint, .. }) => bail!("{message}: {hint}"),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_table_of_a_child_beside_rows_of_the_root_panics() {
        let panics = |keys: [&str; 2]| {
            let mut tables = MountTables::default();
            for key in keys {
                tables.add(key);
            }
            tables.find_panic().is_some()
        };
        assert!(panics(["core/mounts/1", "namespaces/a/core/mounts"]));
        assert!(panics(["core/mounts/1", "namespaces/a/core/local-auth"]));
        assert!(!panics(["core/mounts", "namespaces/a/core/mounts"]));
        assert!(!panics(["core/mounts/1", "namespaces/a/core/mounts/2"]));
        assert!(!panics([
            "core/mounts/1",
            "namespaces/a/logical/2/core/mounts"
        ]));
    }
}
