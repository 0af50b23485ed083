//! Refuses to keep writes, before anything stops, for the reasons that the trial does not find.

use super::KeepWrites;
use super::stores::{StoreSurvey, survey_new_cluster};
use crate::action::prelude::*;
use crate::action::support::lost_writes::check_program_opens_source;
use baoctl_core::model::is_same_series;
use baoctl_platform::Release;
use baoctl_storage::data_dir::STORES;
use baoctl_storage::key::split;

impl KeepWrites {
    /// Refuses a run whose rollback cannot keep writes. Returns true if that needs the seal's key.
    pub fn check_run(ctx: &Context) -> Result<bool> {
        let storage = ctx.fact::<Source>()?.storage;
        let is_moved = ctx.origin() == DataOrigin::Server && !ctx.has_action(STORE_KEYS);
        ensure!(
            is_moved && !ctx.has_external_storage() && ctx.other_cluster().is_none(),
            "--keep-writes returns only to a server that served this data from `file` or `pebbledb` until `migrate-raft`"
        );
        match ctx.auto_seal().filter(|_| storage == StorageKind::File) {
            Some(AutoSeal { kind, .. }) if kind != "static" => bail!(
                "--keep-writes has to rewrite the mount tables, and only a server opens them with a `{kind}` seal: \
                 `baoctl docs roll-back` has the alternatives"
            ),
            seal => Ok(seal.is_some()),
        }
    }

    /// Checks the release and the members. Returns true if these serve, as a trial needs.
    pub async fn check_servers(&self, ctx: &Context) -> Result<bool> {
        ensure!(
            !Self::check_run(ctx)? || self.seal_key.is_some(),
            Remedy::SealKey,
            "--keep-writes needs the `current_key` of the static seal: name it with --seal-key-file"
        );
        let (release, source) = (ctx.platform.release().await?, ctx.fact::<Source>()?);
        ensure!(
            release.storage == StorageKind::Raft,
            "the release is no longer on Raft, so the old storage may have writes of its own"
        );
        check_program_opens_source(ctx).await?;
        ctx.platform.check_previous(&ctx.fact()?).await?;
        // On a machine the program and the seal stay as they are.
        if let Some(cluster) = ctx.platform.in_cluster() {
            let (old, new) = (ctx.fact::<Release>()?.version, release.version);
            ensure!(
                is_same_series(&old, &new),
                "OpenBao {old} may not read the data of {new}"
            );
            ensure!(
                cluster.has_same_seal(&ctx.fact()?).await?,
                "the old release has another seal than today's data. Return to that seal first, which loses \
                 nothing: `baoctl rollback migrate-seal`, or another `baoctl migrate-seal`"
            );
        }
        let voters = release.replicas as usize;
        ensure!(
            voters <= ctx.platform.members().len(),
            "the release has more members than any run gave it, and their stores would not be read: remove those"
        );
        let (survey, situation) = survey_new_cluster(ctx).await?;
        if let Some(stray) = situation.list_faults(Cure::GiveUp).next() {
            bail!(
                "{} was initialised again and serves another cluster, whose writes would not be kept: save what you \
                 need of it, and seal it",
                stray.member
            );
        }
        let unsealed = survey.members.iter().filter(|it| it.is_unsealed());
        let serves = situation.has_working_leader() || unsealed.count() > voters / 2;
        if !serves && ctx.state.keeps_writes() {
            return Ok(false);
        }
        let stores = StoreSurvey::observe(ctx).await?;
        if !serves {
            stores.check(ctx, voters).await?;
        }
        if source.storage == StorageKind::File {
            check_other_files(ctx).await?;
        }
        Ok(serves)
    }
}

/// Refuses a file that would move aside with the old data, and that a cleanup would then remove.
async fn check_other_files(ctx: &Context) -> Result<()> {
    let (first, meter) = (ctx.first()?, ctx.meter.as_ref());
    for path in ctx.platform.volume_files(&first, meter).await?.keys() {
        let top = path.split_once('/').unwrap_or_default().0;
        ensure!(
            !STORES.contains(&top) || split(&path).1.starts_with('_'),
            "{path} is among the old data of {first}, but is no entry: move it to another directory"
        );
    }
    Ok(())
}
