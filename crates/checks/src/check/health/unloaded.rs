//! Names what the members would load at their next start, and do not run with.

use itertools::Itertools;

use super::{HealthCheck, HealthReport};
use crate::check::Findings;
use baoctl_bao::SealStatus;

const CONFIG: &str = "server-config";

impl HealthCheck<'_> {
    /// Warns once for all members that lack the same. Returns true if one lacks anything.
    pub(super) async fn check_unloaded(
        &self,
        serving: &[(String, SealStatus)],
        found: &mut Findings,
    ) -> bool {
        let mut compared = Vec::new();
        for (member, _) in serving {
            let unloaded = self.ctx.platform.settings().list_unloaded(member).await;
            compared.extend(found.or_unknown(CONFIG, unloaded).map(|it| (it, member)));
        }
        let is_known = compared.len() == serving.len();
        compared.retain(|it| !it.0.is_empty());
        compared.sort();
        for same in compared.chunk_by(|a, b| a.0 == b.0) {
            let (members, names) = (same.iter().map(|it| it.1).join(", "), same[0].0.join(", "));
            let why = format!("changed since the start of {members}: {names}");
            let hint = format!("{} tries that, and loads it", self.suggest("restart"));
            found.warn(CONFIG, why, hint);
        }
        if is_known && compared.is_empty() {
            found.pass(CONFIG, "a restart would load what the members run with");
        }
        !compared.is_empty()
    }
}

impl HealthReport {
    /// True if nothing has failed, and no server has yet started on the members' next configuration.
    pub fn needs_trial(&self) -> bool {
        self.has_unloaded && self.list_failed().next().is_none()
    }
}
