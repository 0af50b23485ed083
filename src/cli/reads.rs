//! `--consistent-reads`: the offer at a terminal, and the changes that a new run records.

use crate::event::Answer;
use crate::platform::standbys::{CONSISTENT_READS, ConsistentReads, forwards_reads};
use crate::session::{Chain, ChainRun, Exit, OpenTarget, OrExit, Result};
use crate::ui;

/// The answer of the command line.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ReadsChoice {
    Consistent,
    Unchanged,
    /// The operator at the terminal chooses.
    Open,
}

/// Returns the changes that a run has recorded.
pub(super) fn find_reads(run: &ChainRun) -> Option<ConsistentReads> {
    ConsistentReads::find(&run.state.header()?.inputs)
}

/// Returns true if the operator chooses consistent reads.
pub(super) async fn offer_reads() -> Result<bool> {
    let title = "Should clients read their own writes, as on a single server?";
    let choices = [
        "yes (recommended; --consistent-reads): the leader bears all reads, so they pause during \
         an election, and only it gives snapshots",
        "no: standbys share the reads, and right after a write may answer 404 or the old value",
    ];
    let exit = match ui::Prompt::new()
        .select(title, &choices.map(str::to_owned))
        .await
    {
        Ok(index) => return Ok(index == 0),
        Err(Answer::Interrupted) => Exit::Signal(2),
        Err(_) => Exit::Declined,
    };
    let next = "the same command with --consistent-reads";
    exit.refuse("you gave no answer; nothing was changed", next)
}

/// Decides the changes of a new run with so many members, and adds them to its inputs.
pub(super) async fn choose_reads(
    target: &mut OpenTarget,
    chain: &Chain,
    choice: ReadsChoice,
    members: u32,
) -> Result<()> {
    // The checks report a configuration that cannot be read.
    let was_set = forwards_reads(target.platform.as_ref())
        .await
        .unwrap_or(false);
    let is_offered = choice == ReadsChoice::Open && members > 1 && !was_set;
    let mut reads = ConsistentReads::default();
    if choice == ReadsChoice::Consistent || is_offered && offer_reads().await? {
        if let Some(platform) = target.kubernetes.as_ref().filter(|_| members > 1) {
            let planned = platform.plan_services(&mut reads).await;
            planned.or_exit(Exit::Failed, &[&target.command("check")])?;
        }
    } else if was_set {
        reads = chain
            .list_in_force()
            .rev()
            .find_map(find_reads)
            .unwrap_or_default();
        reads.is_inherited = true;
    } else {
        return Ok(());
    }
    reads.was_set = was_set;
    let input = serde_json::json!(reads).to_string();
    target.inputs.insert(CONSISTENT_READS.to_owned(), input);
    reads.give_to(target.platform.as_ref());
    Ok(())
}
