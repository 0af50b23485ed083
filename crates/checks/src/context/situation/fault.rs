//! The things that can be wrong with a cluster, each with its smallest cure.

use std::fmt;

use indicatif::HumanBytes;

use crate::context::survey::Survey;
use crate::context::{CLIENT_REQUEST, FALSE_LEADER, RequestFailure};
use baoctl_core::model::parse_version;
use baoctl_platform::ReturnToRaft;

/// The least free space with which a server works. A snapshot from the leader needs more.
pub(crate) const SPARE_BYTES: u64 = 64 << 20;

/// A problem of a member, or of the release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// The name in messages and for `--gone`.
    pub name: String,
    /// The member on its platform; empty for the release.
    pub member: String,
    pub problem: Problem,
}

/// What is wrong.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Problem {
    /// The release has its old storage again, or other old values.
    SetBack(ReturnToRaft),
    Down,
    /// It is down, and its store does not open.
    DamagedStore,
    Silent(String),
    /// It runs, and cannot be asked for its state.
    Unknown {
        error: String,
        cure: String,
    },
    Empty,
    Sealed,
    /// Its server runs on this storage.
    OldStorage(String),
    NoLeader,
    FalseLeader,
    /// It is unsealed, and fails the requests of clients.
    FailsRequests {
        failure: RequestFailure,
        /// True if its restart may get clients served, by it or by another member.
        needs_restart: bool,
    },
    /// It has not reached the leader's Raft index in time.
    Lags,
    /// Its data is of another cluster than that of `keeper`, which may be the one that the earlier runs have left.
    OtherCluster {
        keeper: Option<String>,
        is_of_runs: bool,
    },
    /// Its cluster has continued on other disks, and one of the two sides has a far higher Raft index.
    OtherHistory {
        is_behind: bool,
    },
    NoPeer,
    OtherId {
        stored: String,
        configured: String,
    },
    WrongAddress {
        stored: String,
        configured: String,
    },
    /// Its volume has only so many bytes free.
    FullVolume(u64),
    /// It does not reach a peer. Until that connection `is_in_use`, only the next election needs it.
    ClosedPort {
        peer: String,
        address: String,
        is_in_use: bool,
    },
    /// A newer version has led on its data.
    NewerData {
        led: String,
        runs: String,
    },
}

/// The cures, from the smallest on. If one does not help, `repair` takes a larger one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cure {
    /// Nothing has to change now.
    None,
    /// Start and unseal the member.
    Open,
    Restart,
    SetRelease,
    /// Move its Raft files aside, and let it join again.
    Rejoin,
    /// Continue from the best store.
    Recover,
    /// Rejoin, once the operator has given up its data.
    GiveUp,
    ByHand,
}

impl Fault {
    pub fn new(name: &str, member: &str, problem: Problem) -> Self {
        let (name, member) = (name.to_owned(), member.to_owned());
        Self {
            name,
            member,
            problem,
        }
    }
}

impl Problem {
    /// Returns the problem of a server that `runs` an older version than the one that has `led` on its data.
    pub(crate) fn of_versions(led: &str, runs: &str) -> Option<Self> {
        let is_new = |version| parse_version(version) >= vec![2, 7];
        let is_old = !is_new(runs) && parse_version(runs).len() > 1;
        (is_new(led) && is_old).then(|| Self::NewerData {
            led: led.to_owned(),
            runs: runs.to_owned(),
        })
    }

    pub const fn cure(&self) -> Cure {
        match self {
            Self::ClosedPort {
                is_in_use: false, ..
            } => Cure::None,
            Self::Down | Self::Sealed | Self::Empty => Cure::Open,
            Self::Silent(_)
            | Self::OldStorage(_)
            | Self::FalseLeader
            | Self::Lags
            | Self::FailsRequests {
                needs_restart: true,
                ..
            } => Cure::Restart,
            Self::SetBack(ReturnToRaft { call: Some(_), .. }) => Cure::SetRelease,
            Self::DamagedStore | Self::OtherId { .. } | Self::WrongAddress { .. } => Cure::Rejoin,
            Self::NoLeader => Cure::Recover,
            Self::OtherCluster { .. } | Self::OtherHistory { .. } | Self::NoPeer => Cure::GiveUp,
            Self::SetBack(_)
            | Self::Unknown { .. }
            | Self::FailsRequests { .. }
            | Self::FullVolume(_)
            | Self::ClosedPort { .. }
            | Self::NewerData { .. } => Cure::ByHand,
        }
    }

