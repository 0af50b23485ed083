//! `baoctl snapshot verify`.

use std::path::{Path, PathBuf};

use super::open::{OpeningArgs, block_on};
use super::open_snapshot;
use crate::cli::accept::AcceptArgs;
use crate::session::{CommandError, Exit, Result};
use crate::ui::{self, Progress};
use baoctl_checks::check::{DECRYPTS, SealedSums, SnapshotFile};
use baoctl_checks::context::describe_damage;
use baoctl_core::model::{Finding, SilentMeter, Verdict, quote, spawn_blocking};
use baoctl_storage::barrier::contents::SnapshotContents;
use baoctl_storage::barrier::offline::OfflineError;

/// Verify the checksums of a snapshot, and that each entry decrypts
///
/// Checksums do not show an entry that was damaged in the server's store, so the exit code is 0 only with the keys, or with --skip-entries.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct Args {
    /// The snapshot
    file: PathBuf,
    #[command(flatten)]
    accept: AcceptArgs,
    #[command(flatten)]
    keys: OpeningArgs,
}

pub(super) fn run(args: Args) -> Result<Exit> {
    block_on(async move {
        let file = args.file.clone();
        let snapshot = spawn_blocking(move || {
            let snapshot = open_snapshot(&file)?;
            let progress = Progress::new("verify the snapshot");
            let entries = baoctl_storage::verify(snapshot.read()?, &progress)?.entries;
            let file = file.display();
            ui::print_line(&format!(
                "{file}: complete, {entries} entries, all checksums match"
            ));
            Result::Ok(snapshot)
        });
        let snapshot = snapshot.await??;
        let unchecked = if args.keys.are_given() {
            decrypt_entries(&args, snapshot.path.clone()).await?
        } else {
            Some(Finding::unchecked(
                DECRYPTS,
                "whether its entries decrypt: that takes its keys",
            ))
        };
        unchecked.map_or(Ok(Exit::Done), |it| judge_unchecked(&args, it))
    })
}

/// Fails for a damaged entry. Returns the finding of entries that the keys cannot open, if there are any.
async fn decrypt_entries(args: &Args, path: PathBuf) -> Result<Option<Finding>> {
    let file = spawn_blocking(move || SnapshotFile::read(&path, &SilentMeter)).await??;
    let Some(seal) = file.seal() else {
        return refuse_damage(&args.file, "it has no settings of a seal");
    };
    let (kind, threshold) = (seal.name(), seal.secret_threshold.max(1));
    if !OpeningArgs::can_open(kind) {
        let why = format!("whether its entries decrypt: only a server opens a seal of type {kind}");
        return Ok(Some(Finding::unchecked(DECRYPTS, why)));
    }
    let (keys, doubt) = args.keys.read(&args.file, kind, threshold).await?;
    let opened = file.open_with(&keys, threshold as usize).map_err(|error| {
        let error = OfflineError::from(error);
        let wrong_keys = OpeningArgs::explain_wrong_keys(&args.file, &error, &doubt);
        wrong_keys.unwrap_or_else(|| describe_failure(&args.file, &error.to_string()))
    })?;
    // A copy of a store has none.
    if let SealedSums::Wrong(why) = &opened.sums
        && !file.is_of_store
    {
        let why =
            format!("{why}, so its entries may have been changed, and `baoctl restore` refuses it");
        return refuse_damage(&args.file, &why);
    }
    let _progress = Progress::new("decrypt each entry");
    let found =
        spawn_blocking(move || SnapshotContents::read(&file.path, &opened.barrier)).await??;
    if !found.damaged.is_empty() {
        return refuse_damage(&args.file, &describe_damage(&found.damaged));
    }
    ui::print_line(&format!(
        "{} entries decrypt; the data keys do not cover the others, such as the seal's",
        found.decrypted
    ));
    Ok(SnapshotFile::describe_sealed_namespaces(&found))
}

fn describe_failure(file: &Path, why: &str) -> CommandError {
    let why = format!("{} is not sound: {why}", file.display());
    CommandError::new(Exit::Failed, why).hint("baoctl docs backups")
}

fn refuse_damage<T>(file: &Path, why: &str) -> Result<T> {
    Err(describe_failure(file, why))
}

fn judge_unchecked(args: &Args, finding: Finding) -> Result<Exit> {
    let why = finding.message.clone();
    if Verdict::of(&[finding], &args.accept.list()).is_passed() {
        ui::print_line(&why);
        return Ok(Exit::Done);
    }
    let command = format!(
        "baoctl snapshot verify {}",
        quote(&args.file.to_string_lossy())
    );
    let with_keys = (!args.keys.are_given()).then(|| format!("{command} --keys-file FILE"));
    let without = "the same command with --skip-entries    # passes without that test".to_owned();
    Err(CommandError::new(Exit::Preflight, why).hints(with_keys.into_iter().chain([without])))
}
