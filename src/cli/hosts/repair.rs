//! `repair` on several machines: each examines its server, then the others join the one with the data.

use clap::ArgMatches;

use super::flags::OF_FIRST;
use super::ssh::Machine;
use super::status::{Next, Status};
use super::{Hosts, Outcome, join_command};
use crate::context::{Diagnosis, GONE, Remedy};
use crate::session::{Exit, OrExit, Result};
use crate::ui;

fn is_under_way(status: &Status) -> bool {
    let run = status.run.as_ref();
    run.is_some_and(|it| it.runbook == "repair" && it.has_changes)
}

fn diagnosis_of(status: &Status) -> Diagnosis {
    let found = status.run.as_ref().and_then(|it| it.diagnosis.clone());
    found.unwrap_or_default()
}

/// True if the server leads, and its diagnosis agrees: see `has_quorum`.
fn leads(status: &Status) -> bool {
    status.leads() && (diagnosis_of(status).has_leader || is_under_way(status))
}

impl Hosts<'_> {
    /// Does what is missing of a repair. Any number of its runs may have started.
    pub(super) fn repair(&self, given: &ArgMatches) -> Outcome {
        let gone = given.try_get_many::<String>(GONE).ok().flatten();
        let mut gone: Vec<String> = gone.into_iter().flatten().cloned().collect();
        let why = "is not for a repair of several machines";
        self.refuse_flags(&OF_FIRST, why)?;
        let all = self.order()?;
        if all.iter().filter(|it| it.1.leads()).count() > 1 {
            let why = "two machines lead. Restart the one that `baoctl check` names. If they are two clusters, stop the \
                       servers with the wrong data, and name them with --gone";
            return self.refuse(why, "check");
        }
        for (machine, status) in all.iter().rev() {
            if self.is_dry_run() || !is_under_way(status) {
                let until = (!self.is_dry_run()).then_some("diagnose");
                self.repair_one(machine, &[], &gone, until)?;
            }
            // No other server starts before this one knows it as a peer.
            if !self.is_dry_run() && leads(&self.status(machine)?) {
                break;
            }
        }
        if self.is_dry_run() {
            return Ok(());
        }
        let (source, status, found) = self.find_source(&gone)?;
        if is_under_way(&status) {
            self.check_run_takes_flags(source, &status, "resume", &[])?;
        }
        let (has_leader, members) = (found.has_leader, found.members);
        let others = || self.machines.iter().filter(|it| *it != source);
        let address = match others().next() {
            Some(_) => &join_command(&status, source)?[1..],
            None => &[],
        };
        let is_first = !has_leader || is_under_way(&status);
        if !has_leader {
            others().try_for_each(|it| self.repair_one(it, address, &gone, Some("save")))?;
            if self.find_source(&gone)?.0 != source {
                let why = Remedy::RepairAgain.add_hint("another store has got ahead".to_owned());
                return self.refuse(&why, "rollback");
            }
        }
        if is_first {
            self.repair_one(source, &[], &[gone.clone(), members].concat(), None)?;
        }
        others().try_for_each(|it| self.repair_one(it, address, &gone, None))?;
        if !is_first {
            for machine in others() {
                let joined = diagnosis_of(&self.status(machine)?).members;
                gone.retain(|it| !joined.contains(it));
            }
            self.repair_one(source, &[], &gone, None)?;
        }
        let next = self.again("check");
        ui::print_note(&format!("each machine is a voter; next: {next}"));
        Ok(())
    }

    /// Returns the machine that leads or has the most advanced store. `members` are the others.
    fn find_source(&self, gone: &[String]) -> Result<(&Machine, Status, Diagnosis)> {
        let all = self.machines.iter().map(|it| self.status(it));
        let (mut all, mut found) = (all.collect::<Result<Vec<_>>>()?, Diagnosis::default());
        for own in all.iter().map(diagnosis_of) {
            found.members.extend(own.members);
            found.broken.extend(own.broken);
            found.stores.extend(own.stores);
        }
        // A server may have been elected since its own diagnosis, which a later one has seen.
        let is_elected = all.iter().any(|it| diagnosis_of(it).has_leader);
        let is_leader = |it: &Status| leads(it) || it.leads() && is_elected;
        let mut at = all.iter().position(is_leader);
        found.has_leader = at.is_some();
        if at.is_none() {
            let store = found.choose_store(gone);
            let store = store.or_exit(Exit::Preflight, &[&self.again("repair")])?;
            let has_store = |it: &Status| diagnosis_of(it).members.contains(&store.member);
            at = all.iter().position(has_store);
        }
        let at = at.unwrap_or_default();
        let own = diagnosis_of(&all[at]).members;
        found.members.retain(|it| !own.contains(it));
        Ok((&self.machines[at], all.swap_remove(at), found))
    }

    /// Resumes the repair of a machine, or starts one with these arguments.
    fn repair_one(
        &self,
        machine: &Machine,
        address: &[String],
        gone: &[String],
        until: Option<&str>,
    ) -> Outcome {
        let (status, mut words) = (self.status(machine)?, vec!["repair".to_owned()]);
        if status.next() == Next::FinishRollback {
            return self.refuse("a server is being rolled back", "rollback");
        } else if is_under_way(&status) && !self.is_dry_run() {
            words = vec!["resume".to_owned()];
        } else {
            words.extend_from_slice(address);
            words.extend(gone.iter().map(|it| format!("--gone={it}")));
        }
        words.extend(until.map(|it| format!("--until={it}")));
        self.run_without(machine, &words, &[GONE])
    }
}
