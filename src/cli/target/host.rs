//! Opens the server of this machine.

use std::path::PathBuf;
use std::sync::Arc;

use super::TargetArgs;
use crate::cli::command_line::{format_arguments, format_program};
use crate::session::{
    Chain, ChainRun, CommandError, Exit, OpenTarget, OrExit, Result, TargetFlags, join_flags,
};
use crate::ui;
use baoctl_checks::context::{Request, Source};
use baoctl_core::journal::Phase;
use baoctl_engine::fact;
use baoctl_machine::host::{HostPlatform, WAY_BESIDE_DATA};
use baoctl_platform::{Error, NewSeal};

/// Commands that show the servers of this machine.
const HINTS: [&str; 2] = ["systemctl list-units --type=service", "podman ps --all"];

impl TargetArgs {
    /// Finds the server of this machine.
    pub(in crate::cli) fn find_host(&self) -> baoctl_platform::Result<HostPlatform> {
        if !self.config.is_empty() {
            return HostPlatform::open_offline(&self.config, self.work_dir.as_deref());
        }
        let (unit, container) = (self.unit.as_deref(), self.container.as_deref());
        let found = self.found_unit.get().filter(|_| container.is_none());
        let unit = unit.or(found.map(String::as_str));
        let platform = HostPlatform::find(unit, container, self.work_dir.as_deref())?;
        if let (None, Some(name)) = (unit, platform.unit_name()) {
            self.found_unit.get_or_init(|| name.to_owned());
        }
        Ok(platform)
    }

    /// Opens the server that this machine runs as a service.
    pub(super) fn open_host(
        &self,
        is_new: bool,
        accepts_set_back: bool,
        observe_only: bool,
    ) -> Result<(OpenTarget, Chain)> {
        let (platform, target, chain) = self.open_server(is_new, observe_only)?;
        if !self.config.is_empty() {
            let is_own = platform.check_runs_are_own();
            is_own.or_exit(Exit::Usage, &["baoctl docs containers"])?;
            return Ok((target, chain));
        }
        let seal = find_seal(&chain);
        if let Some((why, next)) = find_set_back(&platform, &chain, seal.as_ref()) {
            if !accepts_set_back && !self.judges_set_back {
                return Err(CommandError::new(Exit::Preflight, why).hints(next));
            } else if !self.judges_set_back {
                ui::print_note(&format!("warning: {why}:\n  {}", next.join("\n  ")));
            }
        } else if let Some(Ok(Some(why))) = seal.map(|it| platform.describe_lost_seal(&it)) {
            // No refusal: the seal may have been migrated by hand since.
            ui::print_note(&format!("warning: {why}"));
        }
        Ok((target, chain))
    }

    /// Opens the server and its runs, whatever its configuration says.
    pub(in crate::cli) fn open_server(
        &self,
        is_new: bool,
        observe_only: bool,
    ) -> Result<(Arc<HostPlatform>, OpenTarget, Chain)> {
        let is_offline = !self.config.is_empty();
        if !is_offline && !rustix::process::geteuid().is_root() {
            let why = format!(
                "only root may stop the server of this machine and read its data. Without root, {WAY_BESIDE_DATA}"
            );
            let next = format!("sudo {} {}", format_program(), format_arguments());
            return Exit::Usage.refuse(why, next);
        }
        let mut platform = self.find_host().map_err(|error| {
            let next = if is_offline {
                vec!["baoctl docs containers".to_owned()]
            } else {
                next_commands(&error, &format_arguments())
            };
            CommandError::new(Exit::Usage, &error).hints(next)
        })?;
        let path = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
        let more = [
            ("work-dir", path(&self.work_dir)),
            ("journal", path(&self.journal)),
        ];
        let flags = TargetFlags(format!(" {}{}", platform.flag(), join_flags(more)));
        platform.observe_only = observe_only;
        let platform = Arc::new(platform);
        let mut target = OpenTarget::new(platform.clone(), flags);
        let mut chain =
            self.read_chain(target.platform.run_dir(), Vec::new(), is_new, &target.flags)?;
        chain.ask_volume(target.platform.as_ref());
        chain.selected_journal().clone_into(&mut target.journal);
        Ok((platform, target, chain))
    }
}

/// Describes a configuration that has its old storage again after clients were served from Raft.
fn find_set_back(
    platform: &HostPlatform,
    chain: &Chain,
    seal: Option<&NewSeal>,
) -> Option<(String, Vec<String>)> {
    let current = chain.find_current();
    let serving = current.filter(|it| it.state.phase() == Phase::Serving);
    let run = chain.list_in_force().next().or(serving)?;
    let size = fact::<Source>(&run.state).and_then(|it| it.max_entry_size);
    // The command itself reports a configuration that cannot be read.
    platform
        .describe_set_back(size, seal, run.inputs().reads.is_some())
        .ok()?
}

/// Returns the seal that the runs have given the server, unless one is changing it.
fn find_seal(chain: &Chain) -> Option<NewSeal> {
    let seal_of = |run: &ChainRun| match run.request()? {
        Request::Seal(seal, _) => Some(seal),
        Request::Version(_) | Request::Keys(_) | Request::Restart => None,
    };
    let is_changing = chain.find_unfinished().and_then(seal_of).is_some();
    let newest = chain.list_in_force().rev().find_map(seal_of);
    newest.filter(|_| !is_changing)
}

/// Returns the commands that name the server, or that show the servers of this machine.
fn next_commands(error: &Error, typed: &str) -> Vec<String> {
    let Error::SeveralServers(flags) = error else {
        return HINTS.map(str::to_owned).into();
    };
    let flags = flags.iter().map(|flag| TargetFlags(format!(" {flag}")));
    flags.map(|flags| flags.command(typed)).collect()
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
