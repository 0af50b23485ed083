//! The server's process: its arguments, directory, user and variables.
//!
//! The process that runs says them best. While none runs, its last record does, or else the command
//! of the unit or container.

use std::collections::BTreeSet;
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use sysinfo::{Pid, ProcessRefreshKind, ProcessesToUpdate, System};

use super::program::output;
use super::text_files::{read_short_file, split_commands};
use baoctl_core::files;
use baoctl_platform::Result;
use baoctl_platform::settings::name_of;

/// The record of the process, in the work directory.
const RECORD: &str = "process.json";
/// Programs that only run another one and wait for it.
const WRAPPERS: [&str; 12] = [
    "ash",
    "bash",
    "busybox",
    "dash",
    "dumb-init",
    "flock",
    "runuser",
    "sh",
    "su",
    "sudo",
    "tini",
    "zsh",
];
/// The most processes between a service's main process and the server.
const MAX_WRAPPERS: usize = 8;

/// A `bao server`, as it runs or would run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ServerProcess {
    /// Its program, as the server's own file system names it.
    pub program: String,
    /// Its arguments from `server` on, without those of the development mode.
    pub arguments: Vec<String>,
    /// Its working directory.
    pub directory: PathBuf,
    /// Its user and group, if it was seen.
    pub owner: Option<(u32, u32)>,
    /// The names of its environment variables. Values may be secrets.
    pub variables: Vec<String>,
    /// True if it is a child of the service's main process, and not that process.
    pub is_child: bool,
}

/// All that a unit or container gives its server.
#[derive(Debug, Clone)]
pub(super) struct ServerSetup {
    /// The server's process.
    pub process: ServerProcess,
    /// Configuration that is in no file, in JSON.
    pub inline_config: Option<String>,
    /// Names of the server's own environment variables.
    pub variables: Vec<String>,
    /// The name by which other machines or containers reach the server.
    pub host: String,
}

/// The names of what stops together with the server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Companions {
    /// Units that would start the server's container again.
    pub supervisors: BTreeSet<String>,
    /// Units that depend on the server's unit, or on a supervisor.
    pub units: BTreeSet<String>,
    /// Containers in the network namespace of the server's, which ends with it.
    pub containers: BTreeSet<String>,
}

/// A process with the digest of the command that started it.
#[derive(PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    command: String,
    process: ServerProcess,
}

/// A server that runs on this machine.
pub(super) struct RunningServer {
    /// Its process id, and those of its parents.
    line: Vec<u32>,
}

impl RunningServer {
    /// Finds every `bao server` of this machine, also in containers.
    pub fn find_all() -> Vec<Self> {
        let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        let ids = entries.filter_map(|it| it.file_name().to_str()?.parse().ok());
        let is_server = |id: &u32| is_server_call(&read_words(*id, "cmdline"));
        let with_parents = |id: u32| {
            let line = std::iter::successors(Some(id), |it| {
                read_status(*it, "PPid:").filter(|it| *it > 1)
            });
            let line = line.take(MAX_WRAPPERS + 1).collect();
            Self { line }
        };
        ids.filter(is_server).map(with_parents).collect()
    }

    /// True if it is this process, or was started by it through shells and the like alone.
    ///
    /// A server that was started from a session of `sshd` does not make that unit a server.
    pub fn is_wrapped_by(&self, main: u32) -> bool {
        let is_wrapper = |id: &u32| {
            let program = read_link(*id, "exe").unwrap_or_default();
            WRAPPERS.iter().any(|it| program.ends_with(it))
        };
        let end = self.line.iter().position(|it| *it == main);
        end.is_some_and(|end| self.line[1..=end].iter().all(is_wrapper))
    }

    /// Returns the id of the server below a process.
    pub fn find_id(main: u32) -> Option<u32> {
        let mut all = Self::find_all().into_iter();
        all.find(|it| it.line.contains(&main))?
            .line
            .first()
            .copied()
    }

    /// Returns the second in which the server below a process has started.
    pub fn find_start(main: u32) -> Option<SystemTime> {
        let id = Pid::from_u32(Self::find_id(main)?);
        let mut system = System::new().ok()?;
        let (only, kind) = (
            ProcessesToUpdate::Some(&[id]),
            ProcessRefreshKind::nothing(),
        );
        system.refresh_processes_specifics(only, true, kind);
        Some(SystemTime::UNIX_EPOCH + Duration::from_secs(system.process(id)?.start_time()))
    }

