//! `backup` and `rotate-keys`, which one machine does for the whole cluster.

use super::{Flow, Planner, Verb};
use baoctl_core::model::quote;

impl Planner<'_> {
    fn find_leading_machine(&self) -> Flow<usize> {
        let leaders: Vec<_> = self
            .list_all()?
            .into_iter()
            .filter(|it| it.1.leads())
            .collect();
        match leaders[..] {
            [(at, _)] => Ok(at),
            [] => self.refuse(
                "none of the machines that answer leads; nothing was changed",
                "check",
            ),
            _ => self.refuse("two machines lead; nothing was changed", "check"),
        }
    }

    /// Saves a snapshot on the leader. A schedule is on each machine, since any may lead or be lost.
    pub(super) fn back_up(&mut self) -> Flow {
        if self.request.flags.has(&["schedule"]) {
            for &at in &self.present {
                self.check_is_free(at, self.request.command)?;
            }
            return self.run_on_each();
        }
        let leader = self.find_leading_machine()?;
        self.run(leader, &["backup".to_owned()], &[])?;
        self.notes
            .extend(self.describe_absent().map(|it| format!("warning: {it}")));
        if !self.request.is_dry_run() {
            self.notes.push(format!(
                "the snapshot is on {}, which leads: keep a copy elsewhere",
                self.name(leader)
            ));
        }
        Ok(())
    }

    /// Cleans up on each machine. After a rotation, the newest run of the others is an earlier one, and stays.
    pub(super) fn clean_up(&mut self) -> Flow {
        match self
            .find_newest_run()?
            .filter(|_| !self.request.flags.has(&["all"]))
        {
            Some((at, run)) if Verb::of(&run.command) == Some(Verb::RotateKeys) => {
                self.run(at, &["cleanup".to_owned()], &[])
            }
            _ => self.run_on_each(),
        }
    }

    /// Continues the rotation where it has started, or starts it on the leader.
    pub(super) fn rotate_keys(&mut self, command: &str) -> Flow {
        for &at in &self.present {
            self.check_is_free(at, command)?;
        }
        let resumes = self.request.verb == Verb::Resume;
        let runs = self
            .list_all()?
            .into_iter()
            .filter_map(|(at, it)| Some((at, it.run?)));
        let own = runs
            .filter(|(_, it)| it.command == command && (resumes || it.has_changes || it.running));
        let at = if let Some((at, _)) = own.max_by_key(|(_, it)| it.rank()) {
            self.await_run(at, &[])?;
            if self.status(at)?.run.is_some_and(|it| !it.finished) {
                self.check_run_takes_flags(at, "resume", &[])?;
                self.run(at, &["resume".to_owned()], &[])?;
            }
            at
        } else {
            let leader = self.find_leading_machine()?;
            self.run(leader, &[command.to_owned()], &[])?;
            leader
        };
        let run = self
            .status(at)?
            .run
            .filter(|it| it.finished && !it.rolling_back && !self.request.is_dry_run());
        let arguments = run.unwrap_or_default().arguments;
        if let Some(out) = arguments
            .get("out")
            .filter(|_| !arguments.contains_key("encrypt-to"))
        {
            let (name, out) = (quote(self.name(at)), quote(out));
            self.notes.push(format!(
                "the new shares are only on {name}. Copy them, hand them out, and then remove that file:\n  \
                 baoctl transfer fetch {name} {out} new-keys.json"
            ));
        }
        Ok(())
    }
}
