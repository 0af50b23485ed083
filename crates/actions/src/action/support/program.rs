//! Runs a program of the operator, and keeps its output in a file of the run.

mod survivor;
mod variables;

use std::fs::File;
use std::io::{self, BufRead, BufReader, PipeReader, Read, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{OFlags, fcntl_setfl};
use rustix::process::{Pid, Signal, kill_process_group};

pub use self::survivor::await_earlier;
use self::variables::list_variables;
use crate::action::prelude::*;
use baoctl_core::event::{Event, Observer};
use baoctl_core::files::{create_private_directory, open_private};
use baoctl_core::program::find_program;

/// The directory of the run that keeps the output of its programs.
pub const OUTPUT_DIRECTORY: &str = "commands";
/// Bytes that are kept of one program's output.
const MAX_KEPT: u64 = 1 << 20;
/// Lines that are shown of it. The process keeps each, for terminals that attach later.
const MAX_SHOWN: usize = 5000;
/// Longer lines are read in pieces.
const MAX_LINE: u64 = 4 << 10;
/// Lines that wait to be kept.
const MAX_WAITING: usize = 64;
const TICK: Duration = Duration::from_millis(20);
const POLL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 20_000_000,
};
/// Time between SIGTERM and SIGKILL for a program that exceeds its limit.
const GRACE: Duration = Duration::from_secs(5);
/// Time to read what a program printed before its end.
///
/// A program left in the background may print for ever.
const LAST_OUTPUT: Duration = Duration::from_secs(5);

/// The use that a `command` makes of a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Run,
    /// It changes nothing, and its output is not shown.
    Check,
    Undo,
}

/// A program of the operator.
#[derive(Clone, Copy)]
pub struct Program<'a> {
    /// Its name and its arguments.
    pub words: &'a [String],
    pub role: Role,
    pub limit: Duration,
    /// Variables beside those of every program.
    pub variables: &'a [(&'a str, String)],
}

/// A program that ended by itself.
pub struct Ended {
    /// Its exit status.
    pub status: ExitStatus,
    /// Bytes that it printed.
    pub bytes: u64,
    /// Why some of the output is not kept.
    pub lost: Option<String>,
}

/// Quotes a command as a person would type it.
pub fn quote_command(words: &[String]) -> String {
    let quoted = shlex::try_join(words.iter().map(String::as_str));
    quoted.unwrap_or_else(|_| words.join(" "))
}

/// Returns the file that keeps the output of the running action's programs.
pub fn output_path(ctx: &Context) -> PathBuf {
    let name = format!("{}-{}.log", ctx.step, ctx.action_index);
    ctx.file(OUTPUT_DIRECTORY).join(name)
}

