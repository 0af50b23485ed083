//! Runs the scripts in this machine's own shells on temporary directories.

use std::ffi::OsStr;
use std::fs;
use std::io::Write;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use tempfile::TempDir;

use super::access::FUNCTIONS;
use super::archive::{ARCHIVE, ARCHIVE_FILES, reports_only_changes};
use super::tar_stream::TarMonitor;
use super::written_store::{PLACE, REPLACE_HEAD, STAGE};
use super::*;
use crate::api::exec::{OutputTail, command};
use baoctl_core::model::SilentMeter;
use baoctl_storage::{DataSource, ReadOptions};

/// The programs that a script uses: those of this machine or of busybox.
struct Programs {
    /// A directory with links to busybox.
    busybox: Option<TempDir>,
}

/// Returns this machine's programs, and busybox if that is installed.
fn programs() -> Vec<Programs> {
    let mut all = vec![Programs { busybox: None }];
    let directory = tempfile::tempdir().unwrap();
    let installed = Command::new("busybox")
        .args(["--install", "-s"])
        .arg(directory.path())
        .status();
    if installed.is_ok_and(|status| status.success()) {
        all.push(Programs {
            busybox: Some(directory),
        });
    }
    all
}

impl Programs {
    /// Runs a script as it is run in a container.
    fn run(&self, script: &str, args: &[&str], stdin: &[u8]) -> (ScriptExit, Vec<u8>) {
        let words = command(&[FUNCTIONS, script].concat(), args);
        let mut shell = match &self.busybox {
            None => Command::new("sh"),
            Some(directory) => {
                let mut shell = Command::new(directory.path().join("sh"));
                shell.env("PATH", directory.path());
                shell
            }
        };
        let mut child = shell
            .args(&words[1..])
            .env("LC_ALL", "C")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut input = child.stdin.take().unwrap();
        input.write_all(stdin).unwrap();
        drop(input);
        let output = child.wait_with_output().unwrap();
        let mut tail = OutputTail::default();
        let out = tail.push(&output.stdout);
        let exit = ScriptExit {
            code: output.status.code().unwrap(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        };
        assert_eq!(tail.exit_code(), Some(exit.code), "{exit:?}");
        (exit, out)
    }

    /// Runs a script that must succeed; returns its output.
    fn output(&self, script: &str, args: &[&str]) -> Vec<u8> {
        let (ended, out) = self.run(script, args, b"");
        assert_eq!(ended.code, 0, "{ended:?}");
        out
    }

    fn observe(&self, data: &Path) -> Volume {
        let output = self.output(OBSERVE, &[text(data)]);
        parse_volume(&String::from_utf8_lossy(&output)).unwrap()
    }

    fn listing(&self, data: &Path, phase: SourceState) -> Result<listing::Listing> {
        let (ended, out) = self.run(MANIFEST, &[text(data)], b"");
        assert_eq!(ended.code, 0, "{ended:?}");
        listing::parse_manifest(&out, phase, &ended)
    }

    fn manifest(&self, data: &Path, phase: SourceState) -> DigestList {
        match self.listing(data, phase).unwrap() {
            listing::Listing::Complete(list) => list,
            changed @ listing::Listing::Changed(..) => panic!("{changed:?}"),
        }
    }
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

fn put(data: &Path, file: impl AsRef<Path>, value: &[u8]) {
    let path = data.join(file);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, baoctl_storage::data_dir::encode(value)).unwrap();
}

fn data_directory() -> TempDir {
    let data = tempfile::tempdir().unwrap();
    let at = data.path();
    for (file, value) in [
        ("core/_keyring", "one"),
        ("core/_lock", "two"),
        ("sys/policy/_a b", "three"),
        ("logical/u/_back\\slash", "four"),
        ("logical/u/_line\nfeed", "five"),
        ("logical/u/_re\rturn", "six"),
        ("logical/u/_-dash'\"$x`*", "seven"),
        ("logical/\u{e4} \u{20ac}/_b", "eight"),
        ("logical/u/_c.temp", "nine"),
        (".hidden/_d", "ten"),
        ("-top/_e", "eleven"),
        ("_top", "twelve"),
        ("raft/_no", "no"),
        ("raft-aside-x/_no", "no"),
        ("lost+found/_no", "no"),
        (".baoctl-x/_no", "no"),
    ] {
        put(at, file, value.as_bytes());
    }
    fs::write(at.join("vault.db"), "db").unwrap();
    fs::write(at.join("core/_empty"), "").unwrap();
    fs::create_dir(at.join("empty")).unwrap();
    data
}

/// Returns the local platform's manifest of the directory.
fn reference(data: &Path, phase: SourceState) -> DigestList {
    let options = ReadOptions {
        phase,
        migration_lock: fs::read(data.join("core/_migration")).ok(),
    };
    baoctl_storage::create_manifest(DataSource::Directory(data), &options, &SilentMeter)
        .unwrap()
        .0
}

#[test]
fn manifest_equals_the_one_of_the_local_platform_for_any_file_names() {
    let data = data_directory();
    for programs in programs() {
        for phase in [SourceState::Live, SourceState::Sealed] {
            let made = programs.manifest(data.path(), phase);
            assert_eq!(made, reference(data.path(), phase));
            assert_eq!(made.len(), if phase == SourceState::Live { 11 } else { 12 });
        }
    }
    put(data.path(), "core/_migration", b"mark");
    for programs in programs() {
        let made = programs.manifest(data.path(), SourceState::Sealed);
        assert_eq!(made, reference(data.path(), SourceState::Sealed));
        assert!(made.get("core/migration").is_none());
    }
}

#[test]
fn empty_data_directory_has_an_empty_manifest() {
    let data = tempfile::tempdir().unwrap();
    fs::create_dir(data.path().join("raft")).unwrap();
    for programs in programs() {
        assert!(
            programs
                .manifest(data.path(), SourceState::Sealed)
                .is_empty()
        );
        let (ended, _) = programs.run(MANIFEST, &[text(&data.path().join("absent"))], b"");
        assert_ne!(ended.code, 0);
    }
}

#[test]
fn manifest_refuses_links_and_names_that_are_no_text() {
    for programs in programs() {
        let data = data_directory();
        std::os::unix::fs::symlink("_keyring", data.path().join("core/_link")).unwrap();
        let error = programs
            .listing(data.path(), SourceState::Live)
            .unwrap_err();
        assert!(error.to_string().starts_with("core/_link: "), "{error}");

        let data = data_directory();
        put(data.path(), OsStr::from_bytes(b"core/_\xff"), b"x");
        assert!(programs.listing(data.path(), SourceState::Live).is_err());
    }
}

#[test]
fn files_that_no_server_wrote_are_left_out_and_named() {
    for programs in programs() {
        let data = data_directory();
        for name in ["audit.log", ".init json", "core/configured"] {
            fs::write(data.path().join(name), "x").unwrap();
        }
        let made = programs.manifest(data.path(), SourceState::Sealed);
        assert_eq!(made, reference(data.path(), SourceState::Sealed));
        let mut others = programs.observe(data.path()).other_files;
        others.sort_unstable();
        assert_eq!(others, [".init json", "audit.log"]);
        let archive = programs.output(ARCHIVE, &[text(data.path())]);
        let mut members = tar::Archive::new(&archive[..]);
        for member in members.entries().unwrap() {
            assert!(!member.unwrap().path().unwrap().ends_with("audit.log"));
        }
    }
}

#[test]
fn file_that_changes_while_it_is_read_is_left_out_of_the_manifest() {
    let sum = "0".repeat(64);
    let stat = "3 9 1 ./_a\n";
    let line = format!("{sum}  ./_a\n");
    let ended = |stderr: &str| ScriptExit {
        code: 0,
        stderr: stderr.to_owned(),
    };
    let listed = |middle: &str, stderr: &str| {
        let out = format!("\0batch 1\n./_a\0{middle}end\ncodes 0 0 0\n");
        listing::parse_manifest(out.as_bytes(), SourceState::Sealed, &ended(stderr))
    };
    let whole = format!("{stat}{line}{stat}");
    assert!(matches!(listed(&whole, ""), Ok(listing::Listing::Complete(list)) if list.len() == 1));
    let gone = "sha256sum: ./_a: No such file or directory";
    for middle in [
        format!("{stat}{line}4 9 1 ./_a\n"),
        format!("{stat}{line}3 8 1 ./_a\n"),
        format!("{stat}{line}"),
        format!("{stat}{stat}"),
        String::new(),
    ] {
        let made = listed(&middle, gone).unwrap();
        assert!(
            matches!(&made, listing::Listing::Changed(Some(list), _) if list.is_empty()),
            "{middle}: {made:?}"
        );
    }
    assert!(listed(&whole, "sha256sum: ./_b: Permission denied").is_err());
    assert!(listed("noise", "").is_err());
    for cut in 0..whole.len() {
        let out = format!("\0batch 1\n./_a\0{}", &whole[..cut]);
        assert!(listing::parse_manifest(out.as_bytes(), SourceState::Live, &ended("")).is_err());
    }
}

#[test]
fn manifest_of_many_files_starts_few_processes() {
    let data = tempfile::tempdir().unwrap();
    for number in 0..3000 {
        put(
            data.path(),
            format!("logical/{}/_k{number}", number % 7),
            b"v",
        );
    }
    for programs in programs() {
        let made = programs.manifest(data.path(), SourceState::Sealed);
        assert_eq!(made, reference(data.path(), SourceState::Sealed));
        let output = programs.output(MANIFEST, &[text(data.path())]);
        let batches = String::from_utf8_lossy(&output).matches("batch ").count();
        assert!((1..30).contains(&batches), "{batches}");
    }
}

#[test]
fn archive_holds_the_files_of_the_manifest() {
    let data = data_directory();
    let long = format!("logical/{}/_{}", "a".repeat(90), "b".repeat(90));
    put(data.path(), &long, b"long");
    for programs in programs() {
        let out = programs.output(ARCHIVE, &[text(data.path())]);
        let mut watch = TarMonitor::default();
        let files = watch.feed(&out);
        watch.check_end().unwrap();
        let options = ReadOptions::new(SourceState::Sealed);
        let source = DataSource::Tar(Box::new(out.as_slice()));
        let (made, _) = baoctl_storage::create_manifest(source, &options, &SilentMeter).unwrap();
        assert_eq!(made, reference(data.path(), SourceState::Sealed));
        assert_eq!(files, made.len() as u64 + 1, "and the lock");
    }
    let empty = tempfile::tempdir().unwrap();
    for programs in programs() {
        let mut watch = TarMonitor::default();
        assert_eq!(
            watch.feed(&programs.output(ARCHIVE, &[text(empty.path())])),
            0
        );
        watch.check_end().unwrap();
    }
}

/// A failure would not show in a run, which then archives everything while clients wait.
#[test]
fn changed_files_are_archived_in_batches_by_each_tar() {
    let (data, out) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let [base, news, merged] = ["base", "news", "merged"].map(|it| out.path().join(it));
    fs::write(&base, [0; 1024]).unwrap();
    let mut names = String::new();
    for number in 0..300 {
        let path = format!("-a b/_{number}");
        put(data.path(), &path, b"new");
        names.extend(["./", &path, "\0"]);
    }
    let (wanted, length) = (
        reference(data.path(), SourceState::Sealed),
        names.len().to_string(),
    );
    assert_eq!(wanted.len(), 300);
    for programs in programs() {
        let args = [text(data.path()), &length];
        let (exit, tar) = programs.run(ARCHIVE_FILES, &args, names.as_bytes());
        assert_eq!(exit.code, 0, "{exit:?}");
        baoctl_storage::data_dir::join_archives(&tar, &news).unwrap();
        baoctl_storage::data_dir::merge_archives(&base, &news, &wanted, &merged).unwrap();
        let stale = baoctl_storage::data_dir::find_stale_files(&merged, &wanted);
        assert_eq!(stale.unwrap(), (Vec::new(), 0));
    }
}

/// A failure would not show in a run, which then sends the whole store while clients wait.
#[test]
fn draft_becomes_the_store_only_with_the_right_head_and_end() {
    let sum = hex::encode(Sha256::digest("HEAD leaves end"));
    for programs in programs() {
        for (head, is_placed) in [("HEAD", true), ("OOPS", false)] {
            let data = tempfile::tempdir().unwrap();
            let run = |script, args: &[&str], input: &str| {
                let args = [&[text(data.path())], args].concat();
                programs.run(script, &args, input.as_bytes()).0.code
            };
            assert_eq!(run(STAGE, &["0", "11"], "none leaves"), 0);
            assert_eq!(run(REPLACE_HEAD, &["4"], head), 0);
            assert_eq!(
                run(PLACE, &["run", &sum, "11", "4"], " end") == 0,
                is_placed
            );
            let store = fs::read_to_string(data.path().join("vault.db")).ok();
            assert_eq!(store.as_deref(), is_placed.then_some("HEAD leaves end"));
        }
    }
}

#[test]
fn archive_tolerates_only_changes_by_the_server() {
    for stderr in [
        "tar: ./core/_lock: file changed as we read it",
        "tar: ./a/_b: File removed before we read it\n",
        "tar: ./x: Cannot stat: No such file or directory\ntar: Exiting with failure status due to previous errors",
    ] {
        assert!(reports_only_changes(stderr), "{stderr}");
    }
    for stderr in [
        "",
        "tar: ./a: Cannot open: Permission denied",
        "tar: ./a: File shrank by 3 bytes; padding with zeros",
        "tar: ./a: file changed as we read it\ntar: -: Wrote only 4096 of 10240 bytes",
    ] {
        assert!(!reports_only_changes(stderr), "{stderr}");
    }
}

#[test]
fn entry_is_written_read_and_removed() {
    for programs in programs() {
        let data = data_directory();
        let at = text(data.path());
        let file = b"{\"Value\":\"bWFyaw==\"}\n";
        let length = file.len().to_string();
        for _ in 0..2 {
            let (ended, _) = programs.run(WRITE_ENTRY, &[at, "core/_migration", &length], file);
            assert_eq!(ended.code, 0, "{ended:?}");
        }
        let path = data.path().join("core/_migration");
        assert_eq!(fs::read(&path).unwrap(), file);
        assert_eq!(
            fs::metadata(&path).unwrap().permissions().mode() & 0o777,
            0o600
        );
        assert_eq!(programs.output(READ_ENTRY, &[at, "core/_migration"]), file);
        let (ended, out) = programs.run(READ_ENTRY, &[at, "no/such/_entry"], b"");
        assert_eq!((ended.code, out.len()), (ABSENT, 0));

        let (cut, _) = programs.run(WRITE_ENTRY, &[at, "core/_other", &length], &file[..4]);
        assert_eq!(
            (cut.code, cut.last_lines().as_str()),
            (1, "the input is incomplete")
        );
        assert!(!data.path().join("core/_other").exists());
        assert!(!data.path().join("core/_other.temp").exists());

        let cut_off = data.path().join("core/_migration.temp");
        fs::write(&cut_off, "{").unwrap();
        for _ in 0..2 {
            programs.output(REMOVE_ENTRY, &[at, "core/_migration"]);
        }
        assert!(!path.exists() && !cut_off.exists());
        programs.output(REMOVE_ENTRY, &[at, "no/such/_entry"]);
    }
}

fn raft(data: &Path) {
    fs::write(data.join("vault.db"), "db").unwrap();
    fs::create_dir_all(data.join("raft/snapshots")).unwrap();
    fs::write(data.join("raft/raft.db"), "log").unwrap();
}

#[test]
fn only_raft_files_are_moved_aside() {
    for programs in programs() {
        let data = tempfile::tempdir().unwrap();
        put(data.path(), "core/_keyring", b"x");
        raft(data.path());
        let aside = |label: &str| programs.output(MOVE_RAFT_ASIDE, &[text(data.path()), label]);
        let before = programs.observe(data.path());
        assert!(before.file_data && before.raft_files && before.free_bytes > 0);
        aside("run1");
        aside("run1");
        let after = programs.observe(data.path());
        assert!(after.file_data && !after.raft_files);
        assert_eq!(after.raft_aside, ["raft-aside-run1"]);
        raft(data.path());
        aside("run1");
        let again = programs.observe(data.path());
        assert_eq!(again.raft_aside, ["raft-aside-run1", "raft-aside-run1.2"]);
        assert!(data.path().join("raft-aside-run1.2/raft/raft.db").exists());

        // Interrupted between its two moves.
        raft(data.path());
        let directory = data.path().join("raft-aside-run2");
        fs::create_dir(&directory).unwrap();
        fs::rename(data.path().join("vault.db"), directory.join("vault.db")).unwrap();
        aside("run2");
        assert!(directory.join("vault.db").exists() && directory.join("raft/raft.db").exists());
        aside("no-files");
        assert_eq!(programs.observe(data.path()).raft_aside.len(), 3);
        let absent = data.path().join("absent");
        programs.output(MOVE_RAFT_ASIDE, &[text(&absent), "x"]);
    }
}

#[test]
fn volume_without_data_is_recognised() {
    for programs in programs() {
        let data = tempfile::tempdir().unwrap();
        let volume = programs.observe(data.path());
        assert!(
            !volume.file_data
                && !volume.pebbledb_data
                && !volume.raft_files
                && volume.free_bytes > 0
        );
        for name in ["_lock", "_migration"] {
            put(data.path(), Path::new("core").join(name), b"x");
        }
        assert!(!programs.observe(data.path()).file_data);
        let below = data.path().join("not/yet/there");
        assert!(programs.observe(&below).free_bytes > 0);
    }
}

#[test]
fn free_bytes_are_read_between_any_names() {
    let lines = [
        "/dev/sdb 1023 100 900 10% /openbao/data",
        "my nfs:/a b 1023 100 900 10% /data of openbao",
    ];
    for line in lines {
        assert_eq!(free_bytes(line), Some(900 * 1024), "{line}");
    }
    assert_eq!(free_bytes("nothing"), None);
    assert!(parse_volume("files\n").is_err());
}

/// Returns a store, and a directory to convert it in.
fn store() -> (TempDir, TempDir) {
    let (data, work) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    for (file, text) in [
        ("000002.log", "log"),
        ("000008.sst", "table"),
        ("CURRENT", "MANIFEST-000001"),
        ("LOCK", ""),
        ("MANIFEST-000001", "manifest"),
        ("OPTIONS-000003", "options"),
        ("vault.db", "raft"),
        ("audit.log", "requests"),
    ] {
        fs::write(data.path().join(file), text).unwrap();
    }
    (data, work)
}

/// A program instead of the server's own, which lists the copy of the store.
const BAO: &str = r#"#!/bin/sh
config=${4#-config=}
new=${config%/*}
echo "2026-01-01T00:00:00.000Z [INFO]  copied key: path=core/keyring"
if [ -e "$new/store/000666.sst" ]; then echo "Error migrating: corrupt" >&2; exit 2; fi
grep -q "path = \"$new/store\"" "$config" && grep -q "path = \"$new/files\"" "$config" || exit 3
ls "$new/store" > "$new/files/_list"
"#;

/// Converts a store with that program; returns the directory, or the error.
fn convert(programs: &Programs, store: &Path, work: &Path) -> std::result::Result<PathBuf, String> {
    convert_with(programs, store, work, BAO, "")
}

/// Converts a store with this program, and with shell functions instead of the system's programs.
fn convert_with(
    programs: &Programs,
    store: &Path,
    work: &Path,
    bao: &str,
    functions: &str,
) -> std::result::Result<PathBuf, String> {
    let bin = tempfile::tempdir().unwrap();
    let program = bin.path().join("bao");
    fs::write(&program, bao).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    let script = format!(
        "PATH={}:$PATH\n{functions}\n{CONVERT_STORE}",
        bin.path().display()
    );
    let name = Uuid::new_v4().to_string();
    let args = [text(store), text(work), &name, PARALLEL];
    let (ended, out) = programs.run(&script, &args, b"");
    let out = String::from_utf8(out).unwrap();
    match out.lines().last().and_then(|it| it.strip_prefix(CONVERTED)) {
        Some(files) if ended.code == 0 => Ok(PathBuf::from(files)),
        _ => Err(format!("{out}{}", ended.stderr)),
    }
}

#[test]
fn pebbledb_store_is_converted_again_only_after_a_change() {
    for programs in programs() {
        let (data, work) = store();
        let at = |name: &str| data.path().join(name);
        let volume = programs.observe(data.path());
        assert!(volume.pebbledb_data && !volume.file_data);
        let converted = || convert(&programs, data.path(), work.path()).unwrap();
        let first = converted();
        let copied = fs::read_to_string(first.join("_list")).unwrap();
        assert_eq!(
            copied.lines().collect::<Vec<_>>(),
            [
                "000002.log",
                "000008.sst",
                "CURRENT",
                "MANIFEST-000001",
                "OPTIONS-000003"
            ]
        );
        // The migration lock, Raft files and other files do not belong to the store.
        fs::write(at("marker.format-version.999999.moved-to-raft"), "x").unwrap();
        fs::write(at("vault.db"), "more").unwrap();
        fs::write(at("audit.log"), "more").unwrap();
        assert_eq!(converted(), first);

        fs::write(at("000002.log"), "log, and more").unwrap();
        let second = converted();
        assert!(second != first && !first.exists());
        assert!(!second.with_file_name("store").exists(), "the copy stays");

        // A failed conversion leaves nothing that could be used again.
        fs::write(at("000666.sst"), "table").unwrap();
        let why = convert(&programs, data.path(), work.path()).unwrap_err();
        assert!(why.contains("Error migrating: corrupt"), "{why}");
        fs::remove_file(at("000666.sst")).unwrap();
        assert!(converted() != second);
        assert_eq!(fs::read_dir(work.path()).unwrap().count(), 1);
    }
}

#[test]
fn conversion_stops_before_the_nodes_disk_is_full() {
    // The disk is nearly empty until the conversion starts.
    const DF: &str = r#"df() {
if [ -e "$2"/*/pid ]; then used=95; else used=10; fi
echo "fs 1000000 5 999995 $used% /"
}"#;
    let endless = "#!/bin/sh\nexec sleep 60\n";
    for programs in programs() {
        let (data, work) = store();
        let why = convert_with(&programs, data.path(), work.path(), endless, DF).unwrap_err();
        assert!(why.contains("disk is 90 % full"), "{why}");
        assert_eq!(fs::read_dir(work.path()).unwrap().count(), 0);
    }
}

