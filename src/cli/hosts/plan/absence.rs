//! What a command does about machines that do not answer.

use itertools::Itertools;

use super::{Flow, MachineState, Next, Planner, Run, Verb};
use crate::session::CommandError;
use baoctl_checks::context::GONE;
use baoctl_core::model::{RemoteCaller, quote};

/// Returns the usual `node_id` of a machine: its name without user and domain. An address has none.
fn guess_node_id(machine: &str) -> Option<&str> {
    let host = machine.rsplit('@').next()?;
    host.split('.')
        .next()
        .filter(|_| host.parse::<std::net::IpAddr>().is_err())
}

impl Planner<'_> {
    /// Refuses a command that needs a machine which does not answer.
    pub(super) fn check_presence(&self) -> Flow {
        let (verb, flags) = (self.request.verb, &self.request.flags);
        let needs_all =
            !matches!(verb, Verb::Show | Verb::Check | Verb::BackUp) || flags.has(&["schedule"]);
        // `ssh` may know them by other names. The repair itself refuses to continue without a peer that is not named.
        let mut gone = flags.list_values(GONE);
        gone.retain(|it| {
            self.present
                .iter()
                .all(|at| guess_node_id(self.name(*at)) != Some(it))
        });
        let excused = self.list_off().count().min(gone.len());
        let is_whole = self.present.len() + excused == self.request.machines.len();
        let Some(mut error) = self.describe_absent() else {
            return Ok(());
        };
        if !self.present.is_empty() && (is_whole || !needs_all) {
            return Ok(());
        }
        error.message += "; nothing was changed";
        // Clients may wait for these. The rounds of any other run must not leave a machine out.
        let is_urgent = |run: &Run| {
            matches!(
                Verb::of(&run.command),
                Some(Verb::Migrate | Verb::Repair | Verb::Restore)
            )
        };
        let has_urgent = self
            .list_all()?
            .iter()
            .any(|it| it.1.run_with_changes().is_some_and(is_urgent));
        if has_urgent && matches!(verb, Verb::Resume | Verb::RollBack) {
            error = error.hint(self.to_caller_of_present().repeat() + "    # on the others alone");
        }
        Err(error.into())
    }

    fn list_off(&self) -> impl Iterator<Item = usize> {
        self.seen[0]
            .states
            .iter()
            .positions(|it| matches!(it, MachineState::Off(_)))
    }

    /// Returns the operator's command on the machines that answer.
    pub(super) fn to_caller_of_present(&self) -> RemoteCaller {
        let names = self.present.iter().map(|at| self.name(*at).to_owned());
        RemoteCaller {
            machines: names.collect(),
            ..self.request.to_caller()
        }
    }

    /// Describes the machines that do not answer, with the commands that replace those of a cluster.
    pub(super) fn describe_absent(&self) -> Option<CommandError> {
        let states = &self.seen[0].states;
        let errors = states.iter().filter_map(|state| match state {
            MachineState::Off(error) | MachineState::Failed(error) => Some(error.clone()),
            MachineState::LacksRun(error) => self.present.is_empty().then(|| error.clone()),
            MachineState::Answers(_) | MachineState::Outdated => None,
        });
        let error = errors.reduce(|mut all, one| {
            all.message = format!("{all}; {one}");
            all.hints(one.next)
        })?;
        let is_member =
            |it: &MachineState| matches!(it, MachineState::Answers(it) if it.next() != Next::Start);
        let off: Vec<&str> = self
            .list_off()
            .map(|at| guess_node_id(self.name(at)).unwrap_or("NAME"))
            .collect();
        let is_all_known = off.len() + self.present.len() == states.len();
        let is_asked = matches!(self.request.verb, Verb::Check | Verb::Repair);
        if !is_asked || !is_all_known || !states.iter().any(is_member) {
            return Some(error);
        }
        let repair = self.format(&format!(
            "repair --gone {}",
            off.iter().map(|it| quote(it)).join(",")
        ));
        let mut with_new = self.to_caller_of_present();
        with_new.machines.push("NEW".to_owned());
        Some(error.hints([
            repair + "    # if it is lost for good; --gone takes its node_id",
            with_new.format("migrate-raft") + "    # after that, to add a new machine",
        ]))
    }
}
