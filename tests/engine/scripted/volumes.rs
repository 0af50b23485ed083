//! The volumes of the simulated platform.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use async_trait::async_trait;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, StorageKind};
use baoctl_platform::{Error, Result, Servers, StagedData, Volume, Volumes};
use baoctl_storage::data_dir::archive_files;
use baoctl_storage::{DigestList, SavedStore, SourceState, StoreVoter, save_store};

use super::data_dir;
use super::platform::ScriptedPlatform;
use super::raft::RaftFiles;
use super::world::{MEMBERS, World};

impl World {
    fn create_beside_data(&mut self, name: &str) -> PathBuf {
        if !self.beside_data.iter().any(|it| it == name) {
            self.beside_data.push(name.to_owned());
        }
        let directory = self.data.with_file_name(name);
        fs::create_dir_all(&directory).unwrap();
        directory
    }

    fn remove_beside_data(&mut self, name: &str) {
        self.beside_data.retain(|it| it != name);
        let _ = fs::remove_dir_all(self.data.with_file_name(name));
    }

    /// Saves the store that a member would start on.
    fn save_own_store(&self, member: &str, to: &Path) -> Result<Option<SavedStore>> {
        if self.is_damaged(member) {
            let (path, part) = ("vault.db".into(), "a page");
            return Err(baoctl_storage::StorageError::RaftStore { path, part }.into());
        }
        Ok(self.group_of(member).map(|group| {
            let entries = &self.member(member).raft.as_ref().unwrap().entries;
            data_dir::pack(entries, to);
            SavedStore {
                index: group.index_base + entries.len() as u64,
                entries: entries.len() as u64,
                members: group.peers.keys().cloned().collect(),
            }
        }))
    }
}

#[async_trait]
impl Volumes for ScriptedPlatform {
    async fn volume(&self, member: &str) -> Result<Volume> {
        self.read(|world| {
            let found = world.member(member);
            let holds = member == MEMBERS[0] && !data_dir::files(&world.data).is_empty();
            let in_store = member == MEMBERS[0] && world.source == StorageKind::Pebbledb;
            Volume {
                exists: true,
                file_data: !in_store && holds,
                pebbledb_data: in_store && (holds || found.server.is_some()),
                raft_files: found.raft.is_some(),
                raft_aside: found
                    .aside
                    .iter()
                    .map(|(label, _)| format!("raft-aside-{label}"))
                    .chain(
                        world
                            .beside_data
                            .iter()
                            .filter(|_| member == MEMBERS[0])
                            .cloned(),
                    )
                    .collect(),
                other_files: Vec::new(),
                free_bytes: 1 << 40,
            }
        })
        .await
    }

    async fn data_manifest(
        &self,
        _: &str,
        phase: SourceState,
        _: &dyn Meter,
    ) -> Result<DigestList> {
        let manifest = self
            .read(|world| data_dir::manifest(&world.data, phase))
            .await??;
        self.handle.faults.point("after a manifest");
        Ok(manifest)
    }

    async fn archive_data(&self, _: &str, to: &Path, _: &dyn Meter) -> Result<()> {
        self.handle
            .faults
            .point("before a copy of the data directory");
        self.read(|world| data_dir::copy(&world.data, to)).await?;
        self.handle
            .faults
            .point("after a copy of the data directory");
        Ok(())
    }

    async fn archive_files(&self, _: &str, paths: &[String], to: &Path) -> Result<()> {
        self.handle.faults.point("before a copy of some files");
        self.read(|world| archive_files(&world.data, paths, to))
            .await??;
        self.handle.faults.point("after a copy of some files");
        Ok(())
    }

    async fn read_entry(&self, _: &str, key: &str) -> Result<Option<Vec<u8>>> {
        self.read(|world| fs::read(data_dir::file_of(&world.data, key)).ok())
            .await
    }

    async fn write_entry(&self, _: &str, key: &str, file: &[u8], _: &Armed) -> Result<()> {
        self.act(&format!("write {key}"), |world| {
            let running = world.server(MEMBERS[0]);
            if running
                .is_some_and(|server| server.storage != StorageKind::Raft && server.open.is_some())
            {
                world.violation("a write into the data directory of a serving source");
            }
            data_dir::put(&world.data, key, file);
            Ok(())
        })
        .await
    }

