//! `upgrade` and `migrate-seal` on several machines: in rounds, and in each the leader last.

use super::{Flow, Next, Planner, Status, Verb};
use crate::model::{Syntax, UNTIL_ACTION};

/// The kind of action that ends each round. No member restarts before every trial has passed.
///
/// The servers drop their old seal only after the leader, the last of the second round, has stepped down.
const ROUNDS: [Option<&str>; 3] = [Some("try-change"), Some("roll-members"), None];

fn has_run(status: &Status, command: &str) -> bool {
    status
        .run_in_force()
        .is_some_and(|it| it.command == command)
}

/// True if the finished runs belong to the unfinished ones, and not to an earlier command.
fn is_one_operation(all: &[(usize, Status)], command: &str) -> bool {
    let runs = all.iter().filter_map(|it| it.1.run_in_force());
    let (finished, open): (Vec<_>, Vec<_>) = runs
        .filter(|it| it.command == command)
        .partition(|it| it.finished);
    // The leader of an upgrade may change nothing before the last round.
    let is_reached = |to| finished.iter().all(|it| it.arguments.get("to") == Some(to));
    open.iter()
        .any(|it| it.has_changes || it.arguments.get("to").is_some_and(is_reached))
}

impl Planner<'_> {
    /// Rolls back the run of this command on each machine that has one.
    pub(super) fn roll_back_each(&mut self, command: &str) -> Flow {
        let mut all = self.order()?;
        all.retain(|it| has_run(&it.1, command));
        let is_open = |it: &(usize, Status)| it.1.next() != Next::Nothing;
        if all.iter().any(is_open) && !is_one_operation(&all, command) {
            all.retain(is_open);
        }
        if all.is_empty() {
            self.notes
                .push(format!("`baoctl {command}` is rolled back already"));
        }
        for (at, status) in all {
            // Without its id, a machine whose checks refused the run would undo the one before.
            let id = status
                .run
                .filter(|_| self.request.run.is_none())
                .map(|it| it.id);
            let words: Vec<String> = itertools::chain(["rollback".to_owned()], id).collect();
            self.run(at, &words, &[])?;
        }
        Ok(())
    }

    /// Refuses to resume before each machine has its run.
    fn check_all_have_started(&self, command: &str, is_under_way: bool) -> Flow {
        let all = self.list_all()?;
        let is_early = !is_under_way && all.iter().any(|it| it.1.next() != Next::Nothing);
        let lacks_run =
            |it: &Status| !has_run(it, command) || is_early && it.next() == Next::Nothing;
        let Some((at, _)) = all.iter().find(|it| lacks_run(&it.1)) else {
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
        let is_under_way = is_one_operation(&self.list_all()?, command);
        for (at, status) in self.order()? {
            self.check_is_free(at, command)?;
            if status.run_with_changes().is_some() {
                self.check_run_takes_flags(at, "resume", &[])?;
            }
        }
        if resumes {
            self.check_all_have_started(command, is_under_way)?;
        }
        for at in self.present.clone() {
            self.await_run(at, &[])?;
        }
        for (round, until) in ROUNDS.into_iter().enumerate() {
            let continues = round > 0 || resumes;
            for (at, status) in self.order()? {
                let mut words = match (has_run(&status, command), status.next()) {
                    (true, Next::Nothing) if is_under_way || continues => continue,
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
