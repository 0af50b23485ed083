//! The migration, its checks and its rollback: the first machine has the data, the others join it.

use super::restore::RESTORE;
use super::{CallKind, DRY_RUN, Decision, Flow, Next, Planner, Run, Verb, require_success};
use crate::cli::hosts::flags::list_of_first;
use crate::session::{CommandError, Exit};
use baoctl_actions::operation::{RunKind, command_of};
use baoctl_checks::context::{Cure, Problem};
use baoctl_platform::standbys::{CONSISTENT_READS, DROPPED, ONE_FILE, OPEN_REKEY, STANDBY_READS};

/// The flags that say what becomes of the writes of clients.
const OF_WRITES: [&str; 3] = ["lose-writes", "export", "keep-writes"];
pub(super) const FIRST: usize = 0;
const MIGRATE: &str = command_of(RunKind::Migrate).name;
const JOIN: &str = command_of(RunKind::Join).name;

/// Lists the flags of a migration that are not for this machine.
pub(super) fn list_withheld(at: usize) -> Vec<&'static str> {
    if at == FIRST {
        Vec::new()
    } else {
        list_of_first()
    }
}

impl Planner<'_> {
    pub(super) fn list_others(&self) -> std::ops::Range<usize> {
        1..self.request.machines.len()
    }

    /// Checks the first server and each one that has joined, and from the others whether they can join.
    pub(super) fn check(&mut self) -> Flow {
        let members = self
            .list_all()?
            .into_iter()
            .filter(|(at, it)| *at == FIRST || it.next_to_join() != Next::Start);
        let mut exit = self.read_each(&members.map(|it| it.0).collect::<Vec<_>>())?;
        let situation = self.judge_machines(&[])?.unwrap_or_default();
        let closed = situation.list_faults(Cure::ByHand);
        let closed = closed.filter(|it| matches!(it.problem, Problem::ClosedPort { .. }));
        let mut notes: Vec<String> = closed
            .map(|it| format!("{it}: {}", it.problem.describe_task().unwrap_or_default()))
            .collect();
        if !notes.is_empty() {
            exit = Exit::Preflight;
        }
        if let Some(error) = self.describe_absent() {
            return Err(CommandError {
                exit: Exit::Preflight,
                ..error
            }
            .into());
        }
        if exit != Exit::Done && self.status(FIRST)?.next() != Next::Start {
            let repair = self.format(&situation.format_remedy());
            // A repair would refuse a member that cannot be asked.
            if !situation.faults.iter().any(|it| it.problem.is_unknown()) {
                notes.push(format!("next, if a member does not serve: `{repair}`"));
            }
            return Err(Decision::End(exit, notes));
        }
        require_success(exit)?;
        self.try_joins()
    }

    /// Makes the dry run of each machine that has not started to join.
    fn try_joins(&mut self) -> Flow {
        let others = &self.list_all()?[1..];
        let has_new = others.iter().any(|it| it.1.next_to_join() == Next::Start);
        // A join that has started keeps its choice, and the remaining ones follow it.
        if has_new && others.iter().all(|it| it.1.run_with_changes().is_none()) {
            self.check_reads()?;
        }
        for at in self.list_others() {
            if self.status(at)?.next_to_join() == Next::Start {
                let mut join = self.plan_join()?;
                join.extend((!self.request.is_dry_run()).then(|| DRY_RUN.to_owned()));
                self.run(at, &join, &list_of_first())?;
            }
        }
        Ok(())
    }

    /// Refuses machines that would answer reads with old values, unless the operator allows that.
    pub(super) fn check_reads(&self) -> Flow {
        if self.list_others().is_empty() || self.request.flags.has(&[STANDBY_READS]) {
            return Ok(());
        }
        for (at, status) in self.list_all()? {
            let why = if status.ignores_consistent_reads {
                format!("{DROPPED}: {ONE_FILE}")
            } else if status.lacks_consistent_reads() {
                "is on Raft already: set `disable_standby_reads = true` there, and restart it"
                    .to_owned()
            } else {
                continue;
            };
            let why = format!(
                "clients would not read their own writes. The server of {} {why}",
                self.name(at)
            );
            let again = self.request.to_caller().repeat();
            let next = [
                "baoctl docs consistent-reads".to_owned(),
                format!("{again} --{STANDBY_READS}    # accepts old values"),
            ];
            return Err(CommandError::new(Exit::Preflight, why).hints(next).into());
        }
        Ok(())
    }

    /// Returns the command that lets a server join the first one, with the same reads.
    pub(super) fn plan_join(&self) -> Flow<Vec<String>> {
        let (first, mut words, mut member) = (self.status(FIRST)?, vec![JOIN.to_owned()], FIRST);
        if first.consistent_reads == Some(true) {
            // Only the leader gives the snapshot that a new member is compared with.
            let leader = self
                .list_all()?
                .into_iter()
                .find(|(_, it)| it.leads() && it.cluster_id() == first.cluster_id());
            member = leader.map_or(FIRST, |it| it.0);
        }
        let answers_reads = first.lacks_consistent_reads() || first.ignores_consistent_reads;
        if answers_reads && !self.request.flags.has(&[CONSISTENT_READS, STANDBY_READS]) {
            // The run of the first machine has made that choice.
            words.push(format!("--{STANDBY_READS}"));
        }
        if self.inherits_open_rekey()? {
            words.push(format!("--accept={OPEN_REKEY}"));
        }
        Ok([words, self.list_address(member)?].concat())
    }

    /// True if the joins resume a restore, whose checks have passed, or a command that had accepted their open standbys.
    fn inherits_open_rekey(&self) -> Flow<bool> {
        let has_accepted = |run: &Run| {
            let accepted = run.arguments.get("accept");
            accepted.is_some_and(|all| all.split(',').any(|it| it == OPEN_REKEY))
        };
        let all = self.list_all()?;
        let mut runs = all.iter().filter_map(|it| it.1.run_in_force());
        let is_resumed = self.request.verb == Verb::Resume;
        Ok(is_resumed && runs.any(|it| it.command == RESTORE || has_accepted(it)))
    }

    /// Refuses a machine that cannot become a member.
    fn check_others(&self) -> Flow {
        let first = self.status(FIRST)?;
        for at in self.list_others() {
            self.check_is_free(at, MIGRATE)?;
            let status = self.status(at)?;
            if status.next_to_join() == Next::Nothing && status.cluster_id() != first.cluster_id() {
                let (one, other) = (self.name(FIRST), self.name(at));
                let why = format!(
                    "the servers of {one} and {other} are not in one cluster, or one of them is sealed"
                );
                return self.refuse(&why, "status");
            }
        }
        Ok(())
    }

    /// Refuses flags that come too late for a first server on Raft.
    fn check_flags_of_joins(&self) -> Flow {
        let name = self.name(FIRST);
        if self.request.flags.has(&[CONSISTENT_READS]) {
            self.check_reads()?;
        }
        if self
            .list_all()?
            .iter()
            .all(|it| it.1.next_to_join() == Next::Nothing)
        {
            return Ok(());
        }
        self.refuse_flags(
            &["from", "until"],
            &format!("is for the migration of {name}, which is on Raft already"),
        )
    }

    /// Migrates the first server, then lets the others join. Does only what is missing.
    pub(super) fn migrate(&mut self) -> Flow {
        self.is_about_migration = true;
        self.check_is_free(FIRST, MIGRATE)?;
        let (before, resumes) = (
            self.status(FIRST)?.next(),
            self.request.verb == Verb::Resume,
        );
        if before == Next::Start && resumes {
            return self.refuse(
                &format!("{} has no run to resume", self.name(FIRST)),
                MIGRATE,
            );
        }
        if before == Next::Nothing {
            self.check_flags_of_joins()?;
            // It asks nothing of a first server on Raft.
            self.sent.push(format!("--{CONSISTENT_READS}"));
        }
        // What keeps a machine from joining must be known before any change, but delays no outage.
        if !resumes && matches!(before, Next::Start | Next::Nothing) {
            self.check_others()?;
            self.try_joins()?;
        }
        self.advance(FIRST)?;
        // `--until` may have ended it.
        if self.request.is_dry_run()
            || self.list_others().is_empty()
            || self.status(FIRST)?.next() != Next::Nothing
        {
            return Ok(());
        }
        self.check_others()?;
        self.list_others().try_for_each(|at| self.advance(at))?;
        self.notes.push(format!(
            "the servers of {} are one cluster",
            self.request.machines.join(", ")
        ));
        Ok(())
    }

    /// Starts or continues the run of a machine.
    fn advance(&mut self, at: usize) -> Flow {
        let except = &list_withheld(at);
        self.await_run(at, except)?;
        let status = self.status(at)?;
        let next = if at == FIRST {
            status.next()
        } else {
            status.next_to_join()
        };
        match next {
            Next::Nothing => return Ok(()),
            Next::Start => {}
            _ => match self.check_run_takes_flags(at, "resume", except) {
                Ok(()) => return self.run(at, &["resume".to_owned()], except),
                // A run without changes has nothing to keep.
                Err(_) if status.run_with_changes().is_none() => {}
                refused => return refused,
            },
        }
        let start = if at == FIRST {
            vec![MIGRATE.to_owned()]
        } else {
            self.plan_join()?
        };
        self.run(at, &start, except)
    }

    /// Returns the machine whose unfinished join a rollback means. A flag about the writes means the migration.
    pub(super) fn find_join_to_undo(&self) -> Flow<Option<usize>> {
        let Some((at, run)) = self.find_newest_run()?.filter(|it| it.1.command == JOIN) else {
            return Ok(None);
        };
        if !run.finished && !self.request.flags.has(&OF_WRITES) {
            return Ok(Some(at));
        }
        if self
            .list_all()?
            .iter()
            .any(|it| it.1.run.as_ref().is_some_and(Run::is_on_raft))
        {
            let why = format!(
                "the newest run is the join of {}: name the run to roll back",
                self.name(at)
            );
            return self.refuse(&why, "history");
        }
        Ok(None)
    }

    pub(super) fn undo_join(&mut self, at: usize) -> Flow {
        self.run(at, &["rollback".to_owned()], &[])?;
        let all = self.format(&format!("rollback {MIGRATE}"));
        self.notes.push(format!(
            "that is only the join of {}; `{all}` undoes the whole migration",
            self.name(at)
        ));
        Ok(())
    }

    /// Removes the others from the cluster, the last one first, then rolls the first server back.
    pub(super) fn roll_back_migration(&mut self) -> Flow {
        // The others must stay if the first server cannot return.
        self.try_rollback(FIRST)?;
        let accepts = self.request.flags.has(&OF_WRITES) || self.request.is_dry_run();
        if self.status(FIRST)?.next() == Next::Nothing && !accepts {
            let why = "clients may have written to the new cluster, and the old server lacks that";
            let again = self.request.to_caller().repeat();
            let flags = [
                "--keep-writes",
                "--export FILE    # a file on the first machine",
                "--lose-writes",
            ];
            return Err(CommandError::new(Exit::Preflight, why)
                .hints(flags.map(|it| format!("{again} {it}")))
                .into());
        }
        let mut joined = Vec::new();
        for at in self.list_others().rev() {
            if self
                .status(at)?
                .run_in_force()
                .is_some_and(|it| it.command == JOIN)
            {
                if self.request.run.is_some() {
                    self.try_rollback(at)?;
                }
                joined.push(at);
            }
        }
        let mut all = joined.into_iter().chain([FIRST]);
        all.try_for_each(|at| self.run(at, &["rollback".to_owned()], &list_withheld(at)))
    }

    /// Fails unless a machine accepts the dry run of the rollback.
    fn try_rollback(&mut self, at: usize) -> Flow {
        // Only a leader exports, and the first server may not lead until the others have left.
        let except = [&list_withheld(at)[..], &["dry-run", "export", "json"]].concat();
        let start = ["rollback", DRY_RUN].map(str::to_owned);
        require_success(self.call(at, CallKind::Probe, &start, &except)?)
    }
}
