//! `restore --overwrite` on several machines. The first one stops last, so its store has each write.

use super::migrate::FIRST;
use super::restore::RESTORE;
use super::{Flow, Next, Planner, Run, Verb};
use crate::cli::hosts::flags::list_of_first;
use baoctl_checks::context::SAVE_LAST_WRITES;
use baoctl_checks::context::{GIVE_UP_DATA, GONE, OVERWRITE};
use baoctl_core::model::UNTIL_ACTION;

impl Planner<'_> {
    /// True if the command starts, continues or undoes a restore over data.
    pub(super) fn is_overwrite(&self) -> Flow<bool> {
        let first = self.status(FIRST)?;
        if self.request.verb == Verb::Restore {
            return Ok(self.request.flags.has(&[OVERWRITE]) && first.has_data());
        }
        let run = first.run.unwrap_or_default();
        let overwrites = run.arguments.contains_key(OVERWRITE);
        if overwrites && !run.arguments.contains_key("from-snapshot") {
            return self.refuse(
                "name the machines in the order that the restore had",
                "history",
            );
        }
        Ok(overwrites)
    }

    /// Returns the run by which a machine follows that of the first one.
    fn find_follower(&self, at: usize) -> Flow<Option<Run>> {
        let first = self.status(FIRST)?.run.unwrap_or_default().id;
        Ok(self
            .status(at)?
            .run
            .filter(|it| it.arguments.get(OVERWRITE) == Some(&first)))
    }

    /// Starts it, or does what is missing of it.
    pub(super) fn overwrite(&mut self) -> Flow {
        let refused = ["voters", "from", "until", "max-outage"];
        self.refuse_flags(&refused, "is not for a restore over several machines")?;
        let until = |kind: &str| format!("--until={UNTIL_ACTION}{kind}");
        let resume = || vec!["resume".to_owned()];
        let withheld = [&list_of_first()[..], &[GONE]].concat();
        let mut others = self.present.clone();
        others.retain(|it| *it != FIRST);
        if self.request.verb == Verb::Restore {
            let mut start = self.plan_start(true)?;
            for &at in &others {
                start.extend(
                    self.status(at)?
                        .find_name()
                        .map(|it| format!("--gone={it}")),
                );
            }
            start.push(until(GIVE_UP_DATA));
            self.run(FIRST, &start, &[])?;
        } else {
            self.check_has_restore()?;
            for at in self.present.clone() {
                self.check_is_free(at, RESTORE)?;
                self.await_run(at, &[])?;
            }
            if self
                .status(FIRST)?
                .run
                .is_some_and(|it| !it.finished && !it.has_changes)
            {
                self.run(FIRST, &[resume(), vec![until(GIVE_UP_DATA)]].concat(), &[])?;
            }
        }
        if self.request.is_dry_run() {
            return Ok(());
        }
        if let Some(first) = self.status(FIRST)?.run.filter(|it| !it.finished) {
            for &at in &others {
                let mut words = resume();
                if !self.find_follower(at)?.is_some_and(|it| it.has_changes) {
                    words = vec![RESTORE.to_owned(), "--follow".to_owned(), first.id.clone()];
                    words.extend(self.list_address(FIRST)?);
                }
                words.push(until(SAVE_LAST_WRITES));
                self.run(at, &words, &withheld)?;
            }
            self.run(FIRST, &resume(), &[])?;
        }
        self.use_token_of(FIRST)?;
        for at in others {
            if self.find_follower(at)?.is_some() && self.status(at)?.next() == Next::Resume {
                self.run(at, &resume(), &withheld)?;
            }
        }
        let check = self.format("check");
        self.notes.push(format!(
            "the restore has ended on each machine; next: {check}"
        ));
        Ok(())
    }

    /// Returns the old data to one machine after the other. Each side needs a majority, so only one serves.
    pub(super) fn roll_back_overwrite(&mut self) -> Flow {
        for at in self.present.clone() {
            let (run, withheld) = match at {
                FIRST => (self.status(at)?.run, &[][..]),
                _ => (self.find_follower(at)?, &list_of_first()[..]),
            };
            if run.is_some_and(|it| it.has_changes || it.finished && !it.rolling_back) {
                self.run(at, &["rollback".to_owned()], withheld)?;
            }
        }
        if !self.request.is_dry_run() {
            let check = self.format("check");
            self.notes.push(format!("each machine has its data from before the restore, and an election follows; next: {check}"));
        }
        Ok(())
    }
}