    /// Returns the supplementary groups and the root directory of the server below a process.
    pub fn find_view(main: u32) -> Option<[String; 2]> {
        let id = Self::find_id(main)?;
        let groups = read_status_line(id, "Groups:")?;
        // Root of a machine that is a container itself may not look into the process.
        let root = Some(format!("/proc/{id}/root")).filter(|it| Path::new(it).is_dir());
        Some([groups.trim().replace(' ', ","), root.unwrap_or("/".into())])
    }

    /// Reads it, if it is this process or one below it.
    pub fn read_below(&self, main: u32) -> Option<ServerProcess> {
        let id = *self.line.first().filter(|_| self.line.contains(&main))?;
        // A package upgrade replaces the file of a program that runs.
        let program = read_link(id, "exe")?.display().to_string();
        let program = program.trim_end_matches(" (deleted)").to_owned();
        let mut words = read_words(id, "cmdline").into_iter();
        // A link may lead to another version at the next start.
        let called = words.next().filter(|it| it.starts_with('/'));
        let variables = read_words(id, "environ").into_iter();
        let variables = variables.filter_map(|it| Some(it.split_once('=')?.0.to_owned()));
        Some(ServerProcess {
            program: called.unwrap_or(program),
            arguments: words.filter(|it| !it.starts_with("-dev-")).collect(),
            directory: read_link(id, "cwd")?,
            owner: read_owner(id),
            variables: variables.collect(),
            is_child: id != main,
        })
    }
}

fn read_words(id: u32, file: &str) -> Vec<String> {
    let bytes = read_own(id, file, "cat", |it| std::fs::read(it)).unwrap_or_default();
    let bytes = zeroize::Zeroizing::new(bytes);
    let text = String::from_utf8_lossy(&bytes);
    text.split_terminator('\0').map(str::to_owned).collect()
}

fn read_link(id: u32, link: &str) -> Option<PathBuf> {
    let read = |it: &str| Ok(std::fs::read_link(it)?.into_os_string().into_vec());
    let path = read_own(id, link, "readlink", read)?;
    Some(String::from_utf8_lossy(&path).trim_end_matches('\n').into())
}

/// Reads a file of a process, or lets `program` read it as the process' user.
///
/// Root of a machine that is a container itself may not look into the processes of other users.
fn read_own(
    id: u32,
    file: &str,
    program: &str,
    read: fn(&str) -> io::Result<Vec<u8>>,
) -> Option<Vec<u8>> {
    let path = format!("/proc/{id}/{file}");
    match read(&path) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            let (user, group) = read_owner(id)?;
            let mut command = Command::new(program);
            let read = output(command.arg(&path).env_clear().uid(user).gid(group)).ok()?;
            read.status.success().then_some(read.stdout)
        }
        read => read.ok(),
    }
}

/// Reads a line of a process' status, without its name.
fn read_status_line(id: u32, name: &str) -> Option<String> {
    let status = std::fs::read_to_string(format!("/proc/{id}/status")).ok()?;
    Some(status.lines().find_map(|it| it.strip_prefix(name))?.into())
}

/// Reads the first number of such a line.
fn read_status(id: u32, name: &str) -> Option<u32> {
    let line = read_status_line(id, name)?;
    line.split_whitespace().next()?.parse().ok()
}

fn read_owner(id: u32) -> Option<(u32, u32)> {
    read_status(id, "Uid:").zip(read_status(id, "Gid:"))
}

impl ServerProcess {
    /// Returns the process below `main` and records it, or else the record of the same command.
    ///
    /// `main` is 0 while the service is stopped, as in the outage.
    pub fn observe(main: u32, command: &str, work_dir: &Path) -> Result<Option<Self>> {
        let (file, command) = (work_dir.join(RECORD), name_of(command));
        let recorded = files::read_if_exists(&file)?;
        let recorded = recorded.and_then(|it| serde_json::from_slice::<Record>(&it).ok());
        let running = RunningServer::find_all();
        let Some(process) = running.iter().find_map(|it| it.read_below(main)) else {
            return Ok(recorded
                .filter(|it| it.command == command)
                .map(|it| it.process));
        };
        let record = Record { command, process };
        if recorded.as_ref() != Some(&record) {
            // A rollback must work on a full disk.
            let text = serde_json::to_vec(&record).unwrap_or_default();
            let _ = files::create_private_directory(work_dir)
                .and_then(|()| files::write_private(&file, &text));
        }
        Ok(Some(record.process))
    }

