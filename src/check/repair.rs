//! Checks before a repair. A member's fault is a warning here: it is the reason for the run.

use super::{Findings, SnapshotFile, keys, release};
use crate::context::internal::{Context, Result};
use crate::context::{Keys, Source, token};
use crate::model::StorageKind;
use crate::storage::barrier::BarrierError;

pub(super) async fn check(ctx: &Context, findings: &mut Findings) -> Result<Option<Source>> {
    let release = ctx.platform.release().await?;
    if !release::check_is_on_raft(&release, findings) {
        return Ok(None);
    }
    if release.find_stanza("initialize").is_some() {
        let hint = "remove it: each empty member would become a cluster of its own";
        let why = "the configuration has `initialize`";
        findings.fail("release-stanzas", why, hint);
    }
    ctx.observe_auto_seal().await;
    let (id, mut threshold, mut leader) = ("server-reachable", 0, None);
    let running = ctx.running().await?;
    for member in ctx.platform.members() {
        let mut fault = "is down, or does not answer";
        if running.contains(&member)
            && let node = ctx.node(&member)?
            && let Ok(status) = node.seal_status().await
        {
            if status.storage_type != StorageKind::Raft.name() || status.migration {
                let why = format!("{member} is between two storages or two seals");
                findings.fail(id, why, "finish that change first: `baoctl check` says how");
            }
            if node.leader().await.is_ok_and(|it| it.is_self) {
                (threshold, leader) = (status.t, Some(node));
            }
            if !status.sealed {
                findings.pass(id, format!("{member} is unsealed"));
                continue;
            }
            fault = "is sealed or empty";
        }
        let hint = "the run starts and unseals it, and replaces its store only if that fails";
        findings.warn(id, format!("{member} {fault}"), hint);
    }
    let keys = keys::check_shares(ctx, findings, threshold).await?;
    // No login works without a leader, so this must not keep the run from making one.
    if leader.is_none() && keys.as_ref().is_some_and(|it| !it.has_token()) {
        let why = "there is no token: the run will stop as soon as one member serves";
        let hint = "add --keys-file FILE, or log in then and resume";
        findings.warn("keys-token", why, hint);
    }
    if let Some((leader, keys)) = leader.zip(keys) {
        findings.pass("raft-leader", format!("{} leads", leader.name()));
        let needed = &token::TO_REMOVE_MEMBERS;
        keys::check_token(ctx, findings, leader.as_ref(), &keys, needed).await?;
    } else if ctx.cluster_address.is_none() {
        let hint = "unless there is a leader once all are unsealed, the run continues from the most advanced store";
        findings.warn("raft-leader", "no member of this target leads", hint);
    }
    Ok(Some(Source {
        version: release.version,
        storage: StorageKind::Raft,
        ..Source::default()
    }))
}

impl SnapshotFile {
    /// Says why no member may get this data. Only a server can judge data with auto-unseal.
    pub(crate) fn find_flaw(&self, keys: &Keys) -> Result<Option<String>> {
        Ok(match self.open(keys) {
            Err(BarrierError::UnknownFormat(_)) => None,
            Err(_) => {
                Some("the shares do not open its data: give today's with --keys-file".to_owned())
            }
            // A child namespace may have keys of its own.
            Ok(opened) => opened
                .find_altered_entry(&self.path)?
                .filter(|it| !it.starts_with("namespaces/"))
                .map(|it| format!("its entry {it:?} is damaged")),
        })
    }
}
