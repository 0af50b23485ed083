//! The checks that fail unless the operator accepts their harm with `--accept`.
//!
//! Each finds a loss that only the operator can prevent, in a way that `baoctl` cannot see: by a
//! copy of a key, or by clients that use something else.

use crate::context::internal::Context;
use crate::model::{CheckStatus, Finding};

pub(super) const KEYS_OUT: &str = "keys-out";

/// The values of `--accept`.
pub(crate) const RISKS: [&str; 4] = [
    KEYS_OUT,
    "host-seal-reboot",
    "server-plugins",
    super::external::REGISTRATION,
];

/// Turns the warning of such a check into a failure, unless the operator has accepted it.
pub(super) fn weigh_risk(ctx: &Context, finding: Finding) -> Finding {
    let is_risk = finding.status == CheckStatus::Warn && RISKS.contains(&&*finding.id);
    // A rehearsal has neither clients nor the only keys.
    if !is_risk || ctx.platform.target().is_local() || ctx.arguments.accepted.contains(&finding.id)
    {
        return finding;
    }
    let Finding { id, hint, .. } = &finding;
    let hint = format!("{hint}. To continue all the same, add --accept {id}");
    Finding::fail(id, &finding.message, hint)
}
