//! Chooses the run that a command acts on.

use super::{Chain, ChainRun};
use baoctl_actions::action::KeepWrites;
use baoctl_core::earlier;

/// The fewest characters of an id that name a run.
const SHORTEST_ID: usize = 4;

/// The run that the operator means.
#[derive(Debug, Clone, Default)]
pub(crate) struct Choice {
    /// An id, its start or end, or a command.
    pub(crate) name: Option<String>,
    pub(crate) purpose: Purpose,
    /// Set for a rollback that keeps writes, and so undoes later runs too.
    pub(crate) keep: Option<KeepWrites>,
}

/// The use that a command makes of a run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// It shows or resumes it, even if its checks have refused it.
    #[default]
    Continue,
    RollBack,
    CleanUp,
    Land,
}

impl Chain {
    /// Selects a run. Fails only for a name that fits none, or several.
    pub(crate) fn select(&mut self, choice: &Choice) -> Result<(), String> {
        let run = match &choice.name {
            // `migrate-raft --source` starts such a run.
            Some(name) if name == "migrate-raft" && choice.keep.is_some() => {
                let beside = |why| self.find_named("migrate-vault").or(Err(why));
                Some(self.find_named(name).or_else(beside)?)
            }
            Some(name) => Some(self.find_named(name)?),
            None => self.find_default(choice.purpose),
        };
        self.selected = run.map(|it| it.id);
        self.is_named = choice.name.is_some();
        self.keep.clone_from(&choice.keep);
        Ok(())
    }

    /// Returns the members that the command works with. A cleanup asks those of today.
    pub(crate) fn count_voters(&self, purpose: Purpose) -> Option<u32> {
        let run = self.selected()?;
        let asks_today = purpose == Purpose::CleanUp && run.has_finished();
        let today = self.list_in_force().next_back().filter(|_| asks_today);
        let keeps_writes = self.keep.is_some() || run.state.keeps_writes();
        let undone = self.list_finished_after(run.id).filter(|_| keeps_writes);
        let runs = undone.chain([today.unwrap_or(run)]);
        runs.filter_map(|it| it.voters).max()
    }

    /// Returns the run that has acted on the servers last, or was to.
    pub(crate) fn find_current(&self) -> Option<&ChainRun> {
        self.find_running_repair()
            .or(self.find_unfinished())
            .or_else(|| {
                let newest = self.runs.last().filter(|it| it.is_newest)?;
                Some(self.find_undone_ancestor(newest).unwrap_or(newest))
            })
    }

    /// Returns the last run whose change Git may need.
    pub(crate) fn find_last_change(&self) -> Option<&ChainRun> {
        self.list_accepted().rfind(|it| !it.profile.keeps_release())
    }

    /// Returns the run before this one, if its checks have refused this one.
    pub(super) fn find_before_refused(&self, run: &ChainRun) -> Option<&ChainRun> {
        let mut before = self.runs.iter().filter(|_| run.state.is_refused());
        before.rfind(|it| it.id < run.id && !it.is_closed())
    }

    /// A rollback passes over no run, and other commands only over refused ones.
    fn find_default(&self, purpose: Purpose) -> Option<&ChainRun> {
        let current = self.find_current()?;
        let before = self.find_before_refused(current);
        let other = match purpose {
            Purpose::Continue | Purpose::RollBack => None,
            Purpose::CleanUp => self.list_uncleaned().find(|it| !it.has_ended()).or(before),
            Purpose::Land if before.unwrap_or(current).profile.keeps_release() => {
                self.find_last_change()
            }
            Purpose::Land => before,
        };
        other.or(Some(current))
    }

    /// A command names its newest run that changed something, also once that is rolled back.
    fn find_named(&self, name: &str) -> Result<&ChainRun, String> {
        let names = [name, earlier::translate_runbook_name(name)];
        let fits = |it: &&ChainRun| names.contains(&it.runbook()) || it.profile.is_started_by(name);
        let of_command = self.runs.iter().filter(fits);
        if let Some(run) = of_command.max_by_key(|it| it.has_changes || it.has_finished()) {
            return Ok(run);
        }
        let part = name.to_ascii_lowercase();
        let mut runs = self.runs.iter().filter(|it| {
            let id = it.id.to_string();
            part.len() >= SHORTEST_ID && (id.starts_with(&part) || id.ends_with(&part))
        });
        match (runs.next(), runs.next()) {
            (Some(run), None) => Ok(run),
            (Some(one), Some(other)) => Err(format!("{name:?} fits both {one} and {other}")),
            (None, _) => Err(format!("this target has no run {name:?}")),
        }
    }
}
