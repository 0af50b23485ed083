//! Unpacks the runs that a released version recorded. See the README beside this file.
#![allow(dead_code, reason = "each test program uses a part")]

use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::process::Command;

/// The archive of all runs.
pub const ARCHIVE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/c56b4c4.tar.xz");

/// The archive of the release with the earlier names. Its files are named `565e4f8/…` here.
pub const EARLIER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/565e4f8.tar.xz");

/// Returns the files of a run as a tar; `name` is for example `scale.midway`.
pub fn read(name: &str) -> Vec<u8> {
    read_file(&format!("{name}.tar"))
}

/// Returns one file of an archive.
pub fn read_file(name: &str) -> Vec<u8> {
    let earlier = name.strip_prefix("565e4f8/");
    let (archive, name) = earlier.map_or((ARCHIVE, name), |name| (EARLIER, name));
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

/// Unpacks a recorded run, and replaces the directory of the recording in its journal.
///
/// The journal is changed as text, so that nothing but paths and checksums differs.
pub fn unpack(name: &str, state: &str, to: &Path) {
    let files = read(&format!("{name}.{state}"));
    tar::Archive::new(files.as_slice()).unpack(to).unwrap();
    let to = to.canonicalize().unwrap();
    let journal = to.join("run/journal.jsonl");
    let text = fs::read_to_string(&journal).unwrap();
    let name = name.trim_start_matches("565e4f8/");
    let text = text.replace(&format!("/tmp/released/{name}"), to.to_str().unwrap());
    let (mut moved, mut crc) = (String::new(), 0);
    for line in text.lines() {
        let (covered, _) = line.rsplit_once(",\"crc\":").unwrap();
        crc = crc32c::crc32c_append(crc, covered.as_bytes());
        writeln!(moved, "{covered},\"crc\":\"{crc:08x}\"}}").unwrap();
    }
    fs::write(journal, moved).unwrap();
}