#[test]
fn conversion_removes_what_an_earlier_one_left() {
    for programs in programs() {
        let (data, work) = store();
        // An earlier conversion still runs and creates its directories again.
        let early = work.path().join("early");
        fs::create_dir_all(early.join("files")).unwrap();
        fs::write(early.join("sums"), "x").unwrap();
        convert(&programs, data.path(), work.path()).unwrap();
        assert!(!early.exists(), "the earlier one could complete it");
    }
}

#[test]
fn conversion_without_bao_or_store_says_why() {
    for programs in programs() {
        let (data, work) = store();
        let args = [text(data.path()), text(work.path()), "name", PARALLEL];
        let (ended, _) = programs.run(CONVERT_STORE, &args, b"");
        assert!(ended.stderr.contains("--helper-image"), "{ended:?}");
        assert_eq!(ended.code, 1);
        let empty = tempfile::tempdir().unwrap();
        let why = convert(&programs, empty.path(), work.path()).unwrap_err();
        assert!(why.contains("has no pebbledb store"), "{why}");
    }
}

#[test]
fn pebbledb_store_that_changes_is_copied_again() {
    const STORE: &str = include_str!("scripts/store.sh");
    for programs in programs() {
        let (data, work) = store();
        let to = work.path().join("copy");
        // A log becomes a table while the first file is copied.
        let script = format!(
            "{STORE}\ncp() {{\ncommand cp \"$@\" || return\nif [ -e \"$3/000002.log\" ]; then mv \"$3/000002.log\" \"$3/000010.sst\"; fi\n}}\n\
             copy_store \"$1\" \"$2\""
        )
        .replace("$3", text(data.path()));
        programs.output(&script, &[text(data.path()), text(&to)]);
        let mut copied: Vec<_> = fs::read_dir(&to)
            .unwrap()
            .map(|it| it.unwrap().file_name().into_string().unwrap())
            .collect();
        copied.sort();
        assert_eq!(
            copied,
            [
                "000008.sst",
                "000010.sst",
                "CURRENT",
                "MANIFEST-000001",
                "OPTIONS-000003"
            ]
        );
    }
}

#[test]
fn keyring_is_found_among_zero_bytes_and_assumed_in_a_table() {
    for programs in programs() {
        for (name, bytes, printed) in [
            ("vault.db", "\0\0core/keyring\0", ""),
            ("vault.db", "\0\0config\0", "none\n"),
            ("000002.log", "\0core/keyring", ""),
            ("000002.log", "", "none\n"),
            ("000004.sst", "", ""),
        ] {
            let store = tempfile::tempdir().unwrap();
            fs::write(store.path().join(name), bytes).unwrap();
            let directory = store.path().to_str().unwrap();
            let (_, output) = programs.run(stores::FIND_KEYRING, &[directory], b"");
            assert_eq!(output, printed.as_bytes(), "{name}: {bytes:?}");
        }
    }
}
