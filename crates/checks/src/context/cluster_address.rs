//! The cluster that a server joins, which runs on other machines.

use super::{Context, Error, Result};
use baoctl_bao::{HttpNode, Transport};
pub use baoctl_core::model::ClusterAddress;

impl Context {
    /// Returns the cluster that the server joins.
    pub fn cluster(&self) -> Result<&ClusterAddress> {
        require_cluster(self.inputs.cluster_address.as_ref())
    }
}

pub(super) fn require_cluster(named: Option<&ClusterAddress>) -> Result<&ClusterAddress> {
    named.ok_or_else(|| Error::refused("no cluster is named: use `baoctl join ADDRESS`"))
}

/// Returns a client for the member of a cluster. It trusts the certificate for any name.
pub fn connect_cluster(cluster: &ClusterAddress) -> Result<HttpNode> {
    let transport = Transport {
        certificate: cluster.certificate.clone().map(String::into_bytes),
        ..Transport::default()
    };
    Ok(HttpNode::over(&cluster.api, &cluster.api, &transport)?)
}

impl super::Context {
    /// Connects to the cluster that this run's server joins.
    pub fn connect_joined_cluster(&self) -> Result<HttpNode> {
        connect_cluster(self.cluster()?)
    }
}
