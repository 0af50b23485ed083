//! Runs a program of the operator.
//!
//! Its output may hold secrets: it goes to the terminal and into a file, never into the journal.

use std::path::{Path, PathBuf};

use super::ActionSpec;
use super::prelude::*;
use super::support::program::{output_path, quote_command, run_program};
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

impl Command {
    /// Runs one of the programs and requires exit code 0.
    async fn run_successfully(&self, ctx: &Context, words: &[String]) -> Result<Evidence> {
        let ended = run_program(ctx, words, self.limit, true).await?;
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
        let ended = run_program(ctx, &self.check, self.limit, false).await?;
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
        let Some(name) = find_missing(&ctx.directory, [&self.run, &self.check, &self.undo]) else {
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
            "{problem}, and \"{title}\" needs it: install it, then resume"
        )))
    }

    fn is_foreign(&self) -> bool {
        true
    }

    fn title(&self, _: &Context) -> String {
        self.title.clone()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(vec![quote_command(&self.run)])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if !self.check.is_empty() {
            let summary = format!("`{}` confirms the effect", quote_command(&self.check));
            return Ok(Observation::done_if(self.is_done(ctx).await?, summary));
        }
        let ran = ctx.find::<CommandResult>();
        if ran.is_some_and(|ran| ran.step == ctx.step && ran.action_index == ctx.action_index) {
            return Ok(Observation::Done(Evidence::new("it ran")));
        }
        Ok(if self.reads || ctx.earlier_intents() == 0 {
            Observation::Pending
        } else {
            Observation::Redo(format!(
                "an earlier try of `{}` failed or was interrupted. It may have taken effect, in \
                 whole or in part, and may still run: {} has its output and process id. It has no \
                 `check`, so baoctl runs it again",
                quote_command(&self.run),
                output_path(ctx).display()
            ))
        })
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        Ok(self.run_successfully(ctx, &self.run).await?.into())
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        let undo = quote_command(&self.undo);
        Ok(calls![if !self.undo.is_empty() => "{undo}"])
    }

    async fn undo(&self, ctx: &Context, _: Armed) -> Result<Remark> {
        Ok(self.run_successfully(ctx, &self.undo).await?.summary)
    }
}
