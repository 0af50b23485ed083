//! Names what the members would load at their next start, and do not run with.

use itertools::Itertools;

use super::{HealthCheck, HealthReport};
use crate::check::Findings;
use crate::check::next_start::check_files;
use baoctl_bao::SealStatus;
use baoctl_core::model::CheckStatus;

const CONFIG: &str = "server-config";

impl HealthCheck<'_> {
    /// Warns once for all members that lack the same. Returns all that they lack.
    pub(super) async fn check_unloaded(
        &self,
        serving: &[(String, SealStatus)],
        found: &mut Findings,
    ) -> Vec<String> {
        let members = serving.iter().map(|it| it.0.clone()).collect_vec();
        check_files(self.ctx, &members, found).await;
        let mut compared = Vec::new();
        for (member, _) in serving {
            let unloaded = self.ctx.platform.settings().list_unloaded(member).await;
            compared.extend(found.or_unknown(CONFIG, unloaded).map(|it| (it, member)));
        }
        let is_known = compared.len() == serving.len();
        compared.retain(|it| !it.0.is_empty());
        compared.sort();
        let hint = if found.list.iter().any(|it| it.status == CheckStatus::Fail) {
            "restart no member yet: that change may be why a check above fails".to_owned()
        } else {
            format!(
                "{} tests the change on a scratch server, and then restarts one member at a time",
                self.suggest("restart")
            )
        };
        for same in compared.chunk_by(|a, b| a.0 == b.0) {
            let (members, names) = (same.iter().map(|it| it.1).join(", "), same[0].0.join(", "));
            let why = format!("changed since the start of {members}: {names}");
            found.warn(CONFIG, why, &hint);
        }
        if is_known && compared.is_empty() {
            found.pass(CONFIG, "a restart would load the same configuration");
        }
        compared.into_iter().flat_map(|it| it.0).unique().collect()
    }
}

impl HealthReport {
    /// True if nothing has failed, and no server has yet started on the members' next configuration.
    pub fn needs_trial(&self) -> bool {
        !self.unloaded.is_empty() && self.list_failed().next().is_none()
    }
}
