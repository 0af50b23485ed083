//! Replaces the source's data by that of the new cluster, before a rollback returns to the source.
//!
//! A trial stages all files on the source's volume while clients are served. In the outage only the
//! changes since follow.

mod checks;
mod staging;
mod stores;

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::future::try_join_all;
use secrecy::SecretSlice;

use self::staging::{check_manifest, check_space, plan_staging};
use self::stores::StoreSurvey;
use super::prelude::*;
use super::support::cluster::{rollback_label, start_majority};
use super::support::cluster_copy::save_verified_snapshot;
use super::support::release::keep_reconcilers_suspended;
use super::support::run_files::{RETURNED_FILES, hash_run_file};
use super::support::source::read_manifest;
use super::support::trial::{TrialData, test_seal};
use baoctl_core::files::remove_file;
use baoctl_storage::{DigestList, SourceState};

/// The action of `rollback --keep-writes`. It has only an undo.
#[derive(Debug, Clone, Default)]
pub struct KeepWrites {
    /// The key of a `static` seal, after its file.
    pub seal_key: Option<(PathBuf, SecretSlice<u8>)>,
    /// The manifest of what this process has staged.
    staged: Arc<Mutex<DigestList>>,
}

impl KeepWrites {
    fn replace_staged(&self, manifest: DigestList) -> DigestList {
        let mut staged = self.staged.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::replace(&mut staged, manifest)
    }

    /// Stages a snapshot of the leader, and lets a scratch node open its keyring.
    ///
    /// Without `armed` it only converts the snapshot, on this machine.
    pub async fn run_trial(&self, ctx: &Context, armed: Option<&Armed>) -> Result<()> {
        let tried = async {
            let (keys, path) = (ctx.find_source_keys().await?, ctx.file(CLUSTER_SNAPSHOT));
            ensure!(keys.has_token(), "there is no token: set BAO_TOKEN");
            let leader = ctx.await_active_member().await?;
            save_verified_snapshot(ctx, &leader, &keys.token, &path).await?;
            let Some(armed) = armed else {
                return check_space(ctx, &self.convert(ctx, DigestList::default()).await?).await;
            };
            self.replace_staged(self.stage(ctx, armed).await?);
            let sha256 = hash_run_file(&path).await?;
            let data = TrialData::Snapshot(Snapshot { path, sha256 });
            test_seal(ctx, data, None, armed).await
        };
        let tried = tried.await;
        discard_copies(ctx, armed.filter(|_| tried.is_err())).await;
        tried
    }

    /// Puts the newest of these stores in the place of the old data, and returns its member.
    async fn replace_data(
        &self,
        ctx: &Context,
        stores: &StoreSurvey,
        armed: &Armed,
    ) -> Result<Option<(String, usize)>> {
        for member in ctx.platform.members() {
            ctx.platform.stop_server(&member, armed).await?;
        }
        let Some(newest) = stores.save_newest(ctx).await? else {
            return Ok(None);
        };
        let (staged, manifest) = (plan_staging(ctx)?, self.stage(ctx, armed).await?);
        let aside = format!("{}-{}", name_old_data(ctx), armed.sequence());
        ctx.platform.place_data(&staged, &aside, armed).await?;
        if staged.is_store {
            check_manifest(&manifest, &read_manifest(ctx, SourceState::Sealed).await?)?;
        }
        Ok(Some((newest, manifest.len())))
    }
}

/// Returns how the directories with the old data begin. A cleanup removes such names.
fn name_old_data(ctx: &Context) -> String {
    format!("raft-aside-old-data-{}", ctx.run)
}

/// Removes the copies on this machine, and with `armed` the staged one. A cleanup repeats that.
async fn discard_copies(ctx: &Context, armed: Option<&Armed>) {
    let _ = [CLUSTER_SNAPSHOT, RETURNED_FILES].map(|it| remove_file(&ctx.file(it)));
    if let (Some(armed), Ok(it)) = (armed, plan_staging(ctx)) {
        let _ = ctx
            .platform
            .remove_raft_aside(&it.member, &it.directory, armed)
            .await;
    }
}

#[async_trait]
impl Action for KeepWrites {
    fn title(&self, _: &Context) -> String {
        "write the data of the new cluster to the old storage".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    async fn observe(&self, _: &Context) -> Result<Observation> {
        Ok(Observation::Pending)
    }

    async fn apply(&self, _: &Context, _: Armed) -> Result<Outcome> {
        bail!("only a rollback keeps writes")
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let (first, aside) = (ctx.first()?, name_old_data(ctx));
        Ok(calls![
            "all members: stop; read the store with the highest Raft index",
            "{first}: write its entries beside the old data, and compare each",
            "{first}: move the old data into {aside}-*, and the new data into its place",
            "all members: move their Raft files aside",
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        keep_reconcilers_suspended(ctx, &armed).await?;
        let (stores, aside) = (StoreSurvey::observe(ctx).await?, name_old_data(ctx));
        let replaced = self.replace_data(ctx, &stores, &armed).await;
        discard_copies(ctx, replaced.is_err().then_some(&armed)).await;
        if replaced.is_err() {
            let note = "the stores are unchanged: starting the members on Raft again";
            ctx.note(Level::Warn, note);
            if let Err(error) = start_majority(ctx, &armed).await {
                ctx.note(Level::Warn, error.to_string());
            }
        }
        let Some((newest, entries)) = replaced? else {
            let names = ctx.platform.volume(&ctx.first()?).await?.raft_aside;
            let is_replaced = names.iter().any(|it| it.starts_with(&aside));
            ensure!(is_replaced, "no member has a Raft store with data");
            return Ok("the old storage has the data of the new cluster".into());
        };
        // No member may take a write from now on. The newest store goes last, so that a process
        // which finds any store finds every write.
        let mut stores = stores.with_files;
        stores.retain(|it| *it != newest);
        let (platform, label) = (&ctx.platform, rollback_label(ctx));
        let move_aside = |member| platform.move_raft_aside(member, &label, &armed);
        try_join_all(stores.iter().map(|it| move_aside(it))).await?;
        move_aside(&newest).await?;
        Ok(format!(
            "{entries} entries, as in the store of {newest} but for the tables of mounts, auth methods and Raft; the old data \
             is in {aside}-*"
        ).into())
    }
}
