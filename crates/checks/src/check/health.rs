//! Checks if a cluster on Raft is healthy. Nothing changes, and no server starts.
//!
//! A check fails if clients or the data are affected now. It warns of what a later fault would cost.
//! One that could not be made does neither.

mod audit;
mod members;
mod scheduled;
mod snapshots;
mod unloaded;

use indicatif::HumanBytes;

use self::members::Members;
pub use self::snapshots::judge_snapshot;
use super::reads::{self, ObservedReads};
use super::{Findings, other_cluster, plan_repository};
use crate::context::{
    Context, FOLLOW_LIMIT, Keys, MountAnswers, Namespaces, Remedy, Result, SPARE_BYTES,
    START_PLUGIN, Source, Survey, VolumeStores, blocking, is_set_back,
};
use baoctl_bao::{SealStatus, read_shares};
use baoctl_core::event::Level;
use baoctl_core::model::{CheckStatus, Finding, StorageKind, Verdict, counted, parse_version};
use baoctl_platform::SecretName;
use baoctl_platform::schedule::BACKUP_CHECK;

/// The files of a server hold its data, the log of it and free pages: up to this many times the data.
const USUAL_GROWTH: u64 = 4;

const AUDIT_VOLUMES: &str = "raft-audit";
const MOUNTS: &str = "server-mounts";
const STORE: &str = "space-store";
const STORE_ENTRIES: &str = "raft-entries";

/// The purpose of a command, and the command.
type NextStep = (&'static str, String);

/// The cluster to check.
pub struct HealthCheck<'a> {
    pub ctx: &'a Context,
    /// Adds the flags of the target to a command of baoctl.
    pub command: &'a dyn Fn(&str) -> String,
}

/// The result of a health check.
pub struct HealthReport {
    pub findings: Vec<Finding>,
    /// True if a member leads, and has failed no request.
    pub has_working_leader: bool,
    /// What the members would load at their next start, and do not run with.
    pub unloaded: Vec<String>,
    /// The repair of a broken cluster, or the commands that improve a healthy one.
    pub next: Vec<NextStep>,
}

/// True if the current data is on Raft, whatever the release is configured for now.
pub async fn has_moved(ctx: &Context) -> Result<bool> {
    let release = ctx.platform.release().await;
    if !release.is_ok_and(|it| it.storage == StorageKind::Raft) {
        return is_set_back(ctx).await;
    }
    // A member that keeps crashing ends any read of its volume. The health check says what is unknown.
    Ok(Box::pin(has_data_on_raft(ctx)).await.unwrap_or(true))
}

/// False if a release is configured for Raft, and its current data is still in the old storage.
async fn has_data_on_raft(ctx: &Context) -> Result<bool> {
    // A pod keeps the old storage until it restarts.
    let first = ctx.first()?;
    if ctx.platform.instance(&first).await?.is_some()
        && let Ok(status) = ctx.node(&first)?.seal_status().await
        && status.storage_type != StorageKind::Raft.name()
    {
        return Ok(ctx.inputs.history.is_moved);
    }
    // The old data may have lost its migration lock since.
    let history = &ctx.inputs.history;
    if history.is_moved
        && ctx
            .platform
            .volume(&first)
            .await
            .is_ok_and(|it| it.raft_files)
    {
        let survey = Survey::observe_servers(ctx).await?;
        let mut ids = survey
            .members
            .iter()
            .filter_map(|it| it.cluster_id())
            .peekable();
        if ids.peek().is_none() || ids.any(|it| Some(it) == history.cluster_id.as_ref()) {
            return Ok(true);
        }
    }
    let mut unshown = Findings::default();
    let Some(other) = other_cluster::find(ctx, &mut unshown).await? else {
        return Ok(true);
    };
    // After a move by hand the old data has no migration lock.
    unshown.list.clear();
    other_cluster::check(ctx, other, &mut unshown).await?;
    Ok(unshown
        .list
        .iter()
        .any(|it| it.id == other_cluster::LEFT_BEHIND && it.status == CheckStatus::Fail))
}

