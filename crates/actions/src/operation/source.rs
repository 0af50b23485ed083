//! What the operations share that seal a source: who serves around the outage.

use super::{Operation, Profile, Service};
use baoctl_checks::context::{Source, fact};
use baoctl_checks::contract::{Progress, platform_of};
use baoctl_core::journal::{Phase, State};
use baoctl_core::model::Remark;
use baoctl_core::model::StorageKind;
use baoctl_platform::PEBBLEDB_LOCK;

/// Describes a new cluster that has the source's data.
pub(super) const MOVED: &str = "the new cluster serves the old data to clients";

/// Describes the source after `rollback --keep-writes`.
const KEPT: &str = "the source serves from its old storage, with every write to the new cluster";

/// Describes an offline server after its rollback.
const BACK_IN_FILES: &str =
    "the data is in file storage as before the run, which OpenBao serves up to 2.6";

/// An operation that seals a source, and whose rollback returns to that.
pub(super) struct SourceOperation {
    pub(super) profile: &'static Profile,
    pub(super) service_before: fn(&State) -> Service,
    /// Describes the new cluster once it serves.
    pub(super) served: &'static str,
    pub(super) list_leftovers: fn(&State) -> Vec<Remark>,
    pub(super) lasting_task: fn(&State) -> Option<Remark>,
}

/// True if no client was served when the run started.
///
/// Then the run begins no outage, and a rollback ends none.
pub fn had_no_clients(state: &State) -> bool {
    fact::<Source>(state).is_some_and(|source| !source.had_clients())
}

/// True if another cluster ran in the source's place when the run started.
pub fn has_other_cluster(state: &State) -> bool {
    fact::<Source>(state).is_some_and(|source| source.other_cluster.is_some())
}

/// Returns who served before a run whose source is the first member.
pub(super) fn service_before(state: &State) -> Service {
    if had_no_clients(state) {
        Service::Down
    } else if has_other_cluster(state) {
        Service::OtherCluster
    } else {
        Service::Source
    }
}

/// Returns who serves now, if `before` did when the run started.
fn service(run: &Progress<'_>, before: Service) -> Service {
    let is_as_before = match run.state.phase() {
        Phase::RolledBack => true,
        Phase::Preparing | Phase::RollingBack => !run.state.is_in_outage() && run.has_changes(),
        Phase::Outage | Phase::Cutover | Phase::Serving => false,
    };
    if run.is_cluster_open(before == Service::Down) {
        Service::Raft
    } else if is_as_before {
        before
    } else {
        Service::None
    }
}

