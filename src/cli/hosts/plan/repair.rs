//! `repair` on several machines: each examines its server, then the others join the one with the data.

use super::{Flow, Next, Planner, Status};
use crate::context::{Diagnosis, EXAMINE_MEMBERS, GONE, Remedy};
use crate::model::UNTIL_ACTION;
use crate::operation::RunKind;
use crate::session::{CommandError, Exit};

const REPAIR: &str = RunKind::Repair.command();

fn is_under_way(status: &Status) -> bool {
    status
        .run_with_changes()
        .is_some_and(|it| it.command == REPAIR)
}

fn diagnosis_of(status: &Status) -> Diagnosis {
    let found = status.run.as_ref().and_then(|it| it.diagnosis.clone());
    found.unwrap_or_default()
}

/// True if the server leads, and its diagnosis agrees: see `has_quorum`.
fn leads(status: &Status) -> bool {
    status.leads() && (diagnosis_of(status).has_leader || is_under_way(status))
}

impl Planner<'_> {
    /// Does what is missing of a repair. Any number of its runs may have started.
    pub(super) fn repair(&mut self) -> Flow {
        let mut gone = self.request.flags.list_values(GONE);
        let refused = [
            "voters",
            "from",
            "until",
            "max-outage",
            "from-snapshot",
            "certificate",
        ];
        self.refuse_flags(&refused, "is not for a repair of several machines")?;
        for &at in &self.present {
            self.check_is_free(at, REPAIR)?;
        }
        for at in self.present.clone() {
            self.await_run(at, &[])?;
        }
        self.diagnose(&gone)?;
        if self.request.is_dry_run() {
            return Ok(());
        }
        let (source, found) = self.find_source(&gone)?;
        let has_started = is_under_way(&self.status(source)?);
        if has_started {
            self.check_run_takes_flags(source, "resume", &[])?;
        }
        let mut others = self.present.clone();
        others.retain(|it| *it != source);
        let address = if others.is_empty() {
            Vec::new()
        } else {
            self.list_address(source)?
        };
        let is_first = !found.has_leader || has_started;
        if !found.has_leader {
            for &at in &others {
                self.repair_one(at, &address, &gone, Some("save-stores"))?;
            }
            if self.find_source(&gone)?.0 != source {
                let why = Remedy::RepairAgain.add_hint("another store has got ahead".to_owned());
                return self.refuse(&why, "rollback");
            }
        }
        if is_first {
            self.repair_one(source, &[], &[gone.clone(), found.members].concat(), None)?;
        }
        for &at in &others {
            self.repair_one(at, &address, &gone, None)?;
        }
        if !is_first {
            for at in others {
                let joined = diagnosis_of(&self.status(at)?).members;
                gone.retain(|it| !joined.contains(it));
            }
            self.repair_one(source, &[], &gone, None)?;
        }
        self.notes.push(format!(
            "each machine that answers is a voter; next: {}",
            self.format("check")
        ));
        Ok(())
    }

    /// Lets the machines examine their servers, the leader first.
    fn diagnose(&mut self, gone: &[String]) -> Flow {
        let (all, is_dry_run) = (self.order()?, self.request.is_dry_run());
        if all.iter().filter(|it| it.1.leads()).count() > 1 {
            let why = "two machines lead. Restart the one that `baoctl check` names. If they are two clusters, stop the \
                       servers with the wrong data, and name them with --gone";
            return self.refuse(why, "check");
        }
        for (at, status) in all.into_iter().rev() {
            if is_dry_run || !is_under_way(&status) {
                self.repair_one(at, &[], gone, (!is_dry_run).then_some(EXAMINE_MEMBERS))?;
            }
            // No other server starts before this one knows it as a peer.
            if !is_dry_run && leads(&self.status(at)?) {
                break;
            }
        }
        Ok(())
    }

    /// Returns the machine that leads or has the most advanced store. `members` are the others.
    fn find_source(&self, gone: &[String]) -> Flow<(usize, Diagnosis)> {
        let all: Vec<Status> = self.list_all()?.into_iter().map(|it| it.1).collect();
        let mut found = Diagnosis::default();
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
            let store = store.map_err(|error| {
                let restore = (error.remedy() == Remedy::Restore).then_some("baoctl docs restore");
                CommandError::new(Exit::Preflight, error)
                    .hints(restore)
                    .hint(self.to_caller_of_present().repeat())
            })?;
            let has_store = |it: &Status| diagnosis_of(it).members.contains(&store.member);
            at = all.iter().position(has_store);
        }
        let at = at.unwrap_or_default();
        let own = diagnosis_of(&all[at]).members;
        found.members.retain(|it| !own.contains(it));
        Ok((self.present[at], found))
    }

    /// Resumes the repair of a machine, or starts one. `until` is the last kind of action.
    fn repair_one(
        &mut self,
        at: usize,
        address: &[String],
        gone: &[String],
        until: Option<&str>,
    ) -> Flow {
        let (status, mut words) = (self.status(at)?, vec![REPAIR.to_owned()]);
        if status.next() == Next::FinishRollback {
            return self.refuse("a server is being rolled back", "rollback");
        } else if is_under_way(&status) && !self.request.is_dry_run() {
            words = vec!["resume".to_owned()];
        } else {
            words.extend_from_slice(address);
            words.extend(gone.iter().map(|it| format!("--gone={it}")));
        }
        words.extend(until.map(|it| format!("--until={UNTIL_ACTION}{it}")));
        self.run(at, &words, &[GONE])
    }
}