impl Program<'_> {
    /// Runs it to its end, or kills it at its limit.
    ///
    /// Everything that it started is killed with it, also when this future is dropped.
    pub async fn run(&self, ctx: &Context) -> Result<Ended> {
        let (words, limit, acts) = (self.words, self.limit, self.role != Role::Check);
        let failed = |how: String| Error::Program {
            program: quote_command(words),
            how,
        };
        let (name, arguments) = words
            .split_first()
            .ok_or_else(|| failed("names no program".to_owned()))?;
        let program = find_program(&ctx.directory, name)
            .ok_or_else(|| failed("did not run: it is missing, or not executable".to_owned()))?;
        let path = output_path(ctx);
        let file = create_private_directory(&ctx.file(OUTPUT_DIRECTORY))
            .and_then(|()| open_private(&path))
            .map_err(|error| failed(format!("did not run: cannot keep its output: {error}")))?;
        let variables = Box::pin(list_variables(ctx)).await;
        let (child, output) = self
            .spawn(ctx, &program, arguments, variables)
            .map_err(|error| failed(format!("did not start: {error}")))?;
        let mut log = OutputLog {
            file,
            bytes: 0,
            room: MAX_KEPT,
            lost: None,
        };
        let viewer = acts.then(|| (ctx.observer.clone(), ctx.step.clone()));
        // A process that outlives this one can be found by this line.
        let (now, id) = (jiff::Timestamp::now(), child.id());
        log.write(format!("== {now:.3}, process {id}: {}\n", quote_command(words)).as_bytes());
        let child = Arc::new(Mutex::new(child));
        let _killed_when_dropped = KillOnDrop(child.clone());
        let ended = blocking(move || Result::Ok(await_end(&child, output, viewer, limit, log)));
        let ended = ended
            .await?
            .map_err(|error| failed(format!("started, but its result is unknown: {error}")))?;
        ended.ok_or_else(|| {
            // It may have answered the signal with exit code 0.
            if acts {
                survivor::forget(ctx);
            }
            let (seconds, path) = (limit.as_secs(), path.display());
            let how = format!(
                "exceeded its timeout of {seconds}s, so baoctl killed it; its output is in {path}"
            );
            failed(how)
        })
    }

    fn spawn(
        &self,
        ctx: &Context,
        program: &Path,
        arguments: &[String],
        variables: Vec<(&str, Option<String>)>,
    ) -> io::Result<(Child, PipeReader)> {
        let (output, writer) = io::pipe()?;
        let mut command = if self.role == Role::Check {
            let mut plain = Command::new(program);
            plain.stdin(Stdio::null()).stderr(writer.try_clone()?);
            plain
        } else {
            survivor::wrap(ctx, program, self.role, output.try_clone()?)?
        };
        for (name, value) in variables {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        let child = command
            .args(arguments)
            .envs(self.variables.iter().cloned())
            .current_dir(&ctx.directory)
            .stdout(writer)
            // The engine handles a Ctrl-C at the terminal.
            .process_group(0)
            .spawn()?;
        Ok((child, output))
    }
}

/// Waits until the program has ended; returns `None` if it was killed at its limit.
fn await_end(
    child: &Mutex<Child>,
    output: PipeReader,
    viewer: Option<Viewer>,
    limit: Duration,
    mut log: OutputLog,
) -> io::Result<Option<Ended>> {
    let (sender, lines) = mpsc::sync_channel(MAX_WAITING);
    let reader = sender.clone();
    let has_ended = Arc::new(AtomicBool::new(false));
    let is_last = has_ended.clone();
    fcntl_setfl(&output, OFlags::NONBLOCK)?;
    std::thread::Builder::new()
        .name("output".to_owned())
        .spawn(move || read_lines(output, &is_last, &reader, viewer.as_ref()))?;
    let group = Pid::from_child(&lock(child));
    let started = Instant::now();
    let mut is_terminated = false;
    let status = loop {
        log.add_lines(&lines, TICK);
        // Locked until the signal is sent: the id of a program that has ended may be another's.
        let mut child = lock(child);
        if let Some(status) = child.try_wait()? {
            break status;
        }
        let signal = match started.elapsed().checked_sub(limit) {
            Some(over) if over >= GRACE => Signal::KILL,
            Some(_) if !is_terminated => Signal::TERM,
            _ => continue,
        };
        is_terminated = true;
        let _ = kill_process_group(group, signal);
    };
    if is_terminated {
        // What it started may ignore the first signal.
        let _ = kill_process_group(group, Signal::KILL);
    }
    has_ended.store(true, Ordering::Release);
    drop(sender);
    log.add_lines(&lines, LAST_OUTPUT);
    let synced = log.file.sync_data();
    log.note_loss(synced);
    Ok((!is_terminated).then_some(Ended {
        status,
        bytes: log.bytes,
        lost: log.lost,
    }))
}

