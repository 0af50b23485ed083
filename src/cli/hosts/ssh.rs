//! Runs `baoctl` on other machines, with the `ssh` of this one.
//!
//! The machines do the work and keep the journals. So this one may go at any time.

use std::fs::File;
use std::io::{self, BufReader, Write};
use std::process::{ChildStdin, ChildStdout, Command, Output, Stdio};

use secrecy::SecretString;
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::cipher;
use super::connection::Connection;
use crate::VERSION;
use crate::attach::can_ask;
use crate::session::{CommandError, Exit, OrExit, Result};
use baoctl_checks::context::Keys;
use baoctl_core::model::{CALLER, RemoteCaller, quote};

/// The output of a script on a machine.
type Answer = BufReader<ChildStdout>;

/// The exit code of `ssh` itself.
const NOT_CONNECTED: i32 = 255;
/// Decrypts the keys into a file in the machine's memory. It stays until `baoctl` opens it in the next moment, or for a
/// minute if this process dies.
const KEEP_KEYS: &str = "file=$(mktemp /run/baoctl-keys-XXXXXX) || exit; baoctl transfer receive $file; code=$?; \
                         (sleep 60; rm -f $file) </dev/null >/dev/null 2>&1 & echo $file; exit $code";

/// Prints the system, then the version and the checksum of `baoctl` if there is one.
const DESCRIBE: &str =
    "uname -sm; own=$(command -v baoctl) && baoctl --version && sha256sum <\"$own\"; true";
/// Installs the program of the standard input and prints its version, if it starts.
const INSTALL: &str = "cd /usr/local/bin && cat >.baoctl-new && chmod 755 .baoctl-new && \
                       if ./.baoctl-new --version; then mv .baoctl-new baoctl; else rm .baoctl-new; fi";

/// The copy of the operator's snapshot on the first machine, until its restore has ended.
pub(super) const SENT_SNAPSHOT: &str = "/var/lib/baoctl/snapshot-to-restore";

/// This program, as each machine gets it.
pub(super) struct OwnProgram {
    bytes: Vec<u8>,
    sha256: String,
}

impl OwnProgram {
    pub fn read() -> Result<Self> {
        let bytes = std::env::current_exe().and_then(std::fs::read)?;
        let sha256 = hex::encode(Sha256::digest(&bytes));
        Ok(Self { bytes, sha256 })
    }
}

/// A machine, and the operator's command for the lines that it prints.
pub(super) struct Machine {
    caller: RemoteCaller,
    connection: Connection,
}

impl Machine {
    pub fn new(name: &str, caller: &RemoteCaller) -> Self {
        Self {
            caller: RemoteCaller {
                machine: name.to_owned(),
                ..caller.clone()
            },
            connection: Connection::prepare(name),
        }
    }

    /// Gives the runs that later calls start this id of their operation.
    pub fn set_operation(&mut self, id: Option<String>) {
        self.caller.operation = id;
    }

    /// Returns the name that `ssh` knows.
    pub fn name(&self) -> &str {
        &self.caller.machine
    }

    /// Runs `baoctl` at this terminal.
    pub fn baoctl(&self, words: &[String], keys: Option<&Keys>) -> Result<Exit> {
        let mut command = self.ssh(can_ask(), &self.script(words, keys)?);
        if !can_ask() {
            command.stdin(Stdio::null());
        }
        let status = command.status().or_exit(Exit::Usage, &NO_SSH)?;
        match status.code() {
            Some(NOT_CONNECTED) | None => {
                let name = self.name();
                let why = format!("{name}: the connection ended, or baoctl was killed there");
                // These may end meanwhile, and the same command would start another.
                let is_once = ["rotate-keys", "restore"].contains(&&*self.caller.typed[0])
                    && !words.iter().any(|it| it == "--dry-run");
                let next = if is_once {
                    self.caller.format("resume")
                } else {
                    self.caller.repeat()
                };
                let next = next + "    # a run continues there";
                Err(CommandError::new(Exit::Unknown, why).hint(next))
            }
            Some(0) => Ok(Exit::Done),
            Some(code) => Ok(exit_of(code)),
        }
    }

