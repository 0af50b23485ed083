//! Unpacks the runs that a released version recorded. See the README beside this file.

use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::process::Command;

use sha2::{Digest, Sha256};

/// The archive of all runs.
pub const ARCHIVE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests/released/c56b4c4.tar.xz"
);

/// The archive of the release with the earlier names. Its files are named `565e4f8/…` here.
pub const EARLIER: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests/released/565e4f8.tar.xz"
);

/// The archive of the release with `upgrade`, `migrate-seal` and `rotate-keys`: `7e6908ac/…`.
pub const ROLLING: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests/released/7e6908ac.tar.xz"
);

/// The archive of the release with chains, `repair` and `--keep-writes`: `a1a95bef/…`.
pub const CHAINS: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests/released/a1a95bef.tar.xz"
);

/// The archive with that release's schedules of backups: `a1a95bef-schedules/…`.
pub const SCHEDULES: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests/released/a1a95bef-schedules.tar.xz"
);

/// The archive with a run of each operation, on each platform: `62831938/…`.
pub const OPERATIONS: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests/released/62831938.tar.xz"
);

/// The archive with `--config`, hooks, `restart` and each route: `54513589/…`.
pub const ROUTES: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests/released/54513589.tar.xz"
);

/// The archive with runs that keep clients out while they move child namespaces: `8a86ea01/…`.
pub const ISOLATED: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests/released/8a86ea01.tar.xz"
);

/// The files of a run with `--config`, which are on the server's volume.
const RUN_ON_VOLUME: &str = "nodes/openbao-0/data/.baoctl/run";

/// Returns the files of a run as a tar; `name` is for example `scale.midway`.
pub fn read(name: &str) -> Vec<u8> {
    read_file(&format!("{name}.tar"))
}

/// Returns one file of an archive.
pub fn read_file(name: &str) -> Vec<u8> {
    let (archive, name) = match name.split_once('/') {
        Some(("565e4f8", name)) => (EARLIER, name),
        Some(("7e6908ac", name)) => (ROLLING, name),
        Some(("a1a95bef", name)) => (CHAINS, name),
        Some(("a1a95bef-schedules", name)) => (SCHEDULES, name),
        Some(("62831938", name)) => (OPERATIONS, name),
        Some(("54513589", name)) => (ROUTES, name),
        Some(("8a86ea01", name)) => (ISOLATED, name),
        _ => (ARCHIVE, name),
    };
    let output = Command::new("tar")
        .args(["-xJOf", archive, name])
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    output.stdout
}

/// Returns a run's name without its archive.
pub fn strip_archive(name: &str) -> &str {
    name.rsplit('/').next().unwrap()
}

/// Unpacks a recorded run, and replaces the directory of the recording in its journals and seals.
///
/// A journal is changed as text, so that nothing but paths and checksums differs.
pub fn unpack(name: &str, state: &str, to: &Path) {
    let files = read(&format!("{name}.{state}"));
    tar::Archive::new(files.as_slice()).unpack(to).unwrap();
    let to = to.canonicalize().unwrap();
    let recorded = format!("/tmp/released/{}", strip_archive(name));
    let relocate = |text: &str| text.replace(&recorded, to.to_str().unwrap());
    let rewrite = |file: &Path| {
        let text = fs::read_to_string(file).unwrap_or_default();
        if !text.is_empty() {
            fs::write(file, relocate(&text)).unwrap();
        }
        [&text, &relocate(&text)].map(|it| hex::encode(&Sha256::digest(it)[..6]))
    };
    for file in ["local.json", "seal.hcl", "nodes/openbao-0/config.hcl"] {
        rewrite(&to.join(file));
    }
    let run = Some(to.join(RUN_ON_VOLUME)).filter(|it| it.exists());
    let run = run.unwrap_or_else(|| to.join("run"));
    // A journal names the settings from before the run by their digest, and so may their file.
    let mut digests = rewrite(&run.join("settings-before"));
    for file in fs::read_dir(&run)
        .unwrap()
        .map(Result::unwrap)
        .collect::<Vec<_>>()
    {
        if file
            .file_name()
            .to_str()
            .unwrap()
            .starts_with("configuration-")
        {
            digests = rewrite(&file.path());
            fs::rename(
                file.path(),
                run.join(format!("configuration-{}", digests[1])),
            )
            .unwrap();
        }
    }
    let digests = digests.map(|it| format!("\"{it}\""));
    let earlier = fs::read_dir(run.join("runs")).into_iter().flatten();
    let runs = earlier.map(|it| it.unwrap().path()).chain([run]);
    for file in runs.flat_map(|it| fs::read_dir(it).unwrap()) {
        let file = file.unwrap().path();
        let name = file.file_name().unwrap().to_str().unwrap();
        if let Ok(target) = fs::read_link(&file) {
            fs::remove_file(&file).unwrap();
            std::os::unix::fs::symlink(relocate(target.to_str().unwrap()), &file).unwrap();
        } else if name.starts_with("journal") && file.extension().is_some_and(|it| it == "jsonl") {
            let text = relocate(&fs::read_to_string(&file).unwrap());
            fs::write(
                file,
                renew_checksums(&text.replace(&digests[0], &digests[1])),
            )
            .unwrap();
        }
    }
}

fn renew_checksums(journal: &str) -> String {
    let (mut renewed, mut crc) = (String::new(), 0);
    for line in journal.lines() {
        let (covered, _) = line.rsplit_once(",\"crc\":").unwrap();
        crc = crc32c::crc32c_append(crc, covered.as_bytes());
        writeln!(renewed, "{covered},\"crc\":\"{crc:08x}\"}}").unwrap();
    }
    renewed
}
