//! Judges a schedule by its script, and that of a host by its newest file.

use std::path::{Path, PathBuf};

use super::HealthCheck;
use crate::check::{Findings, SnapshotFile};
use crate::context::{Keys, Result, blocking};
use baoctl_core::model::{CheckStatus, Finding, SilentMeter};
use baoctl_platform::schedule::BACKUP_CHECK;

impl HealthCheck<'_> {
    /// Fails for each job with another script than this version's: earlier ones delete good snapshots.
    pub(super) async fn check_job_scripts(&self, found: &mut Findings) {
        let Some(scheduler) = self.ctx.platform.scheduler() else {
            return;
        };
        let jobs = found.or_unknown(BACKUP_CHECK, scheduler.list_scheduled_jobs().await);
        for job in jobs.into_iter().flatten().filter(|it| !it.is_suspended) {
            let Some(schedule) = job.outdated else {
                continue;
            };
            let lacks_repository = job.is_from_git && self.ctx.inputs.repository.is_none();
            let repository = if lacks_repository { " --repo DIR" } else { "" };
            let command = self.suggest(&(schedule.format_command() + repository));
            let why = format!(
                "{} has another script than this version of baoctl writes, and may delete good snapshots",
                job.name
            );
            found.fail(BACKUP_CHECK, why, format!("{command} replaces it"));
        }
    }
}

/// Adds the finding about a timer, once the file that it has saved last is opened.
pub(super) async fn check_host_schedule(
    (mut finding, newest): (Finding, Option<PathBuf>),
    keys: Keys,
    found: &mut Findings,
) -> Result<()> {
    if let Some(file) = newest {
        let (job, name) = (finding.message, file.display().to_string());
        finding.message = match blocking(move || Result::Ok(open_file(&file, &keys))).await? {
            Ok(result) => format!("{job}; {name} {result}"),
            Err((status, flaw)) => {
                finding.status = status;
                format!("{job}, but {name} {flaw}")
            }
        };
    }
    if finding.status == CheckStatus::Pass {
        finding.hint.clear();
    }
    found.add(finding);
    Ok(())
}

/// Says how far a snapshot was tested, or what is wrong with it. Retired shares still restore one.
fn open_file(path: &Path, keys: &Keys) -> std::result::Result<&'static str, (CheckStatus, String)> {
    let file = SnapshotFile::read(path, &SilentMeter);
    let file = file.map_err(|it| (CheckStatus::Fail, format!("is damaged: {it}")))?;
    let needed = file.seal().map_or(1, |it| it.secret_threshold as usize);
    if file.has_auto_seal() {
        return Ok("is whole, and was not opened: that takes a server with its seal");
    } else if keys.count_distinct_shares() < needed {
        return Ok("is whole, and was not opened: that takes more shares than are given");
    } else if file.open(keys).is_err() {
        return Err((
            CheckStatus::Warn,
            "needs other shares than these".to_owned(),
        ));
    }
    match file
        .find_flaw(keys)
        .unwrap_or_else(|it| Some(it.to_string()))
    {
        Some(flaw) => Err((CheckStatus::Fail, format!("is not sound: {flaw}"))),
        None => Ok("opens with these shares"),
    }
}
