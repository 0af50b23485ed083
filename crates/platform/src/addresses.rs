//! The addresses at which clients reach the servers.

use std::sync::Arc;

use baoctl_bao::Node;

/// A Service, or a listener of a server on this machine.
pub struct ClientAddress {
    /// Its name for people and in the journal, for example `Service openbao`.
    pub name: String,
    pub role: AddressRole,
    /// The servers that get its clients now.
    pub endpoints: Vec<Endpoint>,
    /// The name and the port of a Service.
    pub service: Option<(String, i32)>,
}

/// The servers that an address is meant for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressRole {
    /// Any member.
    Cluster,
    /// The active member.
    Leader,
    /// The standbys, or a member after the first. A single voter has none.
    Standbys,
    /// Certain members. It comes and goes with them, so no run records it.
    Members,
    /// Any member: it was taken from a source. But something has sent it back there.
    Lost,
}

/// A server behind an address.
pub struct Endpoint {
    /// A name that no other endpoint of the platform has.
    pub name: String,
    /// Its client, or why there is none.
    pub node: Result<Arc<dyn Node>, String>,
}

impl ClientAddress {
    /// Returns an address at which one server listens itself.
    pub fn of_listener(address: &str, role: AddressRole, server: Endpoint) -> Self {
        Self {
            name: format!("listener {address}"),
            role,
            endpoints: vec![server],
            service: None,
        }
    }
}

impl Endpoint {
    pub fn new(name: String, node: super::Result<Arc<dyn Node>>) -> Self {
        let node = node.map_err(|it| it.to_string());
        Self { name, node }
    }
}
