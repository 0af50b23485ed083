//! `bao operator migrate` from a member's data directory to its Raft files.

use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Stdio;

use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio::time::timeout;
use uuid::Uuid;

use super::config::RaftMember;
use super::machine::Machine;
use super::volume::{self, RAFT};
use super::{binary, config, data_dir};
use baoctl_core::files::{self, file_error};
use baoctl_core::model::{Meter, SilentMeter};
use baoctl_platform::migration::{MigrationLog, PARALLEL, SILENCE_TIMEOUT};
use baoctl_platform::{Error, Result};

/// Migrates the data of a member that does not run.
pub(super) async fn migrate(
    machine: &impl Machine,
    member: &str,
    label: &str,
    meter: &dyn Meter,
) -> Result<()> {
    let node = machine.files(member)?;
    files::remove_directory(&node.migration())?;
    // A migration that a killed run started may still write for a moment, but not to a new
    // directory.
    let directory = node.migration().join(Uuid::new_v4().to_string());
    let (source, output) = (directory.join("source"), directory.join("store"));
    files::create_private_directory(&output)?;
    link_data_dir(&machine.data_dir(member, meter).await?, &source)?;
    let text = config::migrate_to_raft(&machine.raft_member(member)?, &source, &output);
    run(&machine.program(), &directory, &text, meter).await?;

    files::copy_owner(&machine.owner_model(member)?, &output)?;
    volume::move_raft_aside(&node.data(), label)?;
    for name in RAFT {
        super::fence::place_raft_file(&output.join(name), &node.data(), name)?;
    }
    files::sync_directory(&node.data())?;
    Ok(files::remove_directory(&node.migration())?)
}

/// Migrates one made-up entry as [`migrate`] will the data: same program, identity and place.
///
/// Without an identity it only tries the place.
pub(crate) async fn try_migrate(
    machine: &impl Machine,
    member: &str,
    identity: Option<&RaftMember>,
) -> Result<()> {
    let node = machine.files(member)?;
    let directory = node.migration().join(Uuid::new_v4().to_string());
    let [data, source, output] = ["data", "source", "store"].map(|it| directory.join(it));
    let tried = async {
        // The migration lock is written there.
        let core = machine.locate_source(member)?.join("core");
        let access = rustix::fs::access(&core, rustix::fs::Access::WRITE_OK);
        access.map_err(|error| file_error("write to", &core)(error.into()))?;
        files::create_private_directory(&output)?;
        files::create_private_directory(&data.join("core"))?;
        let entry = baoctl_storage::data_dir::encode(b"trial");
        files::write_private(&data.join("core/_trial"), &entry)?;
        if let Some(identity) = identity {
            link_data_dir(&data, &source)?;
            let text = config::migrate_to_raft(identity, &source, &output);
            run(&machine.program(), &directory, &text, &SilentMeter).await?;
        }
        Ok::<_, Error>(files::copy_owner(&machine.owner_model(member)?, &output)?)
    };
    let tried = tried.await;
    files::remove_directory(&node.migration())?;
    tried
}

/// Runs `bao operator migrate` in a directory, with this configuration.
pub(super) async fn run(
    bao: &Path,
    directory: &Path,
    config: &str,
    meter: &dyn Meter,
) -> Result<()> {
    binary::check(bao)?;
    let file = directory.join("config.hcl");
    files::write_private(&file, config.as_bytes())?;
    let child = Command::new(bao)
        .args(["operator", "migrate", PARALLEL])
        .arg(format!("-config={}", file.display()))
        .current_dir(directory)
        .env_clear()
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        // Ctrl-C in the terminal is handled by baoctl.
        .process_group(0)
        .kill_on_drop(true)
        .spawn()
        .map_err(file_error("run", bao))?;
    follow(child, meter).await
}

/// Reads the output until the end. If baoctl is killed, the next line ends the migration too.
async fn follow(mut child: Child, meter: &dyn Meter) -> Result<()> {
    let mut log = MigrationLog::default();
    if let Some(output) = child.stderr.take() {
        let mut lines = BufReader::new(output).lines();
        loop {
            match timeout(SILENCE_TIMEOUT, lines.next_line()).await {
                Ok(Ok(Some(line))) => log.add(line, meter),
                Ok(Ok(None)) => break,
                Ok(Err(error)) => return Err(log.into_error(&error.to_string())),
                Err(_) => return Err(log.into_silence_error()),
            }
        }
    }
    match child.wait().await {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(log.into_error(&status.to_string())),
        Err(error) => Err(log.into_error(&error.to_string())),
    }
}

/// Links the contents of a data directory, but not its migration lock.
///
/// `bao` refuses data with a migration lock, and creates its own.
fn link_data_dir(data: &Path, to: &Path) -> Result<()> {
    let core = to.join("core");
    files::create_private_directory(&core)?;
    link_each(data, to, |name| {
        name == "core" || volume::is_foreign(name) || to.starts_with(data.join(name))
    })?;
    link_each(&data.join("core"), &core, |name| name == "_migration")
}

fn link_each(from: &Path, to: &Path, is_excluded: impl Fn(&str) -> bool) -> Result<()> {
    for entry in data_dir::list(from)? {
        let name = entry.file_name();
        if !name.to_str().is_some_and(&is_excluded) {
            let link = to.join(&name);
            symlink(entry.path(), &link).map_err(file_error("link", &link))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn linked_data_has_neither_migration_lock_nor_raft_files() {
        let work = tempfile::tempdir().unwrap();
        let (data, to) = (work.path().join("data"), work.path().join("source"));
        for file in [
            "core/_keyring",
            "core/_migration",
            "core/wal/_one",
            "logical/u/_x",
            "raft/raft.db",
            "vault.db",
            "_top",
        ] {
            let file = data.join(file);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, "x").unwrap();
        }
        link_data_dir(&data, &to).unwrap();
        for linked in ["core/_keyring", "core/wal/_one", "logical/u/_x", "_top"] {
            assert!(to.join(linked).exists(), "{linked}");
        }
        for excluded in ["core/_migration", "raft", "vault.db"] {
            assert!(!to.join(excluded).exists(), "{excluded}");
        }
        // The migration's own lock does not get into the data directory.
        fs::write(to.join("core/_lock"), "x").unwrap();
        assert!(!data.join("core/_lock").exists());
    }
}
