//! `baoctl restart`: the members of a cluster on Raft load their configuration, one at a time.

use super::{Command, Operation, Profile, Progress, RunKind, Service, request};
use baoctl_checks::context::{Achievement, CheckGroup, fact};
use baoctl_core::journal::State;
use baoctl_core::model::Remark;

pub(super) const COMMAND: Command = Command::of_request(RunKind::Restart, "restart");

pub(super) struct Restart;

impl Operation for Restart {
    fn profile(&self) -> &'static Profile {
        const {
            &Profile {
                checks: &[CheckGroup::Request],
                ..Profile::of_request("restarts a cluster", &COMMAND)
            }
        }
    }

    fn service_before(&self, state: &State) -> Service {
        request::service(state)
    }

    fn describe_changes(&self, run: &Progress<'_>) -> &'static str {
        if run.state.count_intents("roll-members") == 0 {
            "no member was restarted"
        } else if fact::<Achievement>(run.state).is_some() {
            "each member has restarted"
        } else {
            "some members may have restarted, and the others still have their old configuration"
        }
    }

    fn announce_rollback(&self, _: &State, _: bool) -> &'static str {
        "no further member restarts, and one that is down or sealed is started and unsealed. The configuration stays as it is"
    }

    fn describe_rollback(&self, _: &State) -> &'static str {
        "the restart is cancelled, and the data is unchanged"
    }

    fn list_leftovers(&self, state: &State) -> Vec<Remark> {
        request::list_leftovers(state)
    }
}
