//! `baoctl snapshot`.

mod format;
mod open;
mod secrets;
mod verify;

use std::path::{Path, PathBuf};

use clap::Subcommand;
use itertools::Itertools;
use serde_json::json;

pub(super) use self::open::read_seal_key;
use self::open::{AccessArgs, SourceArgs};
use super::input::{open_current, open_input, print_notes, refuse_input};
use crate::session::{CommandError, Exit, OrExit, Result};
use crate::ui::{self, Progress};
use baoctl_core::model::quote;
use baoctl_storage::input::{FoundSnapshot, Input, Preference};
use baoctl_storage::snapshot::merge_digests;
use baoctl_storage::{
    ConvertOptions, Diff, Digest, DigestList, DigestSource, ReadOptions, SnapshotDigests,
    SourceState, data_dir,
};

/// Inspect, verify, convert and compare Raft snapshots, and read their secrets
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Verify a snapshot and show what it contains
    Inspect {
        /// The snapshot
        file: PathBuf,
        /// Print one JSON object
        #[arg(long)]
        json: bool,
    },
    Verify(verify::Args),
    /// Convert the data directory of a sealed or stopped server to a snapshot
    ///
    /// The unseal keys stay the same. Restore the result into one member, with `bao operator raft snapshot restore -force`.
    /// For several members, save a snapshot of that one and name it with --graft: it has the Raft TLS keyring that they need.
    Convert {
        /// The directory of `storage "file"` or `storage "raft"`, or a tar, gzip, zstd or zip file with it at any depth; `-` for standard input
        #[arg(value_name = "DIR")]
        directory: PathBuf,
        /// The snapshot to write. It appears when it is complete
        #[arg(long, value_name = "FILE")]
        out: PathBuf,
        /// Snapshot to take `core/raft/tls` from
        #[arg(long, value_name = "SNAPSHOT")]
        graft: Option<PathBuf>,
    },
    /// Compare two snapshots or data directories by entry, or with keys by KV secret
    ///
    /// The keys are those of B, and also open an older copy of the same server as A.
    /// Exit code 1 means that they differ, 2 that one cannot be read.
    Diff {
        /// A snapshot, a data directory, or an archive of one
        a: PathBuf,
        /// A snapshot, a data directory, or an archive of one
        b: PathBuf,
        /// Print one JSON object
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        keys: AccessArgs,
    },
    List(secrets::ListArgs),
    Get(secrets::GetArgs),
}

pub(super) fn run(args: &Args) -> Result<Exit> {
    match &args.command {
        Command::Inspect { file, json } => inspect(file, *json),
        Command::Verify(args) => verify::run(args.clone()),
        Command::Convert {
            directory,
            out,
            graft,
        } => convert(directory, out, graft.as_deref()),
        Command::Diff { a, b, json, keys } => match keys.to_source(a).zip(keys.to_source(b)) {
            Some((a, b)) => diff_secrets(a, b, *json),
            None => diff([a, b], keys.old_files, *json),
        },
        Command::List(args) => secrets::list(args.clone()),
        Command::Get(args) => secrets::get(args.clone()),
    }
}

/// Opens a snapshot, and refuses a copy of a data directory.
fn open_snapshot(file: &Path) -> Result<FoundSnapshot> {
    let input = open_input(file, Preference::Store).map_err(|it| refuse_input(Exit::Failed, it))?;
    let Input::Snapshot(found) = input else {
        let name = quote(&file.display().to_string());
        let why = format!(
            "{name} is no Raft snapshot. A copy of a data directory can be converted to one"
        );
        return Exit::Usage.refuse(why, format!("baoctl snapshot convert {name} --out FILE"));
    };
    Ok(found)
}

