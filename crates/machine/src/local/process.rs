//! The process of a server, which outlives `baoctl` and is found again by a later one.

use std::ffi::OsString;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use rustix::io::Errno;
use rustix::process::Signal;
use serde::{Deserialize, Serialize};
use sysinfo::{Pid, ProcessRefreshKind, ProcessesToUpdate, System, UpdateKind};
use tokio::process::Command;
use tokio::time::{Instant, sleep};

use super::layout::NodeFiles;
use super::{json, protection};
use baoctl_core::files::{self, file_error};
use baoctl_platform::{Result, bail};

/// Time for a server to shut down.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// The same before a restart, like the grace period of a pod.
///
/// A leader that has stepped down sleeps for 10 s, and does not end sooner (`manualStepDownSleepPeriod`).
const RESTART_GRACE: Duration = Duration::from_millis(500);
/// Time for the kernel to remove a killed server.
const KILL_TIMEOUT: Duration = Duration::from_secs(20);

/// A running server. The start distinguishes it from a later process with the same number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Running {
    pub pid: u32,
    /// On Linux in ticks since the boot, because the time of day can be set; elsewhere in seconds
    /// since 1970.
    pub start_time: u64,
    /// The id of that boot, on Linux.
    #[serde(default)]
    boot: uuid::Uuid,
}

/// The contents of `process.json`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "kebab-case")]
enum Record {
    /// Written before the start: the process may exist.
    Starting,
    /// Written after the start.
    Running(Running),
}

/// Starts `bao server`. The configuration is written, and no server of this node runs.
pub(super) fn spawn(program: &Path, node: &NodeFiles) -> Result<()> {
    let inherit = |name| Some((name, std::env::var_os(name)?));
    let mut command = Command::new(program);
    command
        .arg("server")
        .current_dir(node.directory())
        .env_clear()
        .envs(["PATH", "HOME"].into_iter().filter_map(inherit));
    spawn_command(command, node)
}

/// Starts a `bao server` with the node's configuration as its last argument.
pub(crate) fn spawn_command(mut command: Command, node: &NodeFiles) -> Result<()> {
    let log = files::open_private(&node.log())?;
    let errors = log.try_clone().map_err(file_error("open", &node.log()))?;
    json::write(&node.process(), &Record::Starting)?;
    command
        .arg(name_config(node))
        .stdin(Stdio::null())
        .stdout(log)
        .stderr(errors)
        // Ctrl-C in the terminal reaches the whole process group, but must not reach the servers.
        .process_group(0);
    let mut child = protection::spawn(&mut command, node)?;
    let pid = child.id().unwrap_or_default();
    let running = read_processes(ProcessesToUpdate::Some(&[Pid::from_u32(pid)]))
        .and_then(|system| identify(system.process(Pid::from_u32(pid))?))
        .unwrap_or(Running {
            pid,
            ..Running::default()
        });
    // Without this a server that ends would stay as a zombie.
    tokio::spawn(async move { child.wait().await });
    json::write(&node.process(), &Record::Running(running))
}

/// Finds the running server of a node.
pub(super) fn find(node: &NodeFiles) -> Result<Option<Running>> {
    match json::read::<Record>(&node.process())? {
        None => Ok(None),
        Some(Record::Running(running)) => Ok(is_running(running, node).then_some(running)),
        Some(Record::Starting) => {
            let found = find_unrecorded(node);
            if let Some(running) = found {
                json::write(&node.process(), &Record::Running(running))?;
            }
            Ok(found)
        }
    }
}

/// Shuts the node's server down, kills it if that takes too long, and waits until it is gone.
pub(crate) async fn stop(node: &NodeFiles) -> Result<()> {
    stop_within(node, SHUTDOWN_TIMEOUT).await
}

/// Does that for a server that starts again at once.
pub(super) async fn stop_for_restart(node: &NodeFiles) -> Result<()> {
    stop_within(node, RESTART_GRACE).await
}

async fn stop_within(node: &NodeFiles, grace: Duration) -> Result<()> {
    end(node, &[(Signal::TERM, grace), (Signal::KILL, KILL_TIMEOUT)]).await
}

/// Kills the node's server and waits until it is gone.
pub(super) async fn kill(node: &NodeFiles) -> Result<()> {
    end(node, &[(Signal::KILL, KILL_TIMEOUT)]).await
}

/// Sends one signal after the other until the server is gone.
async fn end(node: &NodeFiles, signals: &[(Signal, Duration)]) -> Result<()> {
    let mut found = find(node)?;
    for (signal, timeout) in signals {
        let Some(running) = found else { break };
        if let Err(error) = send_signal(running, *signal, node)
            && error != Errno::SRCH
        {
            let failed = file_error("signal the server in", node.directory());
            return Err(failed(error.into()).into());
        }
        let deadline = Instant::now() + *timeout;
        while found.is_some() && Instant::now() < deadline {
            sleep(Duration::from_millis(20)).await;
            found = find(node)?;
        }
    }
    if let Some(Running { pid, .. }) = found {
        let directory = node.directory().display();
        bail!("the server in {directory} (process {pid}) still runs after it was killed");
    }
    Ok(files::remove_file(&node.process())?)
}

