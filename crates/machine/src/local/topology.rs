//! `local.json`: the servers of a work directory, and the configurations that were applied to them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::json;
use super::layout::SCRATCH;
use super::platform::CreateOptions;
use super::ports::find_free_ports;
use baoctl_bao::AuditDevice;
use baoctl_core::files::read_text;
use baoctl_core::model::StorageKind;
use baoctl_platform::config::seal::copy_stanzas;
use baoctl_platform::{RaftSwitch, Result, bail, refused};

const FILE: &str = "local.json";
/// The format of the file.
const VERSION: u32 = 1;

/// One server and its ports on 127.0.0.1.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Member {
    pub name: String,
    pub api_port: u16,
    pub cluster_port: u16,
}

impl Member {
    /// Returns a server beside existing ones.
    pub fn on_free_ports(name: &str) -> Result<Self> {
        Ok(Self::on_ports_from(name, find_free_ports(2, None)?))
    }

    fn on_ports_from(name: &str, first: u16) -> Self {
        Self {
            name: name.to_owned(),
            api_port: first,
            cluster_port: first + 1,
        }
    }

    /// Returns the address for clients.
    pub fn api(&self) -> String {
        format!("http://127.0.0.1:{}", self.api_port)
    }

    /// Returns the address for other members.
    pub fn cluster_address(&self) -> String {
        format!("https://127.0.0.1:{}", self.cluster_port)
    }
}

/// One applied configuration of the release.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Applied {
    pub storage: StorageKind,
    /// The switch to Raft; `None` on the first storage.
    pub switch: Option<RaftSwitch>,
    /// True with `disable_standby_reads`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub forwards_reads: bool,
}

impl Applied {
    /// Returns the number of members that should exist.
    pub fn replicas(&self) -> u32 {
        self.switch.as_ref().map_or(1, |switch| switch.replicas)
    }

    /// True if the servers are out of clients' reach.
    pub fn is_isolated(&self) -> bool {
        self.switch.as_ref().is_some_and(|switch| switch.isolated)
    }
}

/// The contents of `local.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Topology {
    version: u32,
    pub uid: Uuid,
    pub bao: PathBuf,
    pub members: Vec<Member>,
    pub scratch: Member,
    /// The audit stanzas by path, the same for every member.
    pub audit: BTreeMap<String, AuditDevice>,
    /// The stanzas by which every server unseals itself, in HCL; empty for unseal shares.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub seal: String,
    /// The operator's file with those stanzas. They may hold a key, so they are read from there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seal_file: Option<PathBuf>,
    /// The operator's file with the keys of the data that the servers have a copy of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys_file: Option<PathBuf>,
    /// All applied configurations. The last one is in force; its revision is its number.
    history: Vec<Applied>,
}

impl Topology {
    /// Creates a release with one replica for a work directory.
    pub fn new(work_dir: &Path, bao: PathBuf, options: CreateOptions) -> Result<Self> {
        let members = options.members;
        let first = find_free_ports(2 * (members + 1), Some(work_dir))?;
        let member = |name: &str, pair: u16| Member::on_ports_from(name, first + 2 * pair);
        Ok(Self {
            version: VERSION,
            uid: Uuid::new_v4(),
            bao,
            scratch: member(SCRATCH, members),
            members: (0..members)
                .map(|ordinal| member(&format!("openbao-{ordinal}"), ordinal))
                .collect(),
            audit: options.audit,
            seal: String::new(),
            seal_file: None,
            keys_file: None,
            history: vec![Applied {
                storage: options.storage,
                switch: None,
                forwards_reads: false,
            }],
        })
    }

    /// Reads the file of a work directory.
    pub fn load(work_dir: &Path) -> Result<Self> {
        let path = work_dir.join(FILE);
        let Some(mut topology) =
            json::read_translated::<Self>(&path, baoctl_core::earlier::translate_topology)?
        else {
            let work_dir = work_dir.display();
            bail!(
                "{work_dir} has no {FILE}, so it is not the work directory of local servers; create one with \
                 `baoctl rehearse --source-only --work-dir {work_dir}`"
            );
        };
        if topology.version != VERSION || topology.history.is_empty() {
            let (path, found) = (path.display(), topology.version);
            bail!("{path} has format {found}, but this version of baoctl reads format {VERSION}");
        }
        if let Some(file) = &topology.seal_file {
            // Without it the servers can still be stopped and removed.
            let stanzas = read_text(file).ok().and_then(|it| copy_stanzas(&it).ok());
            topology.seal = stanzas.unwrap_or_default();
        }
        Ok(topology)
    }

