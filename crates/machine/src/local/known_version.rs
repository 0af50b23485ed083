//! Remembers the version of a `bao` program for as long as its file is unchanged.
//!
//! `bao version` takes as long as the start of a server, and clients may be waiting for that.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::binary::version_of;
use super::json;
use baoctl_platform::Result;

const RECORD: &str = "program.json";
/// Less than any build of the server has, and more than a script.
const SERVER_BYTES: u64 = 32 << 20;

/// Returns what changes with any write to the program, and with its replacement.
///
/// `None` for a script or a link to a launcher such as `snap`, which may start another program each time.
fn identify_program(program: &Path) -> Option<String> {
    let file = program.canonicalize().ok()?;
    let it = file.metadata().ok()?;
    let identity = (it.dev(), it.ino(), it.len(), it.ctime(), it.ctime_nsec());
    (file.ends_with("bao") && it.len() >= SERVER_BYTES).then(|| format!("{identity:?}"))
}

/// Returns the version of a program. `directory` keeps the answer, if it exists.
pub(crate) async fn read_version(program: &Path, directory: &Path) -> Result<String> {
    let Some(identity) = identify_program(program) else {
        return version_of(program).await;
    };
    let record = directory.join(RECORD);
    if let Ok(Some([known, version])) = json::read::<[String; 2]>(&record)
        && known == identity
    {
        return Ok(version);
    }
    let version = version_of(program).await?;
    // Without it, the next command asks again.
    let _ = json::write(&record, &[&identity, &version]);
    Ok(version)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[tokio::test]
    async fn program_is_asked_again_if_it_has_changed_or_may_start_another() {
        let directory = tempfile::tempdir().unwrap();
        let (directory, program) = (directory.path(), directory.path().join("bao"));
        let count_calls = async |change: &str| {
            let mut shell = Command::new("sh");
            shell.args(["-ec", change]).current_dir(directory);
            assert!(shell.status().unwrap().success());
            for _ in 0..2 {
                assert_eq!(read_version(&program, directory).await.unwrap(), "2.6.2");
            }
            directory.join("bao.calls").metadata().unwrap().len()
        };
        let script = r"printf '#!/bin/sh\necho >>$0.calls; echo v2.6.2; exit\n' >bao; chmod +x bao";
        assert_eq!(count_calls(script).await, 2);
        let grow = "dd if=/dev/null of=bao bs=1048576 seek=32 2>/dev/null";
        assert_eq!(count_calls(grow).await, 3);
        assert_eq!(count_calls("cp -p bao new; mv new bao").await, 4);
        assert_eq!(count_calls("mv bao snap; ln -s snap bao").await, 6);
    }
}
