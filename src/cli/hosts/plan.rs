//! Chooses the next call of a command on several machines. It reads nothing and calls nothing itself.
//!
//! Each operation is written as its calls in order. [`plan_next`] goes through it from the start, with
//! what was observed after each call so far, and stops at the first call that is not made yet.

mod absence;
mod leader;
mod migrate;
mod overwrite;
mod repair;
mod restore;
mod rolling;
#[cfg(test)]
mod tests;

use super::request::{HostsRequest, Verb};
use super::status::{Next, Run, Status};
use crate::session::{CommandError, Exit, RefusedCommand};
use baoctl_checks::context::TOKEN_OUT;
use baoctl_core::model::{KeysUse, Syntax};

const DRY_RUN: &str = "--dry-run";

/// What is known of a machine.
#[derive(Debug, Clone)]
pub(super) enum MachineState {
    Answers(Box<Status>),
    /// `ssh` does not reach it.
    Off(CommandError),
    /// `baoctl` does not work there.
    Failed(CommandError),
    /// It does not have the named run, which is on one machine only.
    LacksRun(CommandError),
    /// A call has changed the cluster since it was asked.
    Outdated,
}

/// The machines at the start, or after a call with this exit code.
#[derive(Debug)]
pub(super) struct Observed {
    pub exit: Exit,
    pub states: Vec<MachineState>,
}

impl Observed {
    /// Returns what is known right after the next call.
    pub fn follow(&self, call: &Call, exit: Exit) -> Self {
        let mut states = self.states.clone();
        if call.kind == CallKind::Change {
            states.fill(MachineState::Outdated);
        }
        Self { exit, states }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CallKind {
    /// It changes nothing, and only its failure is shown.
    Probe,
    /// It changes no run and no server.
    Read,
    Change,
}

/// A command of `baoctl` on one machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Call {
    pub machine: usize,
    pub kind: CallKind,
    pub words: Vec<String>,
    /// The machine and the file with a token that takes the place of the operator's.
    pub token_file: Option<(usize, String)>,
}

pub(super) const STATUS: &str = "status";

impl Call {
    pub fn needs_keys(&self) -> bool {
        let command = &self.words[0];
        // `status` works without any, and tries a request if they have a token.
        command == STATUS || Syntax::find(command).is_some_and(|it| it.keys != KeysUse::None)
    }
}

/// The next thing to do.
#[derive(Debug)]
pub(super) enum Decision {
    /// Ask this machine again.
    Ask(usize),
    Call(Call),
    Refuse(CommandError),
    /// End with this exit code and these notes. A machine has shown its own failure.
    End(Exit, Vec<String>),
}

impl From<CommandError> for Decision {
    fn from(error: CommandError) -> Self {
        Self::Refuse(error)
    }
}

/// A part of an operation that is done, or the decision that it has come to.
type Flow<T = ()> = Result<T, Decision>;

/// Returns the next thing to do. `seen` begins with all machines before any call.
pub(super) fn plan_next(request: &HostsRequest<'_>, seen: &[Observed]) -> Decision {
    let answers = |at: &usize| matches!(seen[0].states[*at], MachineState::Answers(_));
    let mut planner = Planner {
        request,
        seen,
        present: (0..request.machines.len()).filter(answers).collect(),
        is_about_migration: request.verb == Verb::Check,
        token_file: None,
        calls: 0,
        sent: Vec::new(),
        notes: Vec::new(),
    };
    planner.plan().err().unwrap_or_else(|| planner.finish())
}

/// One pass through an operation.
struct Planner<'a> {
    request: &'a HostsRequest<'a>,
    seen: &'a [Observed],
    /// The machines that answered at the start.
    present: Vec<usize>,
    /// True if it checks, starts or resumes the migration.
    is_about_migration: bool,
    /// See [`Call::token_file`].
    token_file: Option<(usize, String)>,
    /// The number of calls that the pass has come by, and all their words.
    calls: usize,
    sent: Vec<String>,
    notes: Vec<String>,
}

