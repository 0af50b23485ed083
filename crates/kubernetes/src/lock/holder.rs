//! The holder of the lock in a Lease.

use std::fmt;
use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;

use super::owner::Process;

/// The time for which a lock is valid without being renewed.
pub(super) const LOCK_DURATION: Duration = Duration::from_secs(30);
/// The annotation with the holder's process, for other processes on the same machine.
pub(super) const PROCESS: &str = "baoctl/process";

/// The holder of the lock on a release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holder {
    /// `user@host pid N run UUID`.
    pub identity: String,
    /// The time at which it took the lock, by its own clock.
    pub since: Option<Timestamp>,
    /// The time at which it last renewed the lock, by its own clock.
    pub seen: Option<Timestamp>,
    pub(super) lease: String,
    pub(super) namespace: String,
}

impl Holder {
    /// True if the holder renewed the lock recently, as far as two clocks agree.
    pub fn is_recent(&self) -> bool {
        let age = |seen: Timestamp| Timestamp::now().as_second() - seen.as_second();
        let lasts = i64::try_from(LOCK_DURATION.as_secs()).unwrap_or(i64::MAX);
        self.seen.is_some_and(|seen| age(seen) < lasts)
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = |at: Option<Timestamp>| {
            at.map_or_else(|| "at an unknown time".to_owned(), |at| format!("{at:.0}"))
        };
        write!(
            formatter,
            "the release is locked by {} since {}, last renewed {} (Lease {} in namespace {}). Wait for that run or stop it. If its machine \
             is gone, take the run over with `baoctl resume --from-cluster`",
            self.identity,
            time(self.since),
            time(self.seen),
            self.lease,
            self.namespace
        )
    }
}

/// The state of a Lease's holder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HolderState {
    /// No process holds the lock.
    Free,
    /// The holder renewed it recently, by its own clock, which may be wrong.
    Alive,
    /// Only waiting can show whether the holder still runs.
    Unknown,
}

/// Returns the state of a Lease's holder.
///
/// `unchanged` is how long this process has seen the Lease unchanged. Only that time counts,
/// because clocks differ.
pub(super) fn holder_state(
    lease: &Lease,
    this: Option<&Process>,
    unchanged: Duration,
    now: Timestamp,
    start_of: impl Fn(u32) -> Option<u64>,
) -> HolderState {
    let spec = lease.spec.clone().unwrap_or_default();
    let duration = spec
        .lease_duration_seconds
        .and_then(|seconds| u64::try_from(seconds).ok())
        .map_or(LOCK_DURATION, Duration::from_secs);
    let process = lease.annotations().get(PROCESS);
    let process = process.and_then(|text| Process::parse(text));
    if holder_of(lease).is_none()
        || process.is_some_and(|process| process.is_gone(this, start_of))
        || unchanged >= duration
    {
        return HolderState::Free;
    }
    let age = spec
        .renew_time
        .map(|at| now.as_millisecond() - at.0.as_millisecond());
    // A wrong clock can only make this process wait, never take the lock.
    match age.map(u64::try_from) {
        Some(Ok(age)) if Duration::from_millis(age) < duration => HolderState::Alive,
        _ => HolderState::Unknown,
    }
}

/// Returns the identity in a Lease; `None` if no process holds it.
pub(super) fn holder_of(lease: &Lease) -> Option<&str> {
    let holder = lease.spec.as_ref()?.holder_identity.as_deref()?;
    (!holder.is_empty()).then_some(holder)
}

/// Returns how often the Lease was taken.
pub(super) fn epoch_of(lease: &Lease) -> u64 {
    let transitions = lease.spec.as_ref().and_then(|spec| spec.lease_transitions);
    u64::try_from(transitions.unwrap_or(0)).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::coordination::v1::LeaseSpec;
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta};

    use super::super::lease::lease_name;
    use super::*;

    const THIS: &str = "boot-1 pid:[1] 10 500";

    fn lease(holder: &str, process: Option<&str>, renewed: &str) -> Lease {
        Lease {
            metadata: ObjectMeta {
                annotations: process.map(|it| [(PROCESS.to_owned(), it.to_owned())].into()),
                ..ObjectMeta::default()
            },
            spec: Some(LeaseSpec {
                holder_identity: Some(holder.to_owned()),
                lease_duration_seconds: Some(30),
                renew_time: Some(MicroTime(renewed.parse().unwrap())),
                lease_transitions: Some(3),
                ..LeaseSpec::default()
            }),
        }
    }

    /// Returns the state at 12:00:00 by this machine's clock.
    fn judged(lease: &Lease, unchanged: u64, running: Option<u64>) -> HolderState {
        let this = Process::parse(THIS);
        let now = "2026-01-01T12:00:00Z".parse().unwrap();
        let unchanged = Duration::from_secs(unchanged);
        holder_state(lease, this.as_ref(), unchanged, now, |_| running)
    }

    #[test]
    fn lease_without_holder_is_free() {
        let unheld = lease("", None, "2026-01-01T12:00:00Z");
        assert_eq!(judged(&unheld, 0, None), HolderState::Free);
        assert_eq!(judged(&Lease::default(), 0, None), HolderState::Free);
    }

    #[test]
    fn wrong_clock_never_frees_a_lock() {
        // Just renewed; long ago, or a clock that is behind; a clock that is ahead.
        for (renewed, verdict) in [
            ("2026-01-01T11:59:45Z", HolderState::Alive),
            ("2026-01-01T11:00:00Z", HolderState::Unknown),
            ("2020-01-01T00:00:00Z", HolderState::Unknown),
            ("2026-01-01T13:00:00Z", HolderState::Unknown),
        ] {
            let held = lease("a", None, renewed);
            assert_eq!(judged(&held, 0, None), verdict, "{renewed}");
            assert_eq!(judged(&held, 29, None), verdict, "{renewed}");
            // Not renewed for as long as it is valid.
            assert_eq!(judged(&held, 30, None), HolderState::Free, "{renewed}");
        }
    }

    #[test]
    fn lock_of_ended_process_on_this_machine_is_free() {
        let fresh = "2026-01-01T11:59:59Z";
        let verdict = |process, running| judged(&lease("a", Some(process), fresh), 0, running);
        assert_eq!(verdict("boot-1 pid:[1] 7 90", None), HolderState::Free);
        // Its number was given to another process since.
        assert_eq!(verdict("boot-1 pid:[1] 7 90", Some(91)), HolderState::Free);
        assert_eq!(verdict("boot-1 pid:[1] 7 90", Some(90)), HolderState::Alive);
        // Another machine, another container, or an earlier boot: its process ids cannot be
        // checked.
        assert_eq!(verdict("boot-2 pid:[1] 7 90", None), HolderState::Alive);
        assert_eq!(verdict("boot-1 pid:[2] 7 90", None), HolderState::Alive);
        assert_eq!(verdict("nonsense", None), HolderState::Alive);
    }

    #[test]
    fn lock_error_names_holder_and_next_command() {
        let holder = Holder {
            identity: "me@laptop pid 7 run x".to_owned(),
            since: Some("2026-01-01T11:00:00Z".parse().unwrap()),
            seen: None,
            lease: lease_name("openbao"),
            namespace: "bao".to_owned(),
        };
        assert_eq!(
            holder.to_string(),
            "the release is locked by me@laptop pid 7 run x since 2026-01-01T11:00:00Z, last renewed at an unknown time (Lease \
             baoctl-openbao in namespace bao). Wait for that run or stop it. If its machine is gone, take the run over with `baoctl \
             resume --from-cluster`"
        );
    }
}
