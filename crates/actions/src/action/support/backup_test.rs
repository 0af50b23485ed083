//! Tests a saved snapshot with the checks of `restore`, and the members of a cluster in the same way.

use std::path::PathBuf;

use itertools::Itertools;

use super::opening::{read_file, save_member};
use super::seal_opening::{NEEDS_ROOT, ScratchSeal, SealTrial};
use crate::action::prelude::*;
use baoctl_checks::check::{DECRYPTS, HealthCheck, SnapshotFile, judge_snapshot};
use baoctl_core::event::{Event, Findings};
use baoctl_core::files::remove_file;
use baoctl_core::model::{CheckStatus, Finding};

/// The result of the test of a saved snapshot.
pub struct TestedBackup {
    pub has_failed: bool,
    /// The checks that have warned, or could not be made.
    pub unpassed: Vec<String>,
}

impl TestedBackup {
    /// True if each check has passed.
    pub const fn is_verified(&self) -> bool {
        !self.has_failed && self.unpassed.is_empty()
    }
}

/// Makes and shows each check of a member's snapshot.
///
/// Without `armed`, no scratch node starts, which auto-unseal needs.
pub async fn verify_backup(
    ctx: &Context,
    path: PathBuf,
    origin: (&str, &str),
    keys: &Keys,
    armed: Option<&Armed>,
) -> Result<TestedBackup> {
    let file = read_file(ctx, path).await?;
    let all = check_file(ctx, &file, origin, keys, armed).await?;
    let unpassed = all.iter().filter(|it| it.status.is_warning());
    Ok(TestedBackup {
        has_failed: all.iter().any(|it| it.status == CheckStatus::Fail),
        unpassed: unpassed.map(|it| it.id.clone()).unique().collect(),
    })
}

/// Opens a snapshot or a copy of a store with the keys or the seal, and checks each entry.
pub(super) async fn check_file(
    ctx: &Context,
    file: &SnapshotFile,
    (member, version): (&str, &str),
    keys: &Keys,
    armed: Option<&Armed>,
) -> Result<Vec<Finding>> {
    let mut found = Findings::new(ctx.observer.clone());
    found.add(judge_snapshot(member, file, keys, "`baoctl check`"));
    let barrier = if found.list[0].status == CheckStatus::Fail {
        None
    } else if file.has_auto_seal() {
        let trial = ScratchSeal::new(armed).open(ctx, file).await;
        // A restore takes the file, as long as the seal has that key.
        if let Some(finding) = file.find_old_seal_key() {
            ctx.observer.observe(&Event::Check(finding));
        }
        found.add_as(DECRYPTS, judge_trial(&trial));
        trial.into_barrier()
    } else {
        file.open(keys).ok().map(|it| it.barrier)
    };
    let mut all = found.list;
    if let Some(barrier) = barrier {
        match file.require_contents(ctx, &barrier, version).await {
            Ok((_, more)) | Err(Error::Preflight { failed: more, .. }) => all.extend(more),
            Err(error) => return Err(error),
        }
    }
    Ok(all)
}

/// Says why a trial of the seal has given no data keys.
fn judge_trial(trial: &SealTrial) -> Option<Finding> {
    let unchecked = |why: &str, hint| Finding::unchecked(DECRYPTS, why).with_hint(hint);
    Some(match trial {
        SealTrial::Opens(Some(_)) => return None,
        SealTrial::Opens(None) => unchecked(
            &format!("the seal opens the snapshot, but not its entries: {NEEDS_ROOT}"),
            "give them with --keys-file or --keys-command",
        ),
        SealTrial::Untried(why) => unchecked(why, "correct that, and repeat the command"),
        SealTrial::Fails(why) => Finding::fail(DECRYPTS, why, "`baoctl check`"),
    })
}

/// Tests the seal and each entry of the members of a cluster with auto-unseal.
pub async fn check_sealed_entries(health: &HealthCheck<'_>, armed: &Armed) -> Result<Vec<Finding>> {
    let (ctx, keys) = (health.ctx, health.read_keys().await?);
    let (mut seal, mut found) = (ScratchSeal::new(Some(armed)), Vec::new());
    for member in ctx.find_members(|it| !it.sealed).await? {
        let test = async {
            let file = save_member(ctx, &member, &keys).await?;
            let barrier = match seal.open(ctx, &file).await {
                SealTrial::Opens(Some(barrier)) => barrier,
                SealTrial::Opens(None) => bail!("{NEEDS_ROOT}"),
                SealTrial::Untried(why) => bail!("{why}"),
                SealTrial::Fails(why) => {
                    let hint =
                        "restart no member until the configuration has that seal and key again";
                    return Ok(Finding::fail("keys-seal", why, hint));
                }
            };
            let keys = keys.clone();
            let tested = blocking(move || file.test_entries(&keys, Some(barrier))).await?;
            Ok::<_, Error>(health.judge_entries(&member, tested))
        };
        let tested = test.await;
        remove_file(&ctx.file(CLUSTER_SNAPSHOT))?;
        let finding = tested.unwrap_or_else(|why| HealthCheck::describe_untested_entries(&why));
        if !found.contains(&finding) {
            ctx.observer.observe(&Event::Check(finding.clone()));
            found.push(finding);
        }
    }
    Ok(found)
}
