//! `restore` on several machines: the first gets the snapshot, and the others join it.

use super::migrate::FIRST;
use super::{Flow, Next, Planner, Verb};
use crate::cli::hosts::flags::list_of_first;
use crate::cli::hosts::ssh::SENT_SNAPSHOT;
use baoctl_actions::operation::{RunKind, command_of};

pub(super) const RESTORE: &str = command_of(RunKind::Restore).name;

impl Planner<'_> {
    /// Starts a restore, or does what is missing of it.
    pub(super) fn restore(&mut self) -> Flow {
        if self.is_overwrite()? {
            return self.overwrite();
        } else if self.request.verb == Verb::Restore {
            self.start_restore()?;
        } else {
            self.check_has_restore()?;
            self.check_is_free(FIRST, RESTORE)?;
            self.await_run(FIRST, &[])?;
            if self.status(FIRST)?.next() == Next::Resume {
                self.run(FIRST, &["resume".to_owned()], &[])?;
            } else {
                self.refuse_flags(
                    &["from", "until"],
                    "is for the restore of the first machine, which has ended",
                )?;
            }
        }
        // `--until` may have ended it.
        if self.request.is_dry_run() || self.status(FIRST)?.next() != Next::Nothing {
            return Ok(());
        }
        self.use_token_of(FIRST)?;
        self.list_others().try_for_each(|at| self.add_member(at))?;
        let check = self.format("check");
        self.notes.push(format!(
            "the restore has ended on each machine; next: {check}"
        ));
        Ok(())
    }

    /// Refuses machines that could not join, and restores the first one.
    fn start_restore(&mut self) -> Flow {
        let start = self.plan_start(false)?;
        self.check_reads()?;
        self.run(FIRST, &start, &[])
    }

    /// Returns the command of the first machine, unless a machine is in the way.
    pub(super) fn plan_start(&self, overwrites: bool) -> Flow<Vec<String>> {
        for (at, status) in self.list_all()? {
            let name = self.name(at);
            if status.run_with_changes().is_some() || status.next() == Next::Attach {
                self.check_is_free(at, RESTORE)?;
                return self.refuse(&format!("{name} has an unfinished run"), "resume");
            } else if at != FIRST && status.has_data() && !overwrites {
                let why = format!(
                    "the server of {name} has data, which may be newer than the snapshot; nothing was changed. --overwrite replaces the data of a cluster, \
                     and `snapshot get` reads single secrets from the file"
                );
                return self.refuse(&why, "check");
            } else if !self.list_others().is_empty() {
                self.list_address(at)?;
            }
        }
        let sent = self
            .request
            .sends_snapshot
            .then(|| SENT_SNAPSHOT.to_owned());
        let mut start = vec![RESTORE.to_owned()];
        start.extend(sent.or(self.request.snapshot.clone()));
        Ok(start)
    }

    pub(super) fn check_has_restore(&self) -> Flow {
        let status = self.status(FIRST)?;
        if status
            .run_in_force()
            .is_some_and(|it| it.command == RESTORE)
        {
            return Ok(());
        }
        let why = format!(
            "{} has no restore in force: name the machine that has one first",
            self.name(FIRST)
        );
        self.refuse(&why, "history")
    }

    /// Lets a machine join. One that has kept its configuration on Raft needs only a new store.
    fn add_member(&mut self, at: usize) -> Flow {
        let status = self.status(at)?;
        if status.cluster_id().is_some() && status.cluster_id() == self.status(FIRST)?.cluster_id()
        {
            return Ok(());
        }
        let start = match status.survey {
            Some(_) => [
                vec![command_of(RunKind::Repair).name.to_owned()],
                self.list_address(FIRST)?,
            ]
            .concat(),
            None => self.plan_join()?,
        };
        self.run(
            at,
            &start,
            &[&list_of_first()[..], &["lose-writes"]].concat(),
        )
    }

    /// Rolls the first machine back. It refuses once it has served, and no other has joined before.
    pub(super) fn roll_back_restore(&mut self) -> Flow {
        if self.is_overwrite()? {
            return self.roll_back_overwrite();
        }
        self.check_has_restore()?;
        self.run(FIRST, &["rollback".to_owned()], &[])
    }
}
