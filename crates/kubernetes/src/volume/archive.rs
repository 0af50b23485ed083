//! Archives of a data directory: a tar stream from a pod into a private file.

use std::path::Path;

use tokio::io::{AsyncReadExt, AsyncWriteExt, BufWriter};

use super::TRIES;
use super::access::DataDirectory;
use super::tar_stream::TarMonitor;
use crate::api::exec::{ScriptExit, Shell};
use baoctl_core::files::{PrivateFile, file_error};
use baoctl_core::model::{Meter, Unit};
use baoctl_platform::{Result, bail};
use baoctl_storage::data_dir;

pub(super) const ARCHIVE: &str = concat!(
    include_str!("scripts/list_top.sh"),
    include_str!("scripts/skip_other_files.sh"),
    include_str!("scripts/archive.sh")
);
pub(super) const ARCHIVE_FILES: &str = include_str!("scripts/archive_files.sh");
/// Bytes of a stream that are read at once.
const PIECE: usize = 1 << 18;

/// Archives the entries of a data directory as a tar file, which appears whole or not at all.
pub(super) async fn write(data: &DataDirectory, to: &Path, meter: &dyn Meter) -> Result<()> {
    let mut tries = 1;
    loop {
        let file = PrivateFile::create(to)?;
        let changed = stream(data, &file, to, meter).await?;
        let Some(what) = changed.filter(|_| tries < TRIES) else {
            // The archive itself is whole; the manifest shows what is missing or new in it.
            return Ok(file.publish()?);
        };
        meter.waiting(&format!("{what}; archiving the data directory again"));
        tries += 1;
    }
}

/// Archives some files of a data directory.
pub(super) async fn write_files(data: &DataDirectory, paths: &[String], to: &Path) -> Result<()> {
    let names: String = paths.iter().flat_map(|path| ["./", path, "\0"]).collect();
    let length = names.len().to_string();
    let archives = data
        .shell
        .run_with_input(ARCHIVE_FILES, &[&data.path, &length], names.as_bytes())
        .await?;
    Ok(data_dir::join_archives(&archives, to)?)
}

/// Writes the archive to a file.
///
/// Returns what changed or vanished while `tar` read it; `None` if nothing did.
async fn stream(
    data: &DataDirectory,
    file: &PrivateFile,
    to: &Path,
    meter: &dyn Meter,
) -> Result<Option<String>> {
    let mut file = BufWriter::with_capacity(1 << 20, file.async_writer()?);
    let mut monitor = TarMonitor::default();
    let (mut sink, mut source) = tokio::io::duplex(PIECE);
    let receive = async move {
        data.shell
            .stream(ARCHIVE, &[&data.path], b"", &mut sink, &mut |_| {})
            .await
    };
    let save = async {
        let mut piece = Vec::with_capacity(PIECE);
        while source.read_buf(&mut piece).await? > 0 {
            meter.advance(Unit::Bytes, piece.len() as u64);
            meter.advance(Unit::Entries, monitor.feed(&piece));
            file.write_all(&monitor.take_kept()).await?;
            piece.clear();
        }
        Ok(())
    };
    let save = async { Ok(save.await.map_err(file_error("write", to))?) };
    let (exit, ()) = tokio::try_join!(receive, save)?;
    let changed = check_archive(&data.shell, &exit, &monitor)?;
    file.flush().await.map_err(file_error("write", to))?;
    let synced = file.get_ref().sync_all().await;
    synced.map_err(file_error("sync", to))?;
    Ok(changed)
}

fn check_archive(shell: &Shell, exit: &ScriptExit, monitor: &TarMonitor) -> Result<Option<String>> {
    if exit.code != 0 && !reports_only_changes(&exit.stderr) {
        shell.check_exit(exit)?;
    }
    if let Err(why) = monitor.check_end() {
        bail!(
            "the archive of the data directory from pod {} is incomplete: {why}; {}",
            shell.pod(),
            exit.last_lines()
        );
    }
    Ok((exit.code != 0).then(|| exit.last_lines()))
}

/// True if `tar` only reports that a server writes to the files.
///
/// A file that shrank is a real error: its copy is filled up with zeros.
pub(super) fn reports_only_changes(stderr: &str) -> bool {
    const CHANGES: [&str; 4] = [
        "changed as we read it",
        "removed before we read it",
        "No such file or directory",
        "previous errors",
    ];
    let mut lines = stderr.lines().filter(|line| !line.trim().is_empty());
    !stderr.trim().is_empty() && lines.all(|line| CHANGES.iter().any(|it| line.contains(it)))
}
