//! Archives the live data directory and reads the archive back.

use super::prelude::*;
use super::support::cluster_copy::back_up_cluster;
use super::support::live_copy::copy_live_data;
use super::support::run_files::hash_run_file;

/// See [`super::ActionSpec::BackUp`].
pub struct BackUp;

/// True if the backup is a snapshot, and no archive.
fn is_snapshot(ctx: &Context) -> bool {
    ctx.origin().is_on_raft()
}

#[async_trait]
impl Action for BackUp {
    fn title(&self, ctx: &Context) -> String {
        if is_snapshot(ctx) {
            "save a snapshot of the cluster and read it back".to_owned()
        } else {
            "archive the data directory and read the archive back".to_owned()
        }
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        if is_snapshot(ctx) {
            return Ok(calls!["leader: GET sys/storage/raft/snapshot"]);
        }
        let first = ctx.of_source().first().unwrap_or_default();
        let tar = ctx.file("backup.tar").display().to_string();
        Ok(calls![
            "{first}: archive the data directory to {tar}",
            "read every entry of the archive, and record its SHA-256",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let Some(backup) = ctx.find::<Backup>() else {
            return Ok(Observation::Pending);
        };
        let path = &backup.archive;
        let is_intact = path.is_file() && hash_run_file(path).await? == backup.sha256;
        let found = is_intact.then(|| evidence(&backup));
        Ok(Observation::from_evidence(found))
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        let backup = if is_snapshot(ctx) {
            back_up_cluster(&ctx.of_source()).await?
        } else {
            copy_live_data(ctx, "backup", false).await?
        };
        ensure!(
            backup.entries > 0,
            "the backup has no entries: there is nothing to migrate"
        );
        Ok(evidence(&backup).into())
    }
}

fn evidence(backup: &Backup) -> Evidence {
    let (entries, path) = (backup.entries, backup.archive.display());
    Evidence::new(format!("{entries} entries in {path}, all read back")).with(backup)
}
