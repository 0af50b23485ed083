//! `baoctl migrate-seal`: a cluster on Raft gets another seal, one member at a time.

use super::{Command, Operation, Profile, Progress, RunKind, Service, request};
use baoctl_checks::context::{
    Achievement, CheckedCluster, Request, TriedChange, VerifiedKeys, fact,
};
use baoctl_core::journal::{Phase, State};
use baoctl_core::model::Remark;

pub(super) const COMMAND: Command = Command::of_request(RunKind::MigrateSeal, "migrate-seal");

pub(super) struct MigrateSeal;

impl Operation for MigrateSeal {
    fn profile(&self) -> &'static Profile {
        const { &Profile::of_request("changes the seal of a cluster", &COMMAND) }
    }

    fn service_before(&self, state: &State) -> Service {
        request::service(state)
    }

    fn describe_changes(&self, run: &Progress<'_>) -> &'static str {
        let state = run.state;
        if state.phase() == Phase::RolledBack {
            "all changes are rolled back"
        } else if state.count_intents("add-seal") == 0 {
            "no member was changed"
        } else if fact::<Achievement>(state).is_some() && !state.is_rolling_back() {
            "the members run with the new seal"
        } else {
            "the seal migration is not complete: standbys may answer `bao status` with an error, and a member that restarts may stay sealed until the run continues"
        }
    }

    fn announce_rollback(&self, _: &State, _: bool) -> &'static str {
        "the members restart one at a time and return to the old seal; nothing is lost"
    }

    fn describe_rollback(&self, _: &State) -> &'static str {
        "the members serve all data with the old seal"
    }

    fn list_leftovers(&self, state: &State) -> Vec<Remark> {
        let mut leftovers = request::list_leftovers(state);
        leftovers.push("older snapshots still need the old seal or shares".into());
        let request = fact::<CheckedCluster>(state).map(|it| it.request);
        if matches!(request, Some(Request::Seal(seal, _)) if seal.stanza.is_empty()) {
            leftovers.push(Remark::task(
                "unseal each member with the shares whenever it starts",
            ));
        }
        leftovers.extend(self.lasting_task(state));
        let warnings = fact::<TriedChange>(state).into_iter().flat_map(|it| it.0);
        leftovers
            .into_iter()
            .chain(warnings.map(Remark::from))
            .collect()
    }

    /// A run of 7e6908ac has neither repaired `core/shamir-kek` nor tested it.
    fn lasting_task(&self, state: &State) -> Option<Remark> {
        let request = fact::<CheckedCluster>(state)?.request;
        let is_to_shares = matches!(request, Request::Seal(seal, _) if seal.stanza.is_empty());
        (is_to_shares && fact::<VerifiedKeys>(state).is_none()).then_some(
            Remark::task("if the recovery keys were ever rotated, the leader works with the key of retired shares. \
             `baoctl rotate-keys` finds out, and repairs it. Until then do not call `sys/rotate/root`"),
        )
    }
}
