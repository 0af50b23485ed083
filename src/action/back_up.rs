//! Archives the live data directory and reads the archive back.

use super::prelude::*;
use super::support::cluster_copy::back_up_cluster;
use super::support::live_copy::copy_live_data;
use crate::files::hash_file;

/// See [`super::ActionSpec::BackUp`].
pub struct BackUp;

/// Returns the title and the calls of the backup.
fn describe_backup(ctx: &Context) -> (&'static str, Vec<String>) {
    if ctx.origin().is_on_raft() {
        let calls = calls!["leader: GET sys/storage/raft/snapshot"];
        return ("save a snapshot of the cluster and read it back", calls);
    }
    let first = ctx.of_source().first().unwrap_or_default();
    let tar = ctx.file("backup.tar").display().to_string();
    let calls = calls![
        "{first}: archive the data directory to {tar}",
        "read every entry of the archive, and record its SHA-256",
    ];
    (
        "archive the data directory and read the archive back",
        calls,
    )
}

#[async_trait]
impl Action for BackUp {
    fn title(&self, ctx: &Context) -> String {
        describe_backup(ctx).0.to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(describe_backup(ctx).1)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let Some(backup) = ctx.find::<Backup>() else {
            return Ok(Observation::Pending);
        };
        let (path, expected) = (backup.archive.clone(), backup.sha256.clone());
        let is_intact = blocking(move || -> Result<bool> {
            Ok(path.is_file() && hash_file(&path)? == expected)
        });
        let found = is_intact.await?.then(|| evidence(&backup));
        Ok(Observation::from_evidence(found))
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        let backup = if ctx.origin().is_on_raft() {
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
