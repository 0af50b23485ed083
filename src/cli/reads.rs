//! `--consistent-reads`: the offer at a terminal, and the changes that a new run records.

use super::interview::{add_answer, select};
use crate::platform::standbys::{CONSISTENT_READS, ConsistentReads, forwards_reads};
use crate::session::{Chain, ChainRun, Exit, OpenTarget, OrExit, Result};

const FLAG: &str = "--consistent-reads";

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
    let title = "Should clients read their own writes?";
    let choices = [
        (
            true,
            "yes (recommended): the leader bears all reads, and only it gives snapshots",
        ),
        (
            false,
            "no: standbys share the reads, and right after a write may answer 404 or the old value",
        ),
    ];
    let choices = choices.map(|(is_wanted, text)| (is_wanted, text.to_owned()));
    let is_wanted = select(title, choices.into(), FLAG).await?;
    if is_wanted {
        add_answer([FLAG]);
    }
    Ok(is_wanted)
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
