//! Configuration files of the servers and of `bao operator migrate`.

use std::fmt::Write;
use std::path::Path;

use super::layout::NodeFiles;
use super::topology::{Member, Topology};
use baoctl_core::model::StorageKind;
use baoctl_platform::config::{DISABLE_STANDBY_READS, quote};
use baoctl_platform::{AUTOPILOT_INTERVALS, RaftSwitch};
use baoctl_storage::StoreVoter;

const API_ADDR: &str = "api_addr = ";

/// Returns the configuration of a member.
pub(super) fn member(topology: &Topology, member: &Member, files: &NodeFiles) -> String {
    let applied = topology.applied();
    let mut text = listener(&topology.with_current_ports(member), "");
    if applied.is_isolated() {
        text.push_str("raw_storage_endpoint = true\n");
    }
    if applied.forwards_reads {
        let _ = writeln!(text, "{DISABLE_STANDBY_READS} = true");
    }
    let storage = match applied.storage {
        StorageKind::File => stanza("storage", "file", &files.data(), ""),
        StorageKind::Pebbledb => stanza("storage", "pebbledb", &files.store(), ""),
        StorageKind::Raft => {
            let mut options = RaftMember::new(member, applied.switch.as_ref()).options();
            for (name, interval) in AUTOPILOT_INTERVALS {
                let _ = writeln!(options, "  {name} = {}", quote(interval));
            }
            for peer in &topology.members {
                let address = quote(&peer.api());
                let _ = writeln!(
                    options,
                    "  retry_join {{\n    leader_api_addr = {address}\n  }}"
                );
            }
            stanza("storage", "raft", &files.data(), &options)
        }
    };
    let _ = write!(text, "\n{storage}");
    for (path, device) in &topology.audit {
        let (kind, path) = (quote(&device.kind), quote(path.trim_end_matches('/')));
        let _ = writeln!(text, "\naudit {kind} {path} {{\n  options = {{");
        for (name, value) in &device.options {
            let _ = writeln!(text, "    {name} = {}", quote(value));
        }
        text.push_str("  }\n}\n");
    }
    text + &topology.seal
}

/// A member in its Raft files. Its later configuration must name it alike.
pub(crate) struct RaftMember {
    pub node_id: String,
    pub cluster_address: String,
    pub max_entry_size: Option<u64>,
    pub performance_multiplier: u32,
}

impl From<RaftMember> for StoreVoter {
    fn from(member: RaftMember) -> Self {
        Self {
            id: member.node_id,
            address: member.cluster_address,
        }
    }
}

impl RaftMember {
    /// Returns a server of a work directory.
    pub fn new(member: &Member, switch: Option<&RaftSwitch>) -> Self {
        Self {
            node_id: member.name.clone(),
            cluster_address: member.cluster_address(),
            max_entry_size: switch.and_then(|switch| switch.max_entry_size),
            performance_multiplier: switch.map_or(1, |switch| switch.performance_multiplier),
        }
    }

    /// Returns the options of Raft storage that do not depend on the other members.
    fn options(&self) -> String {
        let mut options = format!(
            "  node_id = {}\n  performance_multiplier = \"{}\"\n",
            quote(&self.node_id),
            self.performance_multiplier
        );
        if let Some(size) = self.max_entry_size {
            let _ = writeln!(options, "  max_entry_size = \"{size}\"");
            if let Some(size) = baoctl_storage::key::find_transaction_limit(size) {
                let _ = writeln!(options, "  max_transaction_size = \"{size}\"");
            }
        }
        options
    }
}

/// Returns the configuration that migrates a data directory to the Raft files of a member.
pub(super) fn migrate_to_raft(member: &RaftMember, source: &Path, to: &Path) -> String {
    format!(
        "{}\n{}\ncluster_addr = {}\n",
        stanza("storage_source", "file", source, ""),
        stanza("storage_destination", "raft", to, &member.options()),
        quote(&member.cluster_address),
    )
}

/// Returns the configuration that converts data between the storage types `from` and `to`.
pub(super) fn convert(from: (&str, &Path), to: (&str, &Path)) -> String {
    format!(
        "{}\n{}",
        stanza("storage_source", from.0, from.1, ""),
        stanza("storage_destination", to.0, to.1, "")
    )
}

/// Returns the configuration of the scratch server.
///
/// It has no peers and no audit devices. `sys/raw` is open, and so is `sys/generate-root` with the
/// unseal shares.
pub(super) fn scratch(member: &Member, files: &NodeFiles) -> String {
    let generate_root = "  disable_unauthed_generate_root_endpoints = false\n";
    let options = RaftMember::new(member, None).options();
    let storage = stanza("storage", "raft", &files.data(), &options);
    listener(member, generate_root) + "raw_storage_endpoint = true\n\n" + &storage
}

/// Finds the API address in a server's configuration.
pub(super) fn address(text: &str) -> Option<&str> {
    let line = text.lines().find_map(|line| line.strip_prefix(API_ADDR))?;
    line.strip_prefix('"')?.strip_suffix('"')
}

/// Returns the addresses and the listener stanza of a server.
fn listener(member: &Member, options: &str) -> String {
    format!(
        "ui = false\ndisable_mlock = true\n{API_ADDR}{}\ncluster_addr = {}\n\n\
         listener \"tcp\" {{\n  address = {}\n  cluster_address = {}\n  tls_disable = true\n{options}}}\n",
        quote(&member.api()),
        quote(&member.cluster_address()),
        quote(&format!("127.0.0.1:{}", member.api_port)),
        quote(&format!("127.0.0.1:{}", member.cluster_port)),
    )
}

/// Returns a storage stanza.
fn stanza(name: &str, kind: &str, path: &Path, options: &str) -> String {
    let path = quote(&path.display().to_string());
    format!("{name} \"{kind}\" {{\n  path = {path}\n{options}}}\n")
}