impl<'a> Planner<'a> {
    fn plan(&mut self) -> Flow {
        self.check_presence()?;
        let command = match self.request.verb {
            Verb::Resume | Verb::RollBack => self.find_operation()?,
            _ => self.request.command.to_owned(),
        };
        if self.request.verb == Verb::RollBack {
            self.check_follows_no_refusal(&command)?;
        }
        match (
            self.request.verb,
            Verb::of(&command).unwrap_or(Verb::Migrate),
        ) {
            (Verb::Show, _) => self.show(),
            (Verb::Check, _) => self.check(),
            (Verb::BackUp, _) => self.back_up(),
            (Verb::CleanUp, _) => self.clean_up(),
            (Verb::RollBack, _) if let Some(at) = self.find_join_to_undo()? => self.undo_join(at),
            (Verb::RollBack, Verb::Migrate) => self.roll_back_migration(),
            (Verb::RollBack, Verb::Restore) => self.roll_back_restore(),
            (Verb::RollBack, _) => self.roll_back_each(&command),
            (_, Verb::Roll) => self.roll(&command),
            (_, Verb::RotateKeys) => self.rotate_keys(&command),
            (_, Verb::Repair) => self.repair(),
            (_, Verb::Restore) => self.restore(),
            _ => self.migrate(),
        }
    }

    /// Ends a command that has succeeded, and names each flag that no machine had a use for.
    fn finish(mut self) -> Decision {
        let runs = self.seen[0].states.iter().filter_map(|state| match state {
            MachineState::Answers(it) => {
                Some(&it.run.as_ref().filter(|it| !it.finished)?.arguments)
            }
            _ => None,
        });
        let unused = self
            .request
            .flags
            .list_unused(&self.sent, &runs.collect::<Vec<_>>());
        let describe =
            |flag| format!("{flag} had no effect: no machine had a step left that takes it");
        self.notes.splice(..0, unused.into_iter().map(describe));
        Decision::End(Exit::Done, self.notes)
    }

    /// Returns the command of the runs that `resume` or `rollback` means: an unfinished one, or the newest.
    fn find_operation(&self) -> Flow<String> {
        let runs = self.order()?.into_iter().filter_map(|it| it.1.run);
        // The others follow the first machine's migration, and have no operation of their own.
        let is_own = |it: &Run| {
            let is_restore = Verb::of(&it.command) == Some(Verb::Restore);
            it.is_on_raft() || is_restore && (it.has_changes || it.finished)
        };
        let runs =
            runs.filter(|it| is_own(it) || self.request.verb == Verb::Resume && !it.finished);
        let newest = runs.max_by_key(Run::rank);
        Ok(newest.map_or_else(String::new, |it| it.command))
    }

    /// Refuses a rollback without a name that would undo the operation before a refused command.
    fn check_follows_no_refusal(&self, operation: &str) -> Flow {
        let Some((_, newest)) = self.find_newest_run()? else {
            return Ok(());
        };
        let refused = if newest.finished {
            let all = self.list_all()?;
            let ends = all.iter().filter_map(|it| it.1.run.as_ref()?.ended_at);
            let refused = self.request.refused.as_ref();
            let refused = refused.filter(|it| it.follows(ends.max()));
            refused
                .filter(|_| !newest.rolling_back)
                .map(|it| &it.command)
        } else {
            let is_meant = [&newest.command, ""].contains(&operation) || newest.command == "join";
            (!is_meant && !newest.has_changes).then_some(&newest.command)
        };
        let Some(refused) = refused else {
            return Ok(());
        };
        let earlier = Some(operation).filter(|it| !it.is_empty());
        let earlier = earlier.unwrap_or("migrate-raft");
        let why = RefusedCommand::explain(refused, format!("`{earlier}`"));
        let named = self.format(&format!("rollback {earlier}")) + "    # only if you mean that run";
        let next = [self.format("history"), named];
        Err(CommandError::new(Exit::Preflight, why).hints(next).into())
    }