    /// Runs `baoctl`, and returns its output if it succeeds. Its errors are shown.
    pub fn read(&self, words: &[String], keys: Option<&Keys>) -> Result<String> {
        let output = self.run(&self.script(words, keys)?, b"")?;
        match output.status.code() {
            Some(code) if ![0, NOT_CONNECTED].contains(&code) => {
                let why = format!("{}: `baoctl {}` failed there", self.name(), words[0]);
                Err(CommandError::new(exit_of(code), why))
            }
            _ => self.check(&output, "cannot connect"),
        }
    }

    /// Returns the script that runs `baoctl`, and brings the keys to the machine.
    fn script(&self, words: &[String], keys: Option<&Keys>) -> Result<String> {
        let words: Vec<String> = words.iter().map(|word| quote(word)).collect();
        let caller = quote(&serde_json::to_string(&self.caller)?);
        let command = format!(
            "export {CALLER}={caller}; {PATH} exec baoctl {}",
            words.join(" ")
        );
        let Some(keys) = keys else {
            return Ok(command);
        };
        let send = |from: &mut Answer, to| {
            cipher::send(&keys.to_json(), &mut *from, to)?;
            io::read_to_string(from)
        };
        let file = self.transfer(KEEP_KEYS, "cannot write the keys to /run there", send)?;
        let file = quote(file.trim());
        Ok(format!("exec 3<{file}; rm {file}; {command} --keys-fd=3"))
    }

    /// Copies this program to the machine, unless it has the same bytes.
    ///
    /// Where this program does not run, a build of the same commit will do. Returns false without a connection.
    pub fn install(&self, program: &OwnProgram) -> Result<bool> {
        let found = self.run(&format!("{PATH}; {DESCRIBE}"), b"")?;
        if found.status.code() == Some(NOT_CONNECTED) {
            return Ok(false);
        }
        let found = self.check(&found, "cannot run commands as root there")?;
        if found.contains(&program.sha256) {
            return Ok(true);
        }
        let system = found.lines().next().unwrap_or_default().to_lowercase();
        let (os, arch) = (std::env::consts::OS, std::env::consts::ARCH);
        let why = if system == format!("{os} {arch}") {
            let copied = self.run(INSTALL, &program.bytes)?;
            let version = self.check(&copied, "cannot copy baoctl to /usr/local/bin there")?;
            if !version.is_empty() {
                return Ok(true);
            }
            format!("this baoctl does not start on {}", self.name())
        } else {
            format!(
                "{} is {system}, and this baoctl is for {os} {arch}",
                self.name()
            )
        };
        if found.lines().any(|it| it == format!("baoctl {VERSION}")) {
            return Ok(true);
        }
        let next = format!("install baoctl {VERSION} there, then repeat this command");
        Exit::Usage.refuse(why, next)
    }

    /// Copies a file of this machine, or for `-` the standard input, to [`SENT_SNAPSHOT`].
    pub fn send_snapshot(&self, file: &str) -> Result<()> {
        let next = "the same command with a snapshot or an archive";
        let input = match File::open(file) {
            _ if file == "-" => Stdio::inherit(),
            Ok(it) if !it.metadata()?.is_dir() => it.into(),
            Ok(_) => {
                return Exit::Usage.refuse(
                    format!("--host sends no directory: pack {file} with tar"),
                    next,
                );
            }
            Err(error) => return Exit::Usage.refuse(format!("cannot open {file}: {error}"), next),
        };
        let script =
            format!("umask 077; to={SENT_SNAPSHOT}; mkdir -p ${{to%/*}} && cat >$to && sync $to");
        let status = self.ssh(false, &script).stdin(input).status();
        if status.or_exit(Exit::Usage, &NO_SSH)?.success() {
            return Ok(());
        }
        let why = format!(
            "{}: cannot write {SENT_SNAPSHOT} there; its server is unchanged",
            self.name()
        );
        Exit::Failed.refuse(why, self.caller.repeat())
    }

