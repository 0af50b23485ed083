//! A source on an external storage, such as a database. A copy of it is the data directory.

use serde::{Deserialize, Serialize};

use super::{Context, Keys, Result, Source, ensure};
use crate::storage::SourceState;

/// The type of the source's external storage, for example `postgresql`.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ExternalStorage(pub(crate) String);

/// The run has set the migration lock there. It cannot be read without a write.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct StorageLock {}

impl ExternalStorage {
    /// Says that the storage stays, and how to delete it.
    pub(crate) fn describe_leftover(&self) -> String {
        let Self(name) = self;
        let how = match name.as_str() {
            "postgresql" => "`DROP TABLE` its `table` and `ha_table`",
            "consul" => "`consul kv delete -recurse` its `path`",
            _ => "delete what its stanza names",
        };
        format!(
            "the old data in {name}, locked against servers: baoctl never deletes it. After `baoctl cleanup`, {how} \
             (`baoctl docs other-storages`)"
        )
    }
}

impl Context {
    /// True if the checks have found the source on an external storage.
    pub(crate) fn has_external_storage(&self) -> bool {
        self.find::<ExternalStorage>().is_some()
    }

    /// Returns the source's storage as its server names it.
    pub(crate) fn source_storage(&self) -> Result<String> {
        let own = self.fact::<Source>()?.storage.name().to_owned();
        Ok(self.find::<ExternalStorage>().map_or(own, |it| it.0))
    }

    /// Returns the state in which to read the source. A sealed read locks an external storage.
    pub(crate) async fn choose_read(&self, wanted: SourceState) -> Result<SourceState> {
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
    pub(crate) async fn check_no_other_servers(&self) -> Result<()> {
        let (node, own) = (self.node(&self.first()?)?, self.platform.members().len());
        let token = Keys::find_old(self).await?.token;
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
            "baoctl would stop {own} server(s), and sys/ha-status lists {all:?}. Stop the others, and wait 20 s"
        );
        Ok(())
    }
}