fn inspect(file: &Path, as_json: bool) -> Result<Exit> {
    let snapshot = open_snapshot(file)?.read()?;
    let found = baoctl_storage::inspect(snapshot, &Progress::new("read the snapshot"))?;
    if as_json {
        ui::print_json(&json!({"version": 1, "inspection": found}));
        return Ok(Exit::Done);
    }
    let verified = &found.verified;
    let (index, term) = (verified.meta.index, verified.meta.term);
    let raft_tls = if verified.raft_tls {
        "yes"
    } else {
        "no: restore it into one voter only"
    };
    let sealed_sums = if verified.sealed_sums {
        "yes, a server wrote it"
    } else {
        "no, it was converted: restore it with -force"
    };
    let rows = [
        ("entries", verified.entries.to_string()),
        ("value bytes", verified.value_bytes.to_string()),
        ("index, term", format!("{index}, {term}")),
        ("core/raft/tls", raft_tls.to_owned()),
        ("sealed sums", sealed_sums.to_owned()),
        ("namespaces", found.child_namespaces.join(", ")),
        ("over 1 MiB", found.oversized.total.to_string()),
    ];
    let file = file.display();
    ui::print_line(&format!("{file}: complete, all checksums match"));
    for (name, value) in rows.iter().filter(|(_, value)| !value.is_empty()) {
        ui::print_line(&format!("  {name:<15}{value}"));
    }
    for (prefix, count) in &found.prefixes {
        let (entries, bytes) = (count.entries, count.bytes);
        let prefix = Some(prefix.as_str()).filter(|it| !it.is_empty());
        let prefix = prefix.unwrap_or("(others)");
        ui::print_line(&format!("  {entries:>8}  {bytes:>12} B  {prefix}"));
    }
    Ok(Exit::Done)
}

fn read_graft(snapshot: &Path) -> Result<Vec<u8>> {
    let found = baoctl_storage::read_raft_tls(open_snapshot(snapshot)?.read()?)?;
    let found =
        found.ok_or_else(|| format!("{} has no core/raft/tls to graft", snapshot.display()));
    found.or_exit(Exit::Usage, &["baoctl snapshot inspect FILE"])
}

fn convert(directory: &Path, out: &Path, graft: Option<&Path>) -> Result<Exit> {
    let raft_tls = graft.map(read_graft).transpose()?;
    let scratch = baoctl_core::files::directory_of(out);
    let options = ConvertOptions {
        raft_tls,
        ..ConvertOptions::new(ReadOptions::new(SourceState::Sealed), scratch)
    };
    let input = Input::open_in(directory, Preference::Store, scratch)?;
    print_notes(&input);
    let title = "convert the data directory";
    let (made, root) = match &input {
        Input::Data(copy) => (
            baoctl_storage::convert_data(copy.source(), out, &options, &Progress::new(title))?,
            copy.root(),
        ),
        Input::Snapshot(found) if found.is_converted => (
            baoctl_storage::rewrite_snapshot(
                found.read()?,
                out,
                &options,
                &Progress::new("convert the store"),
            )?,
            "",
        ),
        Input::Snapshot(_) => {
            let name = quote(&directory.to_string_lossy());
            let why =
                format!("{name} is a Raft snapshot already, and each command takes it as it is");
            return Exit::Failed.refuse(why, format!("baoctl snapshot inspect {name}"));
        }
    };
    let (out, entries, archive) = (out.display(), made.entries, &made.archive);
    let (bytes, sha256) = (archive.bytes, &archive.sha256);
    ui::print_line(&format!(
        "{out}: {entries} entries, {bytes} bytes, SHA-256 {sha256}"
    ));
    if !root.is_empty() {
        ui::print_line(&format!("  the data is in {root}"));
    }
    for skipped in &made.data.skipped.first {
        let (key, reason) = (&skipped.key, skipped.reason);
        ui::print_line(&format!("  skipped: {key} ({reason})"));
    }
    let more = made.data.skipped.total - made.data.skipped.first.len() as u64;
    if more > 0 {
        ui::print_line(&format!("  skipped: {more} more"));
    }
    for large in &made.data.oversized.first {
        ui::print_line(&format!(
            "  over 1 MiB: {} ({} bytes); set max_entry_size on the Raft servers",
            large.key, large.bytes
        ));
    }
    if !made.data.child_namespaces.is_empty() {
        ui::print_line(&format!(
            "  warning: child namespaces {}: a server that restores this panics at its second unseal",
            made.data.child_namespaces.join(", ")
        ));
    }
    Ok(Exit::Done)
}

