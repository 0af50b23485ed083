//! The addresses that clients use, and the result of their test.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::Context;
use baoctl_core::event::Level;
use baoctl_core::model::{CheckStatus, Finding};
use baoctl_platform::AddressRole;

/// Time to list the addresses.
const LIST_LIMIT: Duration = Duration::from_secs(10);

/// The names of the addresses that led to a server when the run or its rollback began.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct UsedAddresses(pub BTreeSet<String>);

impl UsedAddresses {
    /// Adds those that lead to a server now. A failure is a warning: they still get tested if they stay.
    pub async fn add_current(mut self, ctx: &Context) -> Self {
        let why = match timeout(LIST_LIMIT, ctx.platform.list_addresses()).await {
            Ok(Ok(mut all)) => {
                all.retain(|it| it.role != AddressRole::Members && !it.endpoints.is_empty());
                self.0.extend(all.into_iter().map(|it| it.name));
                return self;
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => "no answer".to_owned(),
        };
        let message = format!("cannot record the addresses of clients: {why}");
        ctx.note(Level::Warn, message);
        self
    }
}

/// The finding for each address, by its name.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct TestedAddresses(pub Vec<(String, Finding)>);

impl TestedAddresses {
    /// Lists the addresses that failed, are gone or were not tested.
    pub fn list_problems(&self) -> impl Iterator<Item = &(String, Finding)> {
        self.0.iter().filter(|it| it.1.status != CheckStatus::Pass)
    }

    /// Returns the finding of an address whose clients are not served.
    pub fn find_failure(&self) -> Option<&Finding> {
        let mut all = self.0.iter().map(|it| &it.1);
        all.find(|it| it.status == CheckStatus::Fail)
    }

    /// Names the addresses that have passed, or all others; `None` if there are none.
    pub fn join_names(&self, has_passed: bool) -> Option<String> {
        let all = self.0.iter();
        let chosen = all.filter(|it| (it.1.status == CheckStatus::Pass) == has_passed);
        let names: Vec<&str> = chosen.map(|it| it.0.as_str()).collect();
        (!names.is_empty()).then(|| names.join(", "))
    }
}
