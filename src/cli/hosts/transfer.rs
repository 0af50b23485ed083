//! `baoctl transfer`: moves keys and tokens between the operator's machine and a server's.

use std::io::{stdin, stdout};
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use super::cipher;
use super::ssh::Machine;
use crate::session::{Exit, OrExit, Result};
use crate::ui;
use baoctl_core::files;
use baoctl_core::model::RemoteCaller;

/// Move a file of keys between machines, so that `sudo` sees only ciphertext
#[derive(Debug, clap::Parser)]
pub(in crate::cli) enum Transfer {
    /// Copy a file that only root reads from a machine to a new private file
    Fetch {
        /// The machine, as `ssh` names it
        machine: String,
        /// The file there
        file: String,
        /// The new file on this machine
        out: PathBuf,
    },
    /// Decrypt the keys of the caller into an existing private file.
    #[command(hide = true)]
    Receive { file: PathBuf },
    /// Encrypt a file for the caller. A missing one is sent as empty.
    #[command(hide = true)]
    Send { file: PathBuf },
}

impl Transfer {
    pub(in crate::cli) fn run(&self) -> Result<Exit> {
        match self {
            Self::Fetch { machine, file, out } => fetch(machine, file, out)?,
            Self::Receive { file } => {
                std::fs::write(file, cipher::receive(stdin().lock(), stdout())?)?;
            }
            Self::Send { file } => {
                let text = Zeroizing::new(files::read_if_exists(file)?.unwrap_or_default());
                cipher::send(&text, stdin().lock(), stdout())?;
            }
        }
        Ok(Exit::Done)
    }
}

fn fetch(machine: &str, file: &str, out: &Path) -> Result<()> {
    let exists = out.symlink_metadata().is_ok();
    let why = exists.then(|| "it exists, and baoctl replaces no file".to_owned());
    if let Some(why) = why.or_else(|| files::explain_tracked(out)) {
        let next = "the same command with another file as its last word";
        return Exit::Usage.refuse(format!("{}: {why}", out.display()), next);
    }
    let text = Machine::new(machine, &RemoteCaller::default()).fetch_secret(file)?;
    if text.is_empty() {
        let next = "the same command with the file that the run has named";
        return Exit::Usage.refuse(format!("{machine} has nothing in {file}"), next);
    }
    files::write_keys(out, &text).or_exit(Exit::Failed, &[])?;
    ui::print_line(&format!("copied {file} of {machine} to {}", out.display()));
    Ok(())
}
