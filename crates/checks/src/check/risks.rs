//! The checks that fail unless the operator accepts their harm with `--accept`.
//!
//! Each finds a loss that only the operator can prevent, in a way that `baoctl` cannot see: by a
//! copy of a key, or by clients that use something else.

use crate::context::Context;
use baoctl_core::model::{CheckStatus, Finding};

pub(super) const KEYS_OUT: &str = "keys-out";
pub(super) const PLUGINS: &str = "server-plugins";

/// The values of `--accept`.
pub const RISKS: [&str; 4] = [
    KEYS_OUT,
    "host-seal-reboot",
    PLUGINS,
    super::external::REGISTRATION,
];

/// Those of these checks that the operator has not accepted.
#[derive(Default)]
pub(super) struct OpenRisks(Vec<&'static str>);

impl OpenRisks {
    pub(super) fn of(ctx: &Context) -> Self {
        // A rehearsal has neither clients nor the only keys.
        if ctx.platform.target().is_local() {
            return Self::default();
        }
        let is_open = |id: &&str| ctx.inputs.accepted.iter().all(|it| it != id);
        Self(RISKS.into_iter().filter(is_open).collect())
    }

    /// Turns the warning of such a check into a failure.
    pub(super) fn weigh(&self, finding: Finding) -> Finding {
        let Finding { id, hint, .. } = &finding;
        if finding.status != CheckStatus::Warn || !self.0.contains(&id.as_str()) {
            return finding;
        }
        let hint = format!("{hint}. To continue all the same, add --accept {id}");
        Finding::fail(id, &finding.message, hint)
    }
}
