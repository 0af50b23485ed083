//! Objects in the cluster that read from the server or write to it.

use std::fmt;

use async_trait::async_trait;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::Result;
use baoctl_core::journal::Armed;
use baoctl_core::model::Finding;

/// The number of texts in [`name_some`].
const NAMED: usize = 3;

/// An object that a controller syncs with the server, or a workload that has its address.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Client {
    /// Its kind, for example `ExternalSecret` or `Deployment`.
    pub kind: String,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The Service by which it reaches the server. Only a search finds it.
    #[serde(default)]
    pub service: String,
    /// Number of its pods that are ready; 1 for a synced object that is.
    #[serde(default)]
    pub ready: usize,
    /// Why it, or one of its pods, is not ready, in one word of its controller.
    pub problem: Option<String>,
    /// A mark that changes when it syncs; empty if its controller sets none.
    ///
    /// `None` if it does not sync again.
    pub synced: Option<String>,
    /// Restarts of the containers in its pods.
    #[serde(default)]
    pub restarts: u64,
    /// Recorded failures since the time that was asked for. There may have been more.
    #[serde(default)]
    pub failures: u64,
}

impl Client {
    /// True if a new sync can be told from the last one.
    pub fn has_mark(&self) -> bool {
        self.synced.as_ref().is_some_and(|it| !it.is_empty())
    }

    /// True if both are states of the same object.
    pub fn is_same(&self, other: &Self) -> bool {
        (&self.kind, &self.namespace, &self.name) == (&other.kind, &other.namespace, &other.name)
    }
}

impl fmt::Display for Client {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}/{}", self.kind, self.namespace, self.name)
    }
}

/// Joins the first three texts, and counts the others.
pub fn name_some(all: &[String]) -> String {
    match all.len().saturating_sub(NAMED) {
        0 => all.join(", "),
        more => format!("{} and {more} more", all[..NAMED].join(", ")),
    }
}

/// The result of a search for clients.
#[derive(Debug, Clone, Default)]
pub struct FoundClients {
    /// The clients of this server.
    pub clients: Vec<Client>,
    /// Kinds that the user may not list, so that clients may be missing.
    pub forbidden: Vec<&'static str>,
    /// Systems that are not installed.
    pub absent: Vec<&'static str>,
}

impl FoundClients {
    /// The check of the clients, and its name for `--accept`.
    pub const CHECK: &'static str = "cluster-clients";

    /// Says why clients may be missing; `None` if each kind was listed.
    pub fn find_gap(&self) -> Option<Finding> {
        let why = format!("no permission to list: {}", self.forbidden.join(", "));
        (!self.forbidden.is_empty()).then(|| Self::describe_gap(why))
    }

    /// Describes a search that may have missed clients.
    pub fn describe_gap(why: impl fmt::Display) -> Finding {
        let check = Self::CHECK;
        Finding::unchecked(check, format!("the clients of the server: {why}")).with_hint(format!(
            "check those clients yourself. A migration that cannot list them ends with 1, unless it has \
             --accept {check}. `baoctl docs rbac` has the rights"
        ))
    }
}

/// Finds the clients of the server, and tells how they are.
#[async_trait]
pub trait Clients: Send + Sync {
    /// Searches for the clients of this server.
    async fn find_clients(&self) -> Result<FoundClients> {
        Ok(FoundClients::default())
    }
    /// Returns the present state of these clients, with their failures since a time.
    ///
    /// Deleted ones are missing in the result.
    async fn client_states(&self, _: &[Client], _: Option<Timestamp>) -> Result<Vec<Client>> {
        Ok(Vec::new())
    }
    /// Asks the controller of a client to sync it now.
    async fn sync_client(&self, _: &Client, _: &Armed) -> Result<()> {
        Ok(())
    }
}
