//! Checks what the next start of a server on Raft reads, and the running one has not.

use super::Findings;
use crate::context::{Context, Keys, Request, Result};
use baoctl_bao::Node;
use baoctl_platform::SealStage;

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
        Request::Version(_) | Request::Seal(..) => None,
    };
    let settings = ctx.platform.settings();
    let inspected = settings.inspect_next_start(&change, node, keys, out);
    findings.extend(inspected.await?);
    Ok(())
}