    /// Finds the call of `bao server` in a command, its shell code, or a script that it names.
    ///
    /// `locate` returns the path on this machine of a file that the command names.
    pub fn from_command(
        command: &[String],
        directory: PathBuf,
        locate: impl Fn(&Path) -> Option<PathBuf>,
    ) -> Option<Self> {
        let scripts = command.iter().take(2).filter(|it| !is_bao(it));
        let scripts = scripts.filter_map(|it| locate(&directory.join(it)));
        let mut texts = vec![command.join(" ")];
        texts.extend(scripts.map(|it| read_short_file(&it)));
        let call = is_server_call(command).then(|| command.to_vec());
        let call = call.or_else(|| texts.iter().find_map(|it| find_call(it)));
        let mut words = call?.into_iter();
        Some(Self {
            program: words.next()?,
            arguments: words.collect(),
            directory,
            ..Self::default()
        })
    }

    /// Returns the paths of `-config`.
    pub fn config(&self) -> Vec<PathBuf> {
        let (mut found, mut arguments) = (Vec::new(), self.arguments.iter());
        while let Some(argument) = arguments.next() {
            match argument.trim_start_matches('-').split_once('=') {
                Some(("config", path)) if argument.starts_with('-') => found.push(path),
                None if ["-config", "--config"].contains(&argument.as_str()) => {
                    found.extend(arguments.next().map(String::as_str));
                }
                _ => {}
            }
        }
        found.iter().map(|it| self.resolve(it.as_ref())).collect()
    }

    /// Returns the absolute path of a file that the server names.
    pub fn resolve(&self, path: &Path) -> PathBuf {
        self.directory.join(path).components().collect()
    }
}

/// Returns the words of the last call of `bao server` in shell code. Those in a container are none.
fn find_call(code: &str) -> Option<Vec<String>> {
    split_commands(code).iter().rev().find_map(|command| {
        let words = command
            .split_whitespace()
            .map(|it| it.replace(['"', '\''], ""));
        let words: Vec<String> = words.take_while(|it| !it.contains('>')).collect();
        let at = words.windows(2).position(is_server_call)?;
        let others = ["podman", "docker", "echo", "pgrep", "pkill"];
        let is_other = |it: &String| others.iter().any(|name| it.ends_with(name));
        (!words[..at].iter().any(is_other)).then(|| words[at..].to_vec())
    })
}

/// True for words that begin with `bao server`.
fn is_server_call(words: &[String]) -> bool {
    matches!(words, [program, verb, ..] if is_bao(program) && verb == "server")
}

/// True for the program of OpenBao.
pub(super) fn is_bao(program: &str) -> bool {
    let name = Path::new(program).file_name();
    name.is_some_and(|name| name == "bao" || name == "openbao")
}

/// Returns a variable of a running process.
pub(super) fn read_variable(id: u32, name: &str) -> Option<secrecy::SecretString> {
    let all = zeroize::Zeroizing::new(read_words(id, "environ"));
    all.iter()
        .find_map(|it| Some(it.strip_prefix(name)?.strip_prefix('=')?.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config_of(command: &[&str]) -> Option<Vec<PathBuf>> {
        let command: Vec<String> = command.iter().map(|it| (*it).to_owned()).collect();
        let found = ServerProcess::from_command(&command, "/opt".into(), |it| Some(it.to_owned()));
        found.map(|it| it.config())
    }

    #[test]
    fn config_is_found_in_each_form_of_the_flag() {
        let command = "bao server -config=/a -log-level=info --config /b -config ./c";
        let expected = ["/a", "/b", "/opt/c"].map(PathBuf::from);
        assert_eq!(
            config_of(&command.split(' ').collect::<Vec<_>>()).unwrap(),
            expected
        );
    }

    #[test]
    fn stopped_server_is_found_in_shell_code_and_in_a_script() {
        let code = "umask 077 && exec /usr/bin/bao server -config='/a' >>/log 2>&1";
        assert_eq!(config_of(&["sh", "-c", code]).unwrap(), [Path::new("/a")]);
        let script = tempfile::NamedTempFile::new().unwrap();
        let text = "#!/bin/sh\n# bao server -config=/old\nexec bao server \\\n  -config /b\n";
        std::fs::write(&script, text).unwrap();
        let script = script.path().to_str().unwrap();
        assert_eq!(config_of(&[script]).unwrap(), [Path::new("/b")]);
        for other in [
            "bao agent -config=/a",
            "/usr/bin/podman run openbao/openbao server",
        ] {
            assert_eq!(config_of(&other.split(' ').collect::<Vec<_>>()), None);
        }
    }
}
