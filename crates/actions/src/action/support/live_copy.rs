//! A copy of the data directory while its server runs.

use super::run_files::{convert_options, count_source, open_run_file};
use super::source::read_manifest;
use super::staged_copy::{ends_source_first, stages_store};
use super::stopwatch::Stopwatch;
use crate::action::prelude::*;
use baoctl_core::files::hash_file;
use baoctl_storage::{DataSource, SourceState};

/// Copies the live data directory to `NAME.tar` and converts that to `NAME.snap`.
///
/// `write_values` also writes the digests of the values. The outage will consist of the same work:
/// the timings are those of its estimate.
pub async fn copy_live_data(ctx: &Context, name: &str, write_values: bool) -> Result<Backup> {
    let ctx = &ctx.of_source();
    let (platform, first) = (&ctx.platform, ctx.first()?);
    let tar = ctx.file(&format!("{name}.tar"));
    let again = ctx.file(&format!("{name}-again.tar"));
    if ctx.has_external_storage() {
        // It makes the copy that the archive reads.
        read_manifest(ctx, SourceState::Live).await?;
    }
    let (mut timings, is_staged) = (Timings::default(), stages_store(ctx));
    timings.ends_source_first = ends_source_first(ctx);
    let mut watch = Stopwatch::start();
    platform.read_entry(&first, own_lock::KEY).await?;
    timings.read_entry = watch.lap();
    // It comes first: the outage finds the files in the page cache too.
    platform
        .archive_data(&first, &tar, &*count_source(ctx))
        .await?;
    watch.lap();
    read_manifest(ctx, SourceState::Live).await?;
    timings.manifest = watch.lap();
    if !is_staged {
        let meter = count_source(ctx);
        let copied = platform.copy_data(&first, SourceState::Live, Some(&tar), &again, &*meter);
        copied.await?;
        timings.copy = (watch.lap() - timings.manifest).max(0.0);
        let _ = std::fs::remove_file(&again);
    }
    let (mut options, meter) = (convert_options(ctx, SourceState::Live), count_source(ctx));
    options.write_values = write_values;
    blocking(move || -> Result<Backup> {
        let mut watch = Stopwatch::start();
        // A conversion is the strictest way to read the copy: it decodes each entry.
        let data = DataSource::Tar(Box::new(open_run_file(&tar)?));
        let snapshot = tar.with_extension("snap");
        let converted = baoctl_storage::convert_data(data, &snapshot, &options, meter.as_ref())?;
        timings.convert = watch.lap();
        timings.entries = converted.entries;
        let sha256 = hash_file(&tar)?;
        if is_staged {
            // Only a rollback then copies all data, which is about as much work as a conversion.
            (timings.staged, timings.copy) = (Some(watch.lap()), timings.convert);
        }
        Ok(Backup {
            timings,
            sha256,
            bytes: tar.metadata().map_or(0, |meta| meta.len()),
            archive: tar,
            entries: converted.entries,
        })
    })
    .await
}