    /// Reads the file of `--token-out`; `None` if the operator has moved it.
    pub fn read_token(&self, file: &str) -> Result<Option<SecretString>> {
        let text = self.fetch_secret(file)?;
        let token = str::from_utf8(&text).unwrap_or_default().trim();
        Ok((!token.is_empty()).then(|| token.into()))
    }

    /// Reads a file with keys or a token. A missing one is empty.
    pub fn fetch_secret(&self, file: &str) -> Result<Zeroizing<Vec<u8>>> {
        let script = format!("exec baoctl transfer send -- {}", quote(file));
        let receive = |from: &mut Answer, to| cipher::receive(from, to);
        self.transfer(&script, &format!("cannot read {file} there"), receive)
    }

    /// Runs a script with `baoctl transfer`, and talks to it.
    fn transfer<T>(
        &self,
        script: &str,
        why: &str,
        talk: impl FnOnce(&mut Answer, ChildStdin) -> io::Result<T>,
    ) -> Result<T> {
        let mut command = self.ssh(false, &format!("{PATH}; {script}"));
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().or_exit(Exit::Usage, &NO_SSH)?;
        let result = match child.stdout.take().zip(child.stdin.take()) {
            Some((from, to)) => talk(&mut BufReader::new(from), to),
            None => Err(io::ErrorKind::BrokenPipe.into()),
        };
        self.check(&child.wait_with_output()?, why)?;
        let result = result.map_err(|error| format!("{}: {why}: {error}", self.name()));
        result.or_exit(Exit::Failed, &["the same command"])
    }

    /// Removes [`SENT_SNAPSHOT`]. `rm` shows its own failure.
    pub fn remove_snapshot(&self) {
        let _ = self.run(&format!("rm -f {SENT_SNAPSHOT}"), b"");
    }

    fn run(&self, script: &str, input: &[u8]) -> Result<Output> {
        let mut command = self.ssh(false, script);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().or_exit(Exit::Usage, &NO_SSH)?;
        if let Some(mut stdin) = child.stdin.take() {
            // A command that failed reads nothing. Its exit code tells.
            let _ = stdin.write_all(input);
        }
        Ok(child.wait_with_output()?)
    }

    /// Prepares a script that root runs there.
    fn ssh(&self, at_terminal: bool, script: &str) -> Command {
        let script = format!("sh -c {}", quote(script));
        let script = format!("if [ $(id -u) = 0 ]; then exec {script}; fi; exec sudo -n {script}");
        let mut command = self.connection.ssh(at_terminal.then_some("-t").as_slice());
        command.arg(format!("sh -c {}", quote(&script)));
        command
    }

    pub fn describe_no_connection(&self) -> CommandError {
        let next = format!("ssh {} true    # must work", quote(self.name()));
        CommandError::new(Exit::Failed, format!("{}: cannot connect", self.name())).hint(next)
    }

    fn check(&self, output: &Output, why: &str) -> Result<String> {
        let why = match output.status.code() {
            Some(0) => return Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
            Some(NOT_CONNECTED) | None => return Err(self.describe_no_connection()),
            Some(_) => why,
        };
        let next = format!(
            "ssh {} sudo -n true    # must work: log in as root, or as a user whose sudo asks for no password",
            quote(self.name())
        );
        Exit::Failed.refuse(format!("{}: {why}", self.name()), next)
    }
}

fn exit_of(code: i32) -> Exit {
    Exit::OfRun(u8::try_from(code).unwrap_or(1))
}

/// `sudo` may leave this directory out.
const PATH: &str = "PATH=/usr/local/bin:$PATH";
const NO_SSH: [&str; 1] = ["install the program `ssh` on this machine"];
