//! Runs a program of the operator.
//!
//! Its output may hold secrets: it goes to the terminal and into a file, never into the journal.

use std::path::{Path, PathBuf};

use super::ActionSpec;
use super::prelude::*;
use super::support::program::{Program, Role, await_earlier, output_path, quote_command};
use baoctl_core::model::Mode;
use baoctl_core::program::find_program;

/// See [`super::ActionSpec::Command`].
pub struct Command {
    /// The title, for people.
    pub title: String,
    /// True if it changes nothing: it may run again without a question.
    pub reads: bool,
    /// The program and its arguments.
    pub run: Vec<String>,
    /// A program that exits with 0 if `run` has nothing to do; may be empty.
    pub check: Vec<String>,
    /// A program that undoes the effect; may be empty.
    pub undo: Vec<String>,
    /// Time limit of each of them.
    pub limit: Duration,
    /// True if the run continues after its failure.
    pub optional: bool,
}

/// Returns the first of these programs that is not on this machine.
fn find_missing<'a>(directory: &Path, programs: [&'a [String]; 3]) -> Option<&'a str> {
    let mut names = programs.into_iter().filter_map(|words| words.first());
    names
        .find(|name| !name.trim().is_empty() && find_program(directory, name).is_none())
        .map(String::as_str)
}

impl ActionSpec {
    /// Returns the first program of the action that is not on this machine.
    ///
    /// `directory` is that of the runbook.
    pub fn missing_program(&self, directory: &Path) -> Option<&str> {
        match self {
            Self::Command {
                run, check, undo, ..
            } => find_missing(directory, [run, check, undo]),
            _ => None,
        }
    }
}

/// True in a rehearsal without `--run-programs`: a program would act on the real systems.
fn is_only_shown(ctx: &Context) -> bool {
    let is_rehearsal = ctx
        .state
        .header()
        .is_some_and(|it| it.mode == Mode::Rehearsal);
    is_rehearsal && !ctx.inputs.runs_programs
}

impl Command {
    fn program(&self, role: Role) -> Program<'_> {
        let words = match role {
            Role::Run => &self.run,
            Role::Check => &self.check,
            Role::Undo => &self.undo,
        };
        Program {
            words,
            role,
            limit: self.limit,
            variables: &[],
        }
    }

    /// Shows the program in place of running it.
    fn show(&self, ctx: &Context) -> String {
        let (title, run) = (&self.title, quote_command(&self.run));
        let shown = format!(
            "\"{title}\" would run `{run}`; a rehearsal does that only with --run-programs"
        );
        ctx.note(Level::Info, shown.clone());
        shown
    }

    /// Runs one of the programs and requires exit code 0.
    async fn run_successfully(ctx: &Context, program: Program<'_>) -> Result<Evidence> {
        let (words, ended) = (program.words, program.run(ctx).await?);
        let output = output_path(ctx);
        let (bytes, path) = (ended.bytes, output.display());
        if !ended.status.success() {
            let status = ended.status;
            return Err(Error::Program {
                program: quote_command(words),
                how: format!("ended with {status}; its output ({bytes} bytes) is in {path}"),
            });
        }
        let kept = match ended.lost {
            Some(why) => format!("kept in part in {path}: {why}"),
            None => format!("kept in {path}"),
        };
        let summary = format!("exit code 0, {bytes} bytes printed, {kept}");
        Ok(Evidence::new(summary).with(&CommandResult {
            step: ctx.step.clone(),
            action_index: ctx.action_index,
            bytes,
            output,
        }))
    }

    /// Runs `check`, and returns true if it exits with 0.
    async fn is_done(&self, ctx: &Context) -> Result<bool> {
        let ended = self.program(Role::Check).run(ctx).await?;
        if ended.status.code().is_none() {
            return Err(Error::Program {
                program: quote_command(&self.check),
                how: format!("ended with {} instead of an exit code", ended.status),
            });
        }
        Ok(ended.status.success())
    }
}