    async fn remove_entry(&self, _: &str, key: &str, _: &Armed) -> Result<()> {
        self.act(&format!("remove {key}"), |world| {
            let _ = fs::remove_file(data_dir::file_of(&world.data, key));
            Ok(())
        })
        .await
    }

    async fn move_raft_aside(&self, member: &str, label: &str, _: &Armed) -> Result<()> {
        self.act(&format!("set the raft files of {member} aside"), |world| {
            if world.server(member).is_some() {
                world.violation(format!("raft files moved away under {member}"));
                return Err(Error::Refused(format!("{member} runs")));
            }
            if world.member(member).is_lost {
                return Err(Error::Refused("no node can mount it".to_owned()));
            }
            let member = world.member_mut(member);
            if let Some(files) = member.raft.take() {
                member.aside.push((label.to_owned(), files));
            }
            Ok(())
        })
        .await
    }

    async fn return_raft_files(&self, member: &str, label: &str, _: &Armed) -> Result<()> {
        self.act(&format!("return the raft files of {member}"), |world| {
            if world.server(member).is_some() {
                world.violation(format!("raft files returned under {member}"));
            }
            let member = world.member_mut(member);
            if let Some(at) = member.aside.iter().position(|(it, _)| it == label) {
                let (_, files) = member.aside.remove(at);
                if let Some(newer) = member.raft.replace(files) {
                    member.aside.push((format!("replaced-{label}"), newer));
                }
            }
            Ok(())
        })
        .await
    }

    async fn save_raft_store(
        &self,
        member: &str,
        to: &Path,
        _: &dyn Meter,
    ) -> Result<Option<SavedStore>> {
        self.handle.faults.point("before a Raft store is saved");
        self.read(|world| {
            if world.server(member).is_some() {
                world.violation(format!("the store of {member} was read while it ran"));
            }
            let entries = &world.member(member).raft.as_ref().unwrap().entries;
            World::opened_by(entries)?;
            data_dir::pack(entries, to);
            // Nothing is removed in these tests.
            let entries = entries.len() as u64;
            Some(SavedStore {
                index: entries,
                entries,
                members: Vec::new(),
            })
        })
        .await
    }

    async fn save_moved_store(
        &self,
        member: &str,
        directory: &str,
        to: &Path,
        _: &dyn Meter,
    ) -> Result<Option<SavedStore>> {
        self.handle.faults.point("before a moved store is saved");
        if directory == "." {
            return self.read(|world| world.save_own_store(member, to)).await?;
        }
        self.read(|world| {
            let mut aside = world.member(member).aside.iter();
            let (_, files) = aside.find(|(label, _)| format!("raft-aside-{label}") == directory)?;
            World::opened_by(&files.entries)?;
            data_dir::pack(&files.entries, to);
            let entries = files.entries.len() as u64;
            let index = baoctl_storage::snapshot::Meta::converted(0).index
                + World::index_of(&files.entries);
            Some(SavedStore {
                index,
                entries,
                members: Vec::new(),
            })
        })
        .await
    }

    async fn run_operator_migrate(
        &self,
        member: &str,
        label: &str,
        _: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        self.stop_server(member, armed).await?;
        self.act("start the migration", |world| {
            world.member_mut(member).migrating = true;
            Ok(())
        })
        .await?;
        self.act("put the migrated store in place", |world| {
            if world.server(member).is_some() || !world.member(member).migrating {
                world.violation(format!(
                    "a store put in place under {member}, or half of one"
                ));
            }
            world.member_mut(member).migrating = false;
            let entries = Arc::new(world.data_entries());
            let group = Some(world.found(member));
            let member = world.member_mut(member);
            if let Some(files) = member.raft.replace(RaftFiles { group, entries }) {
                member.aside.push((label.to_owned(), files));
            }
            Ok(())
        })
        .await
    }

    async fn identify_voter(&self, member: &str) -> Result<StoreVoter> {
        let (id, address) = (member.to_owned(), format!("https://{member}:8201"));
        self.read(|_| StoreVoter { id, address }).await
    }

