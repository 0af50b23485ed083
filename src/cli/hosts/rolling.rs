//! `upgrade` and `migrate-seal` on several machines: in rounds, and in each the leader last.

use clap::ArgMatches;

use super::ssh::Machine;
use super::status::{Next, Status};
use super::{Hosts, Outcome, Stop};
use crate::cli::migrate_seal::read_seal;
use crate::session::{Exit, Result};
use crate::ui;

/// The commands, each with the last step of each round. No member restarts before every trial has passed.
///
/// The servers drop their old seal only after the leader, the last of the second round, has stepped down.
const ROUNDS: [(&str, [Option<&str>; 3]); 2] = [
    ("upgrade", [Some("trial"), Some("followers"), None]),
    ("migrate-seal", [Some("trial"), Some("migrate"), None]),
];

impl Hosts<'_> {
    /// Returns the command that is given, or that a machine has a run of, if it works in rounds.
    pub(super) fn find_rolling(&self) -> Result<Option<&'static str>> {
        let commands = ROUNDS.iter().map(|it| it.0).chain(["repair"]);
        let find = |name: &str| commands.clone().find(|it| *it == name);
        if !["resume", "rollback"].contains(&self.command) {
            return Ok(find(self.command));
        }
        for machine in &self.machines {
            if let Some(found) = self.status(machine)?.run.and_then(|it| find(&it.runbook)) {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Returns the machines with their status, the leader last.
    pub(super) fn order(&self) -> Result<Vec<(&Machine, Status)>> {
        let all = self.machines.iter().map(|it| Ok((it, self.status(it)?)));
        let mut all: Vec<_> = all.collect::<Result<_>>()?;
        all.sort_by_key(|it| (it.1.leads(), it.1.serves()));
        Ok(all)
    }

    /// Does what is missing of the command on each machine, or rolls it back.
    pub(super) fn roll(&self, name: &str, given: &ArgMatches) -> Outcome {
        let has_run = |status: &Status| status.run_in_force().is_some_and(|it| it.runbook == name);
        if self.command == "rollback" {
            return self.in_order(|status| {
                // Without its id, a machine whose checks refused the run would undo the one before.
                let run = status.run.iter().filter(|_| self.run.is_none());
                let mut words = vec!["rollback".to_owned()];
                words.extend(run.map(|it| it.id.clone()));
                Ok(has_run(status).then_some(words))
            });
        }
        let mut start = vec![name.to_owned()];
        if let Some(named) = given.try_get_one::<String>("seal").ok().flatten() {
            let stanza = read_seal(named)?.0.stanza;
            start.extend((!stanza.is_empty()).then(|| format!("--seal-stanza={stanza}")));
        }
        let why = format!("is not for `{name}` on several machines");
        self.refuse_flags(&["until", "from", "repo", "max-outage"], &why)?;
        if self.is_dry_run() {
            return self.in_order(|_| Ok(Some(start.clone())));
        }
        let rounds = ROUNDS.into_iter().filter(|it| it.0 == name);
        let is_open = |it: &Status| has_run(it) && it.run.as_ref().is_some_and(|it| !it.finished);
        let mut is_under_way = false;
        for (machine, status) in self.order()?.iter().filter(|it| is_open(&it.1)) {
            is_under_way = true;
            if status.run.as_ref().is_some_and(|it| it.has_changes) {
                self.check_run_takes_flags(machine, status, "resume", &[])?;
            }
        }
        for (round, until) in rounds.flat_map(|it| it.1).enumerate() {
            self.in_order(|status| {
                let continues = round > 0 || self.command != name;
                let has_changes = status.run.as_ref().is_some_and(|it| it.has_changes);
                let mut words = match status.next() {
                    Next::FinishRollback => {
                        return self.refuse("a server is being rolled back", "rollback");
                    }
                    // A run that its checks have refused has nothing to keep, and may have other arguments.
                    Next::Resume | Next::Attach
                        if has_run(status) && (continues || has_changes) =>
                    {
                        vec!["resume".to_owned()]
                    }
                    Next::Nothing if has_run(status) && (is_under_way || continues) => {
                        return Ok(None);
                    }
                    _ if self.command == name => start.clone(),
                    _ => {
                        let why = "a machine has no run to resume";
                        let next = format!("the first command again, `baoctl {name}`");
                        return Exit::Preflight.refuse(why, next).map_err(Stop::Failed);
                    }
                };
                words.extend(until.map(|it| format!("--until={it}")));
                Ok(Some(words))
            })?;
        }
        ui::print_note(&format!("`baoctl {name}` is done on each machine"));
        Ok(())
    }

    /// Runs on each machine what `choose` returns for it, until one fails.
    fn in_order(&self, choose: impl Fn(&Status) -> Outcome<Option<Vec<String>>>) -> Outcome {
        for (machine, status) in self.order()? {
            if let Some(words) = choose(&status)? {
                self.run_without(machine, &words, &[])?;
            }
        }
        Ok(())
    }
}