/// Sends a signal to the server and to no other process.
#[cfg(target_os = "linux")]
fn send_signal(running: Running, signal: Signal, node: &NodeFiles) -> rustix::io::Result<()> {
    // The handle is opened before the check. So the process that was checked gets the signal, even
    // if it ends in between and another one gets its number.
    let handle = open_process(running.pid)?;
    if is_running(running, node) {
        rustix::process::pidfd_send_signal(&handle, signal)?;
    }
    Ok(())
}

/// Sends a signal to the server, right after a check that it still runs.
#[cfg(not(target_os = "linux"))]
fn send_signal(running: Running, signal: Signal, node: &NodeFiles) -> rustix::io::Result<()> {
    if is_running(running, node) {
        rustix::process::kill_process(process_id(running.pid)?, signal)?;
    }
    Ok(())
}

#[cfg(target_os = "linux")]
fn open_process(pid: u32) -> rustix::io::Result<std::os::fd::OwnedFd> {
    rustix::process::pidfd_open(process_id(pid)?, rustix::process::PidfdFlags::empty())
}

fn process_id(pid: u32) -> rustix::io::Result<rustix::process::Pid> {
    let pid = i32::try_from(pid).ok();
    pid.and_then(rustix::process::Pid::from_raw)
        .ok_or(Errno::SRCH)
}

fn name_config(node: &NodeFiles) -> OsString {
    let mut config = OsString::from("-config=");
    config.push(node.config());
    config
}

fn read_processes(processes: ProcessesToUpdate<'_>) -> Option<System> {
    let kind = ProcessRefreshKind::nothing()
        .with_cmd(UpdateKind::Always)
        .without_tasks();
    let mut system = System::new().ok()?;
    system.refresh_processes_specifics(processes, true, kind);
    Some(system)
}

/// Returns number and start of a process; `None` if it has ended with all its threads.
#[cfg(target_os = "linux")]
fn identify(process: &sysinfo::Process) -> Option<Running> {
    use rustix::event::{PollFd, PollFlags, Timespec, poll};
    let pid = process.pid().as_u32();
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // Field 22 is the 20th after the name, which may contain blanks and parentheses.
    let ticks = stat.rsplit_once(')')?.1.split_whitespace().nth(19)?;
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    // The state in `stat` is no evidence: the first thread may be a zombie while others still hold
    // the ports and the lock of the data.
    let has_ended = match open_process(pid) {
        Ok(handle) => {
            let mut handles = [PollFd::new(&handle, PollFlags::IN)];
            poll(&mut handles, Some(&Timespec::default())).is_ok_and(|ready| ready > 0)
        }
        Err(error) => error == Errno::SRCH,
    };
    (!has_ended).then_some(Running {
        pid,
        start_time: ticks.parse().ok()?,
        boot: boot.trim().parse().ok()?,
    })
}

/// Returns number and start of a process; `None` if it has ended.
#[cfg(not(target_os = "linux"))]
fn identify(process: &sysinfo::Process) -> Option<Running> {
    use sysinfo::ProcessStatus::{Dead, Zombie};
    (!matches!(process.status(), Zombie | Dead)).then(|| Running {
        pid: process.pid().as_u32(),
        start_time: process.start_time(),
        ..Running::default()
    })
}

/// True if the process is still the recorded server: by number, start and command line.
fn is_running(running: Running, node: &NodeFiles) -> bool {
    let pid = Pid::from_u32(running.pid);
    let has_command_line = || {
        let system = read_processes(ProcessesToUpdate::Some(&[pid]))?;
        let is_same = |it: &&sysinfo::Process| identify(it) == Some(running);
        let process = system.process(pid).filter(is_same)?;
        // While a process ends it has no command line, but still its ports.
        Some(process.cmd().is_empty() || is_server_of(process, node))
    };
    // During its `exec`, a process may show the command line of its parent, or parts of two.
    has_command_line().is_some_and(|is_server| {
        is_server || {
            std::thread::sleep(Duration::from_millis(100));
            has_command_line() == Some(true)
        }
    })
}

fn is_server_of(process: &sysinfo::Process, node: &NodeFiles) -> bool {
    // A script that starts the server has its interpreter in front.
    let words = process.cmd();
    words.contains(&"server".into()) && words.last() == Some(&name_config(node))
}

/// Finds a server whose start was not recorded, because `baoctl` was killed.
fn find_unrecorded(node: &NodeFiles) -> Option<Running> {
    read_processes(ProcessesToUpdate::All)?
        .processes()
        .values()
        .filter(|process| is_server_of(process, node))
        .find_map(identify)
}
