//! Describes the actions that a plan has beyond its runbook.

use itertools::Itertools;

use super::{CleanupScope, of_cleanup, of_runbook};
use baoctl_actions::runbook::Runbook;
use baoctl_checks::contract::RunKind;
use baoctl_core::journal::KEEP_WRITES;
use baoctl_engine::ClosingAction;

/// Returns YAML comments with the actions that end a run, its rollback and its cleanup.
pub(crate) fn describe_added_actions(runbook: &Runbook) -> String {
    let plan = of_runbook(runbook);
    let profile = plan.operation().profile();
    let keeps_writes = profile.command.kind == RunKind::Migrate && profile.changes_members();
    let keep =
        keeps_writes.then(|| format!("{KEEP_WRITES}: with --keep-writes, before the members stop"));
    let of_rollback = keep
        .into_iter()
        .chain(plan.after_rollback.iter().map(describe));
    let cleanup = of_cleanup(CleanupScope::of_whole_run(profile));
    // No cleanup means a schedule.
    let of_cleanup = cleanup
        .actions()
        .filter(|_| profile.command.kind != RunKind::Schedule);
    let sections: [(&str, Vec<String>); 3] = [
        (
            "After the last step, baoctl adds these actions:",
            plan.after_run
                .iter()
                .filter(|it| !it.action.inner.is_foreign())
                .map(describe)
                .collect(),
        ),
        (
            "A rollback undoes the actions above, the last one first. It adds:",
            of_rollback.collect(),
        ),
        (
            "A cleanup runs those of these actions that find something to do:",
            of_cleanup.map(|it| it.kind.to_owned()).collect(),
        ),
    ];
    let sections = sections.iter().filter(|(_, lines)| !lines.is_empty());
    sections
        .map(|(heading, lines)| format!("\n# {heading}\n#   {}\n", lines.join("\n#   ")))
        .join("")
}

fn describe(closing: &ClosingAction) -> String {
    let kind = closing.action.kind;
    closing
        .condition
        .map_or_else(|| kind.to_owned(), |it| format!("{kind}: if {it}"))
}
