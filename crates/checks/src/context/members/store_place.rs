//! Keeps members from starting in a directory without their store.

use crate::context::{Context, Result, bail};
use baoctl_core::model::{Finding, StorageKind};
use baoctl_platform::start_inputs::{OpenStore, StorePlace};

const ID: &str = "server-store-path";

/// What a restart would do to a member whose next start opens another store than it has.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Restart {
    /// It would leave its data behind.
    Strands,
    /// It would return from a wrong directory, or get the store that it has lost from the others.
    Cures,
    /// Its files are gone, and only its process may still have the data.
    Empties,
}

struct MisplacedStore {
    restart: Restart,
    why: String,
    hint: String,
}

impl Context {
    /// Fails for each member whose next start would not open its store.
    ///
    /// Before a repair it passes over those that a repair cures.
    pub async fn check_store_places(&self) -> Result<Vec<Finding>> {
        let mut findings = Vec::new();
        let mut misplaced = Vec::new();
        for member in self.platform.members() {
            match self.find_misplaced_store(&member).await {
                Ok(found) => misplaced.extend(found),
                Err(error) => findings.push(Finding::unchecked(ID, error)),
            }
        }
        if misplaced.is_empty() && self.inputs.backup.is_none() {
            misplaced = self.find_left_stores().await?;
        }
        misplaced.retain(|it| match it.restart {
            Restart::Strands => true,
            Restart::Cures => !self.is_repair(),
            Restart::Empties => !self.is_overwrite(),
        });
        let fail = |it: MisplacedStore| Finding::fail(ID, it.why, it.hint);
        findings.extend(misplaced.into_iter().map(fail));
        Ok(findings)
    }

    /// Refuses to restart a member that would leave its data behind. The release may have changed since the checks.
    pub async fn ensure_keeps_store(&self, member: &str) -> Result<()> {
        if let Some(found) = self.find_misplaced_store(member).await?
            && found.restart == Restart::Strands
        {
            bail!("{}: {}", found.why, found.hint);
        }
        Ok(())
    }

    /// True if a member runs on another store than that of its next start, and a restart loses nothing.
    pub async fn runs_on_wrong_store(&self, member: &str) -> bool {
        let found = self.find_misplaced_store(member).await;
        matches!(found, Ok(Some(it)) if it.restart == Restart::Cures)
    }

    /// Locates the store of a running member. Where no script runs beside its server, its volume decides.
    async fn locate_store(&self, member: &str) -> Result<StorePlace> {
        match self.platform.settings().locate_store(member).await {
            Err(_) if self.has_next_store(member).await => Ok(StorePlace::default()),
            place => Ok(place?),
        }
    }

    async fn has_next_store(&self, member: &str) -> bool {
        let volume = self.platform.volume(member).await;
        volume.is_ok_and(|it| it.raft_files)
    }

    async fn find_misplaced_store(&self, member: &str) -> Result<Option<MisplacedStore>> {
        if self.platform.instance(member).await?.is_none()
            || self.platform.release().await?.storage != StorageKind::Raft
        {
            return Ok(None);
        }
        let place = self.locate_store(member).await;
        if matches!(&place, Ok(it) if it.open == OpenStore::Configured) {
            return Ok(None);
        }
        let status = self.node(member)?.seal_status().await.ok();
        let is_named = matches!(&place, Ok(it) if it.open != OpenStore::Elsewhere(None));
        // One that is starting, or runs on the old storage, has no store open.
        let is_on_raft = status
            .as_ref()
            .map_or(is_named, |it| it.storage_type == StorageKind::Raft.name());
        if !is_on_raft {
            return Ok(None);
        }
        let StorePlace { open, next } = place?;
        let OpenStore::Elsewhere(own) = open else {
            let (restart, hint) = if self.has_majority_in_place().await? {
                (
                    Restart::Cures,
                    "`baoctl repair` restarts it, and lets it join again",
                )
            } else {
                (
                    Restart::Empties,
                    "save a snapshot with `baoctl backup` before it restarts. Then restart it, and run `baoctl repair`",
                )
            };
            return Ok(Some(MisplacedStore {
                restart,
                why: format!("the store of {member} was removed from {next} while it runs"),
                hint: hint.to_owned(),
            }));
        };
        let own = own.unwrap_or_else(|| "another directory".to_owned());
        let why =
            format!("{member} runs on the store in {own}, and its next start would open {next}");
        let is_empty = status.is_some_and(|it| !it.initialized);
        Ok(Some(
            if is_empty || self.has_next_store(member).await && self.has_majority_in_place().await?
            {
                MisplacedStore {
                    restart: Restart::Cures,
                    why,
                    hint: "`baoctl repair` restarts it there".to_owned(),
                }
            } else {
                MisplacedStore {
                    restart: Restart::Strands,
                    why,
                    hint: format!(
                        "restart no member. Set `path` of `storage \"raft\"` to {own} again, also in Git or whatever has changed it"
                    ),
                }
            },
        ))
    }

    /// True if most members serve from the directory of the storage stanza.
    async fn has_majority_in_place(&self) -> Result<bool> {
        let mut count = 0;
        for member in self.find_members(|it| !it.sealed).await? {
            count += usize::from(self.locate_store(&member).await?.open == OpenStore::Configured);
        }
        Ok(2 * count > self.platform.members().len())
    }

    /// Names both directories of each member that starts without data beside its store.
    pub(in crate::context) async fn describe_left_stores(&self) -> Vec<String> {
        let left = self.find_left_stores().await.unwrap_or_default();
        left.into_iter().map(|it| it.why).collect()
    }

    /// Finds the stores that members have left behind, once none runs with data.
    async fn find_left_stores(&self) -> Result<Vec<MisplacedStore>> {
        let mut found = Vec::new();
        let Some(stores) = self.platform.stores() else {
            return Ok(found);
        };
        let is_on_raft = self.platform.release().await?.storage == StorageKind::Raft;
        if !is_on_raft || !self.find_members(|it| it.initialized).await?.is_empty() {
            return Ok(found);
        }
        for member in self.platform.members() {
            let next = stores.locate_storage(&member).await?;
            // A volume that cannot be read has a finding of its own.
            let mut all = stores.list_stores(&member).await.unwrap_or_default();
            all.retain(|it| it.storage == StorageKind::Raft);
            let is_empty = self.reports(&member, |it| !it.initialized).await?
                || all.iter().all(|it| it.directory != next);
            if !is_empty {
                break;
            }
            if let Some(left) = all.iter().find(|it| it.directory != next) {
                let (own, next) = (left.directory.display(), next.display());
                found.push(MisplacedStore {
                    restart: Restart::Strands,
                    why: format!("{member} has a store in {own}, and starts without data in {next}"),
                    hint: format!("initialise no member. Set `path` of `storage \"raft\"` to {own} again, then run `baoctl repair`. If that store is obsolete, move it off the volume"),
                });
            }
        }
        Ok(found)
    }
}
