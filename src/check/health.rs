//! Checks if a cluster on Raft is healthy. Nothing changes, and no server starts.
//!
//! A check fails if clients or the data are affected now. It warns of what a later fault would cost.

mod members;
mod snapshots;

use std::sync::Arc;

use indicatif::HumanBytes;

use super::reads::{self, ObservedReads};
use super::{Findings, other_cluster, plan_repository};
use crate::bao::{SealStatus, read_shares};
use crate::context::Remedy;
use crate::context::internal::{Context, Result, blocking};
use crate::event::Fanout;
use crate::model::counted;
use crate::model::{CheckStatus, Finding, StorageKind, parse_version};
use crate::platform::SecretName;
use crate::platform::host::check_timer;
use crate::platform::kubernetes::KubernetesPlatform;

/// A server needs room for a second copy of its store, and this much besides.
const SPARE_BYTES: u64 = 64 << 20;

/// The purpose of a command, and the command.
type NextStep = (&'static str, String);

/// The cluster to check.
pub(crate) struct HealthCheck<'a> {
    pub(crate) ctx: &'a Context,
    pub(crate) kubernetes: Option<&'a KubernetesPlatform>,
    /// Adds the flags of the target to a command of baoctl.
    pub(crate) command: &'a dyn Fn(&str) -> String,
}

/// True if the release is on Raft, and has no data that still has to move there.
pub(crate) async fn has_moved(ctx: &Context) -> Result<bool> {
    let release = ctx.platform.release().await;
    if !release.is_ok_and(|it| it.storage == StorageKind::Raft) {
        return Ok(false);
    }
    // A pod keeps the old storage until it restarts.
    let first = ctx.first()?;
    if ctx.platform.instance(&first).await?.is_some()
        && let Ok(status) = ctx.node(&first)?.seal_status().await
        && status.storage_type != StorageKind::Raft.name()
    {
        return Ok(false);
    }
    let mut unshown = Findings::new(Arc::new(Fanout::default()));
    if other_cluster::find(ctx, &mut unshown).await?.is_none() {
        return Ok(true);
    }
    // After a move by hand the old data has no migration lock.
    unshown.list.clear();
    other_cluster::check(ctx, &mut unshown).await?;
    Ok(unshown.list.iter().any(|it| it.id == "data-left-behind"))
}

