//! The cluster that a server joins, which runs on other machines.

use super::{Context, Error, Result};
use crate::bao::{HttpNode, Transport};
pub use crate::model::ClusterAddress;

impl ClusterAddress {
    /// Returns a client for the member. It trusts the certificate for any name.
    pub fn connect(&self) -> super::Result<HttpNode> {
        let transport = Transport {
            certificate: self.certificate.clone().map(String::into_bytes),
            ..Transport::default()
        };
        Ok(HttpNode::over(&self.api, &self.api, &transport)?)
    }
}

impl Context {
    /// Returns the cluster that the server joins.
    pub fn cluster(&self) -> Result<&ClusterAddress> {
        require_cluster(self.cluster_address.as_ref())
    }
}

pub(super) fn require_cluster(named: Option<&ClusterAddress>) -> Result<&ClusterAddress> {
    named.ok_or_else(|| Error::refused("no cluster is named: use `baoctl join ADDRESS`"))
}
