//! The last event of a run, and the checksums that its report ends with.

use std::collections::BTreeMap;
use std::path::Path;

use super::flaw::{find_flaw, list_unverified};
use super::leftovers::list_leftovers;
use super::report_beside;
use baoctl_checks::context::{
    Achievement, AutoSeal, Backup, EntryComparison, ExactCopy, KeysFingerprint, LaterChanges,
    LeaderGap, OfflineRun, SealedCopy, Snapshot, SyncedClients, TestedAddresses, VerifiedKeys,
};
use baoctl_core::event::{StepSummary, Summary};
use baoctl_core::journal::State;
use baoctl_engine::{ExecutionPlan, estimate_outage, fact};

/// Lists the checksums of the copies of the data, and the fingerprint of the keys.
pub(super) fn list_checksums(state: &State) -> Vec<(String, String)> {
    let mut sums = Vec::new();
    let mut add = |name: &str, sum: String| sums.push((name.to_owned(), sum));
    if let Some(backup) = fact::<Backup>(state) {
        let (sha256, entries, bytes) = (backup.sha256, backup.entries, backup.bytes);
        let sum = format!("SHA-256 {sha256}, {entries} entries, {bytes} bytes");
        let name = backup.archive.file_name().unwrap_or_default().display();
        add(&format!("{name}, the backup of the live data"), sum);
    }
    if let Some(Snapshot { path, sha256, .. }) = fact(state) {
        let name = format!("{}, the snapshot", path.display());
        add(&name, format!("SHA-256 {sha256}"));
    }
    if let Some(copy) = fact::<SealedCopy>(state) {
        if let Some(manifest) = copy.manifest_digest {
            let sum = format!("SHA-256 {manifest}, {} entries", copy.entries);
            add("final.manifest, of the sealed data", sum);
        }
        if let Some(sum) = copy.sha256 {
            add(
                "final.snap, made of that data for Raft",
                format!("SHA-256 {sum}"),
            );
        }
    }
    if let Some(keys) = fact::<KeysFingerprint>(state) {
        add("fingerprint of the keys in this run", keys.fingerprint);
    }
    sums
}

/// Summarizes a run from its journal, which covers every process of it.
pub fn summarize(
    plan: &ExecutionPlan,
    state: &State,
    journal: &Path,
    mut facts: BTreeMap<String, String>,
) -> Summary {
    let mut add = |name: &str, text| facts.insert(name.to_owned(), text);
    if let Some(SyncedClients { summary, .. }) = fact(state) {
        add("clients", summary);
    }
    let addresses: TestedAddresses = fact(state).unwrap_or_default();
    for (name, has_passed) in [
        (crate::ui::blocks::ANSWERING, true),
        ("addresses to check", false),
    ] {
        if let Some(names) = addresses.join_names(has_passed) {
            add(name, names);
        }
    }
    if let Some(Achievement(text)) = fact(state) {
        add(crate::ui::blocks::RESULT, text);
    }
    if let Some(gap) = fact::<LeaderGap>(state).filter(|it| it.0 > 0.0) {
        add("longest wait for a leader", format!("{:.1} s", gap.0));
    }
    if let Some(VerifiedKeys { summary, .. }) = fact(state) {
        add(crate::ui::blocks::OPENING, summary);
    }
    if let Some(ExactCopy { entries }) = fact(state) {
        let found = format!("{entries} entries identical to the source, byte for byte");
        add(crate::ui::blocks::EXACT_COPY, found);
    }
    if let Some(LaterChanges { by_index, .. }) = fact(state)
        && !by_index.is_empty()
    {
        add("compared by Raft index only", by_index.join(", "));
    }
    let is_offline = fact::<OfflineRun>(state).is_some();
    if let Some(names) = AutoSeal::describe_left_out(state, |kind| plan.has(kind) && !is_offline) {
        add("left out", names);
    }
    let compared: Option<EntryComparison> = fact(state);
    let entries = compared.as_ref().map(|compared| compared.entries);
    let copied = || fact::<SealedCopy>(state).map_or(0, |copy| copy.entries);
    let by_voter = compared.map_or_else(BTreeMap::new, |compared| compared.by_voter);
    let worst = by_voter
        .values()
        .max_by_key(|counts| (counts.missing + counts.unexplained, counts.volatile));
    let step = |step: &baoctl_engine::Step| StepSummary {
        id: step.id.clone(),
        status: step.status(state),
        seconds: state.step_seconds(&step.id),
    };
    Summary {
        flaw: find_flaw(plan, state).map(str::to_owned),
        entries: entries.unwrap_or_else(copied),
        parity: worst.copied().unwrap_or_default(),
        // These have served, and given a snapshot.
        compared: by_voter.into_keys().filter(|_| !is_offline).collect(),
        outage_seconds: state.outage_seconds(),
        outage_at_least: state.outage_at_least(),
        was_down: plan.starts_without_clients(state) && !is_offline,
        outage_parts: state.outage_parts(),
        expected: estimate_outage(plan, state),
        steps: plan.steps.iter().map(step).collect(),
        leftovers: [list_unverified(plan, state), list_leftovers(state, journal)].concat(),
        report: report_beside(journal).display().to_string(),
        journal: journal.display().to_string(),
        facts,
    }
}
