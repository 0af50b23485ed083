//! The network between the members: the policies that restrict it, and connections that test it.

pub mod connections;
pub mod policy;
pub mod ports;

use std::collections::BTreeMap;

use async_trait::async_trait;
use uuid::Uuid;

use super::KubernetesPlatform;
use crate::journal::Armed;
use crate::platform::{Network, Result};

#[async_trait]
impl Network for KubernetesPlatform {
    fn has_network(&self) -> bool {
        true
    }

    async fn closed_ports(&self) -> Result<Vec<String>> {
        let (found, _) = self.find_closed_ports().await?;
        Ok(found.iter().map(ToString::to_string).collect())
    }

    async fn open_ports(&self, run: Uuid, armed: &Armed) -> Result<Option<String>> {
        Box::pin(self.create_policy(run, armed)).await
    }

    async fn close_ports(&self, run: Uuid, armed: &Armed) -> Result<()> {
        self.remove_test_pods(armed).await?;
        self.remove_trial(armed).await?;
        self.remove_policy_of(run, armed).await
    }

    async fn test_connections(
        &self,
        placed: &BTreeMap<String, String>,
        armed: &Armed,
    ) -> Result<Vec<String>> {
        Box::pin(self.connect_nodes(placed, armed)).await
    }
}
