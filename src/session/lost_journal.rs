//! Leads out of a run whose journal is damaged or gone.

use super::{CommandError, Exit, OpenTarget, Result, copied_state};
use baoctl_bao::read_shares;
use baoctl_core::journal::{self, Error};
use baoctl_core::model::quote;
use baoctl_platform::SecretName;

const BY_HAND: &str = "baoctl docs roll-back-by-hand";

/// Refuses a target whose journal cannot be read, if its run has stopped halfway or can be continued.
///
/// What the servers say would mislead: they may be empty, or a temporary cluster.
pub(crate) async fn check_journal_is_not_lost(target: &OpenTarget) -> Result<()> {
    let has_copy = copied_state(&target.journal_copy).is_some();
    let error = match journal::read(&target.journal) {
        Err(error @ Error::Damaged { .. }) => error,
        Err(error @ (Error::Missing(_) | Error::Empty(_))) if !has_copy => error,
        _ => return Ok(()),
    };
    let halfway = describe_halfway(target).await;
    let mut next = Vec::new();
    if let Error::Damaged { line, .. } = error {
        next = list_ways_to_continue(target, line, has_copy);
    }
    next.extend(halfway.as_ref().map(|_| BY_HAND.to_owned()));
    if next.is_empty() {
        return Ok(());
    }
    let path = target.journal.display();
    let state = match error {
        Error::Damaged { line, why, .. } => format!("is damaged in line {line}: {why}"),
        _ => "is gone".to_owned(),
    };
    let more = halfway.map_or_default(|it| format!(". {it}"));
    let why = format!("the journal {path} {state}{more}");
    Err(CommandError::new(Exit::Preflight, why).hints(next))
}

/// Returns the commands that continue a run whose journal is damaged in this line.
fn list_ways_to_continue(target: &OpenTarget, line: u64, has_copy: bool) -> Vec<String> {
    let file = quote(&target.journal.to_string_lossy());
    let aside = quote(
        &target
            .journal
            .with_added_extension("damaged")
            .to_string_lossy(),
    );
    if has_copy {
        let resume = target.command("resume --from-cluster");
        return vec![format!("mv {file} {aside} && {resume}")];
    }
    let text = std::fs::read(&target.journal).unwrap_or_default();
    let is_last = text.split_inclusive(|it| *it == b'\n').count() as u64 == line;
    // A resumed run observes what one lost record would have said.
    let (kept, resume) = (line - 1, target.command("resume"));
    let cut = format!("cp -p {file} {aside} && head -n {kept} {aside} > {file} && {resume}");
    Vec::from_iter((is_last && kept > 0).then_some(cut))
}

/// Says where the data and the keys are, if the Secrets show a move that has not ended.
async fn describe_halfway(target: &OpenTarget) -> Option<String> {
    let read = async |name| target.platform.secret(name).await.ok().flatten();
    read(SecretName::Stash).await?;
    let is_emptied = read(SecretName::Unseal)
        .await
        .is_some_and(|it| read_shares(&it).is_empty());
    let has_temporary = read(SecretName::Temporary).await.is_some();
    let cluster = if has_temporary {
        ". A cluster on Raft may be the run's temporary one, which refuses your clients"
    } else {
        ""
    };
    (is_emptied || has_temporary).then(|| {
        format!(
            "A run has stopped halfway. The old data is intact, and its unseal shares are in the run's copy of the \
             unseal Secret, whose name ends in `stash`{cluster}"
        )
    })
}
