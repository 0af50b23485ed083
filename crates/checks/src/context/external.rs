//! A source on an external storage, such as a database. A copy of it is the data directory.

use serde::{Deserialize, Serialize};

use super::{Context, Result, SealedCopy, Source, ensure, fact};
use baoctl_core::journal::State;
use baoctl_core::model::{counted, quote};
use baoctl_storage::SourceState;

/// The type of the source's external storage, for example `postgresql`.
#[derive(Debug, Serialize, Deserialize)]
pub struct ExternalStorage(pub String);

/// The run has set the migration lock there. It cannot be read without a write.
#[derive(Debug, Serialize, Deserialize)]
pub struct StorageLock {}

/// The beginning of the source's keys in Consul, with its closing `/`. Empty at the top.
#[derive(Debug, Serialize, Deserialize)]
pub struct ConsulPrefix(String);

impl ConsulPrefix {
    /// Completes the stanza's `path` as `NewConsulBackend` of Vault does.
    pub fn of(path: Option<&str>) -> Self {
        let path = path.unwrap_or("vault");
        let path = format!("{}/", path.strip_suffix('/').unwrap_or(path));
        Self(path.strip_prefix('/').unwrap_or(&path).to_owned())
    }

    /// Says how to delete the keys. Consul deletes by prefix: `vault` takes `vault-prod/` along.
    fn describe_removal(&self) -> String {
        // The command drops a leading `/`, and deletes all keys for an empty prefix.
        if self.0.is_empty() || self.0.starts_with('/') {
            return "delete its keys one by one: they have no prefix of their own".to_owned();
        }
        format!("run `consul kv delete -recurse {}`", quote(&self.0))
    }
}

/// The run refuses a copy of PostgreSQL that lacks a row.
#[derive(Debug, Serialize, Deserialize)]
pub struct CountedRows {}

/// The table with the source's entries in PostgreSQL, in a journal without [`CountedRows`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct PostgresTable(String);

impl PostgresTable {
    /// Returns the query that counts the rows which a whole copy has.
    fn format_count(&self) -> String {
        let table = self.0.replace('"', "\"\"");
        format!(
            "SELECT count(1) FROM \"{table}\" WHERE concat(path, key) NOT IN ('/core/lock', '/core/migration')"
        )
    }
}

/// Says how to drop the tables, once they are known to hold nothing that the copy lacks.
fn describe_drop(state: &State) -> String {
    let drop = "`DROP TABLE` its `table` and `ha_table`";
    let is_counted = fact::<CountedRows>(state).is_some();
    let Some(copy) = fact::<SealedCopy>(state).filter(|_| !is_counted) else {
        return drop.to_owned();
    };
    let table = fact(state).unwrap_or(PostgresTable("TABLE".to_owned()));
    format!(
        "{drop}, but only if `{}` gives {}: further rows are secrets that have not moved",
        table.format_count(),
        copy.entries
    )
}

impl ExternalStorage {
    /// Says that the storage stays, and how to delete it.
    pub fn describe_leftover(&self, state: &State) -> String {
        let Self(name) = self;
        let how = match (name.as_str(), fact::<ConsulPrefix>(state)) {
            ("postgresql", _) => &describe_drop(state),
            ("consul", Some(prefix)) => &prefix.describe_removal(),
            ("consul", None) => {
                "run `consul kv delete -recurse PATH/` with its `path` and the closing `/`"
            }
            _ => "delete what its stanza names",
        };
        format!(
            "the old data in {name}, locked against servers: baoctl never deletes it. After `baoctl cleanup`, {how}. \
             The lock goes with it (`baoctl docs other-storages`)"
        )
    }
}

impl Context {
    /// True if the checks have found the source on an external storage.
    pub fn has_external_storage(&self) -> bool {
        self.find::<ExternalStorage>().is_some()
    }

    /// Returns the source's storage as its server names it.
    pub fn source_storage(&self) -> Result<String> {
        let own = self.fact::<Source>()?.storage.name().to_owned();
        Ok(self.find::<ExternalStorage>().map_or(own, |it| it.0))
    }

    /// Returns the state in which to read the source. A sealed read locks an external storage.
    pub async fn choose_read(&self, wanted: SourceState) -> Result<SourceState> {
        if !self.has_external_storage() {
            return Ok(wanted);
        }
        // The lock must not return after a rollback has removed it, nor after one by hand.
        let mut actions = self.state.actions().values();
        let is_undone = actions.any(|it| it.kind == "write-migration-lock" && it.undone);
        let running = self.find_members(|it| it.storage_type != "raft").await?;
        let is_locked = !is_undone && running.is_empty();
        Ok(if is_locked { wanted } else { SourceState::Live })
    }

    /// Refuses servers of an external storage that the run would not stop: one would take over.
    pub async fn check_no_other_servers(&self) -> Result<()> {
        let (node, own) = (self.node(&self.first()?)?, self.platform.members().len());
        let token = self.find_source_keys().await?.token;
        let read = |path| node.read(&token, path);
        // Without a lock for the leader, servers know nothing of each other.
        if read("sys/leader").await?.unwrap_or_default()["ha_enabled"] != true {
            return Ok(());
        }
        let status = read("sys/ha-status").await?.unwrap_or_default();
        let nodes = status["data"]["nodes"].as_array().into_iter().flatten();
        let all: Vec<&str> = nodes.filter_map(|it| it["api_address"].as_str()).collect();
        ensure!(
            (1..=own).contains(&all.len()),
            "baoctl would stop {}, and sys/ha-status lists {all:?}. Stop the others, and wait 20 s",
            counted(own, "server")
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_for_consul_names_only_the_keys_below_the_path() {
        let advise = |path| ConsulPrefix::of(path).describe_removal();
        for path in [None, Some("vault"), Some("vault/"), Some("/vault")] {
            assert_eq!(advise(path), "run `consul kv delete -recurse vault/`");
        }
        assert!(advise(Some("a b/c")).ends_with(" 'a b/c/'`"));
        for top in ["", "/", "//"] {
            assert!(!advise(Some(top)).contains("-recurse"), "{top}");
        }
    }
}
