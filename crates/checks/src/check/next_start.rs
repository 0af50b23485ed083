//! Checks what the next start of a server reads, and the running one has not.

mod files;

use std::collections::BTreeMap;

use serde_json::Value;

pub use self::files::{check_files, check_plugins};
use super::Findings;
use crate::context::{Context, Keys, Request, Result};
use baoctl_bao::{AuditDevice, Node};
use baoctl_core::model::{CheckStatus, Finding, fits_tag, parse_version, quote};
use baoctl_platform::SealStage;
use baoctl_platform::next_start::{FIND_UNWRITABLE, judge_logs, keep_files, list_written};

/// Names a member whose restart would start another version. It fails for an older one.
///
/// `suggest` makes a hint of a command of baoctl.
pub(super) fn compare_versions(
    member: &str,
    now: &str,
    next: &str,
    suggest: impl Fn(&str) -> String,
) -> Option<Finding> {
    if fits_tag(now, next) {
        return None;
    }
    let numbers = parse_version(next.split('-').next()?);
    let why = format!("{member} runs OpenBao {now}, and a restart would start {next}");
    let id = "server-version";
    Some(if numbers.len() > 1 && parse_version(now) > numbers {
        let hint = format!("do not restart it: return the release to {now} first");
        Finding::fail(id, why, hint)
    } else if numbers.len() == 3 {
        Finding::warn(id, why, suggest(&format!("upgrade --to {}", quote(next))))
    } else {
        Finding::warn(id, why, suggest("upgrade --to VERSION"))
    })
}

/// Refuses a `seal` stanza that was added since the server started. Other checks would believe it.
pub(super) async fn has_unloaded_seal(ctx: &Context, findings: &mut Findings) -> Result<bool> {
    let files = ctx.platform.settings().list_files_with_seal().await?;
    if files.is_empty() {
        return Ok(false);
    }
    let Ok(status) = ctx.node(&ctx.first()?)?.seal_status().await else {
        return Ok(false);
    };
    let is_unloaded = !status.migration && files.len() > usize::from(status.recovery_seal);
    if is_unloaded {
        findings.fail(
            "server-seal",
            format!(
                "the server runs with the `{}` seal, and its next start would read a seal that it has not loaded, in {}",
                status.kind,
                files.join(" or ")
            ),
            "do not restart it. Move the file with the new seal out of the directory, or the stanza out of the \
             configuration. Then name it in `baoctl migrate-seal --seal FILE`, which adds it at the right time",
        );
    }
    Ok(is_unloaded)
}

/// Names the audit logs that a member has open, or is configured for, and could not open again.
pub(super) async fn check_logs(
    ctx: &Context,
    member: &str,
    loaded: &BTreeMap<String, AuditDevice>,
    findings: &mut Findings,
) -> Result<()> {
    let declared = ctx.platform.release().await?.audit;
    let devices = loaded.values().chain(declared.values());
    let places = devices.filter_map(|it| it.options.get("file_path"));
    let files = keep_files(places.map(String::as_str));
    if files.is_empty() {
        return Ok(());
    }
    let mut finding = judge_logs(
        &ctx.platform
            .settings()
            .run_as_server(member, FIND_UNWRITABLE, &files)
            .await,
    );
    if finding.status != CheckStatus::Pass {
        finding.message = format!("on {member}, {}", finding.message);
        findings.add(finding);
    }
    Ok(())
}

/// Checks the files that the start of a stopped server reads and writes.
pub async fn check_stopped_files(ctx: &Context, findings: &mut Findings) -> Result<()> {
    let (member, settings) = (ctx.first()?, ctx.platform.settings());
    check_files(ctx, std::slice::from_ref(&member), findings).await;
    let logs = list_written(&settings.read_next_config(&member).await?, &Value::Null);
    let unwritable = settings.run_as_server(&member, FIND_UNWRITABLE, &logs);
    findings.add(judge_logs(&unwritable.await));
    Ok(())
}

/// Checks what the trial leaves out.
pub(super) async fn check(
    ctx: &Context,
    node: &dyn Node,
    keys: &Keys,
    findings: &mut Findings,
) -> Result<()> {
    let request = ctx.request()?;
    let change = request.change_at(SealStage::Done);
    let out = match request {
        Request::Keys(keys) => Some(keys.out.as_path()),
        Request::Version(_) | Request::Seal(..) | Request::Restart => None,
    };
    let settings = ctx.platform.settings();
    let inspected = settings.inspect_next_start(&change, node, keys, out);
    findings.extend(inspected.await?);
    // A rotation restarts no member.
    if out.is_none() {
        findings.extend(ctx.check_store_places().await?);
        check_files(ctx, &ctx.running().await?, findings).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_core::model::CheckStatus::{Fail, Warn};

    #[test]
    fn only_a_tag_that_names_an_older_version_fails() {
        let status = |next| compare_versions("a", "2.7.2", next, str::to_owned).map(|it| it.status);
        assert_eq!(
            ["2.7.2", "2.7", "2.7.2-ubi9", "latest"].map(status),
            [None; 4]
        );
        assert_eq!(["2.6.2", "2.7.1", "2.6"].map(status), [Some(Fail); 3]);
        assert_eq!(["2.7.3", "2.10", "build1"].map(status), [Some(Warn); 3]);
    }
}
