//! The process of a run, and how terminals reach it.

use std::fs::File;
use std::io::{self, IsTerminal};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

/// Name that a run's process has in `ps`. Its stdout is a socket to the terminal that started it.
const RUN_PROCESS: &str = "baoctl-run";
/// Socket in the run directory.
const SOCKET: &str = "attach.sock";
/// Longest path of a socket in bytes, on every system.
const MAX_PATH: usize = 100;

/// True if this process can ask at a terminal.
#[must_use]
pub fn can_ask() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

/// True in a process that [`start_run_process`] started.
#[must_use]
pub fn is_run_process() -> bool {
    std::env::args_os().next() == Some(RUN_PROCESS.into())
}

/// Starts this command line again, as the process of the run. Returns its events.
///
/// It has the terminal until [`leave_terminal`], to ask for keys and to print errors.
pub fn start_run_process() -> io::Result<(UnixStream, Child)> {
    let (here, there) = UnixStream::pair()?;
    let child = Command::new(std::env::current_exe()?)
        .arg0(RUN_PROCESS)
        .args(std::env::args_os().skip(1))
        .stdout(OwnedFd::from(there))
        .spawn()?;
    Ok((here, child))
}

/// Returns the socket to the terminal that started this process.
pub fn first_terminal() -> io::Result<UnixStream> {
    Ok(UnixStream::from(io::stdout().as_fd().try_clone_to_owned()?))
}

/// Starts a session without a terminal: a hang-up or Ctrl-C there no longer reaches this process.
///
/// From now on stdin, stdout and stderr lead nowhere.
pub fn leave_terminal() -> io::Result<()> {
    let null = File::options().read(true).write(true).open("/dev/null")?;
    rustix::stdio::dup2_stdin(&null)?;
    rustix::stdio::dup2_stdout(&null)?;
    rustix::stdio::dup2_stderr(&null)?;
    rustix::process::setsid()?;
    Ok(())
}

/// Opens the socket of a run. The caller holds the lock of the directory: an old socket is a leftover.
pub(super) fn listen(run_dir: &Path) -> io::Result<(PathBuf, UnixListener)> {
    let path = run_dir.join(SOCKET);
    let _ = std::fs::remove_file(&path);
    let listener = with_short_path(run_dir, |path| UnixListener::bind(path))?;
    std::fs::set_permissions(&path, PermissionsExt::from_mode(0o600))?;
    Ok((path, listener))
}

/// Connects to the run of a run directory.
pub fn connect(run_dir: &Path) -> io::Result<UnixStream> {
    with_short_path(run_dir, |path| UnixStream::connect(path))
}

/// Names the socket by a link to its directory where its path is too long for the system.
fn with_short_path<T>(run_dir: &Path, open: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
    let path = run_dir.join(SOCKET);
    if path.as_os_str().len() <= MAX_PATH {
        return open(&path);
    }
    // `$TMPDIR` of macOS is long itself.
    let directory = tempfile::tempdir_in("/tmp")?;
    let link = directory.path().join("run");
    std::os::unix::fs::symlink(std::path::absolute(run_dir)?, &link)?;
    open(&link.join(SOCKET))
}