    /// Refuses to start a server without the seal of the operator's file.
    pub fn check_seal(&self) -> Result<()> {
        match self.seal_file.as_ref().filter(|_| self.seal.is_empty()) {
            Some(file) => bail!(
                "cannot read the `seal` stanza of this rehearsal from {}: put that file back",
                file.display()
            ),
            None => Ok(()),
        }
    }

    /// Writes the file of a work directory.
    pub fn save(&self, work_dir: &Path) -> Result<()> {
        let mut stored = self.clone();
        if stored.seal_file.is_some() {
            stored.seal.clear();
        }
        json::write(&work_dir.join(FILE), &stored)
    }

    /// Returns the configuration in force.
    pub fn applied(&self) -> &Applied {
        // Neither `new` nor `load` accepts an empty history.
        &self.history[self.history.len() - 1]
    }

    /// Returns the revision in force.
    pub fn revision(&self) -> usize {
        self.history.len()
    }

    /// Returns the last revision on Raft, and its replicas.
    pub(super) fn find_revision_on_raft(&self) -> Option<(usize, u32)> {
        let at = self
            .history
            .iter()
            .rposition(|it| it.storage == StorageKind::Raft)?;
        Some((at + 1, self.history[at].replicas()))
    }

    /// Returns the storage of the source, also when the release is on Raft.
    pub fn source(&self) -> StorageKind {
        self.history[0].storage
    }

    /// Applies the switch to Raft. The same switch again changes nothing.
    pub fn switch_to_raft(&mut self, switch: &RaftSwitch, forwards_reads: bool) -> Result<()> {
        let (replicas, members) = (switch.replicas as usize, self.members.len());
        if replicas == 0 || replicas > members {
            bail!(
                "{replicas} replicas are not possible: this work directory has {members} members"
            );
        }
        let before = self.applied().switch.as_ref();
        let kept = before.and_then(|it| it.max_entry_size);
        self.apply(Applied {
            storage: StorageKind::Raft,
            forwards_reads: forwards_reads || self.applied().forwards_reads,
            switch: Some(RaftSwitch {
                max_entry_size: switch.max_entry_size.or(kept),
                ..switch.clone()
            }),
        });
        Ok(())
    }

    /// Applies the configuration of an earlier revision.
    pub fn switch_back(&mut self, revision: &str) -> Result<()> {
        let number = revision.parse::<usize>().ok();
        let applied = number.and_then(|number| self.history.get(number.checked_sub(1)?));
        let applied = applied.ok_or_else(|| refused!("the release has no revision {revision}"))?;
        self.apply(applied.clone());
        Ok(())
    }

    fn apply(&mut self, next: Applied) {
        if *self.applied() != next {
            self.history.push(next);
        }
    }

    /// Returns a member with the ports of the configuration in force.
    ///
    /// An isolated one listens at the scratch server's port, which no client knows.
    pub fn with_current_ports(&self, member: &Member) -> Member {
        let mut placed = member.clone();
        if self.applied().is_isolated() {
            placed.api_port = self.scratch.api_port;
        }
        placed
    }

    /// Finds a member or the scratch server.
    pub fn server(&self, name: &str) -> Result<&Member> {
        let mut servers = self.members.iter().chain([&self.scratch]);
        let found = servers.find(|member| member.name == name);
        found.ok_or_else(|| refused!("there is no member {name}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revision_changes_only_with_the_configuration() {
        let work = tempfile::tempdir().unwrap();
        let mut topology =
            Topology::new(work.path(), "bao".into(), CreateOptions::default()).unwrap();
        let source = topology.applied().clone();
        let switch = RaftSwitch::new(3, None);
        topology.switch_to_raft(&switch, false).unwrap();
        topology.switch_to_raft(&switch, false).unwrap();
        assert_eq!((topology.revision(), topology.applied().replicas()), (2, 3));
        topology.switch_back("1").unwrap();
        topology.switch_back("1").unwrap();
        assert_eq!((topology.revision(), topology.applied()), (3, &source));
        for wrong in ["0", "4", "x"] {
            assert!(topology.switch_back(wrong).is_err(), "{wrong}");
        }
    }
}