/// One side of a comparison, which remembers that it could not be read.
struct Side<'a> {
    digests: Box<dyn DigestSource + 'a>,
    has_failed: bool,
}

impl DigestSource for Side<'_> {
    fn next_digest(&mut self, key: &mut String) -> baoctl_storage::Result<Option<Digest>> {
        let next = self.digests.next_digest(key);
        self.has_failed = next.is_err();
        next
    }
}

/// Opens the digests of a snapshot or a data directory. Those of a directory are read into `list`.
fn open_digests<'a>(
    (path, input): (&Path, baoctl_storage::Result<Input>),
    list: &'a mut DigestList,
) -> baoctl_storage::Result<Box<dyn DigestSource + 'a>> {
    let copy = match input? {
        Input::Snapshot(found) => return Ok(Box::new(SnapshotDigests(found.read()?))),
        Input::Data(copy) => copy,
    };
    let options = ReadOptions::new(SourceState::Sealed);
    let progress = Progress::new("read the data directory");
    let (entries, summary) = data_dir::entries(copy.source(), &options, &progress)?;
    drop(progress);
    if let Some(left_out) = summary.describe_left_out() {
        ui::print_note(&format!("{}: {left_out}", path.display()));
    }
    *list = entries;
    Ok(Box::new(list.digests()))
}

fn diff([a, b]: [&Path; 2], old_files: bool, as_json: bool) -> Result<Exit> {
    let (mut left, mut right) = (DigestList::default(), DigestList::default());
    let unreadable = |path: &Path, error| {
        let why = format!("cannot read {}: {error}", path.display());
        CommandError::new(Exit::Usage, why)
    };
    let mut left = Side {
        digests: open_digests((a, open_current(a, old_files)?), &mut left)
            .map_err(|error| unreadable(a, error))?,
        has_failed: false,
    };
    let mut right = open_digests((b, open_current(b, old_files)?), &mut right)
        .map_err(|error| unreadable(b, error))?;
    let found = baoctl_storage::diff_entries(&mut left, right.as_mut());
    let found = found.map_err(|error| unreadable(if left.has_failed { a } else { b }, error))?;
    Ok(print_diff(&found, a, b, as_json))
}

/// Lists every KV secret that differs, by its path.
fn diff_secrets(a: SourceArgs, b: SourceArgs, as_json: bool) -> Result<Exit> {
    b.read(move |b, right| {
        let left = a.open_beside(right)?;
        let sealed = left.mounts.sealed.iter().chain(&right.mounts.sealed);
        secrets::note_sealed(sealed.unique());
        let left = left.hash_secrets().map_err(|it| a.explain(&it))?;
        let right = right.hash_secrets().map_err(|it| b.explain(&it))?;
        let mut found = Diff::default();
        let (mut left, mut right) = (left.digests(), right.digests());
        merge_digests(&mut left, &mut right, &mut |path, was, is| {
            if let Some(list) = found.choose_list(was, is) {
                list.first.push(path.to_owned());
                list.total += 1;
            }
        })?;
        Ok(print_diff(&found, &a.file, &b.file, as_json))
    })
}

fn print_diff(found: &Diff, a: &Path, b: &Path, as_json: bool) -> Exit {
    let same = found.is_empty();
    if as_json {
        ui::print_json(&json!({"version": 1, "same": same, "diff": found}));
    } else {
        let lists = [&found.only_left, &found.only_right, &found.changed];
        for (sign, list) in ["-", "+", "~"].into_iter().zip(lists) {
            for key in &list.first {
                ui::print_line(&format!("{sign} {key}"));
            }
            let more = list.total - list.first.len() as u64;
            if more > 0 {
                ui::print_line(&format!("{sign} and {more} more"));
            }
        }
        let [left, right, changed] = lists.map(|it| it.total);
        let (identical, a, b) = (found.identical, a.display(), b.display());
        ui::print_line(&format!(
            "{identical} identical, {changed} changed, {left} only in {a}, {right} only in {b}"
        ));
    }
    if same { Exit::Done } else { Exit::Failed }
}