impl Operation for SourceOperation {
    fn profile(&self) -> &'static Profile {
        self.profile
    }

    fn service_before(&self, state: &State) -> Service {
        (self.service_before)(state)
    }

    fn service(&self, run: &Progress<'_>) -> Service {
        service(run, self.service_before(run.state))
    }

    fn describe_changes(&self, run: &Progress<'_>) -> &'static str {
        let (state, before) = (run.state, service_before(run.state));
        match service(run, before) {
            _ if is_offline(state) => describe_offline_run(run),
            Service::Raft => self.served,
            Service::Source | Service::OtherRelease => describe_serving_source(run),
            Service::OtherCluster => {
                "the cluster that ran before the run has its own data, without the old data"
            }
            Service::None | Service::Down | Service::AnyMember => match before {
                Service::Down if run.has_changed_target() => {
                    "clients are not served, as before the run; the data directory and the old keys are unchanged, with a copy of each"
                }
                _ if state.keeps_writes() => "clients are not served; no write is lost",
                _ if !state.is_in_outage() => run.describe_no_change(),
                Service::OtherCluster => {
                    "clients are not served; the old data directory is unchanged, and so is what the stopped cluster held"
                }
                _ => {
                    "clients are not served; the run has left the data of the source and the old keys unchanged"
                }
            },
        }
    }

    fn announce_rollback(&self, state: &State, loses_writes: bool) -> &'static str {
        match service_before(state) {
            _ if is_offline(state) => BACK_IN_FILES,
            Service::Down => {
                "clients are not served afterwards: the release is as before the run, and its server \
                 did not serve. `baoctl docs rescue` says how it serves again"
            }
            Service::OtherCluster => {
                "the cluster that the run stopped starts again, with its own data and without the old \
                 data. If a person has unsealed it, clients wait until you do that again, with its own keys"
            }
            _ if loses_writes => {
                "clients are not served until the source runs on its old storage again, with its data \
                 from before the outage"
            }
            _ => "the source serves from its old storage again, with all its data",
        }
    }

    fn describe_rollback(&self, state: &State) -> &'static str {
        if is_offline(state) {
            BACK_IN_FILES
        } else if has_other_cluster(state) && had_no_clients(state) {
            "clients are not served, as before the run. Do not initialise the server: `baoctl migrate-raft` brings the old data back"
        } else if has_other_cluster(state) {
            "the cluster that the run had stopped has its own data again, without the old data"
        } else if had_no_clients(state) {
            "clients are not served: the old server does not run, as before. `baoctl docs rescue` says how it runs again"
        } else if state.keeps_writes() {
            KEPT
        } else {
            "the source serves from its old storage as before"
        }
    }

    fn list_leftovers(&self, state: &State) -> Vec<Remark> {
        (self.list_leftovers)(state)
    }

    fn lasting_task(&self, state: &State) -> Option<Remark> {
        (self.lasting_task)(state)
    }
}

fn is_offline(state: &State) -> bool {
    platform_of(state) == "offline"
}

fn describe_offline_run(run: &Progress<'_>) -> &'static str {
    match run.state.phase() {
        Phase::RolledBack => BACK_IN_FILES,
        Phase::Serving if run.state.is_cleaning_up() => "the data is on Raft",
        Phase::Serving => "the data is on Raft, and the old files are unchanged",
        _ if run.state.count_intents("write-migration-lock") > 0 => {
            "the old files are unchanged, but may be in file-aside: no server starts before the run has written its store"
        }
        _ => "the data and the configuration are unchanged",
    }
}

fn describe_serving_source(run: &Progress<'_>) -> &'static str {
    if run.state.phase() == Phase::RollingBack {
        "the source serves from its old storage, but the rollback is not complete: after a restart \
         it may not serve"
    } else if run.state.keeps_writes() {
        KEPT
    } else if run.state.is_rolling_back() {
        "all changes are rolled back: the source serves from its old storage as before"
    } else if run.has_changed_target_itself() {
        if run.state.count_intents("stash-unseal-key") > 0 {
            "the source serves as before, but its unseal key may be stashed: after a restart its hook would not unseal it"
        } else {
            "the source serves as before; `baoctl rollback` undoes what the run has prepared"
        }
    } else if run.state.count_intents("prepare-followers") > 0 {
        "the source serves as before; the run made only its own files, its scratch node and the followers' empty PVCs"
    } else {
        "the source serves as before; the run made only its own files and its scratch node"
    }
}

/// Describes the old data on the first member's volume.
pub(super) fn describe_old_data(state: &State) -> String {
    if is_offline(state) {
        return "the old data in file-aside: `baoctl rollback` needs it, `baoctl cleanup` removes it".to_owned();
    }
    let storage = fact::<Source>(state).map(|source| source.storage);
    let (data, lock) = if storage == Some(StorageKind::Pebbledb) {
        ("store", PEBBLEDB_LOCK)
    } else {
        ("data directory", "core/_migration")
    };
    let volume = if platform_of(state) == "kubernetes" {
        " on the volume of the first member"
    } else {
        ""
    };
    format!(
        "the old {data}{volume}: `baoctl rollback` needs it, `baoctl cleanup` removes it \
         (`baoctl docs roll-back`); its file {lock} keeps servers from starting on it"
    )
}