    /// Returns the run of all machines that a command without a name means.
    fn find_newest_run(&self) -> Flow<Option<(usize, Run)>> {
        let runs = self
            .list_all()?
            .into_iter()
            .filter_map(|(at, it)| Some((at, it.run?)));
        Ok(runs
            .max_by_key(|it| it.1.rank())
            .filter(|_| self.request.run.is_none()))
    }

    /// Runs a command that only reads on each machine that answers, also after a failure.
    fn show(&mut self) -> Flow {
        let failure = self.read_each(&self.present.clone())?;
        match (self.describe_absent(), failure) {
            (Some(error), _) => Err(error.into()),
            (None, exit) => require_success(exit),
        }
    }

    /// Returns the first exit code of a failure.
    fn read_each(&mut self, machines: &[usize]) -> Flow<Exit> {
        let mut exits = Vec::new();
        for &at in machines {
            let start = [self.request.command.to_owned()];
            exits.push(self.call(at, CallKind::Read, &start, &migrate::list_withheld(at))?);
        }
        Ok(exits
            .into_iter()
            .find(|it| *it != Exit::Done)
            .unwrap_or(Exit::Done))
    }

    /// Runs the operator's command on each machine, until one fails.
    fn run_on_each(&mut self) -> Flow {
        let start = [self.request.command.to_owned()];
        self.present
            .clone()
            .into_iter()
            .try_for_each(|at| self.run(at, &start, &[]))
    }

    /// Shows the run that still has a process on a machine, until that ends.
    fn await_run(&mut self, at: usize, except: &[&str]) -> Flow {
        if self.status(at)?.next() != Next::Attach {
            return Ok(());
        }
        self.check_run_takes_flags(at, "attach", except)?;
        let exit = self.call(at, CallKind::Change, &["attach".to_owned()], except)?;
        // That is the code if the process has just ended.
        if exit.code() != Exit::Usage.code() {
            require_success(exit)?;
        }
        if self.status(at)?.run_in_force().is_none() {
            return self.refuse(
                &format!("the run on {} was rolled back", self.name(at)),
                "status",
            );
        }
        Ok(())
    }

    /// Refuses a flag that would be lost if `command` continued the run of a machine.
    fn check_run_takes_flags(&self, at: usize, command: &str, except: &[&str]) -> Flow {
        let run = self.status(at)?.run;
        let Some(flag) =
            run.and_then(|it| self.request.flags.find_lost(command, &it.arguments, except))
        else {
            return Ok(());
        };
        let why = format!(
            "{} has a run under way, which cannot take {flag} now: continue it as it is, or roll it back",
            self.name(at)
        );
        let next = ["resume", "status", "rollback"].map(|it| self.format(it));
        Err(CommandError::new(Exit::Preflight, why).hints(next).into())
    }

    /// Refuses to start or continue a run of this command while a machine is in the middle of something else.
    fn check_is_free(&self, at: usize, command: &str) -> Flow {
        let (status, name) = (self.status(at)?, self.name(at));
        if status.next() == Next::FinishRollback {
            return self.refuse(
                &format!("the server of {name} is being rolled back"),
                "rollback",
            );
        }
        // A join is a part of the migration.
        let migrates = Verb::of(command) == Some(Verb::Migrate);
        let is_other = |it: &&Run| {
            if migrates {
                it.is_on_raft() || Verb::of(&it.command) == Some(Verb::Restore)
            } else {
                it.command != command
            }
        };
        let Some(other) = status.run_with_changes().filter(is_other) else {
            return Ok(());
        };
        let why = format!(
            "{name} has an unfinished run of `{}`: resume it or roll it back",
            other.command
        );
        self.refuse(&why, "history")
    }

