//! `baoctl install`.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::session::{CommandError, Exit, Result};

/// Copy this program into a directory
///
/// It is for the image of baoctl, which has no shell and no `cp`: a container of OpenBao then runs the copy. See
/// `baoctl docs containers`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The directory, which gets the file `baoctl`
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

pub(super) fn run(args: &Args) -> Result<Exit> {
    let to = args.directory.join("baoctl");
    copy_program(&to).map_err(|error| {
        let why = format!("cannot write {}: {error}", to.display());
        CommandError::new(Exit::Failed, why)
            .hint("the same command with a directory that this user may write")
    })?;
    Ok(Exit::Done)
}

/// The copy appears whole, and each user may run it.
fn copy_program(to: &Path) -> io::Result<()> {
    let part = to.with_added_extension("part");
    fs::copy(std::env::current_exe()?, &part)?;
    fs::set_permissions(&part, Permissions::from_mode(0o755))?;
    File::open(&part)?.sync_all()?;
    fs::rename(part, to)
}
