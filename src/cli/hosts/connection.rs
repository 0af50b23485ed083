//! The `ssh` connection to one machine, which all calls of a command share.
//!
//! A firewall such as `ufw limit` refuses the sixth connection within 30 s.

use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use tempfile::TempDir;

/// The options of each `ssh` to a machine. Dropping it closes the connection.
pub(super) struct Connection {
    name: String,
    options: Vec<String>,
    /// Has the socket of the connection, unless the operator's configuration names one.
    directory: Option<TempDir>,
}

impl Connection {
    /// Adds what the operator's configuration of this machine leaves open. It does not connect yet.
    pub fn prepare(name: &str) -> Self {
        // Without `ssh` the first call fails, and says so.
        let shown = Command::new("ssh").args(["-G", "--", name]).output();
        let shown = shown.map_or_default(|it| String::from_utf8_lossy(&it.stdout).into_owned());
        // A machine that is off may send no refusal.
        let mut options = vec!["-oConnectTimeout=30".to_owned()];
        if shown.lines().any(|it| it == "serveraliveinterval 0") {
            options.push("-oServerAliveInterval=15".to_owned());
        }
        let mut directory = None;
        if !shown.lines().any(|it| it.starts_with("controlpath ")) {
            // `TMPDIR` may be too long for the path of a socket.
            directory = tempfile::Builder::new()
                .prefix("baoctl-ssh-")
                .permissions(PermissionsExt::from_mode(0o700))
                .tempdir_in("/tmp")
                .ok();
        }
        if let Some(directory) = &directory {
            options.extend([
                format!("-oControlPath={}/socket", directory.path().display()),
                "-oControlMaster=auto".to_owned(),
                // After that time it also ends if this process was killed.
                "-oControlPersist=30".to_owned(),
            ]);
        }
        Self {
            name: name.to_owned(),
            options,
            directory,
        }
    }

    /// Prepares `ssh` with more flags. The command for the machine follows.
    pub fn ssh(&self, flags: &[&str]) -> Command {
        let mut command = Command::new("ssh");
        command.args(flags).args(&self.options);
        command.args(["--", &self.name]);
        command
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        if self.directory.is_some() {
            // It fails if there is no connection.
            let _ = self.ssh(&["-Oexit"]).stderr(Stdio::null()).status();
        }
    }
}