    /// Makes a call with each given flag that its command has, but for the names in `except`.
    fn call(
        &mut self,
        machine: usize,
        kind: CallKind,
        start: &[String],
        except: &[&str],
    ) -> Flow<Exit> {
        let mut words = self.request.list_words(start, except);
        words.push("--platform=host".to_owned());
        let Some(after) = self.seen.get(self.calls + 1) else {
            return Err(Decision::Call(Call {
                machine,
                kind,
                words,
                token_file: self.token_file.clone(),
            }));
        };
        self.calls += 1;
        self.sent.extend(words);
        Ok(after.exit)
    }

    /// Gives later calls the token that the run of this machine has made, if it has.
    fn use_token_of(&mut self, at: usize) -> Flow {
        let status = self.status(at)?;
        let file = status
            .run_in_force()
            .and_then(|it| it.arguments.get(TOKEN_OUT));
        self.token_file = file.map(|it| (at, it.clone()));
        Ok(())
    }

    /// Makes a call that must succeed.
    fn run(&mut self, at: usize, start: &[String], except: &[&str]) -> Flow {
        let is_dry_run = self.request.is_dry_run() || start.iter().any(|it| it == DRY_RUN);
        let kind = if is_dry_run {
            CallKind::Read
        } else {
            CallKind::Change
        };
        require_success(self.call(at, kind, start, except)?)
    }

    /// Returns where a machine stands at this point of the operation.
    fn status(&self, at: usize) -> Flow<Status> {
        let mut status = match &self.seen[self.calls].states[at] {
            MachineState::Answers(status) => Status::clone(status),
            MachineState::Off(error)
            | MachineState::Failed(error)
            | MachineState::LacksRun(error) => {
                return Err(error.clone().into());
            }
            MachineState::Outdated => return Err(Decision::Ask(at)),
        };
        if self.is_about_migration {
            // Such a run says nothing about the migration, and blocks it only with changes.
            status
                .run
                .take_if(|it| it.is_on_raft() && !it.finished && !it.has_changes);
        }
        Ok(status)
    }

    /// Returns the machines with their status, as the operator has named them.
    fn list_all(&self) -> Flow<Vec<(usize, Status)>> {
        self.present
            .iter()
            .map(|&at| Ok((at, self.status(at)?)))
            .collect()
    }

    /// Returns the same with the leader last.
    fn order(&self) -> Flow<Vec<(usize, Status)>> {
        let mut all = self.list_all()?;
        all.sort_by_key(|it| (it.1.leads(), it.1.serves()));
        Ok(all)
    }

    fn name(&self, at: usize) -> &'a str {
        &self.request.machines[at]
    }

    /// Returns another command on the machines that answer.
    fn format(&self, words: &str) -> String {
        self.to_caller_of_present().format(words)
    }

    /// Refuses the command, and suggests another one.
    fn refuse<T>(&self, why: &str, next: &str) -> Flow<T> {
        Ok(Exit::Preflight.refuse(why, self.format(next))?)
    }

    /// Refuses the flags with these names.
    fn refuse_flags(&self, names: &[&str], why: &str) -> Flow {
        let given = self.request.flags.list_named(names);
        let Some(flag) = given.first() else {
            return Ok(());
        };
        let mut caller = self.request.to_caller();
        caller.typed.retain(|it| !given.contains(it));
        Ok(Exit::Usage.refuse(
            format!("{flag} {why}"),
            caller.repeat() + "    # without it",
        )?)
    }

    /// Returns the arguments with which a server joins that of this machine.
    fn list_address(&self, at: usize) -> Flow<Vec<String>> {
        let status = self.status(at)?;
        let Some(address) = status.cluster_address else {
            let why = status.cluster_address_error.as_deref();
            let why = why.unwrap_or("its server has no address for other machines");
            return self.refuse(&format!("{}: {why}", self.name(at)), "check");
        };
        let certificate = address
            .certificate
            .map(|pem| format!("--certificate={pem}"));
        Ok(itertools::chain([address.api], certificate).collect())
    }
}

fn require_success(exit: Exit) -> Flow {
    match exit {
        Exit::Done => Ok(()),
        failed => Err(Decision::End(failed, Vec::new())),
    }
}
