//! Keys, copies of the data and oversized files, as people have them. No server runs.
#![allow(clippy::unwrap_used, reason = "it is all test")]

mod copies;
mod keys;
mod limits;
mod packings;

use std::path::Path;
use std::process::Command;

/// Runs a script in a directory, in which `baoctl` is the program under test.
///
/// Returns the exit code and all output.
fn shell(directory: &Path, script: &str) -> (i32, String) {
    let script = format!("baoctl() {{ \"$0\" \"$@\"; }}\n{script}");
    let mut command = Command::new("bash");
    command.args(["-ec", &script, env!("CARGO_BIN_EXE_baoctl")]);
    let output = command.current_dir(directory).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    (
        output.status.code().unwrap_or(-1),
        String::from_utf8_lossy(&text).into_owned(),
    )
}

#[track_caller]
fn expect(directory: &Path, script: &str, code: i32, words: &[&str]) -> String {
    let (found, text) = shell(directory, script);
    assert_eq!(found, code, "{script}\n{text}");
    for word in words {
        assert!(text.contains(word), "{script}: no {word:?} in {text}");
    }
    text
}

/// Returns a directory with the data directory `data`, which has four entries.
fn with_data() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    // A secret may have the name of the keyring.
    for file in [
        "core/_keyring",
        "sys/_a",
        "logical/id/_ü b",
        "logical/id/core/_keyring",
    ] {
        let path = directory.path().join("data").join(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, baoctl_storage::data_dir::encode(file.as_bytes())).unwrap();
    }
    directory
}
