//! `upgrade`, `restart` and `migrate-seal` on several machines: in rounds, and in each the leader last.

use super::{Flow, Next, Planner, Run, Status, Verb};
use baoctl_core::model::{Syntax, UNTIL_ACTION};

/// The kind of action that ends each round. No member restarts before every trial has passed.
///
/// The servers drop their old seal only after the leader, the last of the second round, has stepped down.
const ROUNDS: [Option<&str>; 3] = [Some("try-change"), Some("roll-members"), None];

fn has_run(status: &Status, command: &str) -> bool {
    status
        .run_in_force()
        .is_some_and(|it| it.command == command)
}

impl Planner<'_> {
    /// Rolls back the newest operation of this command, on each machine that has a run of it.
    pub(super) fn roll_back_each(&mut self, command: &str) -> Flow {
        let mut all = self.order()?;
        let runs = all.iter().filter_map(|it| it.1.run.clone());
        let newest = runs
            .filter(|it| it.command == command)
            .max_by_key(Run::rank);
        let is_part = |run: &Run| newest.as_ref().is_some_and(|it| run.is_part_of(it));
        all.retain(|it| it.1.run_in_force().is_some_and(is_part));
        if all.is_empty() {
            self.notes
                .push(format!("`baoctl {command}` is rolled back already"));
        }
        for (at, status) in all {
            // A machine whose checks refused the run ends it only by its id.
            let id = status
                .run
                .filter(|_| self.request.run.is_none())
                .map(|it| it.id);
            let words: Vec<String> = itertools::chain(["rollback".to_owned()], id).collect();
            self.run(at, &words, &[])?;
        }
        Ok(())
    }

    /// Lists the machines that have finished their part of an operation which others have not.
    fn list_ahead(&self, command: &str) -> Flow<Vec<usize>> {
        let all = self.list_all()?;
        let runs = all
            .iter()
            .filter_map(|(at, it)| Some((*at, it.run_in_force()?)));
        let (finished, open): (Vec<_>, Vec<_>) = runs
            .filter(|it| it.1.command == command)
            .partition(|it| it.1.finished);
        let is_ahead = |run: &Run| open.iter().any(|it| run.is_part_of(it.1));
        let ahead = finished.into_iter().filter(|it| is_ahead(it.1));
        Ok(ahead.map(|it| it.0).collect())
    }

    /// Refuses to resume before each machine has its run.
    fn check_all_have_started(&self, command: &str, ahead: &[usize]) -> Flow {
        let all = self.list_all()?;
        let is_open = all.iter().any(|it| it.1.next() != Next::Nothing);
        let lacks_run = |(at, it): &&(usize, Status)| {
            !has_run(it, command) || is_open && it.next() == Next::Nothing && !ahead.contains(at)
        };
        let Some((at, _)) = all.iter().find(lacks_run) else {
            return Ok(());
        };
        let why = format!(
            "{} has no run to resume: repeat the first command",
            self.name(*at)
        );
        let arguments = Syntax::find(command).map_or("", |it| it.arguments);
        self.refuse(&why, &format!("{command}{arguments}"))
    }

    /// Does what is missing of the command on each machine.
    pub(super) fn roll(&mut self, command: &str) -> Flow {
        let why = format!("is not for `{command}` on several machines");
        self.refuse_flags(&["until", "from", "repo", "max-outage"], &why)?;
        let (mut start, stanza) = (vec![command.to_owned()], &self.request.seal_stanza);
        start.extend((!stanza.is_empty()).then(|| format!("--seal-stanza={stanza}")));
        if self.request.is_dry_run() {
            return self
                .order()?
                .iter()
                .try_for_each(|it| self.run(it.0, &start, &[]));
        }
        let resumes = self.request.verb == Verb::Resume;
        let ahead = self.list_ahead(command)?;
        for (at, status) in self.order()? {
            self.check_is_free(at, command)?;
            if status.run_with_changes().is_some() || ahead.contains(&at) {
                self.check_run_takes_flags(at, "resume", &[])?;
            }
        }
        if resumes {
            self.check_all_have_started(command, &ahead)?;
        }
        for at in self.present.clone() {
            self.await_run(at, &[])?;
        }
        for (round, until) in ROUNDS.into_iter().enumerate() {
            let continues = round > 0 || resumes;
            for (at, status) in self.order()? {
                let mut words = match (has_run(&status, command), status.next()) {
                    (true, Next::Nothing) if ahead.contains(&at) || continues => continue,
                    (true, _) if continues || status.run_with_changes().is_some() => {
                        vec!["resume".to_owned()]
                    }
                    _ if continues => {
                        return self.refuse(
                            &format!("the run on {} was rolled back", self.name(at)),
                            "status",
                        );
                    }
                    // A run that its checks have refused has nothing to keep, and may have other arguments.
                    _ => start.clone(),
                };
                words.extend(until.map(|it| format!("--until={UNTIL_ACTION}{it}")));
                self.run(at, &words, &[])?;
            }
        }
        self.notes
            .push(format!("`baoctl {command}` is done on each machine"));
        Ok(())
    }
}
