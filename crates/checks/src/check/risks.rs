//! The checks that fail unless the operator accepts their harm with `--accept`.
//!
//! Each finds a loss that only the operator can prevent, in a way that `baoctl` cannot see: by a
//! copy of a key, by clients that use something else, or by a network that keeps strangers away.

use crate::context::Context;

pub(super) const KEYS_OUT: &str = "keys-out";
pub(super) const PLUGINS: &str = "server-plugins";

/// The checks whose warning is a failure without `--accept`.
pub(super) const RISKS: [&str; 7] = [
    KEYS_OUT,
    "host-seal-reboot",
    "host-anonymous-volume",
    super::unread_mounts::UNREAD_MOUNTS,
    PLUGINS,
    super::external::REGISTRATION,
    baoctl_platform::standbys::OPEN_REKEY,
];

/// Lists those of these checks that the operator has not accepted.
pub(super) fn list_open(ctx: &Context) -> Vec<&'static str> {
    // A rehearsal listens only on the loopback, and has neither clients nor the only keys.
    if ctx.platform.target().is_local() {
        return Vec::new();
    }
    let is_open = |id: &&str| ctx.inputs.accepted.iter().all(|it| it != id);
    RISKS.into_iter().filter(is_open).collect()
}
