//! Decides whether a run that has ended is a success. Its summary has a task for each flaw.

use super::leftovers::find_missed_writes;
use baoctl_checks::check::KEYS_TOKEN;
use baoctl_checks::context::{
    AutoSeal, OfflineRun, PluginFiles, RestartFindings, RunInputs, SyncedClients, TestedAddresses,
    UnlistedClients, VerifiedKeys,
};
use baoctl_core::journal::State;
use baoctl_core::model::{Remark, Verdict};
use baoctl_engine::{ExecutionPlan, fact};
use baoctl_platform::FoundClients;

fn is_accepted(state: &State, check: &str) -> bool {
    let accepted = RunInputs::of_run(state).accepted;
    accepted.iter().any(|it| it == check)
}

/// Judges the test of the clients' addresses at the end of a run or its rollback.
pub(crate) fn judge_addresses(state: &State) -> Verdict {
    let TestedAddresses(tested) = fact(state).unwrap_or_default();
    let findings = Vec::from_iter(tested.into_iter().map(|it| it.1));
    Verdict::of(&findings, &RunInputs::of_run(state).accepted)
}

/// Lists a task for each test of the result that has failed, or was left out without `--accept`.
pub(super) fn list_unverified(plan: &ExecutionPlan, state: &State) -> Vec<Remark> {
    let untested = fact::<VerifiedKeys>(state).and_then(|it| it.unchecked);
    let lacked_token = fact::<AutoSeal>(state).is_some_and(|it| it.lacks_token)
        && fact::<OfflineRun>(state).is_none()
        && AutoSeal::has_left_out_members(state, |kind| plan.has(kind));
    let check = untested.or_else(|| lacked_token.then(|| KEYS_TOKEN.to_owned()));
    let describe = |check: String| match check.as_str() {
        KEYS_TOKEN => "verify the members with a token, which the run lacked: `baoctl check`",
        _ => "test your keys on each member, which the run could not: `baoctl check`",
    };
    let open = check.filter(|it| !is_accepted(state, it));
    let mut tasks = Vec::from_iter(open.map(describe).map(Remark::task));
    let (accepted, clients) = (
        RunInputs::of_run(state).accepted,
        fact::<UnlistedClients>(state),
    );
    let plugins = fact::<PluginFiles>(state).map_or_default(|it| it.0);
    for it in clients.map(|it| it.0).into_iter().chain(plugins) {
        if !Verdict::of(std::slice::from_ref(&it), &accepted).is_passed() {
            tasks.push(Remark::task(format!("{}; {}", it.message, it.hint)));
        }
    }
    tasks
}

/// Says why a run that has ended is no success.
pub(super) fn find_flaw(plan: &ExecutionPlan, state: &State) -> Option<&'static str> {
    let (addresses, clients) = (judge_addresses(state), fact::<SyncedClients>(state));
    if fact::<RestartFindings>(state).is_some_and(|it| it.has_lost_mounts)
        || find_missed_writes(state).is_some()
        || addresses.has_failure()
    {
        Some("clients lack a mount, a write or an address")
    } else if clients.is_some_and(|it| !it.problems.is_empty())
        && !is_accepted(state, FoundClients::CHECK)
    {
        Some("some clients are less healthy than before")
    } else {
        let is_verified = addresses.is_passed() && list_unverified(plan, state).is_empty();
        (!is_verified).then_some("its result is not fully verified")
    }
}
