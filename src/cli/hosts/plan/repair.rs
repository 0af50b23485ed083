//! `repair` on several machines: each examines its server, then the others join the one with the data.

use itertools::Itertools;

use super::{Flow, Next, Planner, Status};
use crate::session::{CommandError, Exit};
use baoctl_actions::operation::{RunKind, command_of};
use baoctl_checks::context::{
    Diagnosis, EXAMINE_MEMBERS, Error, FROM_BACKUP, GONE, LOSE_ENTRIES, LOSE_WRITES, Problem,
    Remedy, RunInputs, Situation, Survey, TOKEN_OUT, diagnose,
};
use baoctl_core::model::UNTIL_ACTION;

const REPAIR: &str = command_of(RunKind::Repair).name;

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

/// True if the operator gives up the data of this machine.
fn is_gone(status: &Status, gone: &[String]) -> bool {
    let mut members = status.survey.iter().flat_map(|it| &it.members);
    members.any(|it| gone.contains(&it.name))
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
        for at in self.present.clone() {
            let run = self.status(at)?.run;
            if !run.is_some_and(|it| it.is_on_raft() && it.command != REPAIR) {
                self.check_is_free(at, REPAIR)?;
            }
            self.await_run(at, &[])?;
        }
        if self.finish_with_token(&gone)?
            || !self.request.flags.has(&[TOKEN_OUT]) && self.unseal_all(&gone)?
        {
            return Ok(());
        }
        self.check_situation(&gone)?;
        let rewritten = self.find_leader_to_rewrite()?;
        if rewritten.is_none() {
            self.diagnose(&gone)?;
        }
        if self.request.is_dry_run() {
            return Ok(());
        }
        let (source, found) = rewritten
            .clone()
            .map_or_else(|| self.find_source(&gone), Ok)?;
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
            if rewritten.is_none() && self.find_source(&gone)?.0 != source {
                let why = Remedy::RepairAgain.add_hint("another store has got ahead".to_owned());
                return self.refuse(&why, "rollback");
            }
        }
        if is_first {
            self.repair_one(source, &[], &[gone.clone(), found.members].concat(), None)?;
            self.use_token_of(source)?;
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

    /// Returns the leader of a cluster that stops for a new token. `members` are the others.
    fn find_leader_to_rewrite(&self) -> Flow<Option<(usize, Diagnosis)>> {
        let (all, is_live) = (self.list_all()?, !self.request.is_dry_run());
        let leader = all
            .iter()
            .find(|it| it.1.leads() && is_live && self.request.flags.has(&[TOKEN_OUT]));
        Ok(leader.map(|(at, _)| {
            let others = all.iter().filter(|it| it.0 != *at);
            let members = others.filter_map(|it| it.1.find_name()).collect();
            (
                *at,
                Diagnosis {
                    members,
                    ..Diagnosis::default()
                },
            )
        }))
    }

    /// Lets the machines join that wait for a leader with a new token. False if there are none.
    fn finish_with_token(&mut self, gone: &[String]) -> Flow<bool> {
        let all = self.list_all()?;
        let has_flag = |it: &Status| {
            it.run_in_force()
                .is_some_and(|it| it.command == REPAIR && it.arguments.contains_key(TOKEN_OUT))
        };
        let waiting: Vec<usize> = all
            .iter()
            .filter(|it| has_flag(&it.1) && is_under_way(&it.1))
            .map(|it| it.0)
            .collect();
        let source = all
            .iter()
            .find(|it| it.1.leads() && has_flag(&it.1) && it.1.next() == Next::Nothing);
        let Some((source, _)) = source.filter(|_| !waiting.is_empty()) else {
            return Ok(false);
        };
        self.use_token_of(*source)?;
        waiting
            .into_iter()
            .try_for_each(|at| self.repair_one(at, &[], gone, None))?;
        Ok(true)
    }

    /// Judges the machines together: only that shows a port that is closed in one direction.
    pub(super) fn judge_machines(&self, gone: &[String]) -> Flow<Option<Situation>> {
        let all: Option<Vec<Survey>> = self.list_all()?.into_iter().map(|it| it.1.survey).collect();
        let is_partial = self.present.len() < self.request.machines.len();
        Ok(all.map(|it| diagnose(&Survey::join(it, is_partial), gone)))
    }

    /// Unseals all servers before any waits for an election. True if that was all to do.
    fn unseal_all(&mut self, gone: &[String]) -> Flow<bool> {
        let has_run = self
            .list_all()?
            .iter()
            .any(|it| it.1.run_with_changes().is_some());
        let is_only_sealed = self
            .judge_machines(gone)?
            .is_some_and(|it| it.is_only_sealed());
        if !is_only_sealed || has_run || self.request.is_dry_run() {
            return Ok(false);
        }
        for (at, status) in self.list_all()? {
            if status.cluster_id().is_none() {
                self.run(
                    at,
                    &[REPAIR.to_owned(), "--only-unseal".to_owned()],
                    &[GONE],
                )?;
            }
        }
        let whole = self
            .judge_machines(gone)?
            .filter(|it| it.has_leader && it.faults.is_empty() && gone.is_empty());
        let note = whole.map(|it| format!("{}; next: {}", it.verdict, self.format("check")));
        self.notes.extend(note.clone());
        Ok(note.is_some())
    }

    /// Refuses what needs a person or a consent, before any machine changes.
    fn check_situation(&self, gone: &[String]) -> Flow {
        let has_run = self.list_all()?.iter().any(|it| is_under_way(&it.1));
        let Some(mut situation) = self.judge_machines(gone)?.filter(|_| !has_run) else {
            return Ok(());
        };
        // The run of that machine returns it to Raft, or says why not.
        situation
            .faults
            .retain(|it| !matches!(it.problem, Problem::SetBack(_)));
        let checked = situation
            .check_no_task(gone)
            .and_then(|()| situation.check_consent(gone));
        Ok(checked.map_err(|it| self.describe_refusal(&it))?)
    }

    fn describe_refusal(&self, error: &Error) -> CommandError {
        let caller = self.to_caller_of_present();
        let next = match error.remedy() {
            Remedy::Restore => vec![
                caller.repeat() + " --from-backup FILE    # a snapshot on one of them",
                "baoctl docs restore".to_owned(),
            ],
            Remedy::RepairWith(flags) => flags
                .iter()
                .map(|it| format!("{} {it}", caller.repeat()))
                .collect(),
            Remedy::RepairPlainly => vec![caller.format(REPAIR)],
            _ => vec![caller.repeat()],
        };
        CommandError::new(Exit::Preflight, error).hints(next)
    }

    /// Lets the machines examine their servers, the leader first.
    fn diagnose(&mut self, gone: &[String]) -> Flow {
        let (all, is_dry_run) = (self.order()?, self.request.is_dry_run());
        if all
            .iter()
            .filter(|it| it.1.leads() && !is_gone(&it.1, gone))
            .count()
            > 1
        {
            let why = "two machines lead. Restart the one that `baoctl check` names. If they are two clusters, stop the \
                       servers with the wrong data, and name them with --gone";
            return self.refuse(why, "check");
        }
        for (at, status) in all
            .into_iter()
            .rev()
            .sorted_by_key(|it| is_gone(&it.1, gone))
        {
            if is_dry_run || !is_under_way(&status) {
                self.repair_one(at, &[], gone, (!is_dry_run).then_some(EXAMINE_MEMBERS))?;
            }
            // No other server starts before this one knows it as a peer.
            if !is_dry_run && leads(&self.status(at)?) && !is_gone(&status, gone) {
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
            found.backups.extend(own.backups);
            found.stored_ids.extend(own.stored_ids);
        }
        // A server may have been elected since its own diagnosis, which a later one has seen.
        let is_elected = all.iter().any(|it| diagnosis_of(it).has_leader);
        let is_leader = |it: &Status| (leads(it) || it.leads() && is_elected) && !is_gone(it, gone);
        let mut at = all.iter().position(is_leader);
        found.has_leader = at.is_some();
        if at.is_none() {
            let flags = &self.request.flags;
            let arguments = RunInputs {
                gone: gone.to_vec(),
                backup: flags.list_values(FROM_BACKUP).first().map(Into::into),
                loses_writes: flags.has(&[LOSE_WRITES]),
                loses_entries: flags.has(&[LOSE_ENTRIES]),
                ..RunInputs::default()
            };
            let store = found
                .choose_store(&arguments)
                .map_err(|it| self.describe_refusal(&it))?;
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