/// Sends and shows each line that the program prints until it has ended.
///
/// It has a thread of its own: a stopped terminal must not keep a program alive after its limit.
/// What the program left in the background may hold the output open for ever.
fn read_lines(
    output: PipeReader,
    has_ended: &AtomicBool,
    lines: &SyncSender<Vec<u8>>,
    mut viewer: Option<&Viewer>,
) {
    let mut output = BufReader::new(output);
    let (mut line, mut shown, mut bytes) = (Vec::new(), 0, 0);
    loop {
        // Asked before the read, which then finds all that the program printed.
        let is_last = has_ended.load(Ordering::Acquire);
        let room = MAX_LINE - line.len() as u64;
        let read = (&mut output).take(room).read_until(b'\n', &mut line);
        if !is_last && read.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock) {
            let readable = PollFd::new(output.get_ref(), PollFlags::IN);
            let _ = poll(&mut [readable], Some(&POLL));
            continue;
        }
        let text = String::from_utf8_lossy(&line).trim_end().to_owned();
        if line.is_empty() || lines.send(std::mem::take(&mut line)).is_err() {
            return;
        }
        if let Some((observer, step)) = viewer {
            (shown, bytes) = (shown + 1, bytes + text.len() as u64);
            let (step, mut line) = (step.clone(), text);
            if shown > MAX_SHOWN || bytes > MAX_KEPT {
                "[baoctl does not show the rest of this output]".clone_into(&mut line);
                viewer = None;
            }
            observer.observe(&Event::Output { step, line });
        }
    }
}

fn lock(child: &Mutex<Child>) -> MutexGuard<'_, Child> {
    child.lock().unwrap_or_else(PoisonError::into_inner)
}

/// An observer that shows the output of a step.
type Viewer = (Arc<dyn Observer>, String);

/// The output of a program, kept in a file up to a limit.
struct OutputLog {
    file: File,
    bytes: u64,
    room: u64,
    lost: Option<String>,
}

impl OutputLog {
    /// Adds the lines that arrive within this time.
    fn add_lines(&mut self, lines: &Receiver<Vec<u8>>, time: Duration) {
        let started = Instant::now();
        while let Some(left) = time.checked_sub(started.elapsed())
            && let Ok(line) = lines.recv_timeout(left)
        {
            let length = line.len() as u64;
            self.bytes += length;
            if length <= self.room {
                self.room -= length;
                self.write(&line);
            } else {
                self.room = 0;
                let limit = MAX_KEPT >> 10;
                self.lost.get_or_insert_with(|| format!("over {limit} KiB"));
            }
        }
    }

    fn write(&mut self, bytes: &[u8]) {
        let written = self.file.write_all(bytes);
        self.note_loss(written);
    }

    /// The work of a program counts, even if its output cannot be kept.
    fn note_loss(&mut self, result: io::Result<()>) {
        if let Err(error) = result {
            self.lost.get_or_insert_with(|| error.to_string());
        }
    }
}

/// Kills a program that still runs, with all that it started.
struct KillOnDrop(Arc<Mutex<Child>>);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        let mut child = lock(&self.0);
        if let Ok(None) = child.try_wait() {
            let _ = kill_process_group(Pid::from_child(&child), Signal::KILL);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A terminal that shows nothing until its sender is dropped.
    struct StoppedTerminal(Mutex<Receiver<()>>);

    impl Observer for StoppedTerminal {
        fn observe(&self, _: &Event) {
            let _ = self.0.lock().unwrap().recv();
        }
    }

    #[test]
    fn stopped_terminal_does_not_delay_timeout() {
        let (output, writer) = io::pipe().unwrap();
        let child = Command::new("sh")
            .args(["-c", "echo started; exec sleep 60"])
            .stdout(writer)
            .process_group(0)
            .spawn()
            .unwrap();
        let (_stopped, terminal) = mpsc::channel();
        let terminal = Arc::new(StoppedTerminal(Mutex::new(terminal)));
        let log = OutputLog {
            file: tempfile::tempfile().unwrap(),
            bytes: 0,
            room: MAX_KEPT,
            lost: None,
        };
        let viewer: Viewer = (terminal, "step".to_owned());
        let limit = Duration::from_millis(100);
        let ended = await_end(&Mutex::new(child), output, Some(viewer), limit, log);
        assert!(ended.unwrap().is_none());
    }
}
