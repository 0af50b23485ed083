//! Recognises places that a reboot empties.

use std::path::Path;

const VOLATILE: [&str; 3] = ["/run", "/tmp", "/var/run"];
/// `TMPFS_MAGIC` of Linux.
const TMPFS: u32 = 0x0102_1994;

/// True for a file on a `tmpfs`.
pub fn is_in_memory(path: &Path) -> bool {
    rustix::fs::statfs(path).is_ok_and(|it| it.f_type.try_into() == Ok(TMPFS))
}

/// True for a file that a reboot removes, or a link to one.
pub fn is_volatile(file: &Path) -> bool {
    let is_below = |it: &Path| VOLATILE.iter().any(|top| it.starts_with(top));
    is_below(file) || is_in_memory(file) || file.canonicalize().is_ok_and(|it| is_below(&it))
}
