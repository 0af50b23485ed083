//! Makes the archive and the snapshot of the sealed data, which a staged store leaves for later.

use super::prelude::*;
use super::support::run_files::SealedCopyFiles;
use super::support::sealed_copy::ensure_sealed_copy;
use super::support::source::find_late_writes;
use super::support::staged_copy::stages_store;

/// See [`super::ActionSpec::ArchiveSealedData`].
pub struct ArchiveSealedData;

fn evidence(copied: &SealedCopy) -> Evidence {
    let entries = copied.entries;
    Evidence::new(format!("{entries} entries of the sealed data are archived")).with(copied)
}

#[async_trait]
impl Action for ArchiveSealedData {
    fn title(&self, _: &Context) -> String {
        "archive the sealed data".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let (first, files) = (ctx.first()?, SealedCopyFiles::of(ctx));
        let (tar, snapshot) = (files.archive.display(), files.snapshot.display());
        Ok(calls![if stages_store(ctx) =>
            "write {tar} and {snapshot}, checking each file against the manifest",
            "{first}: compare the data directory with that, unless that was done since the source ended",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let archived = ctx.find::<SealedCopy>().filter(|it| it.sha256.is_some());
        Ok(Observation::from_evidence(archived.as_ref().map(evidence)))
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        let mut evidence = evidence(&ensure_sealed_copy(ctx).await?);
        // `replace-source` has read the data of a source whose process outlived the copy.
        if ctx.fact::<SealedSource>()?.instance.is_none()
            && let Some(task) = find_late_writes(ctx).await?
        {
            evidence.summary = task;
        }
        Ok(evidence.into())
    }
}
