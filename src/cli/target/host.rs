//! Opens the server of this machine.

use std::path::PathBuf;
use std::sync::Arc;

use super::TargetArgs;
use crate::attach::is_run_process;
use crate::context::Source;
use crate::engine::fact;
use crate::journal::Phase;
use crate::model::quote;
use crate::platform::{Error, host::HostPlatform};
use crate::session::{CommandError, Exit, OpenTarget, Result, TargetFlags, join_flags};
use crate::ui;

/// Commands that show the servers of this machine.
const HINTS: [&str; 2] = ["systemctl list-units --type=service", "podman ps --all"];

impl TargetArgs {
    /// Opens the server that this machine runs as a service.
    pub(super) fn open_host(&self, accepts_set_back: bool) -> Result<OpenTarget> {
        if !rustix::process::geteuid().is_root() {
            let why = "only root may stop the server of this machine and read its data";
            // The process of a run has a name of its own.
            let program = std::env::args_os().next().filter(|_| !is_run_process());
            let program = program.unwrap_or_else(|| "baoctl".into());
            let program = quote(&program.to_string_lossy());
            let next = format!("sudo {program} {}", typed_arguments());
            return Err(CommandError::new(Exit::Usage, why).hint(next));
        }
        let (unit, container) = (self.unit.as_deref(), self.container.as_deref());
        let platform = HostPlatform::find(unit, container, self.work_dir.as_deref());
        let platform = platform.map_err(|error| CommandError {
            next: next_commands(&error, &typed_arguments()),
            ..CommandError::new(Exit::Usage, error)
        })?;
        let path = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
        let more = [
            ("work-dir", path(&self.work_dir)),
            ("journal", path(&self.journal)),
        ];
        let flags = TargetFlags(format!(" {}{}", platform.flag(), join_flags(more)));
        let platform = Arc::new(platform);
        let mut target = OpenTarget::new(platform.clone(), flags);
        if let Some(journal) = &self.journal {
            target.journal.clone_from(journal);
        }
        if let Some((why, next)) = find_set_back(&platform, &target) {
            if !accepts_set_back {
                let error = CommandError::new(Exit::Preflight, why);
                return Err(CommandError { next, ..error });
            }
            ui::print_note(&format!("warning: {why}:\n  {}", next.join("\n  ")));
        }
        Ok(target)
    }
}

/// Describes a configuration that has its old storage again after clients were served from Raft.
fn find_set_back(platform: &HostPlatform, target: &OpenTarget) -> Option<(String, Vec<String>)> {
    let state = target.state().filter(|it| it.phase() == Phase::Serving)?;
    let size = fact::<Source>(&state).and_then(|it| it.max_entry_size);
    // The command itself reports a configuration that cannot be read.
    platform.describe_set_back(size).ok()?
}

/// Returns the arguments of this process as they were typed.
fn typed_arguments() -> String {
    let words = std::env::args_os().skip(1);
    let words: Vec<String> = words.map(|word| quote(&word.to_string_lossy())).collect();
    words.join(" ")
}

/// Returns the commands that name the server, or that show the servers of this machine.
fn next_commands(error: &Error, typed: &str) -> Vec<String> {
    match error {
        Error::SeveralServers(flags) => {
            let flags = flags.iter().map(|flag| TargetFlags(format!(" {flag}")));
            flags.map(|flags| flags.command(typed)).collect()
        }
        _ => HINTS.map(str::to_owned).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn several_servers_lead_to_the_typed_command_with_the_name_of_each() {
        let flags = ["--unit openbao", "--container bao"].map(str::to_owned);
        let next = next_commands(
            &Error::SeveralServers(flags.into()),
            "check --platform host",
        );
        assert_eq!(next.len(), 2);
        assert!(next[0].ends_with("baoctl check --platform host --unit openbao"));
        assert!(next[1].ends_with("baoctl check --platform host --container bao"));
    }
}