    /// True if it is a limit of what can be seen, and says nothing of the member.
    pub const fn is_unknown(&self) -> bool {
        matches!(self, Self::Unknown { .. })
    }

    /// Returns the check that fails for it.
    pub(crate) const fn check_id(&self) -> &'static str {
        match self {
            Self::SetBack(ReturnToRaft {
                old_value: None, ..
            }) => "release-storage",
            Self::SetBack(_) => "release-values",
            Self::Down
            | Self::DamagedStore
            | Self::Silent(_)
            | Self::Unknown { .. }
            | Self::Empty
            | Self::Sealed
            | Self::OldStorage(_)
            | Self::NoLeader => "server-reachable",
            Self::FalseLeader | Self::OtherCluster { .. } | Self::OtherHistory { .. } => {
                "raft-leader"
            }
            Self::FailsRequests { .. } => CLIENT_REQUEST,
            Self::Lags => "raft-lag",
            Self::NoPeer | Self::OtherId { .. } | Self::WrongAddress { .. } => "raft-voters",
            Self::FullVolume(_) => "space-volumes",
            Self::ClosedPort { .. } => "raft-ports",
            Self::NewerData { .. } => "server-version",
        }
    }

    /// Says what only a person can do about it.
    pub fn describe_task(&self) -> Option<String> {
        Some(match self {
            Self::SetBack(plan) => plan.task.clone(),
            Self::Unknown { cure, .. } => cure.clone(),
            Self::FailsRequests {
                failure,
                needs_restart: false,
            } => failure.describe_task().to_owned(),
            Self::FullVolume(_) => "free some space there, or use a larger volume".to_owned(),
            Self::ClosedPort { .. } => {
                "open that port between all members, in both directions".to_owned()
            }
            Self::NewerData { led, .. } => {
                format!("install OpenBao {led} or later on each member, and restart them")
            }
            _ => return None,
        })
    }

    /// True if a server with this fault answers clients with an error, or with other data than the leader's.
    pub(super) fn misleads_clients(&self, survey: &Survey, fault: &Fault) -> bool {
        let mut members = survey.members.iter();
        let is_unsealed = members.any(|it| it.name == fault.name && it.is_unsealed());
        let fails = matches!(self, Self::FailsRequests { .. });
        fails || is_unsealed && matches!(self.cure(), Cure::Restart | Cure::GiveUp)
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SetBack(plan) => {
                let old = plan.old_value.as_deref().unwrap_or("its old storage");
                write!(out, "was set back to {old} by {}", plan.cause)
            }
            Self::Down => write!(out, "is down"),
            Self::DamagedStore => write!(out, "is down, and its store is damaged"),
            Self::Silent(error) => write!(out, "does not answer: {error}"),
            Self::Unknown { error, .. } => write!(out, "runs, but cannot be asked: {error}"),
            Self::Empty => write!(out, "is empty: it has joined no cluster"),
            Self::Sealed => write!(out, "is sealed"),
            Self::OldStorage(storage) => write!(out, "runs on {storage} storage"),
            Self::NoLeader => write!(out, "has no leader"),
            Self::FalseLeader => write!(out, "{FALSE_LEADER}"),
            Self::FailsRequests { failure, .. } => write!(out, "{failure}"),
            Self::Lags => write!(
                out,
                "does not get the leader's writes, and answers with old data"
            ),
            Self::OtherCluster { keeper, is_of_runs } => {
                let keeper = keeper.as_deref().unwrap_or("the leader");
                let runs = if *is_of_runs {
                    ", which has that of the earlier runs"
                } else {
                    ""
                };
                write!(out, "has the data of another cluster than {keeper}{runs}")
            }
            Self::OtherHistory { is_behind: true } => write!(
                out,
                "lacks the writes of another member, as a disk from before a repair does"
            ),
            Self::OtherHistory { .. } => write!(out, "has writes that the leader lacks"),
            Self::NoPeer => write!(out, "has data, and is no peer of the leader"),
            Self::OtherId { stored, configured } => write!(
                out,
                "has the node_id {configured}, but Raft knows it as {stored}"
            ),
            Self::WrongAddress { stored, configured } => write!(
                out,
                "has the cluster address {configured}, but Raft has {stored} for it"
            ),
            Self::FullVolume(free) => {
                write!(out, "has a full volume: {} are free", HumanBytes(*free))
            }
            Self::ClosedPort { peer, address, .. } => {
                write!(out, "cannot connect to {peer} at {address}")
            }
            Self::NewerData { led, runs } => write!(
                out,
                "has OpenBao {runs}, which cannot lead on data that {led} has led on"
            ),
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {}", self.name, self.problem)
    }
}
