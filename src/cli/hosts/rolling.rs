//! `upgrade` and `migrate-seal` on several machines: in rounds, and in each the leader last.

use clap::ArgMatches;

use super::Hosts;
use super::ssh::Machine;
use super::status::{Next, Status};
use crate::cli::migrate_seal::read_seal;
use crate::session::{CommandError, Exit, Result};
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
        let find = |name: &str| ROUNDS.into_iter().map(|it| it.0).find(|it| *it == name);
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
    fn order(&self) -> Result<Vec<(&Machine, Status)>> {
        let all = self.machines.iter().map(|it| Ok((it, self.status(it)?)));
        let mut all: Vec<_> = all.collect::<Result<_>>()?;
        all.sort_by_key(|it| (it.1.leads(), it.1.serves()));
        Ok(all)
    }

    /// Does what is missing of the command on each machine, or rolls it back.
    pub(super) fn roll(&self, name: &str, given: &ArgMatches) -> Result<Exit> {
        let has_run = |status: &Status| {
            status
                .run
                .as_ref()
                .is_some_and(|it| it.runbook == name && !(it.finished && it.rolling_back))
        };
        if self.command == "rollback" {
            return self.in_order(|status| {
                // Without its id, a machine whose checks refused the run would undo the one before.
                let id = status
                    .run
                    .as_ref()
                    .filter(|_| self.run.is_none())
                    .map(|it| it.id.clone());
                Ok(
                    has_run(status)
                        .then(|| ["rollback".to_owned()].into_iter().chain(id).collect()),
                )
            });
        }
        let mut start = vec![name.to_owned()];
        if self.command == name {
            start.extend(
                self.flags
                    .iter()
                    .filter(|it| !self.shared.contains(it))
                    .cloned(),
            );
            if let Some(named) = given.try_get_one::<String>("seal").ok().flatten() {
                let stanza = read_seal(named)?.0.stanza;
                start.extend((!stanza.is_empty()).then(|| format!("--seal-stanza={stanza}")));
            }
        }
        if start.iter().any(|it| {
            ["--until=", "--from=", "--repo="]
                .iter()
                .any(|flag| it.starts_with(flag))
        }) {
            let why = "--until, --from and --repo are not for several machines";
            return Err(CommandError::new(Exit::Usage, why).hint("the same command without them"));
        }
        if self.is_dry_run() {
            return self.in_order(|_| Ok(Some(start.clone())));
        }
        let rounds = ROUNDS
            .into_iter()
            .filter(|it| it.0 == name)
            .flat_map(|it| it.1);
        let is_under_way = self
            .order()?
            .iter()
            .any(|it| has_run(&it.1) && it.1.run.as_ref().is_some_and(|it| !it.finished));
        for (round, until) in rounds.enumerate() {
            let exit = self.in_order(|status| {
                let mut words = match status.next() {
                    Next::FinishRollback => {
                        let why = "a server is being rolled back";
                        return Err(
                            CommandError::new(Exit::Preflight, why).hint(self.again("rollback"))
                        );
                    }
                    // A run that its checks have refused has nothing to keep, and may have other arguments.
                    Next::Resume | Next::Attach
                        if has_run(status)
                            && (round > 0
                                || self.command != name
                                || status.run.as_ref().is_some_and(|it| it.has_changes)) =>
                    {
                        vec!["resume".to_owned()]
                    }
                    Next::Nothing
                        if has_run(status)
                            && (is_under_way || round > 0 || self.command != name) =>
                    {
                        return Ok(None);
                    }
                    _ if self.command == name => start.clone(),
                    _ => {
                        let why = "a machine has no run to resume";
                        return Err(CommandError::new(Exit::Preflight, why)
                            .hint(format!("the first command again, `baoctl {name}`")));
                    }
                };
                words.extend(until.map(|it| format!("--until={it}")));
                Ok(Some(words))
            })?;
            if exit.code() != 0 {
                return Ok(exit);
            }
        }
        ui::print_note(&format!("`baoctl {name}` is done on each machine"));
        Ok(Exit::Done)
    }

    /// Runs on each machine what `choose` returns for it, until one fails.
    fn in_order(&self, choose: impl Fn(&Status) -> Result<Option<Vec<String>>>) -> Result<Exit> {
        for (machine, status) in self.order()? {
            let Some(words) = choose(&status)? else {
                continue;
            };
            ui::print_note(&format!("{}: baoctl {}", machine.0, words[0]));
            let words = [&words[..], &["--platform=host".to_owned()], &self.shared].concat();
            let exit = machine.baoctl(&words, self.keys.as_ref())?;
            if exit.code() != 0 {
                return Ok(exit);
            }
        }
        Ok(Exit::Done)
    }
}