impl HealthCheck<'_> {
    /// The trial of a configuration that no member has loaded.
    pub const NEXT_START: &'static str = "server-next-start";
    /// The checks that need the keys of the data. `--skip-entries` does without them.
    pub const ENTRY_CHECKS: [&'static str; 4] = [
        super::KEYS_SNAPSHOT,
        STORE_ENTRIES,
        super::DECRYPTS,
        super::snapshot_contents::NAMESPACES,
    ];

    /// Says whether clients are served, and makes every check that this leaves possible.
    pub async fn run(&self) -> Result<HealthReport> {
        let (ctx, mut found) = (self.ctx, Findings::new(self.ctx.observer.clone()));
        let keys = self.read_keys().await?;
        let members = self.observe_members(&keys, FOLLOW_LIMIT).await?;
        let situation = &members.situation;
        let has_working_leader = situation.has_working_leader();
        let level = match situation.is_served() {
            Some(true) => Level::Info,
            _ => Level::Warn,
        };
        ctx.note(level, &situation.verdict);
        found.extend(ctx.check_store_places().await?);
        let is_in_place = !Verdict::of(&found.list, &[]).has_failure();
        // Members that have left their stores behind look empty, and need no restore.
        if !is_in_place && members.is_without_data() {
            return Ok(HealthReport {
                findings: found.list,
                has_working_leader,
                unloaded: Vec::new(),
                next: Vec::new(),
            });
        }
        self.check_members(&members, &mut found)?;
        if has_working_leader {
            let member = situation.leader.clone().map_or_else(|| ctx.first(), Ok)?;
            found.add(situation.answer.judge(&member));
        } else if situation.has_leader {
            // It names the volume of each log, and its room.
            let around = ctx.platform.inspect_guard_rails(&[]).await;
            let mut around = found.or_unknown(AUDIT_VOLUMES, around).unwrap_or_default();
            around.retain(|it| it.id == AUDIT_VOLUMES);
            found.extend(around);
        }
        if let Some(platform) = ctx.platform.surroundings() {
            found.extend(platform.inspect_initializers().await);
        }
        // A volume that cannot be read has a finding of its own.
        if is_in_place
            && let Ok(stores) = VolumeStores::observe(ctx).await
            && !members.is_set_back()
        {
            let cluster = situation.cluster_id.as_ref();
            Box::pin(super::unused_stores::check_beside_raft(
                ctx, &stores, cluster, &mut found,
            ))
            .await;
        }
        let (mut next, mut unloaded) = (Vec::new(), Vec::new());
        if has_working_leader {
            other_cluster::check_cluster_of_runs(ctx, situation.cluster_id.as_deref(), &mut found);
            unloaded = self
                .check_unloaded(&members.list_serving(), &mut found)
                .await;
            next = self.check_served(&members, keys, &mut found).await?;
        }
        next.retain(|_| !Verdict::of(&found.list, &[]).has_failure());
        next.extend(self.suggest_repair(&members, &found));
        next.extend(self.suggest_restore(&members));
        Ok(HealthReport {
            findings: found.list,
            has_working_leader,
            unloaded,
            next,
        })
    }

    /// Checks a cluster that serves. Returns the commands that improve it.
    async fn check_served(
        &self,
        members: &Members,
        keys: Keys,
        found: &mut Findings,
    ) -> Result<Vec<NextStep>> {
        let (ctx, serving) = (self.ctx, members.list_serving());
        if let Err(error) = ctx.platform.volume(&ctx.first()?).await {
            let why = format!("whether a volume has data that has not moved to Raft: {error}");
            let hint = "if secrets are missing: `baoctl docs rescue`";
            found.add(Finding::unchecked("data-left-behind", why).with_hint(hint));
        }
        let Some((_, status)) = serving.first() else {
            return Ok(Vec::new());
        };
        super::seal::check(ctx, status, found).await?;
        self.check_unsealer(status, found).await;
        let (mut voters, mut data) = (None, Source::default());
        let (mut seen, mut is_audit_loaded) = (ObservedReads::default(), false);
        if let Some(keys) = self.check_token(&serving[0].0, keys.clone(), found).await? {
            for (member, _) in &serving {
                self.check_unseals(member, found).await;
                let read = self.check_snapshot(member, &keys, &mut seen, found).await;
                let read = found.or_unknown("keys-snapshot", read).flatten();
                data = read.filter(|it| it.bytes > data.bytes).unwrap_or(data);
            }
            let counted = self
                .check_voters(members, &serving[0].0, &keys, found)
                .await;
            voters = found.or_unknown("raft-voters", counted);
            let asked = self
                .check_mounts(&serving[0].0, &keys, data.namespaces, found)
                .await;
            found.or_unknown(MOUNTS, asked);
            let names = Vec::from_iter(serving.iter().map(|it| it.0.clone()));
            super::check_plugins(ctx, &names, &keys, found).await;
            let compared = self.check_audit(&serving, &keys, found).await;
            is_audit_loaded = found.or_unknown(audit::AUDIT, compared) == Some(true);
        }
        if voters.unwrap_or(serving.len()) > 1 {
            reads::check_cluster(ctx, &status.version, &seen, found).await?;
        }
        let land = ctx
            .inputs
            .repository
            .as_ref()
            .map_or("land --repo DIR", |_| "land");
        let [land, schedule] = [land, "backup --schedule"].map(self.command);
        let (first, scheduler) = (ctx.first()?, ctx.platform.scheduler());
        if let Some(platform) = ctx.platform.surroundings() {
            let mut around = platform.inspect_health(&land, &schedule).await?;
            // That check knows only the stanzas.
            around.retain(|it| {
                is_audit_loaded || it.id != AUDIT_VOLUMES || it.status != CheckStatus::Pass
            });
            found.extend(around);
        } else if let Some(timer) = scheduler.and_then(|it| it.check_timer(&first, &schedule)) {
            scheduled::check_host_schedule(timer, keys, found).await?;
        } else {
            let hint = self.suggest("backup");
            found.warn(BACKUP_CHECK, "local servers have no backup schedule", hint);
        }
        self.check_job_scripts(found).await;
        for (member, _) in &serving {
            let volume = ctx.platform.volume(member).await;
            if let Some(volume) = found.or_unknown("space-volumes", volume) {
                found.add(judge_space(member, volume.free_bytes, data.bytes));
            }
            if let Some(repairs) = ctx.platform.repairs().filter(|_| data.bytes > 0) {
                let files = repairs.measure_raft_files(member).await;
                let files = found.or_unknown(STORE, files);
                found.extend(Vec::from_iter(
                    files.map(|it| judge_files(member, it, data.bytes)),
                ));
            }
        }
        self.check_repository(found).await?;
        let mut next = self.list_improvements(status, voters);
        if found.remedy == Some(Remedy::RotateKeys) {
            let rotate = (self.command)("rotate-keys --shares N --threshold N");
            next = vec![("before any other change", rotate)];
        }
        Ok(next)
    }

    /// Asks each mount and auth method: one whose plugin is missing fails only its own clients.
    async fn check_mounts(
        &self,
        member: &str,
        keys: &Keys,
        children: u64,
        found: &mut Findings,
    ) -> Result<()> {
        let (node, token) = (self.ctx.node(member)?, &keys.token);
        let namespaces = Namespaces::read(node.as_ref(), token, children).await?;
        let answers = MountAnswers::ask(
            namespaces,
            node.as_ref(),
            std::slice::from_ref(&node),
            token,
        )
        .await?;
        for route in answers.silent.keys() {
            found.fail(MOUNTS, format!("{route} does not answer"), START_PLUGIN);
        }
        if let Some(why) = answers.unasked.first() {
            found.or_unknown::<()>(MOUNTS, Err(why));
        } else if answers.silent.is_empty() {
            found.pass(
                MOUNTS,
                format!("each of the {} answers", counted(answers.count, "mount")),
            );
        }
        Ok(())
    }

    /// Returns a command on this target, as a hint shows it.
    fn suggest(&self, command: &str) -> String {
        format!("`{}`", (self.command)(command))
    }

    async fn check_unsealer(&self, status: &SealStatus, found: &mut Findings) {
        let id = "server-restart";
        let unsealer = match self.ctx.platform.surroundings() {
            _ if status.recovery_seal => Ok(Some("the seal".to_owned())),
            Some(platform) => platform.find_unsealer().await,
            None => Ok(None),
        };
        let secret = self.ctx.platform.secret(SecretName::Unseal).await;
        let in_secret = secret.ok().flatten().map(|it| read_shares(&it).len());
        match found.or_unknown(id, unsealer) {
            Some(Some(name))
                if !status.recovery_seal && in_secret.is_some_and(|it| it < status.t as usize) =>
            {
                let why = format!(
                    "{name} needs {}, and the unseal Secret has {}",
                    counted(status.t, "share"),
                    in_secret.unwrap_or_default()
                );
                found.warn(
                    id,
                    why,
                    "write today's shares into that Secret, unless they come from elsewhere",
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
                    "set up auto-unseal: `{}`",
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
        let root = baoctl_core::model::quote(&plan.root.to_string_lossy());
        let hint = self.suggest(&format!("land --repo {root}"));
        match found.or_unknown(id, blocking(move || plan.prepare()).await) {
            Some(change) if change.is_empty() => found.pass(id, change.describe_empty()),
            Some(change) => {
                let why = format!("Git lacks: {}", change.titles.join("; "));
                found.warn(id, why, &hint);
            }
            None => {}
        }
        if let Err(error) = super::compare_unseal_key(self.ctx).await {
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
        Finding::unchecked(id, why).with_hint("give a token that may read snapshots")
    } else {
        Finding::pass(id, found)
    }
}

/// A store never shrinks, so deleted data keeps its space.
fn judge_files(member: &str, files: u64, data: u64) -> Finding {
    let found = format!(
        "the Raft files of {member} take {} for {} of data",
        HumanBytes(files),
        HumanBytes(data)
    );
    if files > SPARE_BYTES + USUAL_GROWTH * data {
        let hint = "they never shrink: `baoctl docs repair` says how to get the space back";
        return Finding::warn(STORE, found, hint);
    }
    Finding::pass(STORE, found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn volume_needs_room_for_a_second_copy_of_the_store() {
        assert_eq!(judge_space("a", 1 << 30, 0).status, CheckStatus::Unchecked);
        let status = |free: u64| judge_space("a", free << 20, 100 << 20).status;
        assert_eq!(
            [63, 263, 264].map(status),
            [CheckStatus::Fail, CheckStatus::Warn, CheckStatus::Pass]
        );
    }
}