#[async_trait]
impl Action for Command {
    async fn lacks(&self, ctx: &Context) -> Result<Option<String>> {
        if is_only_shown(ctx) {
            return Ok(None);
        } else if !ctx.directory.as_os_str().is_empty() && !ctx.directory.is_dir() {
            return Ok(Some(format!(
                "the runbook's programs run in {}, which is gone: name its new place with --runbook FILE",
                ctx.directory.display()
            )));
        }
        let missing = find_missing(&ctx.directory, [&self.run, &self.check, &self.undo]);
        let Some(name) = missing.filter(|_| !self.optional) else {
            return Ok(None);
        };
        let problem = if name.contains('/') {
            let file: PathBuf = ctx.directory.join(name).components().collect();
            format!("`{}` is not an executable file", file.display())
        } else {
            format!("`{name}` is not on the PATH")
        };
        let title = &self.title;
        Ok(Some(format!(
            "{problem}, and \"{title}\" needs it: install it or make it executable, then repeat the command"
        )))
    }

    fn is_foreign(&self) -> bool {
        true
    }

    fn is_optional(&self) -> bool {
        self.optional
    }

    fn title(&self, _: &Context) -> String {
        self.title.clone()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(vec![quote_command(&self.run)])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if is_only_shown(ctx) {
            return Ok(Observation::NotApplicable(self.show(ctx)));
        }
        let has_succeeded = await_earlier(ctx, self.limit).await?;
        if !self.check.is_empty() {
            let summary = format!("`{}` confirms the effect", quote_command(&self.check));
            return Ok(Observation::done_if(self.is_done(ctx).await?, summary));
        }
        let ran = ctx.find::<CommandResult>();
        if has_succeeded
            || ran.is_some_and(|ran| ran.step == ctx.step && ran.action_index == ctx.action_index)
        {
            return Ok(Observation::Done(Evidence::new("it ran")));
        }
        Ok(if self.reads || ctx.earlier_intents() == 0 {
            Observation::Pending
        } else {
            Observation::Redo(format!(
                "an earlier try of `{}` failed or was interrupted. It may have taken effect, in \
                 whole or in part: {} has its output. It has no \
                 `check`, so baoctl runs it again",
                quote_command(&self.run),
                output_path(ctx).display()
            ))
        })
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        Ok(Self::run_successfully(ctx, self.program(Role::Run))
            .await?
            .into())
    }

    async fn run_aside(&self, ctx: &Context, variables: &[(&str, String)]) -> Result<Remark> {
        if is_only_shown(ctx) {
            return Ok(self.show(ctx).into());
        }
        await_earlier(ctx, self.limit).await?;
        if !self.check.is_empty() && self.is_done(ctx).await? {
            return Ok("its check finds nothing to do".into());
        }
        let program = Program {
            variables,
            ..self.program(Role::Run)
        };
        Ok(Self::run_successfully(ctx, program).await?.summary)
    }

    async fn undo_aside(&self, ctx: &Context, variables: &[(&str, String)]) -> Result<Remark> {
        await_earlier(ctx, self.limit).await?;
        let program = Program {
            variables,
            ..self.program(Role::Undo)
        };
        Ok(Self::run_successfully(ctx, program).await?.summary)
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        let undo = quote_command(&self.undo);
        Ok(calls![if !self.undo.is_empty() => "{undo}"])
    }

    async fn undo(&self, ctx: &Context, _: Armed) -> Result<Remark> {
        await_earlier(ctx, self.limit).await?;
        // A hook before the outage is withdrawn also if its check had found nothing to do.
        let known = ctx.state.action(&ctx.step, ctx.action_index);
        if self.undo.is_empty() || known.is_none_or(|it| it.intents == 0) {
            return Ok(format!("\"{}\" runs again", self.title).into());
        }
        Ok(Self::run_successfully(ctx, self.program(Role::Undo))
            .await?
            .summary)
    }
}
