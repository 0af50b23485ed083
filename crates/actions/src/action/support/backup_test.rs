//! Tests a saved snapshot with the checks of `restore`, and the members of a cluster in the same way.

use std::path::PathBuf;

use super::opening::{read_file, save_member};
use super::seal_opening::{NEEDS_ROOT, ScratchSeal, SealTrial};
use crate::action::prelude::*;
use baoctl_checks::check::{DECRYPTS, HealthCheck, judge_snapshot};
use baoctl_core::event::Event;
use baoctl_core::files::remove_file;
use baoctl_core::model::{CheckStatus, Finding};

/// Shows each check of a member's snapshot, and returns the worst result. Only one that passes is verified.
///
/// Without `armed`, a run may be using the scratch node that auto-unseal needs.
pub async fn verify_backup(
    ctx: &Context,
    path: PathBuf,
    (member, version): (&str, &str),
    keys: &Keys,
    armed: Option<&Armed>,
) -> Result<CheckStatus> {
    let file = read_file(ctx, path).await?;
    let finding = judge_snapshot(member, &file, keys, "`baoctl check`");
    let of_keys = finding.status;
    ctx.observer.observe(&Event::Check(finding));
    let barrier = match of_keys {
        CheckStatus::Fail => return Ok(of_keys),
        _ if file.has_auto_seal() => {
            let trial = ScratchSeal::new(armed).open(ctx, &file).await;
            for finding in file
                .find_old_seal_key()
                .into_iter()
                .chain(judge_trial(&trial))
            {
                ctx.observer.observe(&Event::Check(finding));
            }
            if matches!(trial, SealTrial::Fails(_)) {
                return Ok(CheckStatus::Fail);
            }
            trial.into_barrier()
        }
        _ => file.open(keys).ok().map(|it| it.barrier),
    };
    let Some(barrier) = barrier else {
        return Ok(CheckStatus::Warn);
    };
    match file.require_contents(ctx, &barrier, version).await {
        Ok((_, true)) => Ok(of_keys),
        Ok((_, false)) => Ok(CheckStatus::Warn),
        Err(Error::Preflight { .. }) => Ok(CheckStatus::Fail),
        Err(error) => Err(error),
    }
}

/// Says why a trial of the seal has given no data keys.
fn judge_trial(trial: &SealTrial) -> Option<Finding> {
    let warn = |why: &str, hint| Finding::warn(DECRYPTS, format!("not checked: {why}"), hint);
    Some(match trial {
        SealTrial::Opens(Some(_)) => return None,
        SealTrial::Opens(None) => warn(
            &format!("the seal opens the snapshot, but not its entries: {NEEDS_ROOT}"),
            "give them with --keys-file or --keys-command",
        ),
        SealTrial::Untried(why) => warn(why, "correct that, and repeat the command"),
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
            let flaw = blocking(move || file.find_flaw_with(&keys, Some(barrier))).await?;
            Ok::<_, Error>(health.judge_entries(&member, flaw))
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
