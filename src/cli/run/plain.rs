//! `baoctl runbook run`.

use std::path::{Path, PathBuf};

use super::{RunArgs, StartArgs};
use crate::cli::args::{OutputArgs, RunbookArgs, StepArgs};
use crate::cli::target::TargetArgs;
use crate::session::{Exit, Result, load_runbook};
use baoctl_actions::operation;
use baoctl_checks::context::RunInputs;
use baoctl_core::model::quote;

/// Run a runbook that moves no data, such as a backup with your own programs
#[derive(Debug, clap::Args)]
pub struct PlainArgs {
    /// The runbook
    file: PathBuf,
    #[command(flatten)]
    target: TargetArgs,
    /// Print each call and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    steps: StepArgs,
    #[command(flatten)]
    run: RunArgs,
}

impl PlainArgs {
    /// Returns the output, unless it is a dry run.
    pub(in crate::cli) fn live_output(&self) -> Option<OutputArgs> {
        (!self.dry_run).then(|| self.run.output.clone())
    }

    /// Runs the runbook to its end. One that has a command of its own is refused with that.
    pub(in crate::cli) async fn start(self) -> Result<Exit> {
        let file = Path::new(".").join(&self.file).display().to_string();
        let loaded = load_runbook(&file)?;
        let profile = operation::of(&loaded.runbook).profile();
        if profile.marker.is_some() {
            let why = format!(
                "the runbook `{}` {}, so it needs its own command",
                loaded.runbook.name, profile.purpose
            );
            let next = format!(
                "baoctl {} --runbook {}",
                profile.command.usage(),
                quote(&file)
            );
            return Exit::Usage.refuse(why, next);
        }
        let start = StartArgs {
            target: self.target,
            runbook: RunbookArgs::of_file(file),
            only_unseals: false,
            dry_run: self.dry_run,
            steps: self.steps,
            run: self.run,
        };
        start
            .start(profile.command.kind, RunInputs::default())
            .await
    }
}