    async fn stage_raft_store(
        &self,
        member: &str,
        _: &Path,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<()> {
        self.act("send the draft of the store", |world| {
            world.member_mut(member).migrating = true;
            Ok(())
        })
        .await
    }

    async fn place_raft_store(
        &self,
        member: &str,
        store: &Path,
        label: &str,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<()> {
        let snapshot = store.with_added_extension("snap");
        let saved = save_store(store, &snapshot)?.unwrap();
        let entries = Arc::new(data_dir::unpack(&snapshot)?);
        fs::remove_file(snapshot).unwrap();
        self.act("send the store", |world| {
            world.member_mut(member).migrating = true;
            Ok(())
        })
        .await?;
        self.act("put the written store in place", |world| {
            if world
                .server(member)
                .is_some_and(|it| it.storage == StorageKind::Raft)
            {
                world.violation(format!("a store put in place under {member}"));
            }
            // The store of a serving cluster names all its voters.
            let group = match world.serving {
                Some(_) => world.group_id(member),
                None => Some(world.found(member)),
            };
            if let Some(group) = group.and_then(|it| world.groups.get_mut(&it)) {
                group.index_base = saved.index.saturating_sub(saved.entries);
            }
            let member = world.member_mut(member);
            member.migrating = false;
            if let Some(files) = member.raft.replace(RaftFiles { group, entries }) {
                member.aside.push((label.to_owned(), files));
            }
            Ok(())
        })
        .await
    }

    async fn stage_data(
        &self,
        staged: &StagedData,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<DigestList> {
        self.act("stage the data", |world| {
            let directory = world.create_beside_data(&staged.directory);
            for path in &staged.removed {
                fs::remove_file(directory.join(path)).unwrap();
            }
            let archive = fs::File::open(&staged.archive).unwrap();
            tar::Archive::new(archive).unpack(&directory).unwrap();
            Ok(data_dir::manifest(&directory, SourceState::Sealed)?)
        })
        .await
    }

    /// Each directory moves by a call of its own, so that a process can die between two.
    async fn place_data(&self, staged: &StagedData, aside: &str, _: &Armed) -> Result<()> {
        let prepare = |world: &mut World| {
            if MEMBERS.iter().any(|it| world.server(it).is_some()) {
                world.violation("the data was exchanged while a member ran");
            }
            let new = world.create_beside_data(&staged.directory);
            if let Ok(lock) = fs::read(data_dir::file_of(&world.data, data_dir::MIGRATION)) {
                data_dir::put(&new, data_dir::MIGRATION, &lock);
            }
            Ok((world.data.clone(), world.create_beside_data(aside), new))
        };
        let (data, aside, new) = self.act("prepare the exchange", prepare).await?;
        for (from, to) in [(&data, &aside), (&new, &data)] {
            let names = fs::read_dir(from)
                .unwrap()
                .map(|it| it.unwrap().file_name());
            for name in names.collect::<BTreeSet<_>>() {
                self.act("move a directory of the data", |world| {
                    fs::rename(from.join(&name), to.join(&name)).unwrap();
                    world.accept_data();
                    Ok(())
                })
                .await?;
            }
        }
        self.act("remove the staged directory", |world| {
            world.remove_beside_data(&staged.directory);
            Ok(())
        })
        .await
    }

    async fn volume_files(&self, member: &str, _: &dyn Meter) -> Result<DigestList> {
        assert_eq!(member, MEMBERS[0]);
        let mut list = DigestList::default();
        for (path, digest) in self.read(|world| data_dir::digests(&world.data)).await? {
            list.push(&path, digest)?;
        }
        Ok(list)
    }

    async fn remove_volume_files(&self, _: &str, paths: &[String], _: &Armed) -> Result<()> {
        // One call each, so that a process can die between two.
        for half in paths.chunks(paths.len().div_ceil(2).max(1)) {
            self.act("remove files of the data directory", |world| {
                let file = world.server(MEMBERS[0]);
                if file.is_some_and(|server| server.storage != StorageKind::Raft) {
                    world.violation("the data directory was removed under its server");
                }
                for path in half {
                    let _ = fs::remove_file(world.data.join(path));
                }
                Ok(())
            })
            .await?;
        }
        Ok(())
    }

    async fn remove_raft_aside(&self, member: &str, directory: &str, _: &Armed) -> Result<()> {
        self.act(&format!("remove {directory} of {member}"), |world| {
            let aside = &mut world.member_mut(member).aside;
            aside.retain(|(label, _)| format!("raft-aside-{label}") != directory);
            world.remove_beside_data(directory);
            Ok(())
        })
        .await
    }

    async fn discard_migration(&self, member: &str, _: &Armed) -> Result<()> {
        self.act("discard the migration", |world| {
            world.member_mut(member).migrating = false;
            Ok(())
        })
        .await
    }
}