impl HealthCheck<'_> {
    /// Makes every check. Returns the findings, and the commands that improve a healthy cluster.
    pub(crate) async fn run(&self) -> Result<(Vec<Finding>, Vec<NextStep>)> {
        let (ctx, mut found) = (self.ctx, Findings::new(self.ctx.observer.clone()));
        let serving = self.check_members(&mut found).await?;
        if let Err(error) = ctx.platform.volume(&ctx.first()?).await {
            let why =
                format!("not checked if a volume has data that has not moved to Raft: {error}");
            let hint = "if secrets are missing: `baoctl docs rescue`";
            found.warn("data-left-behind", why, hint);
        }
        let Some((_, status)) = serving.first() else {
            return Ok((found.list, Vec::new()));
        };
        super::seal::check(ctx, status, &mut found).await?;
        self.check_unsealer(status, &mut found).await;
        let (mut voters, mut bytes) = (None, 0);
        let mut seen = ObservedReads::default();
        if let Some(keys) = self.find_keys(&serving[0].0, &mut found).await? {
            let mut spokesman = None;
            for (member, _) in &serving {
                if !self.check_leadership(member, &keys, &mut found).await? {
                    continue;
                }
                spokesman.get_or_insert(member);
                let size = self
                    .check_snapshot(member, &keys, &mut seen, &mut found)
                    .await;
                bytes = bytes.max(found.or_unknown("keys-snapshot", size).unwrap_or(0));
            }
            if let Some(member) = spokesman {
                let counted = self.check_voters(member, &keys, &mut found).await;
                voters = found.or_unknown("raft-voters", counted);
            }
        }
        if voters.unwrap_or(serving.len()) > 1 {
            reads::check_cluster(ctx, &status.version, &seen, &mut found).await?;
        }
        let land = ctx
            .repository
            .as_ref()
            .map_or("land --repo DIR", |_| "land");
        let [land, schedule] = [land, "backup --schedule"].map(self.command);
        match self.kubernetes {
            Some(platform) => found.extend(platform.inspect_health(&land, &schedule).await?),
            None if ctx.platform.stops_sealed_source() => {
                found.add(check_timer(&ctx.first()?, &schedule));
            }
            None => {
                let hint = self.suggest("backup");
                found.warn("raft-backup", "local servers have no schedule", hint);
            }
        }
        for (member, _) in &serving {
            let volume = ctx.platform.volume(member).await.map_err(Into::into);
            if let Some(volume) = found.or_unknown("space-volumes", volume) {
                found.add(judge_space(member, volume.free_bytes, bytes));
            }
        }
        self.check_repository(&mut found).await?;
        let mut next = self.list_improvements(status, voters);
        if found.remedy == Some(Remedy::RotateKeys) {
            let rotate = (self.command)("rotate-keys --shares N --threshold N");
            next = vec![("before any other change", rotate)];
        }
        next.retain(|_| found.list.iter().all(|it| it.status != CheckStatus::Fail));
        Ok((found.list, next))
    }

    /// Returns a command on this target, as a hint shows it.
    fn suggest(&self, command: &str) -> String {
        format!("`{}`", (self.command)(command))
    }

    async fn check_unsealer(&self, status: &SealStatus, found: &mut Findings) {
        let id = "server-restart";
        let unsealer = match self.kubernetes {
            _ if status.recovery_seal => Ok(Some("the seal".to_owned())),
            Some(platform) => platform.find_unsealer().await.map_err(Into::into),
            None => Ok(None),
        };
        let secret = self.ctx.platform.secret(SecretName::Unseal).await;
        let in_secret = secret.ok().flatten().map(|it| read_shares(&it).len());
        match found.or_unknown(id, unsealer) {
            Some(Some(name))
                if !status.recovery_seal && in_secret.is_some_and(|it| it < status.t as usize) =>
            {
                let why = format!(
                    "the unseal Secret has fewer than the {} that {name} needs",
                    counted(status.t, "share")
                );
                found.warn(
                    id,
                    why,
                    "unless it has them from elsewhere, write today's shares into it",
                );
            }
            Some(Some(name)) => found.pass(id, format!("{name} unseals a member that restarts")),
            Some(None) => found.warn(
                id,
                format!(
                    "a member that restarts needs {}, and baoctl knows of nothing that unseals it",
                    counted(status.t, "share")
                ),
                format!(
                    "let it unseal itself: `{}`",
                    (self.command)("migrate-seal --seal FILE")
                ),
            ),
            None => {}
        }
    }

    /// Compares the storage, the members and the unseal key in Git with those that run.
    async fn check_repository(&self, found: &mut Findings) -> Result<()> {
        let Some(plan) = plan_repository(self.ctx).await? else {
            return Ok(());
        };
        let id = "repository-change";
        let root = crate::model::quote(&plan.root.to_string_lossy());
        let hint = self.suggest(&format!("land --repo {root}"));
        match found.or_unknown(id, blocking(move || plan.prepare()).await) {
            Some(change) if change.is_empty() => found.pass(id, change.describe_empty()),
            Some(change) => {
                let why = format!("Git lacks: {}", change.titles.join("; "));
                found.warn(id, why, &hint);
            }
            None => {}
        }
        if let Err(error) = super::internal::compare_unseal_key(self.ctx).await {
            found.warn("repository-unseal-key", error.to_string(), hint);
        }
        Ok(())
    }

    fn list_improvements(&self, status: &SealStatus, voters: Option<usize>) -> Vec<NextStep> {
        let mut steps = Vec::new();
        if voters == Some(1) && !self.ctx.platform.stops_sealed_source() {
            steps.push(("for three voters", (self.command)("scale")));
        }
        if !status.recovery_seal {
            let command = (self.command)("migrate-seal --seal FILE");
            steps.push(("for auto-unseal", command));
        }
        if parse_version(&status.version) < vec![2, 7] {
            steps.push(("for OpenBao 2.7", (self.command)("upgrade --to VERSION")));
        }
        steps
    }
}

impl Findings {
    /// Returns the value of a result, or warns that the check was not made.
    fn or_unknown<T>(&mut self, id: &str, result: Result<T>) -> Option<T> {
        let hint = "repeat the command. `baoctl docs policy` and `baoctl docs rbac` have the rights that it needs";
        let warn = |it| self.warn(id, format!("not checked: {it}"), hint);
        result.map_err(warn).ok()
    }
}

fn judge_space(member: &str, free: u64, data: u64) -> Finding {
    let id = "space-volumes";
    let hint = "free some space there, or use a larger volume";
    let found = format!("{member} has {} free", HumanBytes(free));
    if free < SPARE_BYTES {
        Finding::fail(id, found, hint)
    } else if free < SPARE_BYTES + 2 * data {
        let why = found + ", too little for a snapshot from the leader";
        Finding::warn(id, why, hint)
    } else if data == 0 {
        let why = found + ", and the size of its data is unknown";
        Finding::warn(id, why, "give a token that may read snapshots")
    } else {
        Finding::pass(id, found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn volume_needs_room_for_a_second_copy_of_the_store() {
        assert_eq!(judge_space("a", 1 << 30, 0).status, CheckStatus::Warn);
        let status = |free: u64| judge_space("a", free << 20, 100 << 20).status;
        assert_eq!(
            [63, 263, 264].map(status),
            [CheckStatus::Fail, CheckStatus::Warn, CheckStatus::Pass]
        );
    }
}
