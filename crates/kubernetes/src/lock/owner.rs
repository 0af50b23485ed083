//! The owner of a lock: a process, its name for people, and its identity for other processes.

use std::fmt;

use uuid::Uuid;

use baoctl_core::journal::user_and_host;

/// The process that holds the lock or asks for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LockOwner {
    /// `user@host pid N run UUID`.
    pub(super) identity: String,
    pub(super) process: Option<Process>,
}

impl LockOwner {
    /// Returns this process as the owner for a run.
    pub fn this_process(run: Uuid) -> Self {
        let (who, pid) = (user_and_host(), std::process::id());
        Self {
            identity: format!("{who} pid {pid} run {run}"),
            process: Process::this(),
        }
    }

    /// Returns an owner with any name, for tests.
    pub fn named(identity: &str) -> Self {
        Self {
            identity: identity.to_owned(),
            process: None,
        }
    }
}

impl fmt::Display for LockOwner {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.identity)
    }
}

/// The identity of a process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Process {
    /// The boot and the PID namespace, in which process ids are unique.
    system: String,
    pid: u32,
    /// In ticks since the boot.
    start: u64,
}

impl Process {
    /// Returns this process; `None` except on Linux.
    pub(super) fn this() -> Option<Self> {
        let pid = std::process::id();
        let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
        let namespace = std::fs::read_link("/proc/self/ns/pid").ok()?;
        Some(Self {
            system: format!("{} {}", boot.trim(), namespace.to_str()?),
            pid,
            start: start_of(pid)?,
        })
    }

    /// Parses what [`Display`](fmt::Display) wrote.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (rest, start) = text.rsplit_once(' ')?;
        let (system, pid) = rest.rsplit_once(' ')?;
        Some(Self {
            system: system.to_owned(),
            pid: pid.parse().ok()?,
            start: start.parse().ok()?,
        })
    }

    /// True if the process has certainly ended.
    ///
    /// Only process ids of the system on which `this` runs can be checked.
    pub(super) fn is_gone(
        &self,
        this: Option<&Self>,
        start_of: impl Fn(u32) -> Option<u64>,
    ) -> bool {
        this.is_some_and(|this| this.system == self.system)
            && start_of(self.pid) != Some(self.start)
    }
}

impl fmt::Display for Process {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {} {}", self.system, self.pid, self.start)
    }
}

/// Returns the start time of a process; `None` if it does not exist.
pub(super) fn start_of(pid: u32) -> Option<u64> {
    let text = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The second field is a name in parentheses, which may have any character in it.
    let mut fields = text.rsplit_once(')')?.1.split_whitespace();
    let state = fields.next()?;
    let start = fields.nth(18)?.parse().ok()?;
    (!matches!(state, "Z" | "X")).then_some(start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_identity_detects_reused_process_id() {
        let Some(this) = Process::this() else {
            return;
        };
        assert_eq!(Process::parse(&this.to_string()), Some(this.clone()));
        assert!(!this.is_gone(Some(&this), start_of));
        let earlier = Process {
            start: this.start + 1,
            ..this.clone()
        };
        assert!(earlier.is_gone(Some(&this), start_of));
        assert!(!earlier.is_gone(None, start_of));
    }
}
