//! The network between the members, and between clients and them.

use std::collections::BTreeMap;

use async_trait::async_trait;
use uuid::Uuid;

use super::{ClientAddress, Result};
use crate::config::ApiAddress;
use baoctl_core::journal::Armed;

/// The result of [`Network::close_services`].
#[derive(Debug, Default)]
pub struct ClosedServices {
    /// The Services that this call has closed.
    pub closed: Vec<String>,
    /// Those that have to stay open, a sentence each.
    pub open: Vec<String>,
}

/// Opens and tests the ports by which the members reach each other: the API's and Raft's.
#[async_trait]
pub trait Network: Send + Sync {
    /// True if a network lies between the members.
    fn has_network(&self) -> bool {
        false
    }
    /// Lists the addresses of clients, with the servers behind each. It asks no server.
    async fn list_addresses(&self) -> Result<Vec<ClientAddress>> {
        Ok(Vec::new())
    }
    /// Returns the address that the servers name as theirs, as they are configured.
    async fn read_api_address(&self) -> Result<ApiAddress> {
        Ok(ApiAddress::Own(None))
    }
    /// Asks through a Service from inside its network. Fails unless an unsealed server answers.
    async fn ask_through(&self, _service: &str, _port: i32, _from: &str) -> Result<()> {
        Err(super::refused!("this platform has no Services"))
    }
    /// Names what depends on a Service: routes, workloads with its address, and clients outside.
    async fn list_users_of(&self, _service: &str) -> Result<Vec<String>> {
        Ok(Vec::new())
    }
    /// Lists the members that have to restart before the leader's Service can find the leader.
    async fn list_unregistered(&self) -> Result<Vec<String>> {
        Ok(Vec::new())
    }
    /// Lets the Services that were taken from a source lead to the members again. Returns their names.
    async fn retake_services(&self, _: &Armed) -> Result<Vec<String>> {
        Ok(Vec::new())
    }
    /// Lets the members' Services refuse connections, but for those that followers need.
    async fn close_services(&self, _has_followers: bool, _: &Armed) -> Result<ClosedServices> {
        Ok(ClosedServices::default())
    }
    /// Lists the Services that [`Self::close_services`] has closed, in any process.
    async fn closed_services(&self) -> Result<Vec<String>> {
        Ok(Vec::new())
    }
    /// Lets closed Services lead to the members again.
    async fn open_services(&self, _names: &[String], _: &Armed) -> Result<()> {
        Ok(())
    }
    /// Lists the ports that network policies close between the members, one line each.
    async fn closed_ports(&self) -> Result<Vec<String>> {
        Ok(Vec::new())
    }
    /// Adds a policy of the run that opens the closed ports; returns its name.
    ///
    /// `None` if no port is closed. A first policy would forbid everything else.
    async fn open_ports(&self, _run: Uuid, _: &Armed) -> Result<Option<String>> {
        Ok(None)
    }
    /// Removes the policy of the run, and what is left of a test.
    async fn close_ports(&self, _run: Uuid, _: &Armed) -> Result<()> {
        Ok(())
    }
    /// Connects the nodes of the members with each other on both ports; returns the nodes.
    ///
    /// `placed` has the nodes of followers that do not run yet, as far as they are known.
    async fn test_connections(
        &self,
        _placed: &BTreeMap<String, String>,
        _: &Armed,
    ) -> Result<Vec<String>> {
        Ok(Vec::new())
    }
}
