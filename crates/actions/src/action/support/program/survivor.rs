//! Lets a later process await a program that has outlived baoctl, and learn how it ended.
//!
//! A shell stands between baoctl and the program. It writes its id and the exit code into a record,
//! which is locked for as long as it lives. It also holds the output open, so that no SIGPIPE ends
//! the program halfway.

use std::fs::{self, File, TryLockError};
use std::io::{self, PipeReader, Read};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use rustix::fs::OFlags;
use rustix::process::{Pid, Signal, kill_process_group};

use super::{GRACE, MAX_KEPT, Role, TICK, output_path};
use crate::action::prelude::*;
use baoctl_core::files::open_private;

/// Its standard error is the record, and `$0` the role. It outlasts a SIGTERM for its group.
const SHELL: &str = r#"echo $$ >&2; trap : TERM
(exec "$@" </dev/null 2>&1); code=$?
echo "$0 $code" >&2; exit $code"#;
const SUCCEEDED: &str = "Run 0";

fn locate_record(ctx: &Context) -> PathBuf {
    output_path(ctx).with_extension("process")
}

/// Returns the command that runs a program in that shell. The arguments follow.
pub(super) fn wrap(
    ctx: &Context,
    program: &Path,
    role: Role,
    output: PipeReader,
) -> io::Result<Command> {
    // A new file: a process that has just forked may still share the lock of the last one.
    forget(ctx);
    let record = open_private(&locate_record(ctx)).map_err(io::Error::other)?;
    record.lock()?;
    let mut command = Command::new("/bin/sh");
    command
        .args(["-c", SHELL, &format!("{role:?}")])
        .arg(program);
    command.stdin(output).stderr(record);
    Ok(command)
}

/// Removes the record of a program that has ended.
pub(super) fn forget(ctx: &Context) {
    let _ = fs::remove_file(locate_record(ctx));
}

/// Awaits a program of the running action that an earlier process has started, and kills it at its limit.
///
/// Returns true if that was the action's open try, and it has succeeded.
pub async fn await_earlier(ctx: &Context, limit: Duration) -> Result<bool> {
    let (path, log) = (locate_record(ctx), output_path(ctx));
    let Ok(record) = File::open(&path) else {
        return Ok(false);
    };
    let read = || fs::read_to_string(&path).unwrap_or_default();
    if is_held(&record) {
        let id = read().lines().next().unwrap_or_default().to_owned();
        let program = format!("process {id}");
        ctx.note(
            Level::Info,
            format!("{program} of an earlier try still runs: waiting for its end"),
        );
        if !blocking(move || Result::Ok(await_end(&record, &id, &log, limit))).await? {
            let how =
                "of an earlier try has exceeded its timeout, and still runs: end it".to_owned();
            return Err(Error::Program { program, how });
        }
    }
    if ctx.earlier_intents() == 0 {
        // It must not count for the try that follows.
        forget(ctx);
    }
    Ok(read().lines().last() == Some(SUCCEEDED))
}

fn is_held(record: &File) -> bool {
    matches!(record.try_lock_shared(), Err(TryLockError::WouldBlock))
}

/// Keeps the output of the shell with this id until it ends. Returns false if it cannot be ended.
fn await_end(record: &File, id: &str, log: &Path, limit: Duration) -> bool {
    let identify = |it: fs::Metadata| (it.dev(), it.ino());
    let descriptor = |number: u8| format!("/proc/{id}/fd/{number}");
    // In another container, the id is that of another process.
    let is_shell =
        || fs::metadata(descriptor(2)).map(identify).ok() == record.metadata().map(identify).ok();
    let mut options = File::options();
    options
        .read(true)
        .custom_flags(OFlags::NONBLOCK.bits().cast_signed());
    let output = is_shell()
        .then(|| options.open(descriptor(0)).ok())
        .flatten();
    let started = record.metadata().and_then(|it| it.modified()).ok();
    let used = started.and_then(|it| it.elapsed().ok()).unwrap_or_default();
    // A program that waited for room in its output gets the time to finish.
    let deadline = Instant::now() + limit.saturating_sub(used).max(GRACE);
    let mut log = open_private(log).ok();
    let mut room = MAX_KEPT;
    loop {
        let has_ended = !is_held(record);
        let mut printed = Vec::new();
        if let Some(output) = &output {
            let _ = output.take(MAX_KEPT).read_to_end(&mut printed);
        }
        if let Some(log) = &mut log {
            room -= io::copy(&mut printed.as_slice().take(room), log).unwrap_or(room);
        }
        if has_ended || Instant::now() > deadline + GRACE {
            return has_ended;
        }
        if Instant::now() > deadline
            && is_shell()
            && let Some(group) = id.parse().ok().and_then(Pid::from_raw)
        {
            let _ = kill_process_group(group, Signal::KILL);
        }
        if printed.is_empty() {
            std::thread::sleep(TICK);
        }
    }
}
